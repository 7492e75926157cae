package schemas

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/avro"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// rawJSON is a value whose text is known.
type rawJSON []byte

// appendAvro appends the JSON text of a value that [avroDecoder] has decoded, or that was built from
// the same types.
func (o output) appendAvro(dst []byte, v any) ([]byte, error) {
	if len(dst) > o.textLimit() {
		return nil, errTooLarge
	}
	switch v := v.(type) {
	case nil:
		return append(dst, "null"...), nil
	case bool:
		return strconv.AppendBool(dst, v), nil
	case int32:
		return strconv.AppendInt(dst, int64(v), 10), nil
	case int64:
		return strconv.AppendInt(dst, v, 10), nil
	case float32:
		return appendFloat(dst, float64(v), 32), nil
	case float64:
		return appendFloat(dst, v, 64), nil
	case numberText:
		return append(dst, v...), nil
	case rawJSON:
		return append(dst, v...), nil
	case string:
		return o.appendText(dst, v), nil
	case []byte:
		return o.appendBytes(dst, v), nil
	case [16]byte: // a UUID
		return fmt.Appendf(dst, `"%x-%x-%x-%x-%x"`, v[:4], v[4:6], v[6:8], v[8:10], v[10:]), nil
	case avro.Duration:
		return appendString(dst, v.String()), nil
	case []any:
		return o.appendList(dst, v)
	case map[string]any:
		return o.appendObject(dst, slices.Sorted(maps.Keys(v)), v)
	case avroRecord:
		return o.appendObject(dst, v.fields, v.values)
	}
	return nil, fmt.Errorf("could not print a value of the Go type %T", v)
}

func (o output) appendList(dst []byte, list []any) (_ []byte, err error) {
	dst = append(dst, '[')
	for i, item := range list {
		if i > 0 {
			dst = append(dst, ',')
		}
		if dst, err = o.appendAvro(dst, item); err != nil {
			return nil, err
		}
	}
	return append(dst, ']'), nil
}

func (o output) appendObject(dst []byte, names []string, values map[string]any) (_ []byte, err error) {
	dst = append(dst, '{')
	for i, name := range names {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(o.appendText(dst, name), ':')
		if dst, err = o.appendAvro(dst, values[name]); err != nil {
			return nil, err
		}
	}
	return append(dst, '}'), nil
}

// appendFloat appends f as a number. NaN and the infinities become strings, since JSON has no
// numbers for them.
func appendFloat(dst []byte, f float64, bits int) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	case f != 0 && (math.Abs(f) < 1e-6 || math.Abs(f) >= 1e21):
		return strconv.AppendFloat(dst, f, 'e', -1, bits)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, bits)
}

func appendString(dst []byte, s string) []byte {
	dst, _ = escape.AppendJSONString(dst, s)
	return dst
}

// appendText appends a string of the data.
func (o output) appendText(dst []byte, s string) []byte {
	dst, isUTF8 := escape.AppendJSONString(dst, s)
	if !isUTF8 {
		o.warn(AlteredValue, "it has a string that is not UTF-8, and the text has U+FFFD for the wrong bytes")
	}
	return dst
}

// appendBytes appends bytes as they are if they are text, and in base64 if they are not.
func (o output) appendBytes(dst, b []byte) []byte {
	opening, text := `{"@text":`, string(b)
	if !isText(b) {
		opening, text = `{"@base64":`, base64.StdEncoding.EncodeToString(b)
	} else if !o.isExact && isBase64OfBinary(text) {
		o.warn(AmbiguousBytes, "it has bytes that are printed as text but look like base64, so encoding the text may give other bytes")
	}
	if o.isExact {
		return append(appendString(append(dst, opening...), text), '}')
	}
	return appendString(dst, text)
}

// isText reports whether b is UTF-8 without control characters, except tabs and line breaks.
func isText(b []byte) bool {
	isControl := func(r rune) bool { return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0x7f }
	return utf8.Valid(b) && !bytes.ContainsFunc(b, isControl)
}

// isBase64OfBinary reports whether other bytes are printed as this text too.
func isBase64OfBinary(text string) bool {
	if len(text)%4 != 0 || strings.ContainsAny(text, " \r\n") {
		return false
	}
	b, err := base64.StdEncoding.Strict().DecodeString(text)
	return err == nil && !isText(b)
}
