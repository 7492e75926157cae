package config

import (
	"slices"
	"strings"
)

// streamsBrokerSettings are the broker settings for streams groups (KIP-1071).
var streamsBrokerSettings = []Key{
	{Name: "group.streams.session.timeout.ms", Type: Int, Default: "45000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The time without a heartbeat after which a member of a streams group is removed, in milliseconds."},
	{Name: "group.streams.min.session.timeout.ms", Type: Int, Default: "45000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The lowest streams.session.timeout.ms that can be set on a group."},
	{Name: "group.streams.max.session.timeout.ms", Type: Int, Default: "60000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The highest streams.session.timeout.ms that can be set on a group."},
	{Name: "group.streams.heartbeat.interval.ms", Type: Int, Default: "5000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The time between two heartbeats of a member, in milliseconds. Unless it is set, the broker chooses a shorter interval than the default."},
	{Name: "group.streams.min.heartbeat.interval.ms", Type: Int, Default: "5000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The lowest streams.heartbeat.interval.ms that can be set on a group."},
	{Name: "group.streams.max.heartbeat.interval.ms", Type: Int, Default: "15000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The highest streams.heartbeat.interval.ms that can be set on a group."},
	{Name: "group.streams.assignment.interval.ms", Type: Int, Default: "1000", Min: 0, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The minimum time between two assignments of a group, in milliseconds. Unless it is set, there is no delay."},
	{Name: "group.streams.min.assignment.interval.ms", Type: Int, Default: "0", Min: 0, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The lowest streams.assignment.interval.ms that can be set on a group."},
	{Name: "group.streams.max.assignment.interval.ms", Type: Int, Default: "15000", Min: 0, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The highest streams.assignment.interval.ms that can be set on a group."},
	{Name: "group.streams.initial.rebalance.delay.ms", Type: Int, Default: "3000", Min: 0, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "How long a group's first assignment waits for more members, in milliseconds. Unless it is set, a topology without state does not wait."},
	{Name: "group.streams.max.size", Type: Int, Default: "2147483647", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The maximum number of members of a streams group."},
	{Name: "group.streams.num.standby.replicas", Type: Int, Default: "0", Min: 0, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "How many standbys each stateful task has."},
	{Name: "group.streams.max.standby.replicas", Type: Int, Default: "2", Min: 0, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The highest streams.num.standby.replicas that can be set on a group."},
	{Name: "group.streams.rack.aware.assignment.tags", Type: List, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The client tags over whose values a task and its standbys are spread."},
	{Name: "group.streams.num.warmup.replicas", Type: Int, Default: "2", Min: 0, Max: maxInt, Internal: true, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "How many tasks of a group are warmed up at a time before they move. 0: tasks move at once."},
	{Name: "group.streams.max.warmup.replicas", Type: Int, Default: "20", Min: 0, Max: maxInt, Internal: true, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The highest streams.num.warmup.replicas that can be set on a group."},
	{Name: "group.streams.acceptable.recovery.lag", Type: Long, Default: "10000", Min: 0, Max: maxLong, Internal: true, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The maximum lag, in records, at which a standby or warm-up replica may take over its task."},
	{Name: "group.streams.task.offset.interval.ms", Type: Int, Default: "60000", Min: 1, Max: maxInt, Internal: true, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "How often members report the progress of their standby and warm-up replicas, in milliseconds. Unless it is set, the broker chooses a shorter interval than the default."},
	{Name: "group.streams.min.task.offset.interval.ms", Type: Int, Default: "15000", Min: 1, Max: maxInt, Internal: true, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The lowest streams.task.offset.interval.ms that can be set on a group."},
}

// WarmupTimeout is the name of the setting of streams groups that limits a warm-up.
const WarmupTimeout = "kraftgo.streams.warmup.timeout.ms"

// streamsGroupSettings are the settings of streams groups for which brokers have no default.
var streamsGroupSettings = []Key{
	{Name: "streams.assignor.name", Type: String, Default: "sticky", Synonyms: synonym("group.streams.assignors"), Verify: verifyTaskAssignor, Level: 3, Origin: Kafka, Mirror: CopyUnlessSet, Export: Include, Doc: "The assignor of the group's tasks. There is only sticky."},
	{Name: WarmupTimeout, Type: Int, Default: "600000", Min: 0, Max: maxInt, Level: 4, Origin: Kraftgo, Mirror: CopyUnlessSet, Export: Include, Doc: "The time after which a stateful task moves even if its new owner has not caught up, in milliseconds."},
}

func verifyTaskAssignor(value string) string {
	if strings.TrimSpace(value) != "sticky" {
		return "It is not a registered task assignor. Registered assignors are: [sticky]."
	}
	return ""
}

func verifyRackTags(value string) string {
	if strings.TrimSpace(value) != "" && slices.ContainsFunc(strings.Split(value, ","), func(tag string) bool { return strings.TrimSpace(tag) == "" }) {
		return "A tag must not be empty."
	}
	return ""
}
