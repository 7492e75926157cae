package shares

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// store sends the queues of a group that have drawn a ticket to its coordinator, and does not wait.
func (s *Service) store(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.groups[id]; g != nil && !g.isStoring && len(g.unstored) > 0 && s.ctx.Err() == nil {
		g.isStoring = true
		s.running.Go(func() { s.storeAll(g) })
	}
}

const (
	// maxCallBytes is about how large the states of one call may be together.
	maxCallBytes = 1 << 20
	// maxStorePause limits the pause after a failed call, which adds to the time of a failover.
	maxStorePause = 100 * time.Millisecond
)

// storeAll makes calls until no queue of a group has an unstored ticket.
func (s *Service) storeAll(g *group) {
	for wait := time.Duration(0); ; {
		s.mu.Lock()
		queues := g.unstored
		if g.unstored = nil; len(queues) == 0 || s.ctx.Err() != nil {
			g.isStoring = false
			s.forgetIfUnusedLocked(g)
			s.mu.Unlock()
			return
		}
		s.mu.Unlock()
		if s.storeOnce(g, queues) {
			wait = 0
		} else {
			wait = backoff.Next(wait, 5*time.Millisecond, maxStorePause)
			backoff.Sleep(s.ctx, wait)
		}
	}
}

// storing is a queue in a call.
type storing struct {
	*queue
	sentTicket int64
	isOpening  bool
}

// storeOnce makes one call. It puts the queues that are not stored back, and reports whether none has failed.
func (s *Service) storeOnce(g *group, queues []*queue) (ok bool) {
	settings, c := s.settingsOf(g.id), &call{Group: []byte(g.id)}
	var sent []storing
	ok = true
	for size := 0; len(queues) > 0 && size < maxCallBytes; queues = queues[1:] {
		state, ticket, leads := queues[0].snapshot()
		if q := (storing{queues[0], ticket, state.Token == 0}); leads {
			c.Store, sent = append(c.Store, state), append(sent, q)
			size += 300 + len(state.Ranges) + len(state.Letters) + len(state.LockedKeys) + len(state.Problem)
		} else { // the replica is being moved, or the metadata will show another leader
			ok = q.endCall(wire.ErrNotLeaderOrFollower) && ok
		}
	}
	if len(sent) == 0 {
		return ok
	}
	ctx, cancel := context.WithTimeout(s.ctx, callTimeout)
	defer cancel()
	s.mu.Lock()
	coordinator := coordinatorOf(s.opts.Image(), g.id)
	g.called, g.endCall, g.unstored = coordinator, cancel, append(queues, g.unstored...)
	s.mu.Unlock()
	a, err := s.call(ctx, coordinator, c)
	if err != nil {
		s.opts.Log.Debug("could not store the state of a share group", "group", g.id, "error", err)
	}
	ok = true // a queue that was left out must not slow the others down
	for i, q := range sent {
		code := wire.ErrCoordinatorNotAvailable
		switch {
		case coordinator == wire.NoBroker && !s.hasCoordinators():
			code = wire.ErrGroupIDNotFound
		case err != nil:
		case q.isOpening && len(a.Opened) > 0:
			if code = a.Codes[i]; code == wire.ErrNone {
				code = q.open(settings, &a.Opened[0])
			}
			a.Opened = a.Opened[1:]
		case !q.isOpening:
			code = a.Codes[i]
		}
		ok = q.endCall(code) && ok
	}
	s.mu.Lock()
	g.endCall = nil
	s.mu.Unlock()
	return ok
}

// endCall notes the result of a call. It returns false if the call must be repeated.
func (q storing) endCall(code wire.ErrorCode) bool {
	q.s.mu.Lock()
	defer q.s.mu.Unlock()
	if q.dropped != wire.ErrNone && code != wire.ErrNone {
		return true
	}
	switch code {
	case wire.ErrNone:
		q.storedTicket, q.storedAt = q.sentTicket, time.Now()
		q.endDrainIfDoneLocked()
		if q.notifyStoredLocked(); q.isOpening {
			q.wakeAllLocked()
		}
	case wire.ErrFencedLeaderEpoch:
		q.s.dropLocked(q.queue, wire.ErrNotLeaderOrFollower)
	case wire.ErrGroupIDNotFound, wire.ErrInvalidGroupID, wire.ErrFencedStateEpoch, wire.ErrKafkaStorageError:
		q.s.dropLocked(q.queue, code)
	default:
		if q.isOpening && time.Since(q.created) > time.Minute { // the next fetch begins again, if there is one
			q.s.dropLocked(q.queue, wire.ErrFencedStateEpoch)
		} else if !q.isUnstored {
			q.isUnstored, q.group.unstored = true, append(q.group.unstored, q.queue)
		}
		return false
	}
	return true
}

