package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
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
	if err := o.validate(); err != nil {
		return nil, OpenReport{}, fmt.Errorf("options of %s: %w", c.Dir, err)
	}
	l := &Log{config: c, parentDir: path.Dir(c.Dir)}
	l.syncer.log = l
	l.wal = walWriter{log: l, minWriteback: minWritebackOf(c.Dir), walEnd: noOffset, durableByDeletion: noOffset}
	l.snapshots = snapshotFiles{fs: c.FS, dir: c.Dir, checkpoint: noOffset}
	l.suspect = suspectMark{log: l, damagedAt: noOffset}
	l.segmentDir = &segment.Dir{Path: c.Dir, FS: c.FS, Files: c.Files, FindAborted: func(s *segment.Segment) ([]format.AbortedEntry, error) { return l.abortedIn(s, l.CleanedTo()) }}
	l.compacted.fs, l.compacted.dir, l.epochEnds = c.FS, c.Dir, l.EpochEndOffset
	l.observe()
	l.missingFrom.Store(int64(noOffset))
	l.hasCompaction.Store(o.Compaction != nil)
	l.mu.options = o
	l.mu.tierMark = c.Kept.Tier
	l.mu.Lock()
	defer l.mu.Unlock()
	p := opener{log: l, kept: &l.config.Kept}
	var client *wal.Client
	var err error
	// The client must be created before the files are read. Its creation voids the records that an
	// earlier replica of this partition has in the write-ahead log. Otherwise a recovery after a
	// crash would write these records into this log's files.
	if c.WAL != nil {
		client, err = c.WAL.Client(wire.TopicIDPartition{Topic: c.TopicID, Partition: c.Partition}, l.wal.walDurable, l.syncer.syncFiles)
	}
	if err == nil {
		err = p.openLocked()
	}
	if err == nil {
		err = p.adoptTier()
	}
	if err == nil {
		err = p.checkStartLocked()
	}
	l.wal.client = client
	if err != nil {
		l.dropFilesLocked()
		l.wal.closeWALLocked()
		return nil, p.report, fmt.Errorf("open log %s: %w", c.Dir, err)
	}
	p.report.Suspect, l.suspect.opened = l.Suspect(), true
	return l, p.report, nil
}

// opener is the state of one call of Open. It has no lock: only the goroutine that runs Open uses
// it, and that goroutine holds Log.mu all the time.
type opener struct {
	log  *Log
	kept *Kept // what the keeper has stored about the log
	// names lists the files in the directory, as they were after completeSwap. The directory is not
	// listed again, so a file that Open has removed since then is still in the list.
	names  []string
	report OpenReport
	// These are the content of the tier's file. The log gets them last.
	tier       *Tier
	tierEpochs []wire.EpochStart
	// storedEpochs has all rows of the file of the epochs. Past the recovery point they may be
	// outdated, so they only say where in a gap the epoch of a batch starts.
	storedEpochs []wire.EpochStart
}

func (p *opener) openLocked() error {
	l := p.log
	names, err := l.config.FS.List(l.config.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	} else if err == nil {
		l.mu.dirMade, l.syncer.dirDurable = true, p.kept.Started
	}
	if err != nil {
		return err
	}
	if p.names, err = p.completeSwap(names); err != nil {
		return err
	}
	if err := p.readDirectory(); err != nil {
		return err
	}
	if err := p.loadTier(); err != nil {
		return err
	}
	kept := p.kept
	start := kept.LogStart
	l.mu.savedStart = start
	segments := l.currentSegments()
	if len(segments) == 0 {
		if p.tier != nil { // the keeper may have lost its start, or not have stored it yet
			start = max(start, p.tier.End)
		}
		l.end.Store(int64(start))
		return p.openEmptyLocked(start)
	}
	start = max(start, segments[0].Base)
	l.start.Store(int64(start))
	last := segments[len(segments)-1]
	if kept.Clean && p.endsAtLocked(last, kept.RecoveryPoint) {
		last.SetEnd(kept.RecoveryPoint)
		l.end.Store(int64(kept.RecoveryPoint))
		l.durable.Store(int64(kept.RecoveryPoint))
		err = p.openCleanLocked(kept.RecoveryPoint)
	} else {
		err = (&recovery{opener: p, point: kept.RecoveryPoint}).recoverLocked()
	}
	if err == nil && !l.compacted.isShared.Load() { // otherwise the log may be an incomplete copy
		err = l.compacted.lowerCleaned(l.End())
	}
	if err != nil {
		return err
	}
	if p.beginsWithGapLocked() {
		start = kept.LogStart
		l.start.Store(int64(start))
	}
	if start > l.End() {
		return l.removeAllRecordsLocked(start, p.names)
	}
	n := 0
	for segments = l.currentSegments(); n+1 < len(segments) && segments[n+1].Base <= start; n++ {
	}
	if n > 0 {
		return l.dropOldestLocked(n, start)
	}
	if p.hasLostStartLocked() {
		l.missingFrom.Store(int64(l.mu.savedStart))
	}
	l.epochs.cutStart(l.Start()) // the epochs of missing records still show where a follower diverges
	return nil
}

// endsAtLocked reports whether the records of s, the last segment, end at the offset `end`, which
// was stored when the log was closed. They end elsewhere if the files were replaced or cut while
// the node was stopped. The stored offset must not be used then: new records would get offsets that
// do not follow those in the file, and neither readers nor the next start would find them.
func (p *opener) endsAtLocked(s *logSegment, end wire.Offset) bool {
	size := s.Size()
	switch {
	case size == 0:
		return end == s.Base
	case end < s.Base:
		return false
	// If the log was damaged before it was closed, ReadEnd may fail, or miss batches that follow
	// the damage. So the stored end is trusted without it.
	case p.log.suspect.damagedAt != noOffset:
		return true
	}
	next, err := s.ReadEnd()
	return err == nil && next == end // otherwise, recovery checks the segment
}

