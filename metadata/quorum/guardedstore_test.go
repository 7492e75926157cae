package quorum

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftEntries returns entries of one term, with all indexes of a range. Both ends are included.
func raftEntries(term, from, to uint64) (out []*raft.Log) {
	for i := from; i <= to; i++ {
		out = append(out, &raft.Log{Index: i, Term: term})
	}
	return out
}

// newTestStore returns a guardedStore with the entries 1 to 4 of term 1, and the flakyStore to
// which it writes. The channel gets the errors with which guardedStore calls stopRaft.
func newTestStore(t *testing.T) (*guardedStore, *flakyStore, chan error) {
	t.Helper()
	store, stopReasons := &flakyStore{Store: raft.NewInmemStore()}, make(chan error, 8)
	g := newGuardedStore(store, 100*time.Millisecond, slog.New(slog.DiscardHandler), func(err error) { stopReasons <- err })
	t.Cleanup(func() {
		if err := g.close(); err != nil {
			t.Error(err)
		}
	})
	if err := errors.Join(g.StoreLogs(raftEntries(1, 1, 4)), g.markRaftStarted()); err != nil {
		t.Fatal(err)
	}
	return g, store, stopReasons
}

// checkLogEnd checks the index and the term of the last entry in the log.
func checkLogEnd(t *testing.T, g *guardedStore, at, term uint64) {
	t.Helper()
	last, err := g.LastIndex()
	var l raft.Log
	if err == nil {
		err = g.GetLog(last, &l)
	}
	if err != nil || last != at || l.Term != term {
		t.Errorf("the log ends at %d of term %d, want %d of term %d; error %v", last, l.Term, at, term, err)
	}
}

