package config

import (
	"slices"
	"strings"
)

// consumerGroupSettings are the broker settings for consumer groups (KIP-848).
var consumerGroupSettings = []Key{
	{Name: "group.consumer.session.timeout.ms", Type: Int, Default: "45000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The time without a heartbeat after which a member of a consumer group is removed, in milliseconds."},
	{Name: "group.consumer.min.session.timeout.ms", Type: Int, Default: "45000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The lowest consumer.session.timeout.ms that can be set on a group."},
	{Name: "group.consumer.max.session.timeout.ms", Type: Int, Default: "60000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The highest consumer.session.timeout.ms that can be set on a group."},
	{Name: "group.consumer.heartbeat.interval.ms", Type: Int, Default: "5000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The time between two heartbeats of a member, in milliseconds. Unless it is set, the broker chooses a shorter interval than the default."},
	{Name: "group.consumer.min.heartbeat.interval.ms", Type: Int, Default: "5000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The lowest consumer.heartbeat.interval.ms that can be set on a group."},
	{Name: "group.consumer.max.heartbeat.interval.ms", Type: Int, Default: "15000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The highest consumer.heartbeat.interval.ms that can be set on a group."},
	{Name: "group.consumer.assignment.interval.ms", Type: Int, Default: "1000", Min: 0, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The minimum time between two assignments of a group, in milliseconds. Unless it is set, there is no delay."},
	{Name: "group.consumer.min.assignment.interval.ms", Type: Int, Default: "0", Min: 0, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The lowest consumer.assignment.interval.ms that can be set on a group."},
	{Name: "group.consumer.max.assignment.interval.ms", Type: Int, Default: "15000", Min: 0, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The highest consumer.assignment.interval.ms that can be set on a group."},
	{Name: "group.consumer.max.size", Type: Int, Default: "2147483647", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The maximum number of members of a consumer group."},
	{Name: "group.consumer.assignors", Type: List, Default: "uniform,range", Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The assignors that members can ask for, of uniform and range. The first is the default."},
	{Name: "group.consumer.migration.policy", Type: String, Default: "bidirectional", Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "In which direction a group with members can change its protocol: bidirectional, upgrade, downgrade or disabled."},
	{Name: "group.consumer.regex.refresh.interval.ms", Type: Int, Default: "600000", Min: 10000, Max: maxInt, Internal: true, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "How often regular expressions are matched again although no topic or ACL has changed, in milliseconds."},
	{Name: "group.coordinator.rebalance.protocols", Type: List, Default: "classic,consumer,streams", OneOf: []string{"consumer", "classic", "share", "streams"}, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The enabled group protocols. If consumer or streams is missing, this broker refuses that value of group.protocol. The other elements have no effect."},
}

// Assignors are the names of the assignors that brokers have.
var Assignors = []string{"uniform", "range"}

// KnownAssignors returns those elements of a value of group.consumer.assignors that name one of
// [Assignors], also as Kafka's Java class. If there are none, it returns all.
func KnownAssignors(value string) (known []string) {
	for _, name := range SplitList(value) {
		if name = shortAssignorName(name); slices.Contains(Assignors, name) && !slices.Contains(known, name) {
			known = append(known, name)
		}
	}
	if known == nil {
		return Assignors
	}
	return known
}

func shortAssignorName(name string) string {
	return strings.TrimSuffix(strings.TrimPrefix(strings.ToLower(name), "org.apache.kafka.coordinator.group.assignor."), "assignor")
}

var migrationPolicies = []string{"bidirectional", "upgrade", "downgrade", "disabled"}

// groupKeys returns the settings of groups, and those of brokers for them. The parameter others has the
// other broker settings. Most settings of groups are a broker setting without "group." before it.
func groupKeys(others []Key) []Key {
	out := slices.Concat(consumerGroupSettings, shareBrokerSettings, streamsBrokerSettings)
	for i := range out {
		out[i].Scope = Broker
	}
	brokers := slices.Concat(out, others)
	find := func(name string) Key {
		return brokers[slices.IndexFunc(brokers, func(k Key) bool { return k.Name == name })]
	}
	inherit := func(name string) Key {
		ofBroker := "group." + name
		k := find(ofBroker)
		if name == "share.delivery.count.limit" { // a group can be allowed more than brokers can have as the default
			k.Max = find("group.share.max.delivery.count.limit").Max
		}
		k.Name, k.Scope, k.Dynamic, k.Synonyms = name, Group, ReadOnly, []Synonym{{ofBroker, 1}}
		k.Level = max(k.Level, 3) // groups have no settings below this level
		k.Mirror = CopyUnlessSet
		k.Export = Include
		if name == "streams.rack.aware.assignment.tags" {
			k.Verify = verifyRackTags
		}
		return k
	}
	for name := range strings.FieldsSeq(`consumer.session.timeout.ms consumer.heartbeat.interval.ms consumer.assignment.interval.ms
		consumer.assignor.offload.enable share.session.timeout.ms share.heartbeat.interval.ms share.assignment.interval.ms
		share.delivery.count.limit share.partition.max.record.locks share.record.lock.duration.ms share.assignor.offload.enable
		streams.session.timeout.ms streams.heartbeat.interval.ms streams.assignment.interval.ms
		streams.initial.rebalance.delay.ms streams.num.standby.replicas streams.rack.aware.assignment.tags streams.acceptable.recovery.lag
		streams.num.warmup.replicas streams.task.offset.interval.ms streams.assignor.offload.enable`) {
		out = append(out, inherit(name))
	}
	for _, k := range slices.Concat(shareGroupSettings, streamsGroupSettings) {
		k.Scope = Group
		out = append(out, k)
	}
	return out
}
