package tier

import (
	"errors"
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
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

func chainOf(t *storage.Tier) (bucket.Chain, error) {
	place, err := bucket.DecodePlace(t.Place)
	return place.AsChain(t.Start, logcopy.Position{Offset: t.End}), err
}

// search runs a search without waiting.
func (r *Reader) search(t *storage.Tier, from wire.Offset, skips, visit func(bucket.Piece) bool) error {
	c, err := chainOf(t)
	if err != nil {
		return err
	}
	return (&bucket.Search{Index: r.index, Skips: skips, Visit: visit}).Run(&c, from)
}

// pieceAt returns the piece that has an offset of a tier. It does not wait.
func (r *Reader) pieceAt(t *storage.Tier, o wire.Offset) (found bucket.Piece, _ error) {
	err := r.search(t, o, nil, func(p bucket.Piece) bool { found = p; return false })
	if err == nil && (o < found.From || o >= found.To) {
		err = fmt.Errorf("%w: no piece has offset %d", bucket.ErrMissing, o)
	}
	return found, err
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
	part, err := r.read(t, q)
	if pending := (pendingError{}); errors.As(err, &pending) {
		return storage.RemotePart{Pending: pending.Context}, nil
	}
	return part, err
}

func (r *Reader) read(t *storage.Tier, q storage.Request) (part storage.RemotePart, _ error) {
	p, err := r.pieceAt(t, q.From)
	if err != nil {
		return part, err
	}
	var held *entry
	f, x, err := r.piece(p, func(e *entry) { held = e })
	if bucket.IsLost(err) && mutant.MissingPieceIsGap.On() {
		return storage.RemotePart{Range: segment.Range{End: p.To}}, nil
	}
	if err != nil {
		return part, err
	}
	if part.Range, err = f.read(q.From, q.UpTo, p.To, q.MaxBytes, q.MinOneBatch); err == nil && part.Size > 0 && q.IsCommitted {
		err = r.addAborted(&part, t, p, x, q.From)
	}
	if err != nil || part.Size == 0 {
		f.Release()
		return storage.RemotePart{Range: segment.Range{HasBatch: part.HasBatch, End: part.End}}, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	held.reads++
	// A single read at a random offset gets nothing ahead.
	if held.isDrained = part.End >= p.To; !held.hasAhead && (held.reads > 1 || q.From == p.From) {
		held.hasAhead = true
		go r.readAhead(t, p.To)
	}
	return part, nil
}

// addAborted adds the aborted transactions to a part that was read from an offset of the piece p, whose index is x.
func (r *Reader) addAborted(part *storage.RemotePart, t *storage.Tier, p bucket.Piece, x *bucket.Index, from wire.Offset) (err error) {
	add := func(x *bucket.Index) (goesOn bool) {
		for _, a := range x.Aborted {
			if a.Last >= from && a.First < part.End {
				part.Aborted = append(part.Aborted, storage.AbortedTransaction{ProducerID: a.ProducerID, FirstOffset: a.First})
			}
		}
		part.MayLackAborted = x.Stable < part.End
		return part.MayLackAborted
	}
	if !add(x) {
		return nil
	}
	searchErr := r.search(t, p.To, nil, func(later bucket.Piece) bool {
		x, err = r.index(later)
		return err == nil && add(x)
	})
	return errors.Join(searchErr, err)
}

// readAhead requests the pieces from an offset on, as far as half of the cache has room.
func (r *Reader) readAhead(t *storage.Tier, from wire.Offset) {
	var next []bucket.Piece
	_ = r.await(lookUpLimit, func() error { // the read that needs them gets the error
		next = nil
		return r.search(t, from, nil, func(p bucket.Piece) bool { next = append(next, p); return len(next) < piecesAhead })
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	wanted := int64(0)
	for _, e := range r.pieces.entries {
		if e.pending != nil || !e.isDrained && time.Since(e.usedAt) < idleTime {
			wanted += e.bytes
		}
	}
	for _, p := range next {
		if r.pieces.find(p.Ref) != nil {
			continue
		}
		if wanted += p.Ref.Size; wanted > r.pieces.limit*3/4 {
			return
		}
		_, _ = r.entryLocked(&r.pieces, p, p.Ref.Size, r.download)
	}
}

// eachBatch passes the batches of a piece that end past an offset to visit, with the range of each. It does not wait.
func (r *Reader) eachBatch(p bucket.Piece, from wire.Offset, visit func(batch.Header, segment.Range) bool) error {
	f, _, err := r.piece(p, func(e *entry) { e.isDrained = e.isDrained || e.reads == 0 })
	if err != nil {
		return err
	}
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
		p, err := r.pieceAt(t, o)
		if err != nil {
			return err
		}
		x, err := r.index(p)
		if err == nil {
			at = x.Oldest + wire.Timestamp(float64(x.Own.Newest-x.Oldest)*float64(o-p.From)/float64(x.Own.To-p.From))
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
