package operate

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/storage/backlog"
	"github.com/kraftgo/kraftgo/wire"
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
	doing := "look up the sizes of topics"
	metadata, err := c.admin.Metadata(ctx, topics...)
	if err != nil {
		return nil, WrapError(doing, err)
	}
	starts, err := c.admin.ListStartOffsets(ctx, topics...)
	if err != nil && len(starts) == 0 {
		return nil, WrapError(doing, err)
	}
	ends, err := c.admin.ListEndOffsets(ctx, topics...)
	if err != nil && len(ends) == 0 {
		return nil, WrapError(doing, err)
	}
	// If one of the next two requests fails, the other fields are still useful. Older brokers do
	// not know the latest time, and a client may lack the right to see disks.
	latest, _ := c.admin.ListMaxTimestampOffsets(ctx, topics...)
	disks, _ := c.admin.DescribeAllLogDirs(ctx, metadata.Topics.TopicsSet())

	out := map[TopicPartition]PartitionSize{}
	firsts := map[partitionOffset]*unreadSearch{}
	metadata.Topics.EachPartition(func(p kadm.PartitionDetail) {
		s := PartitionSize{Topic: p.Topic, Partition: p.Partition, Start: offsetAt(starts, p), End: offsetAt(ends, p)}
		if s.Start != nil && s.End != nil {
			s.Records = new(max(*s.End-*s.Start, 0))
		}
		if at, ok := latest.Lookup(p.Topic, p.Partition); ok && at.Err == nil && at.Timestamp >= 0 {
			s.Last = new(time.UnixMilli(at.Timestamp))
		}
		if replica, ok := disks[p.Leader].LookupPartition(p.Topic, p.Partition); ok {
			s.Bytes = new(replica.Size)
		}
		at := TopicPartition{p.Topic, p.Partition}
		if s.Records != nil && *s.Records > 0 {
			from := partitionOffset{at, *s.Start}
			firsts[from] = &unreadSearch{backlog.Search{Next: wire.Offset(*s.Start), SkipsNothing: true}, from, wire.Offset(*s.End)}
		}
		out[at] = s
	})
	if err := c.searchUnread(ctx, firsts); err != nil {
		return nil, err
	}
	for at, search := range firsts {
		if millis := search.Since(search.end); millis >= 0 {
			s := out[at.TopicPartition]
			s.First = new(time.UnixMilli(int64(millis)))
			out[at.TopicPartition] = s
		}
	}
	return out, nil
}

// offsetAt returns the offset that was listed for a partition; nil: there was an error.
func offsetAt(listed kadm.ListedOffsets, p kadm.PartitionDetail) *int64 {
	if o, ok := listed.Lookup(p.Topic, p.Partition); ok && o.Err == nil {
		return &o.Offset
	}
	return nil
}

// TopicSize is how much data a topic has, in the partitions whose sizes the brokers report.
type TopicSize struct {
	Records int64      `json:"records"`
	Bytes   int64      `json:"bytes"`             // on the disks of the leaders
	First   *time.Time `json:"first"`             // when the oldest record was written
	Last    *time.Time `json:"last"`              // the latest timestamp of all records
	Missing int        `json:"missing,omitempty"` // number of partitions whose records are not counted, since no broker reports their number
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
		if p.Bytes != nil {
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

// TopicProblems returns why clients cannot write to some partitions of a topic. Partitions with too
// few replicas in sync refuse records of producers that wait for all replicas (acks=all). The
// result also has the replicas that their brokers cannot compact, and those that hold back the
// removal of tombstones.
func (c *Client) TopicProblems(ctx context.Context, topic string) ([]Problem, error) {
	s, partitions, err := c.surveyTopic(ctx, topic)
	if err != nil {
		return nil, err
	}
	problems := c.problemsOfWrites(ctx, &s, topic, partitions, true)
	replicas := func(p kadm.PartitionDetail) []int32 { return p.Replicas }
	dirs := c.logDirsWith(ctx, &s, partitions, replicas)
	for _, d := range dirs {
		problems = append(problems, d.compactionNotes()...)
	}
	return append(problems, removalNotes(&s, dirs)...), nil
}
