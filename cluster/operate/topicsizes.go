package operate

import (
	"context"
	"strconv"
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
	metadata, err := c.admin.Metadata(ctx, topics...)
	if err != nil {
		return nil, WrapError("look up the sizes of topics", err)
	}
	details := metadata.Topics
	partitions := partitionsOf(details)
	var starts, ends, firsts, latest map[TopicPartition]listedOffset
	var calls sync.WaitGroup
	calls.Go(func() { starts = c.listOffsets(ctx, partitions, atLogStart) })
	calls.Go(func() { ends = c.listOffsets(ctx, partitions, atLogEnd) })
	// If one of the next requests fails, the other fields are still useful. Older brokers do not know the
	// latest time, and a client may lack the right to see disks.
	calls.Go(func() { firsts = c.listOffsets(ctx, partitions, 0) })
	calls.Go(func() { latest = c.listOffsets(ctx, partitions, atMaxTimestamp) })
	disks, _ := c.admin.DescribeAllLogDirs(ctx, details.TopicsSet())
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
func (l listedOffset) known() *int64 {
	if l.err != nil {
		return nil
	}
	return &l.offset
}

// time returns the timestamp; nil: there was an error, or no record with a timestamp.
func (l listedOffset) time() *time.Time {
	if l.err != nil || l.timestamp < 0 {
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

// TopicProblems returns why clients cannot write to some partitions of a topic. Partitions with too
// few replicas in sync refuse records of producers that wait for all replicas (acks=all). The
// result also has the replicas that their brokers cannot compact, and those that hold back the
// removal of tombstones.
func (c *Client) TopicProblems(ctx context.Context, topic string) ([]Problem, error) {
	problems, err := c.problemsOf(ctx, []string{topic}, c.minInSyncOf(ctx, topic))
	return problems[topic], err
}

// ProblemsOfTopics is [Client.TopicProblems] for many described topics, by name.
func (c *Client) ProblemsOfTopics(ctx context.Context, topics ...TopicDescription) (map[string][]Problem, error) {
	var names []string
	minInSync := map[string]int{}
	for _, t := range topics {
		names = append(names, t.Topic)
		for _, s := range t.AllSettings {
			if s.Name == minInSyncSetting && s.Value != nil {
				minInSync[t.Topic], _ = strconv.Atoi(*s.Value) // 0: it is not known
			}
		}
	}
	return c.problemsOf(ctx, names, minInSync)
}

func (c *Client) problemsOf(ctx context.Context, topics []string, minInSync map[string]int) (map[string][]Problem, error) {
	s, err := c.surveyTopics(ctx, topics...)
	if err != nil {
		return nil, err
	}
	var all []kadm.PartitionDetail
	s.Topics.EachPartition(func(p kadm.PartitionDetail) { all = append(all, p) })
	faults := c.leaderFaults(ctx, &s, all)
	dirs := c.logDirsWith(ctx, &s, all, func(p kadm.PartitionDetail) []int32 { return p.Replicas })
	out := map[string][]Problem{}
	for name, t := range s.Topics {
		problems := append(s.writeProblems(t.Partitions.Sorted(), minInSync[name]), faults[name]...)
		for _, d := range dirs[name] {
			problems = append(problems, d.compactionNotes()...)
		}
		out[name] = append(problems, removalNotes(&s, dirs[name])...)
	}
	return out, nil
}
