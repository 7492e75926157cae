package operate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/bounds"
)

// WriteProblems returns why the cluster does not acknowledge records that are sent to the given
// partitions of a topic, or to any partition of the topic if none are given. The parameter
// allInSync says that the producer waits for all replicas in sync (acks=all). The result is empty
// if the cluster reports no reason.
func (c *Client) WriteProblems(ctx context.Context, topic string, partitions []int32, allInSync bool) ([]Problem, error) {
	s, details, err := c.surveyTopic(ctx, topic)
	if err != nil {
		return nil, err
	}
	if len(partitions) > 0 {
		details = slices.DeleteFunc(details, func(p kadm.PartitionDetail) bool { return !slices.Contains(partitions, p.Partition) })
	}
	if problems := c.problemsOfWrites(ctx, &s, topic, details, allInSync); len(problems) > 0 {
		return problems, nil
	}
	reports := c.resourceReports(ctx, &s, func(id int32) bool {
		return slices.ContainsFunc(details, func(p kadm.PartitionDetail) bool { return slices.Contains(p.Replicas, id) })
	})
	kind := bounds.Producers
	if topic == transactionTopic {
		kind = bounds.TransactionalIDs
	}
	return append(reports.fullDisks(), reports.reachedBounds(kind)...), nil
}

// surveyTopic returns the brokers, with those marked that cannot be reached, and the partitions of
// a topic in ascending order.
func (c *Client) surveyTopic(ctx context.Context, topic string) (Survey, []kadm.PartitionDetail, error) {
	s, err := c.listBrokers(ctx)
	if err != nil {
		return s, nil, err
	}
	detail, exists := s.Topics[topic]
	if !exists || detail.Err != nil {
		return s, nil, refuse("topic %s does not exist any more", topic)
	}
	c.markUnreachable(ctx, s.Brokers)
	return s, detail.Partitions.Sorted(), nil
}

// problemsOfWrites is WriteProblems for a caller that has the result of surveyTopic.
func (c *Client) problemsOfWrites(ctx context.Context, s *Survey, topic string, partitions []kadm.PartitionDetail, allInSync bool) []Problem {
	minInSync := 0
	if allInSync {
		minInSync, _ = strconv.Atoi(c.TopicSetting(ctx, topic, "min.insync.replicas")) // 0 if it is not known
	}
	return append(s.writeProblems(partitions, minInSync), c.leaderFaults(ctx, s, partitions)...)
}

// writeProblems returns why partitions take no records, as far as the Survey shows it: they have no
// leader, the leader does not answer, or too few replicas are in sync. minInSync is how many
// replicas have to be in sync.
func (s *Survey) writeProblems(partitions []kadm.PartitionDetail, minInSync int) []Problem {
	var out problemsByReason
	for _, p := range partitions {
		at := TopicPartition{p.Topic, p.Partition}
		leader := s.Broker(p.Leader)
		switch {
		case p.Leader < 0:
			out.add(PartitionsLeaderless, "no leader; replicas on broker "+s.formatReplicas(p.Replicas), at)
		case leader != nil && leader.Unreachable:
			out.add(BrokerUnreachable, fmt.Sprintf("the leader, broker %d at %s, does not answer", p.Leader, leader.Address()), at)
		case len(p.ISR) < min(minInSync, len(p.Replicas)):
			out.add(PartitionsUnderMinISR, fmt.Sprintf("%d in sync, and min.insync.replicas is %d; replicas on broker %s", len(p.ISR), minInSync, s.formatReplicas(p.Replicas)), at)
		}
	}
	return out.problems()
}

// formatReplicas returns the ids of brokers as a list that marks those that are down: 1, 3 (down).
func (s *Survey) formatReplicas(brokers []int32) string {
	words := make([]string, len(brokers))
	for i, id := range brokers {
		words[i] = strconv.Itoa(int(id))
		if b := s.Broker(id); b == nil || !b.isAlive() || b.Unreachable {
			words[i] += " (down)"
		}
	}
	return strings.Join(words, ", ")
}

// leaderFaults returns the reasons why clients cannot write or read some partitions of one topic.
// It requests these reasons from the leaders of the partitions.
func (c *Client) leaderFaults(ctx context.Context, s *Survey, partitions []kadm.PartitionDetail) []Problem {
	var out []Problem
	for _, d := range c.logDirsWith(ctx, s, partitions, func(p kadm.PartitionDetail) []int32 { return []int32{p.Leader} }) {
		out = append(out, d.problems()...)
	}
	sortByText(out)
	return out
}

// logDirsWith requests log directories that describe only the given partitions of one topic. For
// each partition it asks the brokers that brokersOf returns, if they can be reached. The result is
// ordered by broker.
func (c *Client) logDirsWith(ctx context.Context, s *Survey, partitions []kadm.PartitionDetail, brokersOf func(kadm.PartitionDetail) []int32) []LogDir {
	partitionsByBroker := map[int32][]int32{}
	for _, p := range partitions {
		for _, id := range brokersOf(p) {
			partitionsByBroker[id] = append(partitionsByBroker[id], p.Partition)
		}
	}
	var mu sync.Mutex // guards out
	var out []LogDir
	isAsked := func(b *Broker) bool { return len(partitionsByBroker[b.ID]) > 0 && b.isAlive() && !b.Unreachable }
	requestEachBroker(ctx, s.Brokers, isAsked, func(ctx context.Context, b *Broker) {
		request := kmsg.NewPtrDescribeLogDirsRequest()
		request.Topics = []kmsg.DescribeLogDirsRequestTopic{{Topic: partitions[0].Topic, Partitions: partitionsByBroker[b.ID]}}
		response, err := requestTo[*kmsg.DescribeLogDirsResponse](ctx, c, b.ID, request)
		if err != nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		out = append(out, newLogDirs(b.ID, response)...)
	})
	slices.SortStableFunc(out, func(a, b LogDir) int { return cmp.Compare(a.Broker, b.Broker) })
	return out
}
