package metadata

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
)

// HistoryID identifies a history of the metadata, which is an unbroken sequence of commands. The
// first history of a cluster has the zero HistoryID. When the quorum is lost for good, an operator
// re-creates it from one node's copy of the metadata. This begins another history, with the next
// generation and a random id. If an operator does this on two nodes, both histories have the same
// generation, but different ids. In messages to operators, a HistoryID is called a recovery.
type HistoryID struct {
	Generation int32
	ID         wire.UUID
}

// String returns the id in the form that ParseHistoryID reads; "" for the zero value.
func (r HistoryID) String() string {
	if r == (HistoryID{}) {
		return ""
	}
	return fmt.Sprintf("%d-%s", r.Generation, r.ID)
}

// ParseHistoryID is the inverse of [HistoryID.String].
func ParseHistoryID(s string) (HistoryID, error) {
	if s == "" {
		return HistoryID{}, nil
	}
	number, id, _ := strings.Cut(s, "-")
	generation, err := strconv.ParseInt(number, 10, 32)
	if err != nil || generation < 1 {
		return HistoryID{}, fmt.Errorf("recovery %q: want a number from 1 on, '-' and an id", s)
	}
	u, err := wire.ParseUUID(id)
	if err != nil {
		return HistoryID{}, fmt.Errorf("recovery %q: %w", s, err)
	}
	return HistoryID{int32(generation), u}, nil
}

// A new history begins with higher indexes, terms, epochs and producer ids than the lost history
// can have reached. So nothing of the lost history can look newer than what the new one assigns.
// The index and the term become the next multiple of their step. The other numbers rise by their
// step.
const (
	historyIndexStep      = 1 << 32
	historyTermStep       = 1 << 20 // Kafka's controller epoch is an int32: there is room for two thousand recoveries
	historyEpochStep      = 1 << 16 // for leader epochs and partition epochs
	historyProducerIDStep = 1 << 40
)

// BeginHistory turns this state into the first state of a new history with the given id. It returns
// the first term of the new history. The second parameter is the highest known term of the lost
// history.
//
// The lost quorum may have committed commands that this state lacks. So this state may be outdated
// about which brokers are unfenced, which replicas lead, and which replicas are in sync.
// BeginHistory resets all three: all brokers become fenced, and no partition keeps its leader or
// its ISR. All replicas of a partition are put into [PartitionInfo.LastKnownELR], since any of them
// may be the most complete one. Mirrors raise leader epochs by more than any step. So the election
// of the next leader raises the epoch again if a log has a higher one.
func (s *State) BeginHistory(id HistoryID, highestTerm wire.Term) wire.Term {
	m := &s.image
	if m.Level() >= levelOfLineage {
		s.beginBranch(id.ID, m.index) // before the index rises past those of the lost commands
	}
	m.historyID = id
	m.index = (m.index/historyIndexStep + 1) * historyIndexStep
	m.term = (max(highestTerm, m.term)/historyTermStep + 1) * historyTermStep
	s.pending, s.appliedRecords = pendingChange{}, nil
	for _, b := range m.filterBrokers(func(*BrokerInfo) bool { return true }) {
		updated := *b
		updated.Fenced, updated.ShuttingDown = true, false
		btreeOf(m.brokers).ReplaceOrInsert(&updated)
	}
	var topics []*Topic
	m.Topics(func(t *Topic) bool {
		topics = append(topics, t)
		return true
	})
	for _, t := range topics {
		updated := *t
		updated.Partitions = append([]PartitionInfo(nil), t.Partitions...)
		for i := range updated.Partitions {
			p := &updated.Partitions[i]
			p.Leader, p.ISR, p.ELR, p.LastKnownELR = wire.NoBroker, nil, nil, p.Replicas
			p.Transfer = LeaderTransfer{}
			p.LeaderEpoch += historyEpochStep
			if m.Config(Resource{ResourceMirroredTopic, t.Name}) != nil && p.LeaderEpoch.IsMirrored() {
				// The lost history may have made the partition writable, which moves its epoch to the next range.
				p.LeaderEpoch = max(p.LeaderEpoch, p.LeaderEpoch.NextRange(true))
			}
			p.Epoch += historyEpochStep
		}
		s.putTopic(&updated)
	}
	clear(s.copiedTopics)
	m.nextProducerID += historyProducerIDStep
	m.hash = s.Snapshot().computeHash()
	return m.term
}

// HistoryID returns the id of the history that the image belongs to.
func (m *Image) HistoryID() HistoryID { return m.historyID }

// history returns the hash of a history's id; the zero Hash for the first history of a cluster.
func (x *hasher) history(r HistoryID) Hash {
	if r == (HistoryID{}) {
		return Hash{}
	}
	x.b = wire.AppendUUID(wire.AppendInt32(append(x.b[:0], kindHistory), r.Generation), r.ID)
	return x.sum()
}
