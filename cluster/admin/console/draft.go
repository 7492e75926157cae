package console

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/records/formats"
	"github.com/kraftgo/kraftgo/cluster/schemas"
)

// maxEditedBytes limits the texts of a record in its form together. A browser may send three bytes for each.
const maxEditedBytes = 256 << 10

// draft is what the form for a record has at first: a record to edit, or the skeletons of the topic's schemas.
// The plan makes the draft again, and compares the form with it.
type draft struct {
	original   *storedRecord // nil: the record is new
	key, value draftPart
	headers    string // the lines of those that are text
	others     []int  // the indexes of those that lines cannot hold
}

type draftPart struct {
	recordPart
	encodings []encoding // the first is chosen
	text      string
	example   string
	stored    []byte // in the original
	warning   string // for the review, if the part is edited
	hint      string // why the text is not the usual one

	hasHeader bool // a header of the original names its schema
}

// newDraft returns the draft for the URL. It edits a record if that has an offset.
func (v *visit) newDraft(ctx context.Context) (*draft, error) {
	if !v.console.reads.take(ctx) { // a large schema takes as much memory as a large record
		return nil, errBusy
	}
	defer v.console.reads.release()
	d, topic := &draft{key: draftPart{recordPart: keyPart}, value: draftPart{recordPart: valuePart}}, v.param("topic")
	tooLarge := errors.New("the record is too large to edit: the form takes 256 KiB of text. Download its value, or use 'kraftgo consume' and 'kraftgo produce'")
	chosen, err := readFormats(v.r.URL.Query())
	if err != nil {
		return nil, err
	}
	if v.param("offset") != "" {
		if d.original, err = v.readRecord(ctx, topic); err != nil {
			return nil, v.withGrants(readGrant, nil, err)
		}
		if len(d.original.Key)+len(d.original.Value) > maxEditedBytes {
			return nil, tooLarge
		}
		d.splitHeaders()
	}
	for _, p := range []*draftPart{&d.key, &d.value} {
		if d.original != nil && *p.of(d.original.Record) != nil {
			v.draftStored(ctx, p, d.original.Record, chosen.of(p.recordPart))
		}
		v.addEncodings(ctx, p, topic, d.original == nil)
	}
	if len(d.key.text)+len(d.value.text)+len(d.headers) > maxEditedBytes {
		return nil, tooLarge
	}
	return d, nil
}

// splitHeaders sets headers and others.
func (d *draft) splitHeaders() {
	var lines []string
	for i, h := range d.original.Headers {
		line := h.Key + "=" + string(h.Value)
		pairs, _ := parsePairs("", line) // empty after an error
		if len(lines) < maxPairs && h.Value != nil && fitsLine([]byte(line)) && slices.Equal(pairs, [][2]string{{h.Key, string(h.Value)}}) {
			lines = append(lines, line)
		} else {
			d.others = append(d.others, i)
		}
	}
	d.headers = strings.Join(lines, "\n")
}

// fitsLine reports whether a browser sends data back unchanged from a field of one line.
func fitsLine(data []byte) bool { return isText(data) && !bytes.ContainsAny(data, "\r\n") }

// addEncodings adds those that every part has. A new record begins with the topic's schema.
func (v *visit) addEncodings(ctx context.Context, p *draftPart, topic string, isNew bool) {
	latest, _ := v.latestVersion(ctx, topic, p.recordPart) // the review reports the error
	if latest.Number != 0 && (len(p.encodings) == 0 || p.encodings[0].version.ID != latest.ID) {
		e, parse := v.schemaEncoding("schema", p.recordPart, latest, schemas.Part{})
		if p.encodings = append(p.encodings, e); isNew {
			p.setSkeleton(parse(ctx))
		}
	}
	others := []encoding{textEncoding, jsonEncoding, hexEncoding}
	for _, f := range formats.All {
		others = append(others, formatEncoding(f))
	}
	for _, e := range others {
		if p.find(e.name) == nil {
			p.encodings = append(p.encodings, e)
		}
	}
}

func (p *draftPart) setSkeleton(e *records.Encoding, err error) {
	switch {
	case err != nil: // the review reports it
	case p.name == valuePart.name:
		p.text = string(indentJSON(e.Skeleton()))
	case beginsLikeJSON(e.Skeleton()):
		p.text = string(e.Skeleton())
	default:
		p.example = string(e.Skeleton()) // as a text, it would give all records one key
	}
}

