package moves

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// rateWindow is the time over which the rate of a run is measured. It is short enough to follow a
// change of the throttle.
const rateWindow = time.Minute

// moveTally counts the bytes of all moves of a run: complete, under way and waiting.
type moveTally struct {
	// bytes has how much each move copies. It is nil if no broker has reported sizes.
	bytes   map[operate.TopicPartition]int64
	samples []copiedAt // of the last rateWindow, and one before it
}

type copiedAt struct {
	time   time.Time
	copied int64
}

// newMoveTally returns the tally for moves that are about to begin.
func newMoveTally(list []Assignment, sizes operate.ReplicaSizes) moveTally {
	if len(sizes) == 0 {
		return moveTally{}
	}
	t := moveTally{bytes: map[operate.TopicPartition]int64{}}
	for _, a := range list {
		t.bytes[a.at()] = 0
		for _, broker := range a.Replicas {
			if _, hasReplica := sizes[a.at()][broker]; !hasReplica {
				t.bytes[a.at()] += sizes.Largest(a.at())
			}
		}
	}
	return t
}

// totals returns the copied and all bytes of a run. underWay has the copied bytes of each move that
// is under way.
func (t *moveTally) totals(waiting []Assignment, underWay map[operate.TopicPartition]int64) (copied, all int64) {
	for at, bytes := range t.bytes {
		all += bytes
		if part, ok := underWay[at]; ok {
			bytes = min(part, bytes)
		}
		copied += bytes
	}
	for _, a := range waiting {
		copied -= t.bytes[a.at()]
	}
	return copied, all
}

// timeLeft returns how long the rest takes at the recent rate, or 0 if nothing was copied recently.
func (t *moveTally) timeLeft(now time.Time, copied, all int64) time.Duration {
	t.samples = append(t.samples, copiedAt{now, copied})
	for len(t.samples) > 2 && now.Sub(t.samples[1].time) >= rateWindow {
		t.samples = slices.Delete(t.samples, 0, 1)
	}
	first := t.samples[0]
	if copied <= first.copied {
		return 0
	}
	seconds := now.Sub(first.time).Seconds() * float64(all-copied) / float64(copied-first.copied)
	return time.Duration(min(math.Ceil(seconds), math.MaxInt32)) * time.Second
}

// progress returns how far the moves are. TotalBytes is -1 if no move is under way or the cluster
// does not answer.
func (r *moveRun) progress(ctx context.Context) MoveProgress {
	if len(r.underWay) == 0 {
		return r.countedProgress()
	}
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	set := kadm.TopicsSet{}
	for _, a := range r.underWay {
		set.Add(a.Topic, a.Partition)
	}
	sizes := r.client.ReplicaSizes(ctx, set)
	reassignments, err := r.client.Reassignments(ctx)
	if err != nil {
		return r.countedProgress()
	}
	return r.measuredProgress(time.Now(), sizes, reassignments)
}

// countedProgress returns the progress without bytes.
func (r *moveRun) countedProgress() MoveProgress {
	return MoveProgress{Moved: r.moved, Total: r.total, UnderWay: len(r.underWay), TotalBytes: -1, AllBytes: -1, Uncopyable: len(r.stuck)}
}

func (r *moveRun) measuredProgress(now time.Time, sizes operate.ReplicaSizes, reassignments map[operate.TopicPartition]operate.Reassignment) MoveProgress {
	out := r.countedProgress()
	out.TotalBytes = 0
	underWay := map[operate.TopicPartition]int64{}
	for _, a := range r.underWay {
		move, isMoving := reassignments[a.at()]
		copied, bytes := copied(sizes, a.at(), move)
		out.Copied += copied
		out.TotalBytes += bytes
		if isMoving {
			underWay[a.at()] = copied
		}
		if bytes > 0 && r.tally.bytes != nil {
			r.tally.bytes[a.at()] = bytes // the partition may have grown
		}
	}
	if r.tally.bytes != nil {
		out.AllCopied, out.AllBytes = r.tally.totals(r.waiting, underWay)
		out.TimeLeft = r.tally.timeLeft(now, out.AllCopied, out.AllBytes)
	}
	return out
}
