package sim

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// localReplica is a partition replica that a process has opened, with what the checks of the rules
// remember about it.
type localReplica struct {
	process   *process
	facts     *partitionFacts
	partition *replica.Partition
	log       *storage.Log

	following
	leading

	isTouched     bool
	comparedBelow wire.Offset      // check has compared the log with the acknowledged records below this offset
	lastLedEpoch  wire.LeaderEpoch // the last leader epoch in which check found this replica leading
	lastWatermark wire.Offset      // its high watermark when check last found it leading
}

// sortedReplicas returns the replicas in an order that is the same in every run of a seed.
func (p *process) sortedReplicas() []*localReplica {
	out := make([]*localReplica, 0, len(p.replicas))
	for _, h := range p.replicas {
		out = append(out, h)
	}
	slices.SortFunc(out, func(a, b *localReplica) int {
		return cmp.Or(cmp.Compare(a.facts.name.Topic, b.facts.name.Topic), cmp.Compare(a.facts.name.Partition, b.facts.name.Partition), bytes.Compare(a.facts.id.Topic[:], b.facts.id.Topic[:]))
	})
	return out
}

func (p *process) replicaOf(partition *replica.Partition) *localReplica {
	return p.replicas[partition.ID]
}

// settings returns a topic's settings according to the metadata of this process.
func (p *process) settings(topic string) replica.TopicSettings {
	s := replica.TopicSettings{
		Log:     storage.Options{SegmentBytes: 2048, IndexInterval: 256, RetentionAge: storage.Unlimited},
		Request: replica.Settings{MaxMessageBytes: 1 << 20, Codec: replica.CodecProducer, Delete: true},
	}
	if p.image.Config(metadata.Resource{Type: metadata.ResourceTopic, Name: topic})["durability"] == "replicated" {
		s.Request.Durability, s.Log.Replicated = replication.Replicated, true
	}
	return s
}

// learn applies metadata commands. The first command of the list has index from+1. Commands that
// were applied before are skipped, and so are all commands if an earlier one is missing.
func (p *process) learn(from int, list []committed) {
	for i, c := range list {
		if from+i != p.applied {
			continue
		}
		p.applied++
		p.image = c.image
		if p.replicasOpened {
			p.applyCommand(c)
			p.broker.world.check() // the next command may change the same replicas again
		}
		if !p.replicasOpened && p.caughtUp() {
			p.openReplicas()
		}
		for len(p.pendingActions) > 0 && p.pendingActions[0].index <= p.applied {
			act := p.pendingActions[0].act
			p.pendingActions = p.pendingActions[1:]
			act()
		}
	}
	if !p.replicasOpened && p.caughtUp() {
		p.openReplicas()
	}
}

// caughtUp reports whether the process has applied the command of its own registration, whose index
// is its broker epoch. With the known mistake DeleteOrphans of package mutant, the process does not
// wait for this command.
func (p *process) caughtUp() bool {
	return p.epoch != 0 && (p.applied >= int(p.epoch) || mutant.DeleteOrphans.On())
}

// await runs act as soon as the process has applied the metadata command with this index.
func (p *process) await(index int, act func()) {
	if p.applied >= index {
		act()
		return
	}
	at, _ := slices.BinarySearchFunc(p.pendingActions, index+1, func(a pendingAction, index int) int { return a.index - index })
	p.pendingActions = slices.Insert(p.pendingActions, at, pendingAction{index, act})
}

// openReplicas opens the replicas that the metadata assigns to this broker, and deletes all others
// from the disk, as Begin of cluster/broker/placement does.
func (p *process) openReplicas() {
	p.replicasOpened = true
	for _, r := range p.disk.Replicas() {
		t := p.image.TopicByID(r.TopicID)
		if t == nil || int(r.Partition) >= len(t.Partitions) || !slices.Contains(t.Partitions[r.Partition].Replicas, p.broker.id) {
			p.broker.world.log("b%d deletes %s", p.broker.id, r.DirName())
			if err := p.disk.Delete(r.Key()); err != nil {
				return // the disk has failed, and the process ends
			}
		}
	}
	p.image.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			p.assign(t, wire.Partition(i))
		}
		return true
	})
}

