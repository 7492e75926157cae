package config

// The settings of tiered storage that the code names more than once.
const (
	RemoteStorageEnable   = "remote.storage.enable" // of a topic, as the next four
	LocalRetentionMs      = "local.retention.ms"
	LocalRetentionBytes   = "local.retention.bytes"
	RemoteCopyDisable     = "remote.log.copy.disable"
	RemoteDeleteOnDisable = "remote.log.delete.on.disable"

	TierNewTopics   = "cluster.tiering.new.topics"
	TierCacheBytes  = "cluster.tiering.cache.bytes"
	RemoteCopyRate  = "remote.log.manager.copy.max.bytes.per.second"
	RemoteFetchRate = "remote.log.manager.fetch.max.bytes.per.second"
)

// TurnsTieringOn reports whether a described setting says that its topic is tiered. Brokers have no default for
// that, so the value is stored with the topic, whichever source they report.
func TurnsTieringOn(name string, value *string) bool {
	return name == RemoteStorageEnable && value != nil && *value == "true"
}

// Values of [Key.Reason].
const (
	tieringIsBuiltIn = "tiered storage is built in, and uses the bucket of the backup"
	backupCopiesAll  = "the backup copies every record at its next point"
)

var tieringKeys = []Key{
	{Name: RemoteCopyRate, Scope: Broker, Type: Long, Default: "9223372036854775807", Min: 1, Max: maxLong, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The maximum number of bytes per second that a broker uploads to the bucket for tiered topics."},
	{Name: RemoteFetchRate, Scope: Broker, Type: Long, Default: "9223372036854775807", Min: 1, Max: maxLong, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The maximum number of bytes per second of tiered records that a broker downloads for its consumers."},
	{Name: TierNewTopics, Scope: Broker, Type: Boolean, Default: "false", Dynamic: ClusterWide, Level: 4, Origin: Kraftgo, Doc: "New topics get remote.storage.enable=true, unless they are compacted or set it themselves."},
	{Name: TierCacheBytes, Scope: Broker, Type: Long, Default: "1073741824", Min: 0, Max: maxLong, Dynamic: ClusterWide, Level: 4, Origin: Kraftgo, Doc: "The size limit of the cache for tiered records that consumers read, in bytes. The cache is on the data directory's disk."},
}
