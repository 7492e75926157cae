package lifecycle

import (
	"context"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// With a lease, a broker counts itself as alive only for shortLease after a heartbeat. The controller may
// then fence it that early, but does so only if it answers no probe either. A broker that answers keeps
// its whole session: it may only be searching for the controller.
const (
	shortLease    = 2500 * time.Millisecond
	leaseInterval = shortLease / 5 // between heartbeats
	// Probes begin after half of the lease. Each has a connection of its own, so that one lost packet does
	// not hold up the next.
	probeInterval = 250 * time.Millisecond
)

// The controller's own broker counts itself as alive only for controllerLease after a majority of the
// voters has last answered. That was before the next election, so the next controller need not wait for a
// whole shortLease. With heartbeats every leaseInterval, the broker stays alive through a pause of a second.
const controllerLease = 1700 * time.Millisecond

// ownLease returns for how long the controller's own broker may count itself as alive, or 0 if its
// usual lease holds.
func (l *Supervisor) ownLease() time.Duration {
	heardAt, isAlone := l.opts.Quorum.LastHeard()
	if isAlone || !l.opts.UsesLeases {
		return 0
	}
	return max(time.Until(heardAt.Add(controllerLease)), time.Millisecond)
}

// shortenLeaseOfPredecessor is called at the beginning of a term, after assumeLeases. The caller holds mu.
func (l *Supervisor) shortenLeaseOfPredecessor(term wire.Term) {
	m := l.opts.Quorum.Image()
	id, since, ok := l.opts.Quorum.Predecessor(term)
	// Before the time since, the predecessor may have got a whole lease from an earlier controller,
	// which may have answered heartbeats for a moment after it was replaced.
	if !ok || l.opts.Now().Sub(since) < shortLease+leaseInterval {
		return
	}
	if b := m.BrokerByDirectory(id); b != nil && l.sessions.byBroker[b.Broker] != nil {
		l.sessions.byBroker[b.Broker].heardAt = l.opts.Now().Add(controllerLease - shortLease)
	}
}

// assumeLeases gives a lease to each broker that a new controller has not heard from.
func (s *sessions) assumeLeases(now time.Time) {
	for _, n := range s.byBroker {
		if !n.aliveSince.IsZero() {
			n.lease, n.heardAt = shortLease, now
		}
	}
}

// noteLease is called after the method heartbeat, with the lease in the heartbeat.
func (s *sessions) noteLease(now time.Time, id wire.BrokerID, lease time.Duration) {
	s.byBroker[id].lease, s.byBroker[id].heardAt = lease, now
}

// noteAnswer is called when a broker has answered a probe.
func (s *sessions) noteAnswer(now time.Time, id wire.BrokerID, epoch wire.BrokerEpoch) {
	if n := s.byBroker[id]; n != nil && n.epoch == epoch {
		n.heardAt = now
	}
}

// checkLeases ends the sessions of the brokers that were silent for their whole lease. It returns the
// brokers to probe now.
func (s *sessions) checkLeases(now time.Time) (silent []wire.BrokerID) {
	for id, n := range s.byBroker {
		switch silence := now.Sub(n.heardAt); {
		case n.lease == 0 || !n.endsAt.After(now) || silence < n.lease/2:
		case silence >= n.lease:
			n.endsAt, n.mustNotExtend = now, true
		case now.Sub(n.probedAt) >= probeInterval:
			n.probedAt, silent = now, append(silent, id)
		}
	}
	return silent
}

// probeSilent starts a probe of each broker whose heartbeat is overdue.
func (l *Supervisor) probeSilent(ctx context.Context, running *sync.WaitGroup) {
	l.mu.Lock()
	var silent []wire.BrokerID
	if s := l.currentSessionsLocked(); s != nil {
		silent = s.checkLeases(l.opts.Now())
	}
	l.mu.Unlock()
	for _, id := range silent {
		b := l.opts.Quorum.Image().Broker(id)
		if b == nil || b.Fenced {
			continue
		}
		running.Go(func() {
			if b.Directory != l.opts.Self {
				if lives, _ := l.opts.Probe(ctx, b); !lives { // after an error, the lease runs on
					return
				}
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			if l.sessions != nil {
				l.sessions.noteAnswer(l.opts.Now(), b.Broker, b.Epoch)
			}
		})
	}
}
