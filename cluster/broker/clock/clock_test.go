package clock

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

const (
	month   = 30 * 24 * time.Hour
	session = 9 * time.Second
)

func TestDecide(t *testing.T) {
	up := func(d time.Duration) ballot { return ballot{originMs: d.Milliseconds(), isUp: true} }
	down := ballot{}
	for name, c := range map[string]struct {
		brokers int
		ballots []ballot
		want    time.Duration
		basis   Basis
	}{
		"one broker":              {1, []ballot{up(month)}, month, Alone},
		"one of two":              {2, []ballot{up(month)}, month, Latest},
		"two that drift":          {2, []ballot{up(Tolerance), up(0)}, 0, Majority},
		"two that differ":         {2, []ballot{up(0), up(-month)}, 0, Latest},
		"one of two has stepped":  {2, []ballot{up(month), {isUp: true, matchesEarlier: true}}, 0, Earlier},
		"one ahead":               {3, []ballot{up(month), up(0), up(0)}, 0, Majority},
		"one behind":              {3, []ballot{up(0), up(-month), up(0)}, 0, Majority},
		"one wrong and one down":  {3, []ballot{up(month), up(0), down}, 0, Majority},
		"three that differ":       {3, []ballot{up(month), up(0), up(-month)}, month, Latest},
		"half":                    {4, []ballot{up(0), up(0), up(month), up(month)}, month, Latest},
		"most of those that run":  {5, []ballot{up(0), up(month), up(month)}, month, Latest},
		"only old readings agree": {5, []ballot{down, down, down, up(month), up(month)}, month, Latest},
		"none is up":              {2, []ballot{down, down}, 0, ""},
	} {
		if got, basis := decide(c.ballots, c.brokers); got != c.want.Milliseconds() || basis != c.basis {
			t.Errorf("%s: got %d ms by %q, want %s by %q", name, got, basis, c.want, c.basis)
		}
	}
}

// testCluster has clocks and a controller, on the fake time of synctest. Broker ids begin with 0.
type testCluster struct {
	t      *testing.T
	errors []time.Duration
	clocks []*Clock
	tally  *Tally
	begun  time.Time
}

func withCluster(t *testing.T, errors []time.Duration, f func(*testCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, errors: errors}
		for i := range errors {
			c.clocks = append(c.clocks, New(func() time.Duration { return errors[i] }))
		}
		c.elect()
		f(c)
	})
}

func (c *testCluster) elect() {
	c.tally, c.begun = NewTally(session), time.Now()
	c.tally.SetBrokers([]wire.BrokerID{0, 1, 2, 3, 4, 5}[:len(c.clocks)])
}

func (c *testCluster) deliver(id wire.BrokerID, r Reading) (hasTime bool) {
	now := time.Since(c.begun)
	c.tally.Add(now, id, 1, r)
	if v := c.tally.Verdict(now); v != nil {
		c.clocks[id].Adopt(*v, 0, session)
	}
	return c.tally.HasTime(now, r)
}

// run lets brokers send a heartbeat each second.
func (c *testCluster) run(seconds int, ids ...wire.BrokerID) {
	for range seconds {
		for _, id := range ids {
			c.deliver(id, c.clocks[id].Read())
		}
		<-time.After(time.Second)
	}
}

func (c *testCluster) want(id int, offset time.Duration, wantAgreed bool) {
	c.t.Helper()
	if now, isAgreed := c.clocks[id].Now(); time.Until(now) != offset || isAgreed != wantAgreed {
		c.t.Errorf("broker %d is off by %s, agreed: %t; want %s, %t", id, time.Until(now), isAgreed, offset, wantAgreed)
	}
}

func TestAStepOfOneClockNeverReachesTheTime(t *testing.T) {
	withCluster(t, []time.Duration{0, 0, 0}, func(c *testCluster) {
		c.run(2, 0, 1, 2)
		for _, by := range []time.Duration{month, -month, 0, 40 * time.Second} {
			c.errors[0] = by
			c.elect() // the first reading of the new controller is the wrong one
			for range 8 {
				c.want(0, 0, true)
				c.run(1, 0, 1, 2)
			}
			if got, isKnown := c.tally.IsFarOff(time.Since(c.begun), 0, false); !isKnown || got != (by.Abs() > Tolerance) {
				c.t.Errorf("off by %s: far off is %t, known: %t", by, got, isKnown)
			}
			if got := time.Until(c.clocks[0].Later()); got != max(by, 0) {
				c.t.Errorf("off by %s: credentials expire by a time that is off by %s", by, got)
			}
		}
	})
}

