package console

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/records/formats"
	"github.com/kraftgo/kraftgo/storage/inspect/decode"
)

// The parameters keyas and valueas have one of these words, or the name of a format. They may be empty for asGuessed.
const (
	asGuessed = "guess"
	asExact   = "exact" // as guessed, but data with a schema gets the text of schemas.Options.Exact
	asStored  = "stored"
)

// isAutomatic reports whether a choice leaves it to the console to find the schema or format.
func isAutomatic(chosen string) bool { return chosen == asGuessed || chosen == asExact }

// chosenFormats says how keys and values are decoded.
type chosenFormats struct{ key, value string }

func readFormats(query url.Values) (chosenFormats, error) {
	c := chosenFormats{cmp.Or(query.Get("keyas"), asGuessed), cmp.Or(query.Get("valueas"), asGuessed)}
	for _, name := range []string{c.key, c.value} {
		if !isAutomatic(name) && name != asStored && formats.Named(name) == nil {
			return c, fmt.Errorf("there is no format %.40q; choose one in the form of the Records tab", name)
		}
	}
	return c, nil
}

func (c chosenFormats) areGuessed() bool { return c == chosenFormats{asGuessed, asGuessed} }

func (c chosenFormats) of(p recordPart) string {
	if p.name == keyPart.name {
		return c.key
	}
	return c.value
}

// formatParams returns the parameters that pass the URL's formats on.
func (v *visit) formatParams() []string {
	return []string{"keyas", v.param("keyas"), "valueas", v.param("valueas")}
}

func formatChoices() []choice {
	list := []choice{{"", "guessed"}, {asExact, "exact"}, {asStored, "stored"}}
	for _, f := range formats.All {
		list = append(list, choice{f.Name, f.Label})
	}
	return list
}

// decodeAs is decode, but also knows Kafka's internal topics and the formats without a schema.
func (d *decoder) decodeAs(ctx context.Context, r *kgo.Record, chosen chosenFormats) recordSchemas {
	if chosen.areGuessed() {
		if names, ok := decodeInternal(r); ok {
			return names
		}
	}
	return recordSchemas{d.decodePartAs(ctx, r, keyPart, chosen.key), d.decodePartAs(ctx, r, valuePart, chosen.value)}
}

func (d *decoder) decodePartAs(ctx context.Context, r *kgo.Record, p recordPart, chosen string) (name schemaName) {
	if isAutomatic(chosen) {
		if name = d.decodePart(ctx, r, p, chosen); name.isSet() {
			return name
		}
	}
	f, text, err := decodeFormat(*p.of(r), chosen)
	if err != nil && d.failure == nil {
		d.failure = formatError{fmt.Errorf("the %s at offset %d of partition %d: %w. Choose another format", p.name, r.Offset, r.Partition, err)}
	}
	if f != nil {
		if *p.of(r), name.format = text, f.Label; isAutomatic(chosen) {
			name.format += "?"
		}
	}
	return name
}

// formatError says that data is not in the format that the user has chosen.
type formatError struct{ error }

// matchesAsStored reports whether a record matches a filter with the stored bytes of the parts whose format was only guessed.
func matchesAsStored(ctx context.Context, f *records.Filter, r *kgo.Record, names recordSchemas, key, value []byte) bool {
	isKeyGuessed, isValueGuessed := strings.HasSuffix(names.key.format, "?"), strings.HasSuffix(names.value.format, "?")
	if !isKeyGuessed && !isValueGuessed {
		return false
	}
	stored := *r
	if isKeyGuessed {
		stored.Key = key
	}
	if isValueGuessed {
		stored.Value = value
	}
	return f.MatchesWithin(ctx, &stored)
}

// decodeFormat returns the format of data without a schema, and its text. The format is nil if data stays as it is.
func decodeFormat(data []byte, chosen string) (f *formats.Format, text []byte, err error) {
	switch {
	case data == nil || chosen == asStored:
		return nil, nil, nil
	case isAutomatic(chosen):
		f, text = formats.Guess(data)
		return f, text, nil
	}
	f = formats.Named(chosen)
	if text, err = f.Decode(data); err != nil {
		return nil, nil, err
	}
	return f, text, nil
}

// decodeInternal decodes a record of __consumer_offsets or __transaction_state.
func decodeInternal(r *kgo.Record) (names recordSchemas, ok bool) {
	if len(r.Key)+len(r.Value) > maxDecodedBytes {
		return names, false
	}
	decoded := decode.Record(r.Topic, r.Key, r.Value)
	if decoded == nil {
		return names, false
	}
	if r.Key, names.key.format = decoded.Key, decoded.Name; r.Value != nil {
		r.Value, names.value.format = decoded.Value, fmt.Sprint("version ", decoded.Version)
	}
	return names, true
}

func formatEncoding(f *formats.Format) encoding {
	return encoding{name: f.Name, label: f.Label, encode: func(_ context.Context, text []byte) ([]byte, error) { return f.Encode(text) }}
}
