package moves

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// moveRun carries out a list of moves, some at a time, and waits for them.
type moveRun struct {
	client  *operate.Client
	atATime int
	options Options
	report  func(Event)
	// sizeOf returns the size of a partition in bytes, or math.MaxInt64 if it is not known.
	sizeOf func(operate.TopicPartition) int64
	tally  moveTally

	total     int          // number of all moves
	waiting   []Assignment // the moves that were not begun yet
	underWay  []Assignment // the moves that were begun and are not complete
	moved     int          // number of complete moves
	elsewhere int          // number of partitions that got other brokers, since the wanted ones were lost
	begun     bool         // a move was begun, or may have been

	reportedAt  time.Time                            // when the last MoveProgress was reported
	outageSince time.Time                            // since when the cluster has not answered; zero: it answers
	mismatched  map[operate.TopicPartition]time.Time // since when a partition looks as if another request had changed its move
	leaderless  map[operate.TopicPartition]time.Time // since when a partition under way has no leader to copy from
	stuck       []stuckMove                          // the moves under way that have had no leader for longer than restartTime
}

// stuckMove is a move that cannot go on, since no replica on a live broker has all records of the
// partition. It goes on when one of the brokers in the field brokers comes back.
type stuckMove struct {
	operate.TopicPartition
	brokers []int32 // that are down and have a replica
}

// completeAll begins the moves, and returns when all are complete, when the run cannot go on, or
// when ctx ends.
func (r *moveRun) completeAll(ctx context.Context) error {
	sizes := allReplicaSizes(ctx, r.client)
	r.sizeOf = func(p operate.TopicPartition) int64 { return sizeOrMax(sizes, p) }
	r.tally = newMoveTally(r.waiting, sizes)
	r.report(WaitStarted{Partitions: r.total})
	for {
		final, err := r.step(ctx)
		switch {
		case ctx.Err() != nil:
			return operate.Refuse("%w", &InterruptedError{Moved: r.moved, Total: r.total})
		case final != nil:
			return final
		case err == nil:
			r.outageSince = time.Time{}
		case r.outageSince.IsZero():
			r.outageSince = time.Now()
		case time.Since(r.outageSince) > maxOutage:
			return err
		}
		if len(r.underWay)+len(r.waiting) == 0 {
			r.report(MovesDone{Moved: r.moved, Total: r.total, Elsewhere: r.elsewhere})
			return nil
		}
		if time.Since(r.reportedAt) >= progressInterval {
			r.reportedAt = time.Now()
			r.report(r.progress(ctx))
		}
		backoff.Sleep(ctx, checkInterval)
	}
}

// allReplicaSizes is ReplicaSizes for all partitions. It returns within RequestTimeout.
func allReplicaSizes(ctx context.Context, c *operate.Client) operate.ReplicaSizes {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	return c.ReplicaSizes(ctx, nil)
}

// step checks the moves that are under way, and begins more. It returns two kinds of errors. If
// final is not nil, the run must end, since another call of step would fail too. If err is not nil,
// another call may succeed.
func (r *moveRun) step(ctx context.Context) (final, err error) {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	reassignments, err := r.client.Reassignments(ctx)
	if err != nil {
		return nil, err
	}
	partitions, alive, err := operate.ListPartitions(ctx, r.client.Kafka)
	if err != nil {
		return nil, err
	}
	if final := r.updateMoves(time.Now(), operate.PartitionStates{Partitions: partitions, Reassignments: reassignments}, alive); final != nil {
		return final, nil
	}
	next, rest := r.chooseNext()
	if len(next) == 0 {
		return nil, nil
	}
	refusal, err := r.begin(ctx, next)
	if refusal != nil || err != nil {
		return refusal, err
	}
	r.underWay, r.waiting = append(r.underWay, next...), rest
	return nil, nil
}

// moveSlots counts the moves that are under way at a time, so that they stay within the limits: as
// many large partitions as the caller wants, and small ones beside them. There are many slots for
// small partitions, since they are copied in less time than checkInterval, and the run begins new
// moves only every checkInterval. With a few slots, thousands of small partitions would take
// minutes.
type moveSlots struct {
	large      int
	small      int
	smallBytes int64
}

const (
	maxSmallMoves = 100
	maxSmallBytes = 32 << 20 // together; most networks copy more in a second
)

// reserve counts one more partition of the given size, and reports whether there was a slot for it.
// The partition counts as small if it fits into what is left of maxSmallMoves and maxSmallBytes,
// and otherwise as large. The parameter atATime is the number of slots for large partitions.
func (s *moveSlots) reserve(bytes int64, atATime int) bool {
	if s.small < maxSmallMoves && bytes <= maxSmallBytes-s.smallBytes {
		s.small++
		s.smallBytes += bytes
		return true
	}
	s.large++
	return s.large <= atATime
}

