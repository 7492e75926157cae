package config

import (
	"math"
	"slices"
)

// settingsWithoutEffect are broker settings of Kafka 4.4 that have no effect in kraftgo, grouped by
// their Support and the reason for it. When kraftgo gets a feature, the settings of this feature
// move to the part of the table for that feature. Names, types, defaults and ranges are Kafka's.
var settingsWithoutEffect = []struct {
	support Support
	reason  string
	keys    []Key
}{
	{NotBuiltSecurity, "kraftgo does not have this protection yet", []Key{
		{Name: "principal.builder.class", Type: Class, Default: "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", Dynamic: OneBroker},
		{Name: "sasl.oauthbearer.jwt.validator.class", Type: Class, Default: "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator"},
		{Name: "security.inter.broker.protocol", Type: String, Default: "PLAINTEXT", OneOf: []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}},
		{Name: "security.providers", Type: String, NullDefault: true},
		{Name: "ssl.engine.factory.class", Type: Class, NullDefault: true, Dynamic: OneBroker},
	}},
	{NotBuiltSecurity, "kraftgo cannot run Java classes, and has the settings cluster.topic.policy.* instead", []Key{
		{Name: "alter.config.policy.class.name", Type: Class, NullDefault: true},
		{Name: "create.topic.policy.class.name", Type: Class, NullDefault: true},
	}},
	{NotBuiltSecurity, "callbacks are Java classes, which kraftgo cannot run", []Key{
		{Name: "client.quota.callback.class", Type: Class, NullDefault: true},
	}},
	{NotBuilt, "config providers work only in the file, the flags and the environment with which the program is started", []Key{
		{Name: "config.providers", Type: List, Dynamic: ClusterWide},
	}},
	{Ignored, tieringIsBuiltIn, []Key{
		{Name: "remote.log.storage.system.enable", Type: Boolean, Default: "false"},
	}},
	{NotBuilt, "kraftgo aborts every transaction that is still open after transaction.timeout.ms, so no other system can prepare a transaction and commit it later (KIP-939)", []Key{
		{Name: "transaction.two.phase.commit.enable", Type: Boolean, Default: "false"},
	}},
	{NotBuilt, "unstable versions exist only for the development of Kafka", []Key{
		{Name: "unstable.api.versions.enable", Type: Boolean, Default: "false", Internal: true},
		{Name: "unstable.feature.versions.enable", Type: Boolean, Default: "false", Internal: true},
		{Name: "unstable.metadata.versions.enable", Type: Boolean, Default: "false", Internal: true}, // of Kafka 3.7
	}},
	{NotBuilt, fixedLimit, []Key{
		{Name: "max.decompressed.message.bytes", Type: Int, Default: "2147483639", Min: 1, Max: 2147483639, Dynamic: ClusterWide},
	}},
	{Ignored, "the TLS library of kraftgo has no such option", []Key{
		{Name: "ssl.allow.dn.changes", Type: Boolean, Default: "false"},
		{Name: "ssl.allow.san.changes", Type: Boolean, Default: "false"},
		{Name: "ssl.endpoint.identification.algorithm", Type: String, Default: "https", Dynamic: OneBroker},
		{Name: "ssl.keymanager.algorithm", Type: String, Default: "SunX509", Dynamic: OneBroker},
		{Name: "ssl.protocol", Type: String, Default: "TLSv1.3", Dynamic: OneBroker},
		{Name: "ssl.provider", Type: String, NullDefault: true, Dynamic: OneBroker},
		{Name: "ssl.secure.random.implementation", Type: String, NullDefault: true, Dynamic: OneBroker},
		{Name: "ssl.trustmanager.algorithm", Type: String, Default: "PKIX", Dynamic: OneBroker},
	}},
	{Ignored, "brokers do not use SASL between each other", []Key{
		{Name: "sasl.client.callback.handler.class", Type: Class, NullDefault: true},
		{Name: "sasl.kerberos.kinit.cmd", Type: String, Default: "/usr/bin/kinit", Dynamic: OneBroker},
		{Name: "sasl.kerberos.min.time.before.relogin", Type: Long, Default: "60000", Dynamic: OneBroker},
		{Name: "sasl.kerberos.ticket.renew.jitter", Type: Double, Default: "0.05", Dynamic: OneBroker},
		{Name: "sasl.kerberos.ticket.renew.window.factor", Type: Double, Default: "0.8", Dynamic: OneBroker},
		{Name: "sasl.login.callback.handler.class", Type: Class, NullDefault: true},
		{Name: "sasl.login.class", Type: Class, NullDefault: true},
		{Name: "sasl.login.connect.timeout.ms", Type: Int, NullDefault: true},
		{Name: "sasl.login.read.timeout.ms", Type: Int, NullDefault: true},
		{Name: "sasl.login.refresh.buffer.seconds", Type: Short, Default: "300", Dynamic: OneBroker},
		{Name: "sasl.login.refresh.min.period.seconds", Type: Short, Default: "60", Dynamic: OneBroker},
		{Name: "sasl.login.refresh.window.factor", Type: Double, Default: "0.8", Dynamic: OneBroker},
		{Name: "sasl.login.refresh.window.jitter", Type: Double, Default: "0.05", Dynamic: OneBroker},
		{Name: "sasl.login.retry.backoff.max.ms", Type: Long, Default: "10000"},
		{Name: "sasl.login.retry.backoff.ms", Type: Long, Default: "100"},
		{Name: "sasl.oauthbearer.assertion.algorithm", Type: String, Default: "RS256", OneOf: []string{"ES256", "RS256"}},
		{Name: "sasl.oauthbearer.assertion.claim.aud", Type: String, NullDefault: true},
		{Name: "sasl.oauthbearer.assertion.claim.exp.seconds", Type: Int, Default: "300", Min: 0, Max: 86400},
		{Name: "sasl.oauthbearer.assertion.claim.iss", Type: String, NullDefault: true},
		{Name: "sasl.oauthbearer.assertion.claim.jti.include", Type: Boolean, Default: "false"},
		{Name: "sasl.oauthbearer.assertion.claim.nbf.seconds", Type: Int, Default: "60", Min: 0, Max: 3600},
		{Name: "sasl.oauthbearer.assertion.claim.sub", Type: String, NullDefault: true},
		{Name: "sasl.oauthbearer.assertion.file", Type: String, NullDefault: true},
		{Name: "sasl.oauthbearer.assertion.private.key.file", Type: String, NullDefault: true},
		{Name: "sasl.oauthbearer.assertion.private.key.passphrase", Type: Password, NullDefault: true},
		{Name: "sasl.oauthbearer.assertion.template.file", Type: String, NullDefault: true},
		{Name: "sasl.oauthbearer.client.credentials.client.id", Type: String, NullDefault: true},
		{Name: "sasl.oauthbearer.client.credentials.client.secret", Type: Password, NullDefault: true},
		{Name: "sasl.oauthbearer.jwt.retriever.class", Type: Class, Default: "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever"},
		{Name: "sasl.oauthbearer.scope", Type: String, NullDefault: true},
		{Name: "sasl.oauthbearer.token.endpoint.url", Type: String, NullDefault: true},
	}},
	{Ignored, "the maximum size of a client's SASL message is always 64 KiB", []Key{
		{Name: "sasl.server.max.receive.size", Type: Int, Default: "524288"},
	}},
	{Ignored, tieringIsBuiltIn, []Key{
		{Name: "follower.fetch.last.tiered.offset.enable", Type: Boolean, Default: "false", Dynamic: ClusterWide},
		{Name: "log.remote.copy.lag.bytes", Type: Long, Default: "-1", Min: -1, Max: maxLong, Dynamic: ClusterWide},
		{Name: "log.remote.copy.lag.ms", Type: Long, Default: "0", Min: -1, Max: maxLong, Dynamic: ClusterWide},
		{Name: "remote.fetch.max.wait.ms", Type: Int, Default: "500", Min: 1, Max: maxInt, Dynamic: ClusterWide},
		{Name: "remote.list.offsets.request.timeout.ms", Type: Long, Default: "30000", Min: 1, Max: maxLong, Dynamic: ClusterWide},
		{Name: "remote.log.index.file.cache.total.size.bytes", Type: Long, Default: "1073741824", Min: 1, Max: maxLong, Dynamic: ClusterWide},
		{Name: "remote.log.index.file.cache.ttl.ms", Type: Long, Default: "900000", Min: -1, Max: maxLong, Internal: true},
		{Name: "remote.log.manager.copier.thread.pool.size", Type: Int, Default: "10", Min: 1, Max: maxInt, Dynamic: ClusterWide},
		{Name: "remote.log.manager.copy.quota.window.num", Type: Int, Default: "11", Min: 1, Max: maxInt},
		{Name: "remote.log.manager.copy.quota.window.size.seconds", Type: Int, Default: "1", Min: 1, Max: maxInt},
		{Name: "remote.log.manager.expiration.thread.pool.size", Type: Int, Default: "10", Min: 1, Max: maxInt, Dynamic: ClusterWide},
		{Name: "remote.log.manager.fetch.quota.window.num", Type: Int, Default: "11", Min: 1, Max: maxInt},
		{Name: "remote.log.manager.fetch.quota.window.size.seconds", Type: Int, Default: "1", Min: 1, Max: maxInt},
		{Name: "remote.log.manager.follower.thread.pool.size", Type: Int, Default: "2", Min: 1, Max: maxInt, Dynamic: ClusterWide},
		{Name: "remote.log.manager.task.interval.ms", Type: Long, Default: "30000", Min: 1, Max: maxLong},
		{Name: "remote.log.manager.task.retry.backoff.max.ms", Type: Long, Default: "30000", Min: 1, Max: maxLong, Internal: true},
		{Name: "remote.log.manager.task.retry.backoff.ms", Type: Long, Default: "500", Min: 1, Max: maxLong, Internal: true},
		{Name: "remote.log.manager.task.retry.jitter", Type: Double, Default: "0.2", Min: 0, Max: 0.5, Internal: true},
		{Name: "remote.log.manager.thread.pool.size", Type: Int, Default: "2", Min: 1, Max: maxInt},
		{Name: "remote.log.metadata.custom.metadata.max.bytes", Type: Int, Default: "128", Min: 0, Max: maxInt},
		{Name: "remote.log.metadata.manager.class.name", Type: String, Default: "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager"},
		{Name: "remote.log.metadata.manager.class.path", Type: String, NullDefault: true},
		{Name: "remote.log.metadata.manager.impl.prefix", Type: String, Default: "rlmm.config."},
		{Name: "remote.log.metadata.manager.listener.name", Type: String, NullDefault: true},
		{Name: "remote.log.reader.max.pending.tasks", Type: Int, Default: "100", Min: 1, Max: maxInt},
		{Name: "remote.log.reader.threads", Type: Int, Default: "10", Min: 1, Max: maxInt, Dynamic: ClusterWide},
		{Name: "remote.log.storage.manager.class.name", Type: String, NullDefault: true},
		{Name: "remote.log.storage.manager.class.path", Type: String, NullDefault: true},
		{Name: "remote.log.storage.manager.impl.prefix", Type: String, Default: "rsm.config."},
	}},
	{Ignored, "share groups have one assignor, and their state is stored with the groups", []Key{
		{Name: "group.share.assignor.offload.enable", Type: Boolean, Default: "true", Dynamic: ClusterWide, Internal: true},
		{Name: "group.share.assignors", Type: List, Default: "simple"},
		{Name: "group.share.dlq.manager.class.name", Type: String, Default: "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager", Internal: true},
		{Name: "group.share.initialize.retry.interval.ms", Type: Int, Default: "30000", Min: 1, Max: maxInt, Internal: true},
		{Name: "group.share.persister.class.name", Type: String, Default: "org.apache.kafka.server.share.persister.DefaultStatePersister", Internal: true},
		{Name: "share.coordinator.append.linger.ms", Type: Int, Default: "-1", Min: -1, Max: maxInt},
		{Name: "share.coordinator.cached.buffer.max.bytes", Type: Int, Default: "1048588", Min: 524288, Max: maxInt, Dynamic: ClusterWide},
		{Name: "share.coordinator.cold.partition.snapshot.interval.ms", Type: Int, Default: "300000", Min: 1, Max: maxInt, Internal: true},
		{Name: "share.coordinator.load.buffer.size", Type: Int, Default: "5242880", Min: 1, Max: maxInt},
		{Name: "share.coordinator.snapshot.update.records.per.snapshot", Type: Int, Default: "500", Min: 0, Max: 500},
		{Name: "share.coordinator.state.topic.compression.codec", Type: Int, Default: "0"},
		{Name: "share.coordinator.state.topic.min.isr", Type: Short, Default: "2", Min: 1, Max: math.MaxInt16},
		{Name: "share.coordinator.state.topic.num.partitions", Type: Int, Default: "50", Min: 1, Max: maxInt},
		{Name: "share.coordinator.state.topic.prune.interval.ms", Type: Int, Default: "300000", Min: 1, Max: maxInt, Internal: true},
		{Name: "share.coordinator.state.topic.replication.factor", Type: Short, Default: "3", Min: 1, Max: math.MaxInt16},
		{Name: "share.coordinator.state.topic.segment.bytes", Type: Int, Default: "104857600", Min: 1, Max: maxInt},
		{Name: "share.coordinator.threads", Type: Int, Default: "1", Min: 1, Max: maxInt},
		{Name: "share.coordinator.write.timeout.ms", Type: Int, Default: "5000", Min: 1, Max: maxInt},
		{Name: "share.fetch.purgatory.purge.interval.requests", Type: Int, Default: "1000"},
	}},
	{Ignored, "streams groups have one assignor, and no plugin stores descriptions of their topologies", []Key{
		{Name: "group.streams.assignor.offload.enable", Type: Boolean, Default: "true", Dynamic: ClusterWide, Internal: true},
		{Name: "group.streams.assignors", Type: List, Default: "sticky"},
		{Name: "group.streams.topology.description.plugin.class", Type: Class, NullDefault: true},
	}},
	{Ignored, "an assignment is computed in the heartbeat that needs it", []Key{
		{Name: "group.consumer.assignor.offload.enable", Type: Boolean, Default: "true", Dynamic: ClusterWide, Internal: true},
	}},
	{Ignored, "a request that adds partitions waits in the coordinator until the last transaction is complete, so brokers do not repeat such a request after a pause", []Key{
		{Name: "add.partitions.to.txn.retry.backoff.max.ms", Type: Int, Default: "100", Min: 0, Max: maxInt},
		{Name: "add.partitions.to.txn.retry.backoff.ms", Type: Int, Default: "20", Min: 1, Max: maxInt},
	}},
	{Ignored, "a transaction is aborted as soon as it has lasted too long", []Key{
		{Name: "transaction.abort.timed.out.transaction.cleanup.interval.ms", Type: Int, Default: "10000", Min: 1, Max: maxInt},
	}},
	{Ignored, "the transaction coordinator chooses the size of its reads itself", []Key{
		{Name: "transaction.state.log.load.buffer.size", Type: Int, Default: "5242880", Min: 1, Max: maxInt},
	}},
	{Ignored, fixedBuffers, []Key{
		{Name: "log.cleaner.io.buffer.load.factor", Type: Double, Default: "0.9", Dynamic: ClusterWide},
		{Name: "log.cleaner.io.buffer.size", Type: Int, Default: "524288", Min: 0, Max: maxInt, Dynamic: ClusterWide},
	}},
	{Ignored, "brokers speak to each other over internal.listener", []Key{
		{Name: "sasl.mechanism.controller.protocol", Type: String, Default: "GSSAPI"},
		{Name: "sasl.mechanism.inter.broker.protocol", Type: String, Default: "GSSAPI", Dynamic: OneBroker},
	}},
	{Ignored, noThreadPools, []Key{
		{Name: "group.coordinator.background.threads", Type: Int, Default: "2", Min: 1, Max: maxInt},
		{Name: "group.coordinator.threads", Type: Int, Default: "4", Min: 1, Max: maxInt},
		{Name: "num.replica.alter.log.dirs.threads", Type: Int, NullDefault: true},
	}},
	{Ignored, noRoles, []Key{
		{Name: "controller.quorum.append.linger.ms", Type: Int, Default: "25", Min: 0, Max: maxInt},
		{Name: "controller.quorum.auto.join.enable", Type: Boolean, Default: "false"},
		{Name: "controller.quorum.election.backoff.max.ms", Type: Int, Default: "1000", Min: 0, Max: maxInt},
		{Name: "controller.quorum.election.timeout.ms", Type: Int, Default: "1000", Min: 0, Max: maxInt},
		{Name: "controller.quorum.fetch.max.bytes", Type: Int, Default: "1048576", Min: 1, Max: maxInt},
		{Name: "controller.quorum.fetch.snapshot.max.bytes", Type: Int, Default: "1048576", Min: 1, Max: maxInt},
		{Name: "controller.quorum.fetch.timeout.ms", Type: Int, Default: "2000", Min: 0, Max: maxInt},
		{Name: "controller.quorum.request.timeout.ms", Type: Int, Default: "2000", Min: 0, Max: maxInt},
		{Name: "controller.quorum.retry.backoff.ms", Type: Int, Default: "20", Min: 0, Max: maxInt},
		{Name: "early.start.listeners", Type: List, NullDefault: true},
	}},
	{Ignored, "the metadata log limits its size without settings", []Key{
		{Name: "internal.metadata.delete.delay.millis", Type: Long, Default: "60000", Internal: true},
		{Name: "internal.metadata.log.segment.bytes", Type: Int, NullDefault: true, Internal: true},
		{Name: "internal.metadata.max.batch.size.in.bytes", Type: Int, Default: "8388608", Internal: true},
		{Name: "metadata.log.dir", Type: String, NullDefault: true},
		{Name: "metadata.log.max.record.bytes.between.snapshots", Type: Long, Default: "20971520", Min: 1, Max: maxLong},
		{Name: "metadata.log.max.snapshot.interval.ms", Type: Long, Default: "3600000", Min: 0, Max: maxLong},
		{Name: "metadata.log.segment.bytes", Type: Int, Default: "1073741824", Min: 8388608, Max: maxInt},
		{Name: "metadata.log.segment.ms", Type: Long, Default: "604800000"},
		{Name: "metadata.max.idle.interval.ms", Type: Int, Default: "500", Min: 0, Max: maxInt},
		{Name: "metadata.max.retention.bytes", Type: Long, Default: "104857600"},
		{Name: "metadata.max.retention.ms", Type: Long, Default: "604800000"},
	}},
	{Ignored, "waiting requests are removed as soon as they have a response", []Key{
		{Name: "delete.records.purgatory.purge.interval.requests", Type: Int, Default: "1"},
		{Name: "fetch.purgatory.purge.interval.requests", Type: Int, Default: "1000"},
		{Name: "producer.purgatory.purge.interval.requests", Type: Int, Default: "1000"},
	}},
	{Ignored, "metrics are served on admin.listener", []Key{
		{Name: "controller.performance.always.log.threshold.ms", Type: Long, Default: "2000", Min: 0, Max: maxLong, Internal: true},
		{Name: "controller.performance.sample.period.ms", Type: Long, Default: "60000", Min: 100, Max: maxLong, Internal: true},
		{Name: "kafka.metrics.polling.interval.secs", Type: Int, Default: "10", Min: 1, Max: maxInt},
		{Name: "kafka.metrics.reporters", Type: List},
		{Name: "metric.reporters", Type: List, Default: "org.apache.kafka.common.metrics.JmxReporter", Dynamic: ClusterWide},
		{Name: "metrics.num.samples", Type: Int, Default: "2", Min: 1, Max: maxInt},
		{Name: "metrics.recording.level", Type: String, Default: "INFO"},
		{Name: "metrics.sample.window.ms", Type: Long, Default: "30000", Min: 1, Max: maxLong},
	}},
	{Ignored, "rates are measured without time windows", []Key{
		{Name: "alter.log.dirs.replication.quota.window.num", Type: Int, Default: "11", Min: 1, Max: maxInt},
		{Name: "alter.log.dirs.replication.quota.window.size.seconds", Type: Int, Default: "1", Min: 1, Max: maxInt},
		{Name: "controller.quota.window.num", Type: Int, Default: "11", Min: 1, Max: maxInt},
		{Name: "controller.quota.window.size.seconds", Type: Int, Default: "1", Min: 1, Max: maxInt},
		{Name: "quota.window.num", Type: Int, Default: "11", Min: 1, Max: maxInt},
		{Name: "quota.window.size.seconds", Type: Int, Default: "1", Min: 1, Max: maxInt},
		{Name: "replication.quota.window.num", Type: Int, Default: "11", Min: 1, Max: maxInt},
		{Name: "replication.quota.window.size.seconds", Type: Int, Default: "1", Min: 1, Max: maxInt},
	}},
	{Ignored, "the kernel sizes buffers and queues by itself", []Key{
		{Name: "replica.socket.receive.buffer.bytes", Type: Int, Default: "65536"},
		{Name: "socket.listen.backlog.size", Type: Int, Default: "50", Min: 1, Max: maxInt},
	}},
	{Ignored, "the group coordinator chooses the size of its reads and writes itself", []Key{
		{Name: "group.coordinator.append.linger.ms", Type: Int, Default: "-1", Min: -1, Max: maxInt},
		{Name: "group.coordinator.cached.buffer.max.bytes", Type: Int, Default: "1048588", Min: 524288, Max: maxInt, Dynamic: ClusterWide},
		{Name: "offsets.commit.timeout.ms", Type: Int, Default: "5000", Min: 1, Max: maxInt},
		{Name: "offsets.load.buffer.size", Type: Int, Default: "5242880", Min: 1, Max: maxInt},
		{Name: "offsets.topic.compression.codec", Type: Int, Default: "0"},
	}},
	{Ignored, "kraftgo has its own values for this", []Key{
		{Name: "controlled.shutdown.enable", Type: Boolean, Default: "true"},
		{Name: "controller.socket.timeout.ms", Type: Int, Default: "30000"},
		{Name: "initial.broker.registration.timeout.ms", Type: Int, Default: "60000"},
		{Name: "log.dir.failure.timeout.ms", Type: Long, Default: "30000", Min: 1, Max: maxLong},
		{Name: "log.flush.start.offset.checkpoint.interval.ms", Type: Int, Default: "60000", Min: 0, Max: maxInt},
		{Name: "log.initial.task.delay.ms", Type: Long, Default: "30000", Min: 0, Max: maxLong, Internal: true},
		{Name: "replica.fetch.min.bytes", Type: Int, Default: "1"},
		{Name: "replica.high.watermark.checkpoint.interval.ms", Type: Long, Default: "5000"},
		{Name: "request.timeout.ms", Type: Int, Default: "30000"},
		{Name: "server.max.startup.time.ms", Type: Long, Default: "9223372036854775807", Min: 0, Max: maxLong, Internal: true},
		{Name: "socket.connection.setup.timeout.max.ms", Type: Long, Default: "30000"},
		{Name: "socket.connection.setup.timeout.ms", Type: Long, Default: "10000"},
		{Name: "unclean.leader.election.interval.ms", Type: Long, Default: "300000", Min: 1, Max: maxLong, Internal: true},
	}},
}

// allKeys returns the rows of all parts of the table.
func allKeys() []Key {
	all := slices.Concat(topicSettings, scheduleKeys, topicDefaults, mainSettings, securityKeys, secretKeys, podKeys, bucketKeys, tieringKeys, registryKeys, memoryKeys, policyKeys)
	for _, group := range settingsWithoutEffect {
		for _, k := range group.keys {
			k.Scope, k.Support, k.Reason, k.Doc = Broker, group.support, group.reason, "A setting of Kafka."
			k.Origin = Kafka
			if k.Dynamic != ReadOnly {
				k.Level = 1 // a release that does not know the name ignores it too
			}
			all = append(all, k)
		}
	}
	return slices.Concat(all, groupKeys(all), formerKeys())
}
