package disk

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path"
	"runtime"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/base/platform"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal"
	"github.com/kraftgo/kraftgo/wire"
)

// Options says how to open a log directory. Only Dir is required.
type Options struct {
	Dir string // must exist
	FS  vfs.FS // nil: the operating system's
	// Room guards the reserve of the disk. It may be nil.
	Room *room.Guard
	// HadFault says that the disk has failed since this process last opened the directory. If the
	// disk took no writes at that time, the directory may lack the marker file of the failure. Open
	// must know of the failure, because the kernel may still cache data that never reached the
	// disk.
	HadFault bool

	// LogOptions returns the settings of a replica's log. Called with the zero Replica, it returns
	// those that hold for any topic. Nil means the defaults.
	LogOptions func(Replica) storage.Options
	// HighWatermark returns a replica's high watermark. Retention deletes nothing above it. It is
	// written beside the durable offset, and returned by [Disk.Watermark] after a restart. The
	// function must not block. If it is nil, retention uses the durable end instead, and no high
	// watermark is written.
	HighWatermark func(wire.TopicIDPartition) wire.Offset
	// OnDurable is called after each sync of a log, if it is not nil. It must not block.
	OnDurable func(wire.TopicIDPartition, wire.Offset)
	// OnOffline is called once, when the disk has failed, if it is not nil.
	OnOffline func(error)
	// CopyRecords reads the first part of a range from another replica that is in sync, to repair a
	// damaged segment. It returns [ErrNoCopy] if there is no other replica in sync. nil: there is
	// never such a replica.
	CopyRecords func(context.Context, wire.TopicIDPartition, storage.Wanted) (storage.Copied, error)
	// CopyMissing is CopyRecords for records whose files are lost. It reports them as deleted only if
	// no other replica has them, in sync or not. nil: there is never another replica.
	CopyMissing func(context.Context, wire.TopicIDPartition, storage.Wanted) (storage.Copied, error)
	// OnDamage is called, if it is not nil, after a damaged range was repaired. If a range cannot
	// be repaired for now, OnDamage is called once for that too. In both cases the log stays in
	// use.
	OnDamage func(wire.TopicIDPartition, Damage)
	// OnUncleanable is called when a compacted log could not be cleaned, if it is not nil. That log
	// is tried again when damage in it was repaired, and otherwise after a growing pause. On a
	// full disk, it is tried in each round, and OnUncleanable is called only for the first failure in
	// a row. For other failures it is called at most every ten minutes.
	OnUncleanable func(wire.TopicIDPartition, error)
	// BeforeClean is called before a compacted log is cleaned, and returns an offset. The cleaner
	// leaves all records at or above this offset as they are, because a reader still needs them.
	// BeforeClean may be nil.
	BeforeClean func(wire.TopicIDPartition) (wire.Offset, error)
	// OnDeletion is [storage.Config.OnDeletion], and is also called for a deleted replica. It may be nil.
	OnDeletion func(Replica, storage.Deletion)
	// OnSetAside is called if a new replica needs the directory dir, and something else had this
	// name. This file or directory was renamed to keptAs. OnSetAside may be nil.
	OnSetAside func(dir, keptAs string, why error)

	Syncers int // logs synced at a time; default 32
	Openers int // logs opened at a time; default 4 per processor
	// OpenFiles is how many files the logs keep open. If more files are in use at the same time,
	// more are open for that time. The file of a log is in use as long as records of the log are
	// only in the write-ahead log. If there are OpenFiles such logs, the other logs sync their own
	// files after each append. Default [segment.DefaultOpenFiles].
	OpenFiles int
	// WALBytes is how many bytes the files of the write-ahead log may have together. All logs share
	// this write-ahead log, which has goroutines of its own. If WALBytes is 0, there is no
	// write-ahead log, and each log syncs its own files after appends.
	WALBytes            int64
	WALFileBytes        int64         // size of the first file, for tests; 0: see [wal.Options]
	MayCompressWAL      func() bool   // see [wal.Options.MayCompress]
	CompressesWALAlways bool          // see [wal.Options.CompressesAlways]
	CheckpointInterval  time.Duration // between checkpoints of changed logs; default 1 minute
	// CheckpointBytes is how many bytes may be appended to all logs together before the next
	// checkpoint begins, even if CheckpointInterval has not passed. Recovery reads what was written
	// since the last checkpoint: without this limit, a broker that takes 250 MB a second would read
	// 15 GB after it was killed. With many changed logs, the limit is up to four times as high. Default 512 MiB.
	CheckpointBytes int64
	// RetentionInterval is the time from an append to a log until the log is checked for old
	// segments. After a change of the log's retention settings, such a check follows after the same
	// time. RetentionInterval is also the minimum time between two such checks of a log. Besides, a
	// checkpoint checks each log that it makes durable. Default 1 minute, at least 100 ms.
	RetentionInterval time.Duration
	// ProducersInterval is how long a log may still know a producer that has expired. Default 10
	// minutes, at least 100 ms.
	ProducersInterval time.Duration

	// AgreedTime is that of [storage.Config].
	AgreedTime func() (now time.Time, isAgreed bool)

	Now    func() time.Time // nil: time.Now
	BootID func() string    // returns the running kernel's boot id; "": unknown. nil: read /proc
	Random io.Reader        // for unique names; nil: crypto/rand

	// Schedule replaces the directory's goroutines, so that a simulation decides when each step
	// happens. It is called with each log that needs a sync ([storage.Config]), and only
	// [Disk.RunMaintenance] does the background work. With one opener and one syncer, nothing in
	// this package starts a goroutine then. Nil means that the directory has its own goroutines.
	Schedule func(*storage.Log)

	Duties *background.TaskStatuses // gets the results of the background work; may be nil
}

