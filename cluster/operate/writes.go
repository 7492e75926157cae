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
	s, err := c.surveyTopics(ctx, topic)
	if err != nil {
		return nil, err
	}
	details := s.Topics[topic].Partitions.Sorted()
	if len(partitions) > 0 {
		details = slices.DeleteFunc(details, func(p kadm.PartitionDetail) bool { return !slices.Contains(partitions, p.Partition) })
	}
	minInSync := 0
	if allInSync {
		minInSync = c.minInSyncOf(ctx, topic)[topic]
	}
	if problems := append(s.writeProblems(details, minInSync), c.leaderFaults(ctx, &s, details)[topic]...); len(problems) > 0 {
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

// surveyTopics returns a Survey with only some topics, and with the brokers marked that cannot be reached.
func (c *Client) surveyTopics(ctx context.Context, topics ...string) (Survey, error) {
	response, err := c.describeCluster(ctx)
	if err != nil {
		return Survey{}, err
	}
	details, err := requestAnyBroker(ctx, func(ctx context.Context) (kadm.TopicDetails, error) { return c.lookUpTopics(ctx, topics) })
	if err != nil {
		return Survey{}, err
	}
	s := newSurvey(response, details)
	for _, topic := range topics {
		if s.Topics[topic].Err != nil {
			return s, refuse("topic %s does not exist any more", topic)
		}
	}
	c.markUnreachable(ctx, s.Brokers)
	return s, nil
}

// minInSyncOf returns min.insync.replicas of some topics; 0: it is not known.
func (c *Client) minInSyncOf(ctx context.Context, topics ...string) map[string]int {
	out := map[string]int{}
	for name, settings := range c.settingsOfTopics(ctx, topics, []string{minInSyncSetting}) {
		out[name], _ = strconv.Atoi(settings[minInSyncSetting])
	}
	return out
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

// leaderFaults returns the reasons why clients cannot write or read some partitions, by topic.
// It requests these reasons from the leaders of the partitions.
func (c *Client) leaderFaults(ctx context.Context, s *Survey, partitions []kadm.PartitionDetail) map[string][]Problem {
	out := map[string][]Problem{}
	for topic, dirs := range c.logDirsWith(ctx, s, partitions, func(p kadm.PartitionDetail) []int32 { return []int32{p.Leader} }) {
		for _, d := range dirs {
			out[topic] = append(out[topic], d.problems()...)
		}
		sortByText(out[topic])
	}
	return out
}

// logDirsWith returns, for each topic, log directories that describe only its given partitions. For
// each partition it asks the brokers that brokersOf returns, if they can be reached. The directories
// are ordered by broker.
func (c *Client) logDirsWith(ctx context.Context, s *Survey, partitions []kadm.PartitionDetail, brokersOf func(kadm.PartitionDetail) []int32) map[string][]LogDir {
	asked := map[int32]map[string][]int32{}
	for _, p := range partitions {
		for _, id := range brokersOf(p) {
			if asked[id] == nil {
				asked[id] = map[string][]int32{}
			}
			asked[id][p.Topic] = append(asked[id][p.Topic], p.Partition)
		}
	}
	var mu sync.Mutex // guards out
	out := map[string][]LogDir{}
	isAsked := func(b *Broker) bool { return len(asked[b.ID]) > 0 && b.isAlive() && !b.Unreachable }
	requestEachBroker(ctx, s.Brokers, isAsked, func(ctx context.Context, b *Broker) {
		request := kmsg.NewPtrDescribeLogDirsRequest()
		for topic, numbers := range asked[b.ID] {
			request.Topics = append(request.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: topic, Partitions: numbers})
		}
		response, err := requestTo[*kmsg.DescribeLogDirsResponse](ctx, c, b.ID, request)
		if err != nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for _, dir := range response.Dirs {
			byName := map[string][]kmsg.DescribeLogDirsResponseDirTopic{}
			for _, t := range dir.Topics {
				byName[t.Topic] = append(byName[t.Topic], t)
			}
			// A directory that has failed lists no topics, and may be that of any of them.
			for topic := range asked[b.ID] {
				dir.Topics = byName[topic]
				out[topic] = append(out[topic], newLogDirs(b.ID, &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{dir}})...)
			}
		}
	})
	for _, dirs := range out {
		slices.SortStableFunc(dirs, func(a, b LogDir) int { return cmp.Compare(a.Broker, b.Broker) })
	}
	return out
}
