package storage

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
)

// logSegment is a segment with what the log notes about it. The last segment of a log is the active
// one: batches are appended to it. All others are sealed: no batch is added to them any more. A
// segment ends at or below the base offset of the next one.
type logSegment struct {
	*segment.Segment
	// deleted means that the segment was deleted from the log. Its files may be gone too.
	deleted atomic.Bool
	// replaced means that another segment has taken the place of this one in the log. Readers look
	// for the records there, if they can no longer read this one.
	replaced atomic.Bool
	fresh    freshBytes
	// reachesTo is the base of the next segment, once it is known that there is no hole before that.
	reachesTo atomic.Int64

	// The fields from here on are guarded by Log.mu.

	// firstBatchMaxTimestamp is the largest timestamp of the first batch. It is `unread` until an
	// append needs it.
	firstBatchMaxTimestamp wire.Timestamp
	// begunAt is when the segment got its first batch. If the segment existed at Open, begunAt is
	// the time of the first append since Open. Zero: there was no such append.
	begunAt        time.Time
	appendedAtMs   int64         // the agreed time of the last append since Open; 0: there was none
	jitter         time.Duration // see Options.SegmentJitter; 0 for a segment that existed at Open
	damageReported bool          // OnDamage was called
}

// unread stands for a timestamp that must first be read from the files.
const unread wire.Timestamp = -2

func (l *Log) newSegment(base wire.Offset) *logSegment {
	return &logSegment{Segment: segment.New(l.segmentDir, base), firstBatchMaxTimestamp: unread}
}

// currentSegments returns the segments of the log, ascending. Readers may use the slice while the
// log changes.
func (l *Log) currentSegments() []*logSegment {
	if s := l.segments.Load(); s != nil {
		return *s
	}
	return nil
}

func (l *Log) setSegments(s []*logSegment) { l.segments.Store(&s) }

// findSegment returns the index of the last segment whose base offset is o or lower. -1: o is below
// all segments.
func findSegment(segments []*logSegment, o wire.Offset) int {
	i, found := slices.BinarySearchFunc(segments, o, func(s *logSegment, o wire.Offset) int {
		return int(max(-1, min(1, s.Base-o)))
	})
	if found {
		return i
	}
	return i - 1
}

// activeLocked returns the active segment; nil: the log has no segment.
func (l *Log) activeLocked() *logSegment {
	if s := l.currentSegments(); len(s) > 0 {
		return s[len(s)-1]
	}
	return nil
}
