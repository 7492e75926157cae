package disk

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal"
	"github.com/kraftgo/kraftgo/wire"
)

// The package documentation says what each of these files is for. kafkaCleanFile is the cleanFile
// of Apache Kafka.
const (
	lockFile          = "kraftgo.lock"
	cleanFile         = format.CleanFile
	bootFile          = "kraftgo.boot"
	lossyFile         = "kraftgo.lossy"
	faultFile         = "kraftgo.fault"
	kafkaCleanFile    = format.KafkaCleanFile
	maxSmallFileBytes = 64 << 20 // bytes of a marker or checkpoint file
)

// ErrOffline is what [Disk.Err], [Disk.Add] and [Disk.Close] return after the disk has failed.
var ErrOffline = errors.New("log directory is offline")

// ErrUnknownReplica is returned for a replica that the directory does not hold.
var ErrUnknownReplica = errors.New("no such replica in this log directory")

// Disk is an open log directory. Every replica in the manifest has an open log, as long as the disk
// works.
type Disk struct {
	options   Options
	uuid      wire.UUID
	lock      io.Closer
	logFS     *vfs.DeferredSyncFS // file system of the logs
	allSyncer vfs.AllSyncer       // nil: the file system cannot sync everything at once
	files     *segment.FileCache
	offsets   *offsets
	wal       *wal.Log // nil: none
	syncers   syncers
	failed    atomic.Pointer[error] // the error that took the directory offline, or nil

	ignoresCase bool // see [Disk.IgnoresCase]
	// cleanStop says that the last shutdown was clean, so that the logs end at their recovery
	// points.
	cleanStop bool
	// recoveryPoints and logStarts are the offsets that the checkpoint files had at Open, by
	// directory name of the replica. Add uses them too.
	recoveryPoints map[string]wire.Offset
	logStarts      map[string]wire.Offset

	changedIntervals atomic.Pointer[Intervals] // nil: those of the options count

	maintainer maintainer
	cleaner    *cleaner
	freer      *spaceFreer
	scrubber   *scrubber
	mender     *repairWorker
	duties     taskWorkers
	aside      quarantinedDirs

	// manifestMu is locked while the manifest is changed. It is locked before mu.
	manifestMu     sync.Mutex
	manifest       *manifest
	manifestWriter vfs.File // the open manifest file
	slots          *slots   // the slots that the manifest's entries use; nil: not computed yet
	// currentPosition is the function given to [Disk.TrackPosition].
	currentPosition func() format.MetadataPosition
	// pendingChanges wait for manifestMu, oldest first. The goroutine that locks manifestMu next
	// writes them all.
	pendingChanges struct {
		sync.Mutex // no other lock is taken while it is locked
		waiting    []*manifestChange
	}

	mu struct {
		sync.RWMutex
		replicas map[wire.TopicIDPartition]*replica
		closed   bool
	}
}

// replica is an open log with its state in the directory.
type replica struct {
	*entry
	log           *storage.Log
	keeper        *checkpointStore // writes the replica's slot in the offsets file
	dirty         atomic.Bool      // changed since the last checkpoint, and so in maintainer.mu.dirty
	recoveryPoint wire.Offset      // as of the last checkpoint; guarded by Disk.mu until Close
	timesLowered  int              // that of the checkpointResult with recoveryPoint; -1: there was none. Guarded by Disk.mu
	maintenanceAt time.Time        // when maintainLog is due for the replica; zero: not scheduled. Guarded by maintainer.mu
}

// UUID returns the directory's own id.
func (d *Disk) UUID() wire.UUID { return d.uuid }

// Dir returns the directory's path.
func (d *Disk) Dir() string { return d.options.Dir }

// Err returns the error that took the directory offline, or nil.
func (d *Disk) Err() error {
	if e := d.failed.Load(); e != nil {
		return fmt.Errorf("%w: %s: %w", ErrOffline, d.options.Dir, *e)
	}
	return nil
}

// markFailed takes the directory offline because of err. Only the first call has an effect. It
// leaves a marker of the failure for the next Open, unless the disk was only full. If a sync has
// failed on a full disk, it does leave the marker, since data may be lost.
func (d *Disk) markFailed(err error) {
	if !d.failed.CompareAndSwap(nil, &err) {
		return
	}
	d.duties.end()
	if d.options.OnOffline != nil {
		d.options.OnOffline(err)
	}
	if !storage.IsFull(err) || vfs.IsSyncError(err) {
		d.writeFaultMarker()
	}
}

// Fail takes the directory offline because of err, as an error of the disk does.
func (d *Disk) Fail(err error) { d.markFailed(err) }

// Watermark returns a replica's high watermark from the offsets file. It was written there together
// with the replica's durable offset, so it may be lower than the present high watermark. If none
// was written, Watermark returns 0.
func (d *Disk) Watermark(key wire.TopicIDPartition) wire.Offset {
	d.mu.RLock()
	r := d.mu.replicas[key]
	d.mu.RUnlock()
	if r == nil {
		return 0
	}
	// d.mu must be unlocked here, to avoid a deadlock. keeper.watermark locks the keeper's mutex,
	// and a keeper that writes may hold this mutex while it waits for d.mu.
	return r.keeper.watermark()
}

// Log returns a replica's log, or nil if the directory does not hold the replica.
func (d *Disk) Log(key wire.TopicIDPartition) *storage.Log {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if r := d.mu.replicas[key]; r != nil {
		return r.log
	}
	return nil
}

// Replicas returns the directory's replicas, sorted by name.
func (d *Disk) Replicas() []Replica {
	all := d.replicasByName()
	list := make([]Replica, len(all))
	for i, r := range all {
		list[i] = r.Replica
	}
	return list
}

// eachReplica calls f for all replicas, at most Options.Openers at a time.
func (d *Disk) eachReplica(f func(*replica) error) error {
	return inParallel(d.options.Openers, d.replicasByName(), f)
}

// replicasByName returns the replicas, sorted by name.
func (d *Disk) replicasByName() []*replica {
	d.mu.RLock()
	defer d.mu.RUnlock()
	all := make([]*replica, 0, len(d.mu.replicas))
	for _, r := range d.mu.replicas {
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b *replica) int { return compareReplicas(a.Replica, b.Replica) })
	return all
}

func compareReplicas(a, b Replica) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), bytes.Compare(a.TopicID[:], b.TopicID[:]))
}

// inParallel calls f for all items, at most limit at a time, and returns all errors joined. With a
// limit of 1 it starts no goroutine.
func inParallel[T any](limit int, items []T, f func(T) error) error {
	if limit == 1 {
		var errs []error
		for _, item := range items {
			errs = append(errs, f(item))
		}
		return errors.Join(errs...)
	}
	var wg sync.WaitGroup
	var mu sync.Mutex
	var errs []error
	slots := make(chan struct{}, limit)
	for _, item := range items {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if err := f(item); err != nil {
				mu.Lock()
				defer mu.Unlock()
				errs = append(errs, err)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}
