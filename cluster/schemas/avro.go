package schemas

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/twmb/avro"
)

// avroDecoder decodes data that has an Avro schema. While the library decodes, it calls the
// functions that are listed in the method options. It calls them for each record, array and map,
// and for values whose usual type in Go does not say how they are to be printed.
type avroDecoder struct {
	schema *avro.Schema
	root   *avro.SchemaNode
	// fields has the names of the fields of each record type, in the order of the schema.
	fields            map[avroName][]string
	fieldTypes        map[avroName][]avro.SchemaField // of the same records
	valuesLeft        int                             // how many more values the data may have
	hasAmbiguousUnion bool                            // see avroSimplifier
	output            output
}

// avroName identifies a named type.
type avroName struct{ namespace, name string }

// avroNameOf returns the same name, whether or not the node has its namespace in a dotted name.
func avroNameOf(node *avro.SchemaNode) avroName {
	if namespace, name, isDotted := strings.CutLast(node.Name, "."); isDotted {
		return avroName{namespace, name}
	}
	return avroName{node.Namespace, node.Name}
}

func newAvroDecoder(text string, needed []source, o output) (decodeFunc, error) {
	d := &avroDecoder{fields: map[avroName][]string{}, fieldTypes: map[avroName][]avro.SchemaField{}, output: o}
	options := d.options()
	cache, simplifier := avro.SchemaCache{}, avroSimplifier{}
	parse := func(text string) (*avro.Schema, error) {
		text, err := simplifier.simplify(text)
		if err != nil {
			return nil, err
		}
		return cache.Parse(text, options...)
	}
	// A schema that defines two types can be in needed twice, once for each type. It must be parsed
	// only once.
	parsed := map[string]bool{}
	for _, s := range needed {
		if parsed[s.text] {
			continue
		}
		parsed[s.text] = true
		schema, err := parse(s.text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.name, err)
		}
		d.addFields(schema.Root())
	}
	var err error
	if d.schema, err = parse(text); err != nil {
		return nil, err
	}
	d.root = d.schema.Root()
	d.addFields(d.root)
	d.hasAmbiguousUnion = simplifier.hasAmbiguousUnion
	if d.root.Type == "bytes" && d.root.LogicalType == "" {
		// Confluent's serializers write such a value without its length.
		return func(data []byte) ([]byte, error) { return d.output.appendAvro(nil, data) }, nil
	}
	return d.decode, nil
}

// addFields adds the records that a schema defines to d.fields.
func (d *avroDecoder) addFields(node *avro.SchemaNode) {
	if node == nil {
		return
	}
	if len(node.Fields) > 0 {
		name := avroNameOf(node)
		names := make([]string, len(node.Fields))
		for i := range node.Fields {
			names[i] = node.Fields[i].Name
			d.addFields(&node.Fields[i].Type)
		}
		d.fields[name], d.fieldTypes[name] = names, node.Fields
	}
	d.addFields(node.Items)
	d.addFields(node.Values)
	for i := range node.Branches {
		d.addFields(&node.Branches[i])
	}
}

// decode is a [decodeFunc].
func (d *avroDecoder) decode(data []byte) ([]byte, error) {
	// Some values take no bytes, such as records without fields. So a few bytes can be an array of
	// any number of them, and the number must be limited. The limit is far above what real data
	// has, which is less than one value for each byte. Only records in records add some values,
	// since such a record counts as a value, and so does each of its fields.
	d.valuesLeft = min(4*len(data)+1<<16, d.output.textLimit()/2) // a value has two characters at least
	var value any
	options := []avro.Opt{avro.AliasInput()} // the value is printed before decode returns
	if d.output.unionBranches || d.output.isExact {
		options = append(options, avro.TaggedUnions())
	}
	rest, err := d.schema.Decode(data, &value, options...)
	switch {
	case d.valuesLeft < 0:
		return nil, errTooLarge
	case err != nil:
		return nil, err
	case len(rest) > 0:
		return nil, fmt.Errorf("%d bytes are left over", len(rest))
	case d.dropsTags():
		value = dropNeedlessTags(d.root, value)
	case d.hasAmbiguousUnion && !d.output.unionBranches:
		d.output.warn(HiddenBranch, "its schema has a union of types that may look the same, and the text does not say which one a value has")
	}
	return d.output.appendAvro(make([]byte, 0, 2*len(data)+64), value)
}

// options returns what the library needs to parse a schema for this decoder.
func (d *avroDecoder) options() []avro.SchemaOpt {
	var out []avro.SchemaOpt
	add := func(kind, logical string, decode func(any, *avro.SchemaNode) (any, error)) {
		out = append(out, avro.WithCustomType(avro.CustomType{AvroType: kind, LogicalType: logical, Decode: decode}))
	}
	for logical, convert := range avroTimes {
		add("", logical, func(v any, _ *avro.SchemaNode) (any, error) { return convert(v), nil })
	}
	add("", "decimal", avroDecimal)
	add("bytes", "big-decimal", avroBigDecimal)
	add("record", "", d.record)
	add("error", "", d.record)
	add("array", "", d.array)
	add("map", "", d.mapping)
	// Registries have schemas with names that the specification does not allow, such as order-id.
	return append(out, avro.WithLaxNames(func(string) error { return nil }))
}

// count counts values, and returns an error if there are too many.
func (d *avroDecoder) count(values int) error {
	if d.valuesLeft -= values; d.valuesLeft < 0 {
		return errTooLarge
	}
	return nil
}

// avroRecord is a record whose fields have the order of the schema.
type avroRecord struct {
	fields []string
	values map[string]any
}

