package control

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// BalancerSettings are the broker settings cluster.balance.*.
type BalancerSettings struct {
	IsEnabled bool
	// Delay is for how long the brokers must be unchanged, and an imbalance must last, before
	// partitions move. A full disk does not wait for it.
	Delay time.Duration
	BalanceLimits
	ToleranceBytes int64 // a smaller imbalance of bytes is no reason for moves
	ElectsLeaders  bool  // a new preferred leader is elected at once
}

// SurveyInterval returns the time between two reports of a broker.
func (s BalancerSettings) SurveyInterval() time.Duration {
	return min(max(s.Delay/10, time.Second), 30*time.Second)
}

// BalancerState says what the balancer does.
type BalancerState string

// The states of the balancer.
const (
	BalancerOff      BalancerState = "off"
	BalancerWaiting  BalancerState = "waiting"
	BalancerMoving   BalancerState = "moving"
	BalancerBalanced BalancerState = "balanced"
)

// BalancerStatus is what the balancer does, and why.
type BalancerStatus struct {
	State  BalancerState `json:"state"`
	Reason string        `json:"reason"`
	// Moves and Bytes are what is under way or planned. The state is "waiting" with no moves while the
	// balancer does not know whether any are needed.
	Moves     int      `json:"moves"`
	Bytes     int64    `json:"bytes"`
	LeftAlone []string `json:"leftAlone"` // topics that were assigned by hand, or have opted out; the caller sets it
	Problems  []string `json:"problems"`  // goals that cannot be reached
	Uneven    []string `json:"uneven"`    // brokers that stay far from their share, each with the reason
}

// Balancer decides when the controller moves replicas by itself. It lives for one term of a controller.
// Its driver calls [Balancer.Observe] every second, then [Balancer.Plan] if a survey is due, and then
// commits the records of [Balancer.Advance].
type Balancer struct {
	loads loads
	// arrived has, by diskKey, the bytes of the moves that ran at the last survey or have begun since.
	arrived map[string]int64

	brokers     string    // their ids and epochs at the last look
	steadySince time.Time // since when no broker has changed, and no operator has moved anything
	obstacle    string    // why nothing may move now
	restriction string    // why only moves that free a disk may begin
	silent      string    // why the last survey is not complete
	observed    wire.Index
	running     []wire.TopicIDPartition // the balancer's moves that are under way
	awaited     []wire.TopicIDPartition // its moves after which the preferred leader is not elected yet
	progressAt  time.Time               // when a move last began or ended, or the queue was filled
	isStalled   bool                    // no move has begun or ended for stallLimit

	surveyedAt time.Time
	driftSince time.Time // zero: the cluster is in balance
	reason     string    // of the drift, or of the queue
	queue      []Move
	pending    BalancerStatus // the size of the plan that waits for the delay, and its problems
}

// Observe looks at the metadata, and reports whether the driver shall ask the brokers for their loads.
func (b *Balancer) Observe(now time.Time, m *metadata.Image, s BalancerSettings) (isSurveyDue bool) {
	if !s.IsEnabled {
		*b = Balancer{}
		return false
	}
	if b.observed != m.Index() || b.steadySince.IsZero() {
		b.observe(now, m)
	}
	return b.obstacle == "" && now.Sub(b.surveyedAt) >= s.SurveyInterval()
}

