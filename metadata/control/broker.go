package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/wire"
)

// ProducerIDBlockSize is the number of producer ids that are assigned to a broker at a time
// (Kafka's ProducerIdsBlock).
const ProducerIDBlockSize = 1000

// CreateCluster plans the first command of a cluster. It finalises the features that the founder's
// program supports. It also reserves the founder's broker id, since a node that waited for the
// cluster may register before the founder does.
func CreateCluster(clusterID string, founder wire.BrokerID) []metadata.Record {
	return append([]metadata.Record{&metadata.Cluster{ID: clusterID}, &metadata.BrokerIDs{Next: founder + 1}}, newFeatures()...)
}

// Damage is what a broker found out about its replicas when it started.
type Damage struct {
	Lossy    bool                    // unsynced records are lost, since the whole machine went down after they were written
	Suspects []wire.TopicIDPartition // replicas that are damaged or missing
}

// Register plans the registration of a broker after a start of its process, and returns the
// broker's id. If the broker's directory is registered already, the broker keeps its id. Otherwise
// the broker gets the requested id, or a new one if it requests none. The broker is fenced at
// first.
//
// The same plan takes the broker out of every ISR, and elects other leaders for the partitions that
// the broker led before the start. Replicas that lost records, or may have lost them, are removed
// from the ELR as well:
//
//   - suspect replicas (see [Damage]);
//   - after a lossy start, the replicas of topics whose records are acknowledged before they are
//     synced. This includes topics whose durability was changed to fsync, as long as acknowledged
//     records may still be unsynced (see Unsynced in [metadata.PartitionInfo]);
//   - all replicas, if the id was registered from another directory, or if all log directories of
//     the broker are new.
//
// A new broker at the address of another one becomes its successor (see [SuccessorOf]).
//
// The registration also has the broker's own min.insync.replicas and log.durability. If the lowest
// min.insync.replicas of all brokers falls, or if no broker has log.durability=replicated any more,
// the plan also makes the changes that [AdaptToSettings] would make.
func Register(m *metadata.Image, r metadata.RegisterBroker, damage Damage) ([]metadata.Record, wire.BrokerID, *Refusal) {
	if refusal := checkFeatures(m, &r); refusal != nil {
		return nil, 0, refusal
	}
	if refusal := checkProtection(m, &r); refusal != nil {
		return nil, 0, refusal
	}
	byDirectory := m.BrokerByDirectory(r.Directory)
	switch {
	case byDirectory != nil && r.Broker >= 0 && byDirectory.Broker != r.Broker:
		return nil, 0, refuse(wire.ErrDuplicateBrokerRegistration, "This directory is registered as broker %d, and the node says that it is broker %d. A directory keeps its broker id: start it with %d, or join with a new directory.", byDirectory.Broker, r.Broker, byDirectory.Broker)
	case byDirectory != nil && byDirectory.Generation > r.Generation:
		return nil, 0, refuse(wire.ErrDuplicateBrokerRegistration, "Broker %d started with generation %d, but generation %d of the same directory has registered: this node runs from a stale snapshot of the directory. Remove the copy, or let this node join with a new directory.", byDirectory.Broker, r.Generation, byDirectory.Generation)
	case byDirectory != nil && byDirectory.Generation == r.Generation && byDirectory.Nonce != r.Nonce:
		return nil, 0, refuse(wire.ErrDuplicateBrokerRegistration, "Broker %d has registered generation %d of this directory from another process: two nodes run from copies of one directory. Stop this one, remove the copy, and let the node join with a new directory.", byDirectory.Broker, r.Generation)
	case byDirectory != nil:
		r.Broker = byDirectory.Broker
	case r.Broker < 0:
		r.Broker = m.NextBrokerID()
	}
	r.NumberHosts()
	byID := m.Broker(r.Broker)
	if byID != nil && byID.Directory != r.Directory && !byID.Fenced {
		return nil, 0, refuse(wire.ErrDuplicateBrokerRegistration, "Broker %d is registered from another directory and is alive. Give this node another broker id. To replace that broker, stop it first, and then start this node with --replace.", r.Broker)
	}
	return slices.Concat([]metadata.Record{&r}, noteSuccession(m, &r), planReregistration(m, byID, r, damage)), r.Broker, nil
}

// RepeatsRegistration reports whether a plan would only register a process again whose response was
// lost. It needs no commit. Otherwise a broker could never start while commits take longer than it
// waits for the response.
func RepeatsRegistration(m *metadata.Image, plan []metadata.Record) bool {
	r, ok := plan[0].(*metadata.RegisterBroker)
	if !ok || len(plan) > 1 {
		return false
	}
	b := m.BrokerByDirectory(r.Directory)
	return b != nil && b.Generation == r.Generation && b.Nonce == r.Nonce && b.Fenced && !b.ShuttingDown
}

// WasFoundedSecure reports whether the cluster was founded with --secure.
func WasFoundedSecure(m *metadata.Image) bool {
	acls, _ := Founded(m, ACLsSetting)
	return acls == "enforced"
}