func (o Options) withDefaults() Options {
	o.FS = cmp.Or(o.FS, vfs.OS)
	o.Syncers = cmp.Or(o.Syncers, 32)
	o.Openers = cmp.Or(o.Openers, 4*runtime.GOMAXPROCS(0))
	o.OpenFiles = cmp.Or(o.OpenFiles, segment.DefaultOpenFiles)
	intervals := Intervals{o.CheckpointInterval, o.RetentionInterval, o.ProducersInterval}.withDefaults()
	o.CheckpointInterval, o.RetentionInterval, o.ProducersInterval = intervals.Checkpoint, intervals.Retention, intervals.Producers
	o.CheckpointBytes = cmp.Or(o.CheckpointBytes, 512<<20)
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.BootID == nil {
		o.BootID = platform.BootID
	}
	if o.Random == nil {
		o.Random = rand.Reader
	}
	if o.LogOptions == nil {
		o.LogOptions = func(Replica) storage.Options { return storage.Options{} }
	}
	o.Dir = path.Clean(o.Dir)
	return o
}

func (o Options) validate() error {
	var errs []error
	for _, f := range []struct {
		name  string
		value int
	}{{"Syncers", o.Syncers}, {"Openers", o.Openers}} {
		if f.value < 1 {
			errs = append(errs, fmt.Errorf("%s (%d) must be positive", f.name, f.value))
		}
	}
	if o.Dir == "" || o.Dir == "." {
		errs = append(errs, errors.New("Dir must be given"))
	}
	return errors.Join(errs...)
}

// Report describes the state in which Open found the directory.
type Report struct {
	UUID  wire.UUID
	New   bool // the directory had no manifest
	Clean bool // the last shutdown was clean
	// Lossy means that unsynced records may be lost: the last shutdown was not clean, and since
	// then the machine was restarted, or the disk had failed. It stays true at every Open until
	// [Disk.ClearLossMarker] was called.
	Lossy     bool
	Restored  int64 // bytes that only the write-ahead log had, and that were copied into the logs
	WALDamage []wal.Damage
	// DamagedFiles are bookkeeping files of which a part was ignored. Records that were deleted shortly
	// before a crash may be back.
	DamagedFiles []string
	Replicas     map[wire.TopicIDPartition]storage.OpenReport
}
