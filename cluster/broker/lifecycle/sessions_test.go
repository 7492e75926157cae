package lifecycle

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// clusterMetadata returns the metadata of a cluster with the brokers 1 to n. They are unfenced,
// except for those in the parameter fenced. The epoch of each broker is equal to its id.
func clusterMetadata(t interface{ Fatal(...any) }, n int, fenced ...wire.BrokerID) (*metadata.State, *metadata.Image) {
	s := metadata.NewState()
	for i := 1; i <= n; i++ {
		id := wire.BrokerID(i)
		records := []metadata.Record{&metadata.RegisterBroker{Broker: id, Directory: wire.UUID{byte(i)}}}
		if !slices.Contains(fenced, id) {
			records = append(records, &metadata.BrokerState{Broker: id})
		}
		if _, err := s.Apply(wire.Index(i), 1, metadata.Command{Term: 1, Records: records}); err != nil {
			t.Fatal(err)
		}
	}
	return s, s.Image()
}

// A session ends when its length has passed since the last heartbeat with the broker's present
// epoch. It ends at once if the process with that epoch is known to be dead.
func TestASessionEndsAfterItsLengthOrWithItsProcess(t *testing.T) {
	_, m := clusterMetadata(t, 3, 3)
	start := time.Unix(1000, 0)
	s := newSessions(start, 9*time.Second, m, &Absences{})
	at := func(d time.Duration) time.Time { return start.Add(d) }
	checkExpired := func(d time.Duration, want ...wire.BrokerID) {
		t.Helper()
		if got := s.update(at(d), m); !slices.Equal(got, want) {
			t.Fatalf("at %s: the sessions of brokers %v have ended, want %v", d, got, want)
		}
	}
	checkExpired(8999 * time.Millisecond)
	s.heartbeat(at(5*time.Second), 1, 1, 7)
	checkExpired(9*time.Second, 2) // broker 3 is fenced already
	checkExpired(13*time.Second, 2)
	checkExpired(14*time.Second, 1, 2)
	s.heartbeat(at(15*time.Second), 1, 99, 7) // broker 1 has registered again, with an epoch that m does not have yet
	checkExpired(15*time.Second, 2)
	_, m = clusterMetadata(t, 3, 3)
	s = newSessions(start, 9*time.Second, m, &Absences{})
	s.markDead(at(time.Second), 2, 77) // only the process with an old epoch is dead
	checkExpired(time.Second)
	s.markDead(at(time.Second), 2, 2)
	checkExpired(time.Second, 2)
	for _, n := range s.quorumNodes(at(11*time.Second), m) {
		switch n.Broker {
		case 1:
			if n.AliveFor == 0 || n.DeadFor != 0 {
				t.Errorf("broker 1: %+v, want it alive", n)
			}
		case 2:
			if n.AliveFor != 0 || n.DeadFor != 10*time.Second {
				t.Errorf("broker 2: %+v, want it dead for 10s", n)
			}
		case 3:
			if n.AliveFor != 0 || n.DeadFor != 11*time.Second {
				t.Errorf("broker 3: %+v, want it dead for 11s", n)
			}
		}
	}
}

// A broker that registers again, and dies before its first heartbeat, counts as dead after the
// length of a session. Only then are its replicas re-created, and only then does another broker
// take its place as a voter.
func TestABrokerThatDiesAfterItsRegistrationCountsAsDead(t *testing.T) {
	state, m := clusterMetadata(t, 2)
	start := time.Unix(1000, 0)
	s := newSessions(start, 9*time.Second, m, &Absences{})
	s.heartbeat(start, 2, 2, 7)
	if _, err := state.Apply(10, 1, metadata.Command{Term: 1, Records: []metadata.Record{&metadata.RegisterBroker{Broker: 2, Directory: wire.UUID{2}, Generation: 1}}}); err != nil {
		t.Fatal(err)
	}
	m = state.Image()
	// The new session of 9 s begins with the first call of update, after one second.
	for _, c := range []struct {
		after time.Duration // since the registration
		dead  time.Duration // for how long the broker counts as dead; 0: it does not count as dead
	}{
		{time.Second, 0}, {9 * time.Second, 0},
		{10 * time.Second, time.Nanosecond}, // it counts as dead from now on, and 0 would mean that it does not
		{20 * time.Second, 10 * time.Second},
	} {
		now := start.Add(c.after)
		s.heartbeat(now, 1, 1, 7)
		s.update(now, m)
		if n := s.quorumNodes(now, m)[1]; n.AliveFor != 0 || n.DeadFor != c.dead {
			t.Errorf("after %s broker 2 is %+v, want it dead for %s", c.after, n, c.dead)
		}
		if dead := s.deadFor(now, m, 10*time.Second); slices.Contains(dead, 2) != (c.dead >= 10*time.Second) {
			t.Errorf("after %s brokers %v count as dead for 10s; want broker 2 among them: %t", c.after, dead, c.dead >= 10*time.Second)
		}
	}
}

