package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// PartitionGroup is a list of partitions with the same problem, and the brokers to blame.
type PartitionGroup struct {
	Partitions []operate.TopicPartition
	brokers    map[int32]int // how many replicas of the partitions are down or not in sync, by broker
}

// Add adds a partition, and counts the brokers that cause its fault.
func (g *PartitionGroup) Add(at operate.TopicPartition, brokers []int32) {
	g.Partitions = append(g.Partitions, at)
	if g.brokers == nil {
		g.brokers = map[int32]int{}
	}
	for _, id := range brokers {
		g.brokers[id]++
	}
}

// Problem returns the problem of the group. In the format, %s stands for the number of partitions
// with its noun. The names of the first few follow the text.
func (g *PartitionGroup) Problem(kind operate.ProblemKind, severity operate.Severity, format string) operate.Problem {
	slices.SortFunc(g.Partitions, func(a, b operate.TopicPartition) int { return cmp.Compare(a.LogName(), b.LogName()) })
	text := fmt.Sprintf(format, plural.Count(len(g.Partitions), "partition")) + ": " + operate.FormatPartitions(g.Partitions)
	return operate.Problem{Kind: kind, Severity: severity, Broker: operate.NoBroker, Partitions: g.Partitions, Text: text}
}

// Pick returns the form of a word that agrees with the number of partitions.
func (g *PartitionGroup) Pick(one, other string) string {
	return plural.Pick(len(g.Partitions), one, other)
}

// assessPartitions adds a problem for each fault that partitions have. The problem has all
// partitions with this fault, and names the brokers that are the cause. Partitions without a leader
// get one of two problems, since different things help. If all brokers with a replica are down, one
// of them has to come back. If one of them is alive, an election can help too.
func (h *Health) assessPartitions(s *operate.Survey, moves map[operate.TopicPartition]operate.Reassignment) {
	var offline, ineligible, underMin, underReplicated, stalled PartitionGroup
	lacksQuorum := lacksQuorum(s)
	s.Topics.EachPartition(func(p kadm.PartitionDetail) {
		at := operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		missing := operate.Without(p.Replicas, p.ISR)
		down := slices.DeleteFunc(slices.Clone(p.Replicas), s.Answers)
		switch {
		case isLedWithoutListener(s, p): // see assessListeners
		case p.Leader < 0 && len(down) == len(p.Replicas):
			offline.Add(at, down)
		case p.Leader < 0:
			ineligible.Add(at, down)
		case len(p.ISR) < len(p.Replicas)-len(moves[at].Adding):
			underReplicated.Add(at, missing)
		}
		if isUnderMinISR(s, at) {
			underMin.Add(at, missing)
		}
		// A leader waits for each replica in the ISR, and only a controller can remove one from it.
		if lacksQuorum && p.Leader >= 0 {
			if awaited := slices.DeleteFunc(slices.Clone(p.ISR), func(id int32) bool { return s.Answers(id) || s.WithoutListener[id] }); len(awaited) > 0 {
				stalled.Add(at, awaited)
			}
		}
	})
	const leaderless = " no leader, and can be neither written nor read"
	if len(offline.Partitions) > 0 {
		p := offline.Problem(operate.PartitionsLeaderless, operate.Critical, "%s "+offline.Pick("has", "have")+leaderless)
		p.Why = "all " + offline.Pick("its", "their") + " replicas are on brokers that are down: " + describeBrokers(s, offline.brokers)
		p.Next = "start these brokers: only they have the records. If they are gone for good, see 'Replace a node' in 'kraftgo manual repair'"
		h.add(p)
	}
	if len(ineligible.Partitions) > 0 {
		p := ineligible.Problem(operate.PartitionsLeaderless, operate.Critical, "%s "+ineligible.Pick("has", "have")+leaderless)
		p.Why, p.Next = explainIneligible(s, ineligible)
		h.add(p)
	}
	if len(stalled.Partitions) > 0 {
		p := stalled.Problem(operate.PartitionsUnderMinISR, operate.Critical, "writes with acks=all are not acknowledged in %s, since no controller can replace a leader or shrink an ISR")
		p.Why = "the leader or another in-sync replica is on " + describeBrokers(s, stalled.brokers)
		p.Next = "start the brokers that are down"
		h.add(p)
	}
	if len(underMin.Partitions) > 0 {
		p := underMin.Problem(operate.PartitionsUnderMinISR, operate.Critical, "writes with acks=all are refused in %s, since fewer replicas are in sync than min.insync.replicas")
		p.Why = "replicas are not in sync on " + describeBrokers(s, underMin.brokers)
		p.Next = howToSync(s, underMin) + ". To take records now, with fewer copies: 'kraftgo config set topic NAME min.insync.replicas=1'"
		h.add(p)
	}
	if len(underReplicated.Partitions) > 0 {
		p := underReplicated.Problem(operate.PartitionsUnderReplicated, operate.Warning,
			"%s "+underReplicated.Pick("has", "have")+" fewer replicas in sync than "+underReplicated.Pick("it", "they")+" should")
		p.Why = "replicas are not in sync on " + describeBrokers(s, underReplicated.brokers)
		p.Next = howToSync(s, underReplicated)
		h.add(p)
	}
	if len(moves) > 0 {
		h.add(operate.Problem{Kind: operate.PartitionsMoving, Severity: operate.Note, Broker: operate.NoBroker, Partitions: slices.SortedFunc(maps.Keys(moves), operate.TopicPartition.Compare),
			Text: fmt.Sprintf("%s %s being moved: see 'kraftgo reassign status'", plural.Count(len(moves), "partition"), plural.Pick(len(moves), "is", "are")), Next: "see 'kraftgo reassign status'"})
	}
}