func (p *draftPart) find(name string) *encoding {
	if i := slices.IndexFunc(p.encodings, func(e encoding) bool { return e.name == name }); i >= 0 {
		return &p.encodings[i]
	}
	return nil
}

// draftStored sets the text of a part of a record, and the encoding that turns it back.
func (v *visit) draftStored(ctx context.Context, p *draftPart, r *kgo.Record, chosen string) {
	p.stored, p.hasHeader = *p.of(r), p.withSchemaHeader(r).SchemaHeader != nil
	isKey := p.name == keyPart.name
	var e encoding
	var text []byte
	isDecoded := false
	if isAutomatic(chosen) {
		e, text, isDecoded = v.draftDecoded(ctx, p, r)
	}
	if f, decoded, _ := decodeFormat(p.stored, chosen); f != nil && !isDecoded && p.hint == "" { // data that does not fit is shown as it is
		e, text, isDecoded = formatEncoding(f), decoded, true
		e.encode = func(_ context.Context, text []byte) ([]byte, error) { return f.Edit(p.stored, text) }
		if again, _ := f.Encode(decoded); !bytes.Equal(again, p.stored) {
			p.warning = "Warning: the " + p.name + " may have types that JSON lacks, such as bytes or times. What you have changed is written as a plain string or number. The rest keeps its type."
		}
	}
	switch {
	case isDecoded:
	case p.hint != "" || !isText(p.stored) || isKey && !fitsLine(p.stored):
		e, text = hexEncoding, fmt.Appendf(nil, "% x", p.stored)
		if id, guid := p.withSchemaHeader(r).SchemaID(); p.hint == "" && isAutomatic(chosen) && (id != 0 || guid != "") {
			p.hint = "It is in hex, since it seems to name a schema with which it cannot be decoded."
		}
	default:
		e, text = textEncoding, p.stored
		if compact, _ := compactJSON(text); !isKey && beginsLikeJSON(text) && bytes.Equal(compact, text) {
			e = jsonEncoding
		}
		if bytes.ContainsRune(text, '\r') {
			p.warning = "Warning: more than your edit may change in the " + p.name + ", since all its line breaks become line feeds."
		}
	}
	if !isKey && (isDecoded || e.name == jsonEncoding.name) {
		text = indentJSON(text)
	}
	p.encodings, p.text = []encoding{e}, withLineFeeds(string(text))
}

// draftDecoded returns the exact JSON of a part that has a schema, and the encoding with the same schema.
func (v *visit) draftDecoded(ctx context.Context, p *draftPart, r *kgo.Record) (e encoding, text []byte, ok bool) {
	d, decoded := v.newDecoder(r.Topic), *r
	name := d.decodePart(ctx, &decoded, p.recordPart, asExact)
	if !name.isSet() {
		return e, nil, false
	}
	registry, err := v.registry(ctx)
	if err != nil {
		return e, nil, false
	}
	version := findUse(ctx, registry, name)
	if version.Number != 0 {
		version, err = registry.Version(ctx, version.Subject, version.Number)
	}
	if version.Number == 0 || err != nil {
		p.hint = "It is in hex, since its schema (" + schemaLabel{schemaName: name}.link(false).Text + ") is in no subject that you may see, as after the deletion of its subject. " +
			"Register the schema again to edit it as JSON."
		return e, nil, false
	}
	stored := p.withSchemaHeader(r)
	e, _ = v.schemaEncoding("own", p.recordPart, version, stored)
	text = *p.of(&decoded)
	// After a warning even the exact text may be wrong, and only the same bytes prove that it is not.
	for _, warning := range d.warnings[p.name] {
		data, _ := e.encode(ctx, text) // nil after an error
		if !bytes.Equal(records.Payload(schemas.Part{Data: data}), records.Payload(stored)) {
			p.hint = "It is in hex, since an edit of its JSON could change other fields: " + warning.Error() + "."
			return e, nil, false
		}
		p.warning = "Warning about the original's " + p.name + ": " + warning.Error() + "."
	}
	plain := *r
	if d.decodePart(ctx, &plain, p.recordPart, asGuessed).isSet() && !bytes.Equal(*p.of(&plain), text) {
		p.hint = "The names of types, and the names that begin with @, keep what plain JSON would lose. Leave them in place."
	}
	return e, text, true
}

// withLineFeeds undoes what browsers do to the line breaks of a text area.
func withLineFeeds(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
}
