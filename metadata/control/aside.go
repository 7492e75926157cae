package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/notebook"
	"github.com/kraftgo/kraftgo/wire"
)

// AsideReason is why a broker that works is set aside: it leads only what no other broker can lead. The
// value is the name of a note about the broker.
type AsideReason string

// ClockFarOff says that the broker's clock differs from the time that most nodes agree on.
var ClockFarOff = AsideReason(notebook.AsideForClock.Key)

// IsAside reports whether a broker is set aside for a reason.
func IsAside(m *metadata.Image, id wire.BrokerID, reason AsideReason) bool {
	_, ok := m.Config(brokerNotes(id))[string(reason)]
	return ok
}

// SetAside plans the note that sets a broker aside, or its removal. With the note, the broker gives up
// each leadership that another member of the ISR can have. They return with the preferred elections.
func SetAside(m *metadata.Image, id wire.BrokerID, reason AsideReason, isAside bool) []metadata.Record {
	if !isAside {
		return removeNote(m, id, string(reason))
	}
	if m.Level() < metadata.LevelOfAgreedTime || m.Broker(id) == nil || IsAside(m, id, reason) {
		return nil
	}
	return noteAndHandOver(m, id, string(reason), "true")
}

// noteAndHandOver plans a note that gives a broker a handicap, and the elections that follow from it.
func noteAndHandOver(m *metadata.Image, id wire.BrokerID, key, value string) []metadata.Record {
	note := &metadata.ConfigRecord{Resource: brokerNotes(id), Name: key, Value: &value}
	elections := newElectionRules(m.With(note)).planChanges(func(_ *metadata.Topic, _ wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		return unchanged(p), p.Leader == id
	})
	return append([]metadata.Record{note}, elections...)
}

// handicap orders the brokers that may lead a partition. One with the lowest handicap leads.
type handicap int

const (
	noHandicap    handicap = iota
	clockHandicap          // clients do not feel it, since the broker goes by the time of the others
	slowHandicap
	fullHandicap
	exhaustedHandicap
	unreachedHandicap // the worst, since followers may not be able to fetch from the broker
)

func handicapOf(m *metadata.Image, b *metadata.BrokerInfo) handicap {
	switch {
	case IsUnreached(m, b):
		return unreachedHandicap
	case fullnessOf(m, b.Broker) == Exhausted:
		return exhaustedHandicap
	case IsAside(m, b.Broker, DiskFull):
		return fullHandicap
	case IsAside(m, b.Broker, FarSlower):
		return slowHandicap
	case IsAside(m, b.Broker, ClockFarOff):
		return clockHandicap
	}
	return noHandicap
}

// fittest returns the first of the listed brokers with the lowest handicap, or NoBroker if there is none.
func (e *electionRules) fittest(list []wire.BrokerID) wire.BrokerID {
	if len(list) == 0 {
		return wire.NoBroker
	}
	return slices.MinFunc(list, func(a, b wire.BrokerID) int { return int(e.handicaps[a] - e.handicaps[b]) })
}

// isFit reports whether a broker has no handicap.
func (e *electionRules) isFit(id wire.BrokerID) bool { return e.handicaps[id] == noHandicap }
