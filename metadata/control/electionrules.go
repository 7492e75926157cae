package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// electionRules decides which replicas of a partition are eligible, and which one leads. This
// depends on the metadata m, and on the settings of all brokers. Each partition leader uses the
// settings of its own broker. So where safety depends on a setting, the weakest value of all
// registered brokers counts.
type electionRules struct {
	m *metadata.Image // includes the planned changes of brokers and settings, but not those of partitions

	// brokerMinInSync has the distinct values of min.insync.replicas that brokers have. They apply to
	// topics that do not set it. A replica that leaves the ISR becomes an eligible leader replica
	// only if the ISR is too small for all of them. In this case, no leader moves the high
	// watermark, so the replica does not miss any committed records.
	brokerMinInSync []int
	// replicated says that log.durability is replicated on at least one broker. It applies to
	// topics that do not set durability. Such a broker acknowledges records that are in page caches
	// only.
	replicated bool

	conditions map[wire.BrokerID]condition.Set // of the brokers that have any
	topicNames []string                        // the topics that planChanges goes through; nil: all
	stopping   []wire.BrokerID                 // the brokers that were live before this plan, and are not after it
}

func newElectionRules(m *metadata.Image) *electionRules {
	e := &electionRules{m: m, conditions: AllConditions(m)}
	all := metadata.Resource{Type: metadata.ResourceBroker}
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		own := ownResource(b.Broker)
		replicated := b.Replicated
		for _, r := range []metadata.Resource{all, own} {
			if v, ok := m.Config(r)["log.durability"]; ok {
				replicated = config.Lookup(config.Broker, "log.durability").Canonical(v) == "replicated"
			}
		}
		if n := storedMinInSync(m, int(b.MinInSync), own, all); !slices.Contains(e.brokerMinInSync, n) {
			e.brokerMinInSync = append(e.brokerMinInSync, n)
		}
		e.replicated = e.replicated || replicated
		return true
	})
	return e
}

// acksBeforeSync reports whether a leader can acknowledge the topic's records before they are
// synced to any disk.
func (e *electionRules) acksBeforeSync(topic string) bool {
	if v, ok := e.m.Config(metadata.Resource{Type: metadata.ResourceTopic, Name: topic})["durability"]; ok {
		return config.Lookup(config.Topic, "durability").Canonical(v) == "replicated"
	}
	return e.replicated
}

// live reports whether a broker may become a leader: it is registered, and neither fenced nor
// shutting down.
func (e *electionRules) live(id wire.BrokerID) bool {
	b := e.m.Broker(id)
	return b != nil && b.Live()
}

// unfenced reports whether a broker is registered and not fenced. It may be shutting down.
func (e *electionRules) unfenced(id wire.BrokerID) bool {
	b := e.m.Broker(id)
	return b != nil && !b.Fenced
}

// target is the requested state of a partition. [electionRules.planChange] derives the rest of the
// state from it, such as the leader.
type target struct {
	isr                        []wire.BrokerID
	replicas, adding, removing []wire.BrokerID

	mayLackRecords    []wire.BrokerID // replicas that lost records, or may have
	requestedByLeader bool            // the partition's present leader requests the change
	synced            bool            // all members of the requested ISR have synced the acknowledged records
	becomesFsync      bool            // the topic's durability becomes fsync with this plan: older acknowledged records may be unsynced
	electPreferred    bool            // the preferred replica is to lead, if it can
	uncleanLeader     wire.BrokerID   // this replica may lead even if it lacks records, if no other can lead; NoBroker: there is none

	comparedLeader   wire.BrokerID    // the choice of [ElectEligible]; NoBroker: there is none
	leastLeaderEpoch wire.LeaderEpoch // see [electionRules.epochAboveLogs]
	tierWait         metadata.TierWait

	confirmed metadata.LeaderTransfer // the leader has confirmed this transfer
	transfer  metadata.LeaderTransfer // if it is pending, the leader stays, and no reassignment ends
}

