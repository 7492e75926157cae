package moves

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// The settings by which replication is throttled (KIP-73).
const (
	leaderRate       = "leader.replication.throttled.rate"
	followerRate     = "follower.replication.throttled.rate"
	leaderReplicas   = "leader.replication.throttled.replicas"
	followerReplicas = "follower.replication.throttled.replicas"
)

// throttle is the set of replicas that are throttled while partitions are moved: the present
// replicas of a partition, from which it is copied, and its new ones. Kafka's
// kafka-reassign-partitions throttles the same replicas.
type throttle struct {
	brokers []int32                       // that have these replicas
	topics  map[string]*throttledReplicas // by name
}

// throttledReplicas are the throttled replicas of a topic, each as PARTITION:BROKER. The field
// followers has the new replicas. The field leaders has the present ones: the new replicas are
// copied from the leader, and each present replica may become the leader. The fields are named
// after Kafka's settings.
type throttledReplicas struct{ leaders, followers []string }

// newThrottle returns the throttle for some moves. Partitions that get no new replica are not
// throttled, since nothing is copied.
func newThrottle(list []Assignment, states operate.PartitionStates) throttle {
	t := throttle{topics: map[string]*throttledReplicas{}}
	list = slices.SortedFunc(slices.Values(list), func(a, b Assignment) int { return a.at().Compare(b.at()) })
	for _, a := range list {
		present := operate.Without(states.Partitions[a.at()].Replicas, states.Reassignments[a.at()].Adding)
		added := operate.Without(a.Replicas, present)
		if len(added) == 0 {
			continue
		}
		topic := t.topics[a.Topic]
		if topic == nil {
			topic = &throttledReplicas{}
			t.topics[a.Topic] = topic
		}
		topic.leaders = append(topic.leaders, formatThrottled(a.Partition, present)...)
		topic.followers = append(topic.followers, formatThrottled(a.Partition, added)...)
		t.brokers = append(append(t.brokers, present...), added...)
	}
	slices.Sort(t.brokers)
	t.brokers = slices.Compact(t.brokers)
	return t
}

// formatThrottled returns replicas of a partition as the settings have them: PARTITION:BROKER.
func formatThrottled(partition int32, brokers []int32) []string {
	var out []string
	for _, id := range slices.Sorted(slices.Values(brokers)) {
		out = append(out, fmt.Sprintf("%d:%d", partition, id))
	}
	return out
}

// joinThrottled returns the value of a setting for some replicas. If they do not fit into a string of the protocol, it
// stands for all replicas of the topic, of which brokers throttle only those that are not in sync.
func joinThrottled(replicas []string) string {
	if list := strings.Join(replicas, ","); len(list) <= math.MaxInt16 {
		return list
	}
	return "*"
}

// throttleWhile limits replication, and then calls the function move, which carries out the moves.
// If o.Wait is set and the function returns no error, all moves are complete, and throttleWhile
// removes the limit. Otherwise it reports that the limit remains.
func throttleWhile(ctx context.Context, c *operate.Client, list []Assignment, o Options, report func(Event), move func(context.Context) error) error {
	t, err := setThrottle(ctx, c, list, o.BytesPerSecond)
	if err == nil {
		if len(t.topics) > 0 {
			report(ThrottleSet{BytesPerSecond: o.BytesPerSecond, Brokers: t.brokers})
		}
		err = move(ctx)
	}
	if err == nil && o.Wait {
		if err = endThrottle(ctx, c, t); err == nil {
			return nil
		}
	}
	// If t has no topics, no limit was set: either nothing is copied, or setThrottle could not find
	// out what is copied.
	if len(t.topics) > 0 {
		report(ThrottleRemains{BytesPerSecond: o.BytesPerSecond})
	}
	return err
}

// setThrottle sets the limit for some moves on their topics, and on their brokers that are alive.
// If nothing is copied, it sets no limit, and the result has no topics. After an error, the result
// has all topics on which the limit is perhaps set already.
func setThrottle(ctx context.Context, c *operate.Client, list []Assignment, bytesPerSecond int64) (throttle, error) {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	states, err := c.PartitionStates(ctx)
	if err != nil {
		return throttle{}, err
	}
	t := newThrottle(list, states)
	if len(t.topics) == 0 {
		return t, nil
	}
	if t.brokers, err = aliveOf(ctx, c, t.brokers); err != nil {
		return t, err
	}
	for _, name := range slices.Sorted(maps.Keys(t.topics)) {
		leaders, followers := joinThrottled(t.topics[name].leaders), joinThrottled(t.topics[name].followers)
		answers, err := c.Admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: leaderReplicas, Value: &leaders}, {Name: followerReplicas, Value: &followers}}, name)
		if err := wrapAlterConfigs("throttle topic", answers, err); err != nil {
			return t, err
		}
	}
	if len(t.brokers) == 0 {
		return t, nil
	}
	rate := strconv.FormatInt(bytesPerSecond, 10)
	answers, err := c.Admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: leaderRate, Value: &rate}, {Name: followerRate, Value: &rate}}, t.brokers...)
	return t, wrapAlterConfigs("throttle broker", answers, err)
}

