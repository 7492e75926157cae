package config

// The settings of the backup to a bucket, and of a restore from it.
const (
	BucketURL       = "cluster.bucket.url"
	BucketKeyFile   = "cluster.bucket.key.file"
	BucketWindow    = "cluster.bucket.window.ms"
	BucketInterval  = "cluster.bucket.interval.ms"
	RestoreURL      = "cluster.restore.url"
	RestoreTime     = "cluster.restore.time"
	RestorePoint    = "cluster.restore.point"
	RestoreNodes    = "cluster.restore.nodes"
	RestoreTakeOver = "cluster.restore.take.over"
	RestorePaused   = "cluster.restore.paused"
	BackupEnable    = "backup.enable" // of a topic

	RestoreTopics        = "cluster.restore.topics"
	RestoreExcludeTopics = "cluster.restore.exclude.topics"
	RestoreSkipDamage    = "cluster.restore.skip.damage"
)

// The settings of the replication through a bucket.
const (
	ReplicationBucketURL    = "cluster.replication.bucket.url"
	ReplicationBucketEnable = "replication.bucket.enable" // of a topic
)

// NoBucket as the value of [BucketURL] ends the backup on purpose.
const NoBucket = "none"

// BackupStatus is the name by which a client asks a broker for the state of the backup, as for a setting.
const BackupStatus = "kraftgo.backup"

var bucketKeys = []Key{
	{Name: BucketURL, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "Where the cluster keeps its backup: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX, or a directory that all nodes share. The value none turns the backup off."},
	{Name: BucketKeyFile, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "A file with the backup's encryption keys, one per line. The first key in the controller's file encrypts new objects."},
	{Name: BucketWindow, Scope: Broker, Type: Long, Default: "604800000", Min: 1000, Max: maxLong, Origin: Kraftgo, Doc: "The backup retention window: how long restore points are kept, in milliseconds."},
	{Name: BucketInterval, Scope: Broker, Type: Long, Default: "30000", Min: 100, Max: maxLong, Origin: Kraftgo, Doc: "The time between two restore points of the backup, in milliseconds. The value is capped at one day."},
	{Name: RestoreURL, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "The backup from which the first node restores the cluster that it creates. Other nodes ignore this setting."},
	{Name: RestoreTime, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "Use the newest restore point at or before this time, such as 2026-12-27T10:00:00Z."},
	{Name: RestorePoint, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "Use the restore point with this mark (its name) or number, even if it is inconsistent."},
	{Name: RestoreNodes, Scope: Broker, Type: Int, Default: "1", Min: 1, Max: 1000, Origin: Kraftgo, Doc: "The number of nodes over which a restore spreads the replicas. The restore waits until they have joined."},
	{Name: RestoreTakeOver, Scope: Broker, Type: Boolean, Default: "false", Origin: Kraftgo, Doc: "Whether the restored cluster continues the backup at cluster.restore.url, which stops the original cluster's backup. Tiered records then stay in the bucket."},
	{Name: RestoreTopics, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "Restore the records of only these topics, separated by commas; * stands for any text. The other topics are restored empty."},
	{Name: RestoreExcludeTopics, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "Restore these topics without their records. Names are separated by commas; * stands for any text."},
	{Name: RestoreSkipDamage, Scope: Broker, Type: Boolean, Default: "false", Origin: Kraftgo, Doc: "Whether the restore skips records that the backup has lost, and lists them."},
	{Name: RestorePaused, Scope: Broker, Type: Boolean, Default: "false", Dynamic: ClusterWide, Level: 4, Origin: Kraftgo, Doc: "While true, retention deletes no records, offsets do not expire, and schedule topics deliver nothing. A restore sets it for all brokers."},
	{Name: ReplicationBucketURL, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "The bucket through which topics with replication.bucket.enable replicate between racks. It must be outside cluster.bucket.url."},
}
