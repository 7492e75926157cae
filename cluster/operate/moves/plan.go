package moves

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// Layout is the state of the cluster from which moves are planned: its brokers, and all partitions
// with their replicas and sizes.
type Layout struct {
	operate.PartitionStates
	Brokers []*operate.Broker
	// ListsFenced says that a broker that is not in Brokers was removed; see [operate.Survey].
	ListsFenced bool
	Sizes       operate.ReplicaSizes

	disks map[int32]control.DiskInPlan     // by broker; nil: not known
	rates map[operate.TopicPartition]int64 // bytes a second; nil: not known

	limits control.BalanceLimits
}

// ReadLayout requests the state from which moves are planned.
func ReadLayout(ctx context.Context, c *operate.Client) (*Layout, error) {
	l, err := layoutWithoutDisks(ctx, c)
	if err != nil {
		return nil, err
	}
	l.disks = disksOf(ctx, c, l.Brokers)
	l.limits.DiskPercent = diskLimit(ctx, c, l.Brokers, l.disks)
	return l, nil
}

// layoutWithoutDisks is [ReadLayout] for callers that plan nothing. It needs no right to read settings.
func layoutWithoutDisks(ctx context.Context, c *operate.Client) (*Layout, error) {
	s, err := c.ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	c.MarkCordoned(ctx, s.Brokers)
	states, err := c.PartitionStates(ctx)
	if err != nil {
		return nil, err
	}
	return &Layout{PartitionStates: states, Brokers: s.Brokers, ListsFenced: s.ListsFenced, Sizes: c.ReplicaSizes(ctx, nil)}, nil
}

// isRegistered reports whether the cluster lists a broker.
func (l *Layout) isRegistered(id int32) bool {
	return slices.ContainsFunc(l.Brokers, func(b *operate.Broker) bool { return b.ID == id })
}

// replicasOfUnlisted returns how many replicas are assigned to each broker that the cluster does
// not list.
func (l *Layout) replicasOfUnlisted() map[int32]int {
	out := map[int32]int{}
	for _, p := range l.Partitions {
		for _, id := range p.Replicas {
			out[id]++
		}
	}
	for _, b := range l.Brokers {
		delete(out, b.ID)
	}
	return out
}

// Goals say what a plan is for. At least one of Drain, Spread and Racks is set.
type Goals struct {
	Drain  []int32  // brokers that are to hold no replicas
	Spread bool     // no disk is too full, and each broker has its share of the bytes, replicas, leaders and write load
	Racks  bool     // the replicas of a partition are on as many racks as there are
	Topics []string // plan for these alone; nil: for all
}

// Plan says which partitions get other replicas, and why.
type Plan struct {
	Moves    []Move
	Problems []string // goals that cannot be reached, and why
	Brokers  []BrokerChange
}

// Move is a partition that gets other replicas.
type Move struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"`
	To        []int32 `json:"to"`
	Bytes     int64   `json:"bytes"` // to be copied, to all new replicas together
	Why       string  `json:"why"`

	replicaBytes int64 // to be copied to each new replica
}

// PlanMoves plans the fewest moves that reach some goals. It changes nothing.
func PlanMoves(ctx context.Context, c *operate.Client, goals Goals) (Plan, error) {
	for _, name := range goals.Topics {
		if _, err := c.Topic(ctx, name); err != nil {
			return Plan{}, err
		}
	}
	l, err := ReadLayout(ctx, c)
	if err != nil {
		return Plan{}, err
	}
	if goals.Spread {
		l.rates = writeRates(ctx, c, l.Sizes)
	}
	return l.Plan(goals)
}

// Plan is [PlanMoves] without requests.
func (l *Layout) Plan(goals Goals) (Plan, error) {
	unlisted := l.replicasOfUnlisted()
	for _, id := range goals.Drain {
		if !l.isRegistered(id) && unlisted[id] == 0 {
			return Plan{}, operate.RefuseUnregistered(id)
		}
	}
	onlyDrains := len(goals.Drain) > 0 && !goals.Spread && !goals.Racks
	return l.plan(goals, 0, func(p operate.TopicPartition) bool {
		if onlyDrains && !slices.ContainsFunc(l.Partitions[p].Replicas, func(id int32) bool { return slices.Contains(goals.Drain, id) }) {
			return false // it keeps its replicas, also those on removed brokers
		}
		return len(goals.Topics) == 0 || slices.Contains(goals.Topics, p.Topic)
	}), nil
}

