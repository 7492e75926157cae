package control

import (
	"cmp"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// ReplicaState is what a broker reports about one of its replicas.
type ReplicaState struct {
	LastEpoch    wire.LeaderEpoch `json:"LastEpoch"` // of the replica's last batch; NoLeaderEpoch: the replica is empty
	Start        wire.Offset      `json:"Start"`
	End          wire.Offset      `json:"End"`
	Suspect      bool             `json:"Suspect"` // damaged or missing
	Unresponsive bool             `json:"Silent"`  // the other fields are not known, since the broker has not responded for a long time
	// EpochStarts are the offsets at which leader epochs begin in the replica's log, ascending. The
	// oldest may be missing.
	EpochStarts []wire.EpochStart `json:"Reigns"`
	// The replica knows that its records below Committed are committed, and it is compacted below
	// CleanedTo.
	Committed wire.Offset `json:"Committed,omitempty"`
	CleanedTo wire.Offset `json:"CleanedTo,omitempty"`
	// IsTrimmed says that the records below Start were deleted on purpose, and not by a loss of files
	// or a setting of one node.
	IsTrimmed bool `json:"IsTrimmed,omitempty"`
	// HasLostStart says that files with records below Start have vanished.
	HasLostStart bool `json:"HasLostStart,omitempty"`
}

// extends reports whether the replica with the state s has all records of the other replica, or had
// them until retention deleted them.
func (s ReplicaState) extends(other ReplicaState) bool {
	if s.Start >= other.End {
		// Retention has deleted the records of s below s.Start. Retention deletes only acknowledged
		// records, so s had all acknowledged records up to s.Start. These include all acknowledged
		// records of other.
		return true
	}
	if s.End < other.End {
		return false
	}
	if other.LastEpoch == wire.NoLeaderEpoch {
		return true
	}
	for i, r := range s.EpochStarts {
		if r.Epoch == other.LastEpoch {
			return i+1 == len(s.EpochStarts) || s.EpochStarts[i+1].Start >= other.End
		}
	}
	return false
}

// compare returns a positive number if s is more complete than other, and a negative one if other
// is more complete. These rules decide, in this order:
//
//   - a replica that is not suspect is more complete than a suspect one;
//   - a log that begins at or after the end of the other log is more complete, since it had the
//     acknowledged records before its start until retention deleted them;
//   - the log whose last record has the higher leader epoch is more complete;
//   - the log with the higher end is more complete.
func (s ReplicaState) compare(other ReplicaState) int {
	undamaged := func(s ReplicaState) int {
		if s.Suspect {
			return 0
		}
		return 1
	}
	beyond := 0
	switch {
	case s.Start >= other.End && s.End > other.End:
		beyond = 1
	case other.Start >= s.End && other.End > s.End:
		beyond = -1
	}
	return cmp.Or(cmp.Compare(undamaged(s), undamaged(other)), beyond, cmp.Compare(s.LastEpoch, other.LastEpoch), cmp.Compare(s.End, other.End))
}

// SurveyResults are the replica states that brokers have reported in a survey: before an election
// that may lose records, the controller requests these states from the brokers. A state counts
// until its broker registers again, since the replica may then have lost records.
type SurveyResults map[SurveyKey]ReplicaState

// SurveyKey identifies a replica, by its partition and its broker, and the registration of that
// broker.
type SurveyKey struct {
	Partition wire.TopicIDPartition
	Broker    wire.BrokerID
	Epoch     wire.BrokerEpoch
}

// Leaderless is a partition without a leader. It may get one when the state of its live replicas is
// known.
type Leaderless struct {
	Partition    wire.TopicIDPartition
	LiveReplicas []wire.BrokerID // the brokers from which the controller requests replica states
}

// candidates are the live replicas of a partition that has no leader, and the replicas whose states
// must be known before one of them is elected.
type candidates struct{ live, required []wire.BrokerID }

// FindLeaderless returns the partitions that have no leader but may get one, each with its live
// replicas. The function unclean reports whether a replica of a topic may become leader even if it
// lacks acknowledged records. If it returns false, a partition whose eligible replicas are all down
// waits for one of them, and is not returned.
//
// A replica is not eligible any more after it has lost records, or may have lost them: the replica
// was damaged, or its machine went down with unsynced records. If this has happened to all replicas
// in the ISR and the ELR, the partition has no eligible replica. Such a partition waits until all
// brokers in LastKnownELR that are still registered are live. Then the most complete live replica
// becomes the leader. If the election did not wait for all these brokers, the most complete replica
// might come back later, and would be truncated to the shorter log of the leader.
//
// If all replicas in LastKnownELR are damaged, the partition waits for an operator. An election
// among the other replicas would throw away records that can still be read from the damaged ones.
func FindLeaderless(m *metadata.Image, unclean func(topic string) bool) []Leaderless {
	var out []Leaderless
	e := newElectionRules(m)
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if p.Leader != wire.NoBroker {
				continue
			}
			if c := e.findCandidates(p, func() bool { return unclean(t.Name) }); len(c.live) > 0 {
				out = append(out, Leaderless{wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(i)}, c.live})
			}
		}
		return true
	})
	return out
}