// A write hangs, so raft gets an error at the deadline. Then the write succeeds after all. Its
// entries must not stay in the log after those of the next leader.
func TestEntriesWrittenAfterTheDeadlineAreRemoved(t *testing.T) {
	g, store, stopReasons := newTestStore(t)
	hang := make(chan struct{})
	store.hang.Store(&hang)
	for range 2 { // the second write fails at once, since the first one still hangs
		if err := g.StoreLogs(raftEntries(1, 5, 9)); !errors.Is(err, ErrDiskHangs) {
			t.Fatalf("write while the disk hangs: got error %v, want ErrDiskHangs", err)
		}
	}
	store.hang.Store(nil)
	close(hang)
	for deadline := time.Now().Add(10 * time.Second); ; {
		err := g.StoreLogs(raftEntries(2, 5, 6))
		if err == nil {
			break
		}
		if !errors.Is(err, ErrDiskHangs) || time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
	checkLogEnd(t, g, 6, 2)
	if len(stopReasons) > 0 {
		t.Errorf("raft was stopped: %v; want it to continue", <-stopReasons)
	}
}

// The end of the log was deleted, and writing other entries in its place fails. raft would continue
// as if the deleted entries were still in the log, so it must be stopped. If the write succeeds
// after a few attempts, raft continues. If only the beginning of the log was deleted, a failed
// write does not stop raft.
func TestRaftIsStoppedIfTheNewEndOfTheLogCannotBeWritten(t *testing.T) {
	g, store, stopReasons := newTestStore(t)
	if err := g.DeleteRange(1, 1); err != nil {
		t.Fatal(err)
	}
	store.failingWrites.Store(1)
	if err := g.StoreLogs(raftEntries(1, 5, 5)); err == nil {
		t.Fatal("write to a disk that fails: got no error, want one")
	}
	if err := g.DeleteRange(3, 4); err != nil {
		t.Fatal(err)
	}
	store.failingWrites.Store(3) // the fourth attempt succeeds, long before the deadline
	if err := g.StoreLogs(raftEntries(2, 3, 3)); err != nil {
		t.Fatal(err)
	}
	checkLogEnd(t, g, 3, 2)
	if len(stopReasons) > 0 {
		t.Errorf("raft was stopped: %v; want it to continue", <-stopReasons)
	}
	if err := g.DeleteRange(3, 3); err != nil {
		t.Fatal(err)
	}
	store.failingWrites.Store(1 << 30)
	if err := g.StoreLogs(raftEntries(3, 3, 3)); err == nil {
		t.Fatal("write that fails at each attempt: got no error, want one")
	}
	select {
	case <-stopReasons:
	default:
		t.Error("raft was not stopped; want it stopped, since the end of its log is missing")
	}
}

// A write fails although it took effect, as when bbolt cannot sync its meta page. raft assumes that
// the log is unchanged, so it must be stopped.
func TestRaftIsStoppedIfAFailedWriteTookEffect(t *testing.T) {
	for name, write := range map[string]func(*guardedStore) error{
		"an append":                   func(g *guardedStore) error { return g.StoreLogs(raftEntries(1, 5, 6)) },
		"a deletion of the end":       func(g *guardedStore) error { return g.DeleteRange(3, 4) },
		"a deletion of the beginning": func(g *guardedStore) error { return g.DeleteRange(1, 2) },
		"a deletion of the whole log": func(g *guardedStore) error { return g.DeleteRange(1, 4) },
		"an append after a deletion of the end": func(g *guardedStore) error {
			return errors.Join(g.DeleteRange(3, 4), g.StoreLogs(raftEntries(2, 3, 3)))
		},
	} {
		g, store, stopReasons := newTestStore(t)
		if name == "an append after a deletion of the end" {
			store.falseErrorCountdown.Store(2) // the first write, the deletion, succeeds; the second one, the append, fails
		} else {
			store.falseErrorCountdown.Store(1)
		}
		if err := write(g); !errors.Is(err, errInjected) {
			t.Errorf("%s: got error %v, want errInjected", name, err)
		}
		select {
		case <-stopReasons:
		default:
			t.Errorf("%s: raft was not stopped; want it stopped, since its log is not what it assumes", name)
		}
	}
}

// A write fails although it took effect, before raft was started, as can happen when a new quorum
// is created. Then there is nothing to stop, and the start must fail.
func TestRaftIsNotStoppedBeforeItsStart(t *testing.T) {
	store := &flakyStore{Store: raft.NewInmemStore()}
	g := newGuardedStore(store, 100*time.Millisecond, slog.New(slog.DiscardHandler), func(err error) { t.Errorf("raft was stopped before its start: %v", err) })
	defer g.close()
	store.falseErrorCountdown.Store(1)
	if err := g.StoreLogs(raftEntries(1, 1, 1)); !errors.Is(err, errInjected) {
		t.Errorf("write that fails: got error %v, want errInjected", err)
	}
	if err := g.markRaftStarted(); !errors.Is(err, errInjected) {
		t.Errorf("start of raft after that: got error %v, want errInjected", err)
	}
}

// If the term cannot be written, raft can be started nevertheless: it writes the term that the
// store has already, and would panic if it got an error.
func TestRaftStartsWithoutAWriteOfTheTerm(t *testing.T) {
	for _, term := range []uint64{0, 3} {
		store := &flakyStore{Store: raft.NewInmemStore()}
		if term > 0 {
			if err := store.SetUint64([]byte(currentTermKey), term); err != nil {
				t.Fatal(err)
			}
		}
		store.failingKey.Store(new(currentTermKey))
		g := newGuardedStore(store, time.Second, slog.New(slog.DiscardHandler), func(err error) { t.Error(err) })
		_, transport := raft.NewInmemTransport("")
		config := raft.DefaultConfig()
		config.LocalID, config.Logger = "a", hclog.NewNullLogger()
		r, err := raft.NewRaft(config, (*fsm)(nil), g, g, raft.NewInmemSnapshotStore(), transport)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(r.Shutdown().Error(), g.close()); err != nil {
			t.Error(err)
		}
	}
}

// A voter cannot write the term of a new leader. raft would panic. Instead it is stopped, and
// Options.Fatal is called. The other two voters continue.
func TestRaftIsStoppedIfTheTermIsNotWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := startThreeVoters(t)
		oldLeader := waitForLeader(t, all)
		failing, next := others(all, oldLeader)[0], others(all, oldLeader)[1]
		failing.store.failingKey.Store(new(currentTermKey))
		if err := oldLeader.TransferTo(Member{ID: next.id, Address: next.addr, Votes: true}); err != nil {
			t.Fatal(err)
		}
		if err := <-failing.fatal; !errors.Is(err, ErrRestartNeeded) || !errors.Is(err, errInjected) {
			t.Errorf("Options.Fatal was called with %v; want ErrRestartNeeded and errInjected", err)
		}
		commitSetting(t, waitForLeader(t, []*voter{next}), 1)
	})
}
