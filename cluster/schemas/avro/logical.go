package avro

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
)

// logicalType says how a value is written in JSON. Only Encode uses it.
type logicalType struct {
	name             string
	precision, scale int64 // of a decimal
}

// timeType is a logical type that counts units since 1970 or since midnight.
type timeType struct {
	kind   kind
	unit   time.Duration
	layout string
}

const localTime = "2006-01-02T15:04:05"

var timeTypes = map[string]timeType{
	"date":                   {kindInt, 24 * time.Hour, time.DateOnly},
	"time-millis":            {kindInt, time.Millisecond, time.TimeOnly},
	"time-micros":            {kindLong, time.Microsecond, time.TimeOnly},
	"timestamp-millis":       {kindLong, time.Millisecond, time.RFC3339},
	"timestamp-micros":       {kindLong, time.Microsecond, time.RFC3339},
	"timestamp-nanos":        {kindLong, time.Nanosecond, time.RFC3339},
	"local-timestamp-millis": {kindLong, time.Millisecond, localTime},
	"local-timestamp-micros": {kindLong, time.Microsecond, localTime},
	"local-timestamp-nanos":  {kindLong, time.Nanosecond, localTime},
}

// parseLogicalType returns the logical type of n if it fits. An attribute that the object of the
// type lacks is taken from that of its field.
func parseLogicalType(n *node, object, owner jsontext.Value) *logicalType {
	if n.kind == kindNull {
		return nil
	}
	attribute := func(name string) jsontext.Value { return cmp.Or(object.Get(name), owner.Get(name)) }
	integer := func(name string) int64 {
		v := attribute(name)
		if v.Kind() <= jsontext.Null {
			return 0
		}
		i, err := strconv.ParseInt(cmp.Or(v.Text(), string(v.Raw())), 10, 32)
		if err != nil {
			return -1
		}
		return i
	}
	l, fits := logicalType{name: attribute("logicalType").Text()}, false
	switch l.name {
	case "uuid":
		fits = n.kind == kindFixed && n.size == 16 // as a string it needs no conversion
	case "duration":
		fits = n.kind == kindFixed && n.size == 12
	case "big-decimal":
		fits = n.kind == kindBytes
	case "decimal":
		l.precision, l.scale = integer("precision"), integer("scale")
		hasRoom := n.kind == kindBytes || n.kind == kindFixed && float64(l.precision) <= (8*float64(n.size)-1)*math.Log10(2)
		fits = hasRoom && l.precision > 0 && l.scale >= 0 && l.scale <= l.precision
	default:
		t, ok := timeTypes[l.name]
		fits = ok && t.kind == n.kind
	}
	if !fits {
		return nil
	}
	return &l
}

// logicalValue encodes v unless it is written as a value of the underlying type, such as a time as
// a number.
func (e *encoder) logicalValue(n *node, v jsontext.Value) (isDone bool, _ *judge.Fault) {
	ok := false
	switch name := n.logical.name; {
	case name == "decimal" || name == "big-decimal":
		if v.Kind() == jsontext.Number {
			return true, e.decimal(n, v)
		}
		return true, judge.Faultf("a decimal is written as a number without quotes, and this is %s", v.Brief())
	case v.Kind() != jsontext.String:
		return false, nil
	case name == "uuid":
		ok = e.uuid(v.Text())
	case name == "duration":
		ok = e.duration(v.Text())
	default:
		ok = e.time(timeTypes[name], v.Text())
	}
	if !ok {
		return true, judge.Faultf("%s is not a value of the logical type %s", v.Brief(), n.logical.name)
	}
	return true, nil
}

func (e *encoder) time(t timeType, text string) bool {
	moment, err := time.Parse(t.layout, text)
	if err != nil || time.Duration(moment.Nanosecond())%t.unit != 0 {
		return false
	}
	if t.layout == time.TimeOnly {
		moment = moment.AddDate(1970, 0, 0)
	}
	units := big.NewInt(moment.Unix())
	units.Mul(units, big.NewInt(int64(time.Second))).Add(units, big.NewInt(int64(moment.Nanosecond())))
	if units.Quo(units, big.NewInt(int64(t.unit))); !units.IsInt64() {
		return false
	}
	e.long(units.Int64())
	return true
}

