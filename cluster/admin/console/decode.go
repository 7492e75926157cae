package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas"
)

// Each byte of a key or value can become hundreds in memory while it is decoded.
const (
	maxDecodedBytes = 256 << 10
	maxDecodedText  = maxTreeBytes
)

const (
	// maxDecoderAge is for how long a decoder is used again. Rights and subjects may change meanwhile.
	maxDecoderAge = 30 * time.Second
	// schemaTimeout is how long records wait for a schema of the cluster's registry, and for their labels.
	schemaTimeout = 2 * time.Second
)

var errTooLargeToDecode = errors.New("the console decodes at most 256 KiB of a record; 'kraftgo consume' decodes more")

// decoder turns the keys and values of a topic's records into JSON, with the schemas of the registry.
// One request uses it at a time.
//
// The cluster's registry is used unasked, and binary data may only seem to begin with an id. So with
// that registry, data that has no schema, or does not fit it, is no failure.
type decoder struct {
	options schemas.Options
	// Keys and values each have a decoder, since one pauses after many ids that do not exist.
	decoders map[decoderUse]*schemas.Decoder
	topic    string
	isOwn    bool // it uses the cluster's registry
	began    time.Time
	labels   map[schemaName]schemaLabel
	outage   error // why the cluster's registry has failed the last request; nil: it has not

	failure error // the first
	doubt   error // the first failure that matters only if the data really has an id
	// warnings has, for the last key and the last value, one of each reason why its text may mislead.
	warnings map[string][]*schemas.Error
}

// decoderUse says what one of the decoders of package schemas is for.
type decoderUse struct {
	part    string
	isExact bool
}

// schemaName is what a key or value says about its schema. It is zero for data that was not decoded.
type schemaName struct {
	id      int32
	guid    string
	subject string // TOPIC-key or TOPIC-value, which need not have the schema
	format  string // what a page says in place of a schema; if it is set, the other fields are not
}

func (n schemaName) isSet() bool { return n != schemaName{} }

type recordSchemas struct{ key, value schemaName }

func (s *session) newDecoder(topic string) *decoder {
	d := &decoder{topic: topic, isOwn: s.console.configured == nil, began: time.Now(), labels: map[schemaName]schemaLabel{}}
	o := schemas.Options{Transport: d.watching(s.ownRegistry), Timeout: schemaTimeout, MaxTextBytes: maxDecodedText}
	if !d.isOwn {
		o = *s.console.opts.Registry
	}
	d.options = o
	d.decoders = map[decoderUse]*schemas.Decoder{}
	d.warnings = map[string][]*schemas.Error{}
	return d
}

func (d *decoder) decoderFor(use decoderUse) *schemas.Decoder {
	if d.decoders[use] == nil {
		o := d.options
		o.Exact = use.isExact
		o.Warn = func(warning *schemas.Error) {
			if !slices.ContainsFunc(d.warnings[use.part], func(e *schemas.Error) bool { return e.Reason == warning.Reason }) {
				d.warnings[use.part] = append(d.warnings[use.part], warning)
			}
		}
		d.decoders[use], _ = schemas.NewDecoder(o) // New has checked the options
	}
	return d.decoders[use]
}

// takeDecoder returns a decoder, and a function that the caller must call when it is done with it.
// The decoder may have the schemas of an earlier request of the same session.
func (s *session) takeDecoder(topic string) (_ *decoder, release func()) {
	d, ok := s.decoders.Get().(*decoder)
	if !ok || d.topic != topic || time.Since(d.began) > maxDecoderAge {
		d = s.newDecoder(topic)
	}
	d.failure = nil // doubt stays, like the missing schema that it explains
	return d, func() { s.decoders.Put(d) }
}

// watching returns a transport that records why the cluster's registry gives no schema. It turns a
// denial into a missing schema, since a schemas.Decoder would pause for all ids after it.
func (d *decoder) watching(inner subjects.Transport) subjects.Transport {
	return func(ctx context.Context, method, url string, body []byte) (int, []byte, error) {
		status, response, err := inner(ctx, method, url, body)
		failure := err
		if answer := new(subjects.Error); err == nil && status != http.StatusOK && json.Unmarshal(response, answer) == nil {
			failure = answer
		}
		switch d.outage = nil; {
		case lacksRegistry(failure):
		case status == http.StatusForbidden:
			d.doubt = cmp.Or(d.doubt, errors.New("it seems to name a schema that you may not read. That needs read or write permission on the topic of a subject that has the schema; "+
				"a super user adds it with 'kraftgo acl grant'"))
			status = http.StatusNotFound
		case err != nil || status >= http.StatusInternalServerError:
			d.outage = failure
		}
		return status, response, err
	}
}

// decode replaces the key and the value of a record, and returns the schemas of those that it has replaced.
func (d *decoder) decode(ctx context.Context, r *kgo.Record) recordSchemas {
	return recordSchemas{d.decodePart(ctx, r, keyPart, asGuessed), d.decodePart(ctx, r, valuePart, asGuessed)}
}

