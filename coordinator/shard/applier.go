package shard

import (
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

const (
	maxReadBytes  = 1 << 20  // how much of the log is read at a time
	maxPlainBytes = 64 << 20 // maximum length of a batch after decompression
)

// ErrStopped is the result of a long operation that ended early because its applier was stopped.
var ErrStopped = errors.New("the applier is stopped")

// applier applies the log of one partition to the store. Only one goroutine may call the methods,
// except stop and IsStopped. Only one applier at a time may write a partition's part of the store:
// the next applier waits until this one has ended (see the field ended).
type applier struct {
	opts  *Options
	id    wire.TopicIDPartition
	store *kv.Partition // the partition's part of the store
	table Table
	// tableBehind is true if the table must be loaded before its next use.
	tableBehind bool
	applied     kv.Applied // the position up to which the log was applied to the store; its Topic is zero if nothing was applied
	// inherited is the state of the log when this applier began with an empty store, or else zero.
	// The store is a copy of the log, and follows the rule of package logcopy.
	inherited logcopy.Compaction
	skipped   *skippedDamage // nil: the store has all of the log up to applied

	stopped chan struct{} // closed by stop
	ended   chan struct{} // closed when the applier has ended and does not write any more
}

func newApplier(o *Options, id wire.TopicIDPartition) applier {
	a := applier{opts: o, id: id, store: o.Store.Partition(o.StoreID, id.Partition), table: latestValueTable{}, tableBehind: true, stopped: make(chan struct{}), ended: make(chan struct{})}
	if o.NewTable != nil {
		a.table = o.NewTable(a.store)
	}
	return a
}

// stop makes the applier end, and does not wait for that. Only one goroutine at a time may call
// stop.
func (a *applier) stop() {
	if !a.IsStopped() {
		close(a.stopped)
	}
}

// IsStopped reports whether the applier was stopped. If it belongs to a [Shard], the shard was
// stopped then. Long operations must check it. Any goroutine may call IsStopped.
func (a *applier) IsStopped() bool {
	select {
	case <-a.stopped:
		return true
	default:
		return false
	}
}

// findStart sets a.applied to the position from which the log must be applied. If the store has
// records of another history of the log, or lacks tombstones that the log may have removed,
// findStart removes the partition from the store.
func (a *applier) findStart() error {
	applied, err := a.store.Applied()
	if err != nil {
		return err
	}
	start, high, _ := a.opts.Journal.Bounds(a.id)
	if applied != (kv.Applied{}) && !a.logContains(applied) {
		// The store has records that the log does not have, and may lack others in their place.
		a.opts.Log.Warn("the offset store belongs to another history of the log: applying the log from its start", "topic", a.opts.Topic, "partition", a.id.Partition,
			"applied", applied.Next, "epoch", applied.Epoch, "start", start, "high_watermark", high)
		if err := a.store.Drop(); err != nil {
			return err
		}
		applied = kv.Applied{}
	}
	isCurrent, err := a.hasStoreVersion()
	if err != nil {
		return err
	}
	if applied != (kv.Applied{}) && !isCurrent {
		if err := a.store.Drop(); err != nil {
			return err
		}
		applied = kv.Applied{}
	}
	if applied != (kv.Applied{}) && !a.mayContinue(applied.Next) {
		a.opts.Log.Info("the log has removed tombstones that the offset store lacks: applying the log from its start", "topic", a.opts.Topic, "partition", a.id.Partition, "applied", applied.Next)
		if err := a.store.Drop(); err != nil {
			return err
		}
		applied = kv.Applied{}
	}
	if applied == (kv.Applied{}) {
		applied.Next, a.inherited = start, a.opts.Journal.Compacted(a.id)
	}
	a.applied, a.tableBehind, a.skipped = applied, true, nil
	return nil
}

// versionKey is the key of Options.StoreVersion in a partition's part of the store.
var versionKey = []byte{0xff, 0xfe}

// hasStoreVersion reports whether the partition was stored in the version of the options, and from
// a log that was verified.
func (a *applier) hasStoreVersion() (bool, error) {
	if isVerified, err := a.store.IsVerified(); !isVerified || err != nil || a.opts.StoreVersion == 0 {
		return isVerified, err
	}
	v, err := a.store.Get(versionKey)
	return len(v) == 1 && v[0] == a.opts.StoreVersion, err
}

// mayContinue reports whether a store that has the log up to an offset needs none of the tombstones
// and markers that the log may have removed.
func (a *applier) mayContinue(next wire.Offset) bool {
	log := a.opts.Journal.Compacted(a.id)
	if log.RemovedBelow == a.inherited.RemovedBelow { // the log itself removes only below its CleanedTo
		log.RemovedBelow = min(log.RemovedBelow, log.CleanedTo)
	}
	return logcopy.MayContinue(next, a.inherited.CleanedTo, log.RemovedBelow)
}

// dropIfAhead removes the partition from the store if records at or past the offset `end` were
// applied to it.
func (a *applier) dropIfAhead(end wire.Offset) error {
	applied, err := a.store.Applied()
	if err != nil || applied.Next <= end {
		return err
	}
	a.opts.Log.Info("the offset store is ahead of the log: applying the log from its start", "topic", a.opts.Topic, "partition", a.id.Partition, "applied", applied.Next, "end", end)
	return a.store.Drop()
}

// follow applies the log of a follower to the store, up to the high watermark. With
// durability=fsync, a replica that is in sync has synced these records. In all other cases, the log
// may lose some of them in a power cut, while the store still has them. dropIfAhead detects that.
//
// The high watermark may be lower than the offset up to which the store has the log: after a start,
// or after a truncation. Then follow does nothing. Only when the high watermark is
// higher can findStart decide whether the log has another history. follow also does nothing while
// the log is an incomplete copy of a compacted one, since the next applier could not continue.
func (a *applier) follow() error {
	applied, err := a.store.Applied()
	if err != nil {
		return err
	}
	isCurrent, err := a.hasStoreVersion()
	if err != nil {
		return err
	}
	_, high, _ := a.opts.Journal.Bounds(a.id)
	if high == 0 || applied.Topic == a.id.Topic && (applied.Next > high || applied.Next == high && isCurrent) || high < a.opts.Journal.Compacted(a.id).RemovedBelow {
		return nil
	}
	if err := a.findStart(); err != nil {
		return err
	}
	return a.applyLog()
}

// logContains reports whether the log has the record that was applied last. If so, it has all
// applied records.
func (a *applier) logContains(applied kv.Applied) bool {
	epoch := a.opts.Journal.EpochBefore(a.id, applied.Next)
	return applied.Topic == a.id.Topic && epoch != wire.NoLeaderEpoch && epoch == applied.Epoch
}

// applyLog applies the log from a.applied up to the high watermark. This may take long, as after
// months without a coordinator. So applyLog returns ErrStopped early if the applier is stopped.
func (a *applier) applyLog() error {
	if a.tableBehind {
		if err := a.table.Load(); err != nil {
			return err
		}
		a.tableBehind = false
	}
	for {
		if a.IsStopped() {
			return ErrStopped
		}
		cleanedTo := a.opts.Journal.Compacted(a.id).CleanedTo // before the batches, for which it must hold
		raw, err := a.opts.Journal.Read(a.id, a.applied.Next, maxReadBytes)
		if err != nil {
			return fmt.Errorf("read %s-%d at %d: %w", a.opts.Topic, a.id.Partition, a.applied.Next, err)
		}
		if !a.applied.Topic.IsZero() && !a.logContains(a.applied) { // the log of a follower may be truncated at any time, and filled again
			return fmt.Errorf("%s-%d: the records before offset %d are not those that were applied to the store", a.opts.Topic, a.id.Partition, a.applied.Next)
		}
		if !a.applied.Topic.IsZero() && !a.mayContinue(a.applied.Next) {
			return fmt.Errorf("%s-%d: tombstones from offset %d on were removed before they were applied to the store", a.opts.Topic, a.id.Partition, a.applied.Next)
		}
		if len(raw) == 0 {
			return nil
		}
		if err := a.applyBatches(raw, cleanedTo); err != nil {
			return err
		}
	}
}

// applyBatches applies batches of the log. Most batches are small, and their changes are written to
// the store together. But a compressed batch may be large after decompression. So after each
// compressed batch, the collected changes are written before the next batch is decoded. They are
// also written before the marker of a transaction, since the table may read the store then.
func (a *applier) applyBatches(raw []byte, cleanedTo wire.Offset) error {
	changes, at := a.store.NewBatch(), a.applied // at is the position after the changes
	for len(raw) > 0 {
		h, rest, err := batch.Next(raw)
		if err == nil && h.NextOffset() <= at.Next { // applyLog would read the same batches for ever
			err = fmt.Errorf("a batch ends at offset %d, and the log is applied up to %d", h.NextOffset(), at.Next)
		}
		if err == nil && h.Control() {
			if at != a.applied {
				if err := a.commit(changes, at); err != nil {
					return err
				}
				changes = a.store.NewBatch()
			}
			err = a.applyControl(changes, h)
		} else if err == nil {
			err = a.applyRecords(changes, h, cleanedTo)
		}
		if err != nil {
			a.tableBehind = true
			return errors.Join(fmt.Errorf("%s-%d after %d: %w", a.opts.Topic, a.id.Partition, a.applied.Next, err), changes.Discard())
		}
		at = kv.Applied{Topic: a.id.Topic, Next: h.NextOffset(), Epoch: h.LeaderEpoch()}
		if raw = rest; len(raw) > 0 && h.Codec() == compress.None {
			continue
		}
		if err := a.commit(changes, at); err != nil {
			return err
		}
		changes = a.store.NewBatch()
	}
	return changes.Discard()
}

// applyRecords adds the changes of one batch of the log. It omits records that are applied already.
// A batch below cleanedTo is committed, and does not wait for its marker, which may be gone.
func (a *applier) applyRecords(changes *kv.Batch, h batch.Header, cleanedTo wire.Offset) error {
	expanded, err := h.Expand(maxPlainBytes)
	if err != nil {
		return err
	}
	defer expanded.Release()
	it, producer := h.Iterate(expanded.Records), h.ProducerID()
	if h.BaseOffset() < cleanedTo {
		producer = wire.NoProducerID
	}
	var r batch.Record
	for it.Next(&r) {
		if r.Offset >= a.applied.Next {
			a.table.Apply(changes, Position{r.Offset, producer}, Record{r.Key, r.Value})
			a.skipped.noteRecord(producer, r.Key)
		}
	}
	return it.Err()
}

// applyControl adds the changes of a control batch of the log. Only the markers of transactions
// change something. A compacted log may have control batches without a record.
func (a *applier) applyControl(changes *kv.Batch, h batch.Header) error {
	if h.Count() == 0 {
		return nil
	}
	t, _, err := batch.ParseControl(h)
	if err != nil || !t.EndsTransaction() {
		return err
	}
	a.skipped.noteMarker(h.ProducerID(), t == batch.ControlCommit)
	return a.table.EndTransaction(changes, h.ProducerID(), t == batch.ControlCommit)
}

// commit writes changes to the store, together with the position up to which the log is applied
// after them.
func (a *applier) commit(changes *kv.Batch, at kv.Applied) error {
	if a.applied.Topic.IsZero() && a.opts.StoreVersion > 0 {
		changes.Set(versionKey, []byte{a.opts.StoreVersion})
	}
	commit := changes.Commit
	if a.skipped != nil {
		commit = changes.CommitUnverified
	}
	if err := commit(at); err != nil {
		a.tableBehind = true
		return err
	}
	a.applied = at
	return nil
}
