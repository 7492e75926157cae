package metadata

import (
	"errors"
	"fmt"
	"maps"

	"github.com/kraftgo/kraftgo/wire"
)

// ErrStaleTerm is the result of a command that was decided in one term and committed in another.
var ErrStaleTerm = errors.New("the controller's term ended before the change of the metadata was committed")

// State is the metadata state machine. It depends only on the commands that were applied, and on
// their order. Only one goroutine at a time may use it.
type State struct {
	image Image

	requests       requests      // the last requests, so that a repeated one takes effect only once
	pending        pendingChange // the parts of a large change whose last part has not come yet
	appliedRecords []Record      // see AppliedRecords

	// copiedTopics has the topics that the present command has created or copied. No image refers
	// to these copies yet, so the command can make its further changes in place. Otherwise a change
	// of all partitions of a topic would copy the topic once for each partition, which takes
	// quadratic time.
	copiedTopics map[wire.TopicID]struct{}

	hasher hasher
}

// NewState returns the state before the first command.
func NewState() *State {
	s := &State{image: emptyImage(), requests: newRequests(), copiedTopics: map[wire.TopicID]struct{}{}}
	s.image.hash = s.Snapshot().computeHash()
	return s
}

// Hash returns the hash of the present state.
func (s *State) Hash() Hash { return s.image.hash }

// Image returns the present state as an image that never changes.
func (s *State) Image() *Image { return s.image.clone() }

// Apply applies a committed command. The index must be higher than that of the last command. Apply
// returns true if records took effect; [State.AppliedRecords] returns them. It returns false
//
//   - with [ErrStaleTerm], if the command was decided in another term;
//   - with [ErrIncomplete], for a part of a change whose earlier parts were dropped;
//   - without an error, if an earlier command with the same request id took effect, or if the
//     command is a part of a change but not the last one.
func (s *State) Apply(index wire.Index, term wire.Term, c Command) (applied bool, err error) {
	if index <= s.image.index {
		panic(fmt.Sprintf("metadata: index %d applied after %d", index, s.image.index))
	}
	defer s.extendLineage(&c, s.image.index, s.image.term, s.image.Level())
	s.image.index, s.image.term, s.appliedRecords = index, term, nil
	if s.pending.received > 0 && !s.pending.continues(term, &c) {
		s.dropPending()
	}
	if c.Term != term {
		return false, fmt.Errorf("%w: decided in term %d, committed in %d", ErrStaleTerm, c.Term, term)
	}
	records := c.Records
	if !c.Part.Change.IsZero() {
		if records, err = s.addPart(term, &c); err != nil || c.Part.More {
			return false, err
		}
	}
	if !c.Request.IsZero() && !s.addRequest(&c) {
		return false, nil
	}
	clear(s.copiedTopics)
	for _, r := range records {
		s.applyAndHash(index, r)
	}
	s.appliedRecords = records
	return true, nil
}

// AppliedRecords returns the records that took effect with the last call of [State.Apply]; nil if
// none did. For the last part of a change, these are the records of all its parts.
func (s *State) AppliedRecords() []Record { return s.appliedRecords }

// applyAndHash applies a record and updates the state's hash.
func (s *State) applyAndHash(index wire.Index, r Record) {
	before := s.hasher.affectedHash(&s.image, r)
	s.apply(index, r)
	s.image.hash = s.image.hash.minus(before).plus(s.hasher.affectedHash(&s.image, r))
}

// apply changes the image as a record says, but not its hash. It panics if the record does not fit
// the state.
func (s *State) apply(index wire.Index, r Record) {
	m := &s.image
	switch r := r.(type) {
	case *Cluster:
		m.clusterID = r.ID
	case *RegisterBroker:
		btreeOf(m.brokers).ReplaceOrInsert(&BrokerInfo{RegisterBroker: *r, Epoch: wire.BrokerEpoch(index), Fenced: true})
		m.nextBrokerID = max(m.nextBrokerID, r.Broker+1)
	case *BrokerState:
		b := *s.mustBroker(r.Broker)
		b.Fenced, b.ShuttingDown = r.Fenced, r.ShuttingDown
		btreeOf(m.brokers).ReplaceOrInsert(&b)
	case *UnregisterBroker:
		btreeOf(m.brokers).Delete(s.mustBroker(r.Broker))
	case *RemovedBrokerDirectory:
		if r.Readmitted {
			btreeOf(m.removed).Delete(r)
		} else {
			btreeOf(m.removed).ReplaceOrInsert(r)
		}
	case *TopicRecord:
		s.putTopic(&Topic{Name: r.Name, ID: r.ID, TargetReplicas: r.TargetReplicas})
		s.copiedTopics[r.ID] = struct{}{}
	case *TargetReplicas:
		s.writableTopic(s.mustTopic(r.Topic), 0).TargetReplicas = r.Count
	case *PartitionRecord:
		s.applyPartition(r)
	case *PartitionChange:
		s.applyPartitionChange(r)
	case *RemoveTopic:
		t := s.mustTopic(r.Topic)
		btreeOf(m.byName).Delete(t)
		btreeOf(m.byID).Delete(t)
		m.partitions -= len(t.Partitions)
		btreeOf(m.configs).Delete(&resourceConfig{resource: Resource{ResourceTopic, t.Name}})
	case *ConfigRecord:
		s.applyConfig(r)
	case *ProducerIDs:
		m.nextProducerID = r.Next
	case *BrokerIDs:
		m.nextBrokerID = r.Next
	case *Feature:
		m.features = maps.Clone(m.features)
		release := r.Release
		if r.Level == 0 {
			delete(m.features, r.Name)
			release = ""
		} else {
			m.features[r.Name] = r.Level
		}
		if r.Name == VersionFeature {
			m.release = release
		}
	case *ACL:
		btreeOf(m.acls).ReplaceOrInsert(r)
		btreeOf(m.aclsByPrincipal).ReplaceOrInsert(r)
	case *RemoveACL:
		btreeOf(m.acls).Delete(&r.ACL)
		btreeOf(m.aclsByPrincipal).Delete(&r.ACL)
	case *Credential:
		btreeOf(m.credentials).ReplaceOrInsert(r)
	case *RemoveCredential:
		btreeOf(m.credentials).Delete(&Credential{User: r.User, Mechanism: r.Mechanism})
	case *QuotaRecord:
		s.applyQuota(r)
	case *DelegationToken:
		btreeOf(m.tokens).ReplaceOrInsert(r)
	case *RemoveDelegationToken:
		btreeOf(m.tokens).Delete(&DelegationToken{ID: r.ID})
	default:
		panic(fmt.Sprintf("metadata: no rule for record %T", r))
	}
}