// findCandidates returns the candidates of a partition without a leader. Its result is empty while
// the partition must wait for a broker.
func (e *electionRules) findCandidates(p *metadata.PartitionInfo, unclean func() bool) candidates {
	live := filter(p.Replicas, e.live)
	if len(p.ISR) == 0 && len(p.ELR) == 0 {
		known := filter(p.LastKnownELR, func(id wire.BrokerID) bool { return e.m.Broker(id) != nil })
		if len(known) > 0 && len(without(known, live)) == 0 {
			return candidates{live, known}
		}
	}
	if len(live) > 0 && !e.awaitsComparison(p) && unclean() {
		return candidates{live, nil}
	}
	return candidates{}
}

// ElectLeaderless plans leaders for partitions that have none, based on the replica states that
// brokers have reported. If unclean returns true for the topic, the most complete replica with a
// known state becomes leader. Otherwise no leader is elected until the states of all replicas in
// LastKnownELR are known, and at least one of these replicas is not suspect. The states of the
// other live replicas must be known too, except on brokers that have not responded for a long time.
//
// A replica outside LastKnownELR may have records that were never acknowledged. At the same
// offsets, other replicas may have other records, which were acknowledged. The records that were
// never acknowledged may even have the higher leader epoch (figure 8 of the Raft paper). So a
// replica outside LastKnownELR can become leader only if it has all records of the most complete
// replica in LastKnownELR.
func ElectLeaderless(m *metadata.Image, unclean func(topic string) bool, s SurveyResults) []metadata.Record {
	e := newElectionRules(m)
	surveyed := map[wire.TopicIDPartition]bool{}
	for k := range s {
		surveyed[k.Partition] = true
	}
	return e.planChanges(func(t *metadata.Topic, i wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		id := wire.TopicIDPartition{Topic: t.ID, Partition: i}
		if p.Leader != wire.NoBroker || !surveyed[id] {
			return target{}, false
		}
		anyMayLead := unclean(t.Name)
		c := e.findCandidates(p, func() bool { return anyMayLead })
		best, state, unknown := e.mostComplete(id, c.required, s)
		requirementMet := best != wire.NoBroker && len(unknown) == 0 && !state.Suspect
		want := unchanged(p)
		want.uncleanLeader, _, unknown = e.mostComplete(id, e.completeEnough(id, p, c.live, s), s)
		unknown = filter(unknown, func(other wire.BrokerID) bool { return !s[SurveyKey{id, other, e.m.Broker(other).Epoch}].Unresponsive })
		want.leastLeaderEpoch = e.epochAboveLogs(t, i, s)
		return want, want.uncleanLeader != wire.NoBroker && (anyMayLead || requirementMet && len(unknown) == 0)
	})
}