// drainPlan is a plan that moves all replicas off a broker.
type drainPlan struct {
	Plan
	replicas    int          // how many the broker holds
	staying     int          // how many of them do not move
	assignments []Assignment // the moves of the plan, and the moves off the broker that are under way already
	// stuckErr names the topics with replicas that cannot move, since all other brokers that may
	// get replicas have one already, or since there is no such broker; nil: all replicas can move.
	stuckErr error
}

// planDrain plans how the replicas leave a broker.
func (l *Layout) planDrain(id int32) drainPlan {
	holds := func(p operate.TopicPartition) bool { return slices.Contains(l.Partitions[p].Replicas, id) }
	d := drainPlan{Plan: l.plan(Goals{Drain: []int32{id}}, 0, holds)}
	for p := range l.Partitions {
		if holds(p) {
			d.replicas++
		}
	}
	if len(d.Problems) > 0 {
		d.stuckErr = operate.Refuse("broker %d cannot be emptied: %s. %s", id, d.Problems[0], l.stuckDrainAdvice(id))
		// The broker stays in the cluster then, so internal topics keep the replicas that it serves.
		if slices.ContainsFunc(l.Brokers, func(b *operate.Broker) bool { return b.ID == id && b.IsAlive() }) {
			d.Moves = slices.DeleteFunc(d.Moves, func(m Move) bool { return len(m.To) < len(m.From) })
		}
	}
	d.assignments = l.movesOffBroker(d.Plan, id)
	d.staying = d.replicas
	for _, a := range d.assignments {
		if !slices.Contains(a.Replicas, id) {
			d.staying--
		}
	}
	return d
}

// stuckDrainAdvice returns the next step if a broker has replicas that no other broker can take.
func (l *Layout) stuckDrainAdvice(id int32) string {
	others := slices.DeleteFunc(slices.Clone(l.Brokers), func(b *operate.Broker) bool { return b.ID == id })
	if len(others) == 0 {
		return "Let another broker join"
	}
	// Nobody should give up replicas because a broker is away for a while.
	if slices.ContainsFunc(others, func(b *operate.Broker) bool { return !b.IsAlive() || b.Cordoned }) {
		return "Let another broker join, or bring back those that 'kraftgo node list' shows as fenced or cordoned"
	}
	return fmt.Sprintf("Let another broker join, or assign fewer replicas with 'kraftgo topic alter TOPIC --replicas %d'", len(others))
}

// plan plans moves of the partitions for which wanted returns true. Whatever the goal is, it also
// replaces the replicas of removed brokers. There are two reasons. First, a cluster refuses an
// assignment with a removed broker. Second, the planner counts every replica that is not replaced
// as a healthy one, so it would place the other replicas as if the lost ones still existed. If
// ListsFenced is false, a broker that is not listed is perhaps only down. It keeps its replicas
// unless it is to be drained. The parameter count is the new number of replicas, or 0.
func (l *Layout) plan(goals Goals, count int, wanted func(operate.TopicPartition) bool) Plan {
	var brokers []control.BrokerInPlan
	for _, b := range l.Brokers {
		brokers = append(brokers, control.BrokerInPlan{
			Broker: wire.BrokerID(b.ID), Rack: b.Rack, Usable: b.IsAlive() && !b.Cordoned, Drain: slices.Contains(goals.Drain, b.ID), Disk: l.disks[b.ID],
		})
	}
	for id := range l.replicasOfUnlisted() {
		replace := l.ListsFenced && (goals.Spread || goals.Racks || len(goals.Drain) > 0 || count > 0)
		brokers = append(brokers, control.BrokerInPlan{Broker: wire.BrokerID(id), Removed: true, Drain: slices.Contains(goals.Drain, id) || replace})
	}
	var partitions []control.PartitionInPlan
	for at, p := range l.Partitions {
		isWanted := wanted(at)
		if !isWanted && goals.Spread {
			continue // the wanted topics are evened out among themselves
		}
		replicas := p.Replicas
		if r, moving := l.Reassignments[at]; moving {
			replicas = r.Target()
		}
		partitions = append(partitions, control.PartitionInPlan{
			Topic: at.Topic, Partition: wire.Partition(at.Partition), Replicas: brokerIDs(replicas), Bytes: l.Sizes.Largest(at), Rate: l.rates[at],
			Fixed: !isWanted, Count: count, Behind: brokerIDs(operate.Without(replicas, p.InSync)),
		})
	}
	plan := newPlan(control.PlanMoves(brokers, partitions, control.MoveGoals{Racks: goals.Racks, Spread: goals.Spread, Limits: l.limits}))
	if len(plan.Problems) > 0 && !slices.ContainsFunc(brokers, func(b control.BrokerInPlan) bool { return b.Usable && !b.Drain }) {
		// The planner's own text would mislead here. It says that the other brokers hold these
		// partitions already.
		plan.Problems = []string{"there is no other broker that may be given replicas: it would have to be alive and not cordoned"}
	}
	plan.Brokers = l.brokerChanges(plan.Moves)
	limit := l.limits.FillPercent()
	for _, b := range plan.Brokers {
		if d := l.disks[b.Broker]; goals.Spread && b.After.Replicas == 0 && d.Total > 0 && d.Free+d.Freeing < d.Total/100*int64(100-limit) && !slices.Contains(goals.Drain, b.Broker) {
			plan.Problems = append(plan.Problems, fmt.Sprintf("broker %d gets no replicas, and its disk is over %d%% full, which is the limit for a plan; free some space there", b.Broker, limit))
		}
	}
	return plan
}

