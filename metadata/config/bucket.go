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
	{Name: BucketURL, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "Where the cluster keeps its backup: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX, or a directory that all nodes share. none ends a backup."},
	{Name: BucketKeyFile, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "A file with the keys of the backup, one in each line. The first one of the controller encrypts new objects."},
	{Name: BucketWindow, Scope: Broker, Type: Long, Default: "604800000", Min: 1000, Max: maxLong, Origin: Kraftgo, Doc: "How long the points of the backup are kept."},
	{Name: BucketInterval, Scope: Broker, Type: Long, Default: "30000", Min: 100, Max: maxLong, Origin: Kraftgo, Doc: "The time between two points of the backup. More than a day counts as a day."},
	{Name: RestoreURL, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "The backup from which a node that founds a cluster restores it. Other nodes ignore it."},
	{Name: RestoreTime, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "Restore the newest point at or before this time, such as 2026-12-27T10:00:00Z."},
	{Name: RestorePoint, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "Restore the point with this mark, or with this number, also if it is loose."},
	{Name: RestoreNodes, Scope: Broker, Type: Int, Default: "1", Min: 1, Max: 1000, Origin: Kraftgo, Doc: "The number of nodes over which a restore spreads the replicas. It waits until they have joined."},
	{Name: RestoreTakeOver, Scope: Broker, Type: Boolean, Default: "false", Origin: Kraftgo, Doc: "The restored cluster goes on with that backup, which stops the original's. Tiered records stay in the bucket."},
	{Name: RestoreTopics, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "Restore the records of only these topics, with commas between them; * stands for any text. The others are empty."},
	{Name: RestoreExcludeTopics, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "Restore these topics without their records, with commas between them; * stands for any text."},
	{Name: RestoreSkipDamage, Scope: Broker, Type: Boolean, Default: "false", Origin: Kraftgo, Doc: "The restore goes on past records that the backup has lost, and lists them."},
	{Name: RestorePaused, Scope: Broker, Type: Boolean, Default: "false", Dynamic: ClusterWide, Level: 4, Origin: Kraftgo, Doc: "Retention deletes no records, and offsets do not expire. A restore sets it for all brokers."},
	{Name: ReplicationBucketURL, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "The bucket through which topics with replication.bucket.enable replicate between racks. It must be outside cluster.bucket.url."},
}
