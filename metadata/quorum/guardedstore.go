package quorum

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// ErrDiskHangs is the result of a write to the metadata log that did not end before its deadline.
var ErrDiskHangs = errors.New("the disk of the metadata log does not answer")

// ErrRestartNeeded marks the errors that [Options.Fatal] gets. The node can be started again after
// such an error: then raft reads the log as it is on disk.
var ErrRestartNeeded = errors.New("the node must be started again")

// Store keeps raft's log, term and vote.
type Store interface {
	raft.LogStore
	raft.StableStore
}

// guardedStore gives every write to the log a deadline. Without a deadline, a leader whose disk
// hangs would continue to send heartbeats, and no other voter would ever take over (hashicorp/raft
// #503). With the deadline, raft gets an error, and the leader steps down.
//
// Writes of the term and the vote have no deadline: a write that hangs only keeps this node from
// voting. But raft panics if writing the term fails, and this would end the whole process at once.
// So guardedStore calls stopRaft instead, and the node shuts down properly.
//
// # Writes that end after their deadline
//
// A write that was given up at its deadline may still succeed. raft got an error for it, and
// assumes that the log is unchanged. So the late entries are removed again, before anything else is
// written. Otherwise the next leader would overwrite only some of the late entries, and the others
// would stay in the log after the leader's entries:
//
//	the write was given up:  5 to 9 of term 1, and they were written after all
//	the next leader sends:   5 of term 2, which is committed with this node's acknowledgement
//	log after a restart:     5 of term 2, 6 to 9 of term 1
//
// The last entry of a log decides for which candidates the node votes. Here it is 9 of term 1. So
// this node would vote for a candidate that lacks the committed entry 5 of term 2.
//
// # Writes that fail and take effect
//
// A write can also fail although it took effect: bbolt writes its meta page, and then cannot sync
// it. raft would assume that the log is unchanged. The write is not undone, since it is not known
// which meta page is on the disk, and a further write could overwrite pages that this meta page
// refers to. So guardedStore calls stopRaft, and the node stops. When it is started again, raft
// reads the log as it is on disk.
//
// # The end of the log is deleted, and the new end cannot be written
//
// When the leader has other entries at the end of its log than this node, raft deletes the end of
// this node's log, and then writes the leader's entries. If this write fails, raft v1.8.0 continues
// as if the deleted entries were still in the log (see its appendEntries). So guardedStore retries
// the write for three quarters of the deadline. If it still fails, guardedStore calls stopRaft.
type guardedStore struct {
	Store
	deadline    time.Duration
	log         *slog.Logger
	stopRaft    func(error)
	writes      chan *guardedWrite    // to the writer goroutine
	raftStarted atomic.Bool           // raft was started, and stopRaft may be called
	fatal       atomic.Pointer[error] // the first error with which raft must not continue; nil: there was none
	hung        atomic.Bool           // a write was given up at its deadline, and has not ended yet
	endDeleted  atomic.Bool           // the end of the log was deleted, and its replacement is not written yet
	snapshotted atomic.Uint64         // raft needs no entry up to this index, since it has installed a snapshot
	writerEnded chan struct{}         // closed when the writer goroutine has ended
}

// errTookEffect marks the error of a write that failed although it changed the log.
var errTookEffect = errors.New("the write is in the log although it failed")

// guardedWrite is one write that the writer goroutine does.
type guardedWrite struct {
	run     func() error // does the write; returns errTookEffect if it failed although it changed the log
	undo    func() error // called if the write succeeds after it was given up; returns an error if it cannot be undone
	decided atomic.Bool  // set when the write has ended or the caller gives it up, whichever comes first
	result  chan error
}

// newGuardedStore returns a guardedStore for the Store s, and starts its writer goroutine. The
// caller must close it.
func newGuardedStore(s Store, deadline time.Duration, log *slog.Logger, stopRaft func(error)) *guardedStore {
	g := &guardedStore{Store: s, deadline: deadline, log: log, stopRaft: stopRaft, writes: make(chan *guardedWrite), writerEnded: make(chan struct{})}
	go func() {
		defer close(g.writerEnded)
		for w := range g.writes {
			err := w.run()
			if errors.Is(err, errTookEffect) {
				g.reportFatal(err)
			}
			if w.decided.CompareAndSwap(false, true) {
				w.result <- err
				continue
			}
			if err == nil {
				if err = w.undo(); err != nil {
					g.reportFatal(err)
				}
			}
			g.hung.Store(false)
		}
	}()
	return g
}

