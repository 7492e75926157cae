package shard

import (
	"errors"
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
)

// MaxUnappliedBytes is by how much the log of a followed partition grows before it is applied to
// the store. So when this broker becomes the coordinator, about 1 MiB of the log is left to read,
// or less. That is some thousand commits, and takes a few milliseconds.
const MaxUnappliedBytes = 1 << 20

// followed has the followed partitions of the topic whose logs have grown. One goroutine applies
// the logs that are due, one after the other, and ends when none is due. The driver's mutex
// protects all fields.
type followed struct {
	grown   map[wire.TopicIDPartition]int  // by how many bytes the partition's log has grown since it was last due
	due     map[wire.TopicIDPartition]bool // the partitions whose logs must be applied
	running bool                           // the goroutine runs
	working *applier                       // the goroutine's present applier; nil: none

	retries map[wire.TopicIDPartition]*time.Timer // of the partitions whose last attempt has failed
}

// FollowedLogGrew must be called when the log of a followed partition of the topic has grown, with
// the number of new bytes. It does not wait until the log is applied.
func (d *Driver) FollowedLogGrew(id wire.TopicIDPartition, bytes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.followed.grown[id] += bytes
	if d.followed.grown[id] >= MaxUnappliedBytes {
		d.scheduleLocked(id)
	}
}

// scheduleLocked schedules that the log of a partition is applied to the store. The caller must
// have locked d.mu.
func (d *Driver) scheduleLocked(id wire.TopicIDPartition) {
	f := &d.followed
	delete(f.grown, id)
	f.due[id] = true
	if !f.running && !d.closed {
		f.running = true
		d.running.Go(d.applyFollowed)
	}
}

// applyFollowed applies logs until none is due. It has its own goroutine.
func (d *Driver) applyFollowed() {
	for {
		a, previousEnded := d.nextDue()
		if a == nil {
			return
		}
		if previousEnded != nil {
			<-previousEnded
		}
		d.noteFollowed(a.id, a.follow())
		close(a.ended)
	}
}

// errFollow is reported in place of the cause, which may name a group.
var errFollow = errors.New("could not apply the log to the offset store")

// noteFollowed takes the result of an applier. A failed attempt is repeated, since the log may not
// become due again for days.
func (d *Driver) noteFollowed(id wire.TopicIDPartition, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	retry := d.followed.retries[id]
	if err != nil && err != ErrStopped && retry == nil {
		d.opts.Log.Warn("could not apply the log of a followed partition to the offset store", "topic", d.opts.Topic, "partition", id.Partition, "error", err)
	}
	switch {
	case err == nil:
		d.following.Report(d.partName(id), nil)
		d.endRetriesLocked(id)
	case err == ErrStopped, errors.As(err, new(*segment.DamageError)): // damage has its own report and repair
		d.endRetriesLocked(id)
	default:
		d.following.Report(d.partName(id), errFollow)
		if retry != nil {
			retry.Stop()
		}
		d.followed.retries[id] = time.AfterFunc(background.RetryPause, func() { d.FollowedLogGrew(id, MaxUnappliedBytes) })
	}
}

// endRetriesLocked forgets that the log of a partition could not be applied.
func (d *Driver) endRetriesLocked(id wire.TopicIDPartition) {
	if retry := d.followed.retries[id]; retry != nil {
		retry.Stop()
		delete(d.followed.retries, id)
		d.following.Forget(d.partName(id))
	}
}

func (d *Driver) partName(id wire.TopicIDPartition) string {
	return fmt.Sprintf("%s-%d", d.opts.Topic, id.Partition)
}

// nextDue returns an applier for a partition whose log is due, and that this broker does not lead.
// It returns nil if there is no such partition. Before the new applier is used, the caller must
// wait until previousEnded is closed: then the partition's last applier has ended. If previousEnded
// is nil, there was none.
func (d *Driver) nextDue() (a *applier, previousEnded <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := &d.followed
	for id := range f.due {
		delete(f.due, id)
		if d.shards[id.Partition] != nil || d.closed {
			d.endRetriesLocked(id)
			continue
		}
		a := newApplier(&d.opts, id)
		previousEnded, d.applierEnded[id.Partition] = d.applierEnded[id.Partition], a.ended
		f.working = &a
		return f.working, previousEnded
	}
	f.running, f.working = false, nil
	return nil, nil
}
