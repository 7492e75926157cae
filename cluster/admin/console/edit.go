package console

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/records/fields"
	"github.com/kraftgo/kraftgo/cluster/operate/records/formats"
	"github.com/kraftgo/kraftgo/cluster/operate/scan"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// This file has the form for a record that is new or edited, and its plan.

func produceFields(ctx context.Context, v *visit) ([]field, error) {
	d, err := v.newDraft(ctx)
	if err != nil {
		return nil, err
	}
	value := field{Name: "value", Label: "Value", Kind: "textarea", Value: d.value.text, Hint: cmp.Or(d.value.hint, "Text in UTF-8.") + " Ctrl+Enter continues to the review."}
	null := field{Name: "null", Label: "No value: a tombstone, which deletes the key in a compacted topic", Kind: "checkbox"}
	partition := field{Name: "partition", Label: "Partition", Kind: "number", Example: "by the key"}
	if d.value.text != "" {
		value.Kind = "document"
	}
	if d.original != nil {
		partition.Example = itoa(d.original.Partition) + ", unless the key changes"
		if d.original.Value == nil {
			null.Value = "1"
		}
	}
	list := []field{
		{Name: "key", Label: "Key", Example: cmp.Or(d.key.example, "none"), Value: d.key.text, Hint: d.key.hint}, d.key.encodingField(), value, d.value.encodingField(), null,
		{Name: "headers", Label: "Headers", Kind: "textarea", Value: d.headers, Hint: "One NAME=VALUE on each line."},
	}
	if len(d.others) > 0 {
		list = append(list, field{Name: "keep", Label: "Keep " + counted(len(d.others), "further header") + " that this form cannot show", Kind: "checkbox", Value: "1"})
	}
	return append(list, partition, partitionerField("Without a partition, the key by default gets the hash of the keys in the topic.")), nil
}

func (p *draftPart) encodingField() field {
	f := field{Name: p.name + "as", Label: "The " + p.name + " is", Value: p.encodings[0].name}
	for _, e := range p.encodings {
		f.Choices = append(f.Choices, choice{e.name, e.label})
	}
	return f
}

// editedPart is a key or value of a form that was sent.
type editedPart struct {
	text     string
	encoding *encoding
	isKept   bool // it has the bytes of the original
	// losesSchema says that the header with the original's schema was removed, and nothing names a schema in its place.
	losesSchema bool
}

// read sets a part of a record from a form.
func (p *draftPart) read(ctx context.Context, form url.Values, r *kgo.Record) (out editedPart, err error) {
	// Browsers send each line break of a text area as CR LF.
	out.text = strings.ReplaceAll(form.Get(p.name), "\r\n", "\n")
	if out.encoding = p.find(cmp.Or(form.Get(p.name+"as"), textEncoding.name)); out.encoding == nil {
		return out, fmt.Errorf("%s: the chosen schema or format is not available now; choose another one", p.name)
	}
	isNull := p.name == valuePart.name && form.Get("null") != ""
	lacksHeader := p.hasHeader && p.withSchemaHeader(r).SchemaHeader == nil
	switch {
	case isNull && out.text != "":
		return out, errors.New("a tombstone has no value: clear one of the two")
	case !isNull && p.stored != nil && out.text == p.text && out.encoding == &p.encodings[0] && !(lacksHeader && out.encoding.version.Number != 0):
		*p.of(r), out.isKept = p.stored, true
		return out, nil
	case !isNull && (out.text != "" || p.name == valuePart.name):
		if *p.of(r), err = out.encoding.encode(ctx, []byte(out.text)); err != nil {
			return out, fmt.Errorf("%s: %w", p.name, err)
		}
	}
	// Deserializers would prefer the schema in the original's header. Bytes in hex may still have that schema.
	if p.stored != nil && out.encoding.name != hexEncoding.name || out.encoding.version.Number != 0 {
		out.losesSchema = p.hasHeader && !lacksHeader && !isNull && out.encoding.version.Number == 0
		r.Headers = slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == p.header })
	}
	return out, nil
}

func (d *draft) readHeaders(form url.Values) (headers []kgo.RecordHeader, _ error) {
	text, keepsOthers := withLineFeeds(form.Get("headers")), form.Get("keep") != ""
	if d.original != nil && text == d.headers && keepsOthers {
		return slices.Clone(d.original.Headers), nil // in their order
	}
	pairs, err := parsePairs("headers", form.Get("headers"))
	for _, h := range pairs {
		headers = append(headers, kgo.RecordHeader{Key: h[0], Value: []byte(h[1])})
	}
	if keepsOthers {
		for _, i := range d.others { // of several headers with one name, the last one counts
			headers = slices.Insert(headers, min(i, len(headers)), d.original.Headers[i])
		}
	}
	return headers, err
}

