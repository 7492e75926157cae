package storage

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// compactedLog is a log with cleanup.policy=compact, and beside it what was written to it.
type compactedLog struct {
	t      testing.TB
	fs     vfs.FS
	keeper *testCheckpointStore
	random *rand.Rand
	now    time.Time
	log    *Log
	// written has all records that were appended and not truncated, by offset. A record without a
	// value is a tombstone.
	written map[wire.Offset]keyValue
	// cleaningLimit is the Limit that was passed to the last cleaning. If the map was full, the
	// cleaning ended below this limit. Brokers truncate only records above the high watermark,
	// which is never below this limit.
	cleaningLimit wire.Offset
}

type keyValue struct {
	key   string
	value *string
}

var compactedOptions = Options{SegmentBytes: 2048, IndexInterval: 200, Compaction: &Compaction{MaxLag: time.Hour, DeleteRetention: time.Minute}}

func newCompactedLog(t testing.TB, fs vfs.FS, seed uint64) *compactedLog {
	c := &compactedLog{t: t, fs: fs, keeper: &testCheckpointStore{}, random: rand.New(rand.NewPCG(seed, 0)), now: time.UnixMilli(1_000_000), written: map[wire.Offset]keyValue{}}
	c.open()
	return c
}

func (c *compactedLog) open() {
	c.t.Helper()
	config := testConfig(c.fs, c.keeper)
	config.Now = func() time.Time { return c.now }
	l, _, err := Open(config, compactedOptions)
	if err != nil {
		c.t.Fatal(err)
	}
	c.log = l
}

// append appends a batch of a few records with random keys.
func (c *compactedLog) append() {
	c.t.Helper()
	var b batch.Builder
	b.Reset(batch.Template{Codec: compress.Codec(c.random.IntN(5)), ProducerID: wire.NoProducerID, ProducerEpoch: -1, BaseSequence: -1})
	first := c.log.End()
	n := 1 + c.random.IntN(4)
	for i := range n {
		r := keyValue{key: fmt.Sprint("key", c.random.IntN(12))}
		if c.random.IntN(5) > 0 {
			r.value = new(fmt.Sprint("value ", first, i, c.random.Uint64()))
		}
		var value []byte
		if r.value != nil {
			value = []byte(*r.value)
		}
		if err := b.Append(wire.Timestamp(c.now.UnixMilli()), []byte(r.key), value, nil); err != nil {
			c.t.Fatal(err)
		}
		c.written[first+wire.Offset(i)] = r
	}
	h, err := b.Finish()
	if err != nil {
		c.t.Fatal(err)
	}
	if _, code, err := c.log.AppendAsLeader(Append{Batches: h, LeaderEpoch: 1}); code != 0 || err != nil {
		c.t.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
	}
}

func (c *compactedLog) checkpoint() {
	c.t.Helper()
	point, err := c.log.Checkpoint()
	if err != nil {
		c.t.Fatal(err)
	}
	c.keeper.kept.RecoveryPoint = point
}

// clean cleans the log with a map for few keys, or for all.
func (c *compactedLog) clean() error {
	keys := clean.NewOffsetMap([]int{100, 1 << 20}[c.random.IntN(2)], clean.Seed{1, 2})
	c.cleaningLimit = c.keeper.kept.RecoveryPoint
	_, err := c.log.Clean(Cleaning{Limit: c.cleaningLimit, Keys: keys})
	c.log.AllowRemovalBelow(c.log.CleanedTo()) // as the leader of a partition with one replica does
	return err
}

// check fails the test unless the log has the newest record of each key, and nothing that was not
// written. A tombstone may be missing. The parameter `when` is for the message. The result is the
// number of records in the log.
func (c *compactedLog) check(when string) (records int) {
	c.t.Helper()
	// pastNewest has the offset past the newest record of each key. 0: the key has no record.
	pastNewest := map[string]wire.Offset{}
	for o, r := range c.written {
		pastNewest[r.key] = max(pastNewest[r.key], o+1)
	}
	for rest := readAll(c.t, c.log, c.log.Start(), c.log.End(), 1<<20); len(rest) > 0; {
		h := batch.Header(rest)
		h, rest = h[:h.Size()], rest[h.Size():]
		plain, err := h.Plain(nil, 1<<20)
		if err != nil {
			c.t.Fatal(err)
		}
		var r batch.Record
		it := h.Iterate(plain)
		for it.Next(&r) {
			want, ok := c.written[r.Offset]
			if !ok || string(r.Key) != want.key || (r.Value == nil) != (want.value == nil) || want.value != nil && string(r.Value) != *want.value {
				c.t.Fatalf("%s: the record at offset %d has key %q and value %q; want what was written there", when, r.Offset, r.Key, r.Value)
			}
			if records++; pastNewest[want.key] == r.Offset+1 {
				delete(pastNewest, want.key)
			}
		}
		if err := it.Err(); err != nil {
			c.t.Fatal(err)
		}
	}
	for key, past := range pastNewest {
		if past-1 >= c.log.Start() && c.written[past-1].value != nil {
			c.t.Fatalf("%s: the newest record of %s, at offset %d, is missing", when, key, past-1)
		}
	}
	return records
}

