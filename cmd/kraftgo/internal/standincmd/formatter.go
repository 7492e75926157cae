package standincmd

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// formatter prints records as Kafka's DefaultMessageFormatter does. It has that one's properties.
type formatter map[string]string

const deserializerPackage = "org.apache.kafka.common.serialization."

var deserializers = map[string]struct {
	size int // in bytes; 0: any
	text func([]byte) string
}{
	deserializerPackage + "StringDeserializer":  {0, func(b []byte) string { return string(b) }},
	deserializerPackage + "IntegerDeserializer": {4, func(b []byte) string { return fmt.Sprint(int32(binary.BigEndian.Uint32(b))) }},
	deserializerPackage + "LongDeserializer":    {8, func(b []byte) string { return fmt.Sprint(int64(binary.BigEndian.Uint64(b))) }},
	deserializerPackage + "DoubleDeserializer":  {8, func(b []byte) string { return javaDouble(math.Float64frombits(binary.BigEndian.Uint64(b))) }},
}

func newFormatter(a arguments) (formatter, error) {
	switch class := a.value("formatter"); class {
	case "", "kafka.tools.DefaultMessageFormatter", "org.apache.kafka.tools.consumer.DefaultMessageFormatter":
	default:
		return nil, fmt.Errorf("%w --formatter %q", errUnsupported, class)
	}
	f := formatter{
		"print.timestamp": "false", "print.partition": "false", "print.offset": "false", "print.headers": "false", "print.key": "false", "print.value": "true",
		"key.separator": "\t", "line.separator": "\n", "headers.separator": ",", "null.literal": "null",
		"key.deserializer": deserializerPackage + "StringDeserializer", "value.deserializer": deserializerPackage + "StringDeserializer",
	}
	for _, pair := range a.flags["property"] {
		name, value, _ := strings.Cut(pair, "=")
		if _, isKnown := f[name]; !isKnown {
			return nil, fmt.Errorf("%w the property %q", errUnsupported, name)
		}
		if strings.HasSuffix(name, ".deserializer") && deserializers[value].text == nil {
			return nil, fmt.Errorf("%w the deserializer %q", errUnsupported, value)
		}
		f[name] = value
	}
	return f, nil
}

func (f formatter) print(w io.Writer, r *kgo.Record, isTerminal bool) error {
	var fields []string
	if isTrue(f["print.timestamp"]) {
		kind := "CreateTime:"
		if r.Attrs.TimestampType() == 1 {
			kind = "LogAppendTime:"
		}
		fields = append(fields, fmt.Sprint(kind, r.Timestamp.UnixMilli()))
	}
	if isTrue(f["print.partition"]) {
		fields = append(fields, fmt.Sprint("Partition:", r.Partition))
	}
	if isTrue(f["print.offset"]) {
		fields = append(fields, fmt.Sprint("Offset:", r.Offset))
	}
	if isTrue(f["print.headers"]) {
		fields = append(fields, f.headers(r.Headers))
	}
	for _, part := range []struct {
		name    string
		content []byte
	}{{"key", r.Key}, {"value", r.Value}} {
		switch d := deserializers[f[part.name+".deserializer"]]; {
		case !isTrue(f["print."+part.name]):
		case part.content == nil:
			fields = append(fields, f["null.literal"])
		case d.size != 0 && d.size != len(part.content):
			return fmt.Errorf("the %s at offset %d of %s-%d does not have the size %d; choose another %[1]s.deserializer", part.name, r.Offset, r.Topic, r.Partition, d.size)
		default:
			fields = append(fields, d.text(part.content))
		}
	}
	if fields == nil {
		return nil
	}
	line := strings.Join(fields, f["key.separator"]) + f["line.separator"]
	if isTerminal {
		line = escape.Text(line)
	}
	_, err := io.WriteString(w, line)
	return err
}

func (f formatter) headers(headers []kgo.RecordHeader) string {
	if len(headers) == 0 {
		return "NO_HEADERS"
	}
	var pairs []string
	for _, h := range headers {
		value := string(h.Value)
		if h.Value == nil {
			value = f["null.literal"]
		}
		pairs = append(pairs, h.Key+":"+value)
	}
	return strings.Join(pairs, f["headers.separator"])
}

// javaDouble returns a number as Java prints it: 1024.0, or 2.0E7.
func javaDouble(v float64) string {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return strings.NewReplacer("+", "", "Inf", "Infinity").Replace(fmt.Sprint(v))
	}
	format := byte('f')
	if size := math.Abs(v); size >= 1e7 || size > 0 && size < 1e-3 {
		format = 'E'
	}
	digits, exponent, hasExponent := strings.Cut(strconv.FormatFloat(v, format, -1, 64), "E")
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	if hasExponent {
		digits += "E" + strings.NewReplacer("+0", "", "+", "", "-0", "-").Replace(exponent)
	}
	return digits
}
