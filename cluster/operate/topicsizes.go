package operate

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// PartitionSize is how much data a partition has. Fields are nil where the brokers do not report
// them: for example, if the partition has no leader, or if the client is not allowed to see the
// disks.
type PartitionSize struct {
	Topic     string     `json:"topic"`
	Partition int32      `json:"partition"`
	Start     *int64     `json:"start"`   // the first offset
	End       *int64     `json:"end"`     // the offset that the next record gets
	Records   *int64     `json:"records"` // End - Start; after a compaction, the partition has fewer
	Bytes     *int64     `json:"bytes"`   // on the disk of the leader
	First     *time.Time `json:"first"`   // when the first record was written
	Last      *time.Time `json:"last"`    // the latest timestamp of all records; the last record may have an earlier one
}

// PartitionSizes returns the sizes of the partitions of some topics, which must exist.
func (c *Client) PartitionSizes(ctx context.Context, topics ...string) (map[TopicPartition]PartitionSize, error) {
	metadata, err := c.Admin.Metadata(ctx, topics...)
	if err != nil {
		return nil, WrapError("look up the sizes of topics", err)
	}
	details := metadata.Topics
	partitions := PartitionsOf(details)
	var starts, ends, firsts, latest map[TopicPartition]ListedOffset
	var calls sync.WaitGroup
	calls.Go(func() { starts = c.ListOffsets(ctx, partitions, AtLogStart) })
	calls.Go(func() { ends = c.ListOffsets(ctx, partitions, AtLogEnd) })
	// If one of the next requests fails, the other fields are still useful. Older brokers do not know the
	// latest time, and a client may lack the right to see disks.
	calls.Go(func() { firsts = c.ListOffsets(ctx, partitions, 0) })
	calls.Go(func() { latest = c.ListOffsets(ctx, partitions, atMaxTimestamp) })
	disks, _ := c.Admin.DescribeAllLogDirs(ctx, details.TopicsSet())
	calls.Wait()

	out := map[TopicPartition]PartitionSize{}
	details.EachPartition(func(p kadm.PartitionDetail) {
		at := TopicPartition{p.Topic, p.Partition}
		s := PartitionSize{Topic: p.Topic, Partition: p.Partition, Start: starts[at].known(), End: ends[at].known(), First: firsts[at].time(), Last: latest[at].time()}
		if s.Start != nil && s.End != nil {
			s.Records = new(max(*s.End-*s.Start, 0))
		}
		if replica, ok := disks[p.Leader].LookupPartition(p.Topic, p.Partition); ok {
			s.Bytes = new(replica.Size)
		}
		out[at] = s
	})
	return out, nil
}

// known returns the offset; nil: there was an error.
func (l ListedOffset) known() *int64 {
	if l.Err != nil {
		return nil
	}
	return &l.Offset
}

// time returns the timestamp; nil: there was an error, or no record with a timestamp.
func (l ListedOffset) time() *time.Time {
	if l.Err != nil || l.timestamp < 0 {
		return nil
	}
	return new(time.UnixMilli(l.timestamp))
}

// TopicSize is how much data a topic has, in the partitions whose sizes the brokers report.
type TopicSize struct {
	Records int64      `json:"records"`
	Bytes   int64      `json:"bytes"`             // on the disks of the leaders
	First   *time.Time `json:"first"`             // when the oldest record was written
	Last    *time.Time `json:"last"`              // the latest timestamp of all records
	Missing int        `json:"missing,omitempty"` // number of partitions whose records are not counted, since no broker reports their number
	// MissingBytes is the number of partitions that Bytes lacks.
	MissingBytes int `json:"missingBytes,omitempty"`
}

// SumTopicSizes adds the sizes of partitions up by topic.
func SumTopicSizes(partitions map[TopicPartition]PartitionSize) map[string]TopicSize {
	out := map[string]TopicSize{}
	for at, p := range partitions {
		t := out[at.Topic]
		if p.Records == nil {
			t.Missing++
		} else {
			t.Records += *p.Records
		}
		if p.Bytes == nil {
			t.MissingBytes++
		} else {
			t.Bytes += *p.Bytes
		}
		if p.First != nil && (t.First == nil || p.First.Before(*t.First)) {
			t.First = p.First
		}
		if p.Last != nil && (t.Last == nil || p.Last.After(*t.Last)) {
			t.Last = p.Last
		}
		out[at.Topic] = t
	}
	return out
}
