package inspect

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Repaired is what a repair has done in a partition, or in the files of the log directory.
type Repaired struct {
	Partition string // name of the partition's directory; "": the log directory itself
	// Kept is the directory with the files as they were before the repair. The node ignores it. For
	// the files of Kafka's log directory itself, Kept is a pattern that matches the old files.
	Kept string
	// IsSuspect means that the replica has lost records, so that the controller prefers the
	// replicas of other brokers. If no other broker has a replica, an operator must elect this one.
	IsSuspect bool
}

// ErrDamageLeft means that a check after the repair has found damage again.
var ErrDamageLeft = errors.New("there is still corruption")

// spareBytes is how many bytes must stay free on the disk after a repair.
const spareBytes = 1 << 20

// Run carries out plans. If cut is set, logs are cut at their first gap, and otherwise all valid
// records are kept. It calls the function done after each plan. Plans with a refusal are left out.
//
// At the end it checks the repaired files. If there is still damage, the error wraps
// [ErrDamageLeft].
func (r *Repair) Run(plans []*Plan, cut bool, done func(Repaired)) error {
	plans = slices.DeleteFunc(slices.Clone(plans), func(p *Plan) bool { return p.Refusal != "" })
	if err := r.checkRoom(plans); err != nil {
		return err
	}
	if len(plans) == 0 {
		return nil
	}
	runAll := func(isWanted func(*Plan) bool) error {
		for _, p := range plans {
			if !isWanted(p) {
				continue
			}
			repaired, err := r.run(p, cut)
			if err != nil {
				return fmt.Errorf("repair %s: %w", path.Base(r.pathOf(p)), err)
			}
			done(repaired)
		}
		return nil
	}
	if err := runAll(func(p *Plan) bool { return p.Partition == "" }); err != nil {
		return err
	}
	// The write-ahead log can only be applied if it is known which replicas there are.
	rebuildsManifest := slices.ContainsFunc(plans, (*Plan).RebuildsManifest)
	if d := r.source.directory; d.stop == stopKilled && !d.isKafka && !rebuildsManifest {
		if err := r.restore(); err != nil {
			return fmt.Errorf("restore from the write-ahead log: %w", err)
		}
	}
	if err := runAll(func(p *Plan) bool { return p.Partition != "" }); err != nil {
		return err
	}
	var partitions []string
	for _, p := range plans {
		if p.Partition != "" {
			partitions = append(partitions, p.Partition)
		}
	}
	return r.checkAgain(partitions, rebuildsManifest)
}

// pathOf returns the path of the directory that a plan is about.
func (r *Repair) pathOf(p *Plan) string {
	if p.Partition == "" {
		return r.source.directory.path
	}
	return r.source.partitionPath(p.Partition)
}

// checkRoom returns an error if the disk has no room for the new files.
func (r *Repair) checkRoom(plans []*Plan) error {
	need := int64(spareBytes)
	for _, p := range plans {
		if p.futureLog != nil {
			need += p.futureLog.newBytes() + r.indexBytes(p)
		}
	}
	free, err := r.freeBytes(r.source.directory.path)
	if err != nil {
		return fmt.Errorf("find out how much free space the disk has: %w", err)
	}
	if free < need {
		return fmt.Errorf("the repair needs %d bytes on the disk, and %d are free: free some space, or repair fewer partitions at once. Nothing was changed", need, free)
	}
	return nil
}

// indexBytes returns the size of a partition's index files. The repair keeps copies of them.
func (r *Repair) indexBytes(p *Plan) (total int64) {
	dir := r.pathOf(p)
	names, _ := r.fsys.List(dir) // if that fails, the repair fails before it changes anything
	for _, name := range names {
		if info, err := r.fsys.Stat(dir + "/" + name); err == nil && slices.Contains([]string{indexSuffix, timeIndexSuffix, txnIndexSuffix}, path.Ext(name)) {
			total += info.Size
		}
	}
	return total
}