func newPlan(from control.MovePlan) Plan {
	out := Plan{Problems: from.Problems}
	for _, m := range from.Moves {
		out.Moves = append(out.Moves, Move{
			Topic: m.Topic, Partition: int32(m.Partition), From: int32s(m.Replicas), To: int32s(m.To),
			Bytes: m.BytesToCopy, Why: strings.Join(m.Why, "; "), replicaBytes: m.Bytes,
		})
	}
	return out
}

// Bytes returns how many bytes are to be copied for all moves together.
func (p Plan) Bytes() int64 {
	total := int64(0)
	for _, m := range p.Moves {
		total += m.Bytes
	}
	return total
}

// EstimateSeconds returns how long [MoveReplicas] takes to carry out the plan, if each
// broker receives bytesPerSecond and atATime partitions are moved at a time.
func (p Plan) EstimateSeconds(bytesPerSecond int64, atATime int) float64 {
	received := map[int32]int64{}
	for _, m := range p.Moves {
		for _, id := range operate.Without(m.To, m.From) {
			received[id] += m.replicaBytes
		}
	}
	seconds := 0.0
	for _, n := range received { // all brokers copy at the same time: the broker that receives most takes longest
		seconds = max(seconds, float64(n)/float64(bytesPerSecond))
	}
	// Only atATime partitions are moved at a time. If more brokers than that are to receive
	// replicas, some of them have to wait for others.
	seconds = max(seconds, float64(p.Bytes())/float64(bytesPerSecond)/float64(atATimeOrDefault(atATime)))
	// Small partitions take no time to copy, but they are begun a batch at a time.
	batches := (len(p.Moves) + maxSmallMoves - 1) / maxSmallMoves
	return seconds + float64(batches)*checkInterval.Seconds()
}

// IsOutdated reports whether the partition of a move has got other replicas since its plan, which the move would undo.
// It is false for a move that is under way or complete.
func IsOutdated(s operate.PartitionStates, m Move) bool {
	at := operate.TopicPartition{Topic: m.Topic, Partition: m.Partition}
	now := s.Partitions[at].Replicas
	if r, isMoving := s.Reassignments[at]; isMoving {
		now = r.Target()
	}
	areNow := func(replicas []int32) bool {
		return len(now) == len(replicas) && len(operate.Without(now, replicas)) == 0
	}
	return !areNow(m.From) && !areNow(m.To)
}

// Assignments returns the plan's moves in the form that [MoveReplicas] takes.
func (p Plan) Assignments() []Assignment {
	out := []Assignment{}
	for _, m := range p.Moves {
		out = append(out, Assignment{m.Topic, m.Partition, m.To})
	}
	return out
}

func brokerIDs(ids []int32) []wire.BrokerID {
	out := make([]wire.BrokerID, len(ids))
	for i, id := range ids {
		out[i] = wire.BrokerID(id)
	}
	return out
}

func int32s(ids []wire.BrokerID) []int32 {
	out := make([]int32, len(ids))
	for i, id := range ids {
		out[i] = int32(id)
	}
	return out
}
