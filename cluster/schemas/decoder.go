package schemas

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"time"
)

const (
	// maxTextBytes limits the text of one key or value. A few bytes of a record may stand for long
	// names and many default values of its schema.
	maxTextBytes = 256 << 20
	// maxSchemas is how many ids a decoder remembers. Ids without a usable schema count too.
	maxSchemas = 10_000
	// maxMissing is the number of ids in a row after which the decoder pauses, if the registry has
	// none of them.
	maxMissing = 100
	// pause is how long the decoder sends no request after the registry did not answer, or had none
	// of the last maxMissing ids.
	pause = 10 * time.Second
)

// Reason is one of the reasons below why data was not decoded. The text of an [Error] says more.
type Reason string

// The reasons.
const (
	NoSchemaID  Reason = "no schema id"        // the data is in another format
	Unreachable Reason = "registry"            // the registry did not answer, or refused the request
	NotFound    Reason = "schema not found"    // the registry has no schema with the id
	Unusable    Reason = "schema not usable"   // the schema is faulty, of an unknown kind, or a reference is missing
	Unfit       Reason = "data does not fit"   // the data is damaged, or has another schema
	Paused      Reason = "registry not asked"  // the schema is not known, and no request is sent for a while
	TooLarge    Reason = "text would be large" // the text would have more than maxTextBytes
)

// The reasons of an [Error] that is passed to [Options.Warn]. The data is decoded nevertheless.
const (
	HiddenBranch   Reason = "union branch not shown" // see [Options.UnionBranches]
	IrregularValue Reason = "value has no JSON text" // it is printed as its plain fields
	UnknownFields  Reason = "fields not in the schema"
	AmbiguousType  Reason = "message type is ambiguous"
	AmbiguousBytes Reason = "bytes look like base64"
	HiddenMessage  Reason = "message type not shown" // it is not the first one of its file
	AlteredValue   Reason = "text alters a value"    // also with [Options.Exact]
)

// NeedsExact reports whether a warning is about something that [Options.Exact] would show or keep.
func (r Reason) NeedsExact() bool {
	return r == HiddenBranch || r == IrregularValue || r == UnknownFields || r == AmbiguousBytes || r == HiddenMessage
}

// output is the part of [Options] that concerns the text.
type output struct {
	unionBranches bool
	isExact       bool
	onWarning     func(*Error) // may be nil
	maxTextBytes  int
	// prefersCountedEntries is set for one schema. Protobuf that fits two messages is then printed as
	// the one for which the encoder writes its path. The records of older ids must keep their text.
	prefersCountedEntries bool
}

func (o output) textLimit() int { return cmp.Or(o.maxTextBytes, maxTextBytes) }

func (o output) warn(reason Reason, text string) {
	if o.onWarning != nil {
		o.onWarning(&Error{Reason: reason, text: text})
	}
}

// Error says why data was not decoded.
type Error struct {
	Reason Reason
	text   string
	cause  error
}

// Error implements error.
func (e *Error) Error() string {
	if e.cause == nil {
		return e.text
	}
	return e.text + ": " + e.cause.Error()
}

// Unwrap returns the error of the registry's client or of a library, or nil.
func (e *Error) Unwrap() error { return e.cause }

// errTooLarge is returned for data whose text would be too large.
var errTooLarge = &Error{Reason: TooLarge, text: fmt.Sprintf("it is too large to print: its JSON would pass the limit, by default %d MiB, or it has far more values than bytes", maxTextBytes>>20)}

// decodeFunc returns the JSON text of data that has a certain schema.
type decodeFunc func(data []byte) ([]byte, error)

// knownSchema is what a decoder remembers for an id.
type knownSchema struct {
	decode decodeFunc
	err    *Error // why there is no decode
}

// Decoder decodes keys and values. Its methods must not be called at the same time.
type Decoder struct {
	registry *registry
	known    map[schemaID]knownSchema
	missing  int              // ids in a row that the registry does not have
	pauseEnd time.Time        // until then, no request is sent
	now      func() time.Time // the clock
}

// NewDecoder returns a decoder. It checks the options, but does not connect to the registry yet.
func NewDecoder(o Options) (*Decoder, error) {
	r, err := newRegistry(o)
	if err != nil {
		return nil, err
	}
	return &Decoder{registry: r, known: map[schemaID]knownSchema{}, now: time.Now}, nil
}

// Decode returns the JSON text of a key or value, in one line. It returns an [Error], or the error
// of ctx if that has ended. It asks the registry only for ids that the decoder does not remember.
// The decoder remembers an id, with or without a usable schema, unless the registry did not answer
// or refused the request.
func (d *Decoder) Decode(ctx context.Context, data []byte) ([]byte, error) {
	return d.DecodePart(ctx, Part{Data: data})
}

// DecodePart is [Decoder.Decode] for data whose schema may be named in a header, or be in another
// context of the registry than the default one.
func (d *Decoder) DecodePart(ctx context.Context, p Part) ([]byte, error) {
	id, data, ok := p.split()
	if !ok {
		return nil, &Error{Reason: NoSchemaID, text: "it does not begin with the id of a schema"}
	}
	s, err := d.schema(ctx, id)
	if err != nil {
		return nil, err
	}
	text, err := s.decode(data)
	if _, isOwn := errors.AsType[*Error](err); err != nil && !isOwn {
		err = &Error{Reason: Unfit, text: fmt.Sprintf("it does not fit schema %s", id), cause: err}
	}
	return text, err
}

// schema returns the schema with an id.
func (d *Decoder) schema(ctx context.Context, id schemaID) (knownSchema, error) {
	s, ok := d.known[id]
	if !ok {
		if d.now().Before(d.pauseEnd) {
			return s, &Error{Reason: Paused, text: fmt.Sprintf("schema %s is not known yet, and the registry at %s is asked again only after some seconds", id, d.registry)}
		}
		var err error
		s.decode, err = d.registry.load(ctx, id)
		if ctx.Err() != nil {
			return s, ctx.Err()
		}
		if errors.As(err, &s.err) {
			d.noteFailure(s.err.Reason)
		} else {
			d.missing = 0
		}
		if s.err == nil || s.err.Reason != Unreachable {
			if len(d.known) >= maxSchemas {
				clear(d.known)
			}
			d.known[id] = s
		}
	}
	if s.err != nil {
		return s, s.err
	}
	return s, nil
}

// noteFailure begins a pause if more requests would probably fail too.
func (d *Decoder) noteFailure(reason Reason) {
	if reason == NotFound {
		d.missing++
	}
	if reason == Unreachable || d.missing >= maxMissing {
		d.missing = 0
		d.pauseEnd = d.now().Add(pause)
	}
}

// decodeJSON is the [decodeFunc] of JSON Schema.
func decodeJSON(data []byte) ([]byte, error) {
	text := jsontext.Value(bytes.Clone(data))
	if err := text.Compact(); err != nil {
		return nil, err
	}
	return text, nil
}
