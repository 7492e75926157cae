package control

import (
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// FullDirectories says which replicas of a broker are in full log directories. The metadata does not
// have the directories of replicas, so it lists these replicas for as long as that lasts.
type FullDirectories struct {
	All Fullness `json:"All"` // each replica of the broker is at least so full
	// Topics has the replicas that are fuller, by topic id, with a letter for each partition. So a
	// reader finds its partition without parsing.
	Topics map[string][]byte `json:"Topics"`
}

// The letters of a partition. Any other one, or none, counts like unlistedLetter.
const (
	unlistedLetter  = '.'
	fullLetter      = 'f'
	exhaustedLetter = 'x'
)

// Add lists a replica that is Full or Exhausted.
func (d *FullDirectories) Add(id wire.TopicIDPartition, is Fullness) {
	topic := id.Topic.String()
	letters := d.Topics[topic]
	for len(letters) <= int(id.Partition) {
		letters = append(letters, unlistedLetter)
	}
	letters[id.Partition] = fullLetter
	if is == Exhausted {
		letters[id.Partition] = exhaustedLetter
	}
	if d.Topics == nil {
		d.Topics = map[string][]byte{}
	}
	d.Topics[topic] = letters
}

// replicaNotes is a resource of its own for each topic, since a change copies all notes of a resource.
func replicaNotes(id wire.BrokerID, topicID string) metadata.Resource {
	r := brokerNotes(id)
	r.Name += "/" + topicID
	return r
}

// withDirectory adds the fullness of one replica's log directory to set, the conditions of its broker.
func withDirectory(m *metadata.Image, set condition.Set, id wire.BrokerID, topic wire.TopicID, i wire.Partition) condition.Set {
	if !set.Has(condition.DirectoryFull) {
		return set
	}
	letters := m.Config(replicaNotes(id, topic.String()))[annotation.FullReplicas.Key]
	switch {
	case int(i) >= len(letters):
	case letters[i] == fullLetter:
		set |= condition.DiskFull
	case letters[i] == exhaustedLetter:
		set |= condition.DiskExhausted
	}
	return set
}

// noteFullness plans that the notes about a broker say what d does.
func noteFullness(m *metadata.Image, id wire.BrokerID, d FullDirectories) (records []metadata.Record) {
	set := func(r metadata.Resource, kind *annotation.Kind, value string) {
		if m.Config(r)[kind.Key] == value {
			return
		}
		record := &metadata.ConfigRecord{Resource: r, Name: kind.Key}
		if value != "" {
			record.Value = &value
		}
		records = append(records, record)
	}
	set(brokerNotes(id), annotation.AsideForRoom, string(d.All))
	isListed := ""
	for _, topic := range slices.Sorted(maps.Keys(d.Topics)) {
		isListed = "true"
		set(replicaNotes(id, topic), annotation.FullReplicas, string(d.Topics[topic]))
	}
	if m.Config(brokerNotes(id))[annotation.FullDirectory.Key] != "" {
		prefix := replicaNotes(id, "").Name
		for _, name := range m.ConfigResources(metadata.ResourceBrokerNotes) {
			if topic, isOwn := strings.CutPrefix(name, prefix); isOwn && d.Topics[topic] == nil {
				set(replicaNotes(id, topic), annotation.FullReplicas, "")
			}
		}
	}
	set(brokerNotes(id), annotation.FullDirectory, isListed)
	return records
}
