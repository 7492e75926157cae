package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// An eligible replica had all committed records when it left the ISR. But its node may since have
// returned from an older copy of its disk, and cannot know that. If it led, the other replicas would
// cut their logs to its own. So a partition with an empty ISR gets a leader only after the logs of
// its replicas were compared.

// Question is a partition, and the brokers from which the controller needs the state of its replicas.
type Question struct {
	Partition wire.TopicIDPartition
	Brokers   []wire.BrokerID
}

// FindEligible returns the partitions that wait for [ElectEligible]. Fenced brokers are asked too,
// since they may be starting.
func FindEligible(m *metadata.Image) (list []Question) {
	e := newElectionRules(m)
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; e.awaitsComparison(p) {
				list = append(list, Question{wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(i)}, filter(p.Replicas, e.registered)})
			}
		}
		return true
	})
	return list
}

func (e *electionRules) awaitsComparison(p *metadata.PartitionInfo) bool {
	return p.Leader == wire.NoBroker && slices.ContainsFunc(p.ELR, e.live)
}

func (e *electionRules) registered(id wire.BrokerID) bool { return e.m.Broker(id) != nil }

// ElectEligible plans leaders for the partitions of [FindEligible]. Each broker must have applied
// the metadata surveyed before it reported, so that its logs stood still. A replica that s lacks is
// worth waiting for, and one that is marked as unresponsive is not.
func ElectEligible(m, surveyed *metadata.Image, s SurveyResults) []metadata.Record {
	e := newElectionRules(m)
	return e.planChanges(func(t *metadata.Topic, i wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		if !e.awaitsComparison(p) {
			return target{}, false
		}
		_, then := partitionOf(surveyed, wire.TopicIDPartition{Topic: t.ID, Partition: i})
		if then == nil || then.LeaderEpoch != p.LeaderEpoch {
			return target{}, false // a leader may have written since
		}
		c := e.newComparison(t, i, s)
		if c.mustWait() {
			return target{}, false
		}
		want := unchanged(p)
		want.comparedLeader, want.mayLackRecords = c.choose()
		if len(c.known) < len(filter(p.Replicas, e.registered)) {
			want.leastLeaderEpoch = skipEpochs(p.LeaderEpoch)
		}
		return want, want.comparedLeader == wire.NoBroker || e.live(want.comparedLeader)
	})
}

// skippedEpochs is more than the elections of a partition while one voter is down, as a rule.
const skippedEpochs = 100

// skipEpochs returns the least epoch of a leader that is elected while a replica is away. An older
// copy and a voter that lagged may have forgotten elections in which that replica took part. With
// the same epoch for other records, the two logs would seem to agree.
func skipEpochs(present wire.LeaderEpoch) wire.LeaderEpoch {
	const reserve = 1 << 20 // epochs that stay for usual elections before the next range begins
	if far := present + reserve; far < present || far.IsMirrored() != present.IsMirrored() {
		return 0
	}
	return present + skippedEpochs
}

// partitionOf returns a partition and its topic, or nil for both.
func partitionOf(m *metadata.Image, id wire.TopicIDPartition) (*metadata.Topic, *metadata.PartitionInfo) {
	t := m.TopicByID(id.Topic)
	if t == nil || id.Partition < 0 || int(id.Partition) >= len(t.Partitions) {
		return nil, nil
	}
	return t, &t.Partitions[id.Partition]
}

// comparison has what the brokers have reported about one partition. Its lists are in the order of
// the partition's replicas.
type comparison struct {
	rules     *electionRules
	partition *metadata.PartitionInfo
	priority  leaderPriority
	isTiered  bool
	states    map[wire.BrokerID]ReplicaState

	eligible []wire.BrokerID // the ISR and the ELR
	known    []wire.BrokerID // the keys of states
	awaited  []wire.BrokerID // these may still report
}

func (e *electionRules) newComparison(t *metadata.Topic, i wire.Partition, s SurveyResults) *comparison {
	p := &t.Partitions[i]
	c := &comparison{
		rules: e, partition: p, isTiered: IsTiered(e.m, t.Name), states: map[wire.BrokerID]ReplicaState{},
		eligible: intersect(p.Replicas, union(p.ISR, p.ELR)), priority: e.priorityIn(t.ID, i),
	}
	if mutant.TrustRestarted.On() {
		return c
	}
	for _, id := range filter(p.Replicas, e.registered) {
		state, ok := s[SurveyKey{wire.TopicIDPartition{Topic: t.ID, Partition: i}, id, e.m.Broker(id).Epoch}]
		switch {
		case !ok:
			c.awaited = append(c.awaited, id)
		case state.Suspect && slices.Contains(c.eligible, id):
			// A log that cannot be read now is reported as empty, which proves nothing.
		case !state.Unresponsive:
			c.states[id] = state
			c.known = append(c.known, id)
		}
	}
	return c
}

// mustWait reports whether the election needs a report that has not arrived.
func (c *comparison) mustWait() bool {
	// Until its session ends, a silent broker may take itself for the leader, and accept acks=1.
	if slices.ContainsFunc(intersect(c.awaited, c.eligible), c.rules.unfenced) {
		return true
	}
	// Of two eligible replicas, one is sound unless two disks are wrong.
	return len(c.awaited) > 0 && len(intersect(c.eligible, c.known)) < 2
}

