package metadata

import (
	"sort"

	"github.com/kraftgo/kraftgo/wire"
)

// Image is the cluster's metadata after one command. An Image never changes.
//
// The trees are copy-on-write. So a new image takes only a few words of memory, and a change copies
// only the tree nodes between the root and the changed entry.
type Image struct {
	index     wire.Index
	term      wire.Term
	clusterID string
	historyID HistoryID

	brokers tree[*BrokerInfo]
	removed tree[*RemovedBrokerDirectory] // directories of brokers that an operator removed from the cluster
	byName  tree[*Topic]                  // all topics
	byID    tree[*Topic]                  // the same topics
	configs tree[*resourceConfig]

	acls            tree[*ACL]
	aclsByPrincipal tree[*ACL] // the same ACLs
	credentials     tree[*Credential]
	quotas          tree[*Quotas]
	tokens          tree[*DelegationToken]

	features map[string]int16 // finalised levels; a change replaces the map, and never writes to it
	// release is the kraftgo release that introduced the finalised level of [VersionFeature], which
	// is the feature kraftgo.version.
	release string

	nextProducerID wire.ProducerID
	nextBrokerID   wire.BrokerID
	partitions     int // number of partitions of all topics
	hash           Hash
}

// BrokerInfo is a registered broker. A BrokerInfo never changes: when the broker's state changes, a
// new BrokerInfo replaces it.
type BrokerInfo struct {
	RegisterBroker
	Epoch  wire.BrokerEpoch
	Fenced bool
	// ShuttingDown says that the broker has announced its shutdown. It continues to lead only those
	// partitions that no other broker can lead, and gets no new replicas.
	ShuttingDown bool
}

// Live reports whether the broker may become a leader or get a replica.
func (b *BrokerInfo) Live() bool { return !b.Fenced && !b.ShuttingDown }

// IsOutside reports whether the broker is known to be in another rack. b and rack may be nil.
func (b *BrokerInfo) IsOutside(rack *string) bool {
	return b != nil && b.Rack != nil && rack != nil && *b.Rack != *rack
}

// Topic is a topic with its partitions, which are numbered from 0 without gaps. A Topic never
// changes: when the topic changes, a new Topic replaces it.
type Topic struct {
	Name       string
	ID         wire.TopicID
	Partitions []PartitionInfo // the index is the partition's number
	// TargetReplicas is how many replicas each partition shall get as soon as there are enough
	// brokers. 0: the partitions keep the replicas that they have.
	TargetReplicas int16
}

func (t *Topic) record() *TopicRecord {
	return &TopicRecord{Name: t.Name, ID: t.ID, TargetReplicas: t.TargetReplicas}
}

// PartitionInfo is the state of a partition in the metadata. All other lists of brokers are subsets
// of Replicas. A replica is in at most one of ISR, ELR and LastKnownELR, and in at most one of
// Adding and Removing. The leader is in the ISR.
type PartitionInfo struct {
	Replicas    []wire.BrokerID // the first is the preferred leader; includes Adding and Removing
	ISR         []wire.BrokerID // the in-sync replicas; empty: there is no leader, and the next one comes from ELR or LastKnownELR
	Leader      wire.BrokerID   // or NoBroker
	LeaderEpoch wire.LeaderEpoch
	Epoch       wire.PartitionEpoch

	// Adding and Removing are the replicas that a running reassignment adds and removes. The
	// reassignment ends when all replicas in Adding are in the ISR. Then the replicas in Removing
	// are dropped.
	Adding, Removing []wire.BrokerID
	// ELR are the eligible leader replicas of KIP-966. They left the ISR, but hold all committed
	// records, since the high watermark does not move while the ISR is smaller than
	// min.insync.replicas.
	ELR []wire.BrokerID
	// LastKnownELR are replicas that were in the ISR or the ELR, and then lost records or may have
	// lost them. When ISR and ELR are both empty, the most complete replica in LastKnownELR becomes
	// the leader.
	LastKnownELR []wire.BrokerID
	// Unsynced says that acknowledged records may be on no disk, though the topic's durability is
	// fsync. This is so after the durability was changed from "replicated", until the partition
	// leader reports that all acknowledged records are synced.
	Unsynced bool
	// LossEpoch is the last leader epoch whose leader may rightly lack committed records, as after
	// an unclean election. Every later leader must have all that was committed from then on.
	LossEpoch wire.LeaderEpoch
	// AwaitsTier says that the topic is tiered, and that the leader may lack records which only the
	// bucket has. No replica leads or follows until the leader has compared its log with the bucket.
	AwaitsTier bool
	// Transfer names the next leader while a planned change waits until that has caught up.
	Transfer LeaderTransfer
}

// Reassigning reports whether a reassignment is under way.
func (p *PartitionInfo) Reassigning() bool { return len(p.Adding)+len(p.Removing) > 0 }

// resourceConfig has the settings of one resource.
type resourceConfig struct {
	resource Resource
	values   map[string]string // a change replaces the map, and never writes to it
}

