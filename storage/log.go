package storage

import (
	"errors"
	"fmt"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// These are the errors that callers distinguish.
var (
	// ErrClosed is returned by calls on a closed log. A log is closed by Close or by a disk error,
	// which [Log.Err] returns.
	ErrClosed = errors.New("log closed")
	// ErrCorrupt means that the content of a file is not what the log has written.
	ErrCorrupt = segment.ErrCorrupt
	// ErrDamaged is returned by an append to a log that is damaged below its recovery point. The
	// log must first be truncated to the damaged offset, or below it.
	ErrDamaged = errors.New("log corrupt below its recovery point")
)

// Log is the record log of one partition. Whenever mu is free,
//
//	start <= durable <= end
//
// holds. Only a truncation lowers one of these offsets.
//
// Locks are taken in this order: cleaning, syncing, mu, and then one of the leaf locks.
type Log struct {
	config     Config // never changes after Open
	parentDir  string
	segmentDir *segment.Dir // what the segments share, such as the path of their directory

	start observedInt64 // of the records in the files
	// missingFrom is the start of the log if the records from there to `start` are missing, and
	// otherwise noOffset. It changes under mu. A log with missing records has a segment, and no tier.
	missingFrom observedInt64
	hole        atomic.Pointer[offsetRange] // that was found and is not refilled yet; nil: none
	durable     atomic.Int64
	heldFrom    atomic.Int64 // see Hold
	// end is stored after readers can read the bytes below it.
	end   atomic.Int64
	bytes atomic.Int64 // of all segments

	// segments ascend by base offset. The last one is the active segment. A log without a file has
	// no segments. The slice is replaced, never changed.
	segments      atomic.Pointer[[]*logSegment]
	compacted     compactionState
	hasCompaction atomic.Bool // Options.Compaction is set, for goroutines that do not hold mu
	epochs        epochCache
	epochEnds     logcopy.EpochEnds // the method EpochEndOffset, made once since a method value allocates
	transactions  transactionTable
	fault         atomic.Pointer[faultBox]
	pin           atomic.Pointer[Pin]
	tier          observedPointer[Tier] // is stored before start rises to its end
	remote        atomic.Pointer[Remote]
	liveProducers atomic.Pointer[logcopy.LiveProducers] // is stored with mu held, and says nothing from end on

	changes changeSignal

	// Each of these parts says which lock guards its fields.
	syncer    syncer
	wal       walWriter
	snapshots snapshotFiles
	suspect   suspectMark

	// cleaning is held during a whole call of Clean.
	cleaning       sync.Mutex
	waitingRepairs atomic.Int32 // calls of Repair that wait for cleaning; a cleaning ends for them

	// syncing is held during a whole sync, so that a log has one fdatasync at a time. Truncations,
	// deletions of records, and Close hold it too, so that none of them runs during a sync.
	syncing sync.Mutex

	// mu is held during an append, also while the append writes to the file. A sync takes mu only
	// before and after the disk works: to find out what there is to do, and to note what was done.
	mu struct {
		sync.Mutex
		options        Options
		closed         bool
		appendsStopped bool   // StopAppends was called
		truncations    uint64 // how often records were cut off
		producers      producerTable
		staging        staging // what the present append changes in producers and transactions
		// writer appends to the active segment. It is open from an append until a sync has covered
		// all records. Then the file cache may close the file.
		writer segment.Writer

		dirMade bool // the directory exists
		// savedStart is the start offset that Config.Keeper has stored. savedStart may be below
		// start in a log with a tier, and if the disk was too full to store it.
		savedStart wire.Offset
		trash      []trash
		tierMark   TierMark // as Config.KeepTierMark has stored it
	}
}

// faultBox holds the error that closed a log for good.
type faultBox struct{ err error }

// trash is a file that is to be removed later.
type trash struct {
	name string
	due  time.Time
	log  *logSegment // the segment whose .log file it is; nil: it is another file
}

// OpenReport is what Open found and did.
type OpenReport struct {
	BytesRead int64  // record data that recovery read
	BytesCut  int64  // torn tail that recovery cut off
	Suspect   string // why the replica is suspect; empty: it is not suspect
}

// Options returns the current settings.
func (l *Log) Options() Options {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.options
}

// SetOptions changes the settings. They apply from the next append and the next Retain on. If
// Replicated is switched off, SetOptions requests a sync of the records that are not yet durable.
func (l *Log) SetOptions(o Options) error {
	o = o.withDefaults()
	if err := o.validate(); err != nil {
		return fmt.Errorf("options of %s: %w", l.config.Dir, err)
	}
	l.mu.Lock()
	previous := l.mu.options
	// Producers outlive their records, so an empty log may still have some to forget.
	isEmpty := l.Size() == 0 && len(l.mu.producers.states) == 0
	mustSync := previous.Replicated && !o.Replicated && l.syncer.dirty
	l.mu.options = o
	l.hasCompaction.Store(o.Compaction != nil)
	var err error
	if l.checkOpenLocked() == nil {
		err = l.Tiers().markLocked()
	}
	l.mu.Unlock()
	if l.config.OnRetention != nil && !isEmpty && (previous.RetentionAge != o.RetentionAge || previous.RetentionBytes != o.RetentionBytes || previous.KeepOld != o.KeepOld || previous.ProducerIDExpiration != o.ProducerIDExpiration) {
		l.config.OnRetention()
	}
	if mustSync {
		l.RequestSync()
	}
	return err
}

// Dir returns the partition's directory.
func (l *Log) Dir() string { return l.config.Dir }

// Start returns the first offset that was not deleted. The offsets below [Log.LocalStart] need
// [Tiers.ReadAny], or are [Log.Missing].
func (l *Log) Start() wire.Offset {
	if from := wire.Offset(l.missingFrom.Load()); from != noOffset {
		return from
	}
	local := l.LocalStart()
	if t := l.tier.Load(); t != nil {
		return t.Start
	}
	return local
}

// End returns the offset that the next record gets.
func (l *Log) End() wire.Offset { return wire.Offset(l.end.Load()) }

// Durable returns the offset below which all records survive a power cut.
func (l *Log) Durable() wire.Offset { return wire.Offset(l.durable.Load()) }

// Size returns the number of bytes of record data on disk.
func (l *Log) Size() int64 { return l.bytes.Load() }

// Err returns the error that closed the log for good, or nil.
func (l *Log) Err() error {
	if f := l.fault.Load(); f != nil {
		return f.err
	}
	return nil
}

// Suspect returns why the log may lack acknowledged records. A suspect replica must not be elected
// until its records were fetched again from another replica. Empty: the replica is not suspect.
// Suspect does not block.
func (l *Log) Suspect() string {
	if s := l.suspect.suspicion.Load(); s != nil {
		return *s
	}
	return ""
}

// ClearSuspect removes the mark of a suspect replica. It is called when this replica has all
// records that it must have: as a rule, because it has fetched them again from another replica, and
// is in sync again. It fails with [ErrDamaged] as long as the damage was not cut off.
func (l *Log) ClearSuspect() error {
	l.syncing.Lock() // the first sync writes partition.metadata, as this function does
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Suspect() == "" {
		return nil
	}
	if l.suspect.damagedAt != noOffset {
		return fmt.Errorf("clear suspicion of %s: %w", l.config.Dir, ErrDamaged)
	}
	if l.mu.dirMade {
		// The directory may have belonged to another partition (see checkOwner). The suspect file
		// is removed last: it must not be gone while partition.metadata still names the other
		// partition.
		err := l.writePartitionMetadata()
		// Open may have left the files of a tier that does not fit. One that is marked can still be regained.
		if err == nil && l.tier.Load() == nil && !l.mu.tierMark.IsSet {
			err = l.Tiers().removeFiles()
		}
		if err == nil {
			err = l.removeNames(format.SuspectFile)
		}
		if err != nil {
			return fmt.Errorf("clear suspicion: %w", err)
		}
	}
	l.suspect.suspicion.Store(nil)
	return nil
}

// MarkSuspect makes the replica suspect, durably, for a reason that the log's own files do not
// show. If the replica is suspect already, the earlier reason stays.
func (l *Log) MarkSuspect(reason string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.suspect.markSuspectLocked(reason); err != nil {
		return fmt.Errorf("mark %s as suspect: %w", l.config.Dir, err)
	}
	return nil
}

// DamagedLate reports whether damage was found after the log was opened. The [OpenReport] does not
// mention such damage.
func (l *Log) DamagedLate() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.suspect.damagedLate
}

