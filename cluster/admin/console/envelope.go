package console

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/operate/records/fields"
)

// This file chooses the columns for Debezium's change events. Their envelope has the operation, the
// row before and after it, and many fields about the source that differ between all records.

var (
	// payloadStep leads to the envelope if Connect's JSON converter has put its schema beside it.
	payloadStep   = fields.Name("payload")
	operationStep = fields.Name("op")
	beforeStep    = fields.Name("before")
	afterStep     = fields.Name("after")
)

// findEnvelope returns the path and the text of a value's envelope. The text is nil if it has none.
func findEnvelope(value []byte) (fields.Path, []byte) {
	for _, path := range []fields.Path{nil, {payloadStep}} {
		text := path.Find(value)
		has := func(step fields.Step) bool { return fields.Path{step}.Find(text) != nil }
		if has(operationStep) && has(fields.Name("source")) && (has(afterStep) || has(beforeStep)) {
			return path, text
		}
	}
	return nil, nil
}

// envelopeColumns returns the operation and the first fields of the row, among which its key usually
// is. It returns nil for a value without an envelope.
func envelopeColumns(value []byte) []fields.Path {
	prefix, envelope := findEnvelope(value)
	if envelope == nil {
		return nil
	}
	row := fields.Path{afterStep}.Find(envelope)
	if isNullOrMissing(row) {
		row = fields.Path{beforeStep}.Find(envelope)
	}
	paths := []fields.Path{slices.Concat(prefix, fields.Path{operationStep})}
	after := slices.Concat(prefix, fields.Path{afterStep})
	if !isNullOrMissing(row) && row[0] != '{' { // MongoDB's documents are strings
		return append(paths, after)
	}
	fields.Walk(row, func(path fields.Path, _ []byte) bool {
		if len(path.String()) <= maxPathBytes {
			paths = append(paths, slices.Concat(after, path))
		}
		return len(paths) < maxGuessedColumns
	})
	return paths
}

func isNullOrMissing(text []byte) bool { return text == nil || string(text) == "null" }

// deletedField returns what a field of the row after a deletion had before it, or nil.
func deletedField(value []byte, path fields.Path) []byte {
	at := slices.Index(path, afterStep)
	if at < 0 || !isNullOrMissing(path[:at+1].Find(value)) {
		return nil
	}
	prefix, envelope := findEnvelope(value)
	if !slices.Equal(prefix, path[:at]) {
		return nil
	}
	return slices.Concat(fields.Path{beforeStep}, path[at+1:]).Find(envelope)
}