// checkAgain checks the log directory, and the partitions in the list. If the list is empty, it
// checks no partition, or every partition if the parameter `all` is true.
func (r *Repair) checkAgain(partitions []string, all bool) error {
	d, err := openDirectory(r.fsys, r.source.directory.path)
	if err != nil {
		return err
	}
	r.source.directory = d
	findings := d.findings
	if all || len(partitions) > 0 {
		_, err = r.source.Check(CheckOptions{Partitions: partitions, Found: func(f Finding) { findings = append(findings, f) }})
	}
	i := slices.IndexFunc(findings, func(f Finding) bool { return f.Kind.IsDamage() })
	if err == nil && i >= 0 {
		err = fmt.Errorf("%w: %s: %s. Run the command again", ErrDamageLeft, findings[i].File, findings[i].Detail)
	}
	return err
}

func (r *Repair) run(p *Plan, cut bool) (Repaired, error) {
	if p.Partition == "" {
		return r.repairDirectory(p)
	}
	w := &dirRepair{Repair: r, plan: p, dir: r.pathOf(p)}
	err := r.fsys.Mkdir(w.dir) // it may be missing
	if err == nil {
		err = r.fsys.SyncDir(r.source.directory.path)
	}
	if err == nil {
		err = w.createAsideDir(p.Partition)
	}
	if err != nil {
		return Repaired{}, err
	}
	if p.CompletesCompaction() {
		err = w.completeSwap()
	} else {
		err = w.run(cut)
	}
	return Repaired{p.Partition, w.asideDir, w.isSuspect}, err
}

// asideName returns an unused name for a directory that the node ignores. The directory gets the
// old files of a partition, or those of the log directory.
func (r *Repair) asideName(name string) string {
	dir, suffix := r.source.directory.path, r.asideSuffix()
	if r.source.directory.isKafka {
		return kafkaAsideName(dir, name, suffix)
	}
	return dir + "/" + name[:min(len(name), 255-len(suffix))] + suffix
}

func (r *Repair) asideSuffix() string {
	var unique [16]byte
	_, _ = io.ReadFull(r.random, unique[:]) // never fails
	return "." + hex.EncodeToString(unique[:]) + "-aside"
}

// dirRepair is the repair of one partition. For the files of the log directory itself,
// repairDirectory uses it too, but only to keep the old files.
type dirRepair struct {
	*Repair
	plan      *Plan
	dir       string // path of the partition's directory, or of the log directory
	asideDir  string // path of the directory that gets the old files
	isSuspect bool
}

// createAsideDir creates the directory for the files as they were.
func (w *dirRepair) createAsideDir(name string) error {
	w.asideDir = w.asideName(name)
	if err := w.fsys.Mkdir(w.asideDir); err != nil {
		return err
	}
	return w.fsys.SyncDir(path.Dir(w.asideDir))
}

// copyAside copies files of the partition to the aside directory, durably. Missing files are left
// out. A file that cannot be read is moved there.
func (w *dirRepair) copyAside(names ...string) error {
	for _, name := range names {
		from, to := w.dir+"/"+name, w.asideDir+"/"+name
		if w.isUnreadable(name) {
			if err := w.moveAside(name); err != nil {
				return err
			}
			continue
		}
		// The repair will write a new .log file, and not change the old one. So a second name is
		// enough to keep the old one. Other files may be changed in place later, so they are
		// copied.
		if strings.HasSuffix(name, logSuffix) && w.link != nil && w.link(from, to) == nil {
			continue
		}
		if err := copyFile(w.fsys, from, to); err != nil && !isNotExist(err) {
			return fmt.Errorf("keep a copy of %s: %w", name, err)
		}
	}
	return w.fsys.SyncDir(w.asideDir)
}

// isUnreadable reports whether the check could not read a file of the partition.
func (w *dirRepair) isUnreadable(name string) bool {
	return slices.ContainsFunc(w.plan.Findings, func(f Finding) bool { return f.Kind == Unreadable && f.File == w.dir+"/"+name })
}