func (c *compactedLog) truncate(to wire.Offset) {
	c.t.Helper()
	end, err := c.log.Truncate(to)
	if err != nil {
		c.t.Fatal(err)
	}
	maps.DeleteFunc(c.written, func(o wire.Offset, _ keyValue) bool { return o >= end })
}

// A cleaning leaves one record for each key, except in the active segment. After a restart, the log
// counts as clean. After a truncation into the cleaned part, it counts as dirty.
func TestCleanLeavesTheNewestRecords(t *testing.T) {
	c := newCompactedLog(t, testFS(t), 1)
	for len(c.log.currentSegments()) < 8 {
		c.append()
	}
	c.checkpoint()
	size := c.log.Size()
	dirt, err := c.log.Dirt(c.log.End())
	if err != nil || dirt.Ratio() != 1 || !dirt.IsDue(compactedOptions.Compaction) {
		t.Errorf("Dirt returned %+v, %v; want a log that is dirty and due", dirt, err)
	}
	if _, err := c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(1<<20, clean.Seed{})}); err != nil {
		t.Fatal(err)
	}
	c.check("after the first cleaning")
	for range 20 {
		c.append()
	}
	c.checkpoint()
	// The segments are small now, and are joined.
	if _, err := c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(1<<20, clean.Seed{})}); err != nil {
		t.Fatal(err)
	}
	active := c.log.activeLocked()
	if kept, most := c.check("after the cleaning"), 12+int(c.log.End()-active.Base); kept > most {
		t.Errorf("%d records are left, want at most %d: one for each key, and those of the active segment", kept, most)
	}
	if got := c.log.Size(); got >= size/2 || len(c.log.currentSegments()) > 3 {
		t.Errorf("%d bytes are left in %d segments; want less than half of %d, in at most 3 segments", got, len(c.log.currentSegments()), size)
	}
	if err := c.log.Close(); err != nil {
		t.Fatal(err)
	}
	c.open()
	if dirt, err := c.log.Dirt(c.log.End()); err != nil || dirt.DirtyBytes != 0 || dirt.CleanBytes == 0 {
		t.Errorf("after a restart, Dirt returned %+v, %v; want clean bytes, and no dirty ones", dirt, err)
	}
	c.truncate(1)
	for len(c.log.currentSegments()) < 3 {
		c.append()
	}
	c.checkpoint()
	if dirt, err := c.log.Dirt(c.log.End()); err != nil || dirt.CleanBytes != 0 || dirt.DirtyBytes == 0 {
		t.Errorf("after a truncation, Dirt returned %+v, %v; want dirty bytes alone", dirt, err)
	}
}

// Random appends, cleanings, truncations, deletions and restarts lose no newest record of a key.
func TestRandomCleanings(t *testing.T) {
	for seed := range uint64(8) {
		c := newCompactedLog(t, testFS(t), seed)
		for step := range 150 {
			c.now = c.now.Add(time.Duration(c.random.IntN(20)) * time.Second)
			what := "append"
			switch c.random.IntN(20) {
			case 0:
				what = "checkpoint"
				c.checkpoint()
			case 1, 2:
				what = "clean"
				c.checkpoint()
				if err := c.clean(); err != nil {
					t.Fatalf("seed %d, step %d: %v", seed, step, err)
				}
			case 3:
				what = "truncate"
				c.truncate(max(c.cleaningLimit, c.log.End()-wire.Offset(c.random.IntN(30))))
			case 4:
				what = "delete"
				if _, err := c.log.SetLogStart(c.log.Start() + wire.Offset(c.random.IntN(10))); err != nil {
					t.Fatal(err)
				}
			case 5:
				what = "roll"
				if err := c.log.Roll(); err != nil {
					t.Fatal(err)
				}
			case 6:
				what = "restart"
				if err := c.log.Close(); err != nil {
					t.Fatal(err)
				}
				c.keeper.kept.Clean, c.keeper.kept.RecoveryPoint = true, c.log.End()
				c.open()
				c.keeper.kept.Clean = false
			default:
				c.append()
			}
			c.check(fmt.Sprintf("seed %d, step %d, %s", seed, step, what))
		}
	}
}

