package operate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// partitionGroup is a list of partitions with the same problem, and the brokers to blame.
type partitionGroup struct {
	partitions []TopicPartition
	brokers    map[int32]int // how many replicas of the partitions are down or not in sync, by broker
}

func (g *partitionGroup) add(at TopicPartition, brokers []int32) {
	g.partitions = append(g.partitions, at)
	if g.brokers == nil {
		g.brokers = map[int32]int{}
	}
	for _, id := range brokers {
		g.brokers[id]++
	}
}

// problem returns the problem of the group. In the format, %s stands for the number of partitions
// with its noun. The names of the first few follow the text.
func (g *partitionGroup) problem(kind ProblemKind, severity Severity, format string) Problem {
	slices.SortFunc(g.partitions, func(a, b TopicPartition) int { return cmp.Compare(a.logName(), b.logName()) })
	text := fmt.Sprintf(format, plural.Count(len(g.partitions), "partition")) + ": " + formatPartitions(g.partitions)
	return Problem{Kind: kind, Severity: severity, Broker: NoBroker, Partitions: g.partitions, Text: text}
}

// pick returns the form of a word that agrees with the number of partitions.
func (g *partitionGroup) pick(one, other string) string {
	return plural.Pick(len(g.partitions), one, other)
}

// assessPartitions adds a problem for each fault that partitions have. The problem has all
// partitions with this fault, and names the brokers that are the cause. Partitions without a leader
// get one of two problems, since different things help. If all brokers with a replica are down, one
// of them has to come back. If one of them is alive, an election can help too.
func (h *Health) assessPartitions(s *Survey, moves map[TopicPartition]Reassignment) {
	var offline, ineligible, underMin, underReplicated, stalled partitionGroup
	lacksQuorum := s.lacksQuorum()
	s.Topics.EachPartition(func(p kadm.PartitionDetail) {
		at := TopicPartition{p.Topic, p.Partition}
		missing := without(p.Replicas, p.ISR)
		down := slices.DeleteFunc(slices.Clone(p.Replicas), s.answers)
		switch {
		case s.isLedWithoutListener(p): // see assessListeners
		case p.Leader < 0 && len(down) == len(p.Replicas):
			offline.add(at, down)
		case p.Leader < 0:
			ineligible.add(at, down)
		case len(p.ISR) < len(p.Replicas)-len(moves[at].Adding):
			underReplicated.add(at, missing)
		}
		if s.isUnderMinISR(at) {
			underMin.add(at, missing)
		}
		// A leader waits for each replica in the ISR, and only a controller can remove one from it.
		if lacksQuorum && p.Leader >= 0 {
			if awaited := slices.DeleteFunc(slices.Clone(p.ISR), func(id int32) bool { return s.answers(id) || s.withoutListener[id] }); len(awaited) > 0 {
				stalled.add(at, awaited)
			}
		}
	})
	const leaderless = " no leader, and can be neither written nor read"
	if len(offline.partitions) > 0 {
		p := offline.problem(PartitionsLeaderless, Critical, "%s "+offline.pick("has", "have")+leaderless)
		p.Why = "all " + offline.pick("its", "their") + " replicas are on brokers that are down: " + s.describeBrokers(offline.brokers)
		p.Next = "start these brokers: only they have the records. If they are gone for good, see 'Replace a node' in 'kraftgo manual repair'"
		h.add(p)
	}
	if len(ineligible.partitions) > 0 {
		p := ineligible.problem(PartitionsLeaderless, Critical, "%s "+ineligible.pick("has", "have")+leaderless)
		p.Why, p.Next = s.explainIneligible(ineligible)
		h.add(p)
	}
	if len(stalled.partitions) > 0 {
		p := stalled.problem(PartitionsUnderMinISR, Critical, "writes with acks=all are not acknowledged in %s, since no controller can replace a leader or shrink an ISR")
		p.Why = "the leader or another in-sync replica is on " + s.describeBrokers(stalled.brokers)
		p.Next = "start the brokers that are down"
		h.add(p)
	}
	if len(underMin.partitions) > 0 {
		p := underMin.problem(PartitionsUnderMinISR, Critical, "writes with acks=all are refused in %s, since fewer replicas are in sync than min.insync.replicas")
		p.Why = "replicas are not in sync on " + s.describeBrokers(underMin.brokers)
		p.Next = s.howToSync(underMin) + ". To take records now, with fewer copies: 'kraftgo config set topic NAME min.insync.replicas=1'"
		h.add(p)
	}
	if len(underReplicated.partitions) > 0 {
		p := underReplicated.problem(PartitionsUnderReplicated, Warning,
			"%s "+underReplicated.pick("has", "have")+" fewer replicas in sync than "+underReplicated.pick("it", "they")+" should")
		p.Why = "replicas are not in sync on " + s.describeBrokers(underReplicated.brokers)
		p.Next = s.howToSync(underReplicated)
		h.add(p)
	}
	if len(moves) > 0 {
		h.add(Problem{Kind: PartitionsMoving, Severity: Note, Broker: NoBroker, Partitions: slices.SortedFunc(maps.Keys(moves), TopicPartition.Compare),
			Text: fmt.Sprintf("%s %s being moved: see 'kraftgo reassign status'", plural.Count(len(moves), "partition"), plural.Pick(len(moves), "is", "are")), Next: "see 'kraftgo reassign status'"})
	}
}

