package lifecycle

import (
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// sessions has the session of each broker. From these, the controller decides which brokers are
// alive. They are only in the controller's memory, so a new controller gives every broker a full
// session before it fences any. The methods read no clock: the parameter now is the present time.
type sessions struct {
	timeout   time.Duration
	byBroker  map[wire.BrokerID]*session
	lastCheck time.Time // last call of correctForSuspension
}

type session struct {
	epoch          wire.BrokerEpoch
	endsAt         time.Time     // unless another heartbeat arrives
	aliveSince     time.Time     // when the present sequence of sessions began; zero: the broker is not alive
	deadSince      time.Time     // when the session ended, at the earliest the beginning of this controller's term; zero: not dead
	earlierAbsence time.Duration // how long the broker had been absent when this controller's term began
	logEnd         wire.Index
	lastHeartbeat  time.Time
	mustNotExtend  bool // correctForSuspension must not extend the session before the next heartbeat
	isBeingFenced  bool // the change that fences the broker is being committed

	lease             time.Duration // 0: the broker has none; see leases.go
	heardAt, probedAt time.Time     // heardAt is of its last heartbeat, or of its last answer to a probe
}

// newSessions gives every broker that is not fenced a full session. The parameter absences has the
// times at which the fenced brokers became absent.
func newSessions(now time.Time, timeout time.Duration, m *metadata.Image, absences *Absences) *sessions {
	s := &sessions{timeout: timeout, byBroker: map[wire.BrokerID]*session{}, lastCheck: now}
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		n := &session{epoch: b.Epoch, deadSince: now, earlierAbsence: now.Sub(absences.absentSince(now, b.Broker, b.Epoch))}
		if !b.Fenced {
			*n = session{epoch: b.Epoch, endsAt: now.Add(timeout), aliveSince: now}
		}
		s.byBroker[b.Broker] = n
		return true
	})
	return s
}

// correctForSuspension gives brokers more time after a suspension of the controller. It must be
// called before the other methods, and several times a second. If the last call was longer than
// maxGap ago, the controller was suspended, and could not receive heartbeats meanwhile. Brokers
// whose sessions ended in that time get time for another heartbeat. After that, a broker gets no
// more time until it has sent a heartbeat. Otherwise a controller that is suspended again and again
// would never fence a dead broker.
func (s *sessions) correctForSuspension(now time.Time, maxGap time.Duration) {
	gap := now.Sub(s.lastCheck)
	if gap > maxGap {
		for _, n := range s.byBroker {
			if !n.mustNotExtend && n.endsAt.After(s.lastCheck) && !n.endsAt.After(now) {
				n.endsAt, n.mustNotExtend = now.Add(s.timeout/4), true
			}
			if !n.deadSince.IsZero() {
				n.deadSince = n.deadSince.Add(gap)
			}
			n.heardAt = now // endsAt still holds
		}
	}
	s.lastCheck = now
}

// heartbeat extends the session of a broker after a heartbeat with the broker's present epoch. It
// returns false if the heartbeat comes too late, because the broker is being fenced. The metadata
// does not show that yet, so the caller must itself respond that the broker is fenced. After an
// ordinary response, the broker would count itself as alive for a whole session.
func (s *sessions) heartbeat(now time.Time, id wire.BrokerID, epoch wire.BrokerEpoch, logEnd wire.Index) bool {
	n := s.byBroker[id]
	if n == nil || n.epoch != epoch {
		n = &session{epoch: epoch}
		s.byBroker[id] = n
	}
	if n.isBeingFenced {
		return false
	}
	if n.aliveSince.IsZero() {
		n.aliveSince = now
	}
	n.deadSince, n.earlierAbsence = time.Time{}, 0
	n.endsAt, n.logEnd, n.lastHeartbeat, n.mustNotExtend = now.Add(s.timeout), logEnd, now, false
	return true
}

// beginFencing marks a broker as being fenced, and returns true, if the session of the given epoch
// has ended. Otherwise it returns false. While a broker is marked, the method heartbeat returns
// false for it. The method endFencing removes the mark.
func (s *sessions) beginFencing(now time.Time, id wire.BrokerID, epoch wire.BrokerEpoch) bool {
	n := s.byBroker[id]
	if n == nil || n.epoch != epoch || n.endsAt.After(now) {
		return false
	}
	n.isBeingFenced = true
	return true
}

// endFencing must be called after beginFencing, when the broker is fenced, or the change that
// fences it has failed.
func (s *sessions) endFencing(id wire.BrokerID) {
	if n := s.byBroker[id]; n != nil {
		n.isBeingFenced = false
	}
}

// markDead ends the session of a broker that is known to be dead, unless it has another epoch by
// now.
func (s *sessions) markDead(now time.Time, id wire.BrokerID, epoch wire.BrokerEpoch) {
	if n := s.byBroker[id]; n != nil && n.epoch == epoch {
		n.endsAt, n.mustNotExtend = now, true // correctForSuspension must not extend the session
	}
}

// update marks as dead the brokers whose sessions have ended, and returns the ids of those that are
// not fenced in the metadata yet. It also begins a session for each broker that has registered
// since the last call, and removes the sessions of unregistered brokers.
func (s *sessions) update(now time.Time, m *metadata.Image) []wire.BrokerID {
	var out []wire.BrokerID
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		n := s.byBroker[b.Broker]
		// If the broker has registered and sent no heartbeat yet, it gets a full session to send
		// one.
		if n == nil || n.epoch < b.Epoch {
			n = &session{epoch: b.Epoch, endsAt: now.Add(s.timeout), aliveSince: now}
			s.byBroker[b.Broker] = n
		}
		if n.epoch == b.Epoch && !n.endsAt.After(now) {
			if n.deadSince.IsZero() {
				n.deadSince = now
			}
			n.aliveSince = time.Time{}
			if !b.Fenced {
				out = append(out, b.Broker)
			}
		}
		return true
	})
	for id := range s.byBroker {
		if m.Broker(id) == nil {
			delete(s.byBroker, id)
		}
	}
	return out
}

// deadFor returns the ids of the brokers that are fenced, and have sent no heartbeats for at least
// the given timeout. The time before this controller's term counts too. But every broker first gets
// the length of a session to send a heartbeat to this controller, since all brokers may have been
// suspended together, as on one machine.
func (s *sessions) deadFor(now time.Time, m *metadata.Image, timeout time.Duration) []wire.BrokerID {
	var out []wire.BrokerID
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		if n := s.byBroker[b.Broker]; b.Fenced && n != nil && n.epoch == b.Epoch && !n.deadSince.IsZero() {
			if dead := now.Sub(n.deadSince); dead >= min(timeout, s.timeout) && n.earlierAbsence+dead >= timeout {
				out = append(out, b.Broker)
			}
		}
		return true
	})
	return out
}

// quorumNodes returns the brokers as candidates for the quorum.
func (s *sessions) quorumNodes(now time.Time, m *metadata.Image) []control.QuorumNode {
	var out []control.QuorumNode
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		q := control.QuorumNode{Broker: b.Broker, Directory: b.Directory, Address: b.Internal}
		if b.Rack != nil {
			q.Rack = *b.Rack
		}
		if n := s.byBroker[b.Broker]; n != nil && n.epoch == b.Epoch {
			switch {
			case !n.aliveSince.IsZero() && !b.Fenced:
				q.AliveFor, q.LastIndex = max(now.Sub(n.aliveSince), 1), n.logEnd
			case !n.deadSince.IsZero():
				q.DeadFor = max(now.Sub(n.deadSince), 1)
			}
		}
		out = append(out, q)
		return true
	})
	return out
}
