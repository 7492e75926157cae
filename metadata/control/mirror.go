package control

import (
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// The keys of the note about a mirrored topic that say whether clients may write to it. Package
// cluster/mirror writes the notes, and metadata/FORMAT.md has all keys.
const (
	MirrorKey         = "mirror" // the mirror's name
	MirrorTopicIDKey  = "id"     // the note does not hold for another topic with the same name
	MirrorWritableKey = "writable"
)

// MirrorDefinitionKey is the key of a mirror's definition, which has no secret.
const MirrorDefinitionKey = "definition"

// MirrorNote returns the note about a topic that a mirror has created, or nil. The caller must not write to it.
func MirrorNote(m *metadata.Image, topic string) map[string]string {
	note := m.Config(metadata.Resource{Type: metadata.ResourceMirroredTopic, Name: topic})
	if note == nil {
		return nil
	}
	if t := m.Topic(topic); t == nil || t.ID.String() != note[MirrorTopicIDKey] {
		return nil
	}
	return note
}

// MirrorOf returns the name of the mirror that alone writes to a topic, or "".
func MirrorOf(m *metadata.Image, topic string) string {
	if note := MirrorNote(m, topic); note[MirrorWritableKey] == "" {
		return note[MirrorKey]
	}
	return ""
}

// RefuseMirrored returns the refusal of a change that only a mirror may make to a topic.
func RefuseMirrored(mirror string) *Refusal {
	return refuse(wire.ErrPolicyViolation, "The topic is a read-only copy that mirror %s keeps. Use its source, or end the mirroring with 'kraftgo mirror cutover'.", mirror)
}

// RaiseLeaderEpoch plans that a partition gets a higher leader epoch, and stays as it is otherwise.
func RaiseLeaderEpoch(t *metadata.Topic, i wire.Partition, to wire.LeaderEpoch) metadata.Record {
	p := &t.Partitions[i]
	return &metadata.PartitionChange{
		Topic: t.ID, Partition: i, ISR: p.ISR, Leader: p.Leader, BumpLeaderEpoch: true, LeastLeaderEpoch: to,
		Adding: p.Adding, Removing: p.Removing, ELR: p.ELR, LastKnownELR: p.LastKnownELR, Unsynced: p.Unsynced,
	}
}
