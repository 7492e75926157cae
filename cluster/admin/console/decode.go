package console

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/schemas"
)

// Each byte of a key or value can become hundreds in memory while it is decoded.
const (
	maxDecodedBytes = 256 << 10
	maxDecodedText  = maxTreeBytes
)

// decoder turns the keys and values of one request's records into JSON, with the schemas of the registry.
type decoder struct {
	schemas *schemas.Decoder // nil: there is no registry
	failure error            // the first
}

// newDecoder returns a decoder, and a function that the caller must call when it is done with it.
func (c *Console) newDecoder() (_ *decoder, release func()) {
	if c.opts.Registry == nil {
		return &decoder{}, func() {}
	}
	d, ok := c.decoders.Get().(*schemas.Decoder)
	if !ok {
		d, _ = schemas.NewDecoder(*c.opts.Registry) // New has checked the options
	}
	return &decoder{schemas: d}, func() { c.decoders.Put(d) }
}

// decode replaces the key and the value of a record, and reports which it has replaced.
func (d *decoder) decode(ctx context.Context, r *kgo.Record) (key, value bool) {
	if d.schemas == nil {
		return false, false
	}
	return d.decodePart(ctx, r, &r.Key, "-key", schemas.KeySchemaHeader), d.decodePart(ctx, r, &r.Value, "-value", schemas.ValueSchemaHeader)
}

func (d *decoder) decodePart(ctx context.Context, r *kgo.Record, data *[]byte, suffix, header string) bool {
	part := schemas.Part{Data: *data}
	for _, h := range r.Headers {
		if h.Key == header {
			part.SchemaHeader = h.Value
		}
	}
	if *data == nil || part.SchemaHeader == nil && (len(*data) < 5 || (*data)[0] > 1) {
		return false
	}
	if len(*data) > maxDecodedBytes {
		d.failure = cmp.Or(d.failure, errors.New("the console decodes at most 256 KiB of a record; 'kraftgo consume --registry' decodes more"))
		return false
	}
	part.Subject = r.Topic + suffix
	text, err := d.schemas.DecodePart(ctx, part)
	if reason := new(schemas.Error); err != nil && d.failure == nil && !(errors.As(err, &reason) && reason.Reason == schemas.NoSchemaID) {
		d.failure = err
	}
	if err == nil {
		*data = text
	}
	return err == nil
}

func (d *decoder) notes() []string {
	if d.failure == nil {
		return nil
	}
	return []string{"Some data is shown as it is: " + d.failure.Error()}
}