// applyCommand changes the replicas as the records of one command require, as Apply of
// cluster/broker/placement does.
func (p *process) applyCommand(c committed) {
	brokersChanged := false
	for _, r := range c.records {
		switch r := r.(type) {
		case *metadata.PartitionRecord:
			p.assign(c.image.TopicByID(r.Topic), r.Partition)
		case *metadata.PartitionChange:
			p.acceptElected(r)
			t := c.image.TopicByID(r.Topic)
			p.assign(t, r.Partition)
			if h := p.replicas[logKey{Topic: r.Topic, Partition: r.Partition}]; h != nil && !slices.Contains(t.Partitions[r.Partition].Replicas, p.broker.id) {
				p.remove(h)
			}
		case *metadata.RegisterBroker, *metadata.BrokerState:
			brokersChanged = true
		case *metadata.RemoveTopic:
			for _, h := range p.sortedReplicas() {
				if h.facts.id.Topic == r.Topic {
					p.remove(h)
				}
			}
		}
	}
	if brokersChanged {
		p.reconsider()
	}
	for _, r := range c.records {
		if r, ok := r.(*metadata.ConfigRecord); ok && r.Resource.Type == metadata.ResourceTopic {
			p.configure(r.Resource.Name)
		}
	}
}

// reconsider makes all leaders check their ISRs, and all followers repeat their report of the
// synced offset if necessary.
func (p *process) reconsider() {
	for _, h := range p.sortedReplicas() {
		h.touch()
		h.partition.Reconsider()
	}
}

// configure applies the topic's settings to its replicas.
func (p *process) configure(topic string) {
	for _, h := range p.sortedReplicas() {
		if t := p.image.Topic(topic); t != nil && t.ID == h.facts.id.Topic {
			s := p.settings(topic)
			if err := h.log.SetOptions(s.Log); err != nil {
				p.broker.world.fail("settings: %v", err)
			}
			h.touch()
			h.partition.Configure(s.Request)
			if i := h.facts.id.Partition; t.Partitions[i].Leader == p.broker.id {
				h.check()      // now, since Configure may have acknowledged records under the old minimum
				p.assign(t, i) // the minimum of in-sync replicas may have changed
			}
		}
	}
}

// acceptElected is called when the metadata of a partition has changed. If this broker was elected
// leader and its replica is suspect, acceptElected accepts the replica as it is: it cuts the log at
// the first damage, and removes the suspect mark. A suspect replica is elected if no better one is
// known, or if it is in the ISR again and its mark could not be removed yet.
func (p *process) acceptElected(c *metadata.PartitionChange) {
	log := p.disk.Log(logKey{Topic: c.Topic, Partition: c.Partition})
	if c.Leader == p.broker.id && c.BumpLeaderEpoch && log != nil && log.Suspect() != "" {
		p.broker.world.log("b%d was elected with a suspect replica, and leads with what is left", p.broker.id)
		_ = log.Accept()
	}
}

// assign opens this broker's replica of a partition, if the metadata assigns one to it, and makes
// it leader or follower as the metadata says. replica.Manager does the same.
func (p *process) assign(t *metadata.Topic, i wire.Partition) {
	info := &t.Partitions[i]
	self := p.broker.id
	if !slices.Contains(info.Replicas, self) {
		return
	}
	r := disk.Replica{TopicID: t.ID, Topic: t.Name, Partition: i}
	// A replica in LastKnownELR was in sync before, so it must have had records. If the disk has no
	// files of such a replica, AddLost marks the new log as suspect.
	add := p.disk.Add
	if len(info.Replicas) > 1 && slices.Contains(info.LastKnownELR, self) {
		add = p.disk.AddLost
	}
	if err := add(r); err != nil {
		p.broker.world.log("b%d cannot open %s: %v", self, r.DirName(), err)
		p.openLater()
		return
	}
	h := p.replicas[r.Key()]
	if h == nil {
		h = p.addLocalReplica(r)
	}
	h.touch()
	h.nextLoop++
	switch {
	case info.Leader == self:
		h.partition.Lead(replication.Assignment{
			Epoch: info.LeaderEpoch, PartitionEpoch: info.Epoch, Replicas: info.Replicas, InSync: info.ISR, Unconfirmed: len(info.LastKnownELR) > 0, Unsynced: info.Unsynced,
			MinInSync: control.Settings{Broker: self}.MinInSync(p.image, t.Name, info), Transfer: replication.Transfer(info.Transfer),
		})
	case info.Leader == wire.NoBroker:
		h.partition.Resign()
	default:
		h.partition.Follow(info.Leader, info.LeaderEpoch, slices.Contains(info.ISR, self), slices.Contains(info.ELR, self))
		h.startFetching()
	}
	h.respondToWaiting()
}

