package logdirs

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

const (
	// copyBytes is how many bytes are copied at a time.
	copyBytes = 1 << 20
	// maxReadAttempts is how often a portion is read before it counts as damaged. A truncation of
	// the source during a read looks like damage too.
	maxReadAttempts = 3
)

// copier copies a log to another directory, by the rule of package logcopy.
type copier struct {
	source, to *storage.Log
	room       *room.Guard // of the disk of the copy

	// These describe the portion that was read last.
	portion     []byte
	description logcopy.Description
}

// catchUp copies records until the copy has all that the source had when the last portion was read.
// It calls pause after each portion, with the size of the portion and the time that it took.
func (c *copier) catchUp(ctx context.Context, pause func(ctx context.Context, bytes int, took time.Duration)) error {
	for failures := 0; ctx.Err() == nil; {
		begun, end := time.Now(), c.source.End()
		isInRange, err := c.read(end)
		if err != nil {
			if failures++; failures == maxReadAttempts || !storage.IsDamage(err) {
				return err
			}
			continue
		}
		failures = 0
		// The move does not wait for room: its copy would keep the disk nearly full, and other moves waiting.
		if !c.room.Fits(int64(len(c.portion))) {
			return room.ErrReserved
		}
		hasContinued, err := c.write(isInRange)
		switch {
		case err != nil:
			return err
		case !hasContinued:
		case len(c.portion) == 0 || c.to.End() >= end:
			return nil
		default:
			pause(ctx, len(c.portion), time.Since(begun))
		}
	}
	return ctx.Err()
}

// read reads and checks the portion that follows the end of the copy. isInRange is false if the
// source does not have this offset.
func (c *copier) read(upTo wire.Offset) (isInRange bool, _ error) {
	from := c.to.End()
	records, code, err := storage.Source{Log: c.source}.Read(from, copyBytes, upTo, true, &c.description)
	if c.portion = c.portion[:0]; err != nil || code != wire.ErrNone {
		return false, err
	}
	defer records.Release()
	c.portion = slices.Grow(c.portion, records.Len())[:records.Len()]
	if _, err := records.ReadInto(c.portion); err != nil {
		return false, err
	}
	c.description.Producers = storage.Source{Log: c.source}.LiveProducers(from)
	return true, storage.CheckCopied(c.portion, from, &c.description)
}

// write appends the portion to the copy, or else cuts the copy so that it can continue.
//
// The logs are compared after the portion was read. Before the read, the source may have been
// truncated, and may have got other records below the end of the copy.
func (c *copier) write(isInRange bool) (hasContinued bool, _ error) {
	receiver := storage.Receiver{Log: c.to}
	own := receiver.State()
	own.HasOneSource = true
	offer := logcopy.Offer{Comparison: logcopy.Compare(own.End, c.source.EpochEndOffset), Start: c.source.Start()}
	offer.IsOutOfRange = !isInRange && !offer.Diverges || offer.Unknown
	if offer.IsOutOfRange {
		offer.Start = c.source.LocalStart()
	}
	if isInRange {
		offer.Source = &c.description
	}
	if h := batch.Header(c.portion); len(h) > 0 {
		offer.HasBatches, offer.FirstBatchStart, offer.FirstBatchLast = true, h.BaseOffset(), h.LastOffset()
	}
	d := logcopy.Decide(own, offer)
	switch {
	case d.Kind == logcopy.Fail:
		return false, fmt.Errorf("%w: the records of %s from offset %d on do not fit its copy", storage.ErrCorrupt, c.source.Dir(), own.End.Offset)
	case d.Kind == logcopy.Wait, own.Start > offer.Start:
		// Unlike a leader, the source itself may have been truncated or emptied.
		d = logcopy.Decision{Kind: logcopy.BeginAgain, Offset: offer.Start}
	}
	if d.Kind == logcopy.BeginAgain {
		if seed, err := (storage.Source{Log: c.source}).Seed(); err != nil {
			return false, err
		} else if seed != nil {
			return false, receiver.BeginWith(seed)
		}
	}
	if err := receiver.Apply(d, c.portion, offer.Source); err != nil || d.Kind != logcopy.Continue && d.Kind != logcopy.Begin {
		return false, err
	}
	_, err := storage.Deleter{Log: c.to, Reason: storage.DeletedAtSource}.SetLogStart(min(offer.Start, c.to.End()))
	return true, err
}

// complete makes the copy end where the source does, which must not change any more. A source that
// was truncated into a gap ends past its last batch. The copy then gets a batch without records, so
// that no offset is used twice.
func (c *copier) complete() error {
	end := c.source.End()
	if c.to.End() >= end {
		return nil
	}
	h, err := batch.Empty(end-1, end, c.source.EpochAt(end-1))
	if err != nil {
		return err
	}
	return storage.Receiver{Log: c.to}.Apply(logcopy.Decision{Kind: logcopy.Continue}, h, nil)
}