func lessResource(a, b *resourceConfig) bool {
	if a.resource.Type != b.resource.Type {
		return a.resource.Type < b.resource.Type
	}
	return a.resource.Name < b.resource.Name
}

func lessUUID(a, b wire.UUID) bool { return string(a[:]) < string(b[:]) }

func emptyImage() Image {
	return Image{
		brokers:  newTree(func(a, b *BrokerInfo) bool { return a.Broker < b.Broker }),
		removed:  newTree(func(a, b *RemovedBrokerDirectory) bool { return lessUUID(a.Directory, b.Directory) }),
		byName:   newTree(func(a, b *Topic) bool { return a.Name < b.Name }),
		byID:     newTree(func(a, b *Topic) bool { return lessUUID(a.ID, b.ID) }),
		configs:  newTree(lessResource),
		features: map[string]int16{},

		acls:            newTree(func(a, b *ACL) bool { return compareACL(a, b) < 0 }),
		aclsByPrincipal: newTree(lessByPrincipal),
		credentials:     newTree(func(a, b *Credential) bool { return compareCredential(a, b) < 0 }),
		quotas:          newTree(func(a, b *Quotas) bool { return compareEntity(a.Entity, b.Entity) < 0 }),
		tokens:          newTree(func(a, b *DelegationToken) bool { return compareToken(a, b) < 0 }),
	}
}

// clone returns a copy of m. Both share the nodes of their trees until one of them is changed.
func (m *Image) clone() *Image {
	c := *m
	c.brokers, c.byName, c.byID, c.configs = cloneOf(m.brokers), cloneOf(m.byName), cloneOf(m.byID), cloneOf(m.configs)
	c.removed, c.aclsByPrincipal = cloneOf(m.removed), cloneOf(m.aclsByPrincipal)
	c.acls, c.credentials, c.quotas, c.tokens = cloneOf(m.acls), cloneOf(m.credentials), cloneOf(m.quotas), cloneOf(m.tokens)
	return &c
}

// With returns the image as it would be after a command with these records. Only the index, the
// term and the hash are still those of m. The caller can use the image to decide further records of
// the same command. If a record registers a broker, the broker's epoch in the image is one higher
// than the index of m. The real epoch is the index of the command, which may be higher.
func (m *Image) With(records ...Record) *Image {
	s := State{image: *m, copiedTopics: map[wire.TopicID]struct{}{}}
	s.image.brokers, s.image.byName, s.image.byID, s.image.configs = copyOf(m.brokers), copyOf(m.byName), copyOf(m.byID), copyOf(m.configs)
	s.image.removed, s.image.aclsByPrincipal = copyOf(m.removed), copyOf(m.aclsByPrincipal)
	s.image.acls, s.image.credentials, s.image.quotas, s.image.tokens = copyOf(m.acls), copyOf(m.credentials), copyOf(m.quotas), copyOf(m.tokens)
	for _, r := range records {
		s.apply(m.index+1, r)
	}
	return &s.image
}

// Index returns the index of the last command that was applied; 0 if there was none.
func (m *Image) Index() wire.Index { return m.index }

// Term returns the term of the last command that was applied. Kafka calls it the controller epoch.
func (m *Image) Term() wire.Term { return m.term }

// ClusterID returns the cluster's id; "" before the cluster was founded.
func (m *Image) ClusterID() string { return m.clusterID }

// Topic returns the topic of that name, or nil.
func (m *Image) Topic(name string) *Topic {
	t, _ := btreeOf(m.byName).Get(&Topic{Name: name})
	return t
}

// TopicByID returns the topic of that id, or nil.
func (m *Image) TopicByID(id wire.TopicID) *Topic {
	t, _ := btreeOf(m.byID).Get(&Topic{ID: id})
	return t
}

// Topics calls f for every topic, sorted by name, until f returns false.
func (m *Image) Topics(f func(*Topic) bool) { btreeOf(m.byName).Ascend(f) }

// TopicsFrom calls f for every topic whose name is not less than the given one, sorted by name,
// until f returns false.
func (m *Image) TopicsFrom(name string, f func(*Topic) bool) {
	btreeOf(m.byName).AscendGreaterOrEqual(&Topic{Name: name}, f)
}

// TopicCount returns the number of topics.
func (m *Image) TopicCount() int { return btreeOf(m.byName).Len() }

// PartitionCount returns the number of partitions of all topics.
func (m *Image) PartitionCount() int { return m.partitions }

// Broker returns a registered broker, or nil.
func (m *Image) Broker(id wire.BrokerID) *BrokerInfo {
	b, _ := btreeOf(m.brokers).Get(&BrokerInfo{RegisterBroker: RegisterBroker{Broker: id}})
	return b
}

// Brokers calls f for every registered broker, sorted by id, until f returns false.
func (m *Image) Brokers(f func(*BrokerInfo) bool) { btreeOf(m.brokers).Ascend(f) }

// RemovedBrokerDirectory returns the record of a metadata directory whose broker an operator
// removed from the cluster; nil if there is none.
func (m *Image) RemovedBrokerDirectory(id wire.UUID) *RemovedBrokerDirectory {
	d, _ := btreeOf(m.removed).Get(&RemovedBrokerDirectory{Directory: id})
	return d
}

