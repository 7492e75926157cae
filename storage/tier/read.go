package tier

import (
	"errors"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/backlog"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

const (
	// piecesAhead is how many pieces are requested ahead of a consumer that reads in order.
	piecesAhead = 4
	// lookUpLimit bounds the search for a timestamp, and estimateLimit the wait for an estimate.
	lookUpLimit   = 20 * time.Second
	estimateLimit = 300 * time.Millisecond
)

func searchTier(t *storage.Tier, from wire.Offset, s bucket.Search) error {
	place, err := bucket.DecodePlace(t.Place)
	if err != nil {
		return err
	}
	c := place.AsChain(t.Start, logcopy.Position{Offset: t.End})
	return s.Run(&c, from)
}

// search runs a search without waiting.
func (r *Reader) search(t *storage.Tier, from wire.Offset, skips, visit func(bucket.Piece) bool) error {
	return searchTier(t, from, bucket.Search{Index: r.index, Skips: skips, Visit: visit})
}

// First returns the first piece of a tier for which skips is false; false: there is none. It waits.
func (r *Reader) First(t *storage.Tier, skips func(bucket.Piece) bool) (first bucket.Piece, ok bool, _ error) {
	err := r.await(lookUpLimit, func() error {
		return r.search(t, t.Start, skips, func(p bucket.Piece) bool { first, ok = p, true; return false })
	})
	return first, ok, err
}

// Read implements [storage.Remote].
func (r *Reader) Read(t *storage.Tier, q storage.Request) (storage.RemotePart, error) {
	if q.MaxBytes <= 0 && !q.MinOneBatch { // the response is full
		r.keepWanted(t, q.From)
		return storage.RemotePart{Range: segment.Range{HasBatch: true}}, nil
	}
	part, err := r.read(t, q)
	if pending := (pendingError{}); errors.As(err, &pending) {
		return storage.RemotePart{Pending: pending.Context}, nil
	}
	return part, err
}

func (r *Reader) read(t *storage.Tier, q storage.Request) (part storage.RemotePart, _ error) {
	route, err := r.routeAt(t, q.From)
	if err != nil {
		return part, err
	}
	p := route[0]
	held, err := r.piece(p)
	if bucket.IsLost(err) && mutant.MissingPieceIsGap.On() {
		return storage.RemotePart{Range: segment.Range{End: p.To}}, nil
	}
	if err != nil {
		return part, err
	}
	f := held.file
	part.Range, err = f.read(q.From, q.UpTo, p.To, q.MaxBytes, q.MinOneBatch)
	if err != nil {
		f.MarkDamaged() // the piece was intact when it was downloaded
	}
	if err == nil && part.Size > 0 && q.IsCommitted {
		err = r.addAborted(&part, t, p, held.index, q.From)
	}
	if err != nil || part.Size == 0 {
		f.Release()
		return storage.RemotePart{Range: segment.Range{HasBatch: part.HasBatch, End: part.End}}, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	held.reads++
	r.pieces.enqueue(held, part.End < p.To)
	r.advanceLocked(t, route, q.From, part.End)
	// A single read at a random offset gets nothing ahead.
	// While other reads wait for room, a piece that is not needed yet would only take theirs.
	readsInOrder := held.reads > 1 || q.From == p.From
	if readsInOrder && !held.hasAhead && time.Since(r.pieces.refusedAt) >= idleTime {
		held.hasAhead = true
		go r.readAhead(t, route)
	}
	return part, nil
}

// addAborted adds the aborted transactions to a part that was read from an offset of the piece p, whose index is x.
func (r *Reader) addAborted(part *storage.RemotePart, t *storage.Tier, p bucket.Piece, x *bucket.Index, from wire.Offset) error {
	add := func(aborted []format.AbortedEntry, stable wire.Offset) {
		for _, a := range aborted {
			if a.Last >= from && a.First < part.End {
				part.Aborted = append(part.Aborted, segment.AbortedTransaction{ProducerID: a.ProducerID, FirstOffset: a.First})
			}
		}
		part.MayLackAborted = stable < part.End
	}
	add(x.Aborted, x.Stable)
	if !part.MayLackAborted || p.To >= t.End {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	e, err := r.entryLocked(r.outcomes, key{tier: t, offset: p.To}, 0, func() (content, error) { return r.findOutcomes(t, p.To) })
	if err != nil {
		return err
	}
	r.outcomes.enqueue(e, part.End < p.To)
	add(e.aborted, e.stable)
	return nil
}

// findOutcomes reads the indexes from an offset on, until all transactions that begin below it have ended.
func (r *Reader) findOutcomes(t *storage.Tier, end wire.Offset) (found content, _ error) {
	var failure error
	err := searchTier(t, end, bucket.Search{Index: r.awaitIndex, Visit: func(later bucket.Piece) bool {
		x, err := r.awaitIndex(later)
		if err != nil {
			failure = err
			return false
		}
		for _, a := range x.Aborted {
			if a.First < end {
				found.aborted = append(found.aborted, a)
			}
		}
		found.stable = x.Stable
		return x.Stable < end
	}})
	found.bytes = 32 * int64(len(found.aborted))
	return found, errors.Join(err, failure)
}

// readAhead requests the pieces after the first of a route, as far as three quarters of the cache have room.
func (r *Reader) readAhead(t *storage.Tier, route []bucket.Piece) {
	next := route[1:]
	if end := route[len(route)-1].To; len(next) < piecesAhead && end < t.End {
		more, _ := r.findRoute(t, end, r.awaitIndex) // the read that needs them gets the error
		next = slices.Concat(next, more)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var bytes, count int64
	for _, e := range r.pieces.entries {
		if e.pending != nil || e.queue == &r.pieces.wanted && time.Since(e.usedAt) < idleTime {
			bytes += e.bytes
			count++
		}
	}
	for _, p := range next[:min(len(next), piecesAhead)] {
		if r.pieces.find(key{ref: p.Ref}) != nil {
			continue
		}
		bytes += p.Ref.Size
		count++
		if bytes > r.pieces.limit*3/4 || count > maxPieces*3/4 || !r.pieces.fit(p.Ref.Size) {
			return
		}
		_, _ = r.objectLocked(r.pieces, p, p.Ref.Size, r.downloadPiece)
	}
}

// eachBatch passes the batches of a piece that end past an offset to visit, with the range of each. It does not wait.
func (r *Reader) eachBatch(p bucket.Piece, from wire.Offset, visit func(batch.Header, segment.Range) bool) error {
	e, err := r.piece(p)
	if err != nil {
		return err
	}
	r.mu.Lock()
	if e.reads == 0 {
		r.pieces.enqueue(e, false)
	}
	r.mu.Unlock()
	f := e.file
	defer f.Release()
	return f.eachBatch(from, p.To, func(h batch.Header, position int64) bool {
		return visit(h, segment.Range{File: f.File, Position: position, Size: int64(h.Size())})
	})
}

// BatchAtTimestamp implements [storage.Remote].
func (r *Reader) BatchAtTimestamp(t *storage.Tier, at wire.Timestamp, from wire.Offset) (found segment.Range, _ error) {
	err := r.await(lookUpLimit, func() (err error) {
		searchErr := r.search(t, from, func(p bucket.Piece) bool { return p.Newest < at }, func(p bucket.Piece) bool {
			if err = r.eachBatch(p, from, func(h batch.Header, its segment.Range) bool {
				if h.MaxTimestamp() >= at {
					found = its
					found.File.Acquire()
				}
				return found.File == nil
			}); err == nil {
				from = p.To
			}
			return err == nil && found.File == nil
		})
		return errors.Join(searchErr, err)
	})
	return found, err
}

// MaxTimestamp implements [storage.Remote]. It reads only the pieces that the tier has in part.
func (r *Reader) MaxTimestamp(t *storage.Tier, from wire.Offset, atLeast wire.Timestamp) (wire.Timestamp, error) {
	largest := wire.NoTimestamp
	err := r.await(lookUpLimit, func() (err error) {
		searchErr := r.search(t, from, func(p bucket.Piece) bool {
			if p.IsWholeFrom(from) {
				largest = max(largest, p.Newest)
			}
			return p.Newest <= largest || p.Newest < atLeast
		}, func(p bucket.Piece) bool {
			err = r.eachBatch(p, from, func(h batch.Header, _ segment.Range) bool { largest = max(largest, h.MaxTimestamp()); return true })
			return err == nil
		})
		return errors.Join(searchErr, err)
	})
	return largest, err
}

// TimestampAt implements [storage.Remote]. It assumes that the timestamps in a piece rise evenly.
func (r *Reader) TimestampAt(t *storage.Tier, o wire.Offset) (at wire.Timestamp, _ error) {
	r.mu.Lock()
	limit := estimateLimit
	if time.Now().Before(r.slowUntil) {
		limit = 0
	}
	r.mu.Unlock()
	err := r.await(limit, func() error {
		route, err := r.findRoute(t, o, r.index)
		if err != nil {
			return err
		}
		p := route[0]
		x, err := r.index(p)
		if err == nil {
			at = backlog.Interpolate(x.Oldest, x.Own.Newest, int64(o-p.From), int64(x.Own.To-p.From))
		}
		return err
	})
	if err != nil && limit > 0 { // the caller may ask for a thousand further partitions
		r.mu.Lock()
		defer r.mu.Unlock()
		r.slowUntil = time.Now().Add(idleTime)
	}
	return at, err
}
