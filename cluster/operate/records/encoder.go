package records

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// Encoder replaces the JSON text of keys and values by what Confluent's serializers write for it.
// It is the inverse of [Decoder].
type Encoder struct {
	Key, Value *Encoding // nil: that part stays as it is
}

// Encoding is the schema of keys or of values.
type Encoding struct {
	version subjects.Version
	parsed  schema.Schema
	message string
}

// NewEncoding reads what a version refers to, and parses it. message names a Protobuf message; "": the first one.
func NewEncoding(ctx context.Context, registry *subjects.Client, v subjects.Version, message string) (*Encoding, error) {
	if message != "" && v.Format() != schema.Protobuf {
		return nil, fmt.Errorf("it is of the type %s, and only Protobuf has messages to choose from", v.Format())
	}
	source, err := registry.Source(ctx, v.Schema)
	if err != nil {
		return nil, err
	}
	parsed, err := compatibility.Parse(ctx, source)
	if err != nil {
		return nil, fmt.Errorf("it cannot be parsed: %w", err)
	}
	if file, ok := parsed.(*protobuf.Schema); ok {
		if err := file.CheckMessage(message); err != nil {
			return nil, err
		}
	}
	return &Encoding{v, parsed, message}, nil
}

// AmbiguousMessages returns the Protobuf messages of the schema that a reader may take for others.
func (e *Encoding) AmbiguousMessages() []string {
	if file, ok := e.parsed.(*protobuf.Schema); ok {
		return file.AmbiguousMessages()
	}
	return nil
}

// Encode replaces the key and the value of a record. Null stays null.
func (e *Encoder) Encode(r *kgo.Record) error {
	if e.Key != nil && r.Key != nil {
		key, err := e.Key.encodeKey(r.Key)
		if err != nil {
			return e.Key.misfit("key", err)
		}
		r.Key, r.Headers = key, withoutHeader(r.Headers, schemas.KeySchemaHeader)
	}
	if e.Value != nil && r.Value != nil {
		value, err := e.Value.encode(r.Value)
		if err != nil {
			return e.Value.misfit("value", err)
		}
		r.Value, r.Headers = value, withoutHeader(r.Headers, schemas.ValueSchemaHeader)
	}
	return nil
}

// withoutHeader removes a header that names a schema, since deserializers would prefer it to the
// id before the data. It leaves its argument unchanged, which records may share.
func withoutHeader(headers []kgo.RecordHeader, key string) []kgo.RecordHeader {
	return slices.DeleteFunc(slices.Clone(headers), func(h kgo.RecordHeader) bool { return h.Key == key })
}

func (e *Encoding) misfit(part string, err error) error {
	// The parser counts the lines of one value, which would contradict the line of the input.
	if placed, ok := err.(*schema.PlacedError); ok && placed.Line == 1 { // not errors.As: a wrapper's text would be lost
		err = fmt.Errorf("column %d: %w", placed.Column, placed.Cause)
	}
	return fmt.Errorf("the %s does not fit version %d of subject %s: %w", part, e.version.Number, e.version.Subject, err)
}

var errEmpty = errors.New("it is empty, and so no JSON; a tombstone needs --null-value, or null with --input json")

func (e *Encoding) encode(text []byte) ([]byte, error) {
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, errEmpty
	}
	path, data, err := e.parsed.Encode(e.message, text)
	if err != nil {
		return nil, err
	}
	out := binary.BigEndian.AppendUint32(make([]byte, 1, 8+len(data)), uint32(e.version.ID))
	if e.parsed.Format() == schema.Protobuf {
		out = protobuf.AppendMessagePath(out, path)
	}
	return append(out, data...), nil
}

// encodeKey also takes a string without its quotes, as --key and a column of CSV have it.
func (e *Encoding) encodeKey(text []byte) ([]byte, error) {
	out, err := e.encode(text)
	if err == nil || bytes.IndexAny(text, `"{[`) == 0 || !utf8.Valid(text) {
		return out, err
	}
	quoted, _ := json.Marshal(string(text)) // a string always has a JSON text
	if out, stringErr := e.encode(quoted); stringErr == nil {
		return out, nil
	}
	return nil, err
}

// Encode returns the bytes for the text of one key or value.
func (e *Encoding) Encode(text []byte, isKey bool) ([]byte, error) {
	encode := e.encode
	if isKey {
		encode = e.encodeKey
	}
	data, err := encode(text)
	if err != nil {
		return nil, fmt.Errorf("it does not fit version %d of subject %s: %w", e.version.Number, e.version.Subject, err)
	}
	return data, nil
}

// Skeleton returns a text for a user to fill in, or nil. See [schema.Schema].
func (e *Encoding) Skeleton() []byte { return e.parsed.Skeleton(e.message) }

// UseMessageOf chooses the Protobuf message that a key or value with this schema has. Otherwise it does nothing.
func (e *Encoding) UseMessageOf(part schemas.Part) {
	if file, ok := e.parsed.(*protobuf.Schema); ok {
		if path, _, ok := protobuf.CutMessagePath(Payload(part)); ok {
			e.message = file.MessageName(path)
		}
	}
}

// Payload returns what follows the id or GUID of a part's schema, or nil if it names no schema.
func Payload(part schemas.Part) []byte {
	prefixBytes := 5
	if id, guid := part.SchemaID(); guid != "" {
		prefixBytes = 17
	} else if id == 0 {
		return nil
	}
	if id, guid := (schemas.Part{Data: part.SchemaHeader}).SchemaID(); id != 0 || guid != "" {
		return slices.Concat(part.SchemaHeader[prefixBytes:], part.Data)
	}
	return part.Data[prefixBytes:]
}

// HasWriteRules reports whether a rule set has rules that serializers run. Only deserializers run those of migrations.
func HasWriteRules(ruleSet json.RawMessage) bool {
	var rules struct{ DomainRules, EncodingRules []json.RawMessage }
	return len(ruleSet) > 0 && (json.Unmarshal(ruleSet, &rules) != nil || len(rules.DomainRules)+len(rules.EncodingRules) > 0)
}
