package storage

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/wire"
)

const month = 30 * 24 * time.Hour

// testTime is a value for [Config.AgreedTime].
type testTime struct {
	now      time.Time
	isAgreed bool
}

func (c *testTime) read() (time.Time, bool) { return c.now, c.isAgreed }

func (c *testTime) open(t *testing.T, config Config, o Options) *Log {
	t.Helper()
	config.AgreedTime = c.read
	l, _, err := Open(config, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Abandon)
	return l
}

func wantRetained(t *testing.T, l *Log, start wire.Offset, producers int) {
	t.Helper()
	if _, err := l.Retain(l.End()); err != nil || l.Start() != start || len(l.ActiveProducers()) != producers {
		t.Fatalf("the log starts at %d with %d producers, error %v; want %d and %d", l.Start(), len(l.ActiveProducers()), err, start, producers)
	}
}

func TestOnlyAnAgreedTimeDeletesByAge(t *testing.T) {
	begin := time.Now().Add(month) // this machine's clock, which stamps the files, is behind
	for _, timestamp := range []wire.Timestamp{wire.Timestamp(begin.UnixMilli()), wire.NoTimestamp} {
		clock := &testTime{begin, true}
		l := clock.open(t, testConfig(testFS(t), &testCheckpointStore{}), Options{RetentionAge: time.Minute})
		mustAppend(t, l, testBatch{timestamp: timestamp, idPlusOne: 1})
		wantRetained(t, l, 0, 1)
		if at, _ := l.RetentionDue(); at.Sub(l.config.Now()).Round(time.Second) != time.Minute {
			t.Errorf("retention is due after %s on the local clock, want a minute", at.Sub(l.config.Now()))
		}
		*clock = testTime{begin.Add(month), false}
		wantRetained(t, l, 0, 1)
		if ends, _ := l.Tiers().Surplus(LocalRetention{Age: time.Minute, Bytes: -1}, false); len(ends) > 0 {
			t.Errorf("the segments up to %v are due for the tier, want none", ends)
		}
		clock.isAgreed = true
		wantRetained(t, l, 1, 0)
	}
}

func TestAStampInTheFutureKeepsNoFileOfATieredLog(t *testing.T) {
	clock := &testTime{time.Now(), true}
	l := clock.open(t, testConfig(testFS(t), &testCheckpointStore{}), Options{RetentionAge: time.Minute})
	mustAppend(t, l, testBatch{timestamp: wire.Timestamp(clock.now.Add(month).UnixMilli())})
	for want := range 2 {
		if ends, err := l.Tiers().Surplus(LocalRetention{Age: time.Minute, Bytes: -1}, false); err != nil || len(ends) != want {
			t.Errorf("after %d hours, %d segments are due for the tier (error %v); want %d", want, len(ends), err, want)
		}
		clock.now = clock.now.Add(time.Hour)
	}
	wantRetained(t, l, 0, 0)
}

func TestAGuessOfTheTimeKeepsNoFileOfATieredLog(t *testing.T) {
	clock := &testTime{time.Now().Add(month), false}
	l := clock.open(t, testConfig(testFS(t), &testCheckpointStore{}), Options{RetentionAge: time.Minute})
	mustAppend(t, l, testBatch{timestamp: wire.Timestamp(clock.now.UnixMilli())})
	*clock = testTime{time.Now().Add(time.Hour), true}
	if ends, err := l.Tiers().Surplus(LocalRetention{Age: time.Minute, Bytes: -1}, false); err != nil || len(ends) != 1 {
		t.Errorf("%d segments are due for the tier (error %v); want 1", len(ends), err)
	}
	wantRetained(t, l, 0, 0)
}

func TestRetentionBySizeNeedsNoAgreedTime(t *testing.T) {
	l := new(testTime).open(t, testConfig(testFS(t), &testCheckpointStore{}), Options{SegmentBytes: 2048, RetentionBytes: 1000})
	for range 3 {
		mustAppend(t, l, testBatch{valueBytes: 1500})
	}
	wantRetained(t, l, 2, 0)
}

func TestAStartWithAWrongClockForgetsNoProducer(t *testing.T) {
	for _, by := range []time.Duration{month, -month} {
		fs, keeper, right := testFS(t), &testCheckpointStore{}, testTime{time.Now(), true}
		l := right.open(t, testConfig(fs, keeper), Options{RetentionAge: Unlimited})
		mustAppend(t, l, seqBatch(1, 0, 0, 1))
		if _, err := l.Checkpoint(); err != nil {
			t.Fatal(err)
		}
		keeper.kept.RecoveryPoint = l.End()
		mustAppend(t, l, seqBatch(2, 0, 0, 1)) // this one is in no snapshot
		l.Abandon()
		clock := &testTime{right.now.Add(by), false}
		l = clock.open(t, testConfig(fs, keeper), Options{RetentionAge: Unlimited})
		*clock = right
		wantRetained(t, l, 0, 2)
		clock.now = clock.now.Add(25 * time.Hour)
		wantRetained(t, l, 0, 0)
	}
}

