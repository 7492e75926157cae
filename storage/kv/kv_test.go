package kv

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/wire"
)

// After a power cut at any moment, the store has the effects of a prefix of the log, and Applied
// returns the end of that prefix.
func TestACrashLeavesAPrefix(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 1))
		fs := vfs.NewCrashableMem()
		s, err := OpenFS("offsets", fs)
		if err != nil {
			t.Fatal(err)
		}
		n := 1 + r.IntN(300)
		for i := range n {
			b := s.Partition(ConsumerOffsets, 3).NewBatch()
			b.Set([]byte{byte(i % 7)}, fmt.Append(nil, i))
			b.Set([]byte("last"), fmt.Append(nil, i))
			if err := b.Commit(Applied{Next: wire.Offset(i + 1), Epoch: 2}); err != nil {
				t.Fatal(err)
			}
		}
		crashed := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: r.IntN(101), RNG: r})
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		s, err = OpenFS("offsets", crashed)
		if err != nil {
			t.Fatal(err)
		}
		partition := s.Partition(ConsumerOffsets, 3)
		a, err := partition.Applied()
		if err != nil || int(a.Next) > n {
			t.Fatalf("seed %d: Applied returned %+v, %v; want a prefix of the log", seed, a, err)
		}
		for key := range byte(7) {
			want := ""
			for i := range int(a.Next) {
				if i%7 == int(key) {
					want = fmt.Sprint(i)
				}
			}
			got, err := partition.Get([]byte{key})
			if err != nil || string(got) != want {
				t.Fatalf("seed %d: applied to %d, key %d is %q, want %q (%v)", seed, a.Next, key, got, want, err)
			}
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// The keys of a partition are not mixed with those of the next partition, or of another topic.
func TestPartitionsAreSeparate(t *testing.T) {
	s, err := OpenFS("offsets", vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	parts := []*Partition{s.Partition(ConsumerOffsets, 1), s.Partition(ConsumerOffsets, 2), s.Partition(ConsumerOffsets+1, 1)}
	for i, p := range parts {
		b := p.NewBatch()
		for _, key := range []string{"a", "ab", "b", "\xff"} {
			b.Set([]byte(key), fmt.Append(nil, key, i))
		}
		if err := b.Commit(Applied{Topic: wire.TopicID{7, 15: 9}, Next: 1 << 40, Epoch: wire.LeaderEpoch(i)}); err != nil {
			t.Fatal(err)
		}
	}
	// scan returns the keys and values of a partition, read in steps of n keys.
	scan := func(p *Partition, prefix string, n int) (found []string) {
		var from []byte
		for first := true; first || from != nil; first = false {
			before := len(found)
			if from, err = p.ScanSome([]byte(prefix), from, n, func(key, value []byte) error {
				found = append(found, fmt.Sprintf("%s=%s", key, value))
				return nil
			}); err != nil || n > 0 && len(found) > before+n {
				t.Fatalf("ScanSome of at most %d keys returned %d, error %v", n, len(found)-before, err)
			}
		}
		return found
	}
	for i, p := range parts {
		for prefix, keys := range map[string][]string{"": {"a", "ab", "b", "\xff"}, "a": {"a", "ab"}, "\xff": {"\xff"}, "c": nil} {
			var want []string
			for _, key := range keys {
				want = append(want, fmt.Sprintf("%s=%s%d", key, key, i))
			}
			for _, n := range []int{-1, 1, 2, 4} {
				if got := scan(p, prefix, n); !slices.Equal(got, want) {
					t.Errorf("parts[%d], prefix %q, steps of %d: keys %q, want %q", i, prefix, n, got, want)
				}
			}
		}
	}
	b := parts[0].NewBatch()
	b.Set([]byte("a"), nil)
	if err := b.Discard(); err != nil {
		t.Fatal(err)
	}
	if err := parts[1].Drop(); err != nil {
		t.Fatal(err)
	}
	for i, want := range []Applied{{Topic: wire.TopicID{7, 15: 9}, Next: 1 << 40}, {}, {Topic: wire.TopicID{7, 15: 9}, Next: 1 << 40, Epoch: 2}} {
		a, err := parts[i].Applied()
		if err != nil || a != want {
			t.Errorf("parts[%d]: Applied returned %+v, %v after parts[1] was dropped; want %+v", i, a, err, want)
		}
		if v, err := parts[i].Get([]byte("a")); err != nil || (v != nil) != (i != 1) {
			t.Errorf("parts[%d]: key a is %q (%v) after parts[1] was dropped; want a value in all but parts[1]", i, v, err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// A store with keys of the first release is emptied when it is opened, and then used. The same
// holds if this version has written its own keys before.
func TestAStoreOfTheFirstReleaseIsMadeAnew(t *testing.T) {
	fs := vfs.NewMem()
	for range 2 {
		s, err := OpenFS("offsets", fs)
		if err != nil {
			t.Fatal(err)
		}
		p := s.Partition(ConsumerOffsets, 0)
		if a, err := p.Applied(); err != nil || a != (Applied{}) {
			t.Fatalf("Applied returned %+v, %v after a start of the first release, want zero", a, err)
		}
		if err := p.NewBatch().Commit(Applied{Next: 9}); err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if s, err = OpenFS("offsets", fs); err != nil {
			t.Fatal(err)
		}
		if a, err := s.Partition(ConsumerOffsets, 0).Applied(); err != nil || a.Next != 9 {
			t.Fatalf("Applied returned %+v, %v after a start of this version, want offset 9", a, err)
		}
		const applied = 1 // a kind of the first release
		if err := dbOf(s).Set([]byte{applied, 0, 0, 0, 0}, make([]byte, appliedBytes), nil); err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