// openCleanLocked opens a log that was closed with [Log.Close]. The parameter end is the offset
// past its last record.
func (p *opener) openCleanLocked(end wire.Offset) error {
	lost, err := p.loadEpochs(end + 1) // the latest epoch may have no record yet, and then starts at end
	if err != nil {
		return err
	}
	if lost {
		if err := p.rebuildEpochs(end); err != nil {
			return err
		}
	}
	return p.log.reloadProducersLocked(end, end, p.names)
}

// openEmptyLocked opens a log without a segment, which starts and ends at the offset `start`. If
// the log had durable records at or above start, or has lost its directory, the replica becomes
// suspect.
func (p *opener) openEmptyLocked(start wire.Offset) error {
	l := p.log
	l.start.Store(int64(start))
	l.durable.Store(int64(start))
	l.snapshots.last = start
	if p.keepsTier(start) {
		if err := p.keepProducersLocked(start); err != nil {
			return err
		}
	} else if l.mu.dirMade {
		// The process may have ended while it emptied the log, after the segments were removed and
		// before the snapshots were. These snapshots must not be applied to records that producers
		// write from now on. The first sync of a new segment makes the removal of the snapshots
		// durable.
		if err := l.snapshots.removeAll(p.names); err != nil {
			return err
		}
		if err := l.compacted.lowerCleaned(start); err != nil {
			return err
		}
	}
	kept := p.kept
	if durableEnd := max(kept.RecoveryPoint, kept.Noted); durableEnd > start {
		return l.suspect.markSuspectLocked(fmt.Sprintf("no records are left, though they were durable up to offset %d", durableEnd))
	}
	if kept.Started && !l.mu.dirMade {
		return l.suspect.markSuspectLocked("the log's directory is missing")
	}
	return nil
}

// readDirectory removes files that an earlier process left over, and sets the log's segments with
// their sizes. It also reads the suspect file, and checks partition.metadata.
func (p *opener) readDirectory() error {
	l := p.log
	var segments []*logSegment
	var indexFiles []string
	for _, name := range p.names {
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
	return p.readSmallFiles()
}

// readSmallFiles reads the suspect file and the compaction state, and checks whether
// partition.metadata names this partition. Each of the files may be missing.
func (p *opener) readSmallFiles() error {
	l := p.log
	if slices.Contains(p.names, format.SuspectFile) {
		b, err := vfs.ReadFile(l.config.FS, l.config.Dir+"/"+format.SuspectFile, maxSmallFileBytes)
		if err != nil {
			return err
		}
		var reason string
		reason, l.suspect.damagedAt = format.ParseSuspect(b)
		l.suspect.suspicion.Store(&reason)
	}
	if err := l.compacted.load(func(name string) bool { return slices.Contains(p.names, name) }); err != nil {
		return err
	}
	if slices.Contains(p.names, format.OwnerFile) {
		b, err := vfs.ReadFile(l.config.FS, l.config.Dir+"/"+format.OwnerFile, maxSmallFileBytes)
		if err != nil {
			return err
		}
		return p.checkOwner(b)
	}
	return nil
}

// checkOwner returns an error if partition.metadata says that the directory belongs to another
// topic or partition. There is one exception. If [Config.Listed] is set, the log directory has
// recorded that this log is in this directory. So the log's own files were here before, and the
// directories of two logs were swapped while the node was stopped. In that case all files here
// belong to the other log, and checkOwner marks this log as damaged, so that its records are
// fetched again from another replica.
func (p *opener) checkOwner(metadata []byte) error {
	id, partition := format.ParseOwner(metadata)
	own := p.log.config
	switch {
	case own.TopicID.IsZero(), (id.IsZero() || id == own.TopicID) && (partition < 0 || partition == own.Partition):
		return nil
	case own.Listed:
		return p.log.suspect.markDamagedLocked(own.Kept.LogStart, "the directory has the files of "+describeOwner(id, partition))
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

// loadEpochs reads the epochs that start below the offset `limit` from the leader-epoch-checkpoint
// file. The result lost means that the file is missing or damaged.
func (p *opener) loadEpochs(limit wire.Offset) (lost bool, err error) {
	l := p.log
	b, err := readIfExists(l.config.FS, l.config.Dir+"/"+format.EpochsFile)
	if err != nil {
		return false, err
	}
	if b == nil || l.epochs.decode(b) != nil {
		return true, nil
	}
	if !format.HasCheckpointSum(b) {
		l.epochs.markChanged() // an idle log might never write the file again
	}
	p.storedEpochs = l.epochs.appendFrom(nil, 0)
	l.epochs.cutEnd(limit)
	return false, nil
}

// rebuildEpochs rebuilds the epochs of the records below the offset `limit` from all
// batches, after the file with the epochs was lost.
func (p *opener) rebuildEpochs(limit wire.Offset) error {
	l := p.log
	next := l.currentSegments()[0].Base
	_, err := l.visitBatchesLocked(next, limit, func(_ *logSegment, h batch.Header) error {
		l.epochs.assignBatch(h.LeaderEpoch(), next, h.BaseOffset(), nil)
		next = h.NextOffset()
		return nil
	})
	return err
}