func (e *encoder) uuid(text string) bool {
	b, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(b) != 16 {
		return false
	}
	e.out = append(e.out, b...)
	return true
}

// durationText is a duration of ISO 8601. Ten digits are enough for each part, and cannot overflow.
var durationText = regexp.MustCompile(`^P(?:(\d{1,10})Y)?(?:(\d{1,10})M)?(?:(\d{1,10})D)?(?:T(?:(\d{1,10})H)?(?:(\d{1,10})M)?(?:(\d{1,10})(?:\.(\d{1,3}))?S)?)?$`)

func (e *encoder) duration(text string) bool {
	parts := durationText.FindStringSubmatch(text)
	if parts == nil || text == "P" || strings.HasSuffix(text, "T") {
		return false
	}
	parts[7] = (parts[7] + "000")[:3]
	var n [8]uint64
	for i := 1; i < len(n); i++ {
		n[i], _ = strconv.ParseUint(parts[i], 10, 64) // a part that is left out is 0
	}
	months, days, millis := 12*n[1]+n[2], n[3], ((n[4]*60+n[5])*60+n[6])*1000+n[7]
	if max(months, days, millis) > math.MaxUint32 {
		return false
	}
	for _, part := range []uint64{months, days, millis} {
		e.out = binary.LittleEndian.AppendUint32(e.out, uint32(part))
	}
	return true
}

// maxDecimalDigits is a little more than package schemas prints.
const maxDecimalDigits = 10_000

func (e *encoder) decimal(n *node, v jsontext.Value) *judge.Fault {
	d := jsontext.ParseDecimal(v.Raw())
	scale, precision := n.logical.scale, min(n.logical.precision, maxDecimalDigits)
	if n.logical.name == "big-decimal" {
		scale, precision = writtenScale(v.Raw()), maxDecimalDigits
	}
	zeros := d.Exponent + scale
	if d.Len() == 0 {
		zeros = 0
	}
	if zeros < 0 || int64(d.Len())+zeros > precision || scale != int64(int32(scale)) {
		return judge.Faultf("%s does not fit a decimal with the precision %d and the scale %d", v.Brief(), precision, scale)
	}
	size := d.Len() + int(zeros)
	if n.kind == kindFixed {
		size = max(size, n.size)
	}
	if !e.budget.Spend(size) {
		return gaveUp()
	}
	digits := append(d.AppendDigits([]byte{'0'}), bytes.Repeat([]byte{'0'}, int(zeros))...)
	unscaled, _ := new(big.Int).SetString(string(digits), 10) // it has only digits
	// In two's complement, -x has the inverted bits of x-1.
	if d.IsNegative {
		unscaled.Sub(unscaled, big.NewInt(1))
	}
	if size = unscaled.BitLen()/8 + 1; n.kind == kindFixed {
		size = n.size // the precision was checked against it
	}
	b := unscaled.FillBytes(make([]byte, size))
	if d.IsNegative {
		for i := range b {
			b[i] = ^b[i]
		}
	}
	switch {
	case n.kind == kindFixed:
		e.out = append(e.out, b...)
	case n.logical.name == "decimal":
		e.bytes(b)
	default:
		e.bytes(binary.AppendVarint(append(binary.AppendVarint(nil, int64(len(b))), b...), scale))
	}
	return nil
}

// writtenScale returns the scale that the text of a number implies: 2 for 1.50, and -3 for 1e3.
func writtenScale(number []byte) int64 {
	digits, exponent, _ := strings.Cut(strings.ToLower(string(number)), "e")
	_, fraction, _ := strings.Cut(digits, ".")
	power, _ := strconv.ParseInt(exponent, 10, 40) // 0 if there is none; too large for a scale if out of range
	return int64(len(fraction)) - power
}
