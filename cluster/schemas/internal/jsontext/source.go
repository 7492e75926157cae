package jsontext

import (
	"bytes"
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// ParseSource checks the limits of a schema, and parses its text and those of its references. The
// texts may begin with a byte order mark. Those of Avro may have comments, as Apache Avro allows.
func ParseSource(s schema.Source) (root Value, references []Value, err error) {
	if len(s.References) > schema.MaxReferences {
		return Value{}, nil, fmt.Errorf("%w: it has %d references, and the limit is %d", schema.ErrTooLarge, len(s.References), schema.MaxReferences)
	}
	total := len(s.Text)
	for _, r := range s.References {
		total += len(r.Text)
	}
	if total > schema.MaxTotalBytes {
		return Value{}, nil, fmt.Errorf("%w: it has %d bytes with its references, and the limit is %d", schema.ErrTooLarge, total, schema.MaxTotalBytes)
	}
	parse := func(text string) (Value, error) {
		if len(text) > schema.MaxTextBytes {
			return Value{}, fmt.Errorf("%w: the text has %d bytes, and the limit is %d", schema.ErrTooLarge, len(text), schema.MaxTextBytes)
		}
		d := new(Document)
		return d.Root(), d.parse(bytes.TrimPrefix([]byte(text), byteOrderMark), s.Format == schema.Avro)
	}
	if root, err = parse(s.Text); err != nil {
		return Value{}, nil, err
	}
	references = make([]Value, len(s.References))
	for i, r := range s.References {
		if references[i], err = parse(r.Text); err != nil {
			return Value{}, nil, InReference(r.Name, err)
		}
	}
	return root, references, nil
}

// InReference adds the name of a reference to an error in its text.
func InReference(name string, err error) error {
	return fmt.Errorf("reference %q: %w", Shorten(name), err)
}