// checkProtection refuses a broker without an encrypted listener for clients, if the cluster was
// founded as a secure one. The clients of the other brokers could not reach it.
func checkProtection(m *metadata.Image, r *metadata.RegisterBroker) *Refusal {
	const ssl, saslSSL = 1, 3 // Kafka's numbers of the protocols
	encrypts := func(e metadata.Endpoint) bool { return e.Security == ssl || e.Security == saslSSL }
	if WasFoundedSecure(m) && !slices.ContainsFunc(r.Endpoints, encrypts) {
		return refuse(wire.ErrInvalidRequest, "This cluster was created with --secure, and the node has no listener that clients of the cluster can use. Join with a token of 'kraftgo cluster token': it contains all that the node needs to make a certificate for such a listener. Or give the node a listener with the protocol SASL_SSL.")
	}
	return nil
}

// planReregistration plans the changes of partitions that follow from the registration r. The
// parameter old is the registration that r replaces; nil: there was none.
func planReregistration(m *metadata.Image, old *metadata.BrokerInfo, r metadata.RegisterBroker, damage Damage) []metadata.Record {
	id := r.Broker
	e := newElectionRules(m.With(&r))
	before := newElectionRules(m)
	settingsChanged := !slices.Equal(e.brokerMinInSync, before.brokerMinInSync) || before.replicated && !e.replicated
	// lostAll says that none of the replicas that the broker had before can still exist.
	lostAll := old != nil && (old.Directory != r.Directory || len(old.LogDirs) > 0 && !slices.ContainsFunc(old.LogDirs, func(d wire.UUID) bool { return slices.Contains(r.LogDirs, d) }))
	if !settingsChanged && (old == nil || old.Fenced && !lostAll && !damage.Lossy && len(damage.Suspects) == 0) {
		return nil
	}
	suspects := make(map[wire.TopicIDPartition]bool, len(damage.Suspects))
	for _, s := range damage.Suspects {
		suspects[s] = true
	}
	return e.planChanges(func(t *metadata.Topic, i wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		want := unchanged(p)
		// wasEligible says that the broker's replica was in the ISR or the ELR.
		wasEligible := slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id)
		if wasEligible {
			want.isr = without(p.ISR, []wire.BrokerID{id})
			if lostAll || suspects[wire.TopicIDPartition{Topic: t.ID, Partition: i}] || damage.Lossy && (p.Unsynced || before.acksBeforeSync(t.Name) || e.acksBeforeSync(t.Name)) {
				want.mayLackRecords = []wire.BrokerID{id}
			}
		}
		want.becomesFsync = e.becameFsync(before, t.Name)
		return want, wasEligible || want.becomesFsync || settingsChanged && len(p.ELR) > 0
	})
}

// Unregister plans that a broker leaves the cluster for good. Its replicas stay assigned, and count
// as lost. Its directory cannot join again, unless an operator allows it (see [CheckReadmission]).
func Unregister(m *metadata.Image, id wire.BrokerID) ([]metadata.Record, *Refusal) {
	b := m.Broker(id)
	if b == nil {
		return nil, refuse(wire.ErrBrokerIDNotRegistered, "Broker ID %d is not currently registered", id)
	}
	return slices.Insert(planRemoval(m, b), 1, metadata.Record(&metadata.RemovedBrokerDirectory{Directory: b.Directory, Broker: id})), nil
}

// planRemoval returns the record that unregisters a broker, followed by the changes that this needs.
func planRemoval(m *metadata.Image, b *metadata.BrokerInfo) []metadata.Record {
	id := b.Broker
	removal := &metadata.UnregisterBroker{Broker: id, Epoch: b.Epoch}
	one := []wire.BrokerID{id}
	e, before := newElectionRules(m.With(removal)), newElectionRules(m)
	return slices.Concat([]metadata.Record{removal}, removeNote(m, id, unreachedKey), removeNote(m, id, sparedKey), removeNote(m, id, annotation.Recall.Key), removeNote(m, id, startSettingsKey), noteFullness(m, id, FullDirectories{}), EndSuccession(m, id), e.planChanges(func(t *metadata.Topic, _ wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		want := unchanged(p)
		want.isr, want.mayLackRecords, want.becomesFsync = without(p.ISR, one), one, e.becameFsync(before, t.Name)
		// The default minimum of in-sync replicas may fall, which ends the eligibility of others.
		changesELR := len(p.ELR) > 0 && slices.Contains(p.Replicas, id)
		return want, want.becomesFsync || slices.Contains(p.ISR, id) || changesELR
	}))
}

// CheckReadmission refuses the registration of a directory whose broker was removed from the
// cluster. The parameter wanted says that an operator wants the broker back. Then CheckReadmission
// plans that the directory may join again. This does not make the replicas in the directory
// eligible leaders again. For every other directory, CheckReadmission returns neither records nor a
// refusal.
func CheckReadmission(m *metadata.Image, directory wire.UUID, wanted bool) ([]metadata.Record, *Refusal) {
	d := m.RemovedBrokerDirectory(directory)
	switch {
	case d == nil:
		return nil, nil
	case !wanted:
		return nil, refuse(wire.ErrBrokerIDNotRegistered, "Broker %d was removed from the cluster, and this is its directory. To bring it back with what it holds, start it once with --readmit; a node with an empty directory joins as a new broker.", d.Broker)
	}
	return []metadata.Record{&metadata.RemovedBrokerDirectory{Directory: directory, Broker: d.Broker, Readmitted: true}}, nil
}

