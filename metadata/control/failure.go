package control

import (
	"fmt"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/wire"
)

// NoteFailure plans the note with the error for which a broker stops. An empty text removes the note.
func NoteFailure(m *metadata.Image, id wire.BrokerID, text string) []metadata.Record {
	if text == "" {
		return removeNote(m, id, annotation.Failure.Key)
	}
	text = fmt.Sprintf("%.500s", text)
	if text == FailureOf(m, id) {
		return nil
	}
	return []metadata.Record{&metadata.ConfigRecord{Resource: brokerNotes(id), Name: annotation.Failure.Key, Value: &text}}
}

// FailureOf returns the error for which a broker has stopped, if it has not served since.
func FailureOf(m *metadata.Image, id wire.BrokerID) string {
	return m.Config(brokerNotes(id))[annotation.Failure.Key]
}