// decodePart decodes with a schema. chosen is asGuessed or asExact.
func (d *decoder) decodePart(ctx context.Context, r *kgo.Record, p recordPart, chosen string) (name schemaName) {
	data, part := p.of(r), p.withSchemaHeader(r)
	delete(d.warnings, p.name)
	if *data == nil || part.SchemaHeader == nil && (len(*data) < 5 || (*data)[0] > 1) {
		return name
	}
	isTooLarge := len(*data) > maxDecodedBytes
	if part.Subject = r.Topic + "-" + p.name; isTooLarge {
		part.Data = part.Data[:32] // enough to learn whether it has a schema
	}
	text, err := d.decoderFor(decoderUse{p.name, chosen == asExact}).DecodePart(ctx, part)
	var reason schemas.Reason
	if e, ok := errors.AsType[*schemas.Error](err); ok {
		reason = e.Reason
	}
	switch {
	case isTooLarge && (err == nil || reason == schemas.Unfit):
		d.failure = cmp.Or(d.failure, errTooLargeToDecode)
	case err == nil:
		*data, name.subject = text, part.Subject
		name.id, name.guid = part.SchemaID()
	case reason == schemas.NoSchemaID:
	case !d.isOwn || reason == schemas.TooLarge:
		d.failure = cmp.Or(d.failure, err)
	case reason == schemas.Unreachable || reason == schemas.Paused:
		d.failure = cmp.Or(d.failure, d.outage)
	case reason == schemas.Unusable:
		d.doubt = cmp.Or(d.doubt, err)
	}
	return name
}

// decodingNotes returns the note for a failure of a decoder, which may be nil.
func (v *visit) decodingNotes(failure error) []string {
	if failure == nil {
		return nil
	}
	if _, isExplained := errors.AsType[*schemas.Error](failure); !isExplained {
		failure = v.registryError(failure)
	}
	return []string{"Some data is shown as it is: " + failure.Error()}
}

// schemaLabel has what a page says about the schema of a key or value.
type schemaLabel struct {
	schemaName
	use      subjects.Version // subject and number of a version with the schema; zero: none is known
	isLinked bool             // the user may see the pages of schemas
}

// link returns the label for a page. A short one leaves out the subject if that is the topic's own.
func (l schemaLabel) link(isShort bool) (out link) {
	switch {
	case l.format != "":
		out.Text = l.format
	case l.id != 0:
		out = link{Text: "id " + itoa(l.id), URL: schemaURL(itoa(l.id))}
	case l.guid != "" && isShort:
		out = link{Text: "GUID " + l.guid[:8], URL: schemaURL(l.guid)}
	case l.guid != "":
		out = link{Text: "GUID " + l.guid, URL: schemaURL(l.guid)}
	}
	if l.use.Number != 0 {
		out.Text, out.URL = fmt.Sprintf("v%d, %s", l.use.Number, out.Text), versionURL(l.use.Subject, l.use.Number)
		if !isShort {
			out.Text = l.use.Subject + " " + out.Text
		} else if l.use.Subject != l.subject {
			out.Text = newSnippet([]byte(l.use.Subject), 30).Text + " " + out.Text
		}
	}
	if !l.isLinked {
		out.URL = ""
	}
	return out
}

// labelSchemas returns labels for some names. A label has only the id or GUID if the registry does not
// say more in time, or if the user may not see more.
func (v *visit) labelSchemas(ctx context.Context, d *decoder, names []schemaName) map[schemaName]schemaLabel {
	ctx, cancel := context.WithTimeout(ctx, schemaTimeout)
	defer cancel()
	registry := sync.OnceValues(func() (*subjects.Client, error) { return v.registry(ctx) })
	for _, name := range names {
		if _, isKnown := d.labels[name]; isKnown || !name.isSet() {
			continue
		}
		label := schemaLabel{schemaName: name}
		if name.format == "" {
			if client, err := registry(); err == nil {
				label.use, label.isLinked = findUse(ctx, client, name), true
			}
		}
		d.labels[name] = label
	}
	return d.labels
}

// findUse returns a version with a schema, if possible in the subject of its name, or the zero value.
func findUse(ctx context.Context, registry *subjects.Client, name schemaName) (use subjects.Version) {
	if name.guid != "" { // registries do not list the versions of a GUID
		if s, err := schemaByName(ctx, registry, name); err == nil {
			if v, err := registry.Lookup(ctx, name.subject, s.Schema, false); err == nil && v.GUID == name.guid {
				use.Subject, use.Number = v.Subject, v.Number
			}
		}
		return use
	}
	uses, _ := registry.Uses(ctx, name.id) // empty after an error
	if len(uses) == 0 {
		return use
	}
	return uses[max(0, slices.IndexFunc(uses, func(v subjects.Version) bool { return v.Subject == name.subject }))]
}

func (v *visit) labelRows(ctx context.Context, d *decoder, rows []recordRow) {
	var names []schemaName
	for _, row := range rows {
		names = append(names, row.schemas.value, row.schemas.key)
	}
	labels := v.labelSchemas(ctx, d, names)
	for i, row := range rows {
		rows[i].KeySchema, rows[i].ValueSchema = labels[row.schemas.key].link(true), labels[row.schemas.value].link(true)
	}
}