// write does a write in the writer goroutine, and waits for its result. It returns ErrDiskHangs at
// the deadline, and at once while an earlier write hangs. For run and undo see guardedWrite.
func (g *guardedStore) write(run, undo func() error) error {
	if g.hung.Load() {
		return ErrDiskHangs
	}
	w := &guardedWrite{run: run, undo: undo, result: make(chan error, 1)}
	timer := time.NewTimer(g.deadline)
	defer timer.Stop()
	select {
	case g.writes <- w:
	case <-timer.C: // another write hangs
		return ErrDiskHangs
	}
	select {
	case err := <-w.result:
		return err
	case <-timer.C:
		// Set hung before w.decided. Otherwise the write could end in between, and the writer
		// goroutine would clear hung before it is set here.
		g.hung.Store(true)
		if !w.decided.CompareAndSwap(false, true) {
			g.hung.Store(false)
			return <-w.result
		}
		g.log.Error("could not write to the metadata log in time", "waited", g.deadline)
		return ErrDiskHangs
	}
}

// reportFatal is called after an error with which raft must not continue. It calls stopRaft if raft
// was started already. If not, markRaftStarted returns the error later.
func (g *guardedStore) reportFatal(err error) {
	g.fatal.CompareAndSwap(nil, &err)
	if g.raftStarted.Load() {
		g.stopRaft(err)
	}
}

// markRaftStarted must be called when raft was started. From then on, stopRaft may be called.
// markRaftStarted returns an error if a write has failed before in such a way that raft must not
// continue.
func (g *guardedStore) markRaftStarted() error {
	g.raftStarted.Store(true)
	if err := g.fatal.Load(); err != nil {
		return *err
	}
	return nil
}

// close waits for the last write, and ends the writer goroutine.
func (g *guardedStore) close() error {
	close(g.writes)
	<-g.writerEnded
	return nil
}

// currentTermKey is the key under which raft keeps its term.
const currentTermKey = "CurrentTerm"

// SetUint64 implements raft.StableStore.
func (g *guardedStore) SetUint64(key []byte, value uint64) error {
	err := g.Store.SetUint64(key, value)
	if err == nil || string(key) != currentTermKey {
		return err
	}
	if !g.raftStarted.Load() {
		// When raft is started, it writes the term that it has just read, and panics if that fails.
		// The store has this term already. A store without a term returns 0 and an error.
		if now, _ := g.Store.GetUint64(key); now == value {
			return nil
		}
		return err
	}
	g.reportFatal(fmt.Errorf("write the term: %w", err))
	// raft would panic if it got the error. So this call does not return, but ends the calling
	// goroutine, which is raft's main loop. It can end here: the term in memory stays as it was,
	// no lock is held, and deferred calls refuse the request of the other member.
	runtime.Goexit()
	return err
}

// StoreLog implements raft.LogStore.
func (g *guardedStore) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (g *guardedStore) StoreLogs(l []*raft.Log) error {
	store := func() error { return g.checkedWrite(func() error { return g.Store.StoreLogs(l) }) }
	undo := func() error { return g.Store.DeleteRange(l[0].Index, l[len(l)-1].Index) }
	if !g.endDeleted.Load() {
		return g.write(store, undo)
	}
	err := g.write(func() error { return g.retryStore(store) }, undo)
	if err != nil {
		g.reportFatal(fmt.Errorf("the end of the log was deleted, and the entries in its place could not be written: %w", err))
		return err
	}
	g.endDeleted.Store(false)
	return nil
}

// checkedWrite calls write. If write fails, but has changed the first or last index of the log,
// checkedWrite marks the error with errTookEffect.
func (g *guardedStore) checkedWrite(write func() error) error {
	before, err := g.bounds()
	if err != nil {
		return err
	}
	failure := write()
	if failure == nil {
		return nil
	}
	switch after, err := g.bounds(); {
	case err != nil:
		return errors.Join(failure, err)
	case after != before:
		return fmt.Errorf("%w: %w", errTookEffect, failure)
	}
	return failure
}

// bounds returns the first and the last index in the log.
func (g *guardedStore) bounds() (b [2]uint64, err error) {
	if b[0], err = g.FirstIndex(); err != nil {
		return b, err
	}
	b[1], err = g.LastIndex()
	return b, err
}

// retryStore calls store until it succeeds or returns errTookEffect, or until three quarters of the
// deadline have passed.
func (g *guardedStore) retryStore(store func() error) error {
	for end := time.Now().Add(g.deadline * 3 / 4); ; <-time.After(g.deadline / 100) {
		if err := store(); err == nil || errors.Is(err, errTookEffect) || time.Now().After(end) {
			return err
		}
	}
}

// DeleteRange implements raft.LogStore. raft deletes the beginning of the log after a snapshot, and
// the end of the log if the leader has other entries there.
func (g *guardedStore) DeleteRange(from, to uint64) error {
	last, err := g.LastIndex()
	if err != nil {
		return err
	}
	deletesEnd := to >= last && to > g.snapshotted.Load()
	remove := func() error { return g.checkedWrite(func() error { return g.Store.DeleteRange(from, to) }) }
	err = g.write(remove, func() error {
		if deletesEnd {
			return errors.New("deleting the end of the metadata log took too long, and succeeded after raft had got an error for it")
		}
		return nil // nothing to undo: a snapshot includes these entries
	})
	if err == nil && deletesEnd {
		g.endDeleted.Store(true)
	}
	return err
}