// endThrottle removes a throttle from its topics, and from its brokers that are alive. A broker
// that is down keeps its rate. That rate limits nothing, since no topic has throttled replicas any
// more.
func endThrottle(ctx context.Context, c *operate.Client, t throttle) error {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	if len(t.topics) == 0 {
		return nil
	}
	brokers, err := aliveOf(ctx, c, t.brokers)
	if err != nil {
		return err
	}
	return removeThrottle(ctx, c, brokers, slices.Sorted(maps.Keys(t.topics)))
}

// aliveOf returns those of the given brokers that are alive. The settings of a broker that is not
// alive cannot be changed.
func aliveOf(ctx context.Context, c *operate.Client, brokers []int32) ([]int32, error) {
	alive, err := c.AliveBrokers(ctx)
	return slices.DeleteFunc(alive, func(id int32) bool { return !slices.Contains(brokers, id) }), err
}

// wrapAlterConfigs returns err, or else the first error in a response about the settings of topics
// or brokers. The parameter doing says what was tried. wrapAlterConfigs appends the name of the
// topic or broker.
func wrapAlterConfigs(doing string, answers kadm.AlterConfigsResponses, err error) error {
	if err != nil {
		return operate.WrapError(doing, err)
	}
	for _, a := range answers {
		if a.Err != nil {
			return operate.WrapAnswer(doing+" "+a.Name, a.Err, a.ErrMessage)
		}
	}
	return nil
}

// removeThrottle removes the settings of a throttle from brokers and topics. It is no error if a
// topic was deleted meanwhile.
func removeThrottle(ctx context.Context, c *operate.Client, brokers []int32, topics []string) error {
	if len(brokers) > 0 {
		answers, err := c.Admin.AlterBrokerConfigs(ctx, configDeletions(leaderRate, followerRate), brokers...)
		if err := wrapAlterConfigs("unthrottle broker", answers, err); err != nil {
			return err
		}
	}
	if len(topics) == 0 {
		return nil
	}
	answers, err := c.Admin.AlterTopicConfigs(ctx, configDeletions(leaderReplicas, followerReplicas), topics...)
	answers = slices.DeleteFunc(answers, func(a kadm.AlterConfigsResponse) bool { return a.Err == kerr.UnknownTopicOrPartition })
	return wrapAlterConfigs("unthrottle topic", answers, err)
}

func configDeletions(names ...string) []kadm.AlterConfig {
	var out []kadm.AlterConfig
	for _, name := range names {
		out = append(out, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name})
	}
	return out
}

// RemoveThrottles removes the limits that [MoveReplicas] or Kafka's
// kafka-reassign-partitions has set on topics and on brokers that are alive. It returns how many
// brokers and topics had limits. Moves that are under way go on.
func RemoveThrottles(ctx context.Context, c *operate.Client) (brokers, topics int, err error) {
	throttledTopics, err := throttledTopics(ctx, c)
	if err != nil {
		return 0, 0, err
	}
	throttledBrokers, err := throttledBrokers(ctx, c)
	if err != nil {
		return 0, 0, err
	}
	return len(throttledBrokers), len(throttledTopics), removeThrottle(ctx, c, throttledBrokers, throttledTopics)
}

// IsThrottled reports whether a topic has throttled replicas, which [RemoveThrottles] would remove.
func IsThrottled(ctx context.Context, c *operate.Client) (bool, error) {
	topics, err := throttledTopics(ctx, c)
	return len(topics) > 0, err
}

// throttledTopics returns the topics that have throttled replicas.
func throttledTopics(ctx context.Context, c *operate.Client) ([]string, error) {
	partitions, _, err := operate.ListPartitions(ctx, c.Kafka)
	if err != nil {
		return nil, err
	}
	names := map[string]bool{}
	for at := range partitions {
		names[at.Topic] = true
	}
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range slices.Sorted(maps.Keys(names)) {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceTypeTopic, name, []string{leaderReplicas, followerReplicas}
		request.Resources = append(request.Resources, r)
	}
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return nil, operate.WrapError("describe the topics", err)
	}
	var out []string
	for _, r := range response.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil && err != kerr.UnknownTopicOrPartition {
			return nil, operate.WrapError("describe topic "+r.ResourceName, err)
		}
		if slices.ContainsFunc(r.Configs, func(s kmsg.DescribeConfigsResponseResourceConfig) bool {
			return s.Source == kmsg.ConfigSourceDynamicTopicConfig
		}) {
			out = append(out, r.ResourceName)
		}
	}
	return out, nil
}

// throttledBrokers returns the brokers that are alive and on which a rate is set.
func throttledBrokers(ctx context.Context, c *operate.Client) ([]int32, error) {
	brokers, err := c.AliveBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return nil, err
	}
	answers, err := c.Admin.DescribeBrokerConfigs(ctx, brokers...)
	if err != nil {
		return nil, operate.WrapError("describe the brokers", err)
	}
	var out []int32
	for _, a := range answers {
		if a.Err != nil {
			return nil, operate.WrapAnswer("describe broker "+a.Name, a.Err, a.ErrMessage)
		}
		id, err := strconv.ParseInt(a.Name, 10, 32)
		if err == nil && slices.ContainsFunc(a.Configs, func(s kadm.Config) bool {
			return (s.Key == leaderRate || s.Key == followerRate) && s.Source == kmsg.ConfigSourceDynamicBrokerConfig
		}) {
			out = append(out, int32(id))
		}
	}
	return out, nil
}
