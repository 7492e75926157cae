package inspect

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// gap is a range of offsets whose records are lost. The repair fills the gap with batches without
// records, and with markers. It cannot leave the offsets without any batch, because a node treats
// that as damage if it is past the recovery point.
type gap struct {
	offsetRange
	epochs      []format.EpochStart // of the log
	epochBefore wire.LeaderEpoch    // of the last batch before the gap
	// The lost records were written after the time `after`, and before the time `before`. These are
	// the timestamps of the records around the gap.
	after, before wire.Timestamp
	markers       []lostMarker // ascending by offset
}

// lostMarker takes the place of a marker that has ended a transaction.
type lostMarker struct {
	offset wire.Offset
	batch.Marker
}

// batches returns the batches that fill the gap.
func (g *gap) batches() ([]byte, error) {
	var out []byte
	var b batch.Builder
	next := g.from
	for _, m := range g.markers {
		empty, err := g.emptyBatches(next, m.offset)
		if err != nil {
			return nil, err
		}
		h, err := batch.BuildMarker(&b, m.Marker, max(g.after, 0), epochAt(g.epochs, m.offset, g.epochBefore))
		if err != nil {
			return nil, err
		}
		h.SetBaseOffset(m.offset)
		out, next = append(append(out, empty...), h...), m.offset+1
	}
	empty, err := g.emptyBatches(next, g.to)
	return append(out, empty...), err
}

// emptyBatches returns batches without records for a range of offsets, one for each leader epoch.
func (g *gap) emptyBatches(from, to wire.Offset) (out []byte, err error) {
	for from < to {
		end := to
		for _, e := range g.epochs {
			if e.Start > from {
				end = min(end, e.Start)
			}
		}
		h, err := batch.Empty(from, end, epochAt(g.epochs, from, g.epochBefore))
		if err != nil {
			return nil, err
		}
		out, from = append(out, h...), end
	}
	return out, nil
}

// openTransactions follows the transactions of a log that is surveyed. It finds out which of them
// have ended in a gap. Without a marker such a transaction would stay open, and consumers with
// read_committed would wait for its end forever.
type openTransactions struct {
	open map[wire.ProducerID]openTransaction
	// aborted has the entries of all transaction indexes.
	aborted []AbortedTransaction
	// segmentsWithoutIndex has the segments whose transaction index is damaged or lost. The entries
	// of these segments in `aborted` were made from the remaining batches.
	segmentsWithoutIndex []wire.Offset
	// producers are those of the newest valid snapshot, which is for the offset snapshotAt. If
	// there is none, snapshotAt is 0.
	producers  map[wire.ProducerID]Producer
	snapshotAt wire.Offset
	// abortedInBatches are the aborted transactions that the batches show, for an index that must
	// be made again.
	abortedInBatches []AbortedTransaction
	// hasCorrected means that the method correctAborted has changed entries in the field aborted,
	// which therefore differs from the transaction indexes.
	hasCorrected bool
}

type openTransaction struct {
	first wire.Offset
	epoch wire.ProducerEpoch
}

// load reads the transaction indexes and the newest snapshot of a log.
func (t *openTransactions) load(v *futureLog, files *partitionFiles, findings []Finding) {
	fsys := v.source.fsys
	t.open, t.producers = map[wire.ProducerID]openTransaction{}, map[wire.ProducerID]Producer{}
	for i, base := range files.segments {
		name := segment.Path(v.dir, base)
		isDamaged := slices.ContainsFunc(findings, func(f Finding) bool { return f.File == name+txnIndexSuffix })
		e, err := openEntries(fsys, name+txnIndexSuffix, format.AbortedEntrySize, base, decodeAborted)
		switch {
		case isDamaged || err != nil, e == nil && v.hasLostTxnIndex(base, i+1 == len(files.segments)):
			t.segmentsWithoutIndex = append(t.segmentsWithoutIndex, base)
			t.aborted = append(t.aborted, v.findAborted(base)...)
		case e != nil:
			for ; !e.isOver; e.advance() {
				t.aborted = append(t.aborted, e.current)
			}
		}
		if e != nil {
			e.r.close()
		}
	}
	for _, o := range slices.Backward(files.snapshots) {
		b, err := readWhole(fsys, segment.Path(v.dir, o)+format.SnapshotSuffix)
		if err != nil {
			continue
		}
		if list, err := parseSnapshot(b); err == nil {
			t.snapshotAt = o
			for _, p := range list {
				t.producers[p.ID] = p
			}
			return
		}
	}
}

// hasLostTxnIndex reports whether the transaction index of a segment is lost. It is called if there
// is no such file. A segment without aborted transactions never had one, but it has an offset
// index. So if the offset index is missing too, the transaction index counts as lost. The last
// segment is an exception: it gets an offset index only when it has some size.
func (v *futureLog) hasLostTxnIndex(base wire.Offset, isLast bool) bool {
	name := segment.Path(v.dir, base)
	if _, err := v.source.fsys.Stat(name + indexSuffix); err == nil {
		return false
	}
	info, err := v.source.fsys.Stat(name + logSuffix)
	return !isLast || err != nil || info.Size > indexInterval
}

