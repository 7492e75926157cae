package control

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/wire"
)

// The controller's notes about a broker are settings of a resource of the type
// [metadata.ResourceBrokerNotes], whose name is the broker's id.

// unreachedKey is the note with an [Unreached] as JSON.
var unreachedKey = annotation.Unreached.Key

func brokerNotes(id wire.BrokerID) metadata.Resource {
	return metadata.Resource{Type: metadata.ResourceBrokerNotes, Name: strconv.Itoa(int(id))}
}

// removeNote plans the removal of a note about a broker, if there is one that can be read.
func removeNote(m *metadata.Image, id wire.BrokerID, key string) []metadata.Record {
	if _, ok := m.Config(brokerNotes(id))[key]; !ok || isUnreadable(m, id, key) {
		return nil
	}
	return []metadata.Record{&metadata.ConfigRecord{Resource: brokerNotes(id), Name: key}}
}

// Unreached says that calls to the internal address of a broker fail, although its heartbeats arrive.
// The zero value says that they succeed.
type Unreached struct {
	Callers []wire.BrokerID `json:"callers"` // the brokers whose calls fail, ascending
	Reason  string          `json:"reason"`  // the error of the first of them
}

// IsUnreached reports whether the controller has noted that an unfenced broker cannot be called.
func IsUnreached(m *metadata.Image, b *metadata.BrokerInfo) bool {
	_, ok := m.Config(brokerNotes(b.Broker))[unreachedKey]
	return ok && !b.Fenced
}

// UnreachedNote returns the note for which [IsUnreached] is true, or else the zero value.
func UnreachedNote(m *metadata.Image, b *metadata.BrokerInfo) (u Unreached) {
	if IsUnreached(m, b) {
		// An unreadable note names no callers. It still counts for IsUnreached, and NoteReach keeps it.
		u, _ = unreachedNotes.Read(m, brokerNotes(b.Broker).Name)
	}
	return u
}

// NoteReach plans the note that says who cannot call a broker, or its removal. A broker that cannot be
// called also gives up each leadership that another member of the ISR can have: its followers may not
// be able to fetch from it.
func NoteReach(m *metadata.Image, b *metadata.BrokerInfo, u Unreached) []metadata.Record {
	if isUnreadable(m, b.Broker, unreachedKey) {
		return nil
	}
	if len(u.Callers) == 0 {
		return removeNote(m, b.Broker, unreachedKey)
	}
	if slices.Equal(UnreachedNote(m, b).Callers, u.Callers) {
		return nil
	}
	text, _ := json.Marshal(u) // it has only numbers and text
	return noteAndHandOver(m, b.Broker, unreachedKey, string(text))
}
