package replica

import (
	"errors"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
)

// ErrShortOfRoom is why a tiered partition takes no records.
var ErrShortOfRoom = errors.New("the disk is nearly full, and the bucket does not have enough of its records yet")

// Tiering is what the node's tiering notes about a replica for other parts.
type Tiering struct {
	// Uploaded is the offset up to which a committed point has the log in pieces; 0: there is none.
	Uploaded atomic.Int64
	// Awaited is the offset up to which the log would be given up, if the bucket had it.
	Awaited atomic.Int64
	// IsShortOfRoom makes the replica take no records from clients, mirrors and its leader.
	IsShortOfRoom atomic.Bool
	// MustCopy lets a follower copy all the same, since none of its files can go before that.
	MustCopy atomic.Bool
	// Yielding is the offset up to which the log is given up if its disk needs room.
	Yielding atomic.Int64
}

// mayCopy reports whether the tiering allows a follower to append batches.
func (t *Tiering) mayCopy(batches []byte) bool {
	return !t.IsShortOfRoom.Load() || t.MustCopy.Load() || areMarkers(batches)
}

// YieldingBytes returns about how much the replicas give up to the bucket if their disks need room.
func (m *Manager) YieldingBytes() (bytes int64) {
	for _, p := range m.All() {
		if end := wire.Offset(p.tiering.Yielding.Load()); end > 0 {
			bytes += max(0, p.log.Size()-p.log.BytesFrom(end))
		}
	}
	return bytes
}

// Tiering returns the notes of this replica.
func (p *Partition) Tiering() *Tiering { return &p.tiering }

// RaiseStart deletes the records below an offset, if this broker leads the partition.
func (p *Partition) RaiseStart(to wire.Offset, reason storage.DeletionReason) error {
	var out Outcome
	if _, code := p.deleteRecords(&out, min(to, p.HighWatermark()), reason); out.Err != nil || code != wire.ErrNone {
		return out.Err
	}
	p.wakeFollowers()
	return nil
}

// seedOf decodes the seed of a response, which then asks the follower to begin at the end of the leader's tier.
func seedOf(r *replication.Response) (*storage.Seed, error) {
	if len(r.Seed) == 0 || r.Code != wire.ErrOffsetOutOfRange {
		return nil, nil
	}
	seed, err := storage.DecodeSeed(r.Seed)
	if err == nil {
		r.LogStart = seed.End
	}
	return seed, err
}