// A suspension of the controller does not make it fence any broker. Only a broker that sends no
// heartbeats after the suspension is fenced.
func TestNoBrokerIsFencedForASuspensionOfTheController(t *testing.T) {
	_, m := clusterMetadata(t, 3, 3)
	start := time.Unix(1000, 0)
	s := newSessions(start, 8*time.Second, m, &Absences{})
	checkAt := func(d time.Duration, want ...wire.BrokerID) {
		t.Helper()
		s.correctForSuspension(start.Add(d), 500*time.Millisecond)
		if got := s.update(start.Add(d), m); !slices.Equal(got, want) {
			t.Fatalf("at %s: the sessions of brokers %v have ended, want %v", d, got, want)
		}
	}
	checkAt(400 * time.Millisecond)
	checkAt(time.Hour) // the controller and all brokers were suspended
	if dead := s.deadFor(start.Add(time.Hour), m, time.Second); len(dead) > 0 {
		t.Errorf("brokers %v count as dead for the time in which the controller was suspended", dead)
	}
	s.heartbeat(start.Add(time.Hour), 1, 1, 7)
	// After the suspension, the brokers get a quarter of a session, 2 s, to send a heartbeat.
	for d := time.Duration(0); d < 2*time.Second; d += 400 * time.Millisecond {
		checkAt(time.Hour + d)
	}
	checkAt(time.Hour+2*time.Second, 2) // broker 2 has sent no heartbeat since
	// The controller is suspended again before each of the next checks. The session of broker 1
	// would end 8 s after its heartbeat.
	checkAt(time.Hour+7*time.Second, 2)
	checkAt(time.Hour+9*time.Second, 2)     // broker 1 gets 2 s more, since its session ended during the suspension
	checkAt(time.Hour+12*time.Second, 1, 2) // it gets no more time, since it has sent no heartbeat in these 2 s
	for _, id := range []wire.BrokerID{1, 2} {
		s.heartbeat(start.Add(2*time.Hour), id, wire.BrokerEpoch(id), 7)
	}
	checkAt(2 * time.Hour)
	s.markDead(start.Add(2*time.Hour+time.Millisecond), 2, 2)
	checkAt(2*time.Hour+time.Second, 2) // a broker that is known to be dead gets no more time
}

// A session ends exactly when its length has passed since the last heartbeat.
func TestSessionsEndWithoutHeartbeats(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 5).Draw(t, "brokers")
		_, m := clusterMetadata(t, n)
		session := 100 * time.Millisecond
		start := time.Unix(1000, 0)
		s := newSessions(start, session, m, &Absences{})
		last := map[wire.BrokerID]time.Time{}
		for i := 1; i <= n; i++ {
			last[wire.BrokerID(i)] = start
		}
		now := start
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now = now.Add(time.Duration(rapid.IntRange(0, 40).Draw(t, "ms")) * time.Millisecond)
			id := wire.BrokerID(rapid.IntRange(1, n).Draw(t, "broker"))
			if rapid.Bool().Draw(t, "beats") {
				s.heartbeat(now, id, wire.BrokerEpoch(id), 0)
				last[id] = now
			}
			var want []wire.BrokerID
			for i := 1; i <= n; i++ {
				if id := wire.BrokerID(i); now.Sub(last[id]) >= session {
					want = append(want, id)
				}
			}
			if got := s.update(now, m); !slices.Equal(got, want) {
				t.Fatalf("at %s the sessions of %v have ended, want %v", now.Sub(start), got, want)
			}
		}
	})
}

// A heartbeat may arrive while the decision to fence its broker is being committed. Then the
// response must not say that the broker is unfenced. Otherwise the broker would count itself as
// alive for a whole session, and be fenced a moment later.
func TestAHeartbeatAfterTheDecisionIsTooLate(t *testing.T) {
	_, m := clusterMetadata(t, 2)
	start := time.Unix(1000, 0)
	s := newSessions(start, 9*time.Second, m, &Absences{})
	now := start.Add(10 * time.Second)
	if got := s.update(now, m); len(got) != 2 {
		t.Fatalf("the sessions of brokers %v have ended, want those of both", got)
	}
	if !s.heartbeat(now, 1, 1, 7) || s.beginFencing(now, 1, 1) {
		t.Error("broker 1 sent a heartbeat before the decision, and is fenced; want it not fenced")
	}
	if !s.beginFencing(now, 2, 2) || s.heartbeat(now, 2, 2, 7) {
		t.Error("heartbeat returned true while broker 2 is being fenced; want false")
	}
	if s.endFencing(2); !s.heartbeat(now, 2, 2, 7) || s.beginFencing(now, 2, 2) {
		t.Error("heartbeat returned false after broker 2 was fenced; want true")
	}
}
