package metadata

import (
	"github.com/kraftgo/kraftgo/wire"
)

// RecordType is the number by which a record type is identified in the log and in snapshots. It is
// never used for another type.
type RecordType uint16

// The record types.
const (
	TypeCluster RecordType = iota + 1
	TypeRegisterBroker
	TypeBrokerState
	TypeUnregisterBroker
	TypeTopic
	TypePartition
	TypePartitionChange
	TypeRemoveTopic
	TypeConfig
	TypeProducerIDs
	TypeFeature
	TypeBrokerIDs
	TypeTargetReplicas
	TypeACL
	TypeRemoveACL
	TypeCredential
	TypeRemoveCredential
	TypeQuota
	TypeRemovedBrokerDirectory
	TypeDelegationToken
	TypeRemoveDelegationToken

	lastType = TypeRemoveDelegationToken
)

// Record is one change of the metadata. After a record was applied, neither the record nor the
// memory that it points to may be changed, since images may share both.
type Record interface {
	Type() RecordType
	appendTo(b []byte) []byte
	decode(r *wire.Reader)
}

// Cluster gives the cluster its id. It is the first record in the log.
type Cluster struct {
	ID string // 22 characters, as [wire.UUID.String] returns them
}

// Endpoint is the address of one listener, as clients get it in Metadata responses.
type Endpoint struct {
	Listener string `json:"Listener"` // the name of the listener, such as PLAINTEXT
	Host     string `json:"Host"`
	Port     uint16 `json:"Port"`
	Security int16  `json:"Security"` // Kafka's SecurityProtocol id: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL
}

// RegisterBroker registers a broker after each start of its process. The broker is fenced at first.
// Its epoch is the index of the command with this record.
type RegisterBroker struct {
	Broker     wire.BrokerID `json:"Broker"`
	Directory  wire.UUID     `json:"Directory"`  // id of the broker's metadata directory
	Generation uint64        `json:"Generation"` // rises with every start
	Nonce      uint64        `json:"Nonce"`      // random for each start, to distinguish two brokers that run with copies of one directory
	Rack       *string       `json:"Rack"`
	Endpoints  []Endpoint    `json:"Endpoints"` // of the client listeners
	LogDirs    []wire.UUID   `json:"LogDirs"`
	LogPaths   []string      `json:"LogPaths"` // paths of the LogDirs, in the same order
	Internal   string        `json:"Internal"` // host:port where other brokers reach it
	Gossip     string        `json:"Gossip"`   // host:port for gossip

	Features []FeatureRange `json:"Features"` // the features that the broker's program supports

	Cordoned string `json:"Cordoned"` // cordoned.log.dirs of its configuration file

	// Elections depend on these settings of the broker's configuration file. Each partition leader
	// uses the values in its own file, so the controller must know the values of every broker.
	MinInSync  int32 `json:"MinInSync"`  // min.insync.replicas; 0: it is not set
	Replicated bool  `json:"Replicated"` // log.durability=replicated
}

// BrokerState sets whether a broker is fenced, and whether it is shutting down.
type BrokerState struct {
	Broker       wire.BrokerID
	Epoch        wire.BrokerEpoch
	Fenced       bool
	ShuttingDown bool
}

// BrokerIDs says that all ids below Next were assigned to brokers. The id of a broker that was
// unregistered is not assigned again.
type BrokerIDs struct {
	Next wire.BrokerID
}

// UnregisterBroker removes a broker from the cluster.
type UnregisterBroker struct {
	Broker wire.BrokerID
	Epoch  wire.BrokerEpoch
}

// RemovedBrokerDirectory says that an operator removed the broker with this metadata directory from
// the cluster, and that this broker is not allowed to register again. Without this record, a
// process supervisor that restarts the broker would undo the removal. A record with Readmitted set
// says that an operator has allowed the broker to register again.
type RemovedBrokerDirectory struct {
	Directory  wire.UUID
	Broker     wire.BrokerID // the id that the broker had
	Readmitted bool
}

// TopicRecord creates a topic without partitions. Its [PartitionRecord]s follow in the same
// command.
type TopicRecord struct {
	Name           string
	ID             wire.TopicID
	TargetReplicas int16 // see [Topic]
}

// TargetReplicas changes [Topic.TargetReplicas] to Count.
type TargetReplicas struct {
	Topic wire.TopicID
	Count int16
}

