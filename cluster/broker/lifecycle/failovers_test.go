package lifecycle

import (
	"context"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// newFailovers returns those of broker 1 of two, and a function that fences broker 2.
func newFailovers(t *testing.T) (f *Failovers, fence func()) {
	state, _ := clusterMetadata(t, 2)
	node, before, fenced := &nodeMetadata{t: t, state: state}, state.Image(), make(chan struct{})
	node.absences.Follow(time.Now(), before, nil)
	node.commit(time.Now(), &metadata.BrokerState{Broker: 2, Epoch: before.Broker(2).Epoch, Fenced: true})
	var image atomic.Pointer[metadata.Image]
	image.Store(before)
	f = &Failovers{Self: before.Broker(1).Directory, Running: t.Context(), Image: image.Load}
	f.WaitPublished = func(ctx context.Context, _ wire.Index) error {
		select {
		case <-fenced:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return f, func() {
		image.Store(state.Image())
		close(fenced)
	}
}

// The times are simulated.
func TestClientsWaitOnlyForAFailoverThatMayCome(t *testing.T) {
	const ms, always = time.Millisecond, 1000
	for name, c := range map[string]struct {
		roundTrip   time.Duration
		failures    int32 // of the first calls
		fencedAfter time.Duration
		waits       [2]time.Duration // of a client, and of one that asks much later
	}{
		"it answers":             {roundTrip: ms, waits: [2]time.Duration{ms, ms}},
		"it is distant":          {roundTrip: 70 * ms, waits: [2]time.Duration{answerPatience, answerPatience / 10}},
		"it is silent":           {roundTrip: time.Hour, waits: [2]time.Duration{answerPatience, 0}},
		"a connection breaks":    {failures: 1, waits: [2]time.Duration{answerPatience, 0}},
		"it is being killed":     {roundTrip: 10 * ms, failures: always, fencedAfter: 200 * ms, waits: [2]time.Duration{200 * ms, 0}},
		"no quorum can fence it": {failures: always, waits: [2]time.Duration{failoverPatience, 0}},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, fence := newFailovers(t)
			var calls atomic.Int32
			f.Call = func(ctx context.Context, _ *metadata.BrokerInfo) (wire.Index, error) {
				select {
				case <-time.After(c.roundTrip):
				case <-ctx.Done():
				}
				if calls.Add(1) <= c.failures {
					return 0, syscall.ECONNRESET
				}
				return 0, ctx.Err()
			}
			if c.fencedAfter > 0 {
				time.AfterFunc(c.fencedAfter, fence)
			}
			for i, want := range c.waits {
				began := time.Now()
				if f.Await([]wire.BrokerID{1, 2}, func(c <-chan struct{}) { <-c }); time.Since(began) != want {
					t.Errorf("%s: client %d has waited for %s, want %s", name, i+1, time.Since(began), want)
				}
				time.Sleep(time.Minute)
			}
		})
	}
}

func TestClientsShareAnAnswerUntilItIsDoubted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := newFailovers(t)
		var calls atomic.Int32
		f.Call = func(context.Context, *metadata.BrokerInfo) (wire.Index, error) { return wire.Index(calls.Add(1)), nil }
		for want := int32(1); want <= 2; want++ {
			for range 100 {
				f.Await([]wire.BrokerID{1, 2}, func(c <-chan struct{}) { <-c })
			}
			if got := calls.Load(); got != want {
				t.Errorf("the other broker has had %d calls, want %d", got, want)
			}
			f.Doubt(f.Image().Broker(2).Directory)
		}
	})
}

// The times are simulated.
func TestClientsWaitForADistantBrokerOnlyWhenItDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip, failover = 40 * time.Millisecond, 200 * time.Millisecond
		f, fence := newFailovers(t)
		var isDead atomic.Bool
		f.Call = func(context.Context, *metadata.BrokerInfo) (wire.Index, error) {
			<-time.After(roundTrip)
			if isDead.Load() {
				return 0, syscall.ECONNREFUSED
			}
			return 0, nil
		}
		waitFor := func(leader wire.BrokerID) time.Duration {
			began := time.Now()
			f.Await([]wire.BrokerID{leader}, func(c <-chan struct{}) { <-c })
			return time.Since(began)
		}
		if got := waitFor(1); got != 0 {
			t.Errorf("a client of another leader has waited for %s, want no wait", got)
		}
		for range lateAnswersOfDistant {
			waitFor(2)
			<-time.After(time.Second)
		}
		if got := waitFor(2); got != distantPatience {
			t.Errorf("a client of the distant leader has waited for %s, want %s", got, distantPatience)
		}
		isDead.Store(true) // the last call is still under way
		f.Doubt(f.Image().Broker(2).Directory)
		time.AfterFunc(failover, fence)
		if got := waitFor(2); got < failover {
			t.Errorf("a client of the dead leader has waited for %s, want the %s until its fencing", got, failover)
		}
		<-time.After(time.Minute)
	})
}
