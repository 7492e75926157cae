package avro

import (
	"encoding/binary"
	"math"
	"math/big"
	"regexp"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
)

var uuidText = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// content returns a valid encoded value without the length that bytes and strings begin with.
func content(n *node, encoded []byte) []byte {
	if n.kind != kindBytes && n.kind != kindString {
		return encoded
	}
	_, size := binary.Varint(encoded)
	return encoded[size:]
}

// checkLogical checks the content of a valid value against its logical type. For dates, timestamps and
// durations, each value of the underlying type is valid.
func (r *reader) checkLogical(n *node, value []byte) *judge.Fault {
	if n.isUUIDText && !uuidText.Match(value) {
		return judge.Faultf("the string is not a UUID")
	}
	if n.logical == nil {
		return nil
	}
	switch name := n.logical.name; name {
	case "time-millis", "time-micros":
		if units, _ := binary.Varint(value); units < 0 || units >= int64(24*time.Hour/timeTypes[name].unit) {
			return judge.Faultf("the number is no time of a day in %s", name)
		}
	case "decimal":
		return r.checkDecimal(value, n.logical.precision)
	case "big-decimal":
		if !isBigDecimal(value) {
			return judge.Faultf("the bytes are not the digits and the scale of a big-decimal")
		}
	}
	return nil
}

func (r *reader) checkDecimal(value []byte, precision int64) *judge.Fault {
	if len(value) == 0 {
		return judge.Faultf("the decimal has no bytes")
	}
	if float64(8*len(value)-1) < float64(precision)*math.Log2(10) {
		return nil // all numbers of this size fit
	}
	// To count digits takes more than linear time.
	if len(value) > maxDecimalDigits/2 {
		r.hasLongDecimal = true
		return nil
	}
	unscaled := new(big.Int).SetBytes(value)
	if value[0] >= 0x80 {
		unscaled.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(value))), unscaled)
	}
	if digits := len(unscaled.String()); int64(digits) > precision {
		return judge.Faultf("the decimal has %d digits, and its precision is %d", digits, precision)
	}
	return nil
}

func isBigDecimal(value []byte) bool {
	inner := reader{data: value}
	if inner.bytes(false) != nil || inner.at == 1 {
		return false
	}
	_, fault := inner.int()
	return fault == nil && inner.at == len(value)
}

// declaresUUID reports whether the properties of a type have the logical type uuid.
func declaresUUID(properties []jsontext.Member) bool {
	return slices.ContainsFunc(properties, func(m jsontext.Member) bool { return m.Name == "logicalType" && m.Value.Text() == "uuid" })
}
