package health

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// TopicProblems returns why clients cannot write to some partitions of a topic. Partitions with too
// few replicas in sync refuse records of producers that wait for all replicas (acks=all). The
// result also has the replicas that their brokers cannot compact, and those that hold back the
// removal of tombstones.
func TopicProblems(ctx context.Context, c *operate.Client, topic string) ([]operate.Problem, error) {
	problems, err := problemsOf(ctx, c, []string{topic}, minInSyncOf(ctx, c, topic))
	return problems[topic], err
}

// ProblemsOfTopics is [TopicProblems] for many described topics, by name.
func ProblemsOfTopics(ctx context.Context, c *operate.Client, topics ...operate.TopicDescription) (map[string][]operate.Problem, error) {
	var names []string
	minInSync := map[string]int{}
	for _, t := range topics {
		names = append(names, t.Topic)
		for _, s := range t.AllSettings {
			if s.Name == operate.MinInSyncSetting && s.Value != nil {
				minInSync[t.Topic], _ = strconv.Atoi(*s.Value) // 0: it is not known
			}
		}
	}
	return problemsOf(ctx, c, names, minInSync)
}

func problemsOf(ctx context.Context, c *operate.Client, topics []string, minInSync map[string]int) (map[string][]operate.Problem, error) {
	s, err := surveyTopics(ctx, c, topics...)
	if err != nil {
		return nil, err
	}
	var all []kadm.PartitionDetail
	s.Topics.EachPartition(func(p kadm.PartitionDetail) { all = append(all, p) })
	faults := leaderFaults(ctx, c, &s, all)
	dirs := logDirsWith(ctx, c, &s, all, func(p kadm.PartitionDetail) []int32 { return p.Replicas })
	out := map[string][]operate.Problem{}
	for name, t := range s.Topics {
		problems := append(writeProblemsOf(&s, t.Partitions.Sorted(), minInSync[name]), faults[name]...)
		for _, d := range dirs[name] {
			problems = append(problems, compactionNotes(d)...)
		}
		out[name] = append(problems, removalNotes(&s, dirs[name])...)
	}
	return out, nil
}
