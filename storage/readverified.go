package storage

import (
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// ReadVerified is [Log.Read] for a caller that derives state from the batches. It returns a copy of
// about maxBytes, with at least one batch if there is any. Their checksums and offsets are verified.
// No checksum covers a batch's leader epoch, so each gets the one that the log has for its offset.
//
// The batches end before the first damage. If that is at `from`, the error wraps a [*segment.DamageError],
// and a read from its end continues behind it. The error for lost files wraps [ErrMissing].
func (l *Log) ReadVerified(from wire.Offset, maxBytes int, upTo wire.Offset) ([]byte, wire.ErrorCode, error) {
	for {
		cuts, segments := l.countCuts(), l.segments.Load()
		if err := l.checkPresent(from); err != nil {
			return nil, wire.ErrNone, err
		}
		end := l.End()
		if from < l.LocalStart() || from > end {
			return nil, wire.ErrOffsetOutOfRange, nil
		}
		if err := l.Err(); err != nil {
			return nil, wire.ErrNone, fmt.Errorf("%w: %w", ErrClosed, err)
		}
		batches, err := l.readVerifiedOnce(from, maxBytes, min(upTo, end))
		if err != nil {
			// A replacement or truncation changes files before the log shows it, and holds syncing until it does.
			l.syncing.Lock()
			err = fmt.Errorf("read %s: %w", l.config.Dir, err)
			l.syncing.Unlock()
		}
		if l.countCuts() == cuts && l.segments.Load() == segments {
			return batches, wire.ErrNone, err
		}
	}
}

func (l *Log) countCuts() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.truncations
}

func (l *Log) readVerifiedOnce(from wire.Offset, maxBytes int, upTo wire.Offset) (batches []byte, err error) {
	segments := l.currentSegments()
	for i := max(findSegment(segments, from), 0); i < len(segments) && max(from, segments[i].Base) < upTo && len(batches) == 0 && err == nil; i++ {
		batches, err = segments[i].ReadVerified(from, upTo, maxBytes)
		if err == nil && len(batches) == 0 && from < segments[i].End() {
			err = l.checkNoHole(segments, i)
		}
	}
	for rest := batches; len(rest) > 0; rest = rest[batch.Header(rest).Size():] {
		if epoch := l.EpochAt(batch.Header(rest).LastOffset()); epoch != wire.NoLeaderEpoch {
			batch.Header(rest).SetLeaderEpoch(epoch)
		}
	}
	return batches, err
}