// A power cut at any file operation of a cleaning loses nothing, even if the power fails again
// during the next start. CLEANING_CRASHES is the number of power cuts.
func TestPowerCutsDuringACleaning(t *testing.T) {
	want := 100
	if s := os.Getenv("CLEANING_CRASHES"); s != "" {
		n, err := strconv.Atoi(s)
		if err != nil {
			t.Fatal(err)
		}
		want = n
	}
	powerCuts := 0
	for seed := uint64(0); powerCuts < want; seed++ {
		for at := 0; ; at++ {
			operationsLeft := -1 // operations until the power cut; -1: none is coming
			mem := testFS(t)
			inject := func(vfs.Op, string) error {
				if operationsLeft == 0 {
					return errors.New("power cut")
				}
				operationsLeft = max(operationsLeft-1, -1)
				return nil
			}
			c := newCompactedLog(t, vfs.Inject(mem, inject), seed)
			for range 40 {
				c.append()
			}
			c.checkpoint()
			if seed%2 == 1 { // the power cut comes during the second cleaning
				if err := c.clean(); err != nil {
					t.Fatal(err)
				}
				for range 20 {
					c.append()
				}
				c.checkpoint()
				c.now = c.now.Add(2 * time.Minute)
			}
			operationsLeft = at
			err := c.clean()
			if operationsLeft >= 0 && err == nil {
				break
			}
			random := rand.New(rand.NewPCG(seed, uint64(at)))
			for start := range 2 {
				mem, operationsLeft = mem.Crash(random), -1
				if start == 0 {
					operationsLeft = random.IntN(40) // the first start is interrupted too
				}
				c.fs = vfs.Inject(mem, inject)
				config := testConfig(c.fs, c.keeper)
				l, _, err := Open(config, compactedOptions)
				if err != nil && start == 1 {
					t.Fatalf("seed %d, power cut at operation %d: %v", seed, at, err)
				}
				if c.log = l; err == nil && operationsLeft < 0 {
					c.check(fmt.Sprintf("seed %d, power cut at operation %d, start %d", seed, at, start))
				}
			}
			if end := c.log.End(); end != c.keeper.kept.RecoveryPoint || c.log.Suspect() != "" {
				t.Fatalf("seed %d, power cut at operation %d: the log ends at offset %d, and the reason why it is suspect is %q; want it to end at offset %d, and not to be suspect", seed, at, end, c.log.Suspect(), c.keeper.kept.RecoveryPoint)
			}
			operationsLeft = -1
			c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(1<<20, clean.Seed{})})
			c.check(fmt.Sprintf("seed %d, power cut at operation %d, after the next cleaning", seed, at))
			powerCuts++
		}
	}
	t.Logf("%d power cuts", powerCuts)
}

// A cleaning never removes a damaged batch: it fails, and the log is whole once the bit is restored.
func TestACleaningDropsNoBatchWithAFlippedBit(t *testing.T) {
	for bit := range batch.HeaderSize * 8 {
		c := newCompactedLog(t, testFS(t), 1)
		for range 30 {
			c.append()
		}
		if err := c.log.Roll(); err != nil {
			t.Fatal(err)
		}
		c.checkpoint()
		segments := c.log.currentSegments()
		s := segments[len(segments)-2]
		var positions []int64
		if _, err := s.VisitBatches(s.Base, s.End(), func(_ batch.Header, p int64) error { positions = append(positions, p); return nil }); err != nil {
			t.Fatal(err)
		}
		at := int(positions[len(positions)-2])*8 + bit
		flipBit(t, c.fs, s.LogName, at)
		if _, err := c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(1<<12, clean.Seed{1, 2})}); err == nil {
			t.Fatalf("bit %d of byte %d of a header is flipped, and the cleaning has not noticed it", bit%8, bit/8)
		}
		flipBit(t, c.fs, s.LogName, at)
		c.check(fmt.Sprint("bit ", bit))
	}
}

func TestACleaningGivesWayToARepair(t *testing.T) {
	c := newCompactedLog(t, testFS(t), 1)
	for range 60 {
		c.append()
	}
	c.checkpoint()
	repaired, portions := make(chan error, 1), 0
	_, err := c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(1<<12, clean.Seed{1, 2}), Pace: func(int, int) error {
		if portions++; portions == 1 {
			go func() { _, err := c.log.Repair(1, Repair{}); repaired <- err }() // no segment starts at 1
			wait.Until(t, "the repair waits", func() bool { return c.log.waitingRepairs.Load() > 0 })
		}
		return nil
	}})
	if err = errors.Join(err, <-repaired); err != nil || portions != 1 {
		t.Errorf("the cleaning read %d portions, and the error is %v; want it to end after one", portions, err)
	}
	c.check("after the cleaning")
}
