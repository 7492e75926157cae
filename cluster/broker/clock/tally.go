package clock

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

const (
	// settleTime is how long a change must last before it counts. It is longer than the interval of
	// heartbeats, so that clocks which step together have all been read again.
	settleTime = 3 * time.Second
	// recountInterval is how long a count is used if no clock has changed. Without it, the work of the
	// controller would grow with the square of the number of brokers.
	recountInterval = time.Second
	// secondOpinionWait is how long a new controller waits for a second clock before it lets a broker
	// lead that has only its own.
	secondOpinionWait = 2 * time.Second
)

// Tally has the readings that a controller has got in one term. It only computes: each parameter now
// is the monotonic time since the term began. It is not safe for concurrent use.
type Tally struct {
	silence time.Duration
	brokers []wire.BrokerID
	votes   map[wire.BrokerID]*vote

	// These are the result of the last count.
	originMs  int64
	basis     Basis
	recountAt time.Duration
	unanimity streak // of the brokers that are up
}

// vote is what is known of one broker's clock.
type vote struct {
	epoch          wire.BrokerEpoch
	originMs       int64 // what the clock would have shown when the term began
	heardAt        time.Duration
	matchesEarlier bool // see [Earlier]
	behind, farOff streak
}

// streak measures how long a condition has held.
type streak struct {
	holds bool
	since time.Duration
}

func (s *streak) note(now time.Duration, holds bool) {
	if holds != s.holds {
		*s = streak{holds, now}
	}
}

func (s *streak) hasSettled(now time.Duration) bool { return s.holds && now-s.since >= settleTime }

// NewTally returns an empty tally. A broker counts as down when it has sent nothing for the time silence.
func NewTally(silence time.Duration) *Tally {
	return &Tally{silence: silence, votes: map[wire.BrokerID]*vote{}}
}

// SetBrokers sets the registered brokers.
func (t *Tally) SetBrokers(brokers []wire.BrokerID) {
	if slices.Equal(brokers, t.brokers) {
		return
	}
	t.brokers = brokers
	t.recountAt = 0
	maps.DeleteFunc(t.votes, func(id wire.BrokerID, _ *vote) bool { return !slices.Contains(brokers, id) })
}

// Add notes the reading of a registered broker.
func (t *Tally) Add(now time.Duration, id wire.BrokerID, epoch wire.BrokerEpoch, r Reading) {
	originMs := r.OwnMs - now.Milliseconds()
	v := t.votes[id]
	if v == nil || v.epoch != epoch {
		v = &vote{epoch: epoch, originMs: originMs}
		t.votes[id] = v
		t.recountAt = 0
	}
	// A heartbeat that was held up looks like a clock that was set back, but the next one does not.
	v.behind.note(now, originMs < v.originMs-precision.Milliseconds())
	if v.behind.holds && !v.behind.hasSettled(now) {
		return
	}
	if !isWithin(originMs, v.originMs, precision) || now-v.heardAt > t.silence {
		t.recountAt = 0
	}
	v.originMs = originMs
	v.heardAt = now
	v.matchesEarlier = r.WasAgreed && isWithin(r.OwnMs, r.InUseMs, Tolerance)
	t.count(now)
	if t.basis != Latest {
		limit := Tolerance
		if v.farOff.holds {
			limit /= 2 // a clock at the limit must not move leaderships back and forth
		}
		v.farOff.note(now, !isWithin(originMs, t.originMs, limit))
	}
}

// Verdict returns the cluster's time, or nil if no broker that is up has sent a reading.
func (t *Tally) Verdict(now time.Duration) *Verdict {
	t.count(now)
	if t.basis == "" {
		return nil
	}
	return &Verdict{NowMs: t.originMs + now.Milliseconds(), Basis: t.basis}
}

// IsFarOff reports whether a broker's clock is wrong, if that is known. A fenced broker has no
// leadership to lose, so one reading is enough for it.
func (t *Tally) IsFarOff(now time.Duration, id wire.BrokerID, isFenced bool) (isFarOff, isKnown bool) {
	v := t.votes[id]
	if v == nil || t.basis == Latest {
		return false, false
	}
	return v.farOff.holds, !v.farOff.holds || isFenced || v.farOff.hasSettled(now)
}

// HasTime reports whether the broker that has just sent a reading stamps with the best time that it
// can get. Otherwise it should not begin to lead before a later heartbeat.
func (t *Tally) HasTime(now time.Duration, r Reading) bool {
	verdict := t.Verdict(now)
	switch {
	case verdict == nil || verdict.Basis == Alone:
		return true
	case verdict.Basis != Majority && r.WasAgreed: // it keeps the time that it has
		return true
	case len(t.votes) == 1 && now < secondOpinionWait:
		return false
	}
	return isWithin(r.InUseMs, verdict.NowMs, Tolerance)
}

// ballot is a vote as it enters a count.
type ballot struct {
	originMs             int64
	isUp, matchesEarlier bool
}

func (t *Tally) count(now time.Duration) {
	if now < t.recountAt {
		return
	}
	t.recountAt = now + recountInterval
	ballots := make([]ballot, 0, len(t.votes))
	for _, v := range t.votes {
		// The wrong clock of a broker that is down may have been set since.
		if isUp := now-v.heardAt <= t.silence; isUp || !v.farOff.holds {
			ballots = append(ballots, ballot{v.originMs, isUp, v.matchesEarlier})
		}
	}
	t.originMs, t.basis = decide(ballots, len(t.brokers))

	// Brokers that are gone for good must not stop retention. But the first readings after an election
	// or a stall may be the wrong ones, so the other brokers get a session to contradict them.
	up := onlyUp(ballots) // decide has sorted them
	t.unanimity.note(now, len(up) >= 2 && len(largestGroup(up)) == len(up))
	if t.unanimity.holds && now-t.unanimity.since >= t.silence {
		t.originMs, t.basis = decide(up, len(up))
	}
}

// decide returns the time of a cluster with a number of brokers. The basis is "" if none is up.
func decide(ballots []ballot, brokers int) (originMs int64, _ Basis) {
	slices.SortFunc(ballots, func(a, b ballot) int { return cmp.Compare(a.originMs, b.originMs) })
	up := onlyUp(ballots)
	if len(up) == 0 {
		return 0, ""
	}
	if brokers == 1 {
		return up[0].originMs, Alone
	}
	// Brokers that are down can confirm the others, but not outvote them: old readings are all too
	// early after the controller's machine was suspended.
	group := largestGroup(ballots)
	if agreeing := onlyUp(group); 2*len(group) > brokers && 2*len(agreeing) >= len(up) {
		return agreeing[(len(agreeing)-1)/2].originMs, Majority
	}
	for _, b := range slices.Backward(up) {
		if b.matchesEarlier {
			return b.originMs, Earlier
		}
	}
	return up[len(up)-1].originMs, Latest
}

func onlyUp(ballots []ballot) []ballot {
	return slices.DeleteFunc(slices.Clone(ballots), func(b ballot) bool { return !b.isUp })
}

// largestGroup returns the longest run of sorted ballots that are within [Tolerance] of each other.
func largestGroup(sorted []ballot) (group []ballot) {
	first := 0
	for last, b := range sorted {
		for !isWithin(sorted[first].originMs, b.originMs, Tolerance) {
			first++
		}
		if last+1-first > len(group) {
			group = sorted[first : last+1]
		}
	}
	return group
}