func (s *State) mustBroker(id wire.BrokerID) *BrokerInfo {
	b := s.image.Broker(id)
	if b == nil {
		panic(fmt.Sprintf("metadata: record about broker %d, which is not registered", id))
	}
	return b
}

func (s *State) mustTopic(id wire.TopicID) *Topic {
	t := s.image.TopicByID(id)
	if t == nil {
		panic(fmt.Sprintf("metadata: record about topic id %s, which does not exist", id))
	}
	return t
}

func (s *State) putTopic(t *Topic) {
	btreeOf(s.image.byName).ReplaceOrInsert(t)
	btreeOf(s.image.byID).ReplaceOrInsert(t)
}

func (s *State) applyPartition(r *PartitionRecord) {
	old := s.mustTopic(r.Topic)
	if int(r.Partition) != len(old.Partitions) {
		panic(fmt.Sprintf("metadata: partition %d of %s after %d partitions", r.Partition, old.Name, len(old.Partitions)))
	}
	t := s.writableTopic(old, 1)
	t.Partitions = append(t.Partitions, PartitionInfo{
		Replicas: r.Replicas, ISR: r.ISR, Leader: r.Leader, LeaderEpoch: r.LeaderEpoch, Epoch: r.Epoch,
		Adding: r.Adding, Removing: r.Removing, ELR: r.ELR, LastKnownELR: r.LastKnownELR, Unsynced: r.Unsynced, LossEpoch: r.LossEpoch, AwaitsTier: r.AwaitsTier,
		Transfer: r.Transfer,
	})
	s.image.partitions++
}

// writableTopic returns a copy of the topic t that the present command may change. If t is such a
// copy already, it returns t. The parameter more is the number of partitions that the caller is
// about to add.
func (s *State) writableTopic(t *Topic, more int) *Topic {
	if _, copied := s.copiedTopics[t.ID]; copied {
		return t
	}
	s.copiedTopics[t.ID] = struct{}{}
	writable := *t
	writable.Partitions = append(make([]PartitionInfo, 0, len(t.Partitions)+more), t.Partitions...)
	s.putTopic(&writable)
	return &writable
}

func (s *State) applyPartitionChange(r *PartitionChange) {
	old := s.mustTopic(r.Topic)
	if r.Partition < 0 || int(r.Partition) >= len(old.Partitions) {
		panic(fmt.Sprintf("metadata: change of partition %d of %s, which has %d partitions", r.Partition, old.Name, len(old.Partitions)))
	}
	t := s.writableTopic(old, 0)
	p := &t.Partitions[r.Partition]
	if r.Replicas != nil {
		p.Replicas = r.Replicas
	}
	p.ISR, p.Leader, p.Adding, p.Removing, p.ELR, p.LastKnownELR, p.Unsynced = r.ISR, r.Leader, r.Adding, r.Removing, r.ELR, r.LastKnownELR, r.Unsynced
	p.Transfer = r.Transfer
	p.Epoch++
	if r.BumpLeaderEpoch {
		p.LeaderEpoch++
	}
	p.LeaderEpoch = max(p.LeaderEpoch, r.LeastLeaderEpoch)
	if r.MayLoseRecords {
		p.LossEpoch = p.LeaderEpoch
	}
	if r.TierWait != TierWaitStays {
		p.AwaitsTier = r.TierWait == TierWaitBegins
	}
}

func (s *State) applyConfig(r *ConfigRecord) {
	old := s.image.Config(r.Resource)
	values := make(map[string]string, len(old)+1)
	maps.Copy(values, old)
	if r.Value == nil {
		delete(values, r.Name)
	} else {
		values[r.Name] = *r.Value
	}
	next := &resourceConfig{resource: r.Resource, values: values}
	if len(values) == 0 {
		btreeOf(s.image.configs).Delete(next)
		return
	}
	btreeOf(s.image.configs).ReplaceOrInsert(next)
}
