package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// Reassignment is a request to move a partition to the brokers in Replicas. The first of them
// becomes the preferred leader. If Replicas is nil, the partition's running reassignment is
// cancelled.
type Reassignment struct {
	Topic     string
	Partition wire.Partition
	Replicas  []wire.BrokerID
}

// Reassign plans reassignments. Each is accepted or refused independently of the others; a nil
// refusal means that the plan begins or completes it. With keepFactor, a change of the number of
// replicas is refused (KIP-860). An internal topic must keep min.insync.replicas replicas, or all
// that it has if they are fewer. The function unclean reports whether a topic allows unclean
// elections, which the cancellation of a reassignment may need.
//
// While a reassignment runs, the partition's replicas are the requested ones, followed by those to
// be removed. The change of the ISR that adds the last new replica ([AlterPartition]) also
// completes the reassignment.
func Reassign(m *metadata.Image, policy Policy, list []Reassignment, keepFactor bool, unclean func(topic string) bool) ([]metadata.Record, []*Refusal) {
	e := newElectionRules(m)
	usableBrokers := len(brokersFor(m, condition.NewReplicas, condition.Yes))
	records, refusals := reassign(m, list, unclean, func(p *metadata.PartitionInfo, q Reassignment) *Refusal {
		if refusal := checkManual(m, q.Replicas, 0); refusal != nil {
			return refusal
		}
		have := len(without(p.Replicas, p.Removing))
		if keepFactor && have != len(q.Replicas) {
			return refuse(wire.ErrInvalidReplicationFactor, "The replication factor is changed from %d to %d", have, len(q.Replicas))
		}
		if minInSync := slices.Min(e.minInSyncSettings(q.Topic)); InternalTopic(q.Topic) && len(q.Replicas) < min(have, minInSync) {
			return refuse(wire.ErrInvalidReplicationFactor, "Topic %s must keep %d replicas: its min.insync.replicas is %d, and groups and transactions rely on it.", q.Topic, min(have, minInSync), minInSync)
		}
		// With too few brokers, a decommission or a repair has to remove replicas. The topic grows again later.
		if refusal := policy.checkReplicas(q.Topic, len(q.Replicas)).refusal(); refusal != nil && len(q.Replicas) < min(have, usableBrokers) {
			refusal.Message += " To remove a broker that no other can replace, first run 'kraftgo node cordon BROKER'"
			return refusal
		}
		return nil
	})
	return append(records, planTargetReplicas(m, policy, usableBrokers, list, refusals)...), refusals
}

// planTargetReplicas plans changes of [metadata.Topic.TargetReplicas] for the topics of accepted
// reassignments. A topic with such a target number gets further replicas by itself until it has
// that many. If a reassignment changes the number of replicas, an operator has decided on the new
// number. So the topic's target number is removed, and the topic gets no further replicas by
// itself. The exception is an internal topic that loses replicas only because there are too few
// brokers, for example when one of three brokers is removed. Its target number is the old number of
// replicas, so that it gets them back when there are brokers for them. Any other topic gets back as many as the policy demands.
func planTargetReplicas(m *metadata.Image, policy Policy, usableBrokers int, list []Reassignment, refusals []*Refusal) []metadata.Record {
	var topics []*metadata.Topic
	targetCounts := map[wire.TopicID]int16{}
	demanded := map[wire.TopicID]int16{} // by the policy
	for i, q := range list {
		if refusals[i] != nil || q.Replicas == nil {
			continue
		}
		t := m.Topic(q.Topic)
		p := &t.Partitions[q.Partition]
		had := without(p.Replicas, p.Removing)
		if len(q.Replicas) == len(had) {
			continue
		}
		least := policy.limit(t.Name, config.PolicyMinReplicas)
		demanded[t.ID] = max(demanded[t.ID], min(int16(least), t.TargetReplicas))
		if kept := min(least, len(had)); len(q.Replicas) < kept {
			demanded[t.ID] = max(demanded[t.ID], int16(kept))
		}
		// A repair has removed the target with the replica that it now adds again.
		if count := len(q.Replicas); count > len(had) && count < least && count >= usableBrokers {
			demanded[t.ID] = int16(least)
		}
		targetCount := int16(0)
		if InternalTopic(t.Name) && limitedByBrokers(m, had, q.Replicas) {
			targetCount = max(t.TargetReplicas, int16(len(had)))
		}
		switch before, seen := targetCounts[t.ID]; {
		case !seen:
			topics = append(topics, t)
			targetCounts[t.ID] = targetCount
		case before == 0 || targetCount == 0: // an operator's decision for one partition counts for the whole topic
			targetCounts[t.ID] = 0
		default:
			targetCounts[t.ID] = max(before, targetCount)
		}
	}
	var records []metadata.Record
	for _, t := range topics {
		if count := max(targetCounts[t.ID], demanded[t.ID]); count != t.TargetReplicas {
			records = append(records, &metadata.TargetReplicas{Topic: t.ID, Count: count})
		}
	}
	return records
}

// limitedByBrokers reports whether a lack of brokers is the only reason why a partition gets fewer
// replicas than it had.
func limitedByBrokers(m *metadata.Image, had, gets []wire.BrokerID) bool {
	if len(gets) > len(had) {
		return false
	}
	for _, id := range without(had, gets) {
		if b := m.Broker(id); b != nil && !Cordoned(m, b) {
			return false
		}
	}
	return !slices.ContainsFunc(brokersFor(m, condition.NewReplicas, condition.Yes), func(b *metadata.BrokerInfo) bool { return !slices.Contains(gets, b.Broker) })
}

