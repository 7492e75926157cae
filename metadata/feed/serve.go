package feed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// ErrUnknownSnapshot is the result of requesting a chunk of a snapshot that is not kept any more.
// The requesting broker has to begin again with another snapshot.
var ErrUnknownSnapshot = errors.New("this metadata snapshot is not kept any more")

// FetchResponse is the response to a request for the commands above an index.
type FetchResponse struct {
	Entries []Entry
	// NeedsSnapshot says that some of the requested commands are not kept any more: the requesting
	// broker has to fetch a snapshot.
	NeedsSnapshot bool
	// Applied is the last index that the responding broker has applied.
	Applied wire.Index
}

// Fetch returns the commands above index, in order. It stops before their data exceeds maxBytes,
// but returns at least one command if there is any. If there is none, Fetch waits for the next one.
// When ctx ends or the LocalCopy is closed, it returns without commands.
func (r *LocalCopy) Fetch(ctx context.Context, index wire.Index, maxBytes int) FetchResponse {
	for {
		r.mu.Lock()
		entries, ok := r.mu.recent.entriesAbove(index, maxBytes)
		applied, advanced := r.image.Load().Index(), r.mu.advanced
		r.mu.Unlock()
		if !ok {
			return FetchResponse{NeedsSnapshot: true, Applied: applied}
		}
		if len(entries) > 0 {
			return FetchResponse{Entries: entries, Applied: applied}
		}
		select {
		case <-advanced:
		case <-ctx.Done():
			return FetchResponse{Applied: applied}
		case <-r.stop:
			return FetchResponse{Applied: applied}
		}
	}
}

// snapshots has the encoded snapshots that other brokers are fetching.
type snapshots struct {
	mu      sync.Mutex
	byIndex map[wire.Index]*encodedSnapshot
}

// encodedSnapshot is a snapshot as [metadata.Snapshot.WriteTo] writes it.
type encodedSnapshot struct {
	bytes    []byte
	lastUsed time.Time // when a chunk of it was requested last
}

// Chunk is a piece of a snapshot.
type Chunk struct {
	Snapshot wire.Index // the snapshot's index, which identifies it
	Total    int64      // length of the whole snapshot
	Bytes    []byte     // the bytes from the requested offset on; the caller must not change them
}

const (
	// snapshotIdleTimeout is how long a snapshot is kept after its last use.
	snapshotIdleTimeout = time.Minute
	// maxKeptSnapshots is how many snapshots are kept at a time. Two are enough, since brokers that
	// start at about the same time get the same snapshot.
	maxKeptSnapshots = 2
)

// Chunk returns at most maxBytes of a snapshot, from an offset on. The parameter index identifies
// the snapshot. If it is 0, Chunk chooses the snapshot: the newest one that is kept, if all
// commands after it are still kept too, or else a new one. The first parameter is the present time.
// Chunk drops snapshots that have not been used for snapshotIdleTimeout.
func (r *LocalCopy) Chunk(now time.Time, index wire.Index, offset int64, maxBytes int) (Chunk, error) {
	s := &r.snapshots
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, encoded := range s.byIndex {
		if now.Sub(encoded.lastUsed) > snapshotIdleTimeout {
			delete(s.byIndex, i)
		}
	}
	if index == 0 {
		var err error
		if index, err = r.chooseSnapshot(now); err != nil {
			return Chunk{}, err
		}
	}
	encoded := s.byIndex[index]
	if encoded == nil {
		return Chunk{}, ErrUnknownSnapshot
	}
	if offset < 0 || offset > int64(len(encoded.bytes)) {
		return Chunk{}, fmt.Errorf("no chunk at offset %d: the metadata snapshot has %d bytes", offset, len(encoded.bytes))
	}
	encoded.lastUsed = now
	end := min(offset+int64(maxBytes), int64(len(encoded.bytes)))
	return Chunk{Snapshot: index, Total: int64(len(encoded.bytes)), Bytes: encoded.bytes[offset:end]}, nil
}

// chooseSnapshot returns the index of the newest snapshot that is kept, if all commands after it
// are still kept too. Otherwise it makes a new snapshot, and returns the index of this one. The
// caller holds r.snapshots.mu.
func (r *LocalCopy) chooseSnapshot(now time.Time) (wire.Index, error) {
	s := &r.snapshots
	r.mu.Lock()
	droppedUpTo := r.mu.recent.droppedUpTo
	r.mu.Unlock()
	newest := wire.Index(0)
	for i := range s.byIndex {
		newest = max(newest, i)
	}
	if newest > 0 && newest >= droppedUpTo {
		return newest, nil
	}
	snapshot := r.Snapshot()
	if err := r.FatalError(); err != nil {
		return 0, err // the state may have a part of a command
	}
	var b bytes.Buffer
	if _, err := snapshot.WriteTo(&b); err != nil {
		return 0, err
	}
	if s.byIndex == nil {
		s.byIndex = map[wire.Index]*encodedSnapshot{}
	}
	for len(s.byIndex) >= maxKeptSnapshots {
		oldest := wire.Index(0)
		for i := range s.byIndex {
			if oldest == 0 || i < oldest {
				oldest = i
			}
		}
		delete(s.byIndex, oldest)
	}
	s.byIndex[snapshot.Index()] = &encodedSnapshot{b.Bytes(), now}
	return snapshot.Index(), nil
}
