package groups

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
)

// Coordinator is the group coordinator of one broker. Any goroutine may call its methods.
type Coordinator struct {
	changedConfig atomic.Pointer[Config] // nil: that of the options counts

	shard.ReplicaWatcher // of __consumer_offsets

	opts    Options
	driver  *shard.Driver
	closing context.Context // ends when Close is called
	cancel  context.CancelFunc
	running sync.WaitGroup // goroutines that wait for the controller, or match regular expressions
	// resolving has a token while regular expressions are matched, so that this takes one processor.
	resolving    chan struct{}
	members      atomic.Int64 // of all consumer, share and streams groups
	shareStates  atomic.Int64 // the share groups, and their states of partitions
	shareMembers atomic.Int64
	sharePairs   atomic.Int64 // of a member and a partition that is assigned to it
	groupCount   atomic.Int64 // of all shards
	idBytes      atomic.Int64 // of these groups
	// assignedBytes is the sum of groupShard.assignedBytes.
	assignedBytes atomic.Int64
}

// New returns a coordinator without partitions.
func New(o Options) *Coordinator {
	if o.MayServe == nil {
		o.MayServe = func() bool { return true }
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.GroupSettings == nil {
		o.GroupSettings = func(string) map[string]string { return nil }
	}
	c := &Coordinator{opts: o, resolving: make(chan struct{}, 1)}
	c.closing, c.cancel = context.WithCancel(context.Background())
	c.driver = shard.New(shard.Options{
		Topic: "__consumer_offsets", StoreID: kv.ConsumerOffsets, StoreVersion: storeVersion, Journal: o.Journal, Store: o.Store, Log: o.Log, MayServe: o.MayServe, Confirm: o.Confirm, Now: o.Now, AgreedTime: o.AgreedTime,
		Duties:     o.Duties,
		NewMachine: func(s *shard.Shard) shard.Machine { return newGroupShard(c, s) },
		NewTable:   func(p *kv.Partition) shard.Table { return newTable(o.Log, p) },
	})
	c.ReplicaWatcher = c.driver
	return c
}

// TopicsDeleted must be called when topics were deleted. It makes the shards delete the offsets of
// topics that are not in the metadata any more, and does not wait for that.
func (c *Coordinator) TopicsDeleted() {
	c.driver.Post(func(m shard.Machine) {
		s := m.(*groupShard)
		// This only notes that a clean-up is due, and Wake starts it. So if several topics are
		// deleted together, there is one clean-up for all of them.
		s.nextTopicCleanup = 0
		s.WakeAt(0)
	})
}

// SetConfig changes the settings. A group has the new limits from its next JoinGroup request on.
func (c *Coordinator) SetConfig(config Config) {
	c.changedConfig.Store(&config)
	c.driver.Post(func(m shard.Machine) {
		s := m.(*groupShard)
		s.nextCleanup = min(s.nextCleanup, s.now().Now+config.OffsetsRetentionCheck)
		s.WakeAt(s.nextCleanup)
	})
}

// config returns the settings that are in force.
func (c *Coordinator) config() *Config {
	if config := c.changedConfig.Load(); config != nil {
		return config
	}
	return &c.opts.Config
}

// Close stops all shards, which refuse the waiting requests. It returns when no goroutine of the
// coordinator runs any more.
func (c *Coordinator) Close() {
	c.cancel()
	c.driver.Close()
	c.running.Wait()
}

// runOnShard makes the goroutine of a group's shard call f. If there is no such shard, or if it
// cannot serve the request, refuse is called with the error code instead. Exactly one of f and
// refuse is called.
func (c *Coordinator) runOnShard(group string, f func(s *groupShard), refuse func(code wire.ErrorCode)) {
	if len(group) > math.MaxInt16 { // a record cannot hold a longer name, and Kafka does not accept such a string
		refuse(wire.ErrInvalidGroupID)
		return
	}
	n := c.opts.Partitions()
	if n == 0 {
		refuse(wire.ErrNotCoordinator)
		return
	}
	c.driver.Submit(shard.PartitionOf(group, n), func(m shard.Machine) { m.(*groupShard).whenReady(group, f, refuse) }, refuse)
}

// whenReady calls f when the shard has the state of a group in memory, if there is such a group.
// If that fails, it calls refuse instead.
func (s *groupShard) whenReady(id string, f func(s *groupShard), refuse func(code wire.ErrorCode)) {
	switch {
	case s.IsLost(id):
		s.WhenLoaded(id, func() { f(s) }, refuse)
	case s.findGroup(id):
		f(s)
	default:
		refuse(wire.ErrCoordinatorNotAvailable)
	}
}

// whenWritten is whenReady at a time when no record of the group is being written.
func (s *groupShard) whenWritten(id string, f func(s *groupShard), refuse func(code wire.ErrorCode)) {
	if s.IsWriting(id) { // more may be written during the wait for these
		s.AfterWrites(id, func() { s.whenWritten(id, f, refuse) }, refuse)
		return
	}
	s.whenReady(id, f, refuse)
}
