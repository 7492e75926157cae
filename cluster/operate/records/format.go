package records

import (
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// Format appends the text of a record to dst.
type Format func(dst []byte, r *kgo.Record) []byte

// formatSyntax describes the values of --format, for errors.
const formatSyntax = "raw, json, or a text with %k (key) %v (value) %t (topic) %p (partition) %o (offset) %T (timestamp, ms) %D (date and time) %h (headers) %% and \\n \\t \\r \\0 \\\\"

// ParseFormat reads a format as formatSyntax describes it.
func ParseFormat(text string) (Format, error) {
	switch text {
	case "raw":
		return func(dst []byte, r *kgo.Record) []byte { return append(append(dst, r.Value...), '\n') }, nil
	case "json":
		return appendJSON, nil
	}
	if !strings.ContainsAny(text, `%\`) {
		return nil, fmt.Errorf("--format %s: want %s", text, formatSyntax)
	}
	var parts []Format
	literal := ""
	for i := 0; i < len(text); i++ {
		if text[i] != '%' && text[i] != '\\' {
			literal += text[i : i+1]
			continue
		}
		if i+1 == len(text) {
			return nil, fmt.Errorf("--format %s ends in the middle of %q", text, text[i:])
		}
		pair := text[i : i+2]
		i++
		if plain, ok := formatEscapes[pair]; ok {
			literal += plain
			continue
		}
		field, ok := formatFields[pair]
		if !ok {
			return nil, fmt.Errorf("--format %s: %s is unknown: want %s", text, pair, formatSyntax)
		}
		parts = append(parts, literalFormat(literal), field)
		literal = ""
	}
	parts = append(parts, literalFormat(literal))
	return func(dst []byte, r *kgo.Record) []byte {
		for _, part := range parts {
			dst = part(dst, r)
		}
		return dst
	}, nil
}

func literalFormat(text string) Format {
	return func(dst []byte, _ *kgo.Record) []byte { return append(dst, text...) }
}

var formatEscapes = map[string]string{"%%": "%", `\n`: "\n", `\t`: "\t", `\r`: "\r", `\0`: "\x00", `\\`: `\`}

var formatFields = map[string]Format{
	"%k": func(dst []byte, r *kgo.Record) []byte { return append(dst, r.Key...) },
	"%v": func(dst []byte, r *kgo.Record) []byte { return append(dst, r.Value...) },
	"%t": func(dst []byte, r *kgo.Record) []byte { return append(dst, r.Topic...) },
	"%p": func(dst []byte, r *kgo.Record) []byte { return strconv.AppendInt(dst, int64(r.Partition), 10) },
	"%o": func(dst []byte, r *kgo.Record) []byte { return strconv.AppendInt(dst, r.Offset, 10) },
	"%T": func(dst []byte, r *kgo.Record) []byte { return strconv.AppendInt(dst, r.Timestamp.UnixMilli(), 10) },
	"%D": func(dst []byte, r *kgo.Record) []byte {
		return r.Timestamp.Local().AppendFormat(dst, "2006-01-02T15:04:05.000Z07:00")
	},
	"%h": func(dst []byte, r *kgo.Record) []byte {
		for i, h := range r.Headers {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = append(append(append(dst, h.Key...), '='), h.Value...)
		}
		return dst
	},
}

// appendJSON appends a record as one line, which is a [JSONRecord]. 'kraftgo produce --input json' reads the same
// record from it. An encoder would scan each key and value a second time.
func appendJSON(dst []byte, r *kgo.Record) []byte {
	if dst = append(dst, '{'); r.Topic != "" {
		dst, _ = escape.AppendJSONString(append(dst, `"topic":`...), r.Topic)
		dst = append(dst, ',')
	}
	dst = strconv.AppendInt(append(dst, `"partition":`...), int64(r.Partition), 10)
	dst = strconv.AppendInt(append(dst, `,"offset":`...), r.Offset, 10)
	dst = strconv.AppendInt(append(dst, `,"timestamp":`...), r.Timestamp.UnixMilli(), 10)
	dst = appendBytesField(appendBytesField(dst, "key", r.Key), "value", r.Value)
	before := `,"headers":[`
	for _, h := range r.Headers {
		dst, _ = escape.AppendJSONString(append(append(dst, before...), `{"key":`...), h.Key)
		dst, before = append(appendBytesField(dst, "value", h.Value), '}'), ","
	}
	if len(r.Headers) > 0 {
		dst = append(dst, ']')
	}
	return append(dst, "}\n"...)
}

// appendBytesField appends a comma, and what [BytesJSON] returns under its name.
func appendBytesField(dst []byte, name string, b []byte) []byte {
	dst = append(append(dst, `,"`...), name...)
	if text, ok := appendText(append(dst, `":`...), b); ok {
		return text
	}
	return append(base64.StdEncoding.AppendEncode(append(dst, `Base64":"`...), b), '"')
}

// appendText appends b as a string, or null if it is nil. It returns false if b is not UTF-8.
func appendText(dst, b []byte) ([]byte, bool) {
	if b == nil {
		return append(dst, "null"...), true
	}
	if !utf8.Valid(b) { // this ends at the first wrong byte
		return dst, false
	}
	return escape.AppendJSONString(dst, b)
}

// BytesJSON returns b as JSON: a string, or null if b is nil. If b is not UTF-8, it instead returns
// nil, and b in base64.
func BytesJSON(b []byte) (JSONValue, *string) {
	if text, ok := appendText(nil, b); ok {
		return text, nil
	}
	return nil, new(base64.StdEncoding.EncodeToString(b))
}
