package storage

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// Tier is the oldest part of a log, whose files are gone since a [Remote] has the records. It never changes.
type Tier struct {
	Start, End wire.Offset
	Place      []byte // tells the Remote where the records are
}

// Remote returns the log's tier, which ends at [Log.LocalStart], or nil if all records are in its files.
func (v Tiers) Remote() *Tier { return v.log.tier.Load() }

// Tiers moves the records of a log to its tier, and reads those of both. Any goroutine may call the methods.
type Tiers struct{ log *Log }

// Tiers returns the methods of the log that concern its tier.
func (l *Log) Tiers() Tiers { return Tiers{l} }

// LocalStart returns the first offset that the log's own files have.
func (l *Log) LocalStart() wire.Offset { return wire.Offset(l.start.Load()) }

// appendTier appends a tier, and the leader epochs that begin in it.
func appendTier(b []byte, t *Tier, epochs []wire.EpochStart) []byte {
	b = wire.AppendBytes(wire.AppendVarlong(wire.AppendVarlong(b, int64(t.Start)), int64(t.End)), t.Place, true)
	epochs = slices.DeleteFunc(epochs, func(e wire.EpochStart) bool { return e.Start >= t.End })
	b = wire.AppendArrayLength(b, len(epochs), true)
	for _, e := range epochs {
		b = wire.AppendVarlong(wire.AppendVarlong(b, int64(e.Epoch)), int64(e.Start))
	}
	return b
}

func readTier(r *wire.Reader) (t *Tier, epochs []wire.EpochStart) {
	t = &Tier{Start: wire.Offset(r.Varlong()), End: wire.Offset(r.Varlong()), Place: slices.Clone(r.Bytes(true))}
	for n := r.ArrayLength(true, false, 2); n > 0 && r.Err() == nil; n-- {
		epochs = append(epochs, wire.EpochStart{Epoch: wire.LeaderEpoch(r.Varlong()), Start: wire.Offset(r.Varlong())})
	}
	if t.Start < 0 || t.End <= t.Start {
		r.Fail("a tier from offset %d to %d", t.Start, t.End)
	}
	return t, epochs
}

func withChecksum(b []byte) []byte { return wire.AppendInt32(b, int32(crc32.Checksum(b, castagnoli))) }

// checkedReader returns a reader of what was passed to withChecksum. It has failed if the checksum is wrong.
func checkedReader(b []byte) wire.Reader {
	body := b[:max(0, len(b)-4)]
	r := wire.NewReader(body)
	if !slices.Equal(b, withChecksum(slices.Clone(body))) {
		r.Fail("the checksum is wrong")
	}
	return r
}

// ParseTier returns the tier in the content of [format.TierFile]. The error wraps [ErrCorrupt].
func ParseTier(b []byte) (*Tier, []wire.EpochStart, error) {
	r := checkedReader(b)
	t, epochs := readTier(&r)
	if err := r.Err(); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return t, epochs, nil
}

// tierFiles have the same content. They are written and removed in this order, so the last one that is valid counts.
var tierFiles = []string{format.TierCopyFile, format.TierFile}

func (v Tiers) writeTier(t *Tier, epochs []wire.EpochStart) error {
	b := withChecksum(appendTier(nil, t, epochs))
	for _, name := range tierFiles {
		if err := vfs.WriteFile(v.log.config.FS, v.log.config.Dir+"/"+name, b); err != nil {
			return err
		}
	}
	return nil
}

