package recordcmd

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

type offsetRange struct{ begin, end int64 }

// noteEarlyEnd says if records from before the time of --until follow the place of that time.
//
// The run still ends there. A next run with the same time for --from, or with the same group, goes
// on from that place, and would otherwise repeat or lose records.
func (r *consumeRun) noteEarlyEnd(ctx context.Context, c *cli.Context, s *connection.Session) {
	if r.ends == nil || len(r.ends.lookAhead) == 0 {
		return
	}
	left := r.ends.lookAhead
	offsets := map[string]map[int32]kgo.Offset{}
	for at, ahead := range left {
		if offsets[at.Topic] == nil {
			offsets[at.Topic] = map[int32]kgo.Offset{}
		}
		offsets[at.Topic][at.Partition] = kgo.NewOffset().At(ahead.begin)
	}
	client, err := kgo.NewClient(append(slices.Clip(s.Options), kgo.ConsumePartitions(offsets), resumeNearby, kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond))...)
	if err != nil {
		return // the run itself reports what is wrong with the options or the brokers
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	for len(left) > 0 && ctx.Err() == nil {
		for _, record := range client.PollFetches(ctx).Records() {
			at := operate.TopicPartition{Topic: record.Topic, Partition: record.Partition}
			switch ahead, ok := left[at]; {
			case !ok:
			case !record.Attrs.IsControl() && record.Timestamp.UnixMilli() < r.until.Value:
				output.PrintNote(c, "note: --until ends %s-%d at offset %d, its first record of that time or later. Records with earlier times follow, such as at offset %d. "+
					"To get them too, use --until offset:N or --until end. Other partitions like it are not reported", at.Topic, at.Partition, ahead.begin, record.Offset)
				return
			case record.Offset+1 >= ahead.end:
				delete(left, at)
				client.PauseFetchPartitions(map[string][]int32{at.Topic: {at.Partition}})
			}
		}
	}
}