// isUnderMinISR reports whether a partition has a leader, and fewer replicas are in sync than
// producers with acks=all need.
func (s *Survey) isUnderMinISR(at TopicPartition) bool {
	p, ok := s.Topics[at.Topic].Partitions[at.Partition]
	counted := len(p.Replicas)
	if level := s.Features.Feature(LevelFeature); level != nil && level.Finalized >= levelOfSharedMinimum {
		counted -= len(s.moves[at].Adding)
	}
	return ok && p.Leader >= 0 && len(p.ISR) < min(s.MinInSync[at.Topic], counted)
}

// answers reports whether a broker is registered, alive and reached.
func (s *Survey) answers(broker int32) bool {
	b := s.Broker(broker)
	return b != nil && b.isAlive() && !b.Unreachable
}

// explainIneligible returns why partitions have no leader although some of their replicas are on
// brokers that are alive, and what to do.
func (s *Survey) explainIneligible(g partitionGroup) (why, next string) {
	example := g.partitions[0]
	unclean := fmt.Sprintf("'kraftgo topic elect %s' makes the most complete replica the leader, and the records that this replica lacks are lost", escape.Argument(example.String(), "--unclean"))
	if len(g.brokers) == 0 {
		return "their replicas are on brokers that are alive, and none of them may lead", "wait for an election: 'kraftgo cluster health --wait'. If there is none, " + unclean
	}
	return "no replica on a broker that is alive has all records. These brokers are down: " + s.describeBrokers(g.brokers),
		"start these brokers. If they are gone for good, " + unclean
}

// howToSync returns how the replicas of partitions get in sync again.
func (s *Survey) howToSync(g partitionGroup) string {
	for _, id := range slices.Sorted(maps.Keys(g.brokers)) {
		// In Apache Kafka, a broker that is not listed is perhaps only down: versions before 4.0
		// list no fenced brokers.
		if s.withoutListener[id] {
			return fmt.Sprintf("check broker %d through a listener that it has", id)
		}
		if s.isKraftgo() && s.Broker(id) == nil {
			return fmt.Sprintf("broker %d was removed: 'kraftgo node drain %d' re-creates its replicas on other brokers", id, id)
		}
		if !s.answers(id) {
			return "start the brokers that are down"
		}
	}
	for id := range g.brokers {
		if s.notes[id].Slow != nil {
			return "repair the broker that is demoted"
		}
	}
	return "wait until they have caught up: 'kraftgo cluster health --wait'. A broker whose disk is full needs free space first. If it takes long, look for errors in the logs of these brokers"
}

// describeBrokers returns a list of brokers, each with its state and its number of replicas: broker
// 1 (down, 20 replicas), broker 3 (behind, 2 replicas).
func (s *Survey) describeBrokers(replicas map[int32]int) string {
	var out []string
	for _, id := range slices.Sorted(maps.Keys(replicas)) {
		state := "down"
		if s.answers(id) && s.notes[id].Slow != nil {
			state = "demoted"
		} else if s.answers(id) {
			state = "behind"
		} else if s.withoutListener[id] {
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
type problemsByReason map[string]*Problem

// add adds a partition to the problem with the given reason. All partitions with the same reason
// must have the same kind of problem.
func (r *problemsByReason) add(kind ProblemKind, reason string, partition TopicPartition) {
	if *r == nil {
		*r = problemsByReason{}
	}
	if (*r)[reason] == nil {
		(*r)[reason] = &Problem{Kind: kind, Severity: Critical, Broker: NoBroker}
	}
	(*r)[reason].Partitions = append((*r)[reason].Partitions, partition)
}

// problems returns a problem for each reason, sorted by text. Each text names the first few
// partitions.
func (r problemsByReason) problems() []Problem {
	var out []Problem
	for reason, p := range r {
		p.Text = formatPartitions(p.Partitions) + ": " + reason
		out = append(out, *p)
	}
	sortByText(out)
	return out
}
