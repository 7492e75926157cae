// Package settings has the settings of a broker as typed values.
//
// A setting is stored as text, in the metadata or in the configuration with which the node was
// started. It takes several look-ups and a conversion to find the value that applies (see
// [control.Settings]). [Of] does that for all settings that a broker reads. A [Live] does it only
// when a setting of the broker has changed, so that a request costs no more than the read of a
// pointer.
//
// Package cluster/broker/placement has the settings of topics.
package settings

import (
	"maps"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// Broker has the settings of one broker. [Of] shows which field has which setting. A Broker is not
// changed after it was made.
type Broker struct {
	Membership   Membership
	Replication  Replication
	Storage      Storage
	Clients      Clients
	Topics       Topics
	Controller   Controller
	Groups       Groups
	Transactions Transactions
	Cleaner      Cleaner
	Scrubber     Scrubber
	Memory       bounds.Settings
	LogLevel     string
}

// Membership has the settings of a broker's heartbeats and its shutdown. Those of heartbeats are
// read only when the node starts.
type Membership struct {
	HeartbeatInterval, SessionTimeout, ShutdownTimeout time.Duration
	UsesLeases                                         bool // neither of the first two is set
}

// Replication has the settings of leaders and followers.
type Replication struct {
	Fetchers                                   int
	FetchWaitMax, FetchBackoff, SocketTimeout  time.Duration
	ResponseMaxBytes, PartitionMaxBytes        int32
	LagMax                                     time.Duration
	LeaderThrottledRate, FollowerThrottledRate int64   // bytes a second
	RebuildRate                                int64   // bytes a second
	MoveShare                                  int     // for added replicas: percent of the time
	DirectoryMoveRate                          float64 // bytes a second
}

// Storage has the settings of the log directory. HangTimeout and WALBytes are read only when the
// node starts.
type Storage struct {
	CheckpointInterval, RetentionCheckInterval, HangTimeout time.Duration
	ProducerCheckInterval                                   time.Duration
	WALBytes, ReserveBytes                                  int64
}

// Clients has the settings of the connections and requests of clients.
type Clients struct {
	MaxConnections, MaxConnectionsPerIP, MaxConnectionRate int
	IsMaxConnectionsSet                                    bool // false: it is the default
	MaxConnectionsOfIP                                     map[string]int
	MaxIdle                                                time.Duration // below 0: no limit
	RequestMaxBytes                                        int
	QueuedMaxBytes                                         int64 // 0 or less: a part of the memory
	FetchMaxBytes                                          int
	FetchSessions                                          int
	PartitionsPerDescription                               int
	// StoredACLs is true if clients can create and list ACLs, but the ACLs have no effect
	// (cluster.acls=stored).
	StoredACLs bool
	// FetchByRack makes consumers fetch from a replica in their rack (replica.selector.class).
	FetchByRack bool
	// AsksForMetrics makes the broker ask clients for metrics without a subscription.
	AsksForMetrics  bool
	MetricsMaxBytes int
}

// Topics has the settings of new topics.
type Topics struct {
	Partitions        int32
	ReplicationFactor int16
	// IsReplicationFactorSet is false if the number is a default. A topic then gets fewer replicas
	// while there are fewer brokers.
	IsReplicationFactorSet bool
	AutoCreate             bool
	DeleteEnabled          bool
	OffsetsPartitions      int32
	OffsetsReplicas        int16
	OffsetsSegmentSize     string // the value of segment.bytes of the topic, as text

	TransactionPartitions                        int32
	TransactionReplicas                          int16
	TransactionMinInSync, TransactionSegmentSize string // of the topic, as text
}

// Transactions has the settings of the transaction coordinator.
type Transactions struct {
	MaxTimeout, Expiration, ExpiryCheck time.Duration
	VerifyPartitions                    bool
}

// Controller has the settings of the controller's own work.
type Controller struct {
	Voters                 int
	AutoRebalance          bool
	SetsSlowAside          bool
	ImbalanceCheckInterval time.Duration
	ImbalancePercent       int
	ReplicaRebuildAfter    time.Duration
	SecondReplicaAfter     time.Duration
	Balancer               control.BalancerSettings
}

// Groups has the settings of the coordinator of groups.
type Groups struct {
	InitialRebalanceDelay, MinSessionTimeout, MaxSessionTimeout time.Duration
	MaxSize, MaxMetadataBytes                                   int
	OffsetsRetention, OffsetsRetentionCheck                     time.Duration
	Consumers                                                   ConsumerGroups
	Shares                                                      ShareGroups
	Streams                                                     StreamsGroups
}

// ConsumerGroups has the settings of the groups of KIP-848.
type ConsumerGroups struct {
	IsOffered                             bool
	SessionTimeout, RegexRefresh          time.Duration
	HeartbeatInterval, AssignmentInterval time.Duration // 0 unless they are set
	MaxSize                               int
	Assignors, MigrationPolicy            string
}

func consumerGroupsOf(s control.Settings, m *metadata.Image) ConsumerGroups {
	duration := func(name string) time.Duration { return config.Milliseconds(s.Int(m, name)) }
	ifSet := func(name string) time.Duration { return durationIfSet(s, m, name) }
	return ConsumerGroups{
		IsOffered:      strings.Contains(s.Text(m, "group.coordinator.rebalance.protocols"), "consumer"),
		SessionTimeout: duration("group.consumer.session.timeout.ms"), RegexRefresh: duration("group.consumer.regex.refresh.interval.ms"),
		HeartbeatInterval: ifSet("group.consumer.heartbeat.interval.ms"), AssignmentInterval: ifSet("group.consumer.assignment.interval.ms"),
		MaxSize: int(s.Int(m, "group.consumer.max.size")), Assignors: s.Text(m, "group.consumer.assignors"), MigrationPolicy: strings.ToLower(s.Text(m, "group.consumer.migration.policy")),
	}
}

// durationIfSet returns the value of a setting in milliseconds, or 0 if it has its default.
func durationIfSet(s control.Settings, m *metadata.Image, name string) time.Duration {
	if s.BrokerValues(m, config.Lookup(config.Broker, name))[0].Source == control.SourceDefault {
		return 0
	}
	return config.Milliseconds(s.Int(m, name))
}

// ShareGroups has the settings of the groups of KIP-932.
type ShareGroups struct {
	SessionTimeout, LockDuration          time.Duration
	HeartbeatInterval, AssignmentInterval time.Duration // 0 unless they are set
	MaxDeliveries, MaxLocks               int64
	IsMaxDeliveriesSet                    bool
	MaxSize, MaxSessions, MaxRanges       int
	DeadLetterPrefix                      string
	CreatesDeadLetterTopics               bool
}

func shareGroupsOf(s control.Settings, m *metadata.Image) ShareGroups {
	number := func(name string) int64 { return s.Int(m, "group.share."+name) }
	return ShareGroups{
		SessionTimeout: config.Milliseconds(number("session.timeout.ms")), LockDuration: config.Milliseconds(number("record.lock.duration.ms")),
		HeartbeatInterval: durationIfSet(s, m, "group.share.heartbeat.interval.ms"), AssignmentInterval: durationIfSet(s, m, "group.share.assignment.interval.ms"),
		MaxDeliveries: number("delivery.count.limit"), MaxLocks: number("partition.max.record.locks"),
		IsMaxDeliveriesSet: s.BrokerValues(m, config.Lookup(config.Broker, "group.share.delivery.count.limit"))[0].Source != control.SourceDefault,
		MaxSize:            int(number("max.size")), MaxSessions: int(number("max.share.sessions")), MaxRanges: int(s.Int(m, "cluster.share.max.ranges")),
		DeadLetterPrefix: s.Text(m, "errors.deadletterqueue.topic.name.prefix"), CreatesDeadLetterTopics: s.Bool(m, "errors.deadletterqueue.auto.create.topics.enable"),
	}
}

// Cleaner has the settings of the cleaner of compacted logs.
type Cleaner struct {
	Threads        int // 0: logs are not cleaned
	MapBytes       int64
	BytesPerSecond float64
	Backoff        time.Duration
}

// Scrubber has the settings of the search for damage in the logs.
type Scrubber struct {
	Interval time.Duration // in which everything is read once; 0: never
}

// Of returns the settings that apply with an image of the metadata. The parameter s has the
// broker's id, and the settings with which it was started.
func Of(s control.Settings, m *metadata.Image) *Broker {
	number := func(name string) int { return int(s.Int(m, name)) }
	duration := func(name string) time.Duration { return config.Milliseconds(s.Int(m, name)) }
	return &Broker{
		Membership: Membership{
			HeartbeatInterval: duration("broker.heartbeat.interval.ms"), SessionTimeout: duration("broker.session.timeout.ms"),
			ShutdownTimeout: duration("controlled.shutdown.timeout.ms"), UsesLeases: s.Static["broker.heartbeat.interval.ms"]+s.Static["broker.session.timeout.ms"] == "",
		},
		Replication: Replication{
			Fetchers: number("num.replica.fetchers"), FetchWaitMax: duration("replica.fetch.wait.max.ms"), FetchBackoff: duration("replica.fetch.backoff.ms"),
			SocketTimeout: duration("replica.socket.timeout.ms"), ResponseMaxBytes: int32(number("replica.fetch.response.max.bytes")),
			PartitionMaxBytes: int32(number("replica.fetch.max.bytes")), LagMax: duration("replica.lag.time.max.ms"),
			LeaderThrottledRate: s.Int(m, "leader.replication.throttled.rate"), FollowerThrottledRate: s.Int(m, "follower.replication.throttled.rate"),
			RebuildRate: s.Int(m, "cluster.replica.rebuild.rate"), MoveShare: number("cluster.replica.move.share"),
			DirectoryMoveRate: float64(s.Int(m, "replica.alter.log.dirs.io.max.bytes.per.second")),
		},
		Storage: Storage{
			ProducerCheckInterval: duration("producer.id.expiration.check.interval.ms"),
			CheckpointInterval:    duration("log.flush.offset.checkpoint.interval.ms"), RetentionCheckInterval: duration("log.retention.check.interval.ms"),
			HangTimeout: duration("cluster.disk.hang.ms"), WALBytes: s.Int(m, "log.wal.bytes"), ReserveBytes: s.Int(m, "cluster.disk.reserve.bytes"),
		},
		Clients: Clients{
			MaxConnections: number("max.connections"), MaxConnectionsPerIP: number("max.connections.per.ip"), MaxConnectionRate: number("max.connection.creation.rate"),
			IsMaxConnectionsSet: s.BrokerValues(m, config.Lookup(config.Broker, "max.connections"))[0].Source != control.SourceDefault,
			MaxConnectionsOfIP:  config.ConnectionOverrides(s.Text(m, "max.connections.per.ip.overrides")), MaxIdle: duration("connections.max.idle.ms"),
			RequestMaxBytes: number("socket.request.max.bytes"), QueuedMaxBytes: s.Int(m, "queued.max.request.bytes"), FetchMaxBytes: number("fetch.max.bytes"),
			FetchSessions: number("max.incremental.fetch.session.cache.slots"), PartitionsPerDescription: number("max.request.partition.size.limit"),
			StoredACLs: s.Text(m, "cluster.acls") == "stored", FetchByRack: s.Text(m, "replica.selector.class") == config.RackAwareSelector,
			AsksForMetrics: s.Bool(m, "client.metrics.enable"), MetricsMaxBytes: number("telemetry.max.bytes"),
		},
		Topics: Topics{
			Partitions: int32(number("num.partitions")), ReplicationFactor: int16(number("default.replication.factor")),
			IsReplicationFactorSet: s.BrokerValues(m, config.Lookup(config.Broker, control.ReplicasSetting))[0].Source != control.SourceDefault,
			AutoCreate:             s.Bool(m, "auto.create.topics.enable"), DeleteEnabled: s.Bool(m, "delete.topic.enable"),
			OffsetsPartitions: int32(number("offsets.topic.num.partitions")), OffsetsReplicas: int16(number("offsets.topic.replication.factor")),
			OffsetsSegmentSize: s.Text(m, "offsets.topic.segment.bytes"),

			TransactionPartitions: int32(number("transaction.state.log.num.partitions")), TransactionReplicas: int16(number("transaction.state.log.replication.factor")),
			TransactionMinInSync: s.Text(m, "transaction.state.log.min.isr"), TransactionSegmentSize: s.Text(m, "transaction.state.log.segment.bytes"),
		},
		Transactions: Transactions{
			MaxTimeout: duration("transaction.max.timeout.ms"), Expiration: duration("transactional.id.expiration.ms"),
			ExpiryCheck: duration("transaction.remove.expired.transaction.cleanup.interval.ms"), VerifyPartitions: s.Bool(m, "transaction.partition.verification.enable"),
		},
		Controller: Controller{
			Voters: number("cluster.voters"), AutoRebalance: s.Bool(m, "auto.leader.rebalance.enable"),
			ImbalanceCheckInterval: time.Duration(number("leader.imbalance.check.interval.seconds")) * time.Second,
			ImbalancePercent:       number("leader.imbalance.per.broker.percentage"), ReplicaRebuildAfter: duration("cluster.replica.rebuild.ms"),
			SecondReplicaAfter: secondReplicaAfter(s, m), SetsSlowAside: s.Bool(m, control.AsideSetting),
			Balancer: control.BalancerSettings{
				IsEnabled: s.Bool(m, "cluster.balance.enable"), Delay: duration("cluster.balance.delay.ms"), ElectsLeaders: s.Bool(m, "auto.leader.rebalance.enable"),
				BalanceLimits:  control.BalanceLimits{TolerancePercent: number("cluster.balance.tolerance.percent"), DiskPercent: number("cluster.balance.disk.percent")},
				ToleranceBytes: s.Int(m, "cluster.balance.tolerance.bytes"),
			},
		},
		Groups: Groups{
			InitialRebalanceDelay: duration("group.initial.rebalance.delay.ms"), MinSessionTimeout: duration("group.min.session.timeout.ms"),
			MaxSessionTimeout: duration("group.max.session.timeout.ms"), MaxSize: number("group.max.size"), MaxMetadataBytes: number("offset.metadata.max.bytes"),
			OffsetsRetention:      offsetsRetention(s, m),
			OffsetsRetentionCheck: duration("offsets.retention.check.interval.ms"), Consumers: consumerGroupsOf(s, m), Shares: shareGroupsOf(s, m), Streams: streamsGroupsOf(s, m),
		},
		Memory:  bounds.ReadSettings(func(name string) int64 { return s.Int(m, name) }),
		Cleaner: cleanerOf(s, m), Scrubber: Scrubber{Interval: duration("cluster.disk.scrub.ms")}, LogLevel: s.Text(m, "log.level"),
	}
}

// cleanerOf returns how compacted logs are cleaned.
func cleanerOf(s control.Settings, m *metadata.Image) Cleaner {
	o := Cleaner{
		Threads: int(s.Int(m, "log.cleaner.threads")), MapBytes: s.Int(m, "log.cleaner.dedupe.buffer.size"),
		Backoff: config.Milliseconds(s.Int(m, "log.cleaner.backoff.ms")),
	}
	o.BytesPerSecond, _ = strconv.ParseFloat(s.Text(m, "log.cleaner.io.max.bytes.per.second"), 64)
	if !s.Bool(m, "log.cleaner.enable") {
		o.Threads = 0
	}
	return o
}

// Live keeps the present settings of one broker, so that they are parsed only after a change. Any
// goroutine may use it. The zero value is ready for use.
type Live struct{ current atomic.Pointer[resolved] }

// resolved has the settings in values, and the parts of the metadata from which they were made.
type resolved struct {
	image    *metadata.Image
	own, all map[string]string // what the image sets on this broker, and on all brokers
	founded  map[string]string // the defaults of the cluster
	values   *Broker
}

// In returns the settings that apply with an image of the metadata. The parameter s must be the
// same in all calls.
func (l *Live) In(s control.Settings, m *metadata.Image) *Broker {
	last := l.current.Load()
	if last != nil && last.image == m {
		return last.values
	}
	next := &resolved{
		image: m, own: m.Config(metadata.Resource{Type: metadata.ResourceBroker, Name: strconv.Itoa(int(s.Broker))}),
		all: m.Config(metadata.Resource{Type: metadata.ResourceBroker}), founded: m.Config(metadata.Resource{Type: metadata.ResourceCluster}),
	}
	if last != nil && maps.Equal(last.founded, next.founded) && maps.Equal(last.own, next.own) && maps.Equal(last.all, next.all) {
		next.values = last.values
	} else {
		next.values = Of(s, m)
	}
	if last == nil || last.image.Index() <= m.Index() { // a request may still use an older image
		l.current.Store(next)
	}
	return next.values
}

// secondReplicaAfter returns the value of [control.SecondReplicaSetting]. Its default is 0 where an
// operator has said with cluster.replica.rebuild.ms how long to wait for brokers.
func secondReplicaAfter(s control.Settings, m *metadata.Image) time.Duration {
	isSet := func(name string) bool {
		return s.BrokerValues(m, config.Lookup(config.Broker, name))[0].Source != control.SourceDefault
	}
	if isSet("cluster.replica.rebuild.ms") && !isSet(control.SecondReplicaSetting) {
		return 0
	}
	return config.Milliseconds(s.Int(m, control.SecondReplicaSetting))
}

// offsetsRetention returns offsets.retention.minutes, or a century while a restore has paused the expiry.
func offsetsRetention(s control.Settings, m *metadata.Image) time.Duration {
	if s.IsPausedByRestore(m) {
		return 100 * 365 * 24 * time.Hour
	}
	return config.Milliseconds(60_000 * s.Int(m, "offsets.retention.minutes"))
}
