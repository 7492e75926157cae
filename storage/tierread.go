package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
)

// ErrRemote is wrapped by all errors of reading a tier. They say nothing about the log's own files.
var ErrRemote = errors.New("the records are in the bucket, and cannot be read now")

// Remote reads the records of tiers. Any goroutine may call the methods.
type Remote interface {
	// Read does not wait. If the records are not at hand, it begins to get them, and the part has only Pending.
	// A request without room for a batch only keeps the records at hand.
	Read(t *Tier, q Request) (RemotePart, error)
	// BatchAtTimestamp is [Log.BatchAtTimestamp] for a tier. It waits.
	BatchAtTimestamp(t *Tier, at wire.Timestamp, from wire.Offset) (segment.Range, error)
	// MaxTimestamp returns the largest timestamp of the batches that end past an offset, if that is at least atLeast. It waits.
	MaxTimestamp(t *Tier, from wire.Offset, atLeast wire.Timestamp) (wire.Timestamp, error)
	// TimestampAt estimates when the record at an offset was written. It waits only briefly.
	TimestampAt(t *Tier, o wire.Offset) (wire.Timestamp, error)
}

// Request has the parameters of [Log.Read], or with IsCommitted those of [Log.ReadCommitted].
type Request struct {
	From, UpTo               wire.Offset
	MaxBytes                 int
	MinOneBatch, IsCommitted bool
}

// RemotePart is what a [Remote] has read. If it has no batch, the tier has none from the requested offset up to End.
type RemotePart struct {
	segment.Range
	Aborted []segment.AbortedTransaction
	// MayLackAborted says that a transaction of the batches may have its marker past the tier.
	MayLackAborted bool
	Pending        context.Context
}

// SetRemote sets who reads the log's tier.
func (v Tiers) SetRemote(r Remote) { v.log.remote.Store(&r) }

// withRemote calls f with the log's Remote, and makes its error wrap [ErrRemote].
func (v Tiers) withRemote(f func(Remote) error) error {
	l := v.log
	err := errors.New("this node has no bucket")
	if r := l.remote.Load(); r != nil && *r != nil {
		err = f(*r)
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %w", l.config.Dir, ErrRemote, err)
	}
	return nil
}

// Part is the result of [Tiers.ReadAny].
type Part struct {
	Slice   Slice
	Aborted []segment.AbortedTransaction
	// Pending is not nil if the records are on their way from the bucket. When it is done, the caller reads again.
	Pending context.Context
}

// ReadAny is [Log.Read] or [Log.ReadCommitted] for the records of the log's files and of its tier. It never waits for the bucket.
func (v Tiers) ReadAny(q Request) (p Part, code wire.ErrorCode, err error) {
	l := v.log
	for {
		if err := l.checkPresent(q.From); err != nil {
			return Part{}, wire.ErrNone, err
		}
		if q.IsCommitted {
			p.Slice, p.Aborted, code, err = l.ReadCommitted(q.From, q.MaxBytes, q.UpTo, q.MinOneBatch)
		} else {
			p.Slice, code, err = l.Read(q.From, q.MaxBytes, q.UpTo, q.MinOneBatch)
		}
		if code != wire.ErrOffsetMovedToTieredStorage {
			return p, code, err
		}
		if q.From >= q.UpTo {
			return Part{}, wire.ErrNone, nil
		}
		var isDone bool
		if p, isDone, err = v.readTier(&q); isDone || err != nil {
			return p, wire.ErrNone, err
		}
	}
}

// readTier makes one try. It moves q.From past offsets without a batch.
func (v Tiers) readTier(q *Request) (_ Part, isDone bool, err error) {
	l := v.log
	t := l.tier.Load()
	if t == nil || q.From < t.Start || q.From >= t.End {
		return Part{}, false, nil
	}
	var r RemotePart
	if err := v.withRemote(func(remote Remote) (err error) { r, err = remote.Read(t, *q); return err }); err != nil {
		return Part{}, false, err
	}
	if r.Size == 0 {
		isGap := r.Pending == nil && !r.HasBatch
		if isGap {
			q.From = r.End
		}
		return Part{Pending: r.Pending}, !isGap, nil
	}
	p := Part{Slice: Slice{r.Range, r.End < q.UpTo, sliceOrigin{log: l, from: q.From}}, Aborted: r.Aborted}
	if r.MayLackAborted {
		later, err := l.AbortedTransactions(t.End, r.End)
		if isCurrent := l.tier.Load() == t; err != nil || !isCurrent {
			if p.Slice.Release(); !isCurrent {
				err = nil
			}
			return Part{}, false, err
		}
		p.Aborted = append(p.Aborted, later...)
	}
	slices.SortFunc(p.Aborted, func(a, b segment.AbortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	p.Aborted = slices.Compact(p.Aborted)
	return p, true, nil
}

// AwaitAny is ReadAny for a caller that waits for the bucket, until ctx ends.
func (v Tiers) AwaitAny(ctx context.Context, q Request) (Part, wire.ErrorCode, error) {
	l := v.log
	for {
		p, code, err := v.ReadAny(q)
		if p.Pending == nil {
			return p, code, err
		}
		select {
		case <-p.Pending.Done():
		case <-ctx.Done():
			return Part{}, wire.ErrNone, fmt.Errorf("%s: %w: %w", l.config.Dir, ErrRemote, ctx.Err())
		}
	}
}

// inBothTiers calls find with the log's tier if that has records from an offset on, and otherwise with nil. It calls
// find again if records have moved to the tier meanwhile.
func (v Tiers) inBothTiers(from wire.Offset, find func(*Tier) (Slice, error)) (Slice, error) {
	l := v.log
	for {
		t := l.tier.Load()
		wanted := t
		if t != nil && from >= t.End {
			wanted = nil
		}
		s, err := find(wanted)
		if now := l.tier.Load(); now == t || now == nil || t != nil && now.End == t.End || errors.Is(err, ErrRemote) {
			return s, err
		}
		s.Release()
	}
}

func (v Tiers) tieredBatchAt(t *Tier, at wire.Timestamp, from wire.Offset) (s Slice, err error) {
	if t != nil {
		err = v.withRemote(func(r Remote) (err error) { s.found, err = r.BatchAtTimestamp(t, at, from); return err })
	}
	return s, err
}
