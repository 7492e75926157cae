package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// A leader that was elected while no other replica could be reached may have an old disk. That shows
// only when a follower returns with more records. So a follower asks the controller before it cuts
// committed records, and before any cut for a leader that is alone in the ISR.

// Cut is a follower's question whether it may cut its log to agree with the leader's.
type Cut struct {
	Partition   wire.TopicIDPartition `json:"Partition"`
	LeaderEpoch wire.LeaderEpoch      `json:"LeaderEpoch"`
	LastEpoch   wire.LeaderEpoch      `json:"LastEpoch"` // of the follower's last record
	// Committed is the follower's high watermark if the leader lacks records below it, and otherwise 0.
	Committed wire.Offset `json:"Committed"`
	WasKept   bool        `json:"WasKept"` // the last verdict about these records was CutForbidden
}

// Verdict is the answer to a [Cut].
type Verdict int8

// The verdicts. The follower asks again after all but CutAllowed.
const (
	CutUndecided Verdict = iota
	CutAllowed
	// CutForbidden means that each log may have acknowledged records that the other lacks. The
	// follower keeps its own until an operator has chosen.
	CutForbidden
)

// verdictByMetadata returns the verdict about a cut, if it does not depend on the logs.
func verdictByMetadata(p *metadata.PartitionInfo, cut Cut) (_ Verdict, ok bool) {
	switch {
	case p == nil, p.LeaderEpoch != cut.LeaderEpoch, p.Leader == wire.NoBroker:
		return CutUndecided, true
	case cut.LastEpoch < p.LossEpoch:
		return CutAllowed, true // an election has given these records up
	case cut.Committed == 0 && len(p.ISR) > 1:
		return CutAllowed, true
	}
	return CutUndecided, false
}

// FindDoubtfulCuts returns the reports that [JudgeCuts] needs. The leaders must be asked last: their
// logs grow, and an earlier state would seem to lack what a follower has fetched since.
func FindDoubtfulCuts(m *metadata.Image, cuts []Cut) (followers, leaders []Question) {
	e := newElectionRules(m)
	for _, cut := range cuts {
		_, p := partitionOf(m, cut.Partition)
		if _, ok := verdictByMetadata(p, cut); !ok {
			leader := []wire.BrokerID{p.Leader}
			followers = append(followers, Question{cut.Partition, without(filter(p.Replicas, e.live), leader)})
			leaders = append(leaders, Question{cut.Partition, leader})
		}
	}
	return followers, leaders
}

// JudgeCuts answers the questions of a follower. Where a comparison of the logs would not elect the
// present leader, it plans that the partition has none. [ElectEligible] then decides while no log
// changes. The function unclean reports whether a topic allows unclean elections.
func JudgeCuts(m *metadata.Image, follower wire.BrokerID, cuts []Cut, s SurveyResults, unclean func(topic string) bool) (records []metadata.Record, verdicts []Verdict) {
	e := newElectionRules(m)
	for _, cut := range cuts {
		t, p := partitionOf(m, cut.Partition)
		verdict, ok := verdictByMetadata(p, cut)
		if !ok {
			c := e.newComparison(t, cut.Partition.Partition, s)
			if c.rejectsLeader() {
				records = append(records, e.planChange(t, cut.Partition.Partition, withoutLeader(p)))
			} else {
				verdict = c.judge(follower, cut, unclean(t.Name))
			}
		}
		verdicts = append(verdicts, verdict)
	}
	return records, verdicts
}

// rejectsLeader reports whether an election would pass over the present leader for what its log lacks.
func (c *comparison) rejectsLeader() bool {
	present := c.partition.Leader
	if !slices.Contains(c.known, present) {
		return false
	}
	best, outdated := c.choose()
	return slices.Contains(outdated, present) || c.states[best].compare(c.states[present]) > 0
}

// judge returns the verdict about a cut if the leader stays.
func (c *comparison) judge(follower wire.BrokerID, cut Cut, allowsLoss bool) Verdict {
	leader := c.partition.Leader
	mayReport := func(id wire.BrokerID) bool {
		return slices.Contains(c.awaited, id) && !IsUnreached(c.rules.m, c.rules.m.Broker(id))
	}
	switch {
	case mayReport(follower), mayReport(leader):
		return CutUndecided
	case cut.Committed == 0, allowsLoss:
		return CutAllowed
	case !slices.Contains(c.known, leader):
		return CutUndecided
	case cut.Committed <= c.states[leader].CleanedTo && !cut.WasKept:
		// Where compaction has left gaps, a sound leader may place the start of an epoch too early.
		return CutAllowed
	}
	return CutForbidden
}