// PartitionRecord creates a partition.
type PartitionRecord struct {
	Topic       wire.TopicID
	Partition   wire.Partition
	Replicas    []wire.BrokerID
	ISR         []wire.BrokerID
	Leader      wire.BrokerID
	LeaderEpoch wire.LeaderEpoch
	Epoch       wire.PartitionEpoch

	Adding, Removing  []wire.BrokerID // see [PartitionInfo], also for the fields below
	ELR, LastKnownELR []wire.BrokerID
	Unsynced          bool
	LossEpoch         wire.LeaderEpoch
	AwaitsTier        bool
	Transfer          LeaderTransfer
}

// TierWait is a change of [PartitionInfo.AwaitsTier].
type TierWait int8

// The changes.
const (
	TierWaitStays TierWait = iota
	TierWaitBegins
	TierWaitEnds
)

// PartitionChange changes the state of a partition. Its fields replace those of [PartitionInfo],
// except that Replicas may be nil. The partition epoch rises by one. The leader epoch rises by one
// if BumpLeaderEpoch is set.
type PartitionChange struct {
	Topic           wire.TopicID
	Partition       wire.Partition
	ISR             []wire.BrokerID
	Leader          wire.BrokerID
	BumpLeaderEpoch bool
	// LeastLeaderEpoch becomes the leader epoch if that is lower.
	LeastLeaderEpoch wire.LeaderEpoch
	// MayLoseRecords makes the resulting leader epoch the LossEpoch.
	MayLoseRecords bool
	TierWait       TierWait

	Replicas          []wire.BrokerID // nil: the replicas stay as they are
	Adding, Removing  []wire.BrokerID
	ELR, LastKnownELR []wire.BrokerID
	Unsynced          bool
	Transfer          LeaderTransfer
}

// RemoveTopic deletes a topic and its settings. The topic's id is never used again.
type RemoveTopic struct {
	Topic wire.TopicID
}

// ResourceType is Kafka's ConfigResource type.
type ResourceType int8

// The types of resources that can have settings.
const (
	ResourceTopic         ResourceType = 2
	ResourceBroker        ResourceType = 4
	ResourceClientMetrics ResourceType = 16
	ResourceGroup         ResourceType = 32
	// ResourceCluster is not one of Kafka's types, and no request can name it. It has the defaults
	// of broker settings with which the cluster was founded.
	ResourceCluster ResourceType = -1
	// ResourceBalance is not one of Kafka's types either. It has the notes of the balancer.
	ResourceBalance ResourceType = -2
	// These are not Kafka's types either. They have the definitions of mirrors, the notes about their topics,
	// and those about the ACLs and quotas that they have copied.
	ResourceMirror         ResourceType = -3
	ResourceMirroredTopic  ResourceType = -4
	ResourceMirroredAccess ResourceType = -5
	// ResourceBrokerNotes is not one of Kafka's types either. It has the controller's notes about a broker.
	ResourceBrokerNotes ResourceType = -6
	// ResourceGroupNotes is not one of Kafka's types either. It has the controller's notes about a group's settings.
	ResourceGroupNotes ResourceType = -9
	// ResourceBackup is not one of Kafka's types either. It has the newest point of the backup, and the state of a restore.
	ResourceBackup ResourceType = -10
	// ResourceRegistry is not one of Kafka's types either. It has the ids that are reserved for schemas.
	ResourceRegistry ResourceType = -11
	// ResourceLineage is not one of Kafka's types either. It has the branches to which a [Position] refers.
	ResourceLineage ResourceType = -12
)

// Resource is the topic, broker, group or subscription of client metrics to which a setting
// belongs. Settings of the broker resource with an empty name apply to all brokers.
type Resource struct {
	Type ResourceType
	Name string
}

// ConfigRecord sets one setting of a resource, or removes it (Value nil).
type ConfigRecord struct {
	Resource Resource
	Name     string
	Value    *string
}

// ProducerIDs assigns the next block of producer ids to a broker. After this record, all ids below
// Next are assigned.
type ProducerIDs struct {
	Broker wire.BrokerID
	Epoch  wire.BrokerEpoch
	Next   wire.ProducerID
}

// Feature finalises a feature at a level. Level 0 removes the feature.
type Feature struct {
	Name    string
	Level   int16
	Release string // the release that introduced the level; only set for the feature [VersionFeature]
}