// snapshot returns what the coordinator gets of a queue, and the ticket that this covers.
func (q *queue) snapshot() (state groups.ShareState, ticket int64, leads bool) {
	q.turn <- struct{}{}
	defer func() { <-q.turn }()
	state.Partition, state.LeaderEpoch, state.Opener = q.id, wire.LeaderEpoch(q.epoch.Load()), q.opener
	partition := q.partition()
	if q.machine != nil {
		if problem := q.problem(); problem != q.sentProblem {
			q.sentProblem = problem
			q.sequence++
		}
		p := q.machine.Progress()
		state.Token, state.Sequence, state.Problem = q.token, q.sequence, q.sentProblem
		state.End, state.Ranges, state.Dead, state.Lost = p.End, share.AppendRanges(nil, p.Ranges), p.Dead, p.Lost
		state.LogEpoch = partition.Log().EpochAt(p.End - 1)
		state.Letters = q.letterBatch.Encode()
		if q.s.opts.Image().IsOpen(metadata.GateShareLosses) {
			state.LossAt = int64(p.LossAt)
		}
		if partition.Settings().Compact && q.s.opts.Image().IsOpen(metadata.GateLockedKeys) {
			state.LockedKeys = q.machine.LockedKeys()
		}
	}
	// This comes after the read of the log, which a follower may have cut and continued.
	leads = q.checkLeads(partition) == wire.ErrNone
	q.s.mu.Lock()
	defer q.s.mu.Unlock()
	q.isUnstored = false
	return state, q.ticket, leads && q.dropped == wire.ErrNone
}

// open makes the machine from the stored state.
func (q *queue) open(c *groupSettings, state *groups.ShareState) wire.ErrorCode {
	p, err := progressOf(state)
	if err != nil {
		q.s.opts.Log.Error("the state of a share group does not decode; reset the group in this partition", "group", q.group.id, "partition", q.name, "error", err)
		return wire.ErrKafkaStorageError
	}
	partition := q.partition()
	log := partition.Log()
	if p.End < 0 {
		at := state.StartAt
		if at == latest {
			at = c.startAt(q.s.timeOfDay())
		}
		start := q.s.lookHere(lookup{Partition: q.id, Offset: -1, At: at})
		if start.Code != wire.ErrNone {
			return wire.ErrOffsetNotAvailable
		}
		p.End = start.Offset
	} else {
		end := log.End()
		if _, ofEpoch := log.EpochEndOffset(state.LogEpoch); ofEpoch >= 0 {
			end = max(ofEpoch, log.Start())
		}
		if code := q.checkLeads(partition); code != wire.ErrNone { // only a leader's log says what is lost
			return wire.ErrNotLeaderOrFollower
		}
		if end < p.End {
			q.s.opts.Log.Warn("a log has lost records that a share group had got; the group continues where they began", "group", q.group.id, "partition", q.name, "from", end, "to", p.End)
			p.Cut(end)
		}
	}
	isChanged := p.End != state.End || p.IsBusy() || state.Problem != ""
	q.turn <- struct{}{}
	q.machine, q.token, q.sequence, q.sentProblem = share.New(q.now(), &c.Config, p), state.Token, state.Sequence, state.Problem
	q.machine.InheritKeys(state.LockedKeys)
	q.settings = *c
	q.letterBatch, _ = share.DecodeLetterBatch(state.Letters, p.End) // none if the log has lost its records
	if len(q.machine.DeadRecords(1)) > 0 {                           // until the next attempt says otherwise
		q.letterProblem = state.Problem
	}
	if isChanged {
		q.seenVersion = -1
	}
	<-q.turn
	q.step(c, func(wire.Timestamp) {})
	return wire.ErrNone
}

func progressOf(state *groups.ShareState) (share.Progress, error) {
	ranges, err := share.DecodeRanges(state.Ranges, state.End)
	return share.Progress{End: state.End, Ranges: ranges, Dead: state.Dead, Lost: state.Lost, LossAt: wire.Timestamp(state.LossAt)}, err
}
