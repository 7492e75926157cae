package operate

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
)

// PositionKind says what a [Position] is relative to.
type PositionKind uint8

// The kinds of positions.
const (
	AtStart PositionKind = iota
	AtEnd
	AtOffset
	AtTime
)

// Position is a place in the partitions of topics.
type Position struct {
	Kind  PositionKind
	Value int64 // AtOffset: the offset; AtTime: milliseconds since 1970
}

// PartitionOffsets are offsets by topic and partition.
type PartitionOffsets map[string]map[int32]int64

// FindOffsets returns the offset of a position in each partition of some topics. If the position is
// an offset outside a partition's log, the result is the start or the end of the log, whichever is
// nearer. If the position is a time, the result is the offset of the first record of that time or
// later, or the end of the log if there is no such record.
//
// If the offsets of some partitions cannot be looked up, FindOffsets returns an error together with
// the offsets of the other partitions.
func (c *Client) FindOffsets(ctx context.Context, p Position, topics ...string) (PartitionOffsets, error) {
	switch p.Kind {
	case AtStart:
		return newPartitionOffsets(c.Admin.ListStartOffsets(ctx, topics...))
	case AtEnd:
		return c.EndOffsets(ctx, false, topics...)
	case AtTime:
		return newPartitionOffsets(c.Admin.ListOffsetsAfterMilli(ctx, p.Value, topics...))
	}
	start, startErr := newPartitionOffsets(c.Admin.ListStartOffsets(ctx, topics...))
	end, endErr := c.EndOffsets(ctx, false, topics...)
	return clampOffset(p.Value, start, end), cmp.Or(startErr, endErr)
}

// EndOffsets returns the ends of the partitions of some topics: the offsets up to which consumers
// can read. With committed, these are the ends for consumers that read only committed records
// (isolation.level=read_committed), which stop at the first open transaction. Errors are returned
// as by FindOffsets.
func (c *Client) EndOffsets(ctx context.Context, committed bool, topics ...string) (PartitionOffsets, error) {
	if committed {
		return newPartitionOffsets(c.Admin.ListCommittedOffsets(ctx, topics...))
	}
	return newPartitionOffsets(c.Admin.ListEndOffsets(ctx, topics...))
}

// newPartitionOffsets returns the offsets in a response. If the request has failed for some brokers
// or partitions, it returns an error together with the offsets of the other partitions.
func newPartitionOffsets(answer kadm.ListedOffsets, err error) (PartitionOffsets, error) {
	err = WrapError("look up offsets", err)
	out := PartitionOffsets{}
	answer.Each(func(o kadm.ListedOffset) {
		if o.Err != nil {
			err = cmp.Or(err, WrapError(fmt.Sprintf("look up offsets of %s-%d", o.Topic, o.Partition), o.Err))
			return
		}
		if out[o.Topic] == nil {
			out[o.Topic] = map[int32]int64{}
		}
		out[o.Topic][o.Partition] = o.Offset
	})
	return out, err
}

// clampOffset returns the given offset for each partition that is in start and in end, or the start
// or end of the partition's log if the offset is outside the log.
func clampOffset(offset int64, start, end PartitionOffsets) PartitionOffsets {
	out := PartitionOffsets{}
	for topic, partitions := range end {
		out[topic] = map[int32]int64{}
		for p, last := range partitions {
			if first, ok := start[topic][p]; ok {
				out[topic][p] = min(max(offset, first), last)
			}
		}
	}
	return out
}

// CheckPartitions returns an error if one of the topics does not exist, or lacks a partition.
func (c *Client) CheckPartitions(ctx context.Context, topics []string, partitions []int32) error {
	for _, topic := range topics {
		detail, err := c.Topic(ctx, topic)
		if err != nil {
			return err
		}
		for _, p := range partitions {
			if _, ok := detail.Partitions[p]; !ok {
				return Refuse("topic %s has no partition %d: it has %d", topic, p, len(detail.Partitions))
			}
		}
	}
	return nil
}
