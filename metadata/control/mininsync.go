package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// MinInSyncSetting is the name of the setting, both for topics and for brokers.
const MinInSyncSetting = "min.insync.replicas"

// unsetMinInSync stands for the value of min.insync.replicas where no operator has set one.
const unsetMinInSync = 0

// minInSync returns how many members the ISR of a partition needs for its high watermark to move.
// Leaders and the controller both use it: a replica outside the ISR stays eligible only because the
// leader acknowledges nothing below this number.
func minInSync(m *metadata.Image, setting int, replicas, adding []wire.BrokerID) int {
	// A replica that is being added has no records at first. If it counted, a partition with one
	// replica would refuse records during its whole move.
	if len(adding) > 0 {
		replicas = without(replicas, adding)
	}
	if setting == unsetMinInSync {
		return defaultMinInSync(m, replicas)
	}
	return max(1, min(setting, len(replicas)))
}

// defaultMinInSync returns 2 where that survives the loss of a broker, in a cluster that was founded
// with this default. Brokers that were removed never return, so their replicas do not count.
func defaultMinInSync(m *metadata.Image, replicas []wire.BrokerID) int {
	if _, ok := Founded(m, metadata.TwoInSyncKey); !ok {
		return 1
	}
	registered := 0
	for _, id := range replicas {
		if m.Broker(id) != nil {
			registered++
		}
	}
	if registered >= 3 {
		return 2
	}
	return 1
}

// defaultMinInSyncOfTopic returns the default that clients see in a topic's settings: the lowest
// one of its partitions.
func defaultMinInSyncOfTopic(m *metadata.Image, topic string) int {
	t := m.Topic(topic)
	needsOne := func(p metadata.PartitionInfo) bool { return minInSync(m, unsetMinInSync, p.Replicas, p.Adding) == 1 }
	if t == nil || slices.ContainsFunc(t.Partitions, needsOne) {
		return 1
	}
	return 2
}

// storedMinInSync returns the value of the first of the resources that has one, or else otherwise.
func storedMinInSync(m *metadata.Image, otherwise int, resources ...metadata.Resource) int {
	for _, r := range resources {
		if v, ok := m.Config(r)[MinInSyncSetting]; ok {
			return int(mustInt(config.Lookup(config.Broker, MinInSyncSetting).Canonical(v)))
		}
	}
	return otherwise
}

// StaticMinInSync returns the min.insync.replicas with which the broker was started; 0: none.
func (s Settings) StaticMinInSync() int {
	if _, ok := s.Static[MinInSyncSetting]; !ok {
		return unsetMinInSync
	}
	return int(s.StaticInt(MinInSyncSetting))
}

// MinInSync returns how many members the ISR of a partition needs while this broker leads it.
func (s Settings) MinInSync(m *metadata.Image, topic string, p *metadata.PartitionInfo) int {
	ofTopic := metadata.Resource{Type: metadata.ResourceTopic, Name: topic}
	setting := storedMinInSync(m, s.StaticMinInSync(), ofTopic, ownResource(s.Broker), allBrokers)
	return minInSync(m, setting, p.Replicas, p.Adding)
}

// minInSyncSettings returns the values of min.insync.replicas that leaders of a topic may use.
func (e *electionRules) minInSyncSettings(topic string) []int {
	own := storedMinInSync(e.m, unsetMinInSync, metadata.Resource{Type: metadata.ResourceTopic, Name: topic})
	if own != unsetMinInSync || len(e.brokerMinInSync) == 0 {
		return []int{own}
	}
	return e.brokerMinInSync
}

// minInSyncOf returns the lowest result of [Settings.MinInSync] that any broker has for a partition
// with these replicas.
func (e *electionRules) minInSyncOf(topic string, replicas, adding []wire.BrokerID) int {
	lowest := len(replicas)
	for _, setting := range e.minInSyncSettings(topic) {
		lowest = min(lowest, minInSync(e.m, setting, replicas, adding))
	}
	return lowest
}

// hasEnoughInSync reports whether a leader can move the high watermark of p with this ISR.
func (e *electionRules) hasEnoughInSync(topic string, p *metadata.PartitionInfo, isr []wire.BrokerID) bool {
	return len(isr) >= e.minInSyncOf(topic, p.Replicas, p.Adding)
}
