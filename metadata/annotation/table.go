package annotation

import (
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// This file has all kinds of notes. Where the type belongs to a package above this one, a comment
// names it, and that package gives it to the kind. A kind without an Effect is never unreadable:
// any text is a value, or only its presence counts.

const (
	cluster  = metadata.ResourceCluster
	balancer = metadata.ResourceBalance
	broker   = metadata.ResourceBrokerNotes
	group    = metadata.ResourceGroupNotes
	backup   = metadata.ResourceBackup
	registry = metadata.ResourceRegistry
	mirror   = metadata.ResourceMirror
	mirrored = metadata.ResourceMirroredTopic
	access   = metadata.ResourceMirroredAccess
)

// owners names the resource types in messages.
var owners = map[metadata.ResourceType]string{
	cluster: "the cluster", balancer: "the balancer", broker: "a broker", group: "a group", backup: "the backup",
	registry: "the schema registry", mirror: "a mirror", mirrored: "a mirrored topic", access: "a mirror",
}

const (
	balancerWaits  = "the balancer begins no move"
	backupPauses   = "the backup takes no point and deletes nothing, and tiering removes no file"
	registryPauses = "no new schema gets an id"
	mirrorPauses   = "the mirror is paused, and cannot be changed or switched"
	accessPauses   = "the mirror copies no ACLs, quotas and settings of groups"

	highSchemaID = "a number far above all ids that this registry has given, and any that it was copied from"
	adoptBucket  = "Then 'kraftgo bucket adopt' goes on from the newest point in the bucket"
	restoreTopic = "The topic cannot be undeleted then, but it can be restored from a point"
)

// KeptSetting is the value that the cluster keeps for the broker setting in its key.
var KeptSetting = New(&Kind{
	Type: cluster, Key: metadata.KeptPrefix, Layout: Prefix,
	Effect: "brokers that were started without this setting delete nothing by it", Wanted: "the value of the setting",
}, parseKept)

// The notes about a broker, whose id names the resource.
var (
	AsideForClock  = &Kind{Type: broker, Resource: "*", Key: "aside.clock"}
	AsideForBucket = &Kind{Type: broker, Resource: "*", Key: "aside.bucket"}
	AsideForRoom   = &Kind{Type: broker, Resource: "*", Key: "aside.full"}
	Spared         = oneOf(&Kind{Type: broker, Resource: "*", Key: "spared", Effect: balancerWaits}, "emptied", "demoted")
	Successor      = number[wire.BrokerID](&Kind{Type: broker, Resource: "*", Key: "successor", Effect: "no successor takes the broker's place"})
	// FullDirectory says that the broker has notes of the kind FullReplicas.
	FullDirectory = &Kind{Type: broker, Resource: "*", Key: "full.directory"}
	// FullReplicas has a letter for each partition of a topic: see control.FullDirectories. The
	// resource is named by the ids of the broker and the topic, with a slash between them.
	FullReplicas = &Kind{Type: broker, Resource: "*", Key: "full.replicas"}
	// AsideForSlowness is a control.SlowNote.
	AsideForSlowness = &Kind{Type: broker, Resource: "*", Key: "aside.slow", Effect: "the broker stays demoted as a slow one"}
	// Probation is a control.SlowNote too.
	Probation = &Kind{Type: broker, Resource: "*", Key: "slow.probation", Effect: "the broker leads only what no other can"}
	// Recall is the epoch in which the broker has asked that slow replicas rejoin before its shutdown.
	Recall = &Kind{Type: broker, Resource: "*", Key: "aside.recall"}
	// Returns counts how often in a row the broker has returned from that. Other text counts as 0.
	Returns = &Kind{Type: broker, Resource: "*", Key: "slow.returns"}
	// Failure is why the broker has stopped, as text.
	Failure = &Kind{Type: broker, Resource: "*", Key: "failure"}
	// Unreached is a control.Unreached.
	Unreached = &Kind{Type: broker, Resource: "*", Key: "unreached", Effect: "the broker counts as one that cannot be called"}
	// StartSettings is a control.StartSettings.
	StartSettings = &Kind{
		Type: broker, Resource: "*", Key: "settings",
		Effect: "the settings that the cluster keeps do not change", Then: "Then restart that broker",
	}
)

// The notes of the balancer about a topic, and about a partition.
var (
	Manual = &Kind{Type: balancer, Resource: "*", Key: "manual"}
	Move   = &Kind{Type: balancer, Resource: "*", Key: "move", Effect: balancerWaits} // a control.moveNote
)

// The notes about the client that has last changed a group's settings for dead letters.
var (
	AuthorPrincipal = &Kind{Type: group, Resource: "*", Key: "letters.principal"}
	AuthorHost      = &Kind{Type: group, Resource: "*", Key: "letters.host"}
	AuthorGroups    = JSON[[]string](&Kind{
		Type: group, Resource: "*", Key: "letters.groups", Effect: "its dead letters lack the content of their records",
		Wanted: "a JSON list of the groups of the user who has set up the dead letters",
	})
)

// The notes of the schema registry.
var (
	ReservedSchemaID = number[int32](&Kind{Type: registry, Key: "reserved", Effect: registryPauses, Wanted: highSchemaID})
	SkippedSchemaID  = number[int32](&Kind{Type: registry, Key: "skipped", Effect: registryPauses, Wanted: highSchemaID})
	RegistryListens  = oneOf(&Kind{
		Type: registry, Key: "listen", Effect: "a node that starts does not open the registry's listener by default", Wanted: "true",
	}, "true")
)

// The notes of the backup and of tiering.
var (
	BackupProblem  = JSON[string](&Kind{Type: backup, Key: "problem", Layout: Split, Effect: backupPauses})
	TieringProblem = JSON[string](&Kind{Type: backup, Key: "tiering", Layout: Split, Effect: backupPauses})
	// Point is the newest point, and TakeOver is the restored one until there is a newer. Each is a
	// backup.committed.
	Point    = &Kind{Type: backup, Key: "point", Layout: Split, Effect: backupPauses, Then: adoptBucket}
	TakeOver = &Kind{
		Type: backup, Key: "take-over", Layout: Split, Effect: backupPauses,
		Then: "If 'kraftgo bucket adopt' is refused then, restore the cluster again, or give the nodes another prefix",
	}
	Written = &Kind{Type: backup, Key: "written", Layout: Split, Effect: backupPauses} // a backup.written
	Damage  = &Kind{Type: backup, Key: "damage", Layout: Split, Effect: backupPauses}  // a backupstatus.Damage

	// Restore is a backup.restoreNote. RestoredAt is when the restore ended, in Unix milliseconds.
	Restore    = &Kind{Type: backup, Key: "restore", Layout: Split, Effect: "no node can start"}
	RestoredAt = JSON[int64](&Kind{
		Type: backup, Key: "restored", Layout: Split,
		Effect: "a coordinator aborts the open transactions that are older than the start of its node",
	})

	// Saving and Deleted are a backup.deletion, before and after a point has the last records.
	Saving  = &Kind{Type: backup, Resource: "saving/*", Key: "note", Layout: Split, Effect: backupPauses, Then: restoreTopic}
	Deleted = &Kind{Type: backup, Resource: "deleted/*", Key: "note", Layout: Split, Effect: backupPauses, Then: restoreTopic}
	// TopicRestore is a backup.topicRestore.
	TopicRestore = &Kind{
		Type: backup, Resource: "topic/*", Key: "note", Layout: Split, Effect: backupPauses,
		Then: "If the topic does not exist yet, cancel its restore and begin it again",
	}
	// ReservedName has the id of the topic in its key, while that is being restored.
	ReservedName = topicID(&Kind{
		Type: backup, Resource: "reserved", Layout: Prefix, Effect: "the restore of this topic waits, and its name stays reserved",
		Wanted: "the id of the restore in 'kraftgo bucket status --format json'",
	})
)

// The notes of a mirror, whose name is that of the resource.
var (
	// MirrorDefinition is a mirror.definition.
	MirrorDefinition = &Kind{
		Type: mirror, Resource: "*", Key: "definition", Effect: mirrorPauses + ", and the schema registry is read-only",
		Then: "Then 'kraftgo mirror create' with the same name and source goes on with its topics",
	}
	// MirrorLogin is encrypted. If it cannot be opened, the mirror's status reports that.
	MirrorLogin     = &Kind{Type: mirror, Resource: "*", Key: "login"}
	UnawaitedTopics = JSON[[]string](&Kind{Type: mirror, Resource: "*", Key: "unawaited", Effect: mirrorPauses})

	// The name of these resources also has an ACL, a quota or a group's setting. Removed is a time.
	Copied  = &Kind{Type: access, Resource: "*", Key: "copied", Effect: accessPauses}
	Removed = &Kind{Type: access, Resource: "*", Key: "removed", Effect: accessPauses}
)

// The notes about a mirrored topic, whose name is that of the resource. A long list has several keys.
var (
	MirroredBy = &Kind{Type: mirrored, Resource: "*", Key: "mirror"}
	Writable   = &Kind{Type: mirrored, Resource: "*", Key: "writable"}
	Stopped    = &Kind{Type: mirrored, Resource: "*", Key: "stopped", Layout: Prefix}
	MirroredID = topicID(&Kind{Type: mirrored, Resource: "*", Key: "id", Effect: mirrorPauses, Wanted: "the id of the topic here"})
	SourceID   = topicID(&Kind{Type: mirrored, Resource: "*", Key: "source.id", Effect: mirrorPauses, Wanted: "the id of the topic at the source"})
	Switch     = oneOf(&Kind{
		Type: mirrored, Resource: "*", Key: "switch", Effect: mirrorPauses, Wanted: "aborting if a failover has begun, and otherwise frozen",
	}, "frozen", "aborting")
	Ends = JSON[[]wire.Offset](&Kind{
		Type: mirrored, Resource: "*", Key: "ends", Layout: Prefix, Effect: mirrorPauses,
		Wanted: "a JSON list of the offsets at which the copies of the partitions end",
	})
	Audit = JSON[[]wire.Partition](&Kind{
		Type: mirrored, Resource: "*", Key: "audit", Layout: Prefix, Effect: mirrorPauses,
		Wanted: "an ascending JSON list of all partitions of the topic",
	})
	SourceEpochs        = JSON[[]wire.LeaderEpoch](&Kind{Type: mirrored, Resource: "*", Key: "source.epochs", Layout: Prefix, Effect: mirrorPauses})
	UnawaitedPartitions = JSON[[]wire.Partition](&Kind{Type: mirrored, Resource: "*", Key: "unawaited", Layout: Prefix, Effect: mirrorPauses})
	// SourceDefaults has the source's defaults that are overrides on the topic. It outlasts the mirror.
	SourceDefaults = JSON[map[string]string](&Kind{
		Type: mirrored, Resource: "*", Key: "source.defaults", Effect: "defaults that would delete the topic's records may not be reported",
	})
	// StateBeforePause is the state that a schedule topic had before its source was paused. Other text counts as none.
	StateBeforePause = &Kind{Type: mirrored, Resource: "*", Key: "schedule.state"}
	// Aborted is a list of operate.MirrorTransaction.
	Aborted = &Kind{Type: mirrored, Resource: "*", Key: "aborted", Layout: Prefix, Effect: mirrorPauses}
)
