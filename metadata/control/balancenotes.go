package control

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// The balancer keeps two kinds of notes in the metadata, so that the next controller has them too. They
// are settings of resources of the type [metadata.ResourceBalance]:
//
//   - TOPIC-ID has manualKey if replicas of the topic were assigned by hand;
//   - TOPIC-ID:PARTITION has moveKey, with a moveNote as JSON, if the balancer has moved the partition.
var (
	manualKey = annotation.Manual.Key
	moveKey   = annotation.Move.Key
)

// BalanceSetting is the topic setting that says whether the balancer may move the topic.
const BalanceSetting = "balance"

// moveMemory is for how long after its last move a partition does not return to a broker.
const moveMemory = 24 * time.Hour

// moveNote is what the balancer remembers of its moves of a partition.
type moveNote struct {
	At   int64           `json:"at"`   // when the last one began, in seconds since 1970
	To   []wire.BrokerID `json:"to"`   // of the last one
	Seen []wire.BrokerID `json:"seen"` // brokers that it has taken a replica from, or on which a client did not let it put one
	Led  []wire.BrokerID `json:"led"`  // former preferred leaders
}

func topicNotes(id wire.TopicID) metadata.Resource {
	return metadata.Resource{Type: metadata.ResourceBalance, Name: id.String()}
}

func partitionNotes(id wire.TopicID, p wire.Partition) metadata.Resource {
	return metadata.Resource{Type: metadata.ResourceBalance, Name: fmt.Sprintf("%s:%d", id, p)}
}

// isLastMove reports whether the balancer is known to have last moved a partition to these replicas.
func isLastMove(m *metadata.Image, id wire.TopicID, p wire.Partition, replicas []wire.BrokerID) bool {
	n, err := moveNotes.Read(m, partitionNotes(id, p).Name)
	return err == nil && slices.Equal(n.To, replicas)
}

func (n moveNote) record(r metadata.Resource) metadata.Record {
	text, _ := json.Marshal(n) // it has only numbers
	return &metadata.ConfigRecord{Resource: r, Name: moveKey, Value: new(string(text))}
}

// eachNoted calls f for each resource with notes. The partition is -1 for a topic's, and t is nil if
// the topic was deleted.
func eachNoted(m *metadata.Image, f func(r metadata.Resource, t *metadata.Topic, p wire.Partition)) {
	for _, name := range m.ConfigResources(metadata.ResourceBalance) {
		text, number, hasNumber := strings.Cut(name, ":")
		id, _ := wire.ParseUUID(text) // no topic has the zero id
		p, _ := strconv.ParseInt(number, 10, 32)
		if !hasNumber {
			p = -1
		}
		f(metadata.Resource{Type: metadata.ResourceBalance, Name: name}, m.TopicByID(wire.TopicID(id)), wire.Partition(p))
	}
}

// IsBalancing reports whether a partition is being reassigned by the balancer.
func IsBalancing(m *metadata.Image, t *metadata.Topic, i wire.Partition) bool {
	p := &t.Partitions[i]
	return p.Reassigning() && isLastMove(m, t.ID, i, without(p.Replicas, p.Removing))
}

// IsLeftAlone reports whether the balancer must not move a topic.
func IsLeftAlone(m *metadata.Image, t *metadata.Topic) bool {
	switch strings.TrimSpace(m.Config(metadata.Resource{Type: metadata.ResourceTopic, Name: t.Name})[BalanceSetting]) {
	case "always":
		return false
	case "never":
		return true
	}
	return m.Config(topicNotes(t.ID)) != nil
}

// NoteManual plans the note that replicas of a topic are assigned by hand, unless it exists already.
func NoteManual(m *metadata.Image, id wire.TopicID) []metadata.Record {
	if m.Config(topicNotes(id)) != nil {
		return nil
	}
	return []metadata.Record{&metadata.ConfigRecord{Resource: topicNotes(id), Name: manualKey, Value: new("true")}}
}

// NoteReassignments plans the notes for a client's reassignments, which [Reassign] has decided. They
// are not the balancer's. Unless a planner has made them, their topics count as assigned by hand.
func NoteReassignments(m *metadata.Image, list []Reassignment, refusals []*Refusal, arePlanned bool) (records []metadata.Record) {
	isNoted := map[string]bool{}
	for i, q := range list {
		if refusals[i] != nil {
			continue
		}
		t := m.Topic(q.Topic)
		r := partitionNotes(t.ID, q.Partition)
		if n, err := moveNotes.Read(m, r.Name); err == nil && n.To != nil {
			if IsBalancing(m, t, q.Partition) {
				n.Seen = union(n.Seen, t.Partitions[q.Partition].Adding)
			}
			n.To = nil
			records = append(records, n.record(r))
		}
		if !arePlanned && !isNoted[q.Topic] && choosesBrokers(m, &t.Partitions[q.Partition], q.Replicas) {
			isNoted[q.Topic], records = true, append(records, NoteManual(m, t.ID)...)
		}
	}
	return append(records, noteSparedBrokers(m, list, refusals)...)
}

// choosesBrokers reports whether new replicas say where a partition belongs. A cancellation does not,
// nor another number of replicas, nor a move off brokers that are cordoned or down.
func choosesBrokers(m *metadata.Image, p *metadata.PartitionInfo, replicas []wire.BrokerID) bool {
	had := without(p.Replicas, p.Removing)
	left := without(had, replicas)
	if len(left) == 0 {
		return len(replicas) == len(had) && replicas[0] != had[0]
	}
	return len(without(replicas, had)) > 0 && slices.ContainsFunc(left, func(id wire.BrokerID) bool {
		return ConditionsOf(m, m.Broker(id)).For(condition.NewReplicas) == condition.Yes
	})
}

// ForgetBalanceNotes plans the removal of the notes about deleted topics, and about old moves.
func ForgetBalanceNotes(m *metadata.Image, now time.Time) (records []metadata.Record) {
	eachNoted(m, func(r metadata.Resource, t *metadata.Topic, p wire.Partition) {
		n, err := moveNotes.Read(m, r.Name)
		switch {
		case err != nil: // its age is not known
		case p < 0 && t == nil:
			records = append(records, &metadata.ConfigRecord{Resource: r, Name: manualKey})
		case p < 0:
		case t == nil || !IsBalancing(m, t, p) && now.Sub(time.Unix(n.At, 0)) > moveMemory:
			records = append(records, &metadata.ConfigRecord{Resource: r, Name: moveKey})
		}
	})
	return records
}
