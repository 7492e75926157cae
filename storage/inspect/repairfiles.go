package inspect

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// readWhole returns the content of a file.
func readWhole(fsys vfs.FS, name string) ([]byte, error) {
	return vfs.ReadFile(fsys, name, maxSmallFileBytes)
}

// hasDamage reports whether the check has found one of a segment's files to be damaged.
func (w *dirRepair) hasDamage(base wire.Offset, suffixes ...string) bool {
	return slices.ContainsFunc(w.plan.Findings, func(f Finding) bool {
		return slices.ContainsFunc(suffixes, func(suffix string) bool { return f.File == segment.Path(w.dir, base)+suffix })
	})
}

// indexInterval is how many bytes of batches are between two entries of an index. It is the default
// of index.interval.bytes. Any interval is right.
const indexInterval = 4096

// writeIndexes writes the index files of a segment anew.
func (w *dirRepair) writeIndexes(base wire.Offset) error {
	name := fmt.Sprintf("%020d", base)
	if err := w.copyAside(name+indexSuffix, name+timeIndexSuffix, name+txnIndexSuffix); err != nil {
		return err
	}
	// The transaction index comes first: as soon as there is an offset index, a missing transaction
	// index counts as an empty one.
	if err := w.writeAborted(base); err != nil {
		return err
	}
	r, err := openReader(w.fsys, segment.Path(w.dir, base)+logSuffix, nil)
	if err != nil {
		return err
	}
	defer r.close()
	indexes, err := segment.New(&segment.Dir{Path: w.dir, FS: w.fsys}, base).CheckIndexes(indexInterval)
	if err != nil {
		return err
	}
	for position := int64(0); position < r.size; {
		s, err := r.headAt(position)
		if err != nil {
			break // the next start cuts off an unfinished end
		}
		indexes.Visit(s.headerForIndexes(), position)
		position = s.end
	}
	if r.err != nil {
		return r.err
	}
	indexes.Finish()
	return indexes.Repair()
}

// writeAborted writes the transaction index of a segment anew, if that is needed. A damaged or lost
// index is always written anew. A valid index mostly stays, because it has only offsets. A repair
// changes the positions of batches in the segment, but not their offsets. So a valid index is
// written anew only if it has transactions whose markers were cut off, or if surveyLog has
// corrected its entries.
func (w *dirRepair) writeAborted(base wire.Offset) error {
	v := w.plan.futureLog
	// If the index is damaged or lost, the entries are made from the batches (the field
	// abortedInBatches). Otherwise they are those of the old index (the field aborted).
	entries, end := v.transactions.abortedInBatches, v.next
	if !slices.Contains(v.transactions.segmentsWithoutIndex, base) {
		entries = v.transactions.aborted
		if !v.transactions.hasCorrected && !slices.ContainsFunc(entries, func(a AbortedTransaction) bool { return a.Last >= v.next }) {
			return nil
		}
	}
	if i := slices.IndexFunc(v.segments, func(n *newSegment) bool { return n.base > base }); i >= 0 {
		end = v.segments[i].base
	}
	var b []byte
	for _, a := range entries {
		if a.Last >= base && a.Last < end {
			b = wire.AppendInt16(b, a.Version)
			for _, n := range []int64{int64(a.ProducerID), int64(a.First), int64(a.Last), int64(a.LastStable)} {
				b = wire.AppendInt64(b, n)
			}
		}
	}
	if err := w.fsys.Remove(segment.Path(w.dir, base) + segment.TxnSumSuffix); err != nil && !isNotExist(err) {
		return err
	}
	name := segment.Path(w.dir, base) + txnIndexSuffix
	if len(b) > 0 {
		return vfs.WriteFile(w.fsys, name, b)
	}
	if err := w.fsys.Remove(name); err != nil && !isNotExist(err) {
		return err
	}
	return w.fsys.SyncDir(w.dir)
}

// writeSmallFiles writes new files in place of the damaged ones that belong to no segment. Damaged
// snapshots are only removed, because the node can read the producers from the log instead.
func (w *dirRepair) writeSmallFiles(isCut bool) error {
	v := w.plan.futureLog
	for _, f := range w.plan.Findings {
		if f.Kind == DamagedSnapshot || strings.HasSuffix(f.File, format.SnapshotSuffix) {
			if err := w.moveAside(f.File[len(w.dir)+1:]); err != nil {
				return err
			}
		}
	}
	if w.source.directory.isKafka {
		if err := w.writeEmptySnapshot(); err != nil {
			return err
		}
	}
	if err := w.writeOwner(); err != nil {
		return err
	}
	if !isCut && !w.hasDamagedFile(format.EpochsFile) {
		return nil
	}
	epochs := v.epochs
	if epochs == nil {
		epochs = v.foundEpochs
	}
	epochs = slices.DeleteFunc(slices.Clone(epochs), func(e format.EpochStart) bool { return e.Start > v.next })
	return vfs.WriteFile(w.fsys, w.dir+"/"+format.EpochsFile, format.EncodeEpochs(epochs))
}

// writeOwner writes partition.metadata anew if it is damaged or missing.
func (w *dirRepair) writeOwner() error {
	var b []byte
	if w.source.directory.isKafka {
		var err error
		if b, err = w.newKafkaOwnerFile(w.plan); err != nil {
			return err
		}
	} else if w.hasDamagedFile(format.OwnerFile) || w.isMissing(format.OwnerFile) {
		key := w.plan.futureLog.recorded.replica
		b = format.EncodeOwner(key.Topic, key.Partition)
	}
	if b == nil {
		return nil
	}
	return vfs.WriteFile(w.fsys, w.dir+"/"+format.OwnerFile, b)
}

func (w *dirRepair) hasDamagedFile(name string) bool {
	return slices.ContainsFunc(w.plan.Findings, func(f Finding) bool { return f.File == w.dir+"/"+name })
}

func (w *dirRepair) isMissing(name string) bool {
	_, err := w.fsys.Stat(w.dir + "/" + name)
	return isNotExist(err)
}

// removeFrom prepares the log for its cut at an offset. First it lowers the offsets that the log
// directory has recorded: otherwise the node would treat the new end of the log as damage. Then the
// segments and snapshots past the offset are removed, the last one first, so that the rest has no
// gap after a crash.
func (w *dirRepair) removeFrom(end wire.Offset) error {
	if err := w.lowerRecorded(w.plan.Partition, end); err != nil {
		return err
	}
	names, err := w.fsys.List(w.dir)
	if err != nil {
		return err
	}
	kept := w.plan.futureLog.segments
	for _, name := range slices.Backward(names) {
		base, suffix, ok := segment.ParseName(name)
		isRemoved := ok && base > kept[len(kept)-1].base
		if suffix == format.SnapshotSuffix {
			isRemoved = ok && base > end
		}
		if isRemoved {
			if err := w.moveAside(name); err != nil {
				return err
			}
		}
	}
	return nil
}
