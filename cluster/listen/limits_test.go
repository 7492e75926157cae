package listen

import (
	"testing"
	"time"
)

func TestConnectionsAreLimited(t *testing.T) {
	r := NewLimiter(Limits{Connections: 10, PerIP: 2, PerIPOverrides: map[string]int{"10.0.0.1": 5, "10.0.0.2": 0}})
	for _, tc := range []struct {
		ip             string
		open, openOfIP int
		wantRefused    bool
	}{
		{"10.0.0.9", 9, 1, false}, {"10.0.0.9", 10, 0, true}, {"10.0.0.9", 5, 2, true},
		{"10.0.0.1", 5, 4, false}, {"10.0.0.1", 5, 5, true}, {"10.0.0.2", 0, 0, true},
	} {
		if reason := r.reasonToRefuse(tc.ip, tc.open, tc.openOfIP); (reason != "") != tc.wantRefused {
			t.Errorf("%+v: got the reason to refuse %q, want refused %t", tc, reason, tc.wantRefused)
		}
	}
	r.Set(Limits{Connections: 3, PerIP: 0})
	if r.reasonToRefuse("10.0.0.9", 2, 2) != "" || r.reasonToRefuse("10.0.0.9", 3, 0) == "" {
		t.Error("the limits that were set last are not in force")
	}
}

func TestConnectionRateIsLimited(t *testing.T) {
	r := NewLimiter(Limits{Rate: 4})
	now := time.Unix(1000, 0)
	var waits []time.Duration
	for range 8 {
		waits = append(waits, r.scheduleAdmission(now))
	}
	for i, want := range []time.Duration{0, 0, 0, 0, 250, 500, 750, 1000} {
		if waits[i] != want*time.Millisecond {
			t.Fatalf("eight connections at the same time wait %v; want 0 for four, then 250ms, 500ms and so on", waits)
		}
	}
	r.Set(Limits{})
	if w := r.scheduleAdmission(now); w != 0 {
		t.Errorf("without a rate a connection waits %v, want 0", w)
	}
}
