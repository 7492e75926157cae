package schemas

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/avro"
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
		return appendString(dst, v), nil
	case []byte:
		return appendString(dst, bytesText(v)), nil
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
		dst = append(appendString(dst, name), ':')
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
	if !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == '\\' }) {
		return append(append(append(dst, '"'), s...), '"') // nothing to escape, as in most strings
	}
	out := bytes.NewBuffer(dst)
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	if err := e.Encode(s); err != nil {
		panic(fmt.Sprintf("text does not encode: %v", err)) // the json package encodes every string
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}

// bytesText returns bytes as they are if they are text, and in base64 if they are not. A text has
// no control characters except tabs and line breaks.
func bytesText(b []byte) string {
	isControl := func(r rune) bool { return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0x7f }
	if utf8.Valid(b) && !bytes.ContainsFunc(b, isControl) {
		return string(b)
	}
	return base64.StdEncoding.EncodeToString(b)
}
