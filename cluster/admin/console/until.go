package console

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

func (q *recordQuery) endsAtTime() bool { return q.until != nil && q.until.Kind == operate.AtTime }

// isInTime reports whether a record in the query's ranges also has one of its times.
func (q *recordQuery) isInTime(r *kgo.Record) bool {
	if !q.endsAtTime() {
		return true
	}
	millis := r.Timestamp.UnixMilli()
	return millis < q.until.Value && (!q.beginsAtFixedTime || millis >= q.from.Value)
}

// passEarlierRecords moves each offset in untils past the records from before a time that follow it.
func (s *session) passEarlierRecords(ctx context.Context, t kadm.TopicDetail, millis int64, untils, ends offsets) (notes []string, _ error) {
	if !s.console.reads.take(ctx) {
		return nil, errBusy
	}
	defer s.console.reads.release()
	partitionUntils, partitionEnds := map[int32]int64{}, map[int32]int64{}
	for at, until := range untils {
		partitionUntils[at.Partition], partitionEnds[at.Partition] = until, ends[at]
	}
	failures := s.newScanner(t, false).PassEarlierRecords(ctx, millis, partitionUntils, partitionEnds)
	for at := range untils {
		untils[at] = partitionUntils[at.Partition]
		if err := failures[at.Partition]; lacksRight(err) {
			return nil, err
		} else if err != nil {
			notes = []string{fmt.Sprintf("Records from before Until may be missing, such as in partition %d: %v.", at.Partition, err)}
		}
	}
	return notes, ctx.Err()
}
