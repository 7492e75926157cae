package health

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
	"github.com/kraftgo/kraftgo/cluster/operate"
)

// WriteProblems returns why the cluster does not acknowledge records that are sent to the given
// partitions of a topic, or to any partition of the topic if none are given. The parameter
// allInSync says that the producer waits for all replicas in sync (acks=all). The result is empty
// if the cluster reports no reason.
func WriteProblems(ctx context.Context, c *operate.Client, topic string, partitions []int32, allInSync bool) ([]operate.Problem, error) {
	s, err := surveyTopics(ctx, c, topic)
	if err != nil {
		return nil, err
	}
	details := s.Topics[topic].Partitions.Sorted()
	if len(partitions) > 0 {
		details = slices.DeleteFunc(details, func(p kadm.PartitionDetail) bool { return !slices.Contains(partitions, p.Partition) })
	}
	minInSync := 0
	if allInSync {
		minInSync = minInSyncOf(ctx, c, topic)[topic]
	}
	if problems := append(writeProblemsOf(&s, details, minInSync), leaderFaults(ctx, c, &s, details)[topic]...); len(problems) > 0 {
		return problems, nil
	}
	reports := resourceReports(ctx, c, &s, func(id int32) bool {
		return slices.ContainsFunc(details, func(p kadm.PartitionDetail) bool { return slices.Contains(p.Replicas, id) })
	})
	kind := bounds.Producers
	if topic == operate.TransactionTopic {
		kind = bounds.TransactionalIDs
	}
	return append(reports.fullDisks(), reports.reachedBounds(kind)...), nil
}

// surveyTopics returns a Survey with only some topics, and with the brokers marked that cannot be reached.
func surveyTopics(ctx context.Context, c *operate.Client, topics ...string) (operate.Survey, error) {
	response, err := c.DescribeCluster(ctx)
	if err != nil {
		return operate.Survey{}, err
	}
	details, err := operate.RequestAnyBroker(ctx, func(ctx context.Context) (kadm.TopicDetails, error) { return c.LookUpTopics(ctx, topics) })
	if err != nil {
		return operate.Survey{}, err
	}
	s := operate.NewSurvey(response, details)
	for _, topic := range topics {
		if s.Topics[topic].Err != nil {
			return s, operate.Refuse("topic %s does not exist any more", topic)
		}
	}
	c.MarkUnreachable(ctx, s.Brokers)
	return s, nil
}

// minInSyncOf returns min.insync.replicas of some topics; 0: it is not known.
func minInSyncOf(ctx context.Context, c *operate.Client, topics ...string) map[string]int {
	out := map[string]int{}
	for name, settings := range c.SettingsOfTopics(ctx, topics, []string{operate.MinInSyncSetting}) {
		out[name], _ = strconv.Atoi(settings[operate.MinInSyncSetting])
	}
	return out
}

// writeProblemsOf returns why partitions take no records, as far as the Survey shows it: they have no
// leader, the leader does not answer, or too few replicas are in sync. MinInSync is how many
// replicas have to be in sync.
func writeProblemsOf(s *operate.Survey, partitions []kadm.PartitionDetail, minInSync int) []operate.Problem {
	var out problemsByReason
	for _, p := range partitions {
		at := operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		leader := s.Broker(p.Leader)
		switch {
		case p.Leader < 0:
			out.add(operate.PartitionsLeaderless, "no leader; replicas on broker "+formatReplicas(s, p.Replicas), at)
		case leader != nil && leader.Unreachable:
			out.add(operate.BrokerUnreachable, fmt.Sprintf("the leader, broker %d at %s, does not answer", p.Leader, leader.Address()), at)
		case len(p.ISR) < min(minInSync, len(p.Replicas)):
			out.add(operate.PartitionsUnderMinISR, fmt.Sprintf("%d in sync, and min.insync.replicas is %d; replicas on broker %s", len(p.ISR), minInSync, formatReplicas(s, p.Replicas)), at)
		}
	}
	return out.problems()
}

// formatReplicas returns the ids of brokers as a list that marks those that are down: 1, 3 (down).
func formatReplicas(s *operate.Survey, brokers []int32) string {
	words := make([]string, len(brokers))
	for i, id := range brokers {
		words[i] = strconv.Itoa(int(id))
		if b := s.Broker(id); b == nil || !b.IsAlive() || b.Unreachable {
			words[i] += " (down)"
		}
	}
	return strings.Join(words, ", ")
}

// leaderFaults returns the reasons why clients cannot write or read some partitions, by topic.
// It requests these reasons from the leaders of the partitions.
func leaderFaults(ctx context.Context, c *operate.Client, s *operate.Survey, partitions []kadm.PartitionDetail) map[string][]operate.Problem {
	out := map[string][]operate.Problem{}
	for topic, dirs := range logDirsWith(ctx, c, s, partitions, func(p kadm.PartitionDetail) []int32 { return []int32{p.Leader} }) {
		for _, d := range dirs {
			out[topic] = append(out[topic], logDirProblems(d)...)
		}
		sortByText(out[topic])
	}
	return out
}

// logDirsWith returns, for each topic, log directories that describe only its given partitions. For
// each partition it asks the brokers that brokersOf returns, if they can be reached. The directories
// are ordered by broker.
func logDirsWith(ctx context.Context, c *operate.Client, s *operate.Survey, partitions []kadm.PartitionDetail, brokersOf func(kadm.PartitionDetail) []int32) map[string][]operate.LogDir {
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
	out := map[string][]operate.LogDir{}
	isAsked := func(b *operate.Broker) bool { return len(asked[b.ID]) > 0 && b.IsAlive() && !b.Unreachable }
	operate.RequestEachBroker(ctx, s.Brokers, isAsked, func(ctx context.Context, b *operate.Broker) {
		request := kmsg.NewPtrDescribeLogDirsRequest()
		for topic, numbers := range asked[b.ID] {
			request.Topics = append(request.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: topic, Partitions: numbers})
		}
		response, err := operate.RequestTo[*kmsg.DescribeLogDirsResponse](ctx, c, b.ID, request)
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
				out[topic] = append(out[topic], operate.NewLogDirs(b.ID, &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{dir}})...)
			}
		}
	})
	for _, dirs := range out {
		slices.SortStableFunc(dirs, func(a, b operate.LogDir) int { return cmp.Compare(a.Broker, b.Broker) })
	}
	return out
}
