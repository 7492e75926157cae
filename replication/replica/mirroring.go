package replica

import (
	"fmt"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/wire"
)

// Mirrored is what a mirror adds to the leader's log of a partition.
type Mirrored struct {
	Epoch wire.LeaderEpoch // in which this replica must lead
	End   wire.Offset      // at which its log must end
	// Begin, unless it is 0, is where the log, which has never had a record, begins.
	Begin   wire.Offset
	Batches []byte // whole, with checked checksums; their leader epochs are overwritten
	// Start, if it is above the log's start, becomes the start. It must not be above the high watermark,
	// unless the log had no records.
	Start wire.Offset
}

// AppendMirrored changes the log as m says. It does not wait for the other replicas. The error is a
// [wire.ErrorCode] unless the disk has failed. After an error, a part of m may have taken effect.
func (p *Partition) AppendMirrored(m Mirrored) error {
	err := p.appendMirrored(m)
	p.mu.Lock()
	woken := p.updateMarksLocked()
	if m.Start > 0 { // followers learn the new log start from their responses
		for f := range p.mu.logEndWaits {
			woken.fetches = append(woken.fetches, f)
		}
	}
	p.mu.Unlock()
	woken.run()
	return err
}

func (p *Partition) appendMirrored(m Mirrored) error {
	p.roleLock.RLock()
	defer p.roleLock.RUnlock()
	if code := p.CheckLeads(m.Epoch); code != wire.ErrNone {
		return code
	}
	if !m.Epoch.IsMirrored() || p.log.End() != m.End || m.Begin > 0 && m.End > 0 {
		return wire.ErrOffsetOutOfRange
	}
	if len(m.Batches) > 0 && p.tiering.IsShortOfRoom.Load() {
		return ErrShortOfRoom
	}
	origin := storage.FromClient
	if areMarkers(m.Batches) {
		origin = storage.FromCoordinator // a failover must be able to end the open transactions
	}
	if len(m.Batches) > 0 && !p.mayAppend(origin) {
		return fmt.Errorf("the disk of a replica is full: %w", room.ErrReserved)
	}
	if m.Begin > 0 {
		if err := p.log.TruncateFullyAndStartAt(m.Begin); err != nil {
			return err
		}
		p.log.AssignEpoch(m.Epoch)
		m.End = m.Begin
	}
	if len(m.Batches) > 0 {
		var out Outcome
		out.Appended, out.Code, out.Err = p.log.AppendMirrored(m.Batches, m.Epoch, m.End)
		p.countAppend(&out)
		if out.Err != nil {
			return out.Err
		} else if out.Code != wire.ErrNone {
			return out.Code
		}
	}
	if m.Start > p.log.Start() {
		if code, err := (storage.Deleter{Log: p.log, Reason: storage.DeletedAtSource}).SetLogStart(m.Start); err != nil {
			return err
		} else if code != wire.ErrNone {
			return fmt.Errorf("move the log start to %d: %w", m.Start, code)
		}
	}
	return nil
}
