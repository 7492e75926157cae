package control

import (
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/wire"
)

// The keys of the note about a mirrored topic that say whether clients may write to it. Package
// cluster/mirror writes the notes, and metadata/FORMAT.md has all keys.
var (
	MirrorKey         = annotation.MirroredBy.Key // the mirror's name
	MirrorTopicIDKey  = annotation.MirroredID.Key // the note does not hold for another topic with the same name
	MirrorWritableKey = annotation.Writable.Key
)

// MirrorDefinitionKey is the key of a mirror's definition, which has no secret.
var MirrorDefinitionKey = annotation.MirrorDefinition.Key

// MirrorNote returns the note about a topic that a mirror has created, or nil. The caller must not write to it.
func MirrorNote(m *metadata.Image, topic string) map[string]string {
	note := m.Config(metadata.Resource{Type: metadata.ResourceMirroredTopic, Name: topic})
	if note == nil {
		return nil
	}
	t := m.Topic(topic)
	if t == nil {
		return nil
	}
	if t.ID.String() != note[MirrorTopicIDKey] {
		// An unreadable id may be that of this topic, which must not become writable.
		if _, err := annotation.MirroredID.Read(m, topic); err == nil {
			return nil
		}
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
	c := restate(t, i)
	c.BumpLeaderEpoch, c.LeastLeaderEpoch = true, to
	return c
}

// lostEpochsPerRange is more than the leader epochs that a lost history can have used in a range
// without leaving one of them in a log.
const lostEpochsPerRange = 1 << 16

// epochAboveLogs returns the least leader epoch for a partition's next leader, or 0 if the next
// epoch is high enough.
//
// A recovery of the quorum may have lost changes by which mirrors moved the epoch to other ranges.
// Only the logs know how far it went, and they refuse records with a lower epoch.
func (e *electionRules) epochAboveLogs(t *metadata.Topic, i wire.Partition, s SurveyResults) wire.LeaderEpoch {
	p := &t.Partitions[i]
	highest := p.LeaderEpoch
	for _, id := range filter(p.Replicas, e.live) {
		state := s[SurveyKey{wire.TopicIDPartition{Topic: t.ID, Partition: i}, id, e.m.Broker(id).Epoch}]
		highest = max(highest, state.LastEpoch)
		for _, start := range state.EpochStarts {
			highest = max(highest, start.Epoch)
		}
	}
	next := highest.NextRange(MirrorOf(e.m, t.Name) != "")
	if highest == p.LeaderEpoch || next < 0 || e.m.HistoryID() == (metadata.HistoryID{}) {
		return 0
	}
	return next + lostEpochsPerRange
}
