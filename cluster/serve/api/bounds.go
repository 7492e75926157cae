package api

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// This file asks [Broker.Bounds] before a request makes the broker keep something new.

// askerOf returns the client of a request that is about a topic, group or transactional id.
func askerOf(r *listen.Request, name string) bounds.Client {
	c := r.Caller()
	return bounds.Client{User: c.Principal.Name, Address: c.Host, ClientID: c.ClientID, Name: name}
}

var producerRefusal = &batch.Refusal{Code: wire.ErrNotEnoughReplicas, Message: bounds.Producers.Refusal(), ByLog: true}

// AdmitProducer implements [storage.ProducerGate] for the partition that is being appended to.
func (p *produce) AdmitProducer(isTransactional bool) bool {
	client := askerOf(p.request, p.partitions[p.appending].Name.Topic)
	if isTransactional {
		// The partition is in the transaction already, and its marker would make the entry anyway.
		// Such a flood ends where new transactional ids are refused.
		p.broker.Bounds.Count(bounds.Producers, client, bounds.ProducerBytes)
		return true
	}
	if p.broker.Bounds.Admit(bounds.Producers, client, bounds.ProducerBytes) {
		return true
	}
	p.refusals[p.appending] = producerRefusal
	return false
}

// admitTransactionalID reports whether a request may create a transactional id.
func (b *Broker) admitTransactionalID(r *listen.Request, id string) bool {
	return b.Bounds.Admit(bounds.TransactionalIDs, askerOf(r, id), bounds.TransactionalIDBytes+int64(len(id)))
}

// refusedGroupPauseMs delays the next request after a new group or member was refused. Some consumers
// join again without a pause.
const refusedGroupPauseMs = 100

// creatingCaller is coordinatorCaller for a request that can create a group.
func (b *Broker) creatingCaller(r *listen.Request) groups.Caller {
	c := coordinatorCaller(r)
	c.AdmitGroup = func(id string) bool {
		isAdmitted := b.Bounds.Admit(bounds.Groups, askerOf(r, id), bounds.GroupBytes+int64(len(id)))
		if !isAdmitted {
			r.ThrottleFor(refusedGroupPauseMs)
		}
		return isAdmitted
	}
	return c
}

// holdJoin is holdMember for a request that may come from an existing member, which only the
// coordinator knows. If the memory is not free, it takes it anyway, and lets the coordinator decide.
func (b *Broker) holdJoin(r *listen.Request, from *groups.Caller, group string, size int) classic.Memory {
	if held := b.holdGroupMemory(r, group, memberBytes+int64(size)); held != nil {
		return held
	}
	from.MayOnlyRejoin = true
	from.OnGrowthRefused = func() {
		b.logRefusedMember(r, group)
		r.ThrottleFor(refusedGroupPauseMs)
	}
	return r.HoldAnyway(b.GroupMemory, memberBytes+int64(size))
}

// holdGroupMemory takes memory for a member of a group, or returns nil.
func (b *Broker) holdGroupMemory(r *listen.Request, group string, bytes int64) *listen.HeldMemory {
	client := askerOf(r, group)
	if b.Bounds == nil || b.settingsIn(b.Controller.Image()).Memory.Own[bounds.Members] == 0 {
		// By default, each user has an equal part of the budget even if that is used up.
		if held := r.Hold(b.GroupMemory, bytes); held != nil {
			b.Bounds.Count(bounds.Members, client, bytes)
			return held
		}
	}
	if b.Bounds != nil && b.Bounds.Admit(bounds.Members, client, bytes) {
		return r.HoldAnyway(b.GroupMemory, bytes)
	}
	return nil
}

// admitRecords returns the refusal of a change of the metadata that does not fit into this broker.
// The controller does not know the memory of the others, and replicas are spread evenly.
func (b *Broker) admitRecords(r *listen.Request, image *metadata.Image, records []metadata.Record) *control.Refusal {
	g := bounds.GrowthOf(image, b.ID, records)
	if g.Bytes == 0 {
		return nil
	}
	b.Bounds.Prepare(g.Kind, g.Bytes)
	if b.Bounds.Admit(g.Kind, askerOf(r, g.Topic), g.Bytes) {
		return nil
	}
	// Admin clients show the message of this code, and do not try again.
	return &control.Refusal{Code: wire.ErrPolicyViolation, Message: g.Kind.Refusal()}
}

// admitFirstUses returns those of the topics that may be created on their first use. This broker
// decides, since the controller does not learn who has asked.
func (b *Broker) admitFirstUses(r *listen.Request, image *metadata.Image, topics []string) []string {
	if len(topics) == 0 {
		return nil
	}
	rules := b.topicDefaults(image)
	brokers := int64(max(len(image.Unfenced()), 1))
	perPartition := bounds.PartitionBytes + bounds.ReplicaBytes*min(int64(rules.Replicas), brokers)/brokers
	perTopic := bounds.TopicBytes + int64(rules.Partitions)*perPartition
	others := slices.DeleteFunc(slices.Clone(topics), control.InternalTopic)
	bytes := perTopic * int64(len(others))
	b.Bounds.Prepare(bounds.Partitions, bytes)
	if len(others) == 0 || b.Bounds.Admit(bounds.Partitions, askerOf(r, others[0]), bytes) {
		return topics
	}
	return slices.DeleteFunc(topics, func(name string) bool { return !control.InternalTopic(name) })
}
