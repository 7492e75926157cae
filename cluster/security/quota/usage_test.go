package quota

import (
	"slices"
	"testing"
	"time"
)

func TestUsageHasTheRecentRateAndWait(t *testing.T) {
	m := NewMeters(FetchBytes)
	limit := Limit{Rate: 1000}
	limit.Entity.User.Name = "alice"
	begin := time.Unix(1000, 0)
	m.Spend(begin, limit, 1000)                                 // the burst
	m.SpendUnlessWaiting(begin, limit, 2000)                    // waits 2 s
	m.SpendUnlessWaiting(begin.Add(time.Second), limit, 50_000) // gets nothing, and waits 1 s
	for _, c := range []struct {
		after time.Duration
		want  []Usage
	}{
		{5 * time.Second, []Usage{{"alice", "", 200, 1500 * time.Millisecond}}},
		{10 * time.Second, []Usage{{"alice", "", 300, 1500 * time.Millisecond}}},
		{20 * time.Second, []Usage{{User: "alice"}}},
		{time.Minute, nil},
	} {
		if got := m.Usage(begin.Add(c.after)); !slices.Equal(got, c.want) {
			t.Errorf("after %s: got %v, want %v", c.after, got, c.want)
		}
	}
}
