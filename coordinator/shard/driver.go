package shard

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
)

// Driver has the shards of one internal topic on this broker. Any goroutine may call its methods.
type Driver struct {
	opts      Options
	start     time.Time          // the time 0 of the shards' clock
	following *background.Worker // gets the results of applyFollowed

	// mu protects the fields below. The mutex of a shard's inbox may be locked while mu is locked,
	// and not the other way round.
	mu     sync.RWMutex
	shards map[wire.Partition]*Shard
	// applierEnded has a channel for each partition. The partition's newest applier closes it when
	// it ends, and the next applier waits for that.
	applierEnded map[wire.Partition]<-chan struct{}
	followed     followed
	closed       bool
	running      sync.WaitGroup // the goroutines of the driver
}

// New returns a driver without partitions.
func New(o Options) *Driver {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.MayServe == nil {
		o.MayServe = func() bool { return true }
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return &Driver{
		opts: o, start: o.Now(), shards: map[wire.Partition]*Shard{}, applierEnded: map[wire.Partition]<-chan struct{}{},
		followed:  followed{grown: map[wire.TopicIDPartition]int{}, due: map[wire.TopicIDPartition]bool{}, retries: map[wire.TopicIDPartition]*time.Timer{}},
		following: o.Duties.Start(context.Background(), background.OffsetStore, ""),
	}
}

// LogOpened must be called when this broker gets a replica of a partition of the topic, with the
// end of its log, and before the other methods are called for that replica. If the store is ahead
// of the log, the partition is dropped from the store. The broker may have had an earlier replica,
// and the store may lack tombstones and markers that the other replicas have removed since then.
// LogOpened does not wait for that, but later appliers do.
func (d *Driver) LogOpened(id wire.TopicIDPartition, end wire.Offset) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return
	}
	a, previousEnded := newApplier(&d.opts, id), d.applierEnded[id.Partition]
	d.applierEnded[id.Partition] = a.ended
	d.running.Go(func() {
		defer close(a.ended)
		if previousEnded != nil {
			<-previousEnded
		}
		if err := a.dropIfAhead(end); err != nil {
			d.opts.Log.Error("could not compare the offset store with the log", "topic", d.opts.Topic, "partition", id.Partition, "error", err)
		}
	})
}

// StartLeading must be called when this broker becomes the leader of a partition of the topic, with
// the leader epoch. It starts a shard, which loads the state of the partition, and does not wait
// for that. The shard first waits until the partition's last [applier] has ended. This was an
// earlier shard, or it applied the log while the broker was a follower. Two appliers must not write
// the same part of the store at the same time.
func (d *Driver) StartLeading(id wire.TopicIDPartition, epoch wire.LeaderEpoch) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return
	}
	if previous := d.shards[id.Partition]; previous != nil {
		if previous.id == id && previous.epoch == epoch {
			return
		}
		previous.stop()
	}
	if a := d.followed.working; a != nil && a.id.Partition == id.Partition {
		a.stop()
	}
	s, previousEnded := newShard(d, id, epoch), d.applierEnded[id.Partition]
	d.shards[id.Partition], d.applierEnded[id.Partition] = s, s.ended
	d.running.Add(1)
	refuseTimer := time.AfterFunc(MaxLoadWait, s.refuseIfStillLoading)
	go func() {
		defer d.running.Done()
		defer close(s.ended)
		defer refuseTimer.Stop()
		if previousEnded != nil {
			<-previousEnded
		}
		s.run()
	}()
}

// StopLeading must be called when this broker does not lead a partition of the topic. It stops the
// partition's shard, if there is one. This broker may follow the partition now, so StopLeading also
// schedules that the rest of the log is applied to the store.
func (d *Driver) StopLeading(id wire.TopicIDPartition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.shards[id.Partition]; s != nil && s.id == id {
		s.stop()
		delete(d.shards, id.Partition)
	}
	d.scheduleLocked(id)
}

// Close stops all shards, which refuse the waiting requests. It returns when no goroutine of the
// driver runs any more.
func (d *Driver) Close() {
	d.mu.Lock()
	d.closed = true
	for p, s := range d.shards {
		s.stop()
		delete(d.shards, p)
	}
	if a := d.followed.working; a != nil {
		a.stop()
	}
	d.mu.Unlock()
	d.running.Wait()
	d.following.End()
}

// Partitions returns the partitions that this broker leads, in no particular order.
func (d *Driver) Partitions() []wire.Partition {
	d.mu.RLock()
	defer d.mu.RUnlock()
	out := make([]wire.Partition, 0, len(d.shards))
	for p := range d.shards {
		out = append(out, p)
	}
	return out
}

// Submit makes the goroutine of a partition's shard call the function run, which serves a client's
// request. If there is no such shard, or if it cannot serve the request, refuse is called with the
// error code instead. Exactly one of run and refuse is called, perhaps before Submit returns.
func (d *Driver) Submit(p wire.Partition, run func(m Machine), refuse func(code wire.ErrorCode)) {
	d.mu.RLock()
	s := d.shards[p]
	d.mu.RUnlock()
	if s == nil || !d.opts.MayServe() {
		refuse(wire.ErrNotCoordinator)
		return
	}
	s.submit(run, refuse)
}

// Post makes the goroutine of each shard call f when the shard's state is loaded. If a shard is
// stopped before that, it does not call f.
func (d *Driver) Post(f func(m Machine)) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for _, s := range d.shards {
		s.enqueue(task{run: f})
	}
}

// BeforeClean must be called before the log of a partition is cleaned. It returns the offset up to
// which the log may be cleaned. All records before this offset were applied to the store, and the
// store was synced after that. Otherwise the store could miss a tombstone that the cleaning
// removes. BeforeClean may be called until the node has stopped. If the store is closed by then,
// the result is 0, and nothing may be cleaned.
//
// If this broker follows the partition, BeforeClean also schedules that the rest of the log is
// applied. The store of a quiet partition could otherwise stay behind for longer than the other
// replicas keep their tombstones, and a repair from one of them would not bring these back.
func (d *Driver) BeforeClean(id wire.TopicIDPartition) (wire.Offset, error) {
	d.mu.Lock()
	d.scheduleLocked(id)
	d.mu.Unlock()
	applied, err := d.opts.Store.Partition(d.opts.StoreID, id.Partition).SyncApplied()
	if errors.Is(err, kv.ErrClosed) {
		return 0, nil
	}
	if err != nil || applied.Topic != id.Topic {
		return 0, err
	}
	return applied.Next, nil
}
