package records

import (
	"bytes"
	"cmp"
	"encoding/base64"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// JSONRecord is a line of JSON input. 'kraftgo consume --format json' prints such lines.
type JSONRecord struct {
	Topic       string       `json:"topic,omitempty"` // ignored: the command names the topic
	Partition   *int32       `json:"partition"`
	Offset      *int64       `json:"offset,omitempty"` // not sent; shows that 'kraftgo consume' printed the line, with Timestamp in ms
	Timestamp   JSONValue    `json:"timestamp,omitempty"`
	Key         JSONValue    `json:"key,omitempty"`
	KeyBase64   *string      `json:"keyBase64,omitempty"`
	Value       JSONValue    `json:"value,omitempty"`
	ValueBase64 *string      `json:"valueBase64,omitempty"`
	Headers     []JSONHeader `json:"headers,omitempty"`
}

// JSONHeader is a header in a [JSONRecord].
type JSONHeader struct {
	Key         string    `json:"key"`
	Value       JSONValue `json:"value,omitempty"`
	ValueBase64 *string   `json:"valueBase64,omitempty"`
}

// JSONValue is the text of a JSON value. It is the type of fields that may be in a JSON object
// only once. If an object has such a field twice, decoding the object returns an error. For fields
// of other types, the json package uses the last value without an error.
type JSONValue []byte

var errFieldTwice = errors.New("the object has a field twice")

// UnmarshalJSON implements json.Unmarshaler.
func (o *JSONValue) UnmarshalJSON(text []byte) error {
	if *o != nil {
		return errFieldTwice
	}
	*o = append(JSONValue{}, text...)
	return nil
}

// MarshalJSON implements json.Marshaler.
func (o JSONValue) MarshalJSON() ([]byte, error) { return o, nil }

// lineOptions leave a value that is no string as it is, with half surrogate pairs and names that it has twice.
var lineOptions = json.JoinOptions(
	jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true), json.RejectUnknownMembers(true),
	json.MatchCaseInsensitiveNames(true), jsonv1.MatchCaseSensitiveDelimiter(true), // _key is not the key
	jsonv1.MergeWithLegacySemantics(true), // a second list of headers does not replace the first unnoticed
)

// readJSON sets the fields of out from a line. A key, a partition or a timestamp that is not in the
// line stays as it is in out. If the line has no value, the value of out becomes nil. Headers are
// added to those in out.
func (r *Reader) readJSON(out *kgo.Record, line []byte) error {
	if !utf8.Valid(line) { // the json package would replace bytes that are not UTF-8 by U+FFFD
		return notUTF8(line)
	}
	var in JSONRecord
	d := &r.decoder
	d.Reset(bytes.NewBuffer(line), lineOptions)
	if err := json.UnmarshalDecode(d, &in); err != nil {
		return fmt.Errorf("not a record in JSON: %w", explainRecordError(line, err))
	}
	if len(bytes.TrimSpace(line[d.InputOffset():])) > 0 {
		return errors.New("not a record in JSON: more follows the closing brace, and a line holds one record")
	}
	var err error
	if len(in.Key) > 0 || in.KeyBase64 != nil {
		if out.Key, err = jsonBytes("key", in.Key, in.KeyBase64); err != nil {
			return err
		}
	}
	if out.Value, err = jsonBytes("value", in.Value, in.ValueBase64); err != nil {
		return err
	}
	for _, h := range in.Headers {
		if strings.ContainsRune(h.Key, utf8.RuneError) && hasHalfPair(line) {
			return fmt.Errorf("header %q: %w", h.Key, errHalfPair)
		}
		value, err := jsonBytes("header "+h.Key, h.Value, h.ValueBase64)
		if err != nil {
			return err
		}
		out.Headers = append(out.Headers, kgo.RecordHeader{Key: h.Key, Value: value})
	}
	if in.Partition != nil {
		if *in.Partition < 0 {
			return fmt.Errorf("partition %d: want a number from 0", *in.Partition)
		}
		out.Partition = *in.Partition
	}
	if len(in.Timestamp) > 0 && string(in.Timestamp) != "null" {
		// A line with an offset was printed by 'kraftgo consume', whose timestamps are in
		// milliseconds.
		if out.Timestamp, err = jsonTime(in.Timestamp, in.Offset != nil); err != nil {
			return err
		}
	}
	return nil
}

// jsonBytes returns the bytes for a field of a record: the text of a string, nil for null or a
// missing field, and the JSON text of any other value. If the line has the bytes in base64 instead,
// the parameter coded has this base64 text; otherwise it is nil. The parameter name is the name of
// the field, for errors.
func jsonBytes(name string, text JSONValue, coded *string) ([]byte, error) {
	if coded != nil {
		if len(text) > 0 {
			return nil, fmt.Errorf("%s is there twice, as text and as base64", name)
		}
		out, err := base64.StdEncoding.DecodeString(*coded)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		return out, nil
	}
	switch {
	case len(text) == 0 || string(text) == "null":
		return nil, nil
	case text[0] == '"':
		out, err := jsontext.AppendUnquote(make([]byte, 0, len(text)), text)
		if err != nil { // the decoder has found all other faults
			return nil, fmt.Errorf("%s: %w", name, errHalfPair)
		}
		return out, nil
	}
	return text, nil
}