// Intact returns the end of the undamaged part of the log: the first damaged offset, or End if no
// damage was found.
func (l *Log) Intact() wire.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.suspect.damagedAt != noOffset {
		return l.suspect.damagedAt
	}
	return l.End()
}

// Accept makes a suspect replica valid with the records that it has left. It is called when no
// other replica is better. It cuts the log at the first damage, and removes the mark of a suspect
// replica, so that this replica can lead the partition.
func (l *Log) Accept() error {
	// Truncate reads records below `to`, and may find damage among them too.
	for to := l.Intact(); to < l.End(); to = l.Intact() {
		if _, err := (Deleter{l, DeletedAsDamaged}).truncate(to); err != nil && l.Intact() >= to {
			return err
		}
	}
	return l.ClearSuspect()
}

// ActiveProducers returns the producers that the log knows, ordered by id.
func (l *Log) ActiveProducers() []Producer {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.producers.list()
}

// HasOpenTransaction reports whether the producer has an open transaction with that producer epoch
// in this partition.
func (l *Log) HasOpenTransaction(id wire.ProducerID, epoch wire.ProducerEpoch) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.mu.producers.states[id]
	return p != nil && p.transactionStart != noOffset && p.epoch == epoch
}

// HasLateTransaction reports whether the log has an open transaction to which nothing was written
// for the given time.
func (l *Log) HasLateTransaction(after time.Duration) bool {
	if l.transactions.unstableCount.Load() == 0 {
		return false
	}
	now, _ := l.config.agreedTime()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.mu.producers.states {
		if p.transactionStart != noOffset && now.Sub(time.UnixMilli(p.wroteAt)) > after {
			return true
		}
	}
	return false
}

