package leadership

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

const roundTrip = 10 * time.Millisecond

// world is the rest of a cluster, as the leader of one partition sees it.
type world struct {
	*Confirmer
	sync.Mutex
	rivals     []wire.BrokerID
	silent     map[wire.BrokerID]bool
	refusing   map[wire.BrokerID]bool
	knowsNext  map[wire.BrokerID]bool // it has the metadata with another leader
	isReplaced bool                   // this broker has it too
	calls      map[wire.BrokerID]int
}

func runWorld(t *testing.T, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{rivals: []wire.BrokerID{2, 3}, calls: map[wire.BrokerID]int{}}
		w.Confirmer = New(Options{
			Rivals: func(wire.TopicIDPartition, wire.LeaderEpoch) ([]wire.BrokerID, bool) {
				w.Lock()
				defer w.Unlock()
				return w.rivals, !w.isReplaced
			},
			CatchUpWith: w.call, CatchUp: func(ctx context.Context) error { return w.call(ctx, controller) },
		})
		defer w.Close()
		test(t, w)
	})
}

// call answers with what a broker knows when the call begins.
func (w *world) call(ctx context.Context, id wire.BrokerID) error {
	w.Lock()
	w.calls[id]++
	isSilent, refuses, knowsNext := w.silent[id], w.refusing[id], w.knowsNext[id]
	w.Unlock()
	if isSilent {
		<-ctx.Done()
		return ctx.Err()
	}
	if refuses {
		return errors.New("connection refused")
	}
	<-time.After(roundTrip)
	w.change(func() { w.isReplaced = w.isReplaced || knowsNext })
	return nil
}

func (w *world) change(f func()) {
	w.Lock()
	defer w.Unlock()
	f()
}

func (w *world) begin(maxAge time.Duration) chan bool {
	result := make(chan bool, 1)
	w.Confirm(wire.TopicIDPartition{}, 1, maxAge, func(ok bool) { result <- ok })
	return result
}

func set(ids ...wire.BrokerID) map[wire.BrokerID]bool {
	s := map[wire.BrokerID]bool{}
	for _, id := range ids {
		s[id] = true
	}
	return s
}

func TestAReadNeedsAllRivalsOrTheController(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(w *world)
		want    bool
		after   time.Duration
	}{
		"all answer":             {func(w *world) { w.silent = set(controller) }, true, roundTrip},
		"alone in the ISR":       {func(w *world) { w.rivals, w.silent = nil, set(2, 3, controller) }, true, 0},
		"a rival refuses":        {func(w *world) { w.refusing = set(3) }, true, roundTrip},
		"a rival is silent":      {func(w *world) { w.silent = set(3) }, true, patience + roundTrip},
		"one rival is too few":   {func(w *world) { w.silent = set(3, controller) }, false, timeout},
		"all refuse":             {func(w *world) { w.refusing = set(2, 3, controller) }, false, timeout},
		"a rival knows the next": {func(w *world) { w.knowsNext = set(3) }, false, roundTrip},
		"the controller knows":   {func(w *world) { w.refusing, w.knowsNext = set(3), set(controller) }, false, roundTrip},
	} {
		runWorld(t, func(t *testing.T, w *world) {
			w.change(func() { c.prepare(w) })
			began := time.Now()
			if got := <-w.begin(0); got != c.want || time.Since(began) != c.after {
				t.Errorf("%s: got %t after %v, want %t after %v", name, got, time.Since(began), c.want, c.after)
			}
		})
	}
}

func TestACallThatBeganBeforeAReadProvesNothing(t *testing.T) {
	runWorld(t, func(t *testing.T, w *world) {
		first := w.begin(0)
		synctest.Wait()
		w.change(func() { w.knowsNext = set(2) })
		if second := w.begin(0); !<-first || <-second {
			t.Error("want the read before the election confirmed, and the one after it not")
		}
	})
}

// Heartbeats share few calls, wait only for the first, and are refused soon after a cut.
func TestRecentProofsAreSharedAndEnd(t *testing.T) {
	runWorld(t, func(t *testing.T, w *world) {
		<-w.begin(time.Second)
		for range 1000 {
			if <-time.After(10 * time.Millisecond); len(w.begin(time.Second)) == 0 {
				t.Fatal("a read has to wait; want the proof renewed in time")
			}
		}
		<-time.After(time.Minute) // without reads
		w.change(func() {
			if w.calls[2] > 21 || w.calls[controller] > 0 {
				t.Errorf("10 s of reads have caused the calls %v, want two a second to each rival", w.calls)
			}
		})
		<-w.begin(time.Second)
		w.change(func() { w.refusing = set(2, 3, controller) })
		if <-time.After(time.Second); <-w.begin(time.Second) {
			t.Error("a read a second after the cut is confirmed")
		}
	})
}

func TestCloseEndsAllReads(t *testing.T) {
	runWorld(t, func(t *testing.T, w *world) {
		w.change(func() { w.silent = set(2) })
		before := w.begin(0)
		if w.Close(); <-before || <-w.begin(0) {
			t.Error("a read is confirmed without a proof")
		}
	})
}