// isUnderMinISR reports whether a partition has a leader, and fewer replicas are in sync than
// producers with acks=all need.
func isUnderMinISR(s *operate.Survey, at operate.TopicPartition) bool {
	p, ok := s.Topics[at.Topic].Partitions[at.Partition]
	counted := len(p.Replicas)
	if level := s.Features.Feature(operate.LevelFeature); level != nil && level.Finalized >= operate.LevelOfSharedMinimum {
		counted -= len(s.Moves[at].Adding)
	}
	return ok && p.Leader >= 0 && len(p.ISR) < min(s.MinInSync[at.Topic], counted)
}

// explainIneligible returns why partitions have no leader although some of their replicas are on
// brokers that are alive, and what to do.
func explainIneligible(s *operate.Survey, g PartitionGroup) (why, next string) {
	example := g.Partitions[0]
	unclean := fmt.Sprintf("'kraftgo topic elect %s' makes the most complete replica the leader, and the records that this replica lacks are lost", escape.Argument(example.String(), "--unclean"))
	if len(g.brokers) == 0 {
		return "their replicas are on brokers that are alive, and none of them may lead", "wait for an election: 'kraftgo cluster health --wait'. If there is none, " + unclean
	}
	return "no replica on a broker that is alive has all records. These brokers are down: " + describeBrokers(s, g.brokers),
		"start these brokers. If they are gone for good, " + unclean
}

// howToSync returns how the replicas of partitions get in sync again.
func howToSync(s *operate.Survey, g PartitionGroup) string {
	for _, id := range slices.Sorted(maps.Keys(g.brokers)) {
		// In Apache Kafka, a broker that is not listed is perhaps only down: versions before 4.0
		// list no fenced brokers.
		if s.WithoutListener[id] {
			return fmt.Sprintf("check broker %d through a listener that it has", id)
		}
		if s.IsKraftgo() && s.Broker(id) == nil {
			return fmt.Sprintf("broker %d was removed: 'kraftgo node drain %d' re-creates its replicas on other brokers", id, id)
		}
		if !s.Answers(id) {
			return "start the brokers that are down"
		}
	}
	for id := range g.brokers {
		if s.Notes[id].Slow != nil {
			return "repair the broker that is demoted"
		}
	}
	return "wait until they have caught up: 'kraftgo cluster health --wait'. A broker whose disk is full needs free space first. If it takes long, look for errors in the logs of these brokers"
}

// describeBrokers returns a list of brokers, each with its state and its number of replicas: broker
// 1 (down, 20 replicas), broker 3 (behind, 2 replicas).
func describeBrokers(s *operate.Survey, replicas map[int32]int) string {
	var out []string
	for _, id := range slices.Sorted(maps.Keys(replicas)) {
		state := "down"
		if s.Answers(id) && s.Notes[id].Slow != nil {
			state = "demoted"
		} else if s.Answers(id) {
			state = "behind"
		} else if s.WithoutListener[id] {
			state = "without this listener"
		} else if s.Broker(id) == nil && s.ListsFenced {
			state = "removed"
		}
		out = append(out, fmt.Sprintf("broker %d (%s, %s)", id, state, plural.Count(replicas[id], "replica")))
	}
	if more := len(out) - maxBrokers; more > 0 {
		out = append(out[:maxBrokers], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(out, ", ")
}

// maxBrokers is how many brokers describeBrokers lists. Of the others it gives only the number.
const maxBrokers = 5

// problemsByReason groups partitions by the reason why they have a problem. The key is the text of
// the reason.
type problemsByReason map[string]*operate.Problem

// add adds a partition to the problem with the given reason. All partitions with the same reason
// must have the same kind of problem.
func (r *problemsByReason) add(kind operate.ProblemKind, reason string, partition operate.TopicPartition) {
	if *r == nil {
		*r = problemsByReason{}
	}
	if (*r)[reason] == nil {
		(*r)[reason] = &operate.Problem{Kind: kind, Severity: operate.Critical, Broker: operate.NoBroker}
	}
	(*r)[reason].Partitions = append((*r)[reason].Partitions, partition)
}

// problems returns a problem for each reason, sorted by text. Each text names the first few
// partitions.
func (r problemsByReason) problems() []operate.Problem {
	var out []operate.Problem
	for reason, p := range r {
		p.Text = operate.FormatPartitions(p.Partitions) + ": " + reason
		out = append(out, *p)
	}
	sortByText(out)
	return out
}
