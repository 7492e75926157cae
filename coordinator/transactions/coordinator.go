package transactions

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Options are the options of a [Coordinator].
type Options struct {
	Journal    shard.Journal // of __transaction_state
	Store      *kv.Store
	Log        *slog.Logger
	Partitions func() int        // the number of partitions of __transaction_state; 0 while the topic does not exist
	MayServe   func() bool       // false: another broker may be the coordinator now. nil: always true
	Confirm    shard.ConfirmFunc // nil: this broker is never replaced without knowing it
	Now        func() time.Time
	// AgreedTime is that of [shard.Options].
	AgreedTime func() (now time.Time, isAgreed bool)
	Duties     *background.TaskStatuses // may be nil
	// Config returns the present settings. It need not set MaxRecordBytes, which the coordinator
	// computes from the maximum length of a batch.
	Config func() txn.Config
	// ExpiryCheck is the time between two searches for expired transactional ids
	// (transaction.remove.expired.transaction.cleanup.interval.ms).
	ExpiryCheck time.Duration
	// RestoredAt is when the cluster was restored from a backup; zero: it was not. Transactions that are
	// open since before that lack records, and are aborted.
	RestoredAt time.Time
	// RestoreEpochGap is by how much a restore raises the leader epochs at least. It is needed if RestoredAt is set.
	RestoreEpochGap wire.LeaderEpoch
	// MaxWait is how long a request waits for the markers of the last transaction, before it is
	// refused with CONCURRENT_TRANSACTIONS.
	MaxWait time.Duration
	// ProducerID returns a producer id that was never used. It may wait for the controller.
	ProducerID func(context.Context) (wire.ProducerID, error)
	// GroupPartition returns the partition of __consumer_offsets that has the offsets of a group;
	// false: the topic does not exist yet.
	GroupPartition func(group string) (wire.TopicPartition, bool)
	// Leader returns the broker that leads a partition, or NoBroker if the partition has no leader.
	// The result exists is false if this broker's metadata has no such partition.
	Leader func(p wire.TopicPartition) (leader wire.BrokerID, exists bool)
	// CatchUp returns when Leader reflects all metadata that was committed before the call. nil: it
	// always does.
	CatchUp func(context.Context) error
	// WriteMarkers sends a request to a broker, which may be this one, and returns the response.
	WriteMarkers func(context.Context, wire.BrokerID, *message.WriteTxnMarkersRequest) (*message.WriteTxnMarkersResponse, error)
}

// Coordinator is the transaction coordinator of one broker. Package txn decides what happens, and
// the Coordinator carries it out. Any goroutine may call its methods.
type Coordinator struct {
	changedExpiryCheck atomic.Int64 // replaces Options.ExpiryCheck, unless it is 0

	shard.ReplicaWatcher // of __transaction_state

	opts    Options
	driver  *shard.Driver
	markers *markerWriter
	counts  counts
	closing context.Context // ends when Close is called
	cancel  context.CancelFunc
	running sync.WaitGroup // goroutines that wait for other brokers
}

// New returns a coordinator without partitions.
func New(o Options) *Coordinator {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.MayServe == nil {
		o.MayServe = func() bool { return true }
	}
	c := &Coordinator{opts: o}
	c.closing, c.cancel = context.WithCancel(context.Background())
	c.markers = newMarkerWriter(c)
	c.driver = shard.New(shard.Options{
		Topic: "__transaction_state", StoreID: kv.TransactionState, Journal: o.Journal, Store: o.Store, Log: o.Log, MayServe: o.MayServe, Confirm: o.Confirm, Now: o.Now, AgreedTime: o.AgreedTime,
		Duties:     o.Duties,
		NewMachine: func(s *shard.Shard) shard.Machine { return newMachine(c, s) },
	})
	c.ReplicaWatcher = c.driver
	return c
}

// Close stops all shards, which refuse the waiting requests. It returns when no goroutine of the
// coordinator runs any more.
func (c *Coordinator) Close() {
	c.cancel()
	c.driver.Close()
	c.markers.close()
	c.running.Wait()
}

// runOnShard makes the goroutine of a transactional id's shard call f. If there is no such shard,
// or if it cannot serve the request, refuse is called with the error code instead. Exactly one of f
// and refuse is called.
func (c *Coordinator) runOnShard(name string, f func(m *machine), refuse func(code wire.ErrorCode)) {
	if len(name) > math.MaxInt16 { // a record cannot hold a longer id, and Kafka does not accept such a string
		refuse(wire.ErrInvalidRequest)
		return
	}
	n := c.opts.Partitions()
	if n == 0 {
		refuse(wire.ErrNotCoordinator)
		return
	}
	c.driver.Submit(shard.PartitionOf(name, n), func(m shard.Machine) { f(m.(*machine)) }, refuse)
}

// SetExpiryCheck changes [Options.ExpiryCheck].
func (c *Coordinator) SetExpiryCheck(d time.Duration) {
	c.changedExpiryCheck.Store(int64(d))
	c.driver.Post(func(of shard.Machine) {
		m := of.(*machine)
		now, _ := m.Now()
		m.nextExpiry = min(m.nextExpiry, now+d)
		m.WakeAt(m.nextExpiry)
	})
}

func (c *Coordinator) expiryCheck() time.Duration {
	return cmp.Or(time.Duration(c.changedExpiryCheck.Load()), c.opts.ExpiryCheck)
}
