package control

import (
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// FarSlower says that the broker is far slower than its peers. Leaders then also leave it out of
// the ISRs that can spare it.
var FarSlower = DemotionReason(annotation.AsideForSlowness.Key)

// OnProbation says that the broker was slow again and again, and has kept up for a while since.
var OnProbation = DemotionReason(annotation.Probation.Key)

// SlowNote is the note of a broker that is set aside for being slow, or is on probation after that.
type SlowNote struct {
	Slowness
	Epoch    wire.BrokerEpoch `json:"epoch"`
	Relapses int              `json:"relapses"`

	// FollowerRelapses counts the last relapses in a row that came during a probation.
	FollowerRelapses int `json:"followerRelapses,omitempty"`
	// KeptUpMs is how much of its wait the broker has served, for the next controller.
	KeptUpMs int64 `json:"keptUpMs,omitempty"`
}

func doubledWait(relapses int) time.Duration {
	return firstProbation << min(max(relapses, 0), maxRelapses)
}

// Probation returns for how long the broker must keep up before it leads again.
func (n SlowNote) Probation() time.Duration { return doubledWait(n.Relapses) }

// RejoinWait returns for how long the broker must keep up before it rejoins the ISRs. A broker that is
// slow only as a leader harms nobody there. One that relapses as a follower delays producers each
// time, so only such relapses double this wait.
func (n SlowNote) RejoinWait() time.Duration {
	return doubledWait(min(n.FollowerRelapses, n.Relapses))
}

func (n SlowNote) keptUp() time.Duration { return time.Duration(n.KeptUpMs) * time.Millisecond }

func (n SlowNote) record(id wire.BrokerID, key string) *metadata.ConfigRecord {
	text, _ := json.Marshal(n) // it has only numbers and text
	return &metadata.ConfigRecord{Resource: brokerNotes(id), Name: key, Value: new(string(text))}
}

// SlowNoteOf returns the note of a broker, and whether it has one.
func SlowNoteOf(m *metadata.Image, id wire.BrokerID) (n SlowNote, isAside bool) {
	// An unreadable note names no cause, and keeps its broker aside.
	n, _ = slowNotes.Read(m, brokerNotes(id).Name)
	return n, IsAside(m, id, FarSlower)
}

// ProbationOf is [SlowNoteOf] for a broker that may be in the ISRs again, and still waits to lead.
func ProbationOf(m *metadata.Image, id wire.BrokerID) (n SlowNote, isOnProbation bool) {
	n, _ = probationNotes.Read(m, brokerNotes(id).Name)
	return n, IsAside(m, id, OnProbation)
}

// SetAsideSlow plans the note for a slow broker, and the elections that follow from it.
func SetAsideSlow(m *metadata.Image, s SlowBroker) []metadata.Record {
	b := m.Broker(s.Broker)
	if b == nil || !b.Live() || IsAside(m, s.Broker, FarSlower) {
		return nil
	}
	note := SlowNote{Slowness: s.Slowness, Epoch: b.Epoch, Relapses: returnsOf(m, s.Broker)}
	if last, isOnProbation := ProbationOf(m, s.Broker); isOnProbation {
		note.FollowerRelapses = last.FollowerRelapses + 1
	}
	r := note.record(s.Broker, string(FarSlower))
	return append(removeNote(m, s.Broker, string(OnProbation)), noteAndHandOver(m, s.Broker, r.Name, *r.Value)...)
}

// ReturnSlow plans that a slow broker is not set aside any more. A note counts its returns, since the
// next relapse may well come with another controller.
func ReturnSlow(m *metadata.Image, id wire.BrokerID) []metadata.Record {
	records := removeNote(m, id, string(FarSlower))
	if len(records) == 0 {
		return removeNote(m, id, string(OnProbation))
	}
	count := strconv.Itoa(returnsOf(m, id) + 1)
	return append(records, &metadata.ConfigRecord{Resource: brokerNotes(id), Name: annotation.Returns.Key, Value: &count})
}

// BeginProbation plans that a slow broker may rejoin the ISRs, and still leads only as a last resort.
func BeginProbation(m *metadata.Image, id wire.BrokerID) []metadata.Record {
	note, isAside := SlowNoteOf(m, id)
	if !isAside || isUnreadable(m, id, string(FarSlower)) {
		return nil
	}
	return append(ReturnSlow(m, id), note.record(id, string(OnProbation)))
}

// NoteKeptUp plans that the note of a slow broker, or of its probation, says for how long it has kept up.
func NoteKeptUp(m *metadata.Image, id wire.BrokerID, keptUp time.Duration) []metadata.Record {
	note, key := demotionOf(m, id)
	if key == "" || isUnreadable(m, id, string(key)) {
		return nil
	}
	note.KeptUpMs = keptUp.Milliseconds()
	return []metadata.Record{note.record(id, string(key))}
}

// demotionOf returns a broker's note with the reason [FarSlower] or [OnProbation], or the reason "".
func demotionOf(m *metadata.Image, id wire.BrokerID) (SlowNote, DemotionReason) {
	if note, ok := SlowNoteOf(m, id); ok {
		return note, FarSlower
	}
	if note, ok := ProbationOf(m, id); ok {
		return note, OnProbation
	}
	return SlowNote{}, ""
}

// ForgetReturns plans that a broker's next slowness is no relapse.
func ForgetReturns(m *metadata.Image, id wire.BrokerID) []metadata.Record {
	return removeNote(m, id, annotation.Returns.Key)
}

func returnsOf(m *metadata.Image, id wire.BrokerID) int {
	count, _ := strconv.Atoi(m.Config(brokerNotes(id))[annotation.Returns.Key]) // 0 after an error
	return count
}

// SpareReplicas returns the replicas of a partition that its leader may leave out of the ISR.
func SpareReplicas(m *metadata.Image, t *metadata.Topic, i wire.Partition) (spare []wire.BrokerID) {
	p := &t.Partitions[i]
	var full []wire.BrokerID
	for _, id := range p.Replicas {
		// The controller itself takes a broker that is down out of the ISRs.
		set := ReplicaConditions(m, t, i, id) &^ condition.Down
		switch {
		case set.For(condition.InSync) == condition.Yes:
		case set.Has(condition.OutOfSpace):
			full = append(full, id)
		case !isAwaitedByMove(p, id):
			spare = append(spare, id)
		}
	}
	if len(full) > 0 {
		return full // the others take records, so they are better
	}
	if len(spare) == 0 {
		return nil
	}
	return union(spare, filter(p.ISR, func(id wire.BrokerID) bool { return isRecalling(m, m.Broker(id)) }))
}

// isAwaitedByMove reports whether a reassignment needs a replica in the ISR. Moves and rebuilds must
// end, and must not leave one replica in sync.
func isAwaitedByMove(p *metadata.PartitionInfo, id wire.BrokerID) bool {
	if !p.Reassigning() || slices.Contains(p.Removing, id) {
		return false
	}
	remaining := without(p.Replicas, p.Removing)
	willBeInSync := without(intersect(remaining, union(p.ISR, p.Adding)), []wire.BrokerID{id})
	// A reassignment that has nothing left to copy can only be waiting for the replicas that remain.
	isCopied := len(without(intersect(p.Adding, remaining), p.ISR)) == 0
	return slices.Contains(p.Adding, id) || isCopied || len(willBeInSync) < 2
}
