package quota

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
)

// part returns the part of a quota's entity for a name. "-" stands for a part that is not set, and
// "*" for the default.
func part(s string) metadata.QuotaEntityPart {
	switch s {
	case "-":
		return metadata.QuotaEntityPart{}
	case "*":
		return metadata.QuotaEntityPart{Set: true, Default: true}
	}
	return metadata.QuotaEntityPart{Set: true, Name: s}
}

// imageOf returns the metadata of a cluster with the given quotas.
func imageOf(t *testing.T, quotas ...*metadata.QuotaRecord) *metadata.Image {
	t.Helper()
	s := metadata.NewState()
	records := []metadata.Record{&metadata.Cluster{ID: "c"}}
	for _, q := range quotas {
		records = append(records, q)
	}
	if _, err := s.Apply(1, 1, metadata.Command{Term: 1, Records: records}); err != nil {
		t.Fatal(err)
	}
	return s.Image()
}

// The most specific quota has effect, in Kafka's order. The limit says which clients share it.
func TestPrecedence(t *testing.T) {
	// The entities of quotas for the user ann with the client id app, from the most specific one
	// on. The column sharedBy says which clients must share the limit. For example, "ann -" stands
	// for all clients of the user ann.
	order := []struct{ user, client, sharedBy string }{
		{"ann", "app", "ann app"}, {"ann", "*", "ann app"}, {"ann", "-", "ann -"}, {"*", "app", "ann app"},
		{"*", "*", "ann app"}, {"*", "-", "ann -"}, {"-", "app", "- app"}, {"-", "*", "- app"},
	}
	var quotas []*metadata.QuotaRecord
	text := func(n metadata.QuotaEntityPart) string {
		if !n.Set {
			return "-"
		}
		return n.Name
	}
	for i := len(order) - 1; i >= 0; i-- { // each quota that is added is more specific than those before, and has effect
		o := order[i]
		quotas = append(quotas, &metadata.QuotaRecord{Entity: metadata.QuotaEntity{User: part(o.user), ClientID: part(o.client)}, Key: ProduceBytes, Value: float64(i + 1)})
		limit, ok := Resolve(imageOf(t, quotas...), ProduceBytes, "ann", "app")
		if got := text(limit.Entity.User) + " " + text(limit.Entity.ClientID); !ok || limit.Rate != float64(i+1) || got != o.sharedBy {
			t.Errorf("after the quota for user %q and client id %q was added: got rate %v shared by %q, want %d shared by %q", o.user, o.client, limit.Rate, got, i+1, o.sharedBy)
		}
	}
	image := imageOf(t, quotas...)
	if _, ok := Resolve(image, FetchBytes, "ann", "app"); ok {
		t.Error("got a limit for consumers, want none: there are only quotas for producers")
	}
	if limit, ok := Resolve(image, ProduceBytes, "bob", "other"); !ok || limit.Rate != 5 {
		t.Errorf("user bob with the client id \"other\": got %+v, want the quota for the default user and client id", limit)
	}
}

// A client that waits for the time that Spend returns gets its rate, and at most one burst more,
// whatever the sizes and times of its requests are. The test sends no request that uses more than
// the limit allows in the longest wait.
func TestClientsGetTheirRate(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for key, a := range allowances {
		for range 50 {
			m, now := NewMeters(key), time.Unix(1, 0)
			limit := Limit{Rate: math.Exp(random.Float64() * 15)}
			// size is the mean use of a request. Single requests use up to twice as much.
			size := limit.Rate * (0.001 + min(3, a.maxWait.Seconds()/2.1)*random.Float64())
			start, used := now, 0.0
			for now.Sub(start) < 10*time.Minute {
				amount := size * random.Float64() * 2
				used += amount
				now = now.Add(m.Spend(now, limit, amount) + time.Duration(random.IntN(1000))*time.Microsecond)
			}
			got := (used - limit.Rate*a.burst.Seconds()) / now.Sub(start).Seconds()
			if got < 0.98*limit.Rate || got > 1.02*limit.Rate {
				t.Errorf("%s: a limit of %.1f with requests of about %.1f: got %.1f a second, want the limit within 2 percent", key, limit.Rate, size, got)
			}
		}
	}
}

