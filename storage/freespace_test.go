package storage

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

// newLogOfOneSegment returns a compacted log with 50 records of 100 KB.
func newLogOfOneSegment(t *testing.T) *Log {
	l := newCompactedLog(t, testFS(t), 1).log
	options := compactedOptions
	options.SegmentBytes = 1 << 30
	if err := l.SetOptions(options); err != nil {
		t.Fatal(err)
	}
	for range 50 {
		mustAppend(t, l, testBatch{valueBytes: 100_000})
	}
	return l
}

func TestAFullDiskGivesUpTheActiveSegment(t *testing.T) {
	for start, want := range map[wire.Offset][]wire.Offset{0: {0, 50}, 49: {0, 50}, 50: nil} {
		l := newLogOfOneSegment(t)
		if code, err := l.SetLogStart(start); code != wire.ErrNone || err != nil {
			t.Fatal(code, err)
		}
		err := Deleter{Log: l}.FreeSpace(l.End())
		var bases []wire.Offset
		for _, s := range l.currentSegments() {
			bases = append(bases, s.Base)
		}
		if err != nil || !slices.Equal(bases, want) || l.Start() != start || l.End() != 50 || len(l.mu.trash) > 0 {
			t.Errorf("trimmed to %d: offsets %d to %d in the segments %v, error %v; want %v", start, l.Start(), l.End(), bases, err, want)
		}
	}
}

func TestTheCheckOfADeletedSegmentEndsAtOnce(t *testing.T) {
	l, pauses := newLogOfOneSegment(t), 0
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	v, _, err := l.VerifySegment(0, func(int) error {
		pauses++
		return l.TruncateFullyAndStartAt(50)
	})
	if pauses != 1 || err != nil || v.Damage != nil {
		t.Errorf("got %d pauses, the error %v and the corruption %v; want one pause", pauses, err, v.Damage)
	}
}
