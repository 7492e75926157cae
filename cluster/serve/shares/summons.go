package shares

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// librdkafka fetches from one broker at a time, and waits for its full time at each that has nothing. So a broker
// that has records and no waiting member summons such serial members: the other brokers end some of their fetches
// without records. Only a change of a queue leads to a summons, so an idle group costs nothing.

const (
	// maxSummoned limits the members that one summons asks for. Each that comes leads to the next summons.
	maxSummoned = 64
	// summonsPause is the least time between two calls to a broker about one group.
	summonsPause = 5 * time.Millisecond
	// vainSummonsPause holds instead if that broker has not answered, or has no serial members of the group.
	vainSummonsPause = time.Second
)

// serialMembers are those of one group that have a session on this broker. Service.mu guards them.
type serialMembers struct {
	sessions int64
	// summoned is how many more of their fetches end at once if there are no records.
	summoned int64
	// wanted has, for each broker that a goroutine calls, how many members the next call asks for.
	wanted map[wire.BrokerID]int64
}

// countSerialLocked adds a session that begins, or with -1 removes one that ends.
func (s *Service) countSerialLocked(e *session, change int64) {
	if !e.isSerial {
		return
	}
	m := s.serial[e.group]
	if m == nil {
		m = &serialMembers{wanted: map[wire.BrokerID]int64{}}
		s.serial[e.group] = m
	}
	if m.sessions += change; m.sessions == 0 {
		delete(s.serial, e.group)
	}
}

// summonLocked asks the other brokers for members, and does not wait.
func (s *Service) summonLocked(group string, members int64) {
	m, image := s.serial[group], s.opts.Image()
	if m == nil || !image.IsOpen(metadata.GateSummons) || s.ctx.Err() != nil {
		return
	}
	for b := range image.Brokers {
		if b.Broker == s.opts.Broker || b.Fenced {
			continue
		}
		before, isCalling := m.wanted[b.Broker]
		if m.wanted[b.Broker] = max(before, members); !isCalling {
			s.running.Go(func() { s.sendSummons(group, m, b.Broker) })
		}
	}
}

// sendSummons calls a broker until no more members are wanted of it.
func (s *Service) sendSummons(group string, m *serialMembers, to wire.BrokerID) {
	for {
		s.mu.Lock()
		members := m.wanted[to]
		if m.wanted[to] = 0; members == 0 || s.ctx.Err() != nil {
			delete(m.wanted, to)
			s.mu.Unlock()
			return
		}
		s.mu.Unlock()
		ctx, cancel := context.WithTimeout(s.ctx, vainSummonsPause)
		a, err := s.call(ctx, to, &call{Group: []byte(group), Summon: members})
		cancel()
		pause := summonsPause
		if err != nil || !a.HasSerialMembers { // without a summons, the members only come later
			pause = vainSummonsPause
		}
		backoff.Sleep(s.ctx, pause)
	}
}

// followSummons ends fetches of a group's serial members. It reports whether the group has any here.
func (s *Service) followSummons(group string, members int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.serial[group]
	if m == nil {
		return false
	}
	m.summoned = max(m.summoned, min(members, m.sessions))
	for e := range s.waiting[group] {
		if m.summoned == 0 {
			break
		}
		if e.takeSummonsLocked() {
			signal(e.wake)
		}
	}
	return true
}

// takeSummonsLocked reports whether the fetch must end after its next pass.
func (e *exchange) takeSummonsLocked() bool {
	if m := e.s.serial[e.Group]; m != nil && m.summoned > 0 && e.session.isSerial && !e.isSummoned {
		m.summoned--
		e.isSummoned = true
	}
	return e.isSummoned
}

// summonAgain is called at the end of a serial member's acknowledgement. librdkafka passes over a broker at which a
// request is open. So it has used the summons up at the other brokers, and waits at one of them now.
func (e *exchange) summonAgain() {
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	for i := range e.targets {
		if q := e.targets[i].acknowledged; q != nil {
			q.offerLocked()
		}
	}
}