func TestWaitsAreBounded(t *testing.T) {
	for key, a := range allowances {
		m, now := NewMeters(key), time.Unix(1, 0)
		for _, rate := range []float64{0, 1e-9, 1, 1e9} {
			limit := Limit{Rate: rate, Entity: metadata.QuotaEntity{User: part(fmt.Sprint(rate))}}
			if got := m.Spend(now, limit, 1e18); got != a.maxWait {
				t.Errorf("%s, rate %v: a wait of %s for a huge request, want %s", key, rate, got, a.maxWait)
			}
			if a.maxDebt > time.Hour {
				continue
			}
			if got := m.WaitTime(now.Add(a.maxDebt+time.Millisecond), limit); rate > 0 && got != 0 {
				t.Errorf("%s, rate %v: still a wait of %s after %s, want none", key, rate, got, a.maxDebt)
			}
		}
	}
}

// A change that a client requests while it has to wait is refused, and does not count. An amount
// that is taken back, by a call of Spend with a negative amount, does not count either. With a
// limit of 2 a second, the burst of 11 s is 22 partitions. The first change has 30, so the client
// then waits 4 s for the other 8.
func TestRefusedUseDoesNotCount(t *testing.T) {
	m, now, limit := NewMeters(ControllerMutation), time.Unix(1, 0), Limit{Rate: 2}
	if wait, ok := m.SpendUnlessWaiting(now, limit, 30); !ok || wait != 4*time.Second {
		t.Fatalf("the first change, which may exceed the burst: got a wait of %s and %v, want it admitted, and then a wait of 4s", wait, ok)
	}
	for range 3 {
		if wait, ok := m.SpendUnlessWaiting(now, limit, 100); ok || wait != 4*time.Second {
			t.Fatalf("a change after 30 partitions at 2 a second: got a wait of %s and %v, want it refused for 4s", wait, ok)
		}
	}
	m.Spend(now, limit, -30)
	if wait, ok := m.SpendUnlessWaiting(now, limit, 22); !ok || m.WaitTime(now, limit) != 0 {
		t.Errorf("after all was taken back: got a wait of %s and %v, want a burst of 22", wait, ok)
	}
}

// A client that has to wait when its limit is lowered does not wait longer for what it used before.
func TestALowerLimitDoesNotProlongAWait(t *testing.T) {
	for _, key := range []string{ControllerMutation, FetchBytes} {
		m, now := NewMeters(key), time.Unix(1, 0)
		wait := m.Spend(now, Limit{Rate: 1000}, 16_000)
		lowered := Limit{Rate: 1}
		if got := m.WaitTime(now, lowered); got != wait {
			t.Errorf("%s: a wait of %s became %s when the limit was lowered, want it unchanged", key, wait, got)
		}
		if got := m.WaitTime(now.Add(16*time.Second), lowered); got != 0 {
			t.Errorf("%s: still a wait of %s after 16s, want none", key, got)
		}
	}
}

// A meter whose level is below 0 is not dropped, even if its client is idle for an hour.
func TestDebtsAreKept(t *testing.T) {
	m, now, limit := NewMeters(ControllerMutation), time.Unix(1, 0), Limit{Rate: 1}
	m.Spend(now, limit, 10_000)
	now = now.Add(time.Hour)
	m.Spend(now, Limit{Rate: 1, Entity: metadata.QuotaEntity{User: part("other")}}, 1)
	if m.WaitTime(now, limit) == 0 {
		t.Error("10000 partitions at 1 a second are forgotten after an hour, want a wait")
	}
}

func TestIdleMetersAreDropped(t *testing.T) {
	m, now := NewMeters(ProduceBytes), time.Unix(1, 0)
	for i := range 100_000 {
		now = now.Add(time.Millisecond)
		m.Spend(now, Limit{Rate: 1, Entity: metadata.QuotaEntity{ClientID: part(fmt.Sprint(i))}}, 1)
	}
	if most := 2 * int(idleAfter/time.Millisecond); m.Len() > most {
		t.Errorf("got %d meters for clients that each sent one request, want at most %d", m.Len(), most)
	}
}
