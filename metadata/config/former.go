package config

import "strings"

// These are values of [Key.Reason].
const (
	notInKafka4        = "Kafka 4 does not have it any more"
	oneRecordFormat    = "records are always stored in the format of Kafka 0.11 and later, and are converted for older consumers"
	twoTimestampLimits = "message.timestamp.before.max.ms and message.timestamp.after.max.ms have taken its place"
)

// formerKeys returns the settings that requests could change in some Kafka from 2.8 on, and that Kafka 4.4 lacks
// or hides. Those of brokers take any text, as files always could.
func formerKeys() []Key {
	keys := []Key{
		{Scope: Broker, Name: "log.message.downconversion.enable", Type: String, Reason: oneRecordFormat},
		{Scope: Broker, Name: "log.message.format.version", Type: String, Reason: oneRecordFormat},
		{Scope: Broker, Name: "log.message.timestamp.difference.max.ms", Type: String, Reason: twoTimestampLimits},
		{Scope: Topic, Name: "message.downconversion.enable", Type: Boolean, Reason: oneRecordFormat},
		{Scope: Topic, Name: "message.format.version", Type: String, Reason: oneRecordFormat},
		{Scope: Topic, Name: "message.timestamp.difference.max.ms", Type: Long, Min: 0, Max: maxLong, Reason: twoTimestampLimits},
		{Scope: Topic, Name: "internal.segment.bytes", Type: Int, Reason: "it exists only for the tests of Kafka; segment.bytes is the size of segments"},
	}
	for i := range keys {
		k := &keys[i]
		k.Support, k.Internal, k.NullDefault, k.Doc = Ignored, true, true, "A setting of Kafka."
		k.Origin = Kafka
		k.Level = 1 // a release that does not know the name ignores it too
		if k.Scope == Broker {
			k.Dynamic = ClusterWide
		} else {
			k.Mirror = NeverCopy
			k.WhyNotCopied = NoSuchSetting
			k.Export = Include
			k.Migration = Omit
			k.Loss = Harmless
		}
	}
	return keys
}

// ignoredNames are names in server.properties files that Kafka 4.4 ignores. They are settings of
// older versions of Kafka or of other programs. A name that ends with a dot stands for all names
// with this prefix.
var ignoredNames = []struct{ reason, names string }{
	{notInKafka4, "advertised.host.name advertised.port auto.include.jmx.reporter broker.id.generation.enable " +
		"control.plane.listener.name controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms " +
		"eligible.leader.replicas.enable group.coordinator.new.enable host.name inter.broker.protocol.version " +
		"offsets.commit.required.acks password.encoder. port quota.consumer.default quota.producer.default reserved.broker.max.id zookeeper."},
	{"only earlier versions of Kafka have it", "group.share.max.groups internal.metadata.max.fetch.size.in.bytes " +
		"metadata.log.segment.min.bytes share.fetch.max.fetch.records"},
	{"the feature share.version turns share groups on and off", "group.share.enable"},
	{"its name is delegation.token.secret.key now", "delegation.token.master.key"},
	{"it is a setting of clients", "max.partition.fetch.bytes max.request.size"},
	{"it is a setting of Confluent's programs", "confluent."},
	{tieringIsBuiltIn, "rlmm.config. rsm.config."},
}

// IgnoredNameReason returns why a name in a settings file is ignored, if it is one that Kafka
// ignores too. It returns "" for all other names.
func IgnoredNameReason(name string) (reason string) {
	for _, group := range ignoredNames {
		for _, ignored := range strings.Fields(group.names) {
			if name == ignored || strings.HasSuffix(ignored, ".") && strings.HasPrefix(name, ignored) {
				return group.reason
			}
		}
	}
	return ""
}
