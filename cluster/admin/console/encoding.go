package console

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/records/fields"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas"
)

// encoding turns the text of a key or value in a form into its bytes.
type encoding struct {
	name, label string // in the form
	encode      func(context.Context, []byte) ([]byte, error)
	version     subjects.Version // zero: it uses no schema
}

var (
	textEncoding = encoding{name: "text", label: "Text, as it is", encode: func(_ context.Context, text []byte) ([]byte, error) { return text, nil }}
	jsonEncoding = encoding{name: "json", label: "JSON, checked and in one line", encode: func(_ context.Context, text []byte) ([]byte, error) { return compactJSON(text) }}
	hexEncoding  = encoding{name: "hex", label: "Bytes, in hex", encode: func(_ context.Context, text []byte) ([]byte, error) {
		data, err := hex.AppendDecode([]byte{}, bytes.Join(bytes.Fields(text), nil))
		if err != nil {
			return nil, errors.New("it is not hex: write two digits from 0 to f for each byte, as in 00 2a ff")
		}
		return data, nil
	}}
)

func compactJSON(text []byte) ([]byte, error) {
	if e, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage))); ok {
		line := 1 + bytes.Count(text[:min(max(int(e.Offset)-1, 0), len(text))], []byte("\n"))
		return nil, fmt.Errorf("it is not JSON: line %d: %w. Fix it, or send it as text", line, e)
	}
	var out bytes.Buffer
	err := json.Compact(&out, text)
	return out.Bytes(), err
}

// indentJSON returns a text with a line for each field, unless that would be too long for a form.
func indentJSON(text []byte) []byte {
	var out bytes.Buffer
	if fields.Depth(text) > maxTreeDepth || json.Indent(&out, text, "", "  ") != nil || out.Len() > maxEditedBytes {
		return text
	}
	return out.Bytes()
}

// recordPart is the key or the value of records.
type recordPart struct {
	name   string // also that of its field in a form
	header string // that may name its schema
	of     func(*kgo.Record) *[]byte
}

var (
	keyPart   = recordPart{"key", schemas.KeySchemaHeader, func(r *kgo.Record) *[]byte { return &r.Key }}
	valuePart = recordPart{"value", schemas.ValueSchemaHeader, func(r *kgo.Record) *[]byte { return &r.Value }}
)

// withSchemaHeader returns the part of a record as package schemas takes it.
func (p recordPart) withSchemaHeader(r *kgo.Record) schemas.Part {
	out := schemas.Part{Data: *p.of(r)}
	for _, h := range r.Headers {
		if h.Key == p.header {
			out.SchemaHeader = h.Value
		}
	}
	return out
}

// schemaEncoding returns the encoding with a version, and the function that parses the version for it.
// A Protobuf schema uses the message of like, or else its first one.
func (v *visit) schemaEncoding(name string, p recordPart, version subjects.Version, like schemas.Part) (encoding, func(context.Context) (*records.Encoding, error)) {
	parse := shared(func(ctx context.Context) (*records.Encoding, error) {
		registry, err := v.registry(ctx)
		if err != nil {
			return nil, err
		}
		e, err := records.NewEncoding(ctx, registry, version, "")
		if err != nil {
			return nil, fmt.Errorf("version %d of subject %s: %w", version.Number, version.Subject, v.registryError(err))
		}
		e.UseMessageOf(like)
		return e, nil
	})
	encode := func(ctx context.Context, text []byte) ([]byte, error) {
		if records.HasWriteRules(version.RuleSet) {
			return nil, errors.New("its schema has rules, which the console does not run, so a field that they encrypt would be sent unencrypted. 'kraftgo produce --encode --force' sends it nevertheless")
		}
		if len(bytes.TrimSpace(text)) == 0 {
			return nil, errors.New("it is empty, and a schema needs JSON. For a tombstone, tick the box")
		}
		e, err := parse(ctx)
		if err != nil {
			return nil, err
		}
		return e.Encode(text, p.name == keyPart.name)
	}
	label := fmt.Sprintf("JSON, encoded with %s v%d", newSnippet([]byte(version.Subject), 100).Text, version.Number)
	return encoding{name: name, label: label, encode: encode, version: version}, parse
}

// latestVersion returns that of a topic's subject for keys or values. It is zero if the user sees none.
func (v *visit) latestVersion(ctx context.Context, topic string, p recordPart) (subjects.Version, error) {
	ctx, cancel := context.WithTimeout(ctx, schemaTimeout)
	defer cancel()
	registry, err := v.registry(ctx)
	if err != nil {
		return subjects.Version{}, err
	}
	version, err := registry.Version(ctx, topic+"-"+p.name, subjects.Latest)
	if lacksRegistry(err) || subjects.IsNotFound(err) || subjects.Code(err) == subjects.CodeForbidden {
		return subjects.Version{}, nil
	}
	return version, v.registryError(err)
}

// schemaWarnings returns the warnings for a record that lacks a schema which its topic has.
func (v *visit) schemaWarnings(ctx context.Context, r *kgo.Record) (notes []string) {
	for _, p := range []recordPart{keyPart, valuePart} {
		if id, guid := p.withSchemaHeader(r).SchemaID(); *p.of(r) == nil || id != 0 || guid != "" {
			continue
		}
		version, err := v.latestVersion(ctx, r.Topic, p)
		if err != nil {
			return append(notes, "The console cannot tell whether the topic has a schema: "+strings.TrimSuffix(explain(err), ".")+".")
		}
		if version.Number != 0 {
			notes = append(notes, fmt.Sprintf("Warning: the topic has the schema %s, but this %s is not encoded with it. Consumers that expect the schema will fail on this record. "+
				"To encode it, edit the record and choose the schema.", version.Subject, p.name))
		}
	}
	return notes
}