// WasRemoved reports whether an operator has removed a broker with this id from the cluster.
func (m *Image) WasRemoved(id wire.BrokerID) (found bool) {
	btreeOf(m.removed).Ascend(func(d *RemovedBrokerDirectory) bool { found = d.Broker == id; return !found })
	return found
}

// Unfenced returns the brokers that are not fenced, sorted by id. Unlike Live, it includes brokers
// that are shutting down.
func (m *Image) Unfenced() []*BrokerInfo {
	return m.filterBrokers(func(b *BrokerInfo) bool { return !b.Fenced })
}

// Live returns the brokers that may become leaders or get replicas, sorted by id.
func (m *Image) Live() []*BrokerInfo { return m.filterBrokers((*BrokerInfo).Live) }

func (m *Image) filterBrokers(keep func(*BrokerInfo) bool) []*BrokerInfo {
	var out []*BrokerInfo
	btreeOf(m.brokers).Ascend(func(b *BrokerInfo) bool {
		if keep(b) {
			out = append(out, b)
		}
		return true
	})
	return out
}

// Config returns the settings of a resource; nil if none was set. The caller must not write to the
// map.
func (m *Image) Config(r Resource) map[string]string {
	if c, ok := btreeOf(m.configs).Get(&resourceConfig{resource: r}); ok {
		return c.values
	}
	return nil
}

// ConfigResources returns the names of all resources of a type that have at least one setting,
// sorted.
func (m *Image) ConfigResources(t ResourceType) []string {
	var out []string
	btreeOf(m.configs).AscendGreaterOrEqual(&resourceConfig{resource: Resource{Type: t}}, func(c *resourceConfig) bool {
		if c.resource.Type != t {
			return false
		}
		out = append(out, c.resource.Name)
		return true
	})
	return out
}

// Features returns the finalised features. The map must not be written.
func (m *Image) Features() map[string]int16 { return m.features }

// NextProducerID returns the lowest producer id that was not assigned to a broker yet.
func (m *Image) NextProducerID() wire.ProducerID { return m.nextProducerID }

// NextBrokerID returns the lowest id that is higher than the ids of all brokers that were ever
// registered. It is at least 1.
func (m *Image) NextBrokerID() wire.BrokerID { return max(m.nextBrokerID, 1) }

// BrokerByDirectory returns the broker whose metadata directory has this id, or nil.
func (m *Image) BrokerByDirectory(directory wire.UUID) *BrokerInfo {
	var found *BrokerInfo
	btreeOf(m.brokers).Ascend(func(b *BrokerInfo) bool {
		if b.Directory == directory {
			found = b
		}
		return found == nil
	})
	return found
}

// Records returns the records that create this image from an empty one, except for its brokers. A
// broker cannot be created in this way: its epoch is the index of the command that registered it,
// so another registration would change the epoch. Equal images return equal records, in the same
// order.
func (m *Image) Records() []Record {
	out := []Record{&Cluster{ID: m.clusterID}}
	names := make([]string, 0, len(m.features))
	for name := range m.features {
		names = append(names, name)
	}
	sort.Strings(names)
	for _, name := range names {
		out = append(out, featureRecord(m, name))
	}
	btreeOf(m.byName).Ascend(func(t *Topic) bool {
		out = append(out, t.record())
		for i := range t.Partitions {
			out = append(out, partitionRecord(t, i))
		}
		return true
	})
	btreeOf(m.configs).Ascend(func(c *resourceConfig) bool {
		keys := make([]string, 0, len(c.values))
		for k := range c.values {
			keys = append(keys, k)
		}
		sort.Strings(keys)
		for _, k := range keys {
			v := c.values[k]
			out = append(out, &ConfigRecord{Resource: c.resource, Name: k, Value: &v})
		}
		return true
	})
	btreeOf(m.removed).Ascend(func(d *RemovedBrokerDirectory) bool { out = append(out, d); return true })
	out = append(out, m.accessRecords()...)
	return append(out, producerIDs(m), &BrokerIDs{Next: m.nextBrokerID})
}

// partitionRecord returns the record that creates the i-th partition of a topic in its present
// state.
func partitionRecord(t *Topic, i int) *PartitionRecord {
	p := &t.Partitions[i]
	return &PartitionRecord{
		Topic: t.ID, Partition: wire.Partition(i), Replicas: p.Replicas, ISR: p.ISR,
		Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Epoch: p.Epoch,
		Adding: p.Adding, Removing: p.Removing, ELR: p.ELR, LastKnownELR: p.LastKnownELR, Unsynced: p.Unsynced, LossEpoch: p.LossEpoch, AwaitsTier: p.AwaitsTier,
		Transfer: p.Transfer,
	}
}

// producerIDs returns the record that sets the next producer id to that of m. The record names no
// broker, since the state does not keep which broker got which ids.
func producerIDs(m *Image) *ProducerIDs {
	return &ProducerIDs{Broker: wire.NoBroker, Epoch: -1, Next: m.nextProducerID}
}
