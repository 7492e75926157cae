package replica

import (
	"slices"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// roomState says what a replica may write while disks are full.
type roomState struct {
	guard *room.Guard // of its own disk; may be nil
	// leaderWaits says that the leader refuses new records, since the disk of a follower is full.
	leaderWaits atomic.Bool
	// isNeeded says that no marker is committed without this replica.
	isNeeded atomic.Bool
}

func (p *Partition) assignRoom(a *Assignment) {
	p.room.leaderWaits.Store(a.WaitsForRoom(a.Leader))
	p.room.isNeeded.Store(slices.Contains(a.InSync, p.env.Broker) || len(a.InSync) < a.MinInSync)
}

// LacksRoom reports whether the leader refuses producers, since its disk or that of a follower is full.
func (p *Partition) LacksRoom() bool { return p.room.guard.IsFull() || p.room.leaderWaits.Load() }

// mayAppend reports whether the disks allow the leader an append.
func (p *Partition) mayAppend(origin storage.Origin) bool {
	if origin != storage.FromClient {
		return !p.room.guard.IsExhausted()
	}
	return !p.LacksRoom()
}

// mayCopy reports whether its disk allows a follower to append batches.
func (p *Partition) mayCopy(batches []byte) bool {
	guard := p.room.guard
	switch {
	case !guard.IsFull():
		return true
	case p.Settings().IsInternal, areMarkers(batches):
		return !guard.IsExhausted()
	}
	return p.room.isNeeded.Load() && guard.MayCopy(int64(len(batches)), p.room.leaderWaits.Load())
}

// probeBytes is what a follower asks for if it would drop all but markers. It must go on fetching,
// since it learns of deletions that way.
const probeBytes = 16 << 10

// bytesWorthFetching returns how many of the usual bytes of a fetch the follower asks for.
func (p *Partition) bytesWorthFetching(usual int32) int32 {
	if !p.room.guard.IsFull() || p.room.isNeeded.Load() || p.Settings().IsInternal {
		return usual
	}
	return min(usual, probeBytes)
}

func areMarkers(batches []byte) bool {
	for len(batches) > 0 {
		h, rest, err := batch.Next(batches)
		if err != nil || !h.Control() {
			return false
		}
		batches = rest
	}
	return true
}
