package lifecycle

import (
	"context"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// heirTimeout is how long a broker's departure waits for a sign of life of its heirs. It leaves time
// for a heartbeat of a broker that cannot be called, and fits into the timeout of a registration.
const heirTimeout = leaseInterval + 100*time.Millisecond

// silentHeirs is called before a broker leaves its ISRs, and returns the argument for
// [control.KeepEligible]. It returns as soon as each partition has an heir that answers. The
// controller's own broker answers without a round trip.
func (l *Supervisor) silentHeirs(ctx context.Context, id wire.BrokerID) []wire.BrokerID {
	m := l.opts.Quorum.Image()
	sets := control.Heirs(m, id)
	heirs := slices.Compact(slices.Sorted(slices.Values(slices.Concat(sets...))))
	began := l.opts.Now()
	ctx, cancel := context.WithTimeout(ctx, heirTimeout)
	defer cancel()
	answered := make(chan wire.BrokerID, len(heirs))
	for _, heir := range heirs {
		go func() { // ends with ctx
			// Only the process that has registered answers this call.
			if _, err := l.opts.ReplicaStates(ctx, m.Broker(heir), nil); err == nil {
				answered <- heir
			}
		}()
	}
	for len(sets) > 0 && ctx.Err() == nil {
		select {
		case heir := <-answered:
			sets = slices.DeleteFunc(sets, func(set []wire.BrokerID) bool { return slices.Contains(set, heir) })
		case <-ctx.Done():
		}
	}
	heartbeats := l.LogEnds()
	return slices.DeleteFunc(heirs, func(heir wire.BrokerID) bool {
		isNeeded := slices.ContainsFunc(sets, func(set []wire.BrokerID) bool { return slices.Contains(set, heir) })
		return !isNeeded || heartbeats[heir].At.After(began)
	})
}

// afterKeepingEligible returns a plan that takes a broker out of its ISRs, with
// [control.KeepEligible] before it.
func afterKeepingEligible(m *metadata.Image, id wire.BrokerID, silent []wire.BrokerID, plan func(*metadata.Image) []metadata.Record) []metadata.Record {
	kept := control.KeepEligible(m, id, silent)
	if len(kept) == 0 {
		return plan(m)
	}
	return append(kept, plan(m.With(kept...))...)
}
