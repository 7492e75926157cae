package bounds

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"
)

const mib = 1 << 20

func TestAdmits(t *testing.T) {
	half := Settings{Percent: 50} // 128 MiB, with a reserve of 16 MiB and a floor of 4 MiB
	modest := demand{1000, 1000}
	neighbor := demand{100 * mib, 1000}
	offender := demand{100 * mib, 100 * mib}
	for _, c := range []struct {
		name     string
		settings Settings
		used     Bytes
		want     [3]bool // for the three demands
	}{
		{"below the bound", half, Bytes{Producers: 127 * mib}, [3]bool{true, true, true}},
		{"at the bound", half, Bytes{Producers: 128 * mib}, [3]bool{true, true, false}},
		{"kinds share it", half, Bytes{Producers: 64 * mib, Groups: 64 * mib}, [3]bool{true, true, false}},
		{"members do not", half, Bytes{Producers: 127 * mib, Members: 16 * mib}, [3]bool{true, true, true}},
		{"half of the reserve is used", half, Bytes{Producers: 136 * mib}, [3]bool{true, false, false}},
		{"all of it", half, Bytes{Producers: 144 * mib}, [3]bool{}},
		{"by another kind", half, Bytes{Partitions: 200 * mib}, [3]bool{true, true, false}},
		{"and the floor too", half, Bytes{Partitions: 200 * mib, Producers: 4 * mib}, [3]bool{}},
		{"an upgraded cluster", Settings{}, Bytes{Producers: 250 * mib}, [3]bool{true, true, true}},
		{"with a bound in bytes", Settings{Own: Bytes{Producers: 8 * mib}}, Bytes{Producers: 8 * mib}, [3]bool{true, true, false}},
		{"a bound above the shared one", Settings{50, Bytes{Producers: 200 * mib}}, Bytes{Producers: 190 * mib}, [3]bool{true, true, true}},
	} {
		r := roomOf(Producers, 256*mib, c.settings, &c.used)
		if got := [3]bool{r.admits(200, modest), r.admits(200, neighbor), r.admits(200, offender)}; got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

// testNode keeps what its ledger admits.
type testNode struct {
	*Ledger
	kept Bytes
	now  time.Time
}

func newTestNode(s Settings) *testNode {
	n := &testNode{now: time.Unix(1e9, 0)}
	n.Ledger = NewLedger(Options{
		MemoryBytes: 64 * mib, Measure: func() Bytes { return n.kept },
		Settings: func() Settings { return s }, Now: func() time.Time { return n.now },
	})
	return n
}

// flood asks for four times the bound, within six hours.
func (n *testNode) flood(client func(i int) Client) {
	for i := range 1 << 15 {
		if n.Admit(Groups, client(i), 4096) {
			n.kept[Groups] += 4096
		}
		n.now = n.now.Add(660 * time.Millisecond)
		n.measure()
	}
}

func TestAFloodLeavesRoomForOthers(t *testing.T) {
	letters := func(i int) string { return strings.Map(func(r rune) rune { return r - '0' + 'a' }, fmt.Sprint(i)) }
	for name, c := range map[string]struct {
		flood func(i int) Client
		other Client
	}{
		"numbered client ids": {func(i int) Client { return Client{"u", "a", fmt.Sprint("producer-", i), "x"} }, Client{"u", "a", "producer-1", "y"}},
		"numbered names":      {func(i int) Client { return Client{"u", "a", "c", fmt.Sprintf("job-%x0", i)} }, Client{"u", "a", "c", "billing-1"}},
		"random names":        {func(i int) Client { return Client{"u", "a", letters(i), letters(i)} }, Client{"u", "b", "c", "y"}},
		"many addresses":      {func(i int) Client { return Client{"u", letters(i % 200), "c", "x"} }, Client{"u", "z", "c", "x"}},
	} {
		n := newTestNode(Settings{Percent: 50})
		n.flood(c.flood)
		if kept := n.kept[Groups]; kept < 32*mib || kept > 36*mib {
			t.Errorf("%s: %d bytes are kept, want 32 to 36 MiB", name, kept)
		}
		if !n.Admit(Groups, c.other, GroupBytes) {
			t.Errorf("%s: another client is refused", name)
		}
		if got := len(n.mu.accounts[Groups].applications); got > maxDemands {
			t.Errorf("%s: %d clients are tracked, want at most %d", name, got, maxDemands)
		}
	}
}

func TestStatusNamesTheOffenderUntilTheRemedy(t *testing.T) {
	for _, percent := range []int64{0, 50} {
		n := newTestNode(Settings{Percent: percent})
		n.flood(func(i int) Client {
			if i%2 == 0 {
				return Client{User: fmt.Sprint(i)}
			}
			return Client{User: "u", Address: "a"}
		})
		all := n.Statuses()
		s := all[Groups]
		if !s.IsNear || s.IsRefusing != (percent > 0) || *s.Top != (Client{User: "u", Address: "a"}) || all[Producers].IsNear {
			t.Errorf("%d %%: got %+v with %v; want a warning about u at a, only for groups", percent, all, s.Top)
		}
		n.kept = Bytes{}
		if s := n.Statuses()[Groups]; s.IsNear || s.IsRefusing {
			t.Errorf("%d %%: got %+v after the deletion, want no warning", percent, s)
		}
	}
}

func TestScrapesShareWhatIsFree(t *testing.T) {
	n := newTestNode(Settings{Percent: 50})
	n.kept[Groups] = 12 * mib
	n.NoteScrape(OfTopics, 100*mib)
	if s := n.Statuses()[Series]; !s.IsRefusing || n.ScrapeBytes(OfTopics) != 20*mib || n.ScrapeBytes(OfGroups) != 10*mib {
		t.Errorf("got %+v, with %d and %d bytes; want a warning, with 20 and 10 MiB", s, n.ScrapeBytes(OfTopics), n.ScrapeBytes(OfGroups))
	}
	n.now = n.now.Add(scrapeLife)
	if s := n.Statuses()[Series]; s.IsNear {
		t.Errorf("got %+v long after the scrape, want no warning", s)
	}
	if got := newTestNode(Settings{}).ScrapeBytes(OfTopics); got != math.MaxInt64 {
		t.Errorf("an upgraded cluster has the bound %d, want none", got)
	}
}

func TestOnlyADoubtfulChangeWaitsForAMeasurement(t *testing.T) {
	for name, c := range map[string]struct {
		used, bytes int64
		want        bool
	}{
		"small, near the bound": {31 * mib, AccessBytes, false},
		"small, at the bound":   {32 * mib, AccessBytes, true},
		"large":                 {mib, mib, true},
	} {
		n := newTestNode(Settings{Percent: 50})
		n.kept[Access] = c.used
		n.measure()
		n.kept[Access] = 0
		n.Prepare(Access, c.bytes)
		if got := n.mu.used[Access] == 0; got != c.want {
			t.Errorf("%s: measured: %t, want %t", name, got, c.want)
		}
	}
}

func TestDetailsGetWhatAScrapeLeaves(t *testing.T) {
	for _, percent := range []int64{0, 50} {
		n := newTestNode(Settings{Percent: percent})
		for taken, want := range map[int64]int64{0: 4 * mib, 31 * mib: mib, 100 * mib: 0} {
			n.NoteScrape(OfTopics, taken)
			if got := n.SpareScrapeBytes(); got != want {
				t.Errorf("%d %%: %d bytes for topics leave %d, want %d", percent, taken, got, want)
			}
		}
	}
}
