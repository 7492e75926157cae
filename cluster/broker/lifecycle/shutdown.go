package lifecycle

import (
	"context"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// successorTimeout limits how long the controller delays a broker's shutdown. The controller waits
// until the other brokers know which leaderships they have taken over. Only then does it respond to
// the heartbeat with which the broker requests its shutdown. The limit is shorter than the time
// that a heartbeat may take, so that the response still reaches the broker.
const successorTimeout = 700 * time.Millisecond

// retireBroker serves a broker's request to shut down. It moves the leadership of the broker's
// partitions to other brokers, and waits until all live brokers know of that, for at most
// successorTimeout. Then it fences the broker. Until then the broker keeps serving, and refers
// clients to the new leaders. So when the broker stops, the new leaders know that they lead, unless
// the time was too short. The parameter failure is that of [HeartbeatRequest].
//
// While leader transfers are pending, retireBroker returns without fencing the broker, which repeats
// its request. A heartbeat that waited for them would cost the broker its lease.
func (l *Supervisor) retireBroker(ctx context.Context, id wire.BrokerID, epoch wire.BrokerEpoch, failure string) error {
	isSameEpoch := func(m *metadata.Image) bool {
		b := m.Broker(id)
		return b != nil && b.Epoch == epoch
	}
	isTransferring := func(m *metadata.Image) bool { return len(control.TransfersFrom(m, id)) > 0 }
	if m := l.opts.Quorum.Image(); failure == "" && isSameEpoch(m) && m.Broker(id).ShuttingDown && isTransferring(m) {
		return nil
	}
	silent := l.silentHeirs(ctx, id)
	err := l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		if !isSameEpoch(m) {
			return nil
		}
		records := afterKeepingEligible(m, id, silent, func(m *metadata.Image) []metadata.Record { return control.BeginShutdown(m, id) })
		if failure != "" {
			records = control.SkipTransfers(m, id, records)
		}
		return append(records, control.NoteFailure(m, id, failure)...)
	})
	if err != nil || isTransferring(l.opts.Quorum.Image()) {
		return err
	}
	l.awaitMetadata(ctx, id)
	return l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		// A follower that has just joined an ISR begins another transfer.
		if !isSameEpoch(m) || isTransferring(m) {
			return nil
		}
		return control.Fence(m, id, true)
	})
}

// awaitMetadata waits until the newest metadata has taken effect on all unfenced brokers except the
// given one, for at most successorTimeout.
func (l *Supervisor) awaitMetadata(ctx context.Context, except wire.BrokerID) {
	ctx, cancel := context.WithTimeout(ctx, successorTimeout)
	defer cancel()
	m := l.opts.Quorum.Image()
	var running sync.WaitGroup
	for _, b := range m.Unfenced() {
		if b.Broker == except {
			continue
		}
		running.Go(func() {
			if err := l.opts.AwaitMetadata(ctx, b, m.Index()); err != nil {
				l.opts.Log.Info("could not wait until a broker knows the new leaders", "broker", b.Broker, "error", err)
			}
		})
	}
	running.Wait()
}
