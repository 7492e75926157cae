package config

import (
	"slices"
	"strings"
	"testing"
)

// kafkaValues has values that Apache Kafka 4.4 accepts, and values that it refuses, when they are
// set on a topic or on a running broker. The values are separated by vertical bars. If there is
// nothing between two bars, this is the empty value. Values that only kraftgo refuses are left out:
// NaN, and flush times below 0.
var kafkaValues = []struct {
	scope             Scope
	name              string
	accepted, refused string
}{
	{Broker, "compression.gzip.level", "-1|1|7|9|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|0|0.5|1.1|1.5|10|17|18|| "},
	{Broker, "compression.lz4.level", "1|2|10|17|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1.1|1.5|18|22|| "},
	{Broker, "compression.type", "producer| producer |gzip|zstd|uncompressed|lz4|snappy", "| |x|GZIP|none|CreateTime|createtime|LogAppendTime|a,b"},
	{Broker, "compression.zstd.level", "-131072|-3|18|22|+5|007", "-9223372036854775808|-131073|0.5|1.1|1.5|23|32768|1048575|1048576|2147483647|2147483648|9223372036854775807|| "},
	{Broker, "log.cleaner.delete.retention.ms", "0|1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|9223372036854775808|| |x|1e3"},
	{Broker, "log.cleaner.max.compaction.lag.ms", "1|2|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1.1|1.5|9223372036854775808|| |x"},
	{Broker, "log.cleaner.min.cleanable.ratio", "0|0.5|1", "-9223372036854775808|-131073|-131072|-3|-2|-1|-0.1|1.1|1.5|2|007|7|| "},
	{Broker, "log.cleaner.min.compaction.lag.ms", "0|1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|9223372036854775808|| |x|1e3"},
	{Broker, "log.cleanup.policy", "| |delete| delete |compact|delete,compact", "x|a,b|a,,b|a,|,a|,|a,a|compact,delete,|delete,delete|delete,x|DELETE|*|0:1|0:1,1:2|0:1,*|0:x"},
	{Broker, "log.flush.interval.messages", "1|2|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1.1|1.5|9223372036854775808|| |x"},
	{Broker, "log.flush.interval.ms", "0|1|2147483648|9223372036854775807|+5|007", "0.5|1.1|1.5|9223372036854775808|| |x|1e3|0x10|1_000|10L"},
	{Broker, "log.index.interval.bytes", "0|1|1048576|2147483647|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|2147483648|9223372036854775807|9223372036854775808|| "},
	{Broker, "log.index.size.max.bytes", "4|007|10485760|2147483647|+5", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1|1.1|1.5|2|| "},
	{Broker, "log.message.timestamp.after.max.ms", "0|1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|9223372036854775808|| |x|1e3"},
	{Broker, "log.message.timestamp.before.max.ms", "0|1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|9223372036854775808|| |x|1e3"},
	{Broker, "log.message.timestamp.type", "CreateTime| CreateTime |LogAppendTime", "| |x|producer|GZIP|gzip|zstd|none|uncompressed|lz4|snappy|createtime|a,b"},
	{Broker, "log.retention.bytes", "-9223372036854775808|-131073|2147483648|9223372036854775807|+5|007", "0.5|1.1|1.5|9223372036854775808|| |x|1e3|0x10|1_000|10L"},
	{Broker, "log.retention.ms", "-9223372036854775808|-131073|2147483648|9223372036854775807|+5|007", "0|0.5|1.1|1.5|9223372036854775808|| |x|1e3|0x10|1_000|10L"},
	{Broker, "log.roll.jitter.ms", "0|1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|9223372036854775808|| |x|1e3"},
	{Broker, "log.roll.ms", "1|2|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1.1|1.5|9223372036854775808|| |x"},
	{Broker, "log.segment.bytes", "1048576|1073741824|2147483647", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1|1.1|1.5|2|| "},
	{Broker, "log.segment.delete.delay.ms", "0|1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|9223372036854775808|| |x|1e3"},
	{Broker, "max.connections", "1|2|1048576|2147483647|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1.1|1.5|2147483648|9223372036854775807|| "},
	{Broker, "max.connections.per.ip", "1|2|1048576|2147483647|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|2147483648|9223372036854775807|9223372036854775808|| "},
	{Broker, "message.max.bytes", "0|1|1048588|2147483647|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|2147483648|9223372036854775807|9223372036854775808|| "},
	{Broker, "min.insync.replicas", "2|007|1048576|2147483647|+5", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1.1|1.5|2147483648|9223372036854775807|| "},
	{Broker, "producer.id.expiration.ms", "1|2|86400000|2147483647|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1.1|1.5|2147483648|9223372036854775807|| "},
	{Broker, "unclean.leader.election.enable", "false| false |true|TRUE|False", "| |x|yes|1"},
	{Topic, "cleanup.policy", "| |delete| delete |compact|delete,compact|delete,delete", "x|a,b|a,,b|a,|,a|,|a,a|compact,delete,|delete,x|DELETE|*|0:1|0:1,1:2|0:1,*|0:x| 0:1 , 1:2 "},
	{Topic, "compression.gzip.level", "-1|1|7|9|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|0|0.5|1.1|1.5|10|17|18|| "},
	{Topic, "compression.lz4.level", "1|2|10|17|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1.1|1.5|18|22|| "},
	{Topic, "compression.type", "producer| producer |gzip|zstd|uncompressed|lz4|snappy", "| |x|GZIP|none|CreateTime|createtime|LogAppendTime|a,b"},
	{Topic, "compression.zstd.level", "-131072|-3|18|22|+5|007", "-9223372036854775808|-131073|0.5|1.1|1.5|23|32768|1048575|1048576|2147483647|2147483648|9223372036854775807|| "},
	{Topic, "delete.retention.ms", "0|1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|9223372036854775808|| |x|1e3"},
	{Topic, "errors.deadletterqueue.group.enable", "false| false |true|TRUE|False", "| |x|yes|1"},
	{Topic, "file.delete.delay.ms", "0|1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|9223372036854775808|| |x|1e3"},
	{Topic, "flush.messages", "1|2|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1.1|1.5|9223372036854775808|| |x"},
	{Topic, "flush.ms", "0|1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|9223372036854775808|| |x|1e3"},
	{Topic, "follower.replication.throttled.replicas", "| |  |,|*|0:1|0:1,1:2| 0:1 , 1:2 |0:1,0:1", "x|a,b|a,,b|a,|,a|a,a|delete|compact|delete,compact|compact,delete,|delete,delete|delete,x|DELETE|0:1,*|0:x|-1:0"},
	{Topic, "index.interval.bytes", "0|1|1048576|2147483647|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|2147483648|9223372036854775807|9223372036854775808|| "},
	{Topic, "leader.replication.throttled.replicas", "| |  |,|*|0:1|0:1,1:2| 0:1 , 1:2 |0:1,0:1", "x|a,b|a,,b|a,|,a|a,a|delete|compact|delete,compact|compact,delete,|delete,delete|delete,x|DELETE|0:1,*|0:x|-1:0"},
	{Topic, "local.retention.bytes", "-2|-1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|0.5|1.1|1.5|9223372036854775808|| |x|1e3|0x10|1_000"},
	{Topic, "local.retention.ms", "-2|-1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|0.5|1.1|1.5|9223372036854775808|| |x|1e3|0x10|1_000"},
	{Topic, "max.compaction.lag.ms", "1|2|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1.1|1.5|9223372036854775808|| |x"},
	{Topic, "max.decompressed.message.bytes", "2147483639", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1.1|1.5|2147483640|2147483647|| "},
	{Topic, "max.message.bytes", "0|1|1048588|2147483647|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|2147483648|9223372036854775807|9223372036854775808|| "},
	{Topic, "message.timestamp.after.max.ms", "0|1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|9223372036854775808|| |x|1e3"},
	{Topic, "message.timestamp.before.max.ms", "0|1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|9223372036854775808|| |x|1e3"},
	{Topic, "message.timestamp.type", "CreateTime| CreateTime |LogAppendTime", "| |x|producer|GZIP|gzip|zstd|none|uncompressed|lz4|snappy|createtime|a,b"},
	{Topic, "min.cleanable.dirty.ratio", "0|0.5|1", "-9223372036854775808|-131073|-131072|-3|-2|-1|-0.1|1.1|1.5|2|007|7|| "},
	{Topic, "min.compaction.lag.ms", "0|1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|9223372036854775808|| |x|1e3"},
	{Topic, "min.insync.replicas", "1|2|1048576|2147483647|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1.1|1.5|2147483648|9223372036854775807|| "},
	{Topic, "preallocate", "false| false |true|TRUE|False", "| |x|yes|1"},
	{Topic, "remote.copy.lag.bytes", "-1|0|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|0.5|1.1|1.5|9223372036854775808|| |x|1e3|0x10"},
	{Topic, "remote.copy.lag.ms", "-1|0|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|0.5|1.1|1.5|9223372036854775808|| |x|1e3|0x10"},
	{Topic, "remote.log.copy.disable", "false| false |true|TRUE|False", "| |x|yes|1"},
	{Topic, "remote.log.delete.on.disable", "false| false |true|TRUE|False", "| |x|yes|1"},
	{Topic, "remote.storage.enable", "false| false |False|true|TRUE", "| |x|yes|1"},
	{Topic, "retention.bytes", "-9223372036854775808|-131073|2147483648|9223372036854775807|+5|007", "0.5|1.1|1.5|9223372036854775808|| |x|1e3|0x10|1_000|10L"},
	{Topic, "retention.ms", "-1|0|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|0.5|1.1|1.5|9223372036854775808|| |x|1e3|0x10"},
	{Topic, "segment.bytes", "1048576|1073741824|2147483647", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1|1.1|1.5|2|| "},
	{Topic, "segment.index.bytes", "4|007|10485760|2147483647|+5", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1|1.1|1.5|2|| "},
	{Topic, "segment.jitter.ms", "0|1|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0.5|1.1|1.5|9223372036854775808|| |x|1e3"},
	{Topic, "segment.ms", "1|2|2147483648|9223372036854775807|+5|007", "-9223372036854775808|-131073|-131072|-3|-2|-1|0|0.5|1.1|1.5|9223372036854775808|| |x"},
	{Topic, "unclean.leader.election.enable", "false| false |true|TRUE|False", "| |x|yes|1"},
}

func TestValuesAreAcceptedAndRefusedAsByKafka(t *testing.T) {
	for _, tc := range kafkaValues {
		k := Lookup(tc.scope, tc.name)
		if k == nil {
			t.Errorf("there is no %s setting %s", tc.scope, tc.name)
			continue
		}
		for _, v := range strings.Split(tc.accepted, "|") {
			if err := k.Check(v); err != nil {
				t.Errorf("%s setting %s=%q: got error %v; want none, since Kafka accepts the value", tc.scope, tc.name, v, err)
			}
		}
		for _, v := range strings.Split(tc.refused, "|") {
			if k.Check(v) == nil {
				t.Errorf("%s setting %s=%q: got no error; want one, since Kafka refuses the value", tc.scope, tc.name, v)
			}
		}
	}
}

// The default of every setting is a valid value, and every setting that is not InForce has a
// Reason.
func TestDefaultsAreValid(t *testing.T) {
	for _, scope := range []Scope{Topic, Broker, Group, ClientMetrics} {
		for _, k := range All(scope) {
			if err := k.Check(k.Default); err != nil && !k.NullDefault {
				t.Errorf("%s setting %s: Check of the default returned %v; want no error", scope, k.Name, err)
			}
			if (k.Support == InForce) != (k.Reason == "") {
				t.Errorf("%s setting %s: Reason is %q; want a text if Support is not InForce, or else none", scope, k.Name, k.Reason)
			}
		}
	}
}

// Settings that would protect the cluster in Kafka, and that kraftgo does not have yet, are
// refused. The error names the setting.
func TestSecuritySettingsThatAreNotBuiltAreRefused(t *testing.T) {
	for name, value := range map[string]string{
		"ssl.engine.factory.class":                      "org.example.Factory",
		"security.inter.broker.protocol":                "SASL_SSL",
		"create.topic.policy.class.name":                "org.example.Policy",
		"listener.name.client.ssl.engine.factory.class": "org.example.Factory",
	} {
		k := Lookup(Broker, name)
		if k == nil || k.Support != NotBuiltSecurity {
			t.Errorf("look up %s: got %+v; want a setting whose Support is NotBuiltSecurity", name, k)
			continue
		}
		if err := k.Check(value); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("set %s: got error %v; want one that names the setting", name, err)
		}
	}
}

func TestNamesThatKafkaIgnoresAreKnown(t *testing.T) {
	for _, name := range []string{"zookeeper.connect", "inter.broker.protocol.version", "confluent.support.metrics.enable", "rsm.config.bucket"} {
		if IgnoredNameReason(name) == "" {
			t.Errorf("IgnoredNameReason(%s) returned no reason; want one, since Kafka ignores this name", name)
		}
	}
	for _, name := range []string{"zookeper.connect", "log.retention.huors", "ports", ""} {
		if IgnoredNameReason(name) != "" {
			t.Errorf("IgnoredNameReason(%s) returned a reason; want none for a misspelt or empty name", name)
		}
	}
	for _, group := range ignoredNames {
		names := strings.Fields(group.names)
		if !slices.IsSorted(names) {
			t.Errorf("ignoredNames are not sorted: %v", names)
		}
	}
}

// These are settings that can be changed in Kafka 4.4 while a broker runs. The first list has those
// that can be changed for all brokers together, and the second those that can be changed only for a
// single broker. Settings of listeners are left out, also those for TLS and SASL. They can be
// changed in Kafka too, but kraftgo reads them only when it starts.
const (
	changeableOnAllBrokers = `
	background.threads compression.gzip.level compression.lz4.level compression.type compression.zstd.level
	config.providers errors.deadletterqueue.auto.create.topics.enable errors.deadletterqueue.topic.name.prefix
	follower.fetch.last.tiered.offset.enable follower.replication.throttled.rate
	group.consumer.assignment.interval.ms group.consumer.assignor.offload.enable
	group.coordinator.cached.buffer.max.bytes group.share.assignment.interval.ms
	group.share.assignor.offload.enable group.streams.assignment.interval.ms group.streams.assignor.offload.enable
	leader.replication.throttled.rate log.cleaner.backoff.ms log.cleaner.dedupe.buffer.size
	log.cleaner.delete.retention.ms log.cleaner.io.buffer.load.factor log.cleaner.io.buffer.size
	log.cleaner.io.max.bytes.per.second log.cleaner.max.compaction.lag.ms log.cleaner.min.cleanable.ratio
	log.cleaner.min.compaction.lag.ms log.cleaner.threads log.cleanup.policy log.flush.interval.messages
	log.flush.interval.ms log.index.interval.bytes log.index.size.max.bytes log.local.retention.bytes
	log.local.retention.ms log.message.timestamp.after.max.ms log.message.timestamp.before.max.ms
	log.message.timestamp.type log.preallocate log.remote.copy.lag.bytes log.remote.copy.lag.ms log.retention.bytes
	log.retention.ms log.roll.jitter.ms log.roll.ms log.segment.bytes log.segment.delete.delay.ms
	max.connection.creation.rate max.connections max.connections.per.ip max.connections.per.ip.overrides
	max.decompressed.message.bytes message.max.bytes metric.reporters min.insync.replicas num.io.threads
	num.network.threads num.recovery.threads.per.data.dir num.replica.fetchers producer.id.expiration.ms
	remote.fetch.max.wait.ms remote.list.offsets.request.timeout.ms remote.log.index.file.cache.total.size.bytes
	remote.log.manager.copier.thread.pool.size remote.log.manager.copy.max.bytes.per.second
	remote.log.manager.expiration.thread.pool.size remote.log.manager.fetch.max.bytes.per.second
	remote.log.manager.follower.thread.pool.size remote.log.reader.threads
	replica.alter.log.dirs.io.max.bytes.per.second share.coordinator.cached.buffer.max.bytes
	transaction.partition.verification.enable unclean.leader.election.enable`
	changeableOnOneBroker = `
	cordoned.log.dirs principal.builder.class sasl.kerberos.kinit.cmd sasl.kerberos.min.time.before.relogin
	sasl.kerberos.ticket.renew.jitter sasl.kerberos.ticket.renew.window.factor
	sasl.login.refresh.buffer.seconds sasl.login.refresh.min.period.seconds sasl.login.refresh.window.factor
	sasl.login.refresh.window.jitter sasl.mechanism.inter.broker.protocol
	ssl.endpoint.identification.algorithm ssl.engine.factory.class ssl.keymanager.algorithm ssl.protocol
	ssl.provider ssl.secure.random.implementation ssl.trustmanager.algorithm`
)

// Each setting that can be changed in Kafka while a broker runs can also be changed in kraftgo. If
// one setting in a request cannot be changed, the whole request is refused. So if kraftgo lacked a
// single setting, a script for Kafka that sets many settings at once would fail.
func TestSettingsAreDynamicAsInKafka(t *testing.T) {
	for _, name := range strings.Fields(changeableOnAllBrokers) {
		if k := Lookup(Broker, name); k == nil || k.Dynamic != ClusterWide && k.Dynamic != PerBroker {
			t.Errorf("%s: got %+v; want a setting that can be changed for all brokers", name, k)
		}
	}
	for _, name := range strings.Fields(changeableOnOneBroker) {
		if k := Lookup(Broker, name); k == nil || k.Dynamic != OneBroker {
			t.Errorf("%s: got %+v; want a setting that can be changed only for one broker", name, k)
		}
	}
}