// CheckReplace refuses the registration of a new directory with the id of a broker that is down.
// That broker may come back with its old directory. If the new directory had taken the id, the old
// one could not register again, and records that only the old directory has would be lost. The
// parameter wanted says that an operator wants this replacement. Then CheckReplace allows it.
func CheckReplace(m *metadata.Image, r *metadata.RegisterBroker, wanted bool) *Refusal {
	old := m.Broker(r.Broker)
	if wanted || old == nil || !old.Fenced || old.Directory == r.Directory || m.BrokerByDirectory(r.Directory) != nil {
		return nil
	}
	loss := "Other brokers have all its partitions."
	if sole := SoleCopies(m, r.Broker); len(sole) > 0 {
		loss = "No other broker has all records of these partitions: " + NamePartitions(sole) + "."
		if HasBackup(m) {
			loss += " " + BackupAdvice
		}
	}
	return refuse(wire.ErrDuplicateBrokerRegistration, "Broker %d is registered from another directory, and the node with that directory is down. If that directory is gone for good, start this node once with --replace: it takes the broker's place, and records that no other broker has are lost. Otherwise start the broker from that directory again, or give this node another broker id. %s", r.Broker, loss)
}

// Unfence plans that a fenced broker can lead and join ISRs again. Before the call, the caller must
// wait until the broker has applied the metadata. If a partition has no leader and the broker has
// its only replica, the broker becomes its leader. Other partitions wait for [ElectEligible].
func Unfence(m *metadata.Image, id wire.BrokerID) []metadata.Record {
	b := m.Broker(id)
	if b == nil || !b.Fenced {
		return nil
	}
	state := &metadata.BrokerState{Broker: id, Epoch: b.Epoch}
	return append([]metadata.Record{state}, newElectionRules(m.With(state)).planChanges(func(_ *metadata.Topic, _ wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		return unchanged(p), p.Leader == wire.NoBroker && slices.Contains(p.Replicas, id)
	})...)
}

// BeginShutdown plans the first step of a broker's shutdown. The broker continues to serve, but
// leaves the ISRs and gives up its leaderships, except for partitions that no other broker can
// lead. [Fence] plans the second step, when its transfers have ended and all brokers know of that.
func BeginShutdown(m *metadata.Image, id wire.BrokerID) []metadata.Record {
	b := m.Broker(id)
	if b == nil || !b.Live() {
		return nil
	}
	state := &metadata.BrokerState{Broker: id, Epoch: b.Epoch, ShuttingDown: true}
	one := []wire.BrokerID{id}
	e := newElectionRules(m.With(state))
	e.stopping = one
	records := e.planChanges(func(t *metadata.Topic, _ wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		want := unchanged(p)
		if p.Leader == id && slices.ContainsFunc(p.ISR, e.live) {
			return want, true // the leader leaves the ISR when it is replaced
		}
		want.isr = without(p.ISR, one)
		return want, slices.Contains(p.ISR, id) || e.strandsConsumers(t.Name, p, want.isr)
	})
	// Drop the changes that leave a partition without a leader: this broker continues to lead it.
	records = slices.DeleteFunc(records, func(r metadata.Record) bool {
		c, ok := r.(*metadata.PartitionChange)
		return ok && c.Leader == wire.NoBroker
	})
	return append([]metadata.Record{state}, records...)
}

// Fence plans that a broker can neither lead nor be in an ISR any more. The parameter shutdown says
// that the broker requested this, as the last step of its shutdown. The broker leaves every ISR.
// Where fewer than min.insync.replicas members remain, the high watermark cannot move, and the
// broker becomes an eligible leader replica. This is so even if no member remains. Then the
// partition has no leader until an eligible broker is live again.
func Fence(m *metadata.Image, id wire.BrokerID, shutdown bool) []metadata.Record {
	b := m.Broker(id)
	if b == nil || b.Fenced {
		return nil
	}
	state := &metadata.BrokerState{Broker: id, Epoch: b.Epoch, Fenced: true, ShuttingDown: shutdown}
	one := []wire.BrokerID{id}
	e := newElectionRules(m.With(state))
	if b.Live() {
		e.stopping = one
	}
	return append([]metadata.Record{state}, e.planChanges(func(t *metadata.Topic, _ wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		want := unchanged(p)
		want.isr = without(p.ISR, one)
		return want, slices.Contains(p.ISR, id) || e.strandsConsumers(t.Name, p, want.isr)
	})...)
}

// AllocateProducerIDs plans a block of producer ids for a broker, and returns the first of them.
func AllocateProducerIDs(m *metadata.Image, id wire.BrokerID, epoch wire.BrokerEpoch) ([]metadata.Record, wire.ProducerID) {
	first := m.NextProducerID()
	return []metadata.Record{&metadata.ProducerIDs{Broker: id, Epoch: epoch, Next: first + ProducerIDBlockSize}}, first
}
