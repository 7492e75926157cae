package format

// The files of a log directory.
const (
	ManifestFile      = "kraftgo.manifest"
	SlotsFile         = "kraftgo.offsets"
	CleanFile         = "kraftgo.clean"
	KafkaCleanFile    = ".kafka_cleanshutdown"
	RecoveryPointFile = "recovery-point-offset-checkpoint"
	LogStartFile      = "log-start-offset-checkpoint"
	WALPrefix         = "kraftgo.wal." // a number follows
)

// The files of a partition's directory that belong to no segment.
const (
	EpochsFile   = "leader-epoch-checkpoint"
	OwnerFile    = "partition.metadata"
	SuspectFile  = "suspect"
	CleanedFile  = "cleaned-offset"
	TierCopyFile = "tier.copy" // has the same, since nothing else on the disk says where the tier is
	TierFile     = "tier"
)

// SnapshotSuffix is the suffix of a producer snapshot. The others are added to the names of a
// segment's files: while they are written anew, while they replace old ones, and after deletion.
const (
	SnapshotSuffix = ".snapshot"
	CleanedSuffix  = ".cleaned"
	SwapSuffix     = ".swap"
	DeletedSuffix  = ".deleted"
)