// unchanged returns the target that requests no change of p. planChange may still change the
// partition then, for example elect a leader if one has become possible.
func unchanged(p *metadata.PartitionInfo) target {
	return target{isr: p.ISR, replicas: p.Replicas, adding: p.Adding, removing: p.Removing, uncleanLeader: wire.NoBroker, comparedLeader: wire.NoBroker}
}

// planImmediateChange returns the change that brings a partition to its target, or nil if no change
// is needed.
//
//   - A reassignment whose new replicas are in sync is completed (see [target.completeReassignment]
//     for the exceptions).
//   - If the ISR is too small for the high watermark to move, the replicas that leave it become
//     eligible leader replicas. If the ISR is large enough, the partition has no eligible leader
//     replicas.
//   - If the present leader cannot continue, another replica is elected: the first live member of
//     the ISR, in the order of the partition's replicas. If the ISR is empty, it is
//     want.comparedLeader. If no eligible replica is live, it is want.uncleanLeader.
//   - A broker that is shutting down stays in the ISR, and may lead, only while the ISR has no live
//     member.
//   - A broker that cannot be called, or is set aside, leads only if no other one can.
func (e *electionRules) planImmediateChange(t *metadata.Topic, i wire.Partition, want target) *metadata.PartitionChange {
	p := &t.Partitions[i]
	mayStay := func(id wire.BrokerID) bool { return e.live(id) || want.transfer.IsPending && id == p.Leader }
	if live := filter(want.isr, mayStay); len(live) > 0 {
		want.isr = live
	}
	if len(want.adding)+len(want.removing) > 0 && !want.transfer.IsPending {
		want.completeReassignment(p, e.minInSyncOf(t.Name, without(want.replicas, want.removing), nil))
	}
	minInSync := e.minInSyncOf(t.Name, want.replicas, want.adding)
	c := &metadata.PartitionChange{
		Topic: t.ID, Partition: i, ISR: want.isr, Leader: wire.NoBroker, Replicas: want.replicas, Adding: want.adding, Removing: want.removing,
		LeastLeaderEpoch: want.leastLeaderEpoch, TierWait: want.tierWait, Transfer: want.transfer,
	}
	isrLargeEnough := len(want.isr) >= minInSync
	if !isrLargeEnough {
		c.ELR = without(intersect(union(p.ELR, p.ISR), want.replicas), union(want.isr, want.mayLackRecords))
	}
	c.LastKnownELR = without(intersect(union(p.LastKnownELR, intersect(want.mayLackRecords, union(p.ISR, p.ELR))), want.replicas), union(want.isr, c.ELR))
	if isrLargeEnough && want.requestedByLeader {
		// Every replica that is in sync with a live leader has all committed records. A replica in
		// LastKnownELR may lack some.
		c.LastKnownELR = nil
	}
	c.Unsynced = want.becomesFsync || p.Unsynced && !(isrLargeEnough && want.synced)
	e.electLeader(p, want, minInSync, c)
	c.BumpLeaderEpoch = c.Leader != p.Leader || len(without(p.Replicas, c.Replicas)) > 0 || c.TierWait == metadata.TierWaitEnds
	// In a new epoch, the leader lists no offsets until the high watermark has moved to its log end.
	c.BumpLeaderEpoch = c.BumpLeaderEpoch || isrLargeEnough && e.strandsConsumers(t.Name, p, c.ISR)
	// With want.becomesFsync, the partition epoch must rise even if nothing else changes. The
	// partition leader may have sent a request, before this change, which says that all records are
	// synced. The controller must refuse this request, and does so because the request has the old
	// partition epoch.
	if !c.BumpLeaderEpoch && slices.Equal(c.Replicas, p.Replicas) && sameMembers(c.ISR, p.ISR) && sameMembers(c.ELR, p.ELR) &&
		sameMembers(c.LastKnownELR, p.LastKnownELR) && sameMembers(c.Adding, p.Adding) && sameMembers(c.Removing, p.Removing) &&
		c.Unsynced == p.Unsynced && !want.becomesFsync && !c.MayLoseRecords && c.Transfer == p.Transfer {
		return nil
	}
	if slices.Equal(c.Replicas, p.Replicas) {
		c.Replicas = nil
	}
	return c
}

