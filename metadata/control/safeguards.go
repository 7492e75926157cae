package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
)

// Safeguards is how a broker restricts and records its clients, and where it backs up. A new node compares itself with
// these before it registers. They have no secret.
type Safeguards struct {
	Settings  map[string]string `json:"settings,omitempty"` // as they are in force since the broker's start
	Kept      []string          `json:"kept,omitempty"`     // the names of the settings that this start has omitted
	Listeners []Listener        `json:"listeners,omitempty"`
}

// Listener is a listener for clients.
type Listener struct {
	Name     string `json:"name"`
	Protocol string `json:"protocol"`
}

// ReportedSafeguards returns the safeguards of the registered brokers that have reported them. Those of unfenced
// brokers come first, since a fenced one may have missed a change.
func ReportedSafeguards(m *metadata.Image) []Safeguards {
	var unfenced, fenced []Safeguards
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		// A broker with an unreadable note is left out, so it is no excuse for a weak node.
		switch s, err := startSettingsNotes.Read(m, brokerNotes(b.Broker).Name); {
		case err != nil || s.Safeguards == nil:
		case b.Fenced:
			fenced = append(fenced, *s.Safeguards)
		default:
			unfenced = append(unfenced, *s.Safeguards)
		}
		return true
	})
	return slices.Concat(unfenced, fenced)
}