func (d *avroDecoder) record(v any, node *avro.SchemaNode) (any, error) {
	values, ok := v.(map[string]any)
	if !ok {
		return nil, avro.ErrSkipCustomType
	}
	name := avroNameOf(node)
	if d.dropsTags() {
		fields := d.fieldTypes[name]
		for i := range fields {
			values[fields[i].Name] = dropNeedlessTags(&fields[i].Type, values[fields[i].Name])
		}
	}
	return avroRecord{d.fields[name], values}, d.count(len(values))
}

func (d *avroDecoder) array(v any, _ *avro.SchemaNode) (any, error) {
	if list, ok := v.([]any); ok {
		return v, d.count(len(list))
	}
	return v, nil
}

func (d *avroDecoder) mapping(v any, _ *avro.SchemaNode) (any, error) {
	if values, ok := v.(map[string]any); ok {
		return v, d.count(len(values))
	}
	return v, nil
}

// avroTimes has, for each logical type that is a time, the function that returns its text. A number
// that is out of range stays a number.
var avroTimes = map[string]func(any) any{
	"date":                   func(v any) any { return timeText(v, 24*time.Hour, time.DateOnly) },
	"time-millis":            func(v any) any { return clockText(v, time.Millisecond) },
	"time-micros":            func(v any) any { return clockText(v, time.Microsecond) },
	"timestamp-millis":       func(v any) any { return timeText(v, time.Millisecond, time.RFC3339Nano) },
	"timestamp-micros":       func(v any) any { return timeText(v, time.Microsecond, time.RFC3339Nano) },
	"timestamp-nanos":        func(v any) any { return timeText(v, time.Nanosecond, time.RFC3339Nano) },
	"local-timestamp-millis": func(v any) any { return timeText(v, time.Millisecond, localTime) },
	"local-timestamp-micros": func(v any) any { return timeText(v, time.Microsecond, localTime) },
	"local-timestamp-nanos":  func(v any) any { return timeText(v, time.Nanosecond, localTime) },
}

// localTime is RFC 3339 without a zone.
const localTime = "2006-01-02T15:04:05.999999999"

func wholeNumber(v any) (int64, bool) {
	switch n := v.(type) {
	case int32:
		return int64(n), true
	case int64:
		return n, true
	}
	return 0, false
}

// timeText returns the time that is v units after 1970. It returns v if RFC 3339 has no text for
// this time, because the year is not between 0 and 9999.
func timeText(v any, unit time.Duration, layout string) any {
	n, ok := wholeNumber(v)
	if !ok {
		return v
	}
	var t time.Time
	if unit > time.Second {
		t = time.Unix(n*int64(unit/time.Second), 0)
	} else {
		perSecond := int64(time.Second / unit)
		t = time.Unix(n/perSecond, n%perSecond*int64(unit))
	}
	if t = t.UTC(); t.Year() < 0 || t.Year() > 9999 {
		return v
	}
	return t.Format(layout)
}

// clockText returns the time of day that is v units after midnight.
func clockText(v any, unit time.Duration) any {
	n, ok := wholeNumber(v)
	if !ok || n < 0 || n >= int64(24*time.Hour/unit) {
		return v
	}
	return time.Time{}.Add(time.Duration(n) * unit).Format("15:04:05.999999999")
}

// numberText is a number in JSON.
type numberText string

// maxDecimalBytes limits the size of decimals. Printing one takes time that grows faster than its
// size.
const maxDecimalBytes = 4 << 10

// avroDecimal returns a decimal as a number with all its digits.
func avroDecimal(v any, node *avro.SchemaNode) (any, error) {
	b, ok := v.([]byte)
	if !ok {
		return nil, avro.ErrSkipCustomType
	}
	return decimalText(b, node.Scale)
}

// avroBigDecimal returns a decimal that has its scale in the data: the digits as bytes, then an int.
func avroBigDecimal(v any, _ *avro.SchemaNode) (any, error) {
	b, _ := v.([]byte)
	length, n := binary.Varint(b)
	if n <= 0 || length < 0 || length > int64(len(b)-n) {
		return nil, errors.New("a big-decimal is cut short")
	}
	digits, rest := b[n:n+int(length)], b[n+int(length):]
	scale, n := binary.Varint(rest)
	if n <= 0 || n < len(rest) || scale != int64(int32(scale)) {
		return nil, errors.New("a big-decimal has no valid scale")
	}
	return decimalText(digits, int(scale))
}

// decimalText returns the number with some digits, in two's complement, and a scale.
func decimalText(b []byte, scale int) (any, error) {
	if len(b) > maxDecimalBytes {
		return nil, fmt.Errorf("a decimal has %d bytes, and %d are the most that can be printed", len(b), maxDecimalBytes)
	}
	unscaled := new(big.Int).SetBytes(b)
	if len(b) > 0 && b[0]&0x80 != 0 {
		unscaled.Sub(unscaled, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
	}
	sign := ""
	if unscaled.Sign() < 0 {
		sign = "-"
	}
	digits := unscaled.Abs(unscaled).String()
	// A number below 1 is written with an exponent if it would have more zeros than this between
	// the point and the first digit.
	const maxZerosAfterPoint = 40
	switch {
	case scale == 0:
		return numberText(sign + digits), nil
	case scale < 0 || scale > len(digits)+maxZerosAfterPoint:
		return numberText(fmt.Sprintf("%s%se%d", sign, digits, -scale)), nil
	case scale >= len(digits):
		return numberText(sign + "0." + strings.Repeat("0", scale-len(digits)) + digits), nil
	default:
		return numberText(sign + digits[:len(digits)-scale] + "." + digits[len(digits)-scale:]), nil
	}
}