// VerificationGuard proves that a transaction was verified with its coordinator. The zero guard
// proves nothing.
type VerificationGuard uint64

// StartVerification begins to verify a transaction. The caller passes the guard to the append once
// the coordinator has confirmed the transaction. If the transaction's marker is appended before the
// caller's batches, the guard becomes invalid. needed is false if the transaction is already open
// in this partition: the append then needs no guard. The parameter supportsEpochBump means that the
// client uses a new producer epoch for each transaction.
func (l *Log) StartVerification(id wire.ProducerID, epoch wire.ProducerEpoch, sequence wire.Sequence, supportsEpochBump bool) (guard VerificationGuard, needed bool) {
	now := l.config.stampMs()
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.mu.producers.states[id]; p != nil && p.transactionStart != noOffset && p.epoch == epoch {
		return 0, false
	}
	return l.mu.producers.startVerification(id, epoch, sequence, supportsEpochBump, now), true
}

// LastStableOffset returns the offset up to which read_committed consumers may read, for the given
// high watermark. No record below the last stable offset belongs to an open transaction, or to one
// whose marker is at or above the high watermark. If the first records of such a transaction were
// deleted, the last stable offset is the start of the log, as in Kafka.
func (l *Log) LastStableOffset(highWatermark wire.Offset) wire.Offset {
	return max(l.transactions.lastStable(highWatermark), min(l.Start(), highWatermark))
}

// LatestEpoch returns the latest known leader epoch, or wire.NoLeaderEpoch.
func (l *Log) LatestEpoch() wire.LeaderEpoch { return l.epochs.latest() }

// EpochEndOffset returns the offset at which the records of a leader epoch end. If the log does not
// know the epoch, it takes the next lower one that it knows. The first result is the epoch that it
// took. For example, epoch 3 starts at offset 0, epoch 5 starts at offset 100, and End is 200:
//
//	epoch 3 or 4    (3, 100)
//	epoch 5         (5, 200)
//	epoch 2         (2, 0): no known epoch is as low, so the result is the start of the first one
//	epoch 6 or -1   (-1, -1): the epoch is above all known ones, or is no epoch
func (l *Log) EpochEndOffset(epoch wire.LeaderEpoch) (wire.LeaderEpoch, wire.Offset) {
	return l.epochs.endOffset(epoch, l.End())
}

