package storage

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// Records without timestamps do not show how old they are. Their segment must nevertheless be
// sealed when segment.ms has passed since its first batch. Otherwise retention could never delete
// it while producers write to the log.
func TestASegmentWithoutTimestampsRollsByAge(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	c := testConfig(testFS(t), &testCheckpointStore{})
	c.Now = func() time.Time { return now }
	l, _, err := Open(c, Options{SegmentAge: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct {
		sinceLast    time.Duration
		wantSegments int
	}{{0, 1}, {time.Hour, 1}, {time.Millisecond, 2}, {time.Hour, 2}, {time.Second, 3}} {
		now = now.Add(step.sinceLast)
		mustAppend(t, l, testBatch{timestamp: wire.NoTimestamp})
		if n := len(l.currentSegments()); n != step.wantSegments {
			t.Errorf("after append %d there are %d segments, want %d", i, n, step.wantSegments)
		}
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}
