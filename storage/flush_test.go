package storage

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// With Replicated, an append alone requests no sync. FlushRecords and FlushInterval make it request
// one.
func TestFlushLimits(t *testing.T) {
	for name, tc := range map[string]struct {
		options Options
		appends int // how many appends it takes until a sync is requested
	}{
		"records":  {Options{Replicated: true, FlushRecords: 3}, 3},
		"interval": {Options{Replicated: true, FlushInterval: time.Millisecond}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			requested := make(chan *Log, 1)
			c := testConfig(testFS(t), &testCheckpointStore{})
			c.Schedule = func(l *Log) { requested <- l }
			l, _, err := Open(c, tc.options)
			if err != nil {
				t.Fatal(err)
			}
			for i := range tc.appends {
				if len(requested) > 0 && tc.options.FlushRecords > 0 {
					t.Errorf("a sync was requested after %d records, want none before %d", i, tc.appends)
				}
				mustAppend(t, l, testBatch{})
			}
			(<-requested).RunSync()
			if l.Durable() != l.End() {
				t.Errorf("records are durable up to %d after the sync, want %d", l.Durable(), l.End())
			}
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// The maximum age of each segment is Options.SegmentAge minus a random time, which is less than
// Options.SegmentJitter. A record past that age goes into a new segment.
func TestSegmentJitter(t *testing.T) {
	l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{SegmentAge: time.Hour, SegmentJitter: time.Minute})
	for i := range 20 {
		mustAppend(t, l, testBatch{timestamp: 1000})
		s := l.activeLocked()
		if s.jitter < 0 || s.jitter >= time.Minute {
			t.Fatalf("the maximum age of a segment is reduced by %s, want 0 or more, and less than a minute", s.jitter)
		}
		due := 1000 + wire.Timestamp((time.Hour - s.jitter).Milliseconds())
		mustAppend(t, l, testBatch{timestamp: due})
		if l.activeLocked() != s {
			t.Fatalf("segment %d ended when it had its maximum age of %s, want it to end only past that age", i, time.Hour-s.jitter)
		}
		if mustAppend(t, l, testBatch{timestamp: due + 1}); l.activeLocked() == s {
			t.Fatalf("segment %d is still active past its maximum age of %s, want a new segment", i, time.Hour-s.jitter)
		}
		if err := l.Roll(); err != nil {
			t.Fatal(err)
		}
	}
}
