package config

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
}
