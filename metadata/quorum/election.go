package quorum

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/wire"
)

// raft looks at its leader's silence only now and then, and so takes one to three timeouts to notice
// it. The code in this file begins elections sooner: at once if the leader's process is dead, and
// after exactly one timeout if the leader is silent. The voters take turns, so that they do not split
// the vote.

// patience returns for how long a leader may be silent. A pause of a second must not cause an election.
func (o *Options) patience() time.Duration { return 2 * o.ElectionTimeout }

// turn returns the time between the turns of two voters.
func (o *Options) turn() time.Duration { return o.ElectionTimeout / 5 }

// roundTripsOfTurn is how many round trips a voter's request for votes may take to arrive. Followers
// have no connections to each other, so it must connect and prove its identity first.
const roundTripsOfTurn = 5

// watchLeader runs until Close is called.
func (q *Quorum) watchLeader() {
	opened := time.Now()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-q.stop:
			return
		case <-q.trans.streams.lost:
			q.replaceDeadLeader()
			continue
		case <-timer.C:
		}
		q.noteLeader()
		// A node that has heard of no leader since its start has none to be patient with.
		due := opened.Add(q.opts.ElectionTimeout)
		if last := q.raft.LastContact(); !last.IsZero() {
			due = last.Add(q.opts.patience())
		}
		if time.Until(due) <= 0 && q.raft.State() == raft.Follower {
			leader, _, _ := q.Leader() // zero after an error
			rank, votes := q.rankAfter(leader)
			if due = due.Add(time.Duration(rank) * q.opts.turn()); votes && time.Until(due) <= 0 {
				q.checkSilence()
			}
		}
		if wait := time.Until(due); wait > 0 {
			timer.Reset(wait)
		} else {
			timer.Reset(q.opts.ElectionTimeout)
		}
	}
}

// rankAfter returns this node's place among the voters other than a leader.
func (q *Quorum) rankAfter(leader wire.UUID) (rank int, votes bool) {
	members, _ := q.members() // none after an error
	members = slices.DeleteFunc(members, func(m Member) bool { return !m.Votes || m.ID == leader })
	rank = slices.IndexFunc(members, func(m Member) bool { return m.ID == q.opts.ID })
	return max(rank, 0), rank >= 0
}

// checkSilence makes raft check now whether its leader has been silent for too long, which it does when
// its timeout was lowered. The election then begins with a pre-vote, and so deposes no leader that a
// majority still hears.
func (q *Quorum) checkSilence() {
	c := q.raft.ReloadableConfig()
	for _, timeout := range []time.Duration{q.opts.patience() + 1, q.opts.patience()} {
		c.HeartbeatTimeout, c.ElectionTimeout = timeout, timeout
		_ = q.raft.ReloadConfig(c) // the values are valid
	}
}

// replaceDeadLeader is called when a connection from another member has ended. If the leader's process
// is dead, this node stands for election in its turn, unless there is a new leader by then.
func (q *Quorum) replaceDeadLeader() {
	term := q.Term()
	leader, address, err := q.Leader()
	rank, votes := q.rankAfter(leader)
	if err != nil || leader.IsZero() || leader == q.opts.ID || !votes {
		return
	}
	roundTrip, isDead := q.isDead(leader, address)
	if !isDead {
		return
	}
	q.standInTurn(leader, term, rank, min(q.opts.turn()+roundTripsOfTurn*roundTrip, q.opts.patience()), "the controller is dead", address)
}

// Depose makes this node stand for election against a leader that still runs, unless this node has no vote
// or follows another one by its turn. The election may fail.
func (q *Quorum) Depose(leader wire.UUID) {
	term := q.Term()
	present, address, err := q.Leader()
	if rank, votes := q.rankAfter(leader); err == nil && votes && present == leader {
		q.standInTurn(leader, term, rank, q.opts.turn(), "the controller has other metadata than most voters", address)
	}
}

// standInTurn waits for the voters with a lower rank. Then this node stands for election, unless the leader of
// term was replaced meanwhile. reason and the leader's address are for the log.
func (q *Quorum) standInTurn(leader wire.UUID, term wire.Term, rank int, turn time.Duration, reason, address string) {
	q.pause(time.Duration(rank) * turn)
	if q.Term() != term { // another voter has stood, and fails only if its log is too short
		q.pause(turn)
	}
	if now, _, _ := q.Leader(); q.Term() <= term+1 && (now.IsZero() || now == leader && q.Term() == term) && q.raft.State() == raft.Follower && !q.isClosing.Load() {
		q.opts.Logger.Info(reason+"; this node stands for election", "address", address)
		q.trans.campaign()
	}
}

// isDead reports whether no process listens at the address of a member, and how long the refusal took.
// A process that is being killed may still accept a connection and reset it, so that is tried again.
func (q *Quorum) isDead(id wire.UUID, address string) (roundTrip time.Duration, _ bool) {
	if q.opts.Resolve != nil {
		if moved, ok := q.opts.Resolve(id); ok {
			address = moved
		}
	}
	ctx, cancel := context.WithTimeout(q.trans.streams.ctx, q.opts.ElectionTimeout)
	defer cancel()
	for try := 0; try < 7 && ctx.Err() == nil && !q.isClosing.Load(); try++ {
		start := time.Now()
		c, err := q.opts.Streams.Dial(ctx, address, id)
		if err == nil {
			_ = c.Close() // nothing was sent
			return 0, false
		}
		if errors.Is(err, syscall.ECONNREFUSED) {
			return time.Since(start), true
		}
		q.pause(4 * time.Millisecond << try)
	}
	return 0, false
}

// pause waits for the time d, or until Close is called.
func (q *Quorum) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-q.stop:
	}
}

// IsHeard reports whether a majority of the voters has answered this leader so recently that no other
// node can have been elected since, unless this one was taken for dead. The time is shorter than the
// election timeout of every release.
func (q *Quorum) IsHeard() bool {
	at, _ := q.LastHeard()
	return time.Since(at) < q.opts.ElectionTimeout*2/3
}