func (b *Balancer) observe(now time.Time, m *metadata.Image) {
	var brokers []byte
	before := b.running
	b.observed, b.obstacle, b.running = m.Index(), "", nil
	b.restriction = ""
	isUnsteady := false
	m.Brokers(func(x *metadata.BrokerInfo) bool {
		set := ConditionsOf(m, x)
		brokers = fmt.Append(brokers, x.Broker, x.Epoch, set, sparing(m, x.Broker), ";")
		switch set.For(condition.Balancer) {
		case condition.No: // its load is not what it will be
			b.obstacle, isUnsteady = describeDegraded(x.Broker, set), true
		case condition.LastResort:
			b.restriction = describeRestricting(x.Broker, set) + ", so only moves that free a disk begin"
		}
		return true
	})
	m.Topics(func(t *metadata.Topic) bool {
		for i := range wire.Partition(len(t.Partitions)) {
			p := &t.Partitions[i]
			switch {
			case IsBalancing(m, t, i):
				b.running = append(b.running, wire.TopicIDPartition{Topic: t.ID, Partition: i})
			case p.Reassigning() && !isUnsteady:
				b.obstacle, isUnsteady = fmt.Sprintf("another reassignment of %s:%d is under way", t.Name, i), true
			}
			// A full replica cannot catch up before others have moved off its disk.
			if b.obstacle == "" && len(p.ISR) < len(p.Replicas) && len(without(p.Replicas, slices.Concat(p.ISR, p.Adding, FullReplicas(m, t, i)))) > 0 {
				b.obstacle = fmt.Sprintf("a replica of %s:%d is behind", t.Name, i)
			}
		}
		return true
	})
	if err := notesOfBalancer.Check(m); err != nil {
		b.obstacle, isUnsteady = err.Error(), true
	}
	if isUnsteady || !slices.Equal(before, b.running) {
		b.progressAt, b.isStalled = now, false
	}
	if isUnsteady {
		brokers = nil
	}
	if b.brokers != string(brokers) || isUnsteady {
		b.brokers, b.steadySince, b.queue, b.surveyedAt, b.pending = string(brokers), now, nil, time.Time{}, BalancerStatus{}
	}
	for _, id := range b.running {
		if !slices.Contains(b.awaited, id) {
			b.awaited = append(b.awaited, id)
		}
	}
}

func describeDegraded(id wire.BrokerID, set condition.Set) string {
	switch {
	case set.Has(condition.Down):
		return fmt.Sprintf("broker %d is down", id)
	case set.Has(condition.Unreachable):
		return fmt.Sprintf("broker %d cannot be called", id)
	}
	return fmt.Sprintf("broker %d is demoted", id)
}

func describeRestricting(id wire.BrokerID, set condition.Set) string {
	if set.Has(condition.OutOfSpace | condition.DirectoryFull) {
		return fmt.Sprintf("broker %d has a full disk", id)
	}
	return fmt.Sprintf("broker %d has the condition %s", id, set.Against(condition.Balancer))
}

