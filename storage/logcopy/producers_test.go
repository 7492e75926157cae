package logcopy

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

func TestNoLiveProducerCountsAsExpired(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var ids []wire.ProducerID
		for range random.IntN(40) {
			ids = append(ids, wire.ProducerID(random.IntN(100)-2))
		}
		r := wire.NewReader(NewLiveProducers(50, ids).AppendTo(nil))
		exact := ReadLiveProducers(&r)
		limit := 1 + random.IntN(10)
		coarse := exact.Coarsened(limit)
		if len(coarse.ranges) > limit {
			t.Fatalf("seed %d: got %d ranges, want at most %d", seed, len(coarse.ranges), limit)
		}
		for id := range wire.ProducerID(101) {
			isLive := slices.Contains(ids, id)
			if exact.HasExpired(id, 49) == isLive || isLive && coarse.HasExpired(id, 49) {
				t.Fatalf("seed %d: producer %d counts as expired: %t, and in the coarse set: %t; the live ones are %d", seed, id, exact.HasExpired(id, 49), coarse.HasExpired(id, 49), ids)
			}
			if exact.HasExpired(id, 50) || exact.UpTo(30).HasExpired(id, 30) {
				t.Fatalf("seed %d: producer %d counts as expired for a batch past the end of the set", seed, id)
			}
		}
	}
}

func TestACoarseSetKeepsTheWidestGaps(t *testing.T) {
	got := NewLiveProducers(1, []wire.ProducerID{3, 5, 1000, 1002, 1010, 5000}).Coarsened(3).ranges
	if want := []producerRange{{3, 5}, {1000, 1010}, {5000, 5000}}; !slices.Equal(got, want) {
		t.Errorf("got the ranges %v, want %v", got, want)
	}
}

// Brokers of other versions, and restores, read this form.
func TestLiveProducersKeepTheirForm(t *testing.T) {
	const want = "\x64\x04\x06\x02\x0c\x00"
	if got := NewLiveProducers(50, []wire.ProducerID{10, 3, 4}).AppendTo(nil); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for n := 1; n < len(want); n++ {
		if r := wire.NewReader([]byte(want[:n])); ReadLiveProducers(&r) != nil || r.Err() == nil {
			t.Errorf("the first %d bytes were decoded, want an error", n)
		}
	}
}