// CountDamaged returns how many of the listed partitions wait for an operator, since all replicas
// that were in sync last have reported damage. A partition may also stay without a leader only because
// its brokers have changed since the survey.
func CountDamaged(m *metadata.Image, list []Leaderless, s SurveyResults) (count int) {
	e := newElectionRules(m)
	for _, q := range list {
		_, p := partitionOf(m, q.Partition)
		if p == nil || p.Leader != wire.NoBroker {
			continue
		}
		required := e.findCandidates(p, func() bool { return false }).required
		if _, best, unknown := e.mostComplete(q.Partition, required, s); best.Suspect && len(unknown) == 0 {
			count++
		}
	}
	return count
}

// completeEnough returns those of the listed live replicas that have all records of the most
// complete replica in LastKnownELR. Replicas whose state is not known are included. If no replica
// in LastKnownELR has a known state and is not suspect, all listed replicas are returned.
func (e *electionRules) completeEnough(id wire.TopicIDPartition, p *metadata.PartitionInfo, list []wire.BrokerID, s SurveyResults) []wire.BrokerID {
	best, state, _ := e.mostComplete(id, p.LastKnownELR, s)
	if best == wire.NoBroker || state.Suspect {
		return list
	}
	if len(p.ELR) > 0 {
		// That replica may be in LastKnownELR because it has returned from an older disk.
		c := e.newComparison(e.m.TopicByID(id.Topic), id.Partition, s)
		if witnesses := intersect(list, c.witnessesAgainst(best)); len(witnesses) > 0 {
			return witnesses
		}
	}
	return filter(list, func(other wire.BrokerID) bool {
		reported, ok := s[SurveyKey{id, other, e.m.Broker(other).Epoch}]
		return !ok || reported.Unresponsive || reported.extends(state)
	})
}

// mostComplete returns the most complete of the listed replicas, and its state. If several are
// equally complete, it returns the first of them; if no state is known, NoBroker. The last result
// has the replicas whose state is not known.
func (e *electionRules) mostComplete(id wire.TopicIDPartition, list []wire.BrokerID, s SurveyResults) (best wire.BrokerID, state ReplicaState, unknown []wire.BrokerID) {
	best = wire.NoBroker
	for _, c := range list {
		b := e.m.Broker(c)
		if b == nil {
			continue
		}
		reported, ok := s[SurveyKey{id, c, b.Epoch}]
		switch {
		case !ok, reported.Unresponsive:
			unknown = append(unknown, c)
		case best == wire.NoBroker, compareLogs(reported, state) > 0:
			best, state = c, reported
		}
	}
	return best, state, unknown
}

// ElectionResult is the result of a requested election for one partition.
type ElectionResult struct {
	Topic     string
	Partition wire.Partition
	Refusal   *Refusal // nil: the partition gets a leader as requested
}

// ElectPreferred plans that preferred replicas become leaders. A nil list stands for all
// partitions. In this case, the result lacks the partitions that need no election. The plan
// may only begin transfers: [SettleElections] has the final results.
func ElectPreferred(m *metadata.Image, list []wire.TopicPartition) ([]metadata.Record, []ElectionResult) {
	return visitRequested(m, list, func(e *electionRules, t *metadata.Topic, i wire.Partition) (*metadata.PartitionChange, *Refusal) {
		p := &t.Partitions[i]
		if p.Leader == p.Replicas[0] {
			return nil, refuse(wire.ErrElectionNotNeeded, "Leader election not needed for topic partition.")
		}
		transfer := metadata.TransferTo(p.Replicas[0])
		if p.Transfer == transfer {
			return nil, nil
		}
		want := unchanged(p)
		want.electPreferred = true
		c := e.planChange(t, i, want)
		if c == nil || c.Leader != p.Replicas[0] && c.Transfer != transfer {
			if e.priorityIn(t.ID, i).isDemoted(p.Replicas[0]) {
				return nil, refuse(wire.ErrPreferredLeaderNotAvailable, "The preferred leader was not available. It is demoted: see 'kraftgo cluster health'.")
			}
			return nil, refuse(wire.ErrPreferredLeaderNotAvailable, "The preferred leader was not available.")
		}
		return c, nil
	})
}

