package control

import (
	"maps"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// TransferTimeout bounds a leader transfer. It leaves time to fence a silent next leader and choose
	// another, and is half of the time that a shutdown has by default.
	TransferTimeout = 5 * time.Second
	// transferPause is how long a postponed reassignment lets the leader acknowledge alone.
	transferPause = 10 * time.Second
	// postponementMemory covers several default periods of the automatic elections.
	postponementMemory = 2 * time.Minute
)

// leadership is a partition in one leader epoch.
type leadership struct {
	Partition wire.TopicIDPartition
	Epoch     wire.LeaderEpoch
}

func leadershipOf(t *metadata.Topic, i int) leadership {
	return leadership{wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(i)}, t.Partitions[i].LeaderEpoch}
}

// TransferWatch ends the leader transfers that take too long, and resumes postponed reassignments. It
// has no clock. Each term of a controller begins with the zero value, and so gives every transfer
// the whole timeout.
type TransferWatch struct {
	isUrgent     map[leadership]bool // the leader of a pending transfer shuts down or is demoted
	index        wire.Index          // of the last observed image
	pendingSince map[leadership]time.Time
	postponedAt  map[leadership]time.Time
	moving       []leadership // of reassignments that have copied everything, and still need a transfer
	pending      []leadership // the keys of pendingSince, in a reproducible order
}

// Plan returns the changes that are due. The caller need not commit them: the next call then
// returns them again.
func (w *TransferWatch) Plan(now time.Time, m *metadata.Image) (records []metadata.Record) {
	if m.Index() != w.index {
		w.observe(now, m)
	}
	maps.DeleteFunc(w.postponedAt, func(_ leadership, at time.Time) bool { return now.Sub(at) > postponementMemory })
	if len(w.pending)+len(w.moving) == 0 {
		return nil
	}
	e := newElectionRules(m)
	for _, l := range w.pending {
		if now.Sub(w.pendingSince[l]) >= TransferTimeout {
			records = append(records, e.expireTransfer(m.TopicByID(l.Partition.Topic), l.Partition.Partition))
			w.postponedAt[l] = now // observe drops it if the leader is replaced
		}
	}
	for _, l := range w.moving {
		if at, ok := w.postponedAt[l]; ok && now.Sub(at) < transferPause {
			continue
		}
		t, p := partitionOf(m, l.Partition)
		if c := e.planChange(t, l.Partition.Partition, unchanged(p)); c != nil {
			records = append(records, c)
		}
	}
	return records
}

// observe adopts a new image.
func (w *TransferWatch) observe(now time.Time, m *metadata.Image) {
	next := TransferWatch{index: m.Index(), pendingSince: map[leadership]time.Time{}, postponedAt: map[leadership]time.Time{}}
	e := newElectionRules(m)
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.Transfer.IsPending {
				next.pending = append(next.pending, leadershipOf(t, i))
			} else if e.endsWithTransfer(p) && len(without(p.Adding, union(p.ISR, p.Removing))) == 0 {
				next.moving = append(next.moving, leadershipOf(t, i))
			}
		}
		return true
	})
	next.isUrgent = map[leadership]bool{}
	for _, l := range next.pending {
		t, p := partitionOf(m, l.Partition)
		next.isUrgent[l] = w.isUrgent[l] || !e.live(p.Leader) || e.priorityIn(t.ID, l.Partition.Partition).isDemoted(p.Leader)
		since, ok := w.pendingSince[l]
		// An urgent transfer loses records at its timeout, so it does not inherit the time of an election.
		if !ok || next.isUrgent[l] != w.isUrgent[l] {
			since = now
		}
		next.pendingSince[l] = since
	}
	for l, at := range w.postponedAt {
		// A leader that a reassignment removes is not the preferred one either.
		if _, p := partitionOf(m, l.Partition); p != nil && p.LeaderEpoch == l.Epoch && p.Leader != p.Replicas[0] {
			next.postponedAt[l] = at
		}
	}
	*w = next
}

// Postponed returns the partitions whose transfer has recently timed out, and is still wanted.
func (w *TransferWatch) Postponed() (list []wire.TopicIDPartition) {
	for l := range w.postponedAt {
		list = append(list, l.Partition)
	}
	return list
}
