package operate

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// This file looks up offsets for a change of some partitions. The other partitions of their topics
// are not asked, so that one without a leader neither delays nor fails the change.

// These stand in place of a time in ListOffsets.
const TimestampOfEnd, TimestampOfStart = -1, -2

// ChoosePartitions returns those partitions of some topics for which isChosen is true. It is an error if
// one of them has no leader.
func (c *Client) ChoosePartitions(ctx context.Context, topics []string, isChosen func(TopicPartition) bool) (kadm.TopicsSet, error) {
	chosen := kadm.TopicsSet{}
	if len(topics) == 0 {
		return chosen, nil
	}
	m, err := c.Admin.Metadata(ctx, topics...)
	if err != nil {
		return nil, WrapError("look up topics", err)
	}
	for _, t := range m.Topics.Sorted() {
		if t.Err != nil {
			return nil, WrapError("look up topic "+t.Topic, t.Err)
		}
		for _, p := range t.Partitions.Sorted() {
			at := TopicPartition{t.Topic, p.Partition}
			if !isChosen(at) {
				continue
			}
			if p.Leader < 0 {
				return nil, Refuse("%w", &CodeWithText{kerr.LeaderNotAvailable,
					"partition " + at.String() + " has no leader, so its offsets are not known. Choose only other partitions, or see 'kraftgo cluster health'"})
			}
			chosen.Add(t.Topic, p.Partition)
		}
	}
	return chosen, nil
}

// AmongPartitions returns a choice of the partitions with some numbers, or of all if there are none.
func AmongPartitions(numbers []int32) func(TopicPartition) bool {
	return func(at TopicPartition) bool { return len(numbers) == 0 || slices.Contains(numbers, at.Partition) }
}

// FindChosenOffsets is [Client.FindOffsets] for some partitions. It returns the offsets of all of them, or an error.
func (c *Client) FindChosenOffsets(ctx context.Context, p Position, chosen kadm.TopicsSet) (PartitionOffsets, error) {
	switch p.Kind {
	case AtStart:
		return c.ListChosenOffsets(ctx, TimestampOfStart, chosen)
	case AtEnd:
		return c.ListChosenOffsets(ctx, TimestampOfEnd, chosen)
	}
	// The ends come first: a record that arrives after the search for a time must not be passed.
	ends, err := c.ListChosenOffsets(ctx, TimestampOfEnd, chosen)
	if err != nil {
		return nil, err
	}
	if p.Kind == AtOffset {
		starts, err := c.ListChosenOffsets(ctx, TimestampOfStart, chosen)
		return clampOffset(p.Value, starts, ends), err
	}
	found, err := c.ListChosenOffsets(ctx, max(p.Value, 0), chosen)
	for topic, partitions := range found {
		for partition, offset := range partitions {
			if offset < 0 { // no record is that new
				partitions[partition] = ends[topic][partition]
			}
		}
	}
	return found, err
}

// ListChosenOffsets returns the offsets of the chosen partitions at a timestamp.
func (c *Client) ListChosenOffsets(ctx context.Context, timestamp int64, chosen kadm.TopicsSet) (PartitionOffsets, error) {
	var partitions []TopicPartition
	out := PartitionOffsets{}
	for _, t := range chosen.Sorted() {
		out[t.Topic] = map[int32]int64{}
		for _, p := range t.Partitions {
			partitions = append(partitions, TopicPartition{t.Topic, p})
		}
	}
	listed := c.ListOffsets(ctx, partitions, timestamp)
	for _, at := range partitions {
		if err := listed[at].Err; err != nil {
			return nil, WrapError("look up offsets of "+at.String(), err)
		}
		out[at.Topic][at.Partition] = listed[at].Offset
	}
	return out, nil
}
