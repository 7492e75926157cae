package schemas

import (
	"math"
	"strconv"

	"github.com/twmb/franz-go/pkg/sr"
)

// The headers of a record in which Confluent's serializers can name the schemas of its key and value.
const (
	KeySchemaHeader   = "__key_schema_id"
	ValueSchemaHeader = "__value_schema_id"
)

// Part is the key or the value of a record, with what else decides its schema.
type Part struct {
	Data []byte
	// SchemaHeader is the value of the record's [KeySchemaHeader] or [ValueSchemaHeader]. nil: Data
	// begins with the id of its schema.
	SchemaHeader []byte
	// Subject is TOPIC-key or TOPIC-value, or "". The registry finds the context by it, and each
	// context counts its own ids.
	Subject string
}

// SchemaID returns the number or the GUID of the schema that the part names. If it names none, they
// are 0 and "".
func (p Part) SchemaID() (number int32, guid string) {
	if p.SchemaHeader != nil {
		p.Data = p.Data[:min(len(p.Data), 17)] // split copies the data; a GUID with its mark fits
	}
	if id, _, ok := p.split(); ok {
		return int32(id.number), id.guid
	}
	return 0, ""
}

// schemaID names a schema: by its number in the context of a subject, or by its GUID.
type schemaID struct {
	number        int
	subject, guid string
}

// String returns the number or the GUID.
func (id schemaID) String() string {
	if id.guid != "" {
		return id.guid
	}
	return strconv.Itoa(id.number)
}

// split returns the id of the schema and what follows it. The place of a Protobuf message follows the
// id, in a header too. ok is false if there is no id.
func (p Part) split() (id schemaID, rest []byte, ok bool) {
	framed := p.Data
	if p.SchemaHeader != nil {
		framed = p.SchemaHeader
	}
	number, guid, rest, err := new(sr.ConfluentHeader).DecodeIDOrGUID(framed)
	if err != nil && p.SchemaHeader != nil { // the header has another meaning
		return Part{Data: p.Data, Subject: p.Subject}.split()
	}
	if p.SchemaHeader != nil {
		rest = append(rest[:len(rest):len(rest)], p.Data...)
	}
	if guid != "" {
		return schemaID{guid: guid}, rest, true
	}
	return schemaID{number: number, subject: p.Subject}, rest, err == nil && number >= 1 && number <= math.MaxInt32
}
