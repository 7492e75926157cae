package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// ErrWrongTopic means that partition.metadata names another partition, or the id of another topic.
// That topic may have had the same name as the log's topic, and was then deleted.
var ErrWrongTopic = errors.New("directory belongs to another topic or partition")

// maxSmallFileBytes is the maximum size of the suspect file, cleanedFile and partition.metadata.
// These files have only a few lines. The limit is for a damaged file, which could otherwise fill
// the memory.
const maxSmallFileBytes = 64 << 20

// maxSnapshotFileBytes is enough for 7 million producers with five kept batches each. A larger
// snapshot is ignored. Tests change this limit.
var maxSnapshotFileBytes int64 = 1 << 30

// Open opens the log in its directory, or an empty log if there is no directory. After a crash it
// recovers the log. The package documentation says which records a recovery may cut off.
func Open(c Config, o Options) (*Log, OpenReport, error) {
	c, o = c.withDefaults(), o.withDefaults()
	var r OpenReport
	if err := o.validate(); err != nil {
		return nil, r, fmt.Errorf("options of %s: %w", c.Dir, err)
	}
	l := &Log{config: c, parentDir: path.Dir(c.Dir), minWriteback: minWritebackOf(c.Dir)}
	l.segmentDir = &segment.Dir{Path: c.Dir, FS: c.FS, Files: c.Files, FindAborted: func(s *segment.Segment) ([]segment.AbortedEntry, error) { return l.abortedIn(s, l.CleanedTo()) }}
	l.compacted.fs, l.compacted.dir, l.epochEnds = c.FS, c.Dir, l.EpochEndOffset
	l.isRemovalShared.Store(o.SharedRemoval && o.Compaction != nil)
	l.mu.options, l.mu.damagedAt, l.mu.checkpointSnapshot, l.mu.walEnd, l.mu.durableByDeletion = o, noOffset, noOffset, noOffset, noOffset
	l.mu.Lock()
	defer l.mu.Unlock()
	var client *wal.Client
	var err error
	// The client must be created before the files are read. Its creation voids the records that an
	// earlier replica of this partition has in the write-ahead log. Otherwise a recovery after a
	// crash would write these records into this log's files.
	if c.WAL != nil {
		client, err = c.WAL.Client(wire.TopicIDPartition{Topic: c.TopicID, Partition: c.Partition}, l.walDurable, l.syncFiles)
	}
	if err == nil {
		err = l.openLocked(&r)
	}
	l.wal = client
	if err != nil {
		l.dropFilesLocked()
		l.closeWALLocked()
		return nil, r, fmt.Errorf("open log %s: %w", c.Dir, err)
	}
	r.Suspect, l.mu.opened = l.Suspect(), true
	return l, r, nil
}

func (l *Log) openLocked(r *OpenReport) error {
	names, err := l.config.FS.List(l.config.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	} else if err == nil {
		l.mu.dirMade, l.mu.dirDurable = true, l.config.Kept.Started
	}
	if err != nil {
		return err
	}
	if names, err = l.completeSwap(names); err != nil {
		return err
	}
	if err := l.readDirectory(names); err != nil {
		return err
	}
	l.mu.namesAtOpen = names
	defer func() { l.mu.namesAtOpen = nil }()
	kept := &l.config.Kept
	start := kept.LogStart
	l.mu.savedStart = start
	segments := l.currentSegments()
	if len(segments) == 0 {
		l.end.Store(int64(start))
		return l.openEmptyLocked(start)
	}
	start = max(start, segments[0].Base)
	l.start.Store(int64(start))
	last := segments[len(segments)-1]
	if kept.Clean && l.endsAtLocked(last, kept.RecoveryPoint) {
		last.SetEnd(kept.RecoveryPoint)
		l.end.Store(int64(kept.RecoveryPoint))
		l.durable.Store(int64(kept.RecoveryPoint))
		err = l.openCleanLocked(kept.RecoveryPoint)
	} else {
		err = l.recoverLocked(r)
	}
	if err == nil && !l.compacted.isShared.Load() { // otherwise the log may be an incomplete copy
		err = l.compacted.lowerCleaned(l.End())
	}
	if err != nil {
		return err
	}
	if start > l.End() {
		return l.removeAllRecordsLocked(start)
	}
	n := 0
	for segments = l.currentSegments(); n+1 < len(segments) && segments[n+1].Base <= start; n++ {
	}
	if n > 0 {
		return l.dropOldestLocked(n, start)
	}
	l.epochs.cutStart(start)
	return nil
}