func TestASnapshotWithAGuessedTimeForgetsNoProducer(t *testing.T) {
	for _, reload := range []string{"truncation", "restart", "restart with the wrong clock"} {
		t.Run(reload, func(t *testing.T) {
			fs, keeper, right := testFS(t), &testCheckpointStore{}, testTime{time.Now(), true}
			clock := right
			open := func() *Log { return clock.open(t, testConfig(fs, keeper), Options{RetentionAge: Unlimited}) }
			b := seqBatch(1, 0, 0, 1)
			b.timestamp = wire.NoTimestamp // so the record does not show when the producer wrote
			l := open()
			mustAppend(t, l, b)
			l.Abandon()
			clock = testTime{right.now.Add(-month), false}
			l = open()
			if _, err := l.Checkpoint(); err != nil { // for a larger log, Open writes the snapshot
				t.Fatal(err)
			}
			keeper.kept.RecoveryPoint = l.End()
			clock = right
			wantRetained(t, l, 0, 1)

			switch reload {
			case "truncation":
				mustAppend(t, l, testBatch{})
				if _, err := l.Truncate(1); err != nil {
					t.Fatal(err)
				}
			case "restart with the wrong clock":
				clock = testTime{right.now.Add(time.Hour - month), false}
				fallthrough
			case "restart":
				l.Abandon()
				l = open()
			}
			clock = right
			wantRetained(t, l, 0, 1)
			if r := mustAppend(t, l, b); !r.Duplicate {
				t.Errorf("the retried append returned %+v, want a duplicate", r)
			}
			clock.now = clock.now.Add(25 * time.Hour)
			wantRetained(t, l, 0, 0)
		})
	}
}

func TestAWriteWithoutAnAgreedTimeAgesFromTheAgreement(t *testing.T) {
	for _, by := range []time.Duration{month, -month} {
		clock := &testTime{time.Now(), true}
		l := clock.open(t, testConfig(testFS(t), &testCheckpointStore{}), Options{RetentionAge: Unlimited})
		*clock = testTime{time.Now().Add(by), false}
		mustAppend(t, l, seqBatch(1, 0, 0, 1))
		*clock = testTime{time.Now(), true}
		if at, ok := l.ProducersDue(); !ok || at.After(l.config.Now()) {
			t.Errorf("ProducersDue returned %v and %v, want the present, since the producer has no time yet", at, ok)
		}
		wantRetained(t, l, 0, 1)
		clock.now = clock.now.Add(23 * time.Hour)
		wantRetained(t, l, 0, 1)
		clock.now = clock.now.Add(2 * time.Hour)
		wantRetained(t, l, 0, 0)
	}
}

func TestTombstonesAgeOnlyByAnAgreedTime(t *testing.T) {
	c, clock := newCompactedLog(t, testFS(t), 1), &testTime{}
	defer c.log.Abandon()
	c.log.config.AgreedTime = clock.read
	for range 50 {
		c.append()
	}
	// cleanAt returns how many keys are left. The cleaner needs a new record, and drops one without a key.
	cleanAt := func(months time.Duration, isAgreed bool) int64 {
		*clock = testTime{c.now.Add(months * month), isAgreed}
		mustAppend(t, c.log, testBatch{})
		if err := c.log.Roll(); err != nil {
			t.Fatal(err)
		}
		if _, err := c.log.Checkpoint(); err != nil {
			t.Fatal(err)
		}
		c.log.AllowRemovalBelow(c.log.CleanedTo())
		done, err := c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(1<<20, clean.Seed{})})
		if err != nil {
			t.Fatal(err)
		}
		return done.RecordsKept
	}
	all := cleanAt(0, false)
	if kept := cleanAt(1, true); kept != all {
		t.Errorf("%d of %d keys are left; want no delete horizon from a time that was not agreed", kept, all)
	}
	if kept := cleanAt(2, false); kept != all {
		t.Errorf("%d of %d keys are left; want no delete horizon to pass without an agreement", kept, all)
	}
	if kept := cleanAt(2, true); kept >= all {
		t.Errorf("%d of %d keys are left; want the tombstones to be gone", kept, all)
	}
}