// completeReassignment ends the reassignment of p if all replicas that are being added are in the
// ISR. When a reassignment ends, the replicas in Removing leave the partition, and so its ISR. So
// the reassignment continues
//
//   - while the ISR has no other members than replicas in Removing;
//   - while one of the remaining replicas is not in the ISR, if the partition gets fewer replicas
//     than before. Without this rule, fewer replicas could be in sync than before;
//   - while the ISR without the replicas in Removing is too small for the high watermark to move,
//     and one of the replicas in Removing may have acknowledged records. If this replica were
//     removed, it could happen that fewer replicas than min.insync.replicas have these records. The
//     reassignment continues for such a replica even if its broker is shutting down.
func (w *target) completeReassignment(p *metadata.PartitionInfo, minInSync int) {
	replicas, isr := without(w.replicas, w.removing), without(w.isr, w.removing)
	switch {
	case len(isr) == 0, len(without(intersect(w.adding, replicas), isr)) > 0:
		return
	case len(w.adding) < len(w.removing) && len(without(replicas, isr)) > 0:
		return
	case len(isr) < minInSync && len(without(intersect(union(w.isr, union(p.ISR, p.ELR)), w.removing), w.mayLackRecords)) > 0:
		return
	}
	w.replicas, w.isr, w.adding, w.removing = replicas, isr, nil, nil
}

// electLeader chooses the leader of p, and sets it in the change c. The leader stays NoBroker if no
// replica can lead. If the new leader was not in the ISR, it becomes the only member of the ISR.
func (e *electionRules) electLeader(p *metadata.PartitionInfo, want target, minInSync int, c *metadata.PartitionChange) {
	inSync := func(id wire.BrokerID) bool { return slices.Contains(c.ISR, id) }
	mayLead := func(id wire.BrokerID) bool { return inSync(id) && e.unfenced(id) }
	priority := e.priorityIn(c.Topic, c.Partition)
	switch {
	case want.transfer.IsPending:
		c.Leader = p.Leader
		return
	case want.electPreferred && inSync(c.Replicas[0]) && e.live(c.Replicas[0]) && !priority.isDemoted(c.Replicas[0]):
		c.Leader = c.Replicas[0]
		return
	case mayLead(p.Leader) && (!priority.isDemoted(p.Leader) || priority(p.Leader) == priority(priority.best(filter(c.ISR, mayLead)))):
		c.Leader = p.Leader
		return
	}
	if c.Leader = priority.best(filter(c.Replicas, mayLead)); c.Leader != wire.NoBroker {
		return
	}
	if want.comparedLeader != wire.NoBroker {
		leadAlone(c, want.comparedLeader, minInSync)
		return
	}
	if live := filter(c.ELR, e.live); len(c.ISR) == 0 && len(live) > 0 {
		if len(filter(c.Replicas, e.registered)) == 1 { // there is no log to compare it with
			leadAlone(c, live[0], minInSync)
		}
		return
	}
	if want.uncleanLeader != wire.NoBroker && slices.Contains(c.Replicas, want.uncleanLeader) && e.live(want.uncleanLeader) {
		// The partition loses the records that the new leader lacks. So no other replica stays
		// eligible.
		c.Leader, c.ISR, c.ELR, c.LastKnownELR = want.uncleanLeader, []wire.BrokerID{want.uncleanLeader}, nil, nil
		c.MayLoseRecords = true
		c.TierWait = tierWaitAfterLoss(e.m, c.Topic)
	}
}

// leadAlone makes a replica that has all committed records the leader of a partition with an empty ISR.
func leadAlone(c *metadata.PartitionChange, leader wire.BrokerID, minInSync int) {
	wasEligible := slices.Contains(c.ELR, leader)
	c.Leader, c.ISR = leader, []wire.BrokerID{leader}
	c.ELR = without(c.ELR, c.ISR)
	c.LastKnownELR = without(c.LastKnownELR, c.ISR)
	// No high watermark has waited for the syncs of a replica that was not eligible.
	c.Unsynced = c.Unsynced || !wasEligible
	if minInSync > 1 {
		return
	}
	// The new leader moves the high watermark alone, so the other replicas may soon lack committed
	// records. They remain a fallback until a leader that was not eligible has confirmed its log.
	if !wasEligible {
		c.LastKnownELR = union(c.LastKnownELR, c.ELR)
	}
	c.ELR = nil
}