// endsAtLocked reports whether the records of s, the last segment, end at the offset `end`, which
// was stored when the log was closed. They end elsewhere if the files were replaced or cut while
// the node was stopped. The stored offset must not be used then: new records would get offsets that
// do not follow those in the file, and neither readers nor the next start would find them.
func (l *Log) endsAtLocked(s *logSegment, end wire.Offset) bool {
	size := s.Size()
	switch {
	case size == 0:
		return end == s.Base
	case end < s.Base:
		return false
	// If the log was damaged before it was closed, ReadEnd may fail, or miss batches that follow
	// the damage. So the stored end is trusted without it.
	case l.mu.damagedAt != noOffset:
		return true
	}
	next, err := s.ReadEnd()
	return err == nil && next == end // otherwise, recovery checks the segment
}

// openCleanLocked opens a log that was closed with [Log.Close]. The parameter end is the offset
// past its last record.
func (l *Log) openCleanLocked(end wire.Offset) error {
	lost, err := l.loadEpochs(end + 1) // the latest epoch may have no record yet, and then starts at end
	if err != nil {
		return err
	}
	if lost {
		if err := l.rebuildEpochs(end); err != nil {
			return err
		}
	}
	return l.reloadProducersLocked(end, end)
}

// openEmptyLocked opens a log without a segment, which starts and ends at the offset `start`. If
// the log had durable records at or above start, or has lost its directory, the replica becomes
// suspect.
func (l *Log) openEmptyLocked(start wire.Offset) error {
	l.start.Store(int64(start))
	l.durable.Store(int64(start))
	l.mu.lastSnapshot = start
	if l.mu.dirMade {
		// The process may have ended while it emptied the log, after the segments were removed and
		// before the snapshots were. These snapshots must not be applied to records that producers
		// write from now on. The first sync of a new segment makes the removal of the snapshots
		// durable.
		if err := l.removeSnapshots(); err != nil {
			return err
		}
		if err := l.compacted.lowerCleaned(start); err != nil {
			return err
		}
	}
	kept := &l.config.Kept
	if durableEnd := max(kept.RecoveryPoint, kept.Noted); durableEnd > start {
		return l.markSuspectLocked(fmt.Sprintf("no records are left, though they were durable up to offset %d", durableEnd))
	}
	if kept.Started && !l.mu.dirMade {
		return l.markSuspectLocked("the log's directory is missing")
	}
	return nil
}

// readDirectory removes files that an earlier process left over, and sets the log's segments with
// their sizes. It also reads the suspect file, and checks partition.metadata. The parameter names
// lists the files in the directory.
func (l *Log) readDirectory(names []string) error {
	var segments []*logSegment
	var indexFiles []string
	for _, name := range names {
		base, suffix, isSegmentFile := segment.ParseName(name)
		switch {
		case strings.HasSuffix(name, format.DeletedSuffix), strings.HasSuffix(name, ".tmp"), strings.HasSuffix(name, segment.CleanedSuffix):
			if err := removeIfExists(l.config.FS, l.config.Dir+"/"+name); err != nil {
				return err
			}
		case isSegmentFile && suffix == segment.LogSuffix:
			segments = append(segments, l.newSegment(base))
		case isSegmentFile && suffix != format.SnapshotSuffix:
			indexFiles = append(indexFiles, name)
		}
	}
	slices.SortFunc(segments, func(a, b *logSegment) int { return int(max(-1, min(1, a.Base-b.Base))) })
	for i, s := range segments {
		info, err := l.config.FS.Stat(s.Path + segment.LogSuffix)
		if err != nil {
			return err
		}
		if info.Size > math.MaxInt32 {
			return fmt.Errorf("%w: %s%s has %d bytes; a segment has at most %d", ErrCorrupt, s.Path, segment.LogSuffix, info.Size, math.MaxInt32)
		}
		s.SetSize(info.Size)
		l.bytes.Add(info.Size)
		if i < len(segments)-1 {
			s.SetEnd(segments[i+1].Base)
		}
	}
	l.setSegments(segments)
	// Index files whose .log file is missing are removed.
	for _, name := range indexFiles {
		base, _, _ := segment.ParseName(name)
		if i := findSegment(segments, base); i < 0 || segments[i].Base != base {
			if err := removeIfExists(l.config.FS, l.config.Dir+"/"+name); err != nil {
				return err
			}
		}
	}
	return l.readSmallFiles(names)
}

