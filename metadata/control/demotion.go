package control

import (
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/wire"
)

// DemotionReason is why a broker that works is set aside: it leads only what no other broker can lead. The
// value is the name of a note about the broker.
type DemotionReason string

// ClockFarOff says that the broker's clock differs from the time that most nodes agree on.
var ClockFarOff = DemotionReason(annotation.AsideForClock.Key)

// IsAside reports whether a broker is set aside for a reason.
func IsAside(m *metadata.Image, id wire.BrokerID, reason DemotionReason) bool {
	_, ok := m.Config(brokerNotes(id))[string(reason)]
	return ok
}

// SetAside plans the note that sets a broker aside, or its removal. With the note, the broker gives up
// each leadership that another member of the ISR can have. They return with the preferred elections.
func SetAside(m *metadata.Image, id wire.BrokerID, reason DemotionReason, isAside bool) []metadata.Record {
	if !isAside {
		return removeNote(m, id, string(reason))
	}
	if m.Broker(id) == nil || IsAside(m, id, reason) {
		return nil
	}
	return noteAndHandOver(m, id, string(reason), "true")
}

// noteAndHandOver plans a note that demotes a broker, and the elections that follow from it.
func noteAndHandOver(m *metadata.Image, id wire.BrokerID, key, value string) []metadata.Record {
	note := &metadata.ConfigRecord{Resource: brokerNotes(id), Name: key, Value: &value}
	elections := newElectionRules(m.With(note)).planChanges(func(_ *metadata.Topic, _ wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		return unchanged(p), p.Leader == id
	})
	return append([]metadata.Record{note}, elections...)
}
