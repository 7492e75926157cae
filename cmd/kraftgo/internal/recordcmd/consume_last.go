package recordcmd

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
)

// printLast prints the last records before the position that --until gives. Without --until, it
// prints the last records of the topics. The flag --last says how many records these are.
//
// printLast first reads a short range at the end of each partition, and then longer and longer
// ranges before it. It stops in a partition when it has found as many records there as --last says,
// or has reached the position that --from gives. From all these records, it prints those with the
// latest timestamps.
func (r *consumeRun) printLast(ctx context.Context, c *cli.Context, s *connection.Session, topics []string) error {
	starts, err := s.Cluster.FindOffsets(s.Ctx, r.from, topics...)
	if err != nil && !hasAll(starts, r.ends.at) {
		return err
	}
	found := map[string]map[int32][]*kgo.Record{}
	for topic := range r.ends.at {
		found[topic] = map[int32][]*kgo.Record{}
	}
	ends := r.ends.at
	size := int64(r.lastCount)
	if !r.filter.IsEmpty() {
		size = max(size, 1000)
	}
	for ; len(ends) > 0 && ctx.Err() == nil; size *= 4 {
		begins := operate.PartitionOffsets{}
		for topic, partitions := range ends {
			begins[topic] = map[int32]int64{}
			for p, end := range partitions {
				begins[topic][p] = max(end-size, starts[topic][p])
			}
		}
		if err := r.readRange(ctx, c, s, begins, ends, found); err != nil {
			return err
		}
		ends = operate.PartitionOffsets{} // the next range of a partition lies just before the one that was read now
		for topic, partitions := range begins {
			for p, begin := range partitions {
				if begin > starts[topic][p] && len(found[topic][p]) < r.lastCount {
					if ends[topic] == nil {
						ends[topic] = map[int32]int64{}
					}
					ends[topic][p] = begin
				}
			}
		}
	}
	for _, record := range newest(found, r.lastCount) {
		r.sink.add(record)
		r.printed++
	}
	return nil
}

// readRange reads a range of each partition. It puts the last matching records of the range in
// front of the records that are already in the map found.
func (r *consumeRun) readRange(ctx context.Context, c *cli.Context, s *connection.Session, begins, ends operate.PartitionOffsets, found map[string]map[int32][]*kgo.Record) error {
	remaining, offsets := newEndOffsets(), map[string]map[int32]kgo.Offset{}
	for topic, partitions := range begins {
		remaining.at[topic], offsets[topic] = map[int32]int64{}, map[int32]kgo.Offset{}
		for p, begin := range partitions {
			remaining.at[topic][p], offsets[topic][p] = ends[topic][p], kgo.NewOffset().At(begin)
			remaining.next[operate.TopicPartition{Topic: topic, Partition: p}] = begin
		}
	}
	options := []kgo.Opt{kgo.ConsumePartitions(offsets), resumeNearby, kgo.KeepControlRecords(), kgo.FetchMaxWait(500 * 1e6), kgo.WithHooks(&outageReporter{c: c})}
	if r.readCommitted {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	client, err := kgo.NewClient(append(s.Options, options...)...)
	if err != nil {
		return err
	}
	defer client.Close()
	read := map[string]map[int32][]*kgo.Record{}
	for topic := range begins {
		read[topic] = map[int32][]*kgo.Record{}
	}
	for remaining.countUnfinished() > 0 && ctx.Err() == nil {
		polling, cancel := context.WithTimeout(ctx, pollTimeout)
		fetches := client.PollFetches(polling)
		cancel()
		if err := r.checkErrors(ctx, c, fetches); err != nil {
			return err
		}
		fetches.EachRecord(func(record *kgo.Record) {
			if !remaining.noteRecord(record) {
				return
			}
			if matches, _ := r.choose(ctx, record); matches {
				list := append(read[record.Topic][record.Partition], record)
				read[record.Topic][record.Partition] = list[max(len(list)-r.lastCount, 0):]
			}
		})
		if fetches.NumRecords() == 0 {
			over, err := remaining.handleEmptyPoll(c, r)
			if err != nil {
				return err
			}
			if over {
				break
			}
		}
	}
	for topic, partitions := range read {
		for p, list := range partitions {
			found[topic][p] = append(list, found[topic][p]...)
		}
	}
	return nil
}

// newest returns the n records with the latest timestamps. It takes the records of a partition only
// from the end of the partition, so it returns no record without the records after it. The records
// of a partition keep their order. If timestamps are the same, the order of topics and partitions
// decides, so that two runs return the same records.
func newest(found map[string]map[int32][]*kgo.Record, n int) (out []*kgo.Record) {
	var lists [][]*kgo.Record
	for _, topic := range slices.Sorted(maps.Keys(found)) {
		for _, p := range slices.Sorted(maps.Keys(found[topic])) {
			if list := found[topic][p]; len(list) > 0 {
				lists = append(lists, list)
			}
		}
	}
	for len(out) < n && len(lists) > 0 {
		latest := 0
		for i, list := range lists {
			if list[len(list)-1].Timestamp.After(lists[latest][len(lists[latest])-1].Timestamp) {
				latest = i
			}
		}
		list := lists[latest]
		out = append(out, list[len(list)-1])
		if lists[latest] = list[:len(list)-1]; len(list) == 1 {
			lists = slices.Delete(lists, latest, latest+1)
		}
	}
	slices.Reverse(out)
	return out
}
