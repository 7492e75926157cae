package groups

import (
	"context"
	"log/slog"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
)

// Caller is the client that sent a request.
type Caller struct {
	ClientID   string
	ClientHost string // in Kafka's form: "/127.0.0.1"
	Version    int16  // of the request
	// Software is the name that the client's library has given in ApiVersions, or "". RoundTrip is
	// an estimate for its connection, or 0. Only heartbeats of consumer, share and streams groups have them.
	Software  string
	RoundTrip time.Duration
	// Connection is higher for a connection that was opened later.
	Connection uint64
	// MayDescribe reports whether the client may describe a topic. Any goroutine may call it, also
	// after the response. nil: it may describe all.
	MayDescribe func(topic string) bool
	// Memory is the memory that is reserved for a member. The coordinator releases it
	// when it keeps nothing of the request any more. It may be nil.
	Memory classic.Memory
	// MayOnlyRejoin says that Memory or TopologyMemory was not free. So the request must not make its group grow.
	MayOnlyRejoin bool
	// OnGrowthRefused is called before the response to a request that is refused for that. It may be nil.
	OnGrowthRefused func()
	// TopologyMemory is like Memory, for the topology in a heartbeat of a streams group.
	TopologyMemory classic.Memory
	// Reserve reserves memory for the tasks of a streams group, or returns nil if there is none. Any goroutine
	// may call it, before the response. nil: there is no limit.
	Reserve func(bytes int) classic.Memory
	// AdmitGroup reports whether the request may create a group. The shard calls it before the response.
	// nil: it may.
	AdmitGroup func(id string) bool
}

// Config has the broker's settings for groups.
type Config struct {
	InitialRebalanceDelay time.Duration // group.initial.rebalance.delay.ms
	MinSessionTimeout     time.Duration // group.min.session.timeout.ms
	MaxSessionTimeout     time.Duration // group.max.session.timeout.ms
	MaxSize               int           // group.max.size
	MaxMetadataBytes      int           // offset.metadata.max.bytes
	OffsetsRetention      time.Duration // offsets.retention.minutes
	OffsetsRetentionCheck time.Duration // offsets.retention.check.interval.ms
	Consumers             ConsumerConfig
	Shares                ShareConfig
	Streams               StreamsConfig
}

// Options are the options of a Coordinator.
type Options struct {
	Journal    shard.Journal // the log of __consumer_offsets
	Store      *kv.Store
	Log        *slog.Logger // for messages about errors and events
	Partitions func() int   // the number of partitions of __consumer_offsets; 0 while the topic does not exist
	// Topic returns the id of a topic in the newest metadata; zero: there is no such topic. It
	// shows whether an offset was committed for an earlier topic with the same name.
	Topic func(name string) wire.TopicID
	// IsReserved reports whether a topic is being restored from the backup, or exists. Topic returns its id already. It may be nil.
	IsReserved func(wire.TopicID) bool
	// IsSaving reports whether the backup still needs the positions in a deleted topic. These are hidden, and
	// deleted at the first call of [Coordinator.TopicsDeleted] afterwards. It may be nil.
	IsSaving func(wire.TopicID) bool
	// Topics returns the newest metadata of the topics. Classic groups do not need it.
	Topics func() Topics
	// GroupSettings returns the settings that are set on a group. nil: none has any.
	GroupSettings func(group string) map[string]string
	ShareLeaders  ShareLeaders // only share groups need it
	// LogEnds returns the offset that a reader of all committed records reaches in each partition; 0 if
	// there is no record. It leaves out those whose leader does not answer soon. It may be nil.
	LogEnds func(context.Context, []wire.TopicIDPartition) map[wire.TopicIDPartition]wire.Offset
	// MaxShareStates is at how many share groups and partitions of these no further group is created. They are in
	// memory, and never expire. 0: no limit.
	MaxShareStates int
	// WideMembers returns below how many members of all share groups here a group gives each partition as many
	// members as possible. It may be nil.
	WideMembers func(group string) int
	// CatchUp returns when Topic reflects all metadata that was committed before the call. nil: it
	// always does.
	CatchUp  func(context.Context) error
	MayServe func() bool       // false: another broker may be the coordinator now. nil: always true
	Confirm  shard.ConfirmFunc // nil: this broker is never replaced without knowing it
	Config   Config
	Now      func() time.Time // nil: time.Now
	// AgreedTime is that of [shard.Options].
	AgreedTime func() (now time.Time, isAgreed bool)

	Duties *background.TaskStatuses // may be nil
}