// run repairs the log. Before it replaces or removes a file, it keeps the old one in the aside
// directory.
func (w *dirRepair) run(cut bool) error {
	v, hasLost := w.plan.futureLog, len(w.plan.Lost) > 0
	if err := w.removeUnfinished(); err != nil {
		return err
	}
	if err := w.copyAside(format.EpochsFile, format.OwnerFile); err != nil {
		return err
	}
	if !w.source.directory.isKafka {
		if err := w.mark(hasLost); err != nil {
			return err
		}
	}
	if cut && hasLost {
		v.cutAtFirstGap()
		if err := w.removeFrom(v.next); err != nil {
			return err
		}
	}
	for _, n := range v.segments {
		if n.isChanged {
			if err := w.replaceSegment(n); err != nil {
				return err
			}
		}
		if n.isChanged || w.hasDamage(n.base, indexSuffix, timeIndexSuffix, txnIndexSuffix) {
			if err := w.writeIndexes(n.base); err != nil {
				return err
			}
		} else if v.transactions.hasCorrected {
			err := w.copyAside(fmt.Sprintf("%020d%s", n.base, txnIndexSuffix))
			if err == nil {
				err = w.writeAborted(n.base)
			}
			if err != nil {
				return err
			}
		}
	}
	return w.writeSmallFiles(cut && hasLost)
}

// removeUnfinished removes the .cleaned files that an interrupted repair or compaction has left.
// They would harm this repair if it were interrupted too, because the next start ignores a .swap
// file if there is a .cleaned file with a lower offset.
func (w *dirRepair) removeUnfinished() error {
	names, err := w.fsys.List(w.dir)
	for _, name := range names {
		if err == nil && strings.HasSuffix(name, cleanedSuffix) {
			err = w.fsys.Remove(w.dir + "/" + name)
		}
	}
	return err
}

// mark marks the replica as suspect, if records are lost or if it was suspect before. The new mark
// does not have the offset of the damage. With that offset, the node would refuse appends until it
// has cut the log there.
func (w *dirRepair) mark(hasLost bool) error {
	wasSuspect, reason := true, "the reason why it was suspect before cannot be read"
	// An unreadable mark is not moved aside: if the repair were killed then, the replica would not
	// be suspect any more.
	if !w.isUnreadable(format.SuspectFile) {
		if err := w.copyAside(format.SuspectFile); err != nil {
			return err
		}
		b, err := readWhole(w.fsys, w.dir+"/"+format.SuspectFile)
		if err != nil && !isNotExist(err) {
			return err
		}
		wasSuspect = err == nil
		reason, _, _ = strings.Cut(string(b), "\n")
	}
	if hasLost {
		const maxRanges = 10
		var ranges []string
		for i, l := range w.plan.Lost {
			if i == maxRanges {
				ranges = append(ranges, fmt.Sprintf("and %d more ranges", len(w.plan.Lost)-i))
				break
			}
			ranges = append(ranges, fmt.Sprintf("%d to %d", l.From, l.To-1))
		}
		reason = "it has lost the records at offsets " + strings.Join(ranges, ", ")
	}
	if w.isSuspect = hasLost || wasSuspect; !w.isSuspect {
		return nil
	}
	return vfs.WriteFile(w.fsys, w.dir+"/"+format.SuspectFile, format.EncodeSuspect(format.RepairedReason(reason), noOffset))
}

// replaceSegment writes a new segment, and puts it in the place of the old one. The steps are those
// of a compaction (FORMAT.md of package storage), which the next start completes after a crash.
func (w *dirRepair) replaceSegment(n *newSegment) error {
	name := segment.Path(w.dir, n.base)
	base := path.Base(name)
	if err := w.copyAside(base+logSuffix, base+indexSuffix, base+timeIndexSuffix, base+txnIndexSuffix); err != nil {
		return err
	}
	if err := w.writeSegment(name, n); err != nil {
		_ = w.fsys.Remove(name + logSuffix + cleanedSuffix) // if that fails, the next start removes it
		return err
	}
	if err := w.fsys.Rename(name+logSuffix+cleanedSuffix, name+logSuffix+swapSuffix); err != nil {
		return err
	}
	if err := w.fsys.SyncDir(w.dir); err != nil {
		return err
	}
	return w.finishSwap(name, indexSuffix, timeIndexSuffix)
}

// The suffixes of a segment that is yet to take the place of others.
const (
	cleanedSuffix = format.CleanedSuffix
	swapSuffix    = format.SwapSuffix
)

// finishSwap puts a .swap file in its place. Before that it removes the index files that do not fit
// the new segment.
func (w *dirRepair) finishSwap(name string, indexes ...string) error {
	for _, suffix := range indexes {
		if err := w.fsys.Remove(name + suffix); err != nil && !isNotExist(err) {
			return err
		}
	}
	if err := w.fsys.Rename(name+logSuffix+swapSuffix, name+logSuffix); err != nil {
		return err
	}
	return w.fsys.SyncDir(w.dir)
}

