package moves

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// PlanReplicas plans that each partition of a topic has a number of replicas, on as many racks as
// possible. It changes nothing. It refuses to go below min.insync.replicas: the value least, or the
// topic's if least is 0.
func PlanReplicas(ctx context.Context, c *operate.Client, topic string, count, least int) (Plan, error) {
	if count < 1 {
		return Plan{}, operate.Refuse("a partition needs at least 1 replica, and not %d", count)
	}
	if _, err := c.Topic(ctx, topic); err != nil {
		return Plan{}, err
	}
	l, err := ReadLayout(ctx, c)
	if err != nil {
		return Plan{}, err
	}
	plan := l.plan(Goals{}, count, func(p operate.TopicPartition) bool { return p.Topic == topic })
	if len(plan.Problems) > 0 {
		return Plan{}, operate.Refuse("topic %s cannot have %s: %s. Let more brokers join, or ask for fewer replicas", topic, plural.Count(count, "replica"), plan.Problems[0])
	}
	isLower := slices.ContainsFunc(plan.Moves, func(m Move) bool { return len(m.To) < len(m.From) })
	if least == 0 {
		least = chosenMinInSync(ctx, c, topic)
	}
	if isLower && count < least {
		return Plan{}, operate.Refuse("with %s, topic %s would acknowledge records on fewer than its %s=%d; to lower both, add --config %s=%d",
			plural.Count(count, "replica"), topic, operate.MinInSyncSetting, least, operate.MinInSyncSetting, count)
	}
	return plan, nil
}

// chosenMinInSync returns the min.insync.replicas that an operator has set for a topic or its
// brokers; 0: none is known. The default does not count, since it falls with the number of replicas.
func chosenMinInSync(ctx context.Context, c *operate.Client, topic string) int {
	described, _ := c.Admin.DescribeTopicConfigs(ctx, topic) // the client may lack the right
	for _, resource := range described {
		for _, setting := range resource.Configs {
			if setting.Key == operate.MinInSyncSetting && setting.Source != kmsg.ConfigSourceDefaultConfig {
				n, _ := strconv.Atoi(setting.MaybeValue())
				return n
			}
		}
	}
	return 0
}

// GrowsDefaultTopics reports whether a topic that names no number of replicas grows to three as brokers join.
// It asks the given broker.
func GrowsDefaultTopics(ctx context.Context, c *operate.Client, broker int32) bool {
	grows, _ := growsDefaultTopics(ctx, c, broker)
	return grows
}

func growsDefaultTopics(ctx context.Context, c *operate.Client, broker int32) (bool, error) {
	r, err := c.DescribeBrokerFully(ctx, broker, []string{control.ReplicasSetting})
	return err == nil && operate.ValuesOf(r)[control.ReplicasSetting] == "3" && r.Configs[0].Source == kmsg.ConfigSourceDefaultConfig, err
}

// Growth says whether the topics of a small cluster get more replicas as brokers join.
type Growth struct {
	// Replicas is how many a new topic gets now, if it names no number; 0: topics do not grow.
	Replicas int
	// IsAssumed says that the client may not read whether an operator has set another default.
	IsAssumed bool
}

// GrownReplicas is the number to which topics grow.
const GrownReplicas = 3

// Covers reports whether a topic with so many replicas looks like one that will grow. Brokers do not
// report whether it has named that number.
func (g Growth) Covers(replicas int) bool {
	return g.Replicas > 0 && replicas >= g.Replicas && replicas < GrownReplicas
}

// FindGrowth returns the zero Growth for Apache Kafka, for a cluster with enough brokers, and after an error.
func FindGrowth(ctx context.Context, c *operate.Client) Growth {
	survey, err := c.Survey(ctx)
	usable := slices.DeleteFunc(survey.Brokers, func(b *operate.Broker) bool { return b.Cordoned })
	if err != nil || len(usable) >= GrownReplicas {
		return Growth{}
	}
	alive := slices.DeleteFunc(usable, func(b *operate.Broker) bool { return !b.IsAlive() })
	if len(alive) == 0 {
		return Growth{}
	}
	grows, err := growsDefaultTopics(ctx, c, alive[0].ID)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		level, _ := c.FinalizedLevel(ctx) // 0 after an error
		grows = level > 0
	}
	if !grows {
		return Growth{}
	}
	return Growth{Replicas: len(alive), IsAssumed: err != nil}
}
