package records

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/schemas"
)

// Decoder replaces the keys and values of records by their JSON text, as far as a schema
// registry has their schemas.
type Decoder struct {
	decoder  *schemas.Decoder
	note     func(text string)
	noted    map[schemas.Reason]bool
	warnings []*schemas.Error // about the key or value that is being decoded
}

// NewDecoder returns a decoder for a schema registry. It calls note with each note for the user.
func NewDecoder(o schemas.Options, note func(text string)) (d *Decoder, err error) {
	d = &Decoder{note: note, noted: map[schemas.Reason]bool{}}
	o.Warn = func(warning *schemas.Error) { d.warnings = append(d.warnings, warning) }
	d.decoder, err = schemas.NewDecoder(o)
	return d, err
}

// Decode replaces the key and the value of a record. What it cannot decode stays as it is. For each
// kind of reason it prints one note. It returns false if ctx has ended before the record was
// decoded.
func (s *Decoder) Decode(ctx context.Context, r *kgo.Record) bool {
	return s.DecodeKey(ctx, r) && s.DecodeValue(ctx, r)
}

// DecodeKey is Decode for the key alone.
func (s *Decoder) DecodeKey(ctx context.Context, r *kgo.Record) bool {
	return s == nil || s.decodePart(ctx, r, "key", schemas.KeySchemaHeader, &r.Key)
}

// DecodeValue is Decode for the value alone.
func (s *Decoder) DecodeValue(ctx context.Context, r *kgo.Record) bool {
	return s == nil || s.decodePart(ctx, r, "value", schemas.ValueSchemaHeader, &r.Value)
}

func (s *Decoder) decodePart(ctx context.Context, r *kgo.Record, name, header string, data *[]byte) bool {
	if *data == nil {
		return true
	}
	in := schemas.Part{Data: *data, Subject: r.Topic + "-" + name}
	for _, h := range r.Headers {
		if h.Key == header { // the last one counts, as for Confluent's Java client
			in.SchemaHeader = h.Value
		}
	}
	text, err := s.decoder.DecodePart(ctx, in)
	s.noteWarnings(r, name)
	if err == nil {
		*data = text
		return true
	}
	reason, ok := errors.AsType[*schemas.Error](err)
	isPlainKey := ok && name == "key" && reason.Reason == schemas.NoSchemaID // as most programs write
	if ok && !isPlainKey && !s.noted[reason.Reason] {
		s.noteOnce(reason.Reason, fmt.Sprintf("%s-%d: the %s at offset %d is printed as it is: %v. Others like it are not reported", r.Topic, r.Partition, name, r.Offset, err))
	}
	return ok
}

// noteWarnings prints a note for each new kind of warning about the key or value of a record.
func (s *Decoder) noteWarnings(r *kgo.Record, part string) {
	for _, warning := range s.warnings {
		if s.noted[warning.Reason] {
			continue
		}
		next := ""
		if warning.Reason == schemas.HiddenBranch {
			next = "; --union-branches shows it"
		}
		if warning.Reason.NeedsExact() {
			next += "; for 'kraftgo produce --encode', print it with --exact"
		}
		s.noteOnce(warning.Reason, fmt.Sprintf("%s-%d: the %s at offset %d: %v%s. Others like it are not reported", r.Topic, r.Partition, part, r.Offset, warning, next))
	}
	s.warnings = s.warnings[:0]
}

func (s *Decoder) noteOnce(reason schemas.Reason, text string) {
	if !s.noted[reason] {
		s.noted[reason] = true
		s.note(text)
	}
}

// BeginsWithSchemaID reports whether data has a zero byte and an id at its start. No schema has the
// id 0, with which the counts of Kafka Streams and other small longs begin.
func BeginsWithSchemaID(data []byte) bool {
	return len(data) >= 5 && data[0] == 0 && binary.BigEndian.Uint32(data[1:]) != 0
}