// Plan takes the reports of the brokers. If that begins a round of moves, it returns the reason.
func (b *Balancer) Plan(now time.Time, m *metadata.Image, s BalancerSettings, reports map[wire.BrokerID]LoadReport) (reason string) {
	b.surveyedAt, b.silent = now, ""
	for _, x := range m.Live() {
		if _, ok := reports[x.Broker]; !ok {
			b.silent = fmt.Sprintf("broker %d does not report its replicas", x.Broker)
			return ""
		}
	}
	b.loads.update(now, m, reports)
	b.arrived = map[string]int64{}
	for _, id := range b.running {
		b.countArrival(m.TopicByID(id.Topic).Partitions[id.Partition].Adding, b.loads.of(id.Topic, id.Partition).bytes)
	}
	brokers, partitions := b.loads.forPlan(m)
	room := PlanMoves(brokers, partitions, MoveGoals{Room: true, Limits: s.BalanceLimits})
	if len(room.Moves) > 0 {
		if b.queue, b.pending.Problems = room.Moves, room.Problems; b.reason == diskReason {
			return ""
		}
		b.reason = diskReason
		return b.reason
	}
	if len(b.running) > 0 && now.Sub(b.progressAt) >= stallLimit {
		b.isStalled, b.queue = true, nil
	}
	if b.restriction != "" {
		b.pending = BalancerStatus{Problems: room.Problems}
		return ""
	}
	if len(b.queue) > 0 || len(b.running) > 0 && !b.isStalled {
		return ""
	}
	plan := PlanMoves(brokers, partitions, MoveGoals{Racks: true, Spread: true, Limits: s.BalanceLimits})
	b.pending = BalancerStatus{Problems: plan.Problems}
	if b.reason = drift(plan, s); b.reason == "" {
		if b.driftSince = (time.Time{}); len(b.running) == 0 {
			b.pending.Uneven = explainUneven(plan, brokers, partitions, s)
		}
		return ""
	}
	if b.driftSince.IsZero() {
		b.driftSince = now
	}
	if now.Sub(b.driftSince) < s.Delay || now.Sub(b.steadySince) < s.Delay {
		b.pending.Moves, b.pending.Bytes = len(plan.Moves), bytesOf(plan.Moves)
		return ""
	}
	b.queue, b.driftSince, b.progressAt = plan.Moves, time.Time{}, now
	rank := func(m Move) int {
		if m.MendsRacks {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(b.queue, func(x, y Move) int { return rank(x) - rank(y) })
	return b.reason
}

const diskReason = "a disk is too full"

// After stallLimit without progress, the balancer plans again beside the moves that are under way. It
// does not cancel them, since a large copy may only be slow.
const stallLimit = time.Hour

func bytesOf(moves []Move) (sum int64) {
	for i := range moves {
		sum += moves[i].BytesToCopy
	}
	return sum
}

// A broker gets this many replicas at a time, of large partitions and of small ones. The last number
// limits what one step begins in all, including changes of the leader.
const (
	largeMovesPerBroker = 2
	smallMovesPerBroker = 10
	movesPerStep        = 200
)

// HasWork reports whether [Balancer.Advance] may return records.
func (b *Balancer) HasWork() bool { return len(b.queue)+len(b.awaited) > 0 }

// Advance plans the next moves, and elections after complete ones. If the records are not committed,
// the next plan has these moves again.
func (b *Balancer) Advance(now time.Time, m *metadata.Image, s BalancerSettings) (records []metadata.Record, begun []Move) {
	if b.Observe(now, m, s); b.obstacle != "" || b.silent != "" || b.steadySince.IsZero() {
		return nil, nil
	}
	elected := b.takeCompleted(now, m)
	if s.ElectsLeaders && len(elected) > 0 {
		records, _ = ElectPreferred(m, elected)
	}
	if len(records) > 0 {
		return records, nil // a move must be planned from the partition's state after its election
	}
	slots := b.slotsInUse(m)
	var list []Reassignment
	b.queue = slices.DeleteFunc(b.queue, func(move Move) bool {
		if len(begun) == movesPerStep || !slots.areFree(move) {
			return false
		}
		t := m.Topic(move.Topic)
		if t == nil || b.loads.of(t.ID, move.Partition).bytes < 0 || !slices.Equal(t.Partitions[move.Partition].Replicas, move.Replicas) || IsLeftAlone(m, t) || !b.hasRoom(move, s) {
			return true // it is outdated
		}
		slots.take(without(move.To, move.Replicas), move.Bytes)
		b.countArrival(without(move.To, move.Replicas), move.Bytes)
		r := partitionNotes(t.ID, move.Partition)
		n, _ := moveNotes.Read(m, r.Name) // an unreadable one is an obstacle
		n.At, n.To, n.Seen = now.Unix(), move.To, union(n.Seen, without(move.Replicas, move.To))
		if move.To[0] != move.Replicas[0] {
			n.Led = union(n.Led, move.Replicas[:1])
		}
		records, begun = append(records, n.record(r)), append(begun, move)
		list = append(list, Reassignment{Topic: move.Topic, Partition: move.Partition, Replicas: move.To})
		b.awaited = append(b.awaited, wire.TopicIDPartition{Topic: t.ID, Partition: move.Partition})
		return true
	})
	return append(records, reassignUnchecked(m, list)...), begun
}

// takeCompleted returns the partitions whose moves have ended as planned since the last call. If a client
// has cancelled or replaced one, the plan is dropped.
func (b *Balancer) takeCompleted(now time.Time, m *metadata.Image) (list []wire.TopicPartition) {
	b.awaited = slices.DeleteFunc(b.awaited, func(id wire.TopicIDPartition) bool {
		t := m.TopicByID(id.Topic)
		if t != nil && IsBalancing(m, t, id.Partition) {
			return false
		}
		if t != nil && isLastMove(m, t.ID, id.Partition, t.Partitions[id.Partition].Replicas) {
			list = append(list, wire.TopicPartition{Topic: t.Name, Partition: id.Partition})
		} else if t != nil {
			b.queue, b.steadySince = nil, now
		}
		return true
	})
	return list
}

// moveSlots counts the replicas that brokers are getting.
type moveSlots struct{ large, small map[wire.BrokerID]int }

func (b *Balancer) slotsInUse(m *metadata.Image) *moveSlots {
	s := &moveSlots{map[wire.BrokerID]int{}, map[wire.BrokerID]int{}}
	for _, id := range b.running {
		s.take(m.TopicByID(id.Topic).Partitions[id.Partition].Adding, b.loads.of(id.Topic, id.Partition).bytes)
	}
	return s
}

func (s *moveSlots) take(brokers []wire.BrokerID, bytes int64) {
	for _, id := range brokers {
		if bytes < smallBytes {
			s.small[id]++
		} else {
			s.large[id]++
		}
	}
}

func (s *moveSlots) areFree(m Move) bool {
	return !slices.ContainsFunc(m.To, func(id wire.BrokerID) bool {
		return !slices.Contains(m.Replicas, id) && (m.Bytes < smallBytes && s.small[id] >= smallMovesPerBroker || m.Bytes >= smallBytes && s.large[id] >= largeMovesPerBroker)
	})
}

func (b *Balancer) countArrival(brokers []wire.BrokerID, bytes int64) {
	for _, id := range brokers {
		b.arrived[b.loads.diskKey(id)] += bytes
	}
}

// hasRoom reports whether the new replicas fit now. The plan may be old, and it may count on room that
// other moves have not made yet, or that deleted files still take.
func (b *Balancer) hasRoom(m Move, s BalancerSettings) bool {
	return !slices.ContainsFunc(without(m.To, m.Replicas), func(id wire.BrokerID) bool {
		d, key := b.loads.disks[id], b.loads.diskKey(id)
		least := d.Total / 100 * int64(100-s.DiskPercent)
		if slices.ContainsFunc(without(m.Replicas, m.To), func(from wire.BrokerID) bool { return b.loads.diskKey(from) == key }) {
			least /= 3
		}
		return !(&planDisk{total: d.Total, free: d.Free, mostFree: d.MostFree, arriving: b.arrived[key]}).keeps(least, m.Bytes)
	})
}

// Status returns what the balancer does.
func (b *Balancer) Status(m *metadata.Image, s BalancerSettings) BalancerStatus {
	out := BalancerStatus{State: BalancerWaiting, Problems: append([]string{}, b.pending.Problems...), Moves: len(b.queue) + len(b.running), Bytes: bytesOf(b.queue)}
	out.Uneven = append(append([]string{}, sparedBrokers(m)...), b.pending.Uneven...)
	for _, id := range b.running {
		out.Bytes += max(0, b.loads.of(id.Topic, id.Partition).bytes)
	}
	switch {
	case !s.IsEnabled:
		out.State, out.Reason = BalancerOff, "cluster.balance.enable is false"
	case b.obstacle != "" || b.silent != "":
		out.Reason = cmp.Or(b.obstacle, b.silent)
	case b.isStalled && m.TopicByID(b.running[0].Topic) != nil:
		out.State = BalancerMoving
		out.Reason = fmt.Sprintf("%s; the move of %s:%d has taken over an hour: 'kraftgo reassign status' shows its progress, and 'kraftgo reassign cancel' ends it",
			cmp.Or(b.reason, "it has planned so"), m.TopicByID(b.running[0].Topic).Name, b.running[0].Partition)
	case out.Moves > 0:
		out.State, out.Reason = BalancerMoving, cmp.Or(b.reason, "an earlier controller has begun it")
	case b.restriction != "":
		out.Reason = b.restriction
	case b.surveyedAt.IsZero():
		out.Reason = "the brokers have not reported their replicas yet"
	case b.pending.Moves > 0:
		begin := b.driftSince
		if b.steadySince.After(begin) {
			begin = b.steadySince
		}
		out.Moves, out.Bytes = b.pending.Moves, b.pending.Bytes
		out.Reason = fmt.Sprintf("%s; moves begin after %s if that lasts", b.reason, begin.Add(s.Delay).UTC().Format("15:04:05 MST"))
	default:
		out.State = BalancerBalanced
	}
	return out
}