// ElectUnclean plans leaders for partitions that have none, even if acknowledged records are lost.
// The most complete live replica becomes leader. If no state is known, the first live replica does.
// A nil list means the same as for [ElectPreferred].
func ElectUnclean(m *metadata.Image, list []wire.TopicPartition, s SurveyResults) ([]metadata.Record, []ElectionResult) {
	return visitRequested(m, list, func(e *electionRules, t *metadata.Topic, i wire.Partition) (*metadata.PartitionChange, *Refusal) {
		p := &t.Partitions[i]
		if p.Leader != wire.NoBroker || e.awaitsComparison(p) {
			return nil, refuse(wire.ErrElectionNotNeeded, "Leader election not needed for topic partition.")
		}
		live := filter(p.Replicas, e.live)
		if len(live) == 0 {
			return nil, refuse(wire.ErrEligibleLeadersNotAvailable, "Eligible topic partition leaders are not available.")
		}
		want := unchanged(p)
		id := wire.TopicIDPartition{Topic: t.ID, Partition: i}
		want.uncleanLeader = live[0]
		// The most complete replica may have gone down since the survey. If no live replica has all
		// of its records, choose among all live replicas.
		for _, list := range [][]wire.BrokerID{e.completeEnough(id, p, live, s), live} {
			if best, _, _ := e.mostComplete(id, list, s); best != wire.NoBroker {
				want.uncleanLeader = best
				break
			}
		}
		want.leastLeaderEpoch = e.epochAboveLogs(t, i, s)
		return e.planChange(t, i, want), nil
	})
}

// visitRequested calls the function plan once for each listed partition that exists. A nil list
// stands for all partitions. visitRequested returns the changes that plan returns, and the result
// for each listed partition.
func visitRequested(m *metadata.Image, list []wire.TopicPartition, plan func(*electionRules, *metadata.Topic, wire.Partition) (*metadata.PartitionChange, *Refusal)) ([]metadata.Record, []ElectionResult) {
	allPartitions := list == nil
	if allPartitions {
		m.Topics(func(t *metadata.Topic) bool {
			for i := range t.Partitions {
				list = append(list, wire.TopicPartition{Topic: t.Name, Partition: wire.Partition(i)})
			}
			return true
		})
	}
	e := newElectionRules(m)
	var records []metadata.Record
	results := make([]ElectionResult, 0, len(list))
	seen := make(map[wire.TopicPartition]bool, len(list))
	for _, q := range list {
		a := ElectionResult{Topic: q.Topic, Partition: q.Partition}
		t := m.Topic(q.Topic)
		switch {
		case t == nil:
			a.Refusal = refuse(wire.ErrUnknownTopicOrPartition, "No such topic as %s", q.Topic)
		case q.Partition < 0 || int(q.Partition) >= len(t.Partitions):
			a.Refusal = refuse(wire.ErrUnknownTopicOrPartition, "No such partition as %s-%d", q.Topic, q.Partition)
		case seen[q]:
			a.Refusal = refuse(wire.ErrElectionNotNeeded, "Leader election not needed for topic partition.")
		default:
			seen[q] = true
			var c *metadata.PartitionChange
			if c, a.Refusal = plan(e, t, q.Partition); c != nil {
				records = append(records, c)
			}
		}
		if allPartitions && a.Refusal != nil && a.Refusal.Code == wire.ErrElectionNotNeeded {
			continue
		}
		results = append(results, a)
	}
	return records, results
}

// FindElectablePartitions returns those of the listed partitions that have a live replica but no
// leader. A nil list stands for all partitions. The controller requests the states of these
// replicas before it plans an unclean election.
func FindElectablePartitions(m *metadata.Image, list []wire.TopicPartition) []Leaderless {
	var out []Leaderless
	e := newElectionRules(m)
	_, _ = visitRequested(m, list, func(_ *electionRules, t *metadata.Topic, i wire.Partition) (*metadata.PartitionChange, *Refusal) {
		p := &t.Partitions[i]
		if live := filter(p.Replicas, e.live); p.Leader == wire.NoBroker && len(live) > 0 {
			out = append(out, Leaderless{wire.TopicIDPartition{Topic: t.ID, Partition: i}, live})
		}
		return nil, nil
	})
	return out
}

func filter[T any](list []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(v T) bool { return !keep(v) })
}