// eachTopic calls f for each topic in topicNames, or for all topics if topicNames is nil, until f
// returns false.
func (e *electionRules) eachTopic(f func(*metadata.Topic) bool) {
	if e.topicNames == nil {
		e.m.Topics(f)
		return
	}
	for _, name := range e.topicNames {
		if t := e.m.Topic(name); t != nil && !f(t) {
			return
		}
	}
}

// planChanges calls targetOf for every partition, sorted by topic and number. If targetOf returns
// true, planChanges plans the change of this partition to the returned target.
func (e *electionRules) planChanges(targetOf func(t *metadata.Topic, i wire.Partition, p *metadata.PartitionInfo) (target, bool)) []metadata.Record {
	var records []metadata.Record
	e.eachTopic(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			if want, ok := targetOf(t, wire.Partition(i), &t.Partitions[i]); ok {
				if c := e.planChange(t, wire.Partition(i), want); c != nil {
					records = append(records, c)
				}
			}
		}
		return true
	})
	return records
}

// becameFsync reports whether the topic's durability was replicated before, and is fsync now.
func (e *electionRules) becameFsync(before *electionRules, topic string) bool {
	return before.acksBeforeSync(topic) && !e.acksBeforeSync(topic)
}

// AdaptToSettings plans the changes of partitions that follow from the changed settings in records.
// The caller must put these records and the returned ones into the same command. After
// min.insync.replicas is lowered, high watermarks can move that could not move before, so replicas
// outside the ISR are not eligible any more. After the durability is changed from replicated to
// fsync, partitions are marked as unsynced, since acknowledged records may not be on disk yet.
func AdaptToSettings(m *metadata.Image, records []metadata.Record) []metadata.Record {
	var topics []string // only topics with a changed setting are examined, since there may be thousands of others
	relevant, allTopics := false, false
	for _, r := range records {
		c, ok := r.(*metadata.ConfigRecord)
		if !ok || c.Name != "min.insync.replicas" && c.Name != "durability" && c.Name != "log.durability" {
			continue
		}
		relevant = true
		if c.Resource.Type == metadata.ResourceTopic {
			topics = append(topics, c.Resource.Name)
		} else {
			allTopics = true
		}
	}
	if !relevant {
		return nil
	}
	e, before := newElectionRules(m.With(records...)), newElectionRules(m)
	if !allTopics {
		slices.Sort(topics)
		e.topicNames = slices.Compact(topics)
	}
	return e.planChanges(func(t *metadata.Topic, _ wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		want := unchanged(p)
		want.becomesFsync = e.becameFsync(before, t.Name)
		return want, want.becomesFsync || len(p.ELR) > 0
	})
}

// union returns the members of a, and then those of b that are not in a.
func union(a, b []wire.BrokerID) []wire.BrokerID {
	out := slices.Clone(a)
	for _, id := range b {
		if !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	return out
}

// without returns the members of a that are not in b; nil if there are none.
func without(a, b []wire.BrokerID) []wire.BrokerID {
	var out []wire.BrokerID
	for _, id := range a {
		if !slices.Contains(b, id) {
			out = append(out, id)
		}
	}
	return out
}

// intersect returns the members of a that are in b too, in the order of a.
func intersect(a, b []wire.BrokerID) []wire.BrokerID {
	var out []wire.BrokerID
	for _, id := range a {
		if slices.Contains(b, id) {
			out = append(out, id)
		}
	}
	return out
}

// sameMembers reports whether two lists have the same members, in any order. Neither may have a
// member twice.
func sameMembers(a, b []wire.BrokerID) bool { return len(a) == len(b) && len(without(a, b)) == 0 }