func TestTheTimeFollowsMostClocks(t *testing.T) {
	withCluster(t, []time.Duration{month, month, 0}, func(c *testCluster) {
		c.run(2, 0, 1, 2)
		c.want(2, month, true)
		c.errors[1] = 0
		c.run(6, 0, 1, 2)
		c.want(0, 0, true)
	})
}

func TestOnlyAClusterOfOneGoesByOneClock(t *testing.T) {
	withCluster(t, []time.Duration{0}, func(c *testCluster) {
		c.want(0, 0, false)
		c.run(1, 0)
		c.errors[0] = month
		c.want(0, month, true)
	})
	withCluster(t, []time.Duration{0, 0}, func(c *testCluster) {
		c.run(2, 0, 1)
		c.run(100, 0)
		c.want(0, 0, true) // the last reading of the other one still counts
		c.elect()
		c.errors[0] = -month
		c.run(30, 0)
		c.want(0, 0, false)
		if offset, isWaiting := c.clocks[0].Status(); offset != -month || !isWaiting {
			c.t.Errorf("the status is %s, waiting: %t; want a month behind, and true", offset, isWaiting)
		}
	})
}

func TestBrokersThatAreGoneDoNotPreventAnAgreement(t *testing.T) {
	for name, s := range map[string]struct {
		up         []wire.BrokerID
		wantAgreed bool
	}{
		"three of six":     {[]wire.BrokerID{0, 1, 2}, true},
		"two of six":       {[]wire.BrokerID{0, 1}, true},
		"a lone survivor":  {[]wire.BrokerID{0}, false},
		"one that differs": {[]wire.BrokerID{0, 4, 5}, false},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, []time.Duration{0, 0, 0, 0, -month, -month}, func(c *testCluster) {
				c.run(12, s.up...)
				c.want(0, 0, s.wantAgreed)
			})
		})
	}
}

func TestWrongClocksThatReportFirstAreNoAgreement(t *testing.T) {
	withCluster(t, []time.Duration{0, 0, 0, month, month}, func(c *testCluster) {
		for _, after := range []string{"an election", "a stall"} {
			c.run(5, 3, 4)
			if _, isAgreed := c.clocks[3].Now(); isAgreed {
				c.t.Errorf("after %s, two of five brokers have an agreed time; want them to wait for the others", after)
			}
			c.run(12, 0, 1, 2, 3, 4)
			<-time.After(time.Minute)
		}
	})
}

func TestStampsCatchUpAfterASuspension(t *testing.T) {
	const night = 8 * time.Hour
	withCluster(t, []time.Duration{-night, -night, -night}, func(c *testCluster) {
		c.run(2, 0, 1, 2)
		clear(c.errors)
		c.run(2, 0, 1, 2)
		c.want(0, 0, true)
	})
	withCluster(t, []time.Duration{-night, -night}, func(c *testCluster) {
		c.run(2, 0, 1)
		c.run(20, 0)
		clear(c.errors)
		c.run(10, 0)
		c.want(0, -night, true) // nothing is deleted by the step of one clock
		c.run(10, 0)
		c.want(0, 0, false)
	})
}

func TestHeartbeatsThatWereHeldUpDoNotSetTheTimeBack(t *testing.T) {
	withCluster(t, []time.Duration{0, 0, 0}, func(c *testCluster) {
		c.run(2, 0, 1, 2)
		old := c.clocks[1].Read()
		<-time.After(time.Hour)
		c.deliver(1, old)
		c.deliver(2, old)
		c.run(1, 0)
		c.want(0, 0, true)
	})
}

func TestABrokerLeadsOnlyOnceItHasTheBestTime(t *testing.T) {
	withCluster(t, []time.Duration{-month, 0, 0}, func(c *testCluster) {
		for i, step := range []struct {
			id   wire.BrokerID
			want bool
		}{{0, false}, {0, false}, {1, true}, {0, false}, {0, true}} {
			if got := c.deliver(step.id, c.clocks[step.id].Read()); got != step.want {
				c.t.Errorf("heartbeat %d: got %t, want %t", i, got, step.want)
			}
		}
		c.want(0, 0, false)
	})
	withCluster(t, []time.Duration{0, 0}, func(c *testCluster) {
		c.run(2, 0)
		if !c.deliver(0, c.clocks[0].Read()) {
			c.t.Error("a broker that starts alone still waits; want it to serve")
		}
	})
}