// readSmallFiles reads the suspect file and the compaction state, and checks whether
// partition.metadata names this partition. Each of the files may be missing.
func (l *Log) readSmallFiles(names []string) error {
	if slices.Contains(names, format.SuspectFile) {
		b, err := vfs.ReadFile(l.config.FS, l.config.Dir+"/"+format.SuspectFile, maxSmallFileBytes)
		if err != nil {
			return err
		}
		var reason string
		reason, l.mu.damagedAt = parseSuspicion(string(b))
		l.suspicion.Store(&reason)
	}
	if err := l.compacted.load(func(name string) bool { return slices.Contains(names, name) }); err != nil {
		return err
	}
	if slices.Contains(names, format.OwnerFile) {
		b, err := vfs.ReadFile(l.config.FS, l.config.Dir+"/"+format.OwnerFile, maxSmallFileBytes)
		if err != nil {
			return err
		}
		return l.checkOwner(b)
	}
	return nil
}

// checkOwner returns an error if partition.metadata says that the directory belongs to another
// topic or partition. There is one exception. If [Config.Listed] is set, the log directory has
// recorded that this log is in this directory. So the log's own files were here before, and the
// directories of two logs were swapped while the node was stopped. In that case all files here
// belong to the other log, and checkOwner marks this log as damaged, so that its records are
// fetched again from another replica.
func (l *Log) checkOwner(metadata []byte) error {
	id, partition := format.ParseOwner(metadata)
	own := l.config
	switch {
	case own.TopicID.IsZero(), (id.IsZero() || id == own.TopicID) && (partition < 0 || partition == own.Partition):
		return nil
	case own.Listed:
		return l.markDamagedLocked(own.Kept.LogStart, "the directory has the files of "+describeOwner(id, partition))
	}
	return fmt.Errorf("%w: it has the files of %s, not of %s", ErrWrongTopic, describeOwner(id, partition), describeOwner(own.TopicID, own.Partition))
}

// describeOwner names a partition for messages. The partition is -1 if partition.metadata, as
// written by Kafka, has only the topic's id.
func describeOwner(id wire.TopicID, partition wire.Partition) string {
	if partition < 0 {
		return fmt.Sprintf("a partition of topic %s", id)
	}
	return fmt.Sprintf("partition %d of topic %s", partition, id)
}

// readIfExists returns the content of a file, or nil if the file does not exist.
func readIfExists(fsys vfs.FS, name string) ([]byte, error) {
	b, err := vfs.ReadFile(fsys, name, 1<<30)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return b, err
}

// Owns reports whether partition.metadata says that the directory belongs to the partition `key`.
// If partition.metadata is missing, known is false, and owns is true.
func Owns(fsys vfs.FS, dir string, key wire.TopicIDPartition) (owns, known bool, err error) {
	b, err := readIfExists(fsys, dir+"/"+format.OwnerFile)
	if err != nil || b == nil {
		return err == nil, false, err
	}
	id, partition := format.ParseOwner(b)
	return id == key.Topic && (partition < 0 || partition == key.Partition), true, nil
}

// SegmentFile returns the name of the file with the records of the segment that starts at base.
func SegmentFile(dir string, base wire.Offset) string {
	return segment.Path(dir, base) + segment.LogSuffix
}

// writePartitionMetadata writes the file that names the owner of the directory. Kafka reads only
// the first two lines.
func (l *Log) writePartitionMetadata() error {
	if l.config.TopicID.IsZero() {
		return nil
	}
	b := format.EncodeOwner(l.config.TopicID, l.config.Partition)
	return vfs.WriteFile(l.config.FS, l.config.Dir+"/"+format.OwnerFile, b)
}

// markDamagedLocked marks the log as damaged from the offset `at` on, and the replica as suspect.
// The log then refuses appends until it is truncated to that offset, or below it. If the log is
// marked as damaged from a lower offset already, nothing changes.
func (l *Log) markDamagedLocked(at wire.Offset, reason string) error {
	if l.mu.damagedAt != noOffset && l.mu.damagedAt <= at {
		return nil
	}
	l.mu.damagedAt = at
	l.mu.damagedLate = l.mu.damagedLate || l.mu.opened
	if l.Suspect() == "" {
		l.suspicion.Store(&reason)
	}
	return l.writeSuspicionLocked()
}

