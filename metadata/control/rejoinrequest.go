package control

import (
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// A slow broker is out of the ISRs that can spare it, so the shutdown of another member would leave
// them too small until it has rejoined. That shutdown therefore begins with a recall: a note, by which
// the leaders do not count on the stopping broker, and so take the slow one back while both run.

// maxRecallDelayMs is the longest delay of a slow broker with which a recall ends in time. A recall
// takes a few syncs and calls, and has four seconds by default.
const maxRecallDelayMs = 500

// CanBeRecalled reports whether a slow broker could rejoin its ISRs during the shutdown of another.
func (v Latencies) CanBeRecalled() bool {
	return v.HasCaughtUp && max(v.Process.Repeated, v.Disk.Repeated, v.Link.Repeated) <= maxRecallDelayMs
}

// isRecalling reports whether the present process of a broker has begun a recall.
func isRecalling(m *metadata.Image, b *metadata.BrokerInfo) bool {
	if b == nil || b.Fenced {
		return false
	}
	epoch, ok := m.Config(brokerNotes(b.Broker))[annotation.Recall.Key]
	return ok && epoch == fmt.Sprint(b.Epoch)
}

// BeginRecall plans the recall for a broker that is about to shut down, if another one is slow.
func BeginRecall(m *metadata.Image, b *metadata.BrokerInfo) []metadata.Record {
	isSlow := func(other *metadata.BrokerInfo) bool {
		return other.Broker != b.Broker && IsAside(m, other.Broker, FarSlower)
	}
	if isRecalling(m, b) || !slices.ContainsFunc(m.Live(), isSlow) {
		return nil
	}
	return []metadata.Record{&metadata.ConfigRecord{Resource: brokerNotes(b.Broker), Name: annotation.Recall.Key, Value: new(fmt.Sprint(b.Epoch))}}
}

// AwaitsRecall reports whether an ISR would be too small without a broker, and a slow replica has yet to join it.
func AwaitsRecall(m *metadata.Image, b *metadata.BrokerInfo) (awaits bool) {
	if !isRecalling(m, b) {
		return false
	}
	e := newElectionRules(m)
	m.Topics(func(t *metadata.Topic) bool {
		for i := range wire.Partition(len(t.Partitions)) {
			p := &t.Partitions[i]
			if !slices.Contains(p.ISR, b.Broker) || e.hasEnoughInSync(t.Name, p, without(p.ISR, []wire.BrokerID{b.Broker})) {
				continue
			}
			isOnlySlow := func(id wire.BrokerID) bool {
				return ReplicaConditions(m, t, i, id).Against(condition.InSync) == condition.Slow
			}
			if slices.ContainsFunc(without(p.Replicas, p.ISR), isOnlySlow) {
				awaits = true
				return false
			}
		}
		return true
	})
	return awaits
}