// removeFiles removes the mark and the files of a tier, durably. Without them it does not sync.
func (v Tiers) removeFiles() error {
	if err := v.keepMarkLocked(TierMark{}); err != nil {
		return err
	}
	for _, name := range tierFiles {
		err := v.log.config.FS.Remove(v.log.config.Dir + "/" + name)
		if err == nil {
			err = v.log.config.FS.SyncDir(v.log.config.Dir)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// removeTierLocked deletes the tier's records, durably. It does nothing for a log without a tier.
func (v Tiers) removeTierLocked() error {
	l := v.log
	if l.tier.Load() == nil {
		return nil
	}
	if err := l.Tiers().removeFiles(); err != nil {
		return err
	}
	l.tier.Store(nil)
	l.epochs.cutStart(l.LocalStart())
	if l.config.OnRetention != nil {
		l.config.OnRetention()
	}
	return nil
}

// trimTierLocked deletes the tier's records below an offset, durably.
func (v Tiers) trimTierLocked(start wire.Offset) error {
	l := v.log
	switch t := l.tier.Load(); {
	case t == nil || start <= t.Start:
		return nil
	case start >= t.End:
		return v.removeTierLocked()
	default:
		t = &Tier{start, t.End, t.Place}
		if err := v.writeTier(t, l.epochs.appendFrom(nil, start)); err != nil {
			return err
		}
		err := v.setLocked(t)
		l.epochs.cutStart(start)
		return err
	}
}

// loadTier reads the tier's files, before the segments are opened.
func (p *opener) loadTier() error {
	l, found, valid := p.log, 0, 0
	for _, name := range tierFiles {
		if !slices.Contains(p.names, name) {
			continue
		}
		b, err := vfs.ReadFile(l.config.FS, l.config.Dir+"/"+name, maxSmallFileBytes)
		if found++; err != nil {
			return err
		}
		if t, epochs, err := ParseTier(b); err == nil {
			p.tier, p.tierEpochs, valid = t, epochs, valid+1
		}
	}
	switch {
	case found > 0 && valid == 0:
		return l.suspect.markSuspectLocked(fmt.Sprintf("the files %s are corrupt, so the records in the bucket are unknown", strings.Join(tierFiles, " and ")))
	case found == 0 && p.kept.Tier.IsSet:
		return l.suspect.markSuspectLocked(fmt.Sprintf("the files %s are missing, so the records in the bucket are unknown", strings.Join(tierFiles, " and ")))
	case valid == 1:
		return ignoreFull(l.Tiers().writeTier(p.tier, slices.Clone(p.tierEpochs)))
	}
	return nil
}

// keepsTier reports whether the tier's files still count for a log whose segments begin at an offset. They are written
// before that rises to the tier's end.
func (p *opener) keepsTier(local wire.Offset) bool {
	return p.tier != nil && local > p.tier.Start && local <= p.tier.End
}

// adoptTier gives the open log the tier of its file.
func (p *opener) adoptTier() error {
	l, local := p.log, p.log.LocalStart()
	switch {
	case p.tier == nil:
		return nil
	case p.keepsTier(local):
		l.tier.Store(&Tier{p.tier.Start, local, p.tier.Place})
		l.epochs.prepend(p.tierEpochs, local)
		l.epochs.cutStart(p.tier.Start)
		return nil
	case local > p.tier.End && (p.kept.Tier.IsSet || p.kept.LogStart <= p.tier.End):
		// A deletion would have cleared the mark first.
		return l.suspect.markSuspectLocked(fmt.Sprintf("the bucket has the records up to offset %d, and the files begin at %d", p.tier.End, local))
	}
	return l.Tiers().removeFiles()
}

// LocalRetention says which segments of a tiered log are wanted on disk. A negative value is no limit.
type LocalRetention struct {
	Age   time.Duration
	Bytes int64
}

// Surplus returns the ends of the oldest segments that a retention does not want, in ascending order. With atLeastOne, it
// includes the oldest sealed segment.
func (v Tiers) Surplus(r LocalRetention, atLeastOne bool) (ends []wire.Offset, _ error) {
	l := v.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpenLocked(); err != nil {
		return nil, err
	}
	segments, size := l.currentSegments(), l.Size()
	// A trim to the end leaves the active segment. No tier can end with it, so it goes with the next one.
	if len(segments) > 0 && segments[0].End() <= l.Start() {
		size -= segments[0].Size()
		segments = segments[1:]
	}
	for i, s := range segments {
		isDue, err := l.mustDeleteLocked(&Options{RetentionAge: r.Age, RetentionBytes: r.Bytes}, s, size, v.localTime)
		if err != nil || !isDue && (!atLeastOne || i > 0 || len(segments) == 1) {
			return ends, err
		}
		if size -= s.Size(); i+1 < len(segments) {
			ends = append(ends, segments[i+1].Base)
		} else {
			ends = append(ends, l.End())
		}
	}
	return ends, nil
}

// localTime returns the time from which local retention counts the age of a segment. One timestamp in
// the future must not keep all later files on the disk, and no record is lost if a file goes early.
func (v Tiers) localTime(s *logSegment) (time.Time, error) {
	newest, err := v.log.newestTime(s)
	now, _ := v.log.config.agreedTime()
	if err != nil || !newest.After(now) {
		return newest, err
	}
	// The time of the append is ahead too if the node had guessed the time. A small error then keeps
	// the file a little longer, and a large one lets it go at once.
	appended, err := v.log.appendTime(s)
	return now.Add(-now.Sub(appended).Abs()), err
}

// ErrLogChanged means that a log is not as the caller of [Tiers.MoveToTier] has seen it.
var ErrLogChanged = errors.New("the log has changed meanwhile")

// MoveToTier deletes the segments below a position, since a place has all records from the offset from up to there. The
// position is the end of a segment, or LocalStart to replace the place alone.
func (v Tiers) MoveToTier(from wire.Offset, to logcopy.Position, place []byte) error {
	l := v.log
	l.syncing.Lock() // as in SetLogStart
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpenLocked(); err != nil {
		return err
	}
	segments := l.currentSegments()
	n := slices.IndexFunc(segments, func(s *logSegment) bool { return s.Base == to.Offset })
	if n < 0 && to.Offset == l.End() {
		n = len(segments)
	}
	if n < 0 || from > l.Start() || to.Offset <= l.Start() || to.Offset < l.LocalStart() || l.EpochAt(to.Offset-1) != to.LastEpoch || l.Suspect() != "" {
		return ErrLogChanged
	}
	t := &Tier{l.Start(), to.Offset, place}
	var err error
	if l.tier.Load() == nil { // the files must not begin below the tier after a crash
		err = l.saveStartLocked(t.Start)
	}
	if err == nil {
		err = v.makeDirDurableLocked()
	}
	if err == nil {
		err = v.writeTier(t, l.epochs.appendFrom(nil, t.Start))
	}
	if err != nil {
		return fmt.Errorf("move records of %s to the tier: %w", l.config.Dir, err)
	}
	if n > 0 {
		if n == len(segments) { // as in Retain
			err = l.config.Keeper.LowerTo(to.Offset)
		}
		if err == nil {
			err = l.saveProducersLocked(n) // the next start may find only the later files
		}
		if err == nil {
			err = l.saveStartLocked(to.Offset)
		}
		if err != nil {
			return l.fail(fmt.Errorf("move records of %s to the tier: %w", l.config.Dir, err))
		}
		if n == len(segments) {
			l.mu.writer.Close()
		}
	}
	if err := v.setLocked(t); err != nil {
		return err
	}
	local := l.LocalStart()
	if err := l.dropOldestLocked(n, to.Offset); err != nil {
		return err
	}
	Deleter{l, DeletedFromLocalFiles}.report(local, to.Offset)
	for i := range l.mu.trash { // nothing is deleted, so no operator needs the delay
		l.mu.trash[i].due = l.config.Now()
	}
	return nil
}

// makeDirDurableLocked does for the directory what the first sync does. The caller holds syncing.
func (v Tiers) makeDirDurableLocked() error {
	l := v.log
	if l.syncer.dirDurable {
		return nil
	}
	if err := l.config.FS.Mkdir(l.config.Dir); err != nil {
		return err
	}
	l.mu.dirMade = true
	if err := errors.Join(l.writePartitionMetadata(), l.config.FS.SyncDir(l.config.Dir), l.config.FS.SyncDir(l.parentDir)); err != nil {
		return err
	}
	if err := l.config.Keeper.Begin(); err != nil {
		return err
	}
	l.syncer.dirDurable = true
	l.syncer.isNew.Store(false)
	return nil
}

// AbortedEntries returns the aborted transactions that have records in [from, upTo), and their marker in the log's files.
func (v Tiers) AbortedEntries(from, upTo wire.Offset) (list []format.AbortedEntry, _ error) {
	l := v.log
	segments := l.currentSegments()
	for _, s := range segments[max(findSegment(segments, from), 0):] {
		entries, err := s.AbortedEntries()
		if err != nil {
			return nil, fmt.Errorf("aborted transactions of %s: %w", l.config.Dir, err)
		}
		first, _ := slices.BinarySearchFunc(entries, from, func(e format.AbortedEntry, o wire.Offset) int { return int(max(-1, min(1, e.Last-o))) })
		for _, e := range entries[first:] {
			if e.First < upTo {
				list = append(list, e)
			}
			if e.LastStable >= upTo {
				return list, nil
			}
		}
	}
	return list, nil
}

// prepend adds the epochs that begin below an offset, from which on the cache knows them.
func (c *epochCache) prepend(earlier []wire.EpochStart, known wire.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var entries []epochStart
	last := wire.LeaderEpoch(math.MinInt32)
	for _, e := range earlier {
		if e.Start < known {
			entries, last = append(entries, epochStart{e.Epoch, e.Start}), e.Epoch
		}
	}
	for _, e := range c.mu.entries {
		if e.epoch > last {
			entries = append(entries, e)
		}
	}
	c.mu.entries, c.mu.changed = entries, true
}

// tierEnd returns the end of the tier, or 0 if there is none.
func (v Tiers) tierEnd() wire.Offset {
	l := v.log
	if t := l.tier.Load(); t != nil {
		return t.End
	}
	return 0
}