// writeSegment writes and syncs a new segment under a temporary name.
func (w *dirRepair) writeSegment(name string, n *newSegment) error {
	f, err := w.fsys.Create(name + logSuffix + cleanedSuffix)
	if err != nil {
		return err
	}
	err = w.writePieces(f, name+logSuffix, n)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

func (w *dirRepair) writePieces(f vfs.File, old string, n *newSegment) error {
	r, err := openReader(w.fsys, old, nil)
	if err != nil && !isNotExist(err) {
		return err
	}
	if r != nil {
		defer r.close()
	}
	at := int64(0)
	write := func(b []byte) error {
		_, err := f.WriteAt(b, at)
		at += int64(len(b))
		return err
	}
	for _, p := range n.pieces {
		switch {
		case p.gap == nil && r == nil:
			return fmt.Errorf("%s is gone", old)
		case p.gap != nil:
			b, err := p.gap.batches()
			if err == nil {
				err = write(b)
			}
			if err != nil {
				return err
			}
		case p.hasNewEpoch:
			b := r.readAll(p.from, p.to)
			batch.Header(b).SetLeaderEpoch(p.epoch)
			if err := write(b); err != nil {
				return err
			}
		default:
			for from := p.from; from < p.to; {
				b := r.chunk(from, p.to)
				if len(b) == 0 {
					return fmt.Errorf("%s has become shorter", old)
				}
				if err := write(b); err != nil {
					return err
				}
				from += int64(len(b))
			}
		}
		if p.gap == nil && r.isBad(p.from, p.to) {
			return fmt.Errorf("read %s: %w", old, r.err)
		}
	}
	return nil
}

// completeSwap completes a compaction or a repair that was interrupted, as the next start would.
func (w *dirRepair) completeSwap() error {
	names, err := w.fsys.List(w.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		base, suffix, ok := segment.ParseName(name)
		if !ok || suffix != logSuffix+swapSuffix {
			continue
		}
		end, err := w.endOf(w.dir+"/"+name, base)
		if err != nil {
			return err
		}
		prefix := fmt.Sprintf("%020d", base)
		if err := w.copyAside(prefix+logSuffix, prefix+indexSuffix, prefix+timeIndexSuffix, prefix+txnIndexSuffix); err != nil {
			return err
		}
		// The new segment also takes the place of those that begin before it ends. The last one is
		// removed first.
		for _, other := range slices.Backward(names) {
			if o, _, ok := segment.ParseName(other); ok && o > base && o < end {
				if err := w.moveAside(other); err != nil {
					return err
				}
			}
		}
		if err := w.finishSwap(w.dir+"/"+prefix, indexSuffix, timeIndexSuffix, txnIndexSuffix); err != nil {
			return err
		}
	}
	return nil
}

// moveAside moves a file from the partition's directory to the aside directory. That also works if
// the file cannot be read.
func (w *dirRepair) moveAside(name string) error {
	if err := w.fsys.Rename(w.dir+"/"+name, w.asideDir+"/"+name); err != nil && !isNotExist(err) {
		return err
	}
	if err := w.fsys.SyncDir(w.asideDir); err != nil {
		return err
	}
	return w.fsys.SyncDir(w.dir)
}

// endOf returns the offset past the last batch of a segment's file.
func (w *dirRepair) endOf(name string, base wire.Offset) (wire.Offset, error) {
	r, err := openReader(w.fsys, name, nil)
	if err != nil {
		return 0, err
	}
	defer r.close()
	for position := int64(0); position < r.size; {
		s, err := r.headAt(position)
		if err != nil {
			break
		}
		base, position = s.next(), s.end
	}
	return base, r.err
}

// copyFile copies a file, and syncs the copy.
func copyFile(fsys vfs.FS, from, to string) error {
	r, err := openReader(fsys, from, nil)
	if err != nil {
		return err
	}
	defer r.close()
	f, err := fsys.Create(to)
	if err != nil {
		return err
	}
	for at := int64(0); err == nil && at < r.size; {
		b := r.chunk(at, r.size)
		_, err = f.WriteAt(b, at)
		at += int64(len(b))
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