// choose returns the replica that is to lead, or NoBroker, and the eligible replicas that are proven
// to lack committed records. The broker of the chosen replica need not be live yet.
func (c *comparison) choose() (leader wire.BrokerID, outdated []wire.BrokerID) {
	compared := intersect(c.eligible, c.known)
	others := without(c.known, c.eligible)
	outdated = filter(compared, func(id wire.BrokerID) bool { return len(c.witnessesAgainst(id)) > 0 })
	sound := without(compared, outdated)
	switch {
	case len(compared) == 0:
		// The controller cannot call any eligible broker, so the metadata is all that it has.
		return c.priority.best(filter(c.eligible, c.rules.live)), nil
	case len(compared) == 1 && len(sound) == 1:
		// Stored watermarks lag, so an old disk may leave no proof. A log that continues the
		// eligible one has all its records, and is a safe choice whether that disk is old or not.
		longer := filter(others, func(id wire.BrokerID) bool { return c.continues(id, sound[0]) })
		return c.mostComplete(append(sound, longer...)), nil
	case len(sound) > 0:
		return c.mostComplete(sound), outdated
	case len(compared) < len(c.eligible):
		// An eligible replica that is away may have more than the witnesses.
		return wire.NoBroker, outdated
	}
	leader = c.mostComplete(c.witnessesAgainst(c.mostComplete(outdated)))
	return leader, without(outdated, []wire.BrokerID{leader})
}

// isOfPresentHistory reports whether a log was written after the last election that may have lost
// records. An older log may have committed records that were given up on purpose.
func (c *comparison) isOfPresentHistory(s ReplicaState) bool {
	return !s.Suspect && s.LastEpoch >= c.partition.LossEpoch
}

// witnessesAgainst returns the replicas that have committed records which the given one lacks, and
// that can take its place.
func (c *comparison) witnessesAgainst(id wire.BrokerID) []wire.BrokerID {
	accused := c.states[id]
	return filter(c.known, func(other wire.BrokerID) bool {
		witness := c.states[other]
		// The accused replica has gone on after the witness. Unless the witness is still eligible,
		// both may have acknowledged records, and only an operator can choose: see [JudgeCuts].
		hasForked := accused.LastEpoch > witness.LastEpoch && !slices.Contains(c.eligible, other)
		return c.isOfPresentHistory(witness) && !hasForked && accused.lacksCommittedOf(witness)
	})
}

// continues reports whether a replica that is not eligible can lead in place of an eligible one,
// since it has the same records, and has appended or trimmed since.
func (c *comparison) continues(id, eligible wire.BrokerID) bool {
	long, short := c.states[id], c.states[eligible]
	switch {
	case long.Start == long.End && short.undoesTrimOf(long):
		return c.partition.LossEpoch == 0 // otherwise it may have trimmed records that were given up
	case !c.isOfPresentHistory(long), long.LastEpoch < short.LastEpoch:
		return false
	case long.Start < short.Start: // deleted records would come back
		return false
	case long.Start > short.Start && long.HasLostStart:
		return false
	case long.Start > short.Start && c.isTiered && !long.IsTrimmed: // it may have lost its tier
		return false
	case long.End == short.End:
		return long.trimsMoreThan(short) && long.extends(short)
	case long.LastEpoch.IsMirrored(): // a failover may have noted where the copy ends
		return false
	}
	return long.End > short.End && long.extends(short)
}

// mostComplete returns the most complete of some known replicas. Among equals it prefers one that
// can lead now.
func (c *comparison) mostComplete(list []wire.BrokerID) wire.BrokerID {
	order := func(a, b wire.BrokerID) int { return compareLogs(c.states[a], c.states[b]) }
	best := slices.MaxFunc(list, order)
	equals := filter(list, func(id wire.BrokerID) bool {
		// A start that is no trim ties with all others, so a tie with best is not enough.
		isBeaten := slices.ContainsFunc(list, func(other wire.BrokerID) bool { return c.states[id].undoesTrimOf(c.states[other]) })
		return order(id, best) == 0 && !isBeaten && c.rules.live(id)
	})
	if len(equals) == 0 {
		return best
	}
	return c.priority.best(equals)
}

// lacksCommittedOf reports whether s certainly lacks a record that the witness knows to be committed.
func (s ReplicaState) lacksCommittedOf(witness ReplicaState) bool {
	last := witness.Committed - 1
	switch {
	case last < s.Start:
		return false
	case last >= s.End:
		return true
	case last < max(s.CleanedTo, witness.CleanedTo):
		return false // where compaction has left gaps, the starts of epochs may be estimates
	}
	ours, theirs := s.epochAt(last), witness.epochAt(last)
	return ours != wire.NoLeaderEpoch && theirs != wire.NoLeaderEpoch && ours != theirs
}

// epochAt returns the leader epoch of a record; NoLeaderEpoch: it is older than the reported ones.
func (s ReplicaState) epochAt(o wire.Offset) wire.LeaderEpoch {
	for _, e := range slices.Backward(s.EpochStarts) {
		if e.Start <= o {
			return e.Epoch
		}
	}
	return wire.NoLeaderEpoch
}