// AssignEpoch notes that the leader epoch starts at End.
func (l *Log) AssignEpoch(epoch wire.LeaderEpoch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.epochs.assign(epoch, l.End())
}

// checkOpenLocked returns an error if the log is closed.
func (l *Log) checkOpenLocked() error {
	if f := l.fault.Load(); f != nil {
		return fmt.Errorf("%w: %w", ErrClosed, f.err)
	}
	if l.mu.closed {
		return ErrClosed
	}
	return nil
}

// fail closes the log for good, and calls Config.OnFault if err is the first fault. It returns an
// error that wraps [ErrClosed] and err.
func (l *Log) fail(err error) error {
	if l.fault.CompareAndSwap(nil, &faultBox{err}) && l.config.OnFault != nil {
		l.config.OnFault(err)
	}
	return fmt.Errorf("%w: %w", ErrClosed, err)
}

// StopAppends makes the log refuse all further appends with [ErrClosed]. It is called before the
// log is closed.
func (l *Log) StopAppends() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.appendsStopped = true
}

// Close makes all records durable and closes the log. It also writes the files from which the next
// Open restores the state of the log without reading records. If Close succeeds, the next Open may
// be given a [Kept] with Clean set and RecoveryPoint = End. The caller makes sure that no read is
// running. A [Slice] may still be released after Close.
func (l *Log) Close() error {
	// A record that is appended after the checkpoint would be acknowledged, but missing after the
	// next start.
	l.StopAppends()
	_, err := l.Checkpoint()
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.closed {
		return ErrClosed
	}
	if err == nil {
		err = l.flushActiveIndexesLocked()
	}
	l.mu.closed = true
	l.dropFilesLocked()
	l.wal.closeWALLocked()
	if err != nil {
		return fmt.Errorf("close %s: %w", l.config.Dir, err)
	}
	return nil
}

// Abandon closes the log without making anything durable. It is called when the log's directory is
// about to be removed.
func (l *Log) Abandon() {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.closed = true
	l.dropFilesLocked()
	// A concurrent reader must not open the files again: they would keep their space on the disk.
	for _, s := range l.currentSegments() {
		s.RetireFiles()
	}
	l.wal.closeWALLocked()
}

// flushActiveIndexesLocked writes the active segment's indexes to disk, unless the log is damaged.
func (l *Log) flushActiveIndexesLocked() error {
	s := l.activeLocked()
	if s == nil || l.suspect.damagedAt != noOffset {
		return nil
	}
	return s.FinishIndexes()
}

// dropFilesLocked closes the log's files as soon as their last readers release them.
func (l *Log) dropFilesLocked() {
	l.mu.writer.Close()
	for _, s := range l.currentSegments() {
		s.DropFiles()
	}
}

// removeNames durably removes files of the log's directory. A missing file is no error.
func (l *Log) removeNames(names ...string) error {
	for _, name := range names {
		if err := removeIfExists(l.config.FS, l.config.Dir+"/"+name); err != nil {
			return err
		}
	}
	return l.config.FS.SyncDir(l.config.Dir)
}

func (c Config) withDefaults() Config {
	if c.FS == nil {
		c.FS = vfs.OS
	}
	if c.Files == nil {
		c.Files = segment.NewFileCache(c.FS, 0)
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Keeper == nil {
		c.Keeper = noCheckpointStore{}
	}
	c.Dir = path.Clean(c.Dir)
	return c
}

// noCheckpointStore is a [CheckpointStore] that stores nothing.
type noCheckpointStore struct{}

func (noCheckpointStore) Note(wire.Offset)          {}
func (noCheckpointStore) LowerTo(wire.Offset) error { return nil }
func (noCheckpointStore) Start(wire.Offset) error   { return nil }
func (noCheckpointStore) Begin() error              { return nil }