// openLater schedules another attempt to open the replicas that could not be opened.
func (p *process) openLater() {
	if p.openScheduled {
		return
	}
	p.openScheduled = true
	p.schedule(time.Second, func() {
		p.openScheduled = false
		p.image.Topics(func(t *metadata.Topic) bool {
			for i := range t.Partitions {
				if p.replicas[logKey{Topic: t.ID, Partition: wire.Partition(i)}] == nil {
					p.assign(t, wire.Partition(i))
				}
			}
			return true
		})
	})
}

// addLocalReplica adds a localReplica to the process, and returns it. The disk has opened the log
// of the replica already.
func (p *process) addLocalReplica(r disk.Replica) *localReplica {
	s := p.settings(r.Topic)
	log := p.disk.Log(r.Key())
	if err := log.SetOptions(s.Log); err != nil {
		p.broker.world.fail("settings: %v", err)
	}
	h := &localReplica{process: p, facts: p.broker.world.factsOf(r), log: log, lastLedEpoch: wire.NoLeaderEpoch}
	name := wire.TopicPartition{Topic: r.Topic, Partition: r.Partition}
	h.partition = replica.NewPartition(name, r.Key(), p.env, log, s.Request, p.disk.Watermark(r.Key()))
	p.replicas[r.Key()] = h
	return h
}

// remove closes a replica of this broker and deletes its log. It is called after the topic was
// deleted, or after the partition was moved to other brokers.
func (p *process) remove(h *localReplica) {
	delete(p.replicas, h.facts.id)
	h.partition.Retire(wire.ErrUnknownTopicOrPartition)
	h.respondToWaiting()
	_ = p.disk.Delete(h.facts.id) // after an error the disk is offline, and the process ends
}

// adoptImage replaces the metadata of the process by a whole image, and changes the replicas
// accordingly. applyWhole of cluster/broker/placement does this when a broker is too far behind to get
// each command.
func (p *process) adoptImage(index int, c committed) {
	if index <= p.applied {
		return
	}
	p.broker.world.log("b%d adopts the whole metadata of index %d; it had applied the commands up to %d", p.broker.id, index, p.applied)
	previous := p.image
	p.applied, p.image = index, c.image
	for _, h := range p.sortedReplicas() {
		t := c.image.TopicByID(h.facts.id.Topic)
		if t == nil || !slices.Contains(t.Partitions[h.facts.id.Partition].Replicas, p.broker.id) {
			p.remove(h)
		}
	}
	c.image.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			before := previous.TopicByID(t.ID)
			if before == nil || before.Partitions[i].LeaderEpoch < t.Partitions[i].LeaderEpoch {
				p.acceptElected(&metadata.PartitionChange{Topic: t.ID, Partition: wire.Partition(i), Leader: t.Partitions[i].Leader, BumpLeaderEpoch: true})
			}
		}
		return true
	})
	p.configure("t")
	c.image.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			p.assign(t, wire.Partition(i))
		}
		return true
	})
	p.reconsider()
	p.broker.world.check()
	for len(p.pendingActions) > 0 && p.pendingActions[0].index <= p.applied {
		act := p.pendingActions[0].act
		p.pendingActions = p.pendingActions[1:]
		act()
	}
}