func planProduce(ctx context.Context, v *visit, form url.Values) (*change, error) {
	d, err := v.newDraft(ctx)
	if err != nil {
		return nil, err
	}
	r := &kgo.Record{Topic: v.param("topic"), Partition: records.AnyPartition}
	r.Headers, err = d.readHeaders(form)
	partitions, _, partitionErr := parsePartition(form.Get("partition"))
	partitioner, flags, partitionerErr := readPartitioner(form)
	key, keyErr := d.key.read(ctx, form, r)
	value, valueErr := d.value.read(ctx, form, r)
	if err = cmp.Or(keyErr, valueErr, err, partitionErr, partitionerErr); err != nil {
		return nil, err
	}
	if partitions != nil && partitioner != nil {
		return nil, errors.New("a partitioner chooses the partition by the key: clear the partition, or choose the default partitioner")
	}
	if partitions != nil {
		r.Partition = partitions[0]
	} else if d.original != nil && bytes.Equal(r.Key, d.original.Key) && !partitioner.Hashes(r.Key) {
		r.Partition = d.original.Partition
	}
	if recordBytes(r) > maxRecordFormBytes { // the plan keeps the record
		return nil, fmt.Errorf("the record would have more than 1 MiB, the console's own limit: about %s. Leave out its large headers, or use 'kraftgo produce %s --input whole', which sends its standard input as one record",
			formatBytes(float64(recordBytes(r))), escape.Argument(r.Topic))
	}
	c, err := v.writeChange(ctx, r, flags)
	if err != nil {
		return nil, err
	}
	partitioner, hashNotes, err := v.followKeys(ctx, r, partitioner)
	if err != nil {
		return nil, err
	}
	c.notes = append(c.notes, hashNotes...)
	d.key.describe(c, v.asWritten(ctx, &d.key, key, r), &c.preview.Rows[0][0])
	d.value.describe(c, v.asWritten(ctx, &d.value, value, r), &c.preview.Rows[0][1])
	var outcome scan.Outcome
	if d.original != nil {
		outcome = d.original.outcome
		c.notes = append(outcomeNotes(outcome), c.notes...)
		c.summary += " The original stays at offset " + itoa(d.original.Offset) + "."
	}
	c.basis = writeBasis(c, r, partitioner, outcome)
	c.apply = func(ctx context.Context) error { return v.write(ctx, c, r, partitioner) }
	return c, nil
}

// asWritten replaces the typed text by the one that readers will get. An encoding may round numbers, and fill in defaults.
func (v *visit) asWritten(ctx context.Context, p *draftPart, edited editedPart, r *kgo.Record) editedPart {
	written := *r
	if edited.isKept || *p.of(r) == nil {
		return edited
	}
	if edited.encoding.version.Number != 0 && v.newDecoder(r.Topic).decodePart(ctx, &written, p.recordPart, asExact).isSet() {
		edited.text = string(*p.of(&written))
	} else if f := formats.Named(edited.encoding.name); f != nil {
		if text, err := f.Decode(*p.of(r)); err == nil {
			edited.text = string(text)
		}
	}
	return edited
}

// describe adds to a plan how a part is encoded and what has changed in it, and shows its text in the preview.
func (p *draftPart) describe(c *change, edited editedPart, preview *cell) {
	if name := edited.encoding.name; edited.text != "" && name != textEncoding.name && name != hexEncoding.name {
		text := []byte(edited.text)
		if compact, err := compactJSON(text); err == nil {
			text = compact
		}
		*preview = cell{Text: newSnippet(text, 300).Text, Tone: "mono"}
	}
	if version := edited.encoding.version; edited.text != "" && version.Number != 0 {
		c.summary += fmt.Sprintf(" Its %s is encoded with version %d of subject %s.", p.name, version.Number, version.Subject)
	}
	if edited.isKept || p.stored == nil {
		return
	}
	if changes := changedFields([]byte(p.text), []byte(edited.text)); len(changes) > 0 {
		c.summary += " In its " + p.name + ", " + strings.Join(changes, "; ") + "."
	}
	if edited.losesSchema {
		c.notes = append(c.notes, "Warning: the header "+p.header+" is removed, since the edited "+p.name+" is not encoded with its schema.")
	}
	if p.warning != "" {
		c.notes = append(c.notes, p.warning)
	}
}

// changedFields describes how the fields of two JSON objects differ.
func changedFields(before, after []byte) (changes []string) {
	const maxChanges = 8
	var paths []string
	contents := map[string][2]string{}
	for i, text := range [][]byte{before, after} {
		compact, err := compactJSON(text)
		if err != nil {
			return nil
		}
		visited := 0
		fields.Walk(compact, func(path fields.Path, value []byte) bool {
			name := newSnippet([]byte(path.String()), maxPathBytes).Text
			pair, isKnown := contents[name]
			if !isKnown {
				paths = append(paths, name)
			}
			pair[i] = string(value)
			contents[name] = pair
			visited++
			return visited < maxTreeNodes
		})
		if visited >= maxTreeNodes {
			return []string{"there are too many fields to list those that change"}
		}
	}
	for _, name := range paths {
		pair := contents[name]
		if pair[0] == pair[1] {
			continue
		}
		if len(changes) == maxChanges {
			return append(changes, "and more")
		}
		// Long values, such as arrays, are shown from a little before their first difference.
		same := 0
		for same < min(len(pair[0]), len(pair[1])) && pair[0][same] == pair[1][same] {
			same++
		}
		for i := range pair {
			if same > 40 {
				pair[i] = "... " + strings.ToValidUTF8(pair[i][same-25:], "")
			}
		}
		from, to := newSnippet([]byte(cmp.Or(pair[0], "absent")), 60), newSnippet([]byte(cmp.Or(pair[1], "absent")), 60)
		changes = append(changes, name+" changes from "+from.Text+" to "+to.Text)
	}
	return changes
}
