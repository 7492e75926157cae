package control

import (
	"cmp"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// DirectoryBalancer evens out the log directories of one broker. It plans as if each were a broker,
// and each replica a partition without other replicas.
type DirectoryBalancer struct {
	driftSince time.Time // zero: the directories are in balance
	isMoving   bool
	left       map[wire.TopicPartition]leftDirectories
}

type leftDirectories struct {
	at   time.Time
	list []wire.BrokerID
}

// Next returns the move to make now, if any. The ids of the directories must stay the same. As between
// brokers, a full disk does not wait for the delay, and a replica does not return for the sake of balance.
func (b *DirectoryBalancer) Next(now time.Time, dirs []BrokerInPlan, replicas []PartitionInPlan, s BalancerSettings) (move Move, ok bool) {
	dirs, standsFor := oneForEachFileSystem(dirs)
	for key, l := range b.left {
		if now.Sub(l.at) > moveMemory {
			delete(b.left, key)
		}
	}
	for i := range replicas {
		q := &replicas[i]
		left := b.left[wire.TopicPartition{Topic: q.Topic, Partition: q.Partition}]
		q.Replicas, q.Left = []wire.BrokerID{standsFor[q.Replicas[0]]}, left.list
		q.Fixed = q.Fixed || now.Sub(left.at) < directoryPause
	}
	plan := PlanMoves(dirs, replicas, MoveGoals{Room: true, Limits: s.BalanceLimits})
	if len(plan.Moves) == 0 {
		plan = b.planSpread(now, dirs, replicas, s)
	}
	plan.Moves = slices.DeleteFunc(plan.Moves, func(m Move) bool { // the plan may count on room that is not free yet
		to := dirs[slices.IndexFunc(dirs, func(d BrokerInPlan) bool { return d.Broker == m.To[0] })].Disk
		return to.Free-m.Bytes < to.Total/100*int64(100-s.DiskPercent)
	})
	if len(plan.Moves) == 0 {
		return Move{}, false
	}
	move = slices.MaxFunc(plan.Moves, func(x, y Move) int { return cmp.Compare(x.Bytes, y.Bytes) })
	if b.left == nil {
		b.left = map[wire.TopicPartition]leftDirectories{}
	}
	b.left[wire.TopicPartition{Topic: move.Topic, Partition: move.Partition}] = leftDirectories{now, union(move.Left, move.Replicas)}
	return move, true
}

// planSpread returns the moves that even out bytes. It has none unless bytes have drifted for the delay.
func (b *DirectoryBalancer) planSpread(now time.Time, dirs []BrokerInPlan, replicas []PartitionInPlan, s BalancerSettings) MovePlan {
	p := newMovePlanner(dirs, replicas, s.BalanceLimits)
	p.setTargets(asReplica)
	p.evenBytes()
	plan := p.result()
	b.isMoving = b.isMoving && len(plan.Moves) > 0
	hasDrifted := slices.ContainsFunc(plan.Brokers, func(l BrokerLoad) bool {
		return l.After.Bytes != l.Before.Bytes && abs(l.Before.Bytes-l.Target.Bytes) > max(s.ToleranceBytes, l.Target.Bytes*int64(s.TolerancePercent)/100)
	})
	switch {
	case b.isMoving:
		return plan
	case !hasDrifted:
		b.driftSince = time.Time{}
	case b.driftSince.IsZero():
		b.driftSince = now
	case now.Sub(b.driftSince) >= s.Delay:
		b.isMoving, b.driftSince = true, time.Time{}
		return plan
	}
	return MovePlan{}
}

// directoryPause is the least time between two moves of a replica. The first may have failed.
const directoryPause = 10 * time.Minute

// oneForEachFileSystem leaves out the usable directories that share a file system with an earlier one. The
// result standsFor has, for each directory, the one that takes its place.
func oneForEachFileSystem(all []BrokerInPlan) (dirs []BrokerInPlan, standsFor map[wire.BrokerID]wire.BrokerID) {
	standsFor = map[wire.BrokerID]wire.BrokerID{}
	for _, d := range all {
		i := slices.IndexFunc(dirs, func(o BrokerInPlan) bool { return d.Usable && o.Usable && o.Disk.ID == d.Disk.ID })
		if i < 0 {
			i, dirs = len(dirs), append(dirs, d)
		} else {
			dirs[i].Disk.Freeing += d.Disk.Freeing
		}
		standsFor[d.Broker] = dirs[i].Broker
	}
	return dirs, standsFor
}