// forgetDamageLocked removes the offset of the damage from the suspect file, because the damage is
// about to be cut off. The replica stays suspect.
//
// The offset is removed before the damage is cut off. In the opposite order, a crash between the
// two steps would leave a log that refuses appends for no reason. In this order, the next start
// after such a crash finds the damage again: a truncation lowers the recovery point first, and the
// next start verifies all records from the recovery point on. The offset is in the last line of the
// file, so its removal needs no free space. That matters on a full disk, where the cut may free
// some space.
func (l *Log) forgetDamageLocked() error {
	if l.mu.damagedAt == noOffset {
		return nil
	}
	f, err := l.config.FS.Open(l.config.Dir + "/" + format.SuspectFile)
	if err != nil {
		return err
	}
	err = f.Truncate(int64(len(l.Suspect()) + 1))
	if err == nil {
		err = f.Sync()
	}
	l.mu.damagedAt, l.mu.damagedLate = noOffset, false
	return errors.Join(err, f.Close())
}

// markSuspectLocked makes the replica suspect, durably. An earlier reason stays.
func (l *Log) markSuspectLocked(reason string) error {
	if l.Suspect() != "" {
		return nil
	}
	l.suspicion.Store(&reason)
	return l.writeSuspicionLocked()
}

// damagedFromPrefix begins the line of the suspect file that has the offset of the damage. The
// offset is stored because the next start may not read the damaged batch, and then would not find
// the damage.
const damagedFromPrefix = "damaged from offset "

func parseSuspicion(file string) (reason string, damagedAt wire.Offset) {
	reason, place, _ := strings.Cut(strings.TrimSpace(file), "\n"+damagedFromPrefix)
	if n, err := strconv.ParseInt(place, 10, 64); err == nil && n >= 0 {
		return reason, wire.Offset(n)
	}
	return cmp.Or(reason, "unknown reason"), noOffset
}

// writeSuspicionLocked writes the suspect file.
func (l *Log) writeSuspicionLocked() error {
	b := fmt.Appendln(nil, l.Suspect())
	if l.mu.damagedAt != noOffset {
		b = fmt.Appendf(b, "%s%d\n", damagedFromPrefix, l.mu.damagedAt)
	}
	if !l.mu.dirMade {
		if err := l.config.FS.Mkdir(l.config.Dir); err != nil {
			return err
		}
		l.mu.dirMade = true
		if err := l.config.FS.SyncDir(l.parentDir); err != nil {
			return err
		}
	}
	return vfs.WriteFile(l.config.FS, l.config.Dir+"/"+format.SuspectFile, b)
}

// loadEpochs reads the epochs that start below the offset `limit` from the leader-epoch-checkpoint
// file. The result lost means that the file is missing or damaged.
func (l *Log) loadEpochs(limit wire.Offset) (lost bool, err error) {
	b, err := readIfExists(l.config.FS, l.config.Dir+"/"+format.EpochsFile)
	if err != nil {
		return false, err
	}
	if b == nil || l.epochs.decode(b) != nil {
		return true, nil
	}
	l.epochs.cutEnd(limit)
	return false, nil
}

// snapshotOffsets returns the offsets of the producer snapshots in the log's directory, in
// ascending order.
func (l *Log) snapshotOffsets() ([]wire.Offset, error) {
	names := l.mu.namesAtOpen
	if names == nil {
		var err error
		if names, err = l.config.FS.List(l.config.Dir); err != nil {
			return nil, err
		}
	}
	var offsets []wire.Offset
	for _, name := range names {
		if o, suffix, ok := segment.ParseName(name); ok && suffix == format.SnapshotSuffix {
			offsets = append(offsets, o)
		}
	}
	return offsets, nil // ascending, since the names are sorted
}

