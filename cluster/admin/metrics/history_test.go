package metrics

import (
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin/lag"
)

func TestHistoryHasTheLastHourAndHidesLagsOfOthers(t *testing.T) {
	var all []lag.Lag
	for i, group := range []string{"a", "secret", "b", "c", "d", "e"} {
		all = append(all, lag.Lag{Group: group, Records: []int64{5, 900, 70, 0, 8, 1}[i]})
	}
	m, produces, begin := &Metrics{}, &requestStats{}, time.Unix(1e9, 0)
	for i := range int64(400) {
		if i < 399 {
			produces.total.add(8 * time.Millisecond)
		}
		m.history.add(begin.Add(time.Duration(i)*sampleInterval), [3]int64{50 * i, 1000 * i, 20 * i}, produces, largestLags(all))
	}
	rows := m.History(func(group, _ string) bool { return group != "secret" })
	if want := [6]float64{1e9 + 3990, 5, 100, 2, -1, 70}; len(rows) != 360 || rows[359] != want {
		t.Errorf("got %d rows, the last %v; want 360 and %v", len(rows), rows[len(rows)-1], want)
	}
	if p99 := rows[0][4]; p99 < 7.5 || p99 > 8.5 {
		t.Errorf("the p99 is %v ms, want about 8", p99)
	}
	if got := m.History(func(string, string) bool { return true })[0][5]; got != 900 {
		t.Errorf("the largest lag is %v for a client with all rights, want 900", got)
	}
}

func TestTheLargestLagMayBeThatOfAShareGroup(t *testing.T) {
	billing := lag.Lag{Group: "billing", Topic: "orders", Records: 7}
	m := &Metrics{
		lags: func() ([]lag.Lag, time.Duration) { return []lag.Lag{billing}, 0 },
		shares: func() []ShareStats {
			return []ShareStats{{Group: "workers", Topic: "jobs", Waiting: 900, Delayed: 5, InFlight: 20, Dead: 8, DeadPending: 3}}
		},
	}
	want := []lag.Lag{{Group: "workers", Topic: "jobs", Records: 923}, billing}
	if got := largestLags(m.allLags()); !slices.Equal(got, want) {
		t.Errorf("the largest lags are %v, want %v", got, want)
	}
}
