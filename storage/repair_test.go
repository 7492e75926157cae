package storage

import (
	"bytes"
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// copyFuncFor returns a function for [Repair.Copy] that reads small parts of another log.
func copyFuncFor(t testing.TB, other *Log) func(Wanted) (Copied, error) {
	return func(q Wanted) (Copied, error) {
		t.Helper()
		source := new(logcopy.Description)
		s, code, err := Source{other}.Read(q.From, 300, other.End(), true, source)
		if err != nil || code != 0 {
			return Copied{}, errors.Join(err, code)
		}
		defer s.Release()
		b := make([]byte, s.Len())
		if _, err := s.ReadInto(b); err != nil {
			return Copied{}, err
		}
		c := Copied{Next: q.UpTo, CleanedTo: other.CleanedTo(), Source: source}
		for rest := b; len(rest) > 0 && batch.Header(rest).BaseOffset() < q.UpTo; {
			h := batch.Header(rest)
			c.Next, rest = h.NextOffset(), rest[h.Size():]
			c.Batches = b[:len(b)-len(rest)]
		}
		return c, nil
	}
}

// followerOf returns a log in memory with the same records as l.
func followerOf(t testing.TB, l *Log, o Options) (*Log, *vfs.Mem, *testCheckpointStore) {
	t.Helper()
	fs, k := testFS(t), &testCheckpointStore{}
	f, _ := testLog(t, fs, k, o)
	for rest := readAll(t, l, 0, l.End(), 1<<20); len(rest) > 0; {
		h := batch.Header(rest)
		h, rest = h[:h.Size()], rest[h.Size():]
		if _, code, err := f.AppendAsFollower(bytes.Clone(h)); code != 0 || err != nil {
			t.Fatalf("AppendAsFollower returned %v, %v; want no error", code, err)
		}
	}
	point, err := f.Checkpoint()
	if err != nil {
		t.Fatal(err)
	}
	k.kept.RecoveryPoint = point
	return f, fs, k
}

// Repair replaces a damaged segment by one with the records of another replica, and with new
// indexes. The other segments stay as they are. If the active segment is damaged, the first call of
// Repair only seals it. A call after the next checkpoint replaces it.
func TestADamagedSegmentIsReplaced(t *testing.T) {
	o := Options{SegmentBytes: 1024, IndexInterval: 100}
	other, _ := testLog(t, testFS(t), &testCheckpointStore{}, o)
	fillTransactions(t, other, 4)
	mustAppend(t, other, testBatch{valueBytes: 50, timestamp: 5000})
	want := readAll(t, other, 0, other.End(), 1<<20)
	aborted, err := other.AbortedTransactions(0, other.End())
	if err != nil || len(aborted) == 0 {
		t.Fatalf("aborted transactions %v, %v; want some", aborted, err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 4 {
		l, fs, k := followerOf(t, other, o)
		s := l.currentSegments()[i]
		for range 3 {
			flipBit(t, fs, s.LogName, random.IntN(int(s.Size())*8))
		}
		if b, err := vfs.ReadFile(fs, s.Path+segment.TxnIndexSuffix, 1<<20); err == nil && len(b) > 0 {
			flipBit(t, fs, s.Path+segment.TxnIndexSuffix, 5)
		}
		replaced, err := l.Repair(s.Base, Repair{Limit: l.End(), Copy: copyFuncFor(t, other)})
		if isActive := i == 3; isActive {
			if !errors.Is(err, ErrNotSealed) {
				t.Fatalf("repair of the active segment returned %v, want ErrNotSealed", err)
			}
			if _, err := l.Repair(s.Base, Repair{Limit: l.End(), Copy: copyFuncFor(t, other)}); !errors.Is(err, ErrNotSealed) {
				t.Fatalf("repair before the next checkpoint returned %v, want ErrNotSealed", err)
			}
			if _, err := l.Checkpoint(); err != nil {
				t.Fatal(err)
			}
			replaced, err = l.Repair(s.Base, Repair{Limit: l.End(), Copy: copyFuncFor(t, other)})
		}
		if err != nil || !replaced {
			t.Fatalf("segment %d: Repair returned %v, %v; want true", i, replaced, err)
		}
		for _, when := range []string{"after the repair", "after a restart"} {
			if got := readAll(t, l, 0, l.End(), 1<<20); !bytes.Equal(got, want) {
				t.Fatalf("segment %d, %s: the records differ at byte %d", i, when, firstDifference(got, want))
			}
			if damages, reindexed := verifyAll(t, l); len(damages) > 0 || reindexed > 0 {
				t.Fatalf("segment %d, %s: found corruption %v, and %d wrong indexes; want none", i, when, damages, reindexed)
			}
			if got, err := l.AbortedTransactions(0, l.End()); err != nil || len(got) != len(aborted) {
				t.Fatalf("segment %d, %s: aborted transactions %v, %v; want %v", i, when, got, err, aborted)
			}
			l.Abandon()
			l, _ = testLog(t, fs, k, o)
		}
	}
}

// The records of another replica are checked. If they cannot replace the damaged segment, the
// segment stays.
func TestUnfitRecordsReplaceNothing(t *testing.T) {
	o := Options{SegmentBytes: 1024}
	other, _ := testLog(t, testFS(t), &testCheckpointStore{}, o)
	fillSegments(t, other, 4)
	l, _, _ := followerOf(t, other, o)
	s := l.currentSegments()[1]
	before := readAll(t, l, 0, l.End(), 1<<20)
	for name, change := range map[string]func(c *Copied){
		"a flipped bit":             func(c *Copied) { c.Batches[len(c.Batches)-3] ^= 4 },
		"a cut batch":               func(c *Copied) { c.Batches = c.Batches[:len(c.Batches)-1] },
		"a missing batch":           func(c *Copied) { c.Batches = nil },
		"another leader epoch":      func(c *Copied) { batch.Header(c.Batches).SetLeaderEpoch(7) },
		"an offset below the range": func(c *Copied) { batch.Header(c.Batches).SetBaseOffset(s.Base - 1) },
		"an offset past the range":  func(c *Copied) { batch.Header(c.Batches).SetBaseOffset(s.End()) },
		"no progress":               func(c *Copied) { c.Next = s.Base },
		"too much":                  func(c *Copied) { c.Next = s.End() + 1 },
	} {
		good := copyFuncFor(t, other)
		replaced, err := l.Repair(s.Base, Repair{Limit: l.End(), Copy: func(q Wanted) (Copied, error) {
			c, err := good(q)
			change(&c)
			return c, err
		}})
		if !errors.Is(err, ErrUnfit) || replaced {
			t.Errorf("%s: Repair returned %v, %v; want ErrUnfit", name, replaced, err)
		}
	}
	if got := readAll(t, l, 0, l.End(), 1<<20); !bytes.Equal(got, before) {
		t.Error("the records have changed, want them as before")
	}
	names, err := l.config.FS.List(l.config.Dir)
	if err != nil || strings.Contains(strings.Join(names, " "), segment.CleanedSuffix) {
		t.Errorf("the directory has %v, %v; want no temporary files", names, err)
	}
	if _, err := l.Repair(s.Base, Repair{Limit: s.End() - 1, Copy: copyFuncFor(t, other)}); !errors.Is(err, ErrNotSealed) {
		t.Errorf("Repair past the limit returned %v, want ErrNotSealed", err)
	}
	if replaced, err := l.Repair(s.Base+1, Repair{Limit: math.MaxInt64, Copy: copyFuncFor(t, other)}); replaced || err != nil {
		t.Errorf("Repair where no segment starts returned %v, %v; want that nothing is replaced", replaced, err)
	}
}

// After a power cut at any operation of a repair, and one or two starts, the log has the damaged
// segment or the new one, and the rest of the log is as it was.
func TestPowerCutsDuringARepair(t *testing.T) {
	o := Options{SegmentBytes: 1024, IndexInterval: 100}
	other, _ := testLog(t, testFS(t), &testCheckpointStore{}, o)
	fillTransactions(t, other, 4)
	want := readAll(t, other, 0, other.End(), 1<<20)
	points := 0
	for seed := range uint64(4) {
		for at := 0; ; at++ {
			random := rand.New(rand.NewPCG(seed, uint64(at)))
			_, mem, k := followerOf(t, other, o)
			operations, isCounting := 0, false
			l, _ := testLog(t, vfs.Inject(mem, func(vfs.Op, string) error {
				if isCounting {
					if operations++; operations > at {
						return errors.New("power cut")
					}
				}
				return nil
			}), k, o)
			s := l.currentSegments()[seed%3]
			flipBit(t, mem, s.LogName, random.IntN(int(s.Size())*8))
			damaged := bytesOf(t, l, l.currentSegments())
			isCounting = true
			replaced, err := l.Repair(s.Base, Repair{Limit: l.End(), Copy: copyFuncFor(t, other)})
			isCounting = false
			if err == nil && replaced && operations <= at {
				break // the repair has no further operation
			}
			for start := range 2 {
				mem = mem.Crash(random)
				l, report := testLog(t, mem, k, o)
				if got := bytesOf(t, l, l.currentSegments()); !bytes.Equal(got, damaged) && !bytes.Equal(got, want) {
					t.Fatalf("seed %d, power cut at operation %d, start %d: got %d bytes that are neither the old nor the new ones", seed, at, start, len(got))
				}
				if report.Suspect != "" || l.End() != other.End() {
					t.Fatalf("seed %d, power cut at operation %d, start %d: the log ends at offset %d, and the reason why it is suspect is %q; want it to end at offset %d, and not to be suspect", seed, at, start, l.End(), report.Suspect, other.End())
				}
				if start == 1 {
					if _, err := l.Repair(s.Base, Repair{Limit: l.End(), Copy: copyFuncFor(t, other)}); err != nil {
						t.Fatal(err)
					}
					if got := readAll(t, l, 0, l.End(), 1<<20); !bytes.Equal(got, want) {
						t.Fatalf("seed %d, power cut at operation %d: the records differ after a second repair", seed, at)
					}
				}
			}
			points++
		}
	}
	if points < 60 {
		t.Errorf("%d crash points, want 60 or more", points)
	}
}

// Another replica that was compacted less far may still have a record whose tombstone is gone in
// this log. So its records are not used for a repair before it is compacted as far.
func TestRepairBringsNoDeletedRecordsBack(t *testing.T) {
	for seed := range uint64(10) {
		c := newCompactedLog(t, testFS(t), seed)
		for range 60 {
			c.append()
		}
		other, _, _ := followerOf(t, c.log, compactedOptions)
		c.checkpoint()
		if err := c.clean(); err != nil {
			t.Fatal(err)
		}
		if c.log.CleanedTo() == 0 {
			t.Fatal("nothing was cleaned")
		}
		s := c.log.currentSegments()[0]
		repair := Repair{Limit: c.keeper.kept.RecoveryPoint, Copy: copyFuncFor(t, other)}
		if _, err := c.log.Repair(s.Base, repair); !errors.Is(err, ErrUnfit) {
			t.Fatalf("seed %d: Repair from a log that was not compacted returned %v, want ErrUnfit", seed, err)
		}
		// Now the log itself serves as the other replica. It is compacted far enough, so the
		// segment is replaced, and has the same records as before.
		repair.Copy = copyFuncFor(t, c.log)
		if replaced, err := c.log.Repair(s.Base, repair); !replaced || err != nil {
			t.Fatalf("seed %d: Repair returned %v, %v; want true", seed, replaced, err)
		}
		c.check("after the repair")
		if damages, reindexed := verifyAll(t, c.log); len(damages) > 0 || reindexed > 0 {
			t.Fatalf("seed %d: found corruption %v, and %d wrong indexes; want none", seed, damages, reindexed)
		}
	}
}

// Another replica that was compacted further may have removed a tombstone, while this log still has
// the deleted record in an earlier segment. A repair of any segment must leave all keys deleted.
func TestRepairFromAReplicaThatHasRemovedTombstones(t *testing.T) {
	for seed := range uint64(20) {
		other := newCompactedLog(t, testFS(t), seed)
		for range 60 {
			other.append()
		}
		l, _, k := followerOf(t, other.log, compactedOptions)
		if err := other.log.Roll(); err != nil {
			t.Fatal(err)
		}
		other.checkpoint()
		want := valuesByKey(t, l)
		for range 2 {
			mustAppend(t, other.log, testBatch{}) // only a log with new records is cleaned
			if err := other.log.Roll(); err != nil {
				t.Fatal(err)
			}
			other.checkpoint()
			if _, err := other.log.Clean(Cleaning{Limit: other.log.End(), Keys: clean.NewOffsetMap(1<<20, clean.Seed{})}); err != nil {
				t.Fatal(err)
			}
			other.log.AllowRemovalBelow(other.log.CleanedTo())
			other.now = other.now.Add(compactedOptions.Compaction.DeleteRetention)
		}
		sealed := l.currentSegments()[:len(l.currentSegments())-1]
		base := sealed[len(sealed)-1-int(seed)%2].Base
		if replaced, err := l.Repair(base, Repair{Limit: k.kept.RecoveryPoint, Copy: copyFuncFor(t, other.log)}); !replaced || err != nil {
			t.Fatalf("seed %d: Repair returned %v, %v; want true", seed, replaced, err)
		}
		if got := valuesByKey(t, l); !maps.Equal(got, want) {
			t.Fatalf("seed %d: after the repair the log has the values %v, want %v", seed, got, want)
		}
		if damages, reindexed := verifyAll(t, l); len(damages) > 0 || reindexed > 0 {
			t.Fatalf("seed %d: found corruption %v, and %d wrong indexes; want none", seed, damages, reindexed)
		}
	}
}

// valuesByKey returns the newest value of each key in a log, without the deleted keys.
func valuesByKey(t testing.TB, l *Log) map[string]string {
	t.Helper()
	values := map[string]string{}
	for rest := readAll(t, l, l.Start(), l.End(), 1<<20); len(rest) > 0; {
		h := batch.Header(rest)
		h, rest = h[:h.Size()], rest[h.Size():]
		plain, err := h.Plain(nil, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		var r batch.Record
		it := h.Iterate(plain)
		for it.Next(&r) {
			if values[string(r.Key)] = string(r.Value); r.Value == nil {
				delete(values, string(r.Key))
			}
		}
		if err := it.Err(); err != nil {
			t.Fatal(err)
		}
	}
	return values
}
