package control

import (
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// reservedNames has the id of each topic that is being restored from the backup, by its name. No other topic gets such a name.
var reservedNames = metadata.Resource{Type: metadata.ResourceBackup, Name: annotation.ReservedName.Resource}

// ReservedID returns the id that the topic with a name gets when its restore ends; zero: none is being restored.
func ReservedID(m *metadata.Image, name string) (wire.TopicID, error) {
	return annotation.ReservedName.ReadAt(m, annotation.Place{Resource: reservedNames.Name, Key: name})
}

// IsReserved reports whether a name is that of a topic which is being restored.
func IsReserved(m *metadata.Image, name string) bool {
	_, ok := m.Config(reservedNames)[name]
	return ok
}

// LacksReservedIDs reports whether [ReservedIDs] leaves out an id that cannot be read. Any unknown
// topic may then be one that is being restored.
func LacksReservedIDs(m *metadata.Image) bool { return annotation.ReservedName.Unreadable(m) != nil }

// ReservedIDs returns the ids of the topics that are being restored.
func ReservedIDs(m *metadata.Image) (ids []wire.TopicID) {
	for name := range m.Config(reservedNames) {
		if id, err := ReservedID(m, name); err == nil {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b wire.TopicID) int { return slices.Compare(a[:], b[:]) })
	return ids
}

// Reserve plans that only the topic with an id can get a name. The zero id frees the name.
func Reserve(name string, id wire.TopicID) metadata.Record {
	if id.IsZero() {
		return &metadata.ConfigRecord{Resource: reservedNames, Name: name}
	}
	return &metadata.ConfigRecord{Resource: reservedNames, Name: name, Value: new(id.String())}
}

// RestoredTopic is a topic that comes from the backup. Its replicas are filled before it exists.
type RestoredTopic struct {
	Name        string            `json:"name"`
	ID          wire.TopicID      `json:"id"`
	Settings    map[string]string `json:"settings,omitempty"`
	Replicas    int16             `json:"replicas"` // that each partition should have
	Assignment  [][]wire.BrokerID `json:"assignment,omitempty"`
	LeaderEpoch wire.LeaderEpoch  `json:"epoch"` // the first one of all partitions
}

// IsTiered reports whether the topic will be tiered.
func (t *RestoredTopic) IsTiered() bool { return isTrue(t.Settings[config.RemoteStorageEnable]) }

// PlaceRestoredTopic checks the name and the settings of a topic, and sets its assignment. It prefers live brokers.
func PlaceRestoredTopic(m *metadata.Image, s Settings, t *RestoredTopic, partitions int, seed uint64) *Refusal {
	brokers := brokersFor(m, condition.NewReplicas, condition.LastResort)
	q := NewTopic{Name: t.Name, ID: t.ID, Partitions: int32(partitions), Replicas: t.Replicas, Seed: seed, AllowFewerReplicas: true}
	for name, value := range t.Settings {
		if name != metadata.TieredByDefaultKey {
			q.Configs = append(q.Configs, Setting{name, &value})
		}
	}
	records, refusal := createTopic(m, TopicRules{MaxPartitions: partitions, Settings: s}, q, brokers, newCollisions(m), &TopicResult{})
	t.Assignment = nil
	for _, r := range records {
		if p, ok := r.(*metadata.PartitionRecord); ok {
			t.Assignment = append(t.Assignment, p.Replicas)
		}
	}
	return refusal
}

// CreateRestoredTopic plans that a topic exists. The replicas on the live brokers for which isFilled is true are in sync.
// The others begin empty. It returns no records if a partition would have no replica in sync.
func CreateRestoredTopic(m *metadata.Image, t *RestoredTopic, isFilled func(*metadata.BrokerInfo) bool) ([]metadata.Record, *Refusal) {
	if refusal := newCollisions(m).check(t.Name); refusal != nil {
		return nil, refusal
	}
	topic := &metadata.TopicRecord{Name: t.Name, ID: t.ID}
	records := []metadata.Record{Reserve(t.Name, wire.TopicID{}), topic}
	for i, replicas := range t.Assignment {
		replicas = filter(replicas, func(id wire.BrokerID) bool { return m.Broker(id) != nil })
		inSync := filter(replicas, func(id wire.BrokerID) bool { return m.Broker(id).Live() && isFilled(m.Broker(id)) })
		if len(inSync) == 0 {
			return nil, nil
		}
		if len(replicas) < int(t.Replicas) {
			topic.TargetReplicas = t.Replicas
		}
		records = append(records, &metadata.PartitionRecord{Topic: t.ID, Partition: wire.Partition(i), Replicas: replicas, ISR: inSync, Leader: inSync[0], LeaderEpoch: t.LeaderEpoch})
	}
	for _, name := range slices.Sorted(maps.Keys(t.Settings)) {
		records = append(records, &metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: t.Name}, Name: name, Value: new(t.Settings[name])})
	}
	return records, nil
}