// reloadProducersLocked restores the producers and the transactions as they were at the offset end.
// It loads the newest usable snapshot at or below end, and applies the batches from the snapshot to
// end. It removes the snapshots past end, and those that cannot be used.
//
// It also rebuilds the index of aborted transactions from the offset indexFrom on. If the snapshot
// is at a higher offset, it rebuilds the index only from the snapshot on. The index below a
// snapshot is complete, because it was made durable before the snapshot was written.
func (l *Log) reloadProducersLocked(end, indexFrom wire.Offset) error {
	l.mu.producers.reset()
	from := l.currentSegments()[0].Base
	offsets, err := l.snapshotOffsets()
	if err != nil {
		return err
	}
	now, expire := l.config.Now().UnixMilli(), l.mu.options.ProducerIDExpiration.Milliseconds()
	l.mu.lastSnapshot, l.mu.checkpointSnapshot = from, noOffset
	for _, o := range slices.Backward(offsets) {
		if o > end {
			if err := removeIfExists(l.config.FS, l.snapshotPath(o)); err != nil {
				return err
			}
			continue
		}
		b, err := vfs.ReadFile(l.config.FS, l.snapshotPath(o), maxSnapshotFileBytes)
		if err != nil && !errors.Is(err, vfs.ErrTooLarge) {
			return err
		}
		// A snapshot below the first segment is outdated. The producers may have written records
		// between the snapshot and the first segment, and these records were deleted.
		if err != nil || o < from || l.mu.producers.loadSnapshot(b, now, expire) != nil {
			l.mu.producers.reset()
			if err := removeIfExists(l.config.FS, l.snapshotPath(o)); err != nil {
				return err
			}
			continue
		}
		from, l.mu.lastSnapshot = o, o
		if i := findSegment(l.currentSegments(), o); i < 0 || l.currentSegments()[i].Base != o {
			l.mu.checkpointSnapshot = o
		}
		break
	}
	// Without a checksum, the cleaned offset counts only as far as a cleaning can have come. Open
	// transactions from before the active segment are in the snapshot at its start.
	l.mu.producers.settle(from, max(l.CommittedBelow(), min(l.CleanedTo(), l.activeLocked().Base)))
	l.transactions.restore(&l.mu.producers)
	indexFrom = max(indexFrom, from)
	for i, s := range l.currentSegments() {
		// The last segment's .txnindex file may have entries past the end of the log, if the
		// process was killed after a truncation.
		mayBeOutdated := i == len(l.currentSegments())-1 && slices.Contains(l.mu.namesAtOpen, path.Base(s.Path)+segment.TxnIndexSuffix)
		if indexFrom < end && s.End() > indexFrom || mayBeOutdated {
			if err := s.CutAborted(max(indexFrom, s.Base)); err != nil {
				return err
			}
		}
	}
	return l.replayLocked(from, end, indexFrom)
}

// replayLocked applies the batches of idempotent producers in [from, end) to the producers and the
// transactions. It also adds aborted transactions to their index, if their marker is at or past
// indexFrom.
func (l *Log) replayLocked(from, end, indexFrom wire.Offset) error {
	now, wasDamaged := l.config.Now().UnixMilli(), l.mu.damagedAt != noOffset
	isComplete, err := l.visitBatchesLocked(from, end, func(s *logSegment, h batch.Header) (err error) {
		for _, e := range replayBatch(&l.mu.producers, &l.transactions, &l.mu.staging, h, now) {
			if e.Last >= indexFrom {
				err = errors.Join(err, s.AddAborted(e))
			}
		}
		return err
	})
	if wasDamaged {
		return nil // the log refuses appends until it is cut, and the cut replays the batches again
	}
	if err == nil && !isComplete && l.mu.damagedAt == noOffset {
		// All records are deleted. A transaction whose marker was not read must not stay open.
		l.mu.producers.reset()
		l.transactions.reset()
	}
	return err
}

// visitBatchesLocked calls visit with each batch that has records in [from, end). At a damaged
// batch it stops, and marks the log as damaged, unless all records below end are deleted. It may be
// the first to find this damage, because recovery does not verify the records below the recovery
// point.
func (l *Log) visitBatchesLocked(from, end wire.Offset, visit func(*logSegment, batch.Header) error) (isComplete bool, _ error) {
	segments := l.currentSegments()
	if from >= end {
		return true, nil
	}
	for _, s := range segments[max(findSegment(segments, from), 0):] {
		sound, err := s.VisitBatches(from, end, func(h batch.Header, _ int64) error { return visit(s, h) })
		if errors.Is(err, ErrCorrupt) {
			at := max(sound.Offset, l.Start())
			if at >= end {
				return false, nil
			}
			return false, l.markDamagedLocked(at, fmt.Sprintf("damage at offset %d: %v", at, err))
		}
		if err != nil {
			return false, err
		}
	}
	return true, nil
}
