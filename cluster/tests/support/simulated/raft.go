package simulated

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// RaftStore has the raft log and the vote of a simulated node in memory. Its writes can be made to
// hang or fail.
type RaftStore struct {
	*raft.InmemStore
	hung     atomic.Pointer[chan struct{}] // writes wait until this channel is closed; nil: they do not wait
	failures atomic.Int64                  // how many of the next appends fail
}

// NewRaftStore returns an empty store.
func NewRaftStore() *RaftStore { return &RaftStore{InmemStore: raft.NewInmemStore()} }

// FailAppends makes the next count appends fail.
func (s *RaftStore) FailAppends(count int) { s.failures.Store(int64(count)) }

// wait waits while writes hang.
func (s *RaftStore) wait() {
	if hang := s.hung.Load(); hang != nil {
		<-*hang
	}
}

// SetUint64 implements [raft.StableStore].
func (s *RaftStore) SetUint64(key []byte, value uint64) error {
	s.wait()
	return s.InmemStore.SetUint64(key, value)
}

// StoreLogs implements [raft.LogStore].
func (s *RaftStore) StoreLogs(l []*raft.Log) error {
	s.wait()
	if s.failures.Add(-1) >= 0 {
		return errors.New("injected: the disk is full")
	}
	return s.InmemStore.StoreLogs(l)
}

// LastIndex returns the index of the last entry, as raft's store on a disk does. If the log has a
// gap and all entries after the gap are deleted, the InmemStore returns a wrong index. A log gets a
// gap when raft installs a snapshot from the leader, but keeps some older entries.
func (s *RaftStore) LastIndex() (uint64, error) {
	last, err := s.InmemStore.LastIndex()
	for last > 0 && s.GetLog(last, new(raft.Log)) != nil {
		last--
	}
	return last, err
}

// DeleteRange implements [raft.LogStore]. raft compacts an empty log from index 0. The InmemStore would then take the
// index before that, which wraps around, for its last one.
func (s *RaftStore) DeleteRange(from, to uint64) error {
	return s.InmemStore.DeleteRange(max(from, 1), to)
}

// HangWrites makes all writes wait until EndHang is called.
func (s *RaftStore) HangWrites() {
	c := make(chan struct{})
	s.hung.Store(&c)
}

// EndHang lets waiting writes continue. It does nothing if writes do not hang.
func (s *RaftStore) EndHang() {
	if c := s.hung.Swap(nil); c != nil {
		close(*c)
	}
}

// Snapshots keeps the newest snapshot that was written completely, as raft's store in files
// does. Raft's own store in memory would already return a snapshot that is still being written.
type Snapshots struct {
	mu     sync.Mutex // no other lock is taken under it
	newest *snapshot  // nil: there is none
}

type snapshot struct {
	bytes.Buffer
	store *Snapshots
	meta  raft.SnapshotMeta
}

// Create implements [raft.SnapshotStore].
func (s *Snapshots) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &snapshot{store: s, meta: raft.SnapshotMeta{Version: version, ID: fmt.Sprintf("%d-%d", term, index), Index: index, Term: term, Configuration: c, ConfigurationIndex: at}}, nil
}

// List implements [raft.SnapshotStore].
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newest == nil {
		return nil, nil
	}
	meta := s.newest.meta
	return []*raft.SnapshotMeta{&meta}, nil
}

// Open implements [raft.SnapshotStore].
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newest == nil || s.newest.meta.ID != id {
		return nil, nil, fmt.Errorf("no snapshot %s", id)
	}
	meta := s.newest.meta
	return &meta, io.NopCloser(bytes.NewReader(s.newest.Bytes())), nil
}

func (s *snapshot) ID() string    { return s.meta.ID }
func (s *snapshot) Cancel() error { return nil }

func (s *snapshot) Close() error {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.meta.Size = int64(s.Len())
	s.store.newest = s
	return nil
}

// Clone returns a copy of the log and the term. It has no vote, like a copy from before the election.
func (s *RaftStore) Clone() *RaftStore {
	c := NewRaftStore()
	last, _ := s.LastIndex()
	for i := uint64(1); i <= last; i++ {
		if entry := new(raft.Log); s.GetLog(i, entry) == nil {
			_ = c.StoreLog(entry)
		}
	}
	term, _ := s.GetUint64([]byte("CurrentTerm"))
	_ = c.SetUint64([]byte("CurrentTerm"), term)
	return c
}

// Clone returns a store with the same snapshot.
func (s *Snapshots) Clone() *Snapshots {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &Snapshots{newest: s.newest}
}
