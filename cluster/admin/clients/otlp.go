package clients

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kraftgo/kraftgo/cluster/report/clientreport"
)

// metric is one value for all series with a name.
type metric struct {
	name  string
	value float64
}

const (
	maxMetrics         = 512 // besides the default ones; a thread of Kafka Streams has 236
	maxMetricNameBytes = 200
	// maxValue keeps the sums of all instances finite.
	maxValue = 1e30
)

// The numbers of the fields of OpenTelemetry's MetricsData that lead to the values. Histograms are passed over.
const (
	fieldResourceMetrics = 1
	fieldScopeMetrics    = 2
	fieldMetric          = 2
	fieldName            = 1
	fieldGauge           = 5
	fieldSum             = 7
	fieldPoint           = 1
	fieldDouble          = 4
	fieldInt             = 6
)

var errNotOTLP = errors.New("the metrics are not in the format of OpenTelemetry")

// decodeMetrics reads a MetricsData message. Its memory depends on the names that it keeps, and not on the number of
// series, as that of the generated code would.
func decodeMetrics(data []byte) ([]metric, error) {
	var d decoder
	d.eachMessage(data, fieldResourceMetrics, func(resource []byte) {
		d.eachMessage(resource, fieldScopeMetrics, func(scope []byte) { d.eachMessage(scope, fieldMetric, d.addMetric) })
	})
	if d.hasFailed {
		return nil, errNotOTLP
	}
	out := make([]metric, 0, len(d.names))
	for i, name := range d.names {
		if value, ok := d.values[i].Value(name); ok {
			out = append(out, metric{name, value})
		}
	}
	return slices.Clip(out), nil
}

type decoder struct {
	names     []string
	values    []clientreport.Combination
	indexes   map[string]int
	others    int // names that are not those of default metrics
	hasFailed bool
}

// eachField calls f with the encoded value of each field of a message.
func (d *decoder) eachField(b []byte, f func(protowire.Number, protowire.Type, []byte)) {
	for len(b) > 0 && !d.hasFailed {
		number, kind, n := protowire.ConsumeTag(b)
		size := -1
		if n > 0 && kind != protowire.StartGroupType {
			size = protowire.ConsumeFieldValue(number, kind, b[n:])
		}
		if d.hasFailed = size < 0; !d.hasFailed {
			f(number, kind, b[n:n+size])
			b = b[n+size:]
		}
	}
}

// eachMessage calls f with the content of each field with a number that has a length.
func (d *decoder) eachMessage(b []byte, wanted protowire.Number, f func([]byte)) {
	d.eachField(b, func(number protowire.Number, kind protowire.Type, value []byte) {
		if number == wanted && kind == protowire.BytesType {
			content, _ := protowire.ConsumeBytes(value) // eachField has checked it
			f(content)
		}
	})
}

func (d *decoder) addMetric(b []byte) {
	var name []byte
	d.eachMessage(b, fieldName, func(text []byte) { name = text })
	i := d.indexOf(bytes.TrimPrefix(name, []byte(clientreport.Prefix)))
	if i < 0 {
		return
	}
	addValue := func(number protowire.Number, kind protowire.Type, encoded []byte) {
		if kind != protowire.Fixed64Type || number != fieldDouble && number != fieldInt {
			return
		}
		bits, _ := protowire.ConsumeFixed64(encoded)
		value := float64(int64(bits))
		if number == fieldDouble {
			value = math.Float64frombits(bits)
		}
		if math.Abs(value) < maxValue { // Java has NaN for a mean of nothing
			d.values[i].Add(value)
		}
	}
	for _, field := range []protowire.Number{fieldGauge, fieldSum} {
		d.eachMessage(b, field, func(series []byte) {
			d.eachMessage(series, fieldPoint, func(point []byte) { d.eachField(point, addValue) })
		})
	}
}

// indexOf returns the place of a name, or -1 if it is not kept.
func (d *decoder) indexOf(name []byte) int {
	if i, ok := d.indexes[string(name)]; ok {
		return i
	}
	text := defaultNames[string(name)]
	if text == "" {
		if len(name) == 0 || len(name) > maxMetricNameBytes || d.others == maxMetrics || !utf8.Valid(name) {
			return -1
		}
		text, d.others = string(name), d.others+1
	}
	if d.indexes == nil {
		d.indexes = map[string]int{}
	}
	d.indexes[text], d.names, d.values = len(d.names), append(d.names, text), append(d.values, clientreport.Combination{})
	return len(d.names) - 1
}
