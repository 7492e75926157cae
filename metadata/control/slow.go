package control

import (
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/notebook"
	"github.com/kraftgo/kraftgo/wire"
)

// FarSlower says that the broker is far slower than its peers. Leaders then also leave it out of
// the ISRs that can spare it.
var FarSlower = AsideReason(notebook.AsideForSlowness.Key)

// SlowNote is the note of a broker that is set aside for being slow.
type SlowNote struct {
	Slowness
	Epoch    wire.BrokerEpoch `json:"epoch"`
	Relapses int              `json:"relapses"`
}

// Probation returns for how long the broker must keep up before it returns.
func (n SlowNote) Probation() time.Duration {
	return firstProbation << min(max(n.Relapses, 0), maxRelapses)
}

// SlowNoteOf returns the note of a broker, and whether it has one.
func SlowNoteOf(m *metadata.Image, id wire.BrokerID) (n SlowNote, isAside bool) {
	// An unreadable note names no cause, and keeps its broker aside.
	n, _ = slowNotes.Read(m, brokerNotes(id).Name)
	return n, IsAside(m, id, FarSlower)
}

// SetAsideSlow plans the note for a slow broker, and the elections that follow from it.
func SetAsideSlow(m *metadata.Image, s SlowBroker) []metadata.Record {
	b := m.Broker(s.Broker)
	if m.Level() < metadata.LevelOfVitals || b == nil || !b.Live() || IsAside(m, s.Broker, FarSlower) {
		return nil
	}
	text, _ := json.Marshal(SlowNote{s.Slowness, b.Epoch, returnsOf(m, s.Broker)}) // it has only numbers and text
	return noteAndHandOver(m, s.Broker, string(FarSlower), string(text))
}

// ReturnSlow plans that a slow broker is not set aside any more. A note counts its returns, since the
// next relapse may well come with another controller.
func ReturnSlow(m *metadata.Image, id wire.BrokerID) []metadata.Record {
	records := removeNote(m, id, string(FarSlower))
	if len(records) == 0 {
		return nil
	}
	count := strconv.Itoa(returnsOf(m, id) + 1)
	return append(records, &metadata.ConfigRecord{Resource: brokerNotes(id), Name: notebook.Returns.Key, Value: &count})
}

// ForgetReturns plans that a broker's next slowness is no relapse.
func ForgetReturns(m *metadata.Image, id wire.BrokerID) []metadata.Record {
	return removeNote(m, id, notebook.Returns.Key)
}

func returnsOf(m *metadata.Image, id wire.BrokerID) int {
	count, _ := strconv.Atoi(m.Config(brokerNotes(id))[notebook.Returns.Key]) // 0 after an error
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