// findAborted returns the aborted transactions whose marker is in a segment. If a transaction has
// no record in the segment, its first offset is set to 0.
func (v *futureLog) findAborted(base wire.Offset) (list []AbortedTransaction) {
	file := segment.Path(v.dir, base) + logSuffix
	r, err := openReader(v.source.fsys, file, v.source.directory.wal.patchesOf(segmentKey{v.recorded.replica, base}))
	if err != nil {
		return nil
	}
	defer r.close()
	t := openTransactions{open: map[wire.ProducerID]openTransaction{}}
	for position := int64(0); position < r.size; {
		if i := slices.IndexFunc(v.invalid[file], func(b byteRange) bool { return b.from <= position && position < b.to }); i >= 0 {
			position = v.invalid[file][i].to
			continue
		}
		s, err := r.headAt(position)
		if err != nil {
			break
		}
		if _, isOpen := t.open[s.header().ProducerID()]; !isOpen && s.header().Control() {
			t.open[s.header().ProducerID()] = openTransaction{}
		}
		t.see(r, &s)
		position = s.end
	}
	return t.abortedInBatches
}

// see applies a valid batch.
func (t *openTransactions) see(r *reader, s *storedBatch) {
	if s.magic != batch.Magic || !s.header().Transactional() {
		return
	}
	id := s.header().ProducerID()
	if !s.header().Control() {
		if _, isOpen := t.open[id]; !isOpen {
			t.open[id] = openTransaction{s.base, s.header().ProducerEpoch()}
		}
		return
	}
	isAbort, isMarker := readMarker(r, s)
	o, isOpen := t.open[id]
	if !isMarker || !isOpen {
		return
	}
	delete(t.open, id)
	if !isAbort {
		return
	}
	stable := s.next()
	for _, other := range t.open {
		stable = min(stable, other.first)
	}
	t.abortedInBatches = append(t.abortedInBatches, AbortedTransaction{ProducerID: id, First: o.first, Last: s.base, LastStable: stable})
}

// endTransactionsIn returns the markers that take the place of those that were lost in a gap of a
// segment.
//
// An aborted transaction has an entry in a transaction index. If its abort marker was in the gap,
// it gets a new one, since a consumer drops all records of the producer until it sees the marker.
//
// A transaction that is open before the gap, and has no entry in a transaction index, was not
// aborted. If the newest snapshot does not have it as open any more, it was committed, and gets a
// commit marker. The old commit marker was in the gap, or is still in the log after the gap. In the
// second case, the additional marker changes nothing.
//
// If the transaction index of the segment is damaged, or if the newest snapshot is from before the
// gap, it is not known how a transaction without an entry has ended. It gets no marker.
func (t *openTransactions) endTransactionsIn(lost offsetRange, segment wire.Offset) (markers []lostMarker) {
	used := map[wire.Offset]bool{}
	for _, a := range t.aborted {
		if a.Last < lost.from || a.Last >= lost.to {
			continue
		}
		epoch := t.producers[a.ProducerID].Epoch
		if o, isOpen := t.open[a.ProducerID]; isOpen && a.First <= o.first {
			epoch = o.epoch
			delete(t.open, a.ProducerID)
		}
		markers = append(markers, lostMarker{a.Last, batch.Marker{ProducerID: a.ProducerID, ProducerEpoch: epoch}})
		used[a.Last] = true
	}
	free := lost.to - 1
	for _, id := range slices.Sorted(maps.Keys(t.open)) {
		o := t.open[id]
		isAborted := slices.ContainsFunc(t.aborted, func(a AbortedTransaction) bool {
			return a.ProducerID == id && a.First <= o.first && a.Last >= lost.to
		})
		start := t.startInSnapshot(id)
		if isAborted || slices.Contains(t.segmentsWithoutIndex, segment) || t.snapshotAt < lost.to || start >= 0 && start <= o.first {
			continue
		}
		for used[free] {
			free--
		}
		if free < lost.from {
			break
		}
		markers = append(markers, lostMarker{free, batch.Marker{Commit: true, ProducerID: id, ProducerEpoch: o.epoch}})
		used[free] = true
		delete(t.open, id)
	}
	slices.SortFunc(markers, func(a, b lostMarker) int { return cmp.Compare(a.offset, b.offset) })
	return markers
}

// correctAborted changes the entries of the transaction indexes that do not match the remaining
// batches, but only if that is necessary. Mostly it is not: a gap has an empty batch, which shows
// in the new log that records are missing, and a check then accepts such entries. But if a gap has
// only markers, nothing in the new log shows that records were lost there. The entries must then
// match.
func (t *openTransactions) correctAborted(gaps []*gap) {
	if !slices.ContainsFunc(gaps, func(g *gap) bool { return len(g.markers) == int(g.to-g.from) }) {
		return
	}
	for i, a := range t.aborted {
		j := slices.IndexFunc(t.abortedInBatches, func(f AbortedTransaction) bool { return f.Last == a.Last && f.ProducerID == a.ProducerID })
		if j >= 0 && t.abortedInBatches[j] != a {
			t.aborted[i], t.hasCorrected = t.abortedInBatches[j], true
		}
	}
}

// startInSnapshot returns the first offset of a producer's open transaction in the newest snapshot;
// -1: there is none.
func (t *openTransactions) startInSnapshot(id wire.ProducerID) wire.Offset {
	if p, ok := t.producers[id]; ok {
		return p.TransactionStart
	}
	return noOffset
}