// jsonTime reads a time in milliseconds since 1970, or as in RFC 3339. If isMilliseconds is true, a
// number is certainly in milliseconds. Otherwise a number that seems to be in another unit is an
// error.
func jsonTime(text JSONValue, isMilliseconds bool) (time.Time, error) {
	var ms int64
	if json.Unmarshal(text, &ms) == nil {
		if err := CheckMilliseconds(ms); err != nil && !isMilliseconds {
			return time.Time{}, fmt.Errorf("timestamp %w", err)
		}
		return time.UnixMilli(ms), nil
	}
	var s string
	if json.Unmarshal(text, &s) == nil {
		if t, err := ParseZonedTime(s); err == nil {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("timestamp %s: want milliseconds since 1970, or RFC 3339 as in 2026-12-20T10:00:00Z", text)
}

// notUTF8 returns the error for a line that is not UTF-8. The error names the first wrong byte.
func notUTF8(line []byte) error {
	at := 0
	for at < len(line) {
		r, size := utf8.DecodeRune(line[at:])
		if r == utf8.RuneError && size == 1 {
			break
		}
		at += size
	}
	return fmt.Errorf("byte %d (0x%02x) is not UTF-8: save the input as UTF-8; if a key or a value is not text, give it in base64, as keyBase64 or valueBase64", at+1, line[at])
}

var errHalfPair = errors.New(`a \u escape is only half of a surrogate pair, and so stands for no character; if the bytes are not text, give them in base64`)

// hasHalfPair reports whether JSON has a \u escape that is half of a surrogate pair. The json
// package would replace it by U+FFFD.
func hasHalfPair(text []byte) bool {
	unit := func(b []byte) rune {
		if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
			return 0
		}
		n, err := strconv.ParseUint(string(b[2:6]), 16, 16)
		if err != nil {
			return 0
		}
		return rune(n)
	}
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' {
			continue
		}
		switch r := unit(text[i:]); {
		case !utf16.IsSurrogate(r):
			i++ // skip the escaped character
		case utf16.DecodeRune(r, unit(text[min(i+6, len(text)):])) == utf8.RuneError:
			return true
		default:
			i += 11 // skip both halves of the pair
		}
	}
	return false
}

// explainRecordError returns an error for a line that is no record in JSON. It says what is wrong
// and what to do about it. The parameter err is the error of the json package, whose text has names
// of Go types.
func explainRecordError(line []byte, err error) error {
	wrong, isWellFormed := errors.AsType[*json.SemanticError](err)
	text := bytes.TrimSpace(line)
	switch {
	case bytes.IndexByte(line, 0) >= 0:
		return errors.New("there are NUL bytes in it; if the input is UTF-16, save it as UTF-8")
	case len(text) > 0 && text[0] == '[':
		return errors.New("it is an array, and each line is to hold one object; 'jq -c .[]' writes the objects of an array on lines of their own")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the object does not end on its line; 'jq -c .' writes each object on one line")
	case !isWellFormed:
		return cmp.Or(errors.Unwrap(err), err)
	case errors.Is(err, json.ErrUnknownName):
		return fmt.Errorf("unknown field %q; put your own data into value or headers. 'kraftgo produce --help' has the fields of a record", wrong.JSONPointer.LastToken())
	case errors.Is(err, errFieldTwice):
		return errFieldTwice
	}
	field := strings.ReplaceAll(strings.TrimPrefix(string(wrong.JSONPointer), "/"), "/", ".")
	return fmt.Errorf("%s is %s, and is to be %s", cmp.Or(field, "the line"), kindNames[wrong.JSONKind], JSONKinds[wrong.GoType.Kind()])
}

var kindNames = map[jsontext.Kind]string{'t': "true", 'f': "false", '"': "a string", '0': "a number", '{': "an object", '[': "an array"}

// JSONReason returns the text of an error of encoding/json without the package's name. The package
// has no type for the error about an unknown field.
func JSONReason(err error) (why string, isUnknownField bool) {
	why = strings.TrimPrefix(err.Error(), "json: ")
	return why, strings.HasPrefix(why, "unknown field")
}

// JSONKinds are the names that JSON has for the types of Go.
var JSONKinds = map[reflect.Kind]string{
	reflect.Int: "a whole number", reflect.Int32: "a whole number", reflect.Int64: "a whole number", reflect.String: "a string", reflect.Slice: "an array", reflect.Struct: "an object",
}