// chooseNext splits the waiting moves into those to begin now and the rest.
func (r *moveRun) chooseNext() (chosen, rest []Assignment) {
	var slots moveSlots
	for _, a := range r.underWay {
		// A stuck move takes no slot. Otherwise other moves would wait for a broker that they do
		// not need.
		if !slices.ContainsFunc(r.stuck, func(s stuckMove) bool { return s.TopicPartition == a.at() }) {
			slots.reserve(r.sizeOf(a.at()), r.atATime)
		}
	}
	for _, a := range r.waiting {
		if slots.reserve(r.sizeOf(a.at()), r.atATime) {
			chosen = append(chosen, a)
		} else {
			rest = append(rest, a)
		}
	}
	return chosen, rest
}

// updateMoves compares the moves that are under way with the state of their partitions. It counts
// the complete ones, and finds those that are stuck. It returns an error if the run cannot go on.
func (r *moveRun) updateMoves(now time.Time, states operate.PartitionStates, alive []int32) error {
	var remaining []Assignment
	r.stuck = nil
	for _, a := range r.underWay {
		at := a.at()
		p, exists := states.Partitions[at]
		move, moving := states.Reassignments[at]
		if !moving {
			// The move is complete or was cancelled, and the variable move is empty. With these
			// Replicas, its method Target returns the present replicas of the partition.
			move.Replicas = p.Replicas
		}
		if exists && missesOnlyLostBrokers(a.Replicas, move.Target(), alive) {
			a.Replicas = move.Target()
			r.elsewhere++
		}
		mismatch := ""
		switch {
		case !exists:
			mismatch = fmt.Sprintf("partition %s was deleted meanwhile", at)
		case moving && !slices.Equal(move.Target(), a.Replicas):
			mismatch = fmt.Sprintf("partition %s is being moved to %s and not to %s: another request has changed the move", at, operate.FormatIDs(move.Target()), operate.FormatIDs(a.Replicas))
		case !moving && !slices.Equal(p.Replicas, a.Replicas):
			mismatch = fmt.Sprintf("partition %s is on %s and not on %s: another request has moved it, or cancelled the move", at, operate.FormatIDs(p.Replicas), operate.FormatIDs(a.Replicas))
		case !moving:
			r.moved++
			continue
		}
		remaining = append(remaining, a)
		if updateDuration(r.mismatched, at, mismatch != "", now) > maxMismatchTime {
			return operate.Refuse("%s", mismatch)
		}
		if updateDuration(r.leaderless, at, moving && p.Leader < 0, now) > restartTime {
			r.stuck = append(r.stuck, stuckMove{at, operate.Without(p.Offline, move.Adding)})
		}
	}
	r.underWay = remaining
	if len(r.stuck) > 0 && len(r.stuck) == len(r.underWay) && len(r.waiting) == 0 {
		return r.refuseStuck()
	}
	return nil
}

// missesOnlyLostBrokers reports whether a partition gets other replicas than the wanted ones only
// because brokers are down. This is so if some of the wanted brokers are missing in the list
// actual, and none of these missing brokers is alive. The cluster itself replaces brokers that stay
// down during a move.
func missesOnlyLostBrokers(wanted, actual, alive []int32) bool {
	missing := operate.Without(wanted, actual)
	return len(missing) > 0 && !slices.ContainsFunc(missing, func(id int32) bool { return slices.Contains(alive, id) })
}

// updateDuration returns for how long a condition has been true for a partition, or 0 if it is not
// true now (holds is false). The parameter since is a map with the times at which the condition
// became true, by partition. It is updated here.
func updateDuration(since map[operate.TopicPartition]time.Time, at operate.TopicPartition, holds bool, now time.Time) time.Duration {
	if !holds {
		delete(since, at)
		return 0
	}
	if _, before := since[at]; !before {
		since[at] = now
	}
	return now.Sub(since[at])
}

// refuseStuck returns the error of a run in which only stuck moves are left. It names the brokers
// that have to come back.
func (r *moveRun) refuseStuck() error {
	var names []string
	var brokers []int32
	for _, m := range r.stuck {
		names = append(names, m.String())
		brokers = append(brokers, m.brokers...)
	}
	if len(names) > operate.MaxNames {
		names = append(names[:operate.MaxNames], fmt.Sprintf("and %d more", len(names)-operate.MaxNames))
	}
	slices.Sort(brokers)
	return operate.Refuse("%s cannot be copied, since no replica is alive that has all of %s records: %s. %s once these brokers are back: %s. "+
		"If these brokers are lost for good, 'kraftgo topic elect %s' lets the move go on, without the records that only they had",
		plural.Count(len(r.stuck), "partition"), plural.Pick(len(r.stuck), "its", "their"), strings.Join(names, ", "), plural.Pick(len(r.stuck), "It moves", "They move"), operate.FormatIDs(slices.Compact(brokers)), escape.Argument(r.stuck[0].String(), "--unclean"))
}