// reassign plans reassignments that a client requests, or that the controller decides on by itself.
// The function check may refuse the requested replicas of a partition. It is not called for a
// cancellation.
func reassign(m *metadata.Image, list []Reassignment, unclean func(topic string) bool, check func(*metadata.PartitionInfo, Reassignment) *Refusal) ([]metadata.Record, []*Refusal) {
	var records []metadata.Record
	refusals := make([]*Refusal, len(list))
	e := newElectionRules(m)
	recordIndex := make(map[wire.TopicIDPartition]int, len(list)) // index of each partition's record: the last reassignment of a partition counts
	for i, q := range list {
		t := m.Topic(q.Topic)
		if t == nil {
			refusals[i] = refuse(wire.ErrUnknownTopicOrPartition, "Unable to find a topic named %s.", q.Topic)
			continue
		}
		if q.Partition < 0 || int(q.Partition) >= len(t.Partitions) {
			refusals[i] = refuse(wire.ErrUnknownTopicOrPartition, "Unable to find partition %s:%d.", q.Topic, q.Partition)
			continue
		}
		p := &t.Partitions[q.Partition]
		var want target
		if q.Replicas == nil {
			want, refusals[i] = cancelTarget(m, e, p, q, func() bool { return unclean(q.Topic) })
		} else {
			want, refusals[i] = reassignTarget(p, q), check(p, q)
		}
		if refusals[i] != nil {
			continue
		}
		c := e.planChange(t, q.Partition, want)
		id := wire.TopicIDPartition{Topic: t.ID, Partition: q.Partition}
		k, twice := recordIndex[id]
		switch {
		case c != nil && twice:
			records[k] = c
		case c != nil:
			recordIndex[id] = len(records)
			records = append(records, c)
		case twice:
			records[k] = nil
		}
	}
	return slices.DeleteFunc(records, func(r metadata.Record) bool { return r == nil }), refusals
}

// reassignTarget returns the [target] with which a requested reassignment begins. If another
// reassignment of the partition is running, the requested one replaces it. A requested replica that
// the running reassignment adds still counts as new. A requested replica that the running
// reassignment removes stays.
//
// An added replica that is no longer wanted is both in Adding and in
// Removing. So the replicas that are not in Adding are always those with which the first reassignment began, and a
// cancellation returns to them.
func reassignTarget(p *metadata.PartitionInfo, q Reassignment) target {
	want := unchanged(p)
	want.removing = without(p.Replicas, q.Replicas)
	want.adding = union(without(q.Replicas, without(p.Replicas, p.Adding)), p.Adding)
	want.replicas = union(q.Replicas, want.removing)
	return want
}

// cancelTarget returns the [target] that cancels a running reassignment. The replicas that were
// being added leave the partition, and those that were being removed stay.
//
// If too few of the remaining replicas are in sync, some acknowledged records may be only on the
// added replicas. So the added replicas cannot leave yet. Instead of ending the reassignment at
// once, the target then reverses it: the added replicas are removed when enough of the remaining
// ones are in sync. It also reverses it if an added replica leads, which must transfer its
// leadership first.
//
// If none of the remaining replicas is in sync or eligible, only an unclean election could give the
// partition a leader. Then the cancellation is refused, unless unclean returns true.
func cancelTarget(m *metadata.Image, e *electionRules, p *metadata.PartitionInfo, q Reassignment, unclean func() bool) (target, *Refusal) {
	if !p.Reassigning() {
		return target{}, refuse(wire.ErrNoReassignmentInProgress, "") // Kafka sends the code alone
	}
	want := unchanged(p)
	want.adding, want.removing = nil, nil
	want.replicas, want.isr = without(p.Replicas, p.Adding), without(p.ISR, p.Adding)
	if len(want.replicas) == 0 {
		return target{}, refuse(wire.ErrInvalidReplicaAssignment, "Unable to revert partition assignment for %s:%d because nothing would be left.", q.Topic, q.Partition)
	}
	had := union(p.ISR, p.ELR)
	if remaining := without(had, p.Adding); len(had) > 0 && len(remaining) == 0 || len(had) == 0 && len(intersect(p.LastKnownELR, p.Adding)) > 0 {
		if !unclean() {
			return target{}, refuse(wire.ErrInvalidReplicaAssignment, "Unable to revert partition assignment for %s:%d because it would require an unclean leader election.", q.Topic, q.Partition)
		}
		want.uncleanLeader = want.replicas[0]
		return want, nil
	}
	removesLeader := slices.Contains(p.Adding, p.Leader) && e.needsTransfer(p)
	if removesLeader || len(filter(want.isr, e.live)) < e.minInSyncOf(q.Topic, want.replicas, nil) && len(intersect(had, p.Adding)) > 0 {
		return reassignTarget(p, Reassignment{Replicas: want.replicas}), nil
	}
	return want, nil
}

// SettlePartitions plans two steps for each partition where they are possible: to complete its
// reassignment, and to elect its only replica if there is no leader. Every plan that changes
// a partition includes these steps for this partition. But they can also become possible while the
// partition does not change, for example after a change of a broker or a setting. SettlePartitions
// is for such partitions.
func SettlePartitions(m *metadata.Image) []metadata.Record {
	e := newElectionRules(m)
	return e.planChanges(func(_ *metadata.Topic, _ wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		if e.endsWithTransfer(p) {
			return target{}, false // TransferWatch knows whether the reassignment is postponed
		}
		return unchanged(p), p.Reassigning() || p.Leader == wire.NoBroker && slices.ContainsFunc(p.ELR, e.live)
	})
}
