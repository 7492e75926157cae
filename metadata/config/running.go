package config

import (
	"slices"
	"strconv"
	"strings"
)

// runningSettings are the broker settings that can be changed while brokers run, although Kafka and
// release 0.2 read them only at the start.
//
// The others that have an effect stay as they were at the start, each for one of these reasons:
//   - it describes one node or its machine: addresses, directories, sizes of memory and disks;
//   - it is about authentication, authorization or the audit log, which a client that may alter
//     settings must not reach;
//   - broker.session.timeout.ms and broker.heartbeat.interval.ms are the terms of a lease, and a
//     broker that is cut off would not learn that its lease has become shorter;
//   - log.flush.scheduler.interval.ms is only the default of log.flush.interval.ms, which can change.
var runningSettings = []string{
	"auto.create.topics.enable", "delete.topic.enable", "num.partitions", "default.replication.factor",
	"log.retention.hours", "log.retention.minutes", "log.roll.hours", "log.roll.jitter.hours",
	"log.cleaner.enable", "log.retention.check.interval.ms", "log.flush.offset.checkpoint.interval.ms",
	"log.level", "cluster.voters", "controlled.shutdown.timeout.ms",
	"auto.leader.rebalance.enable", "leader.imbalance.check.interval.seconds", "leader.imbalance.per.broker.percentage",

	"replica.fetch.max.bytes", "replica.fetch.response.max.bytes", "replica.fetch.wait.max.ms", "replica.fetch.backoff.ms",
	"replica.socket.timeout.ms", "replica.lag.time.max.ms", "replica.selector.class",

	"socket.request.max.bytes", "connections.max.idle.ms", "fetch.max.bytes", "max.request.partition.size.limit",
	"max.incremental.fetch.session.cache.slots",

	"group.initial.rebalance.delay.ms", "group.min.session.timeout.ms", "group.max.session.timeout.ms", "group.max.size",
	"group.consumer.session.timeout.ms", "group.consumer.min.session.timeout.ms", "group.consumer.max.session.timeout.ms",
	"group.consumer.heartbeat.interval.ms", "group.consumer.min.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms",
	"group.consumer.min.assignment.interval.ms", "group.consumer.max.assignment.interval.ms", "group.consumer.max.size",
	"group.consumer.assignors", "group.consumer.migration.policy", "group.consumer.regex.refresh.interval.ms", "group.coordinator.rebalance.protocols",
	"offset.metadata.max.bytes", "offsets.retention.minutes", "offsets.retention.check.interval.ms",
	"offsets.topic.num.partitions", "offsets.topic.replication.factor", "offsets.topic.segment.bytes",

	"transaction.max.timeout.ms", "transactional.id.expiration.ms", "transaction.remove.expired.transaction.cleanup.interval.ms",
	"transaction.state.log.num.partitions", "transaction.state.log.replication.factor", "transaction.state.log.min.isr",
	"transaction.state.log.segment.bytes",
}

func init() {
	for _, name := range runningSettings {
		k := Lookup(Broker, name)
		k.Dynamic, k.WasReadOnly = ClusterWide, true
	}
	for _, setting := range slices.Concat(shareBrokerSettings, streamsBrokerSettings) {
		if k := Lookup(Broker, setting.Name); k.Dynamic == ReadOnly {
			k.Dynamic, k.WasReadOnly = ClusterWide, true
		}
	}
}

// minRunningIdleMs is the lowest connections.max.idle.ms that can be set while brokers run. With
// less than the time of a round trip, no client could log in to take the value back, and the
// settings of a start do not override it.
const minRunningIdleMs = 1000

// CheckRunningValue is [Key.Check] for a value that is set while brokers run. It also refuses some
// harmful values that a start accepts, since earlier releases did.
func (k *Key) CheckRunningValue(value string) error {
	strict := *k
	switch k.Name {
	case "log.retention.hours", "log.retention.minutes": // 0 would delete all records at once
		strict.NotZero = true
	case "offsets.topic.segment.bytes", "transaction.state.log.segment.bytes": // or the topic cannot be created
		strict.Min = Lookup(Topic, "segment.bytes").Min
	case "group.consumer.assignors":
		strict.OneOf = Assignors
	case "group.consumer.migration.policy":
		strict.OneOf, value = migrationPolicies, strings.ToLower(value)
	case "connections.max.idle.ms":
		if ms, err := strconv.ParseInt(k.Canonical(value), 10, 64); err == nil && ms >= 0 && ms < minRunningIdleMs {
			return &InvalidValueError{Name: k.Name, Value: value, Want: "Value must be -1, or at least " + strconv.Itoa(minRunningIdleMs)}
		}
	}
	return strict.Check(value)
}
