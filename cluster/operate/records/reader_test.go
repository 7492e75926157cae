package records

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"
)

// If 'consume --format json' prints a record, 'produce --input json' reads the same record from the
// printed line. Keys and values may be text, null, empty, or bytes that are not text.
func TestJSONLinesRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		content := rapid.Custom(func(t *rapid.T) []byte {
			switch rapid.IntRange(0, 2).Draw(t, "kind") {
			case 0:
				return nil
			case 1:
				return []byte(rapid.String().Draw(t, "text"))
			}
			return append([]byte{}, rapid.SliceOf(rapid.Byte()).Draw(t, "bytes")...)
		})
		in := &kgo.Record{
			Topic: "t", Partition: rapid.Int32Range(0, 9).Draw(t, "partition"), Offset: 5, Timestamp: time.UnixMilli(rapid.Int64Range(0, 1<<42).Draw(t, "ms")),
			Key: content.Draw(t, "key"), Value: content.Draw(t, "value"),
		}
		for range rapid.IntRange(0, 3).Draw(t, "headers") {
			in.Headers = append(in.Headers, kgo.RecordHeader{Key: rapid.StringMatching(`[a-z"<]*`).Draw(t, "name"), Value: content.Draw(t, "content")})
		}
		line := appendJSON(nil, in)
		if bytes.Count(line, []byte("\n")) != 1 {
			t.Fatalf("want one line, got %q", line)
		}
		r := NewReader(bytes.NewReader(line), 1<<20)
		r.JSON = true
		out, err := r.Next()
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		if !reflect.DeepEqual(in.Key, out.Key) || !reflect.DeepEqual(in.Value, out.Value) || len(in.Headers) != len(out.Headers) ||
			in.Partition != out.Partition || !in.Timestamp.Equal(out.Timestamp) {
			t.Fatalf("from the line %s\ngot %+v, want %+v", line, out, in)
		}
		for i, h := range in.Headers {
			if h.Key != out.Headers[i].Key || !reflect.DeepEqual(h.Value, out.Headers[i].Value) {
				t.Fatalf("from the line %s\ngot the header %+v, want %+v", line, out.Headers[i], h)
			}
		}
	})
}

// A raw line is split at the first separator. A value that is equal to the text for null becomes
// null.
func TestRawLines(t *testing.T) {
	r := NewReader(strings.NewReader("a:1\n:\nb:NULL\r\nx\nlong"), 8)
	r.Separator, r.Null, r.Headers = []byte(":"), []byte("NULL"), []kgo.RecordHeader{{Key: "h"}}
	for i, want := range []struct{ key, value string }{{"a", "1"}, {"", ""}, {"b", "<nil>"}} {
		got, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}
		value := string(got.Value)
		if got.Value == nil {
			value = "<nil>"
		}
		if string(got.Key) != want.key || value != want.value || len(got.Headers) != 1 {
			t.Errorf("line %d: got the key %q, the value %q and %d headers; want %q and 1 header", i+1, got.Key, value, len(got.Headers), want)
		}
	}
	if _, err := r.Next(); err == nil || !strings.Contains(err.Error(), "line 4: no key separator") {
		t.Errorf("an empty line: got error %v, want that it has no key separator", err)
	}
	r.Separator = nil
	if got, err := r.Next(); err != nil || string(got.Value) != "long" {
		t.Errorf("a last line without a line feed: got %v, %v; want its record", got, err)
	}
	if _, err := r.Next(); !errors.Is(err, io.EOF) {
		t.Errorf("at the end: got %v, want io.EOF", err)
	}
}

// A line may have as many bytes as the limit, and no more. Its line feed does not count.
func TestLineLimit(t *testing.T) {
	for _, limit := range []int{3, 40, 5000} {
		fits := strings.Repeat("x", limit)
		for _, tail := range []string{"", "\n", "\nmore\n"} {
			r := NewReader(strings.NewReader(fits+tail), limit)
			if got, err := r.Next(); err != nil || len(got.Value) != limit {
				t.Errorf("a line as long as the limit of %d bytes, followed by %q: got error %v, want a record", limit, tail, err)
			}
			r = NewReader(strings.NewReader(fits+"x"+tail), limit)
			if _, err := r.Next(); err == nil || !strings.Contains(err.Error(), "line 1 is longer") {
				t.Errorf("a line one byte longer than the limit of %d bytes, followed by %q: got %v, want an error", limit, tail, err)
			}
		}
	}
}

// A JSON value that is no string is sent as its text. Wrong lines are refused with their number.
func TestJSONInput(t *testing.T) {
	read := func(line string) (*kgo.Record, error) {
		r := NewReader(strings.NewReader(line), 1<<20)
		r.JSON, r.Key = true, []byte("default")
		return r.Next()
	}
	got, err := read("\n  \n" + `{"value":{"a": [1]},"timestamp":"1970-01-01T00:00:01Z"}`)
	if err != nil || string(got.Value) != `{"a": [1]}` || string(got.Key) != "default" || got.Timestamp.UnixMilli() != 1000 || got.Partition != AnyPartition {
		t.Errorf("got %+v, %v; want the value as JSON text, the default key and a timestamp of 1000 ms", got, err)
	}
	if got, err = read(`{"key":null}`); err != nil || got.Key != nil || got.Value != nil {
		t.Errorf("got %+v, %v; want a null key and a null value", got, err)
	}
	for _, line := range []string{`{`, `[]`, `{"valu":1}`, `{} {}`, `{"value":"a","valueBase64":"YQ=="}`, `{"valueBase64":"*"}`, `{"partition":-2}`, `{"timestamp":"soon"}`} {
		if got, err := read(line); err == nil || !strings.Contains(err.Error(), "line 1") {
			t.Errorf("%s was read as the record %+v with the error %v, want an error that names line 1", line, got, err)
		}
	}
}

// readAll reads an input to its end, or to the first error. It returns the records as KEY=VALUE,
// the notes for the user, and the error. The function change sets options of the reader.
func readAll(input string, change func(*Reader)) (records, notes []string, err error) {
	r := NewReader(strings.NewReader(input), 1<<20)
	r.Note = func(text string) { notes = append(notes, text) }
	change(r)
	for {
		record, err := r.Next()
		if errors.Is(err, io.EOF) {
			return records, notes, nil
		}
		if err != nil {
			return records, notes, err
		}
		records = append(records, fmt.Sprintf("%s=%s", record.Key, record.Value))
	}
}

// An input that an editor, a program for Windows or another program has saved is read correctly. If
// that is not possible, the error says why, and what to do.
func TestNoInputIsMisread(t *testing.T) {
	raw := func(r *Reader) { r.Separator = []byte(":") }
	crlf := func(r *Reader) { r.Separator, r.CRLF = []byte(":"), true }
	json := func(r *Reader) { r.JSON = true }
	for _, c := range []struct {
		name, input string
		change      func(*Reader)
		records     string
		text        string // part of the notes and the error; "": there are none
	}{
		{"text with a byte-order mark", "\ufeffk:v\nl:w\n", raw, "k=v l=w", "byte-order mark"},
		{"text in UTF-16", "\xff\xfek\x00:\x00v\x00\n\x00", raw, "", "iconv -f UTF-16"},
		{"text in UTF-16, big-endian", "\xfe\xff\x00k\x00:\x00v\x00\n", raw, "", "iconv -f UTF-16"},
		{"a record that is no text", "\xff\xfe\xff:v\n", raw, "\xff\xfe\xff=v", ""},
		{"lines of Windows", "k:v\r\nl:w\r\n", raw, "k=v\r l=w\r", "--crlf"},
		{"lines of Windows, with --crlf", "k:v\r\nl:w\n", crlf, "k=v l=w", ""},
		{"JSON with a byte-order mark", "\ufeff" + `{"key":"k","value":"v"}`, json, "k=v", ""},
		{"JSON in UTF-16 without a mark", "{\x00}\x00\n\x00", json, "", "UTF-16"},
		{"JSON in Latin-1", `{"value":"caf` + "\xe9" + `"}`, json, "", "byte 14 (0xe9) is not UTF-8"},
		{"half a surrogate pair", `{"value":"\ud83d"}`, json, "", "half of a surrogate pair"},
		{"half a surrogate pair in a key", `{"key":"\\\ude00\ud83d","value":"v"}`, json, "", "half of a surrogate pair"},
		{"half a surrogate pair in a header", `{"headers":[{"key":"\ud83dx"}]}`, json, "", "half of a surrogate pair"},
		{"a whole surrogate pair, and U+FFFD", `{"key":"\ud83d\ude00","value":"\ufffd\\ud83d"}`, json, "\U0001f600=\ufffd\\ud83d", ""},
		{"an object over several lines", "{\n  \"key\": \"k\"\n}\n", json, "", "jq -c"},
		{"an array", "[{\"key\":\"k\"}]\n", json, "", "jq -c .[]"},
		{"a field that is there twice", `{"value":"v","value":"w"}`, json, "", "twice"},
		{"an unknown field", `{"price": 1}`, json, "", `unknown field "price"; put your own data into value or headers`},
		{"a name with an underscore", `{"_key":"k"}`, json, "", `unknown field "_key"`},
		{"headers twice", `{"headers":[{"key":"a","value":"1"}],"headers":[{"key":"b","value":"2"}]}`, json, "", "twice"},
		{"names with capitals", `{"Key":"k","VALUE":"v"}`, json, "k=v", ""},
		{"a value with a field twice, and half a pair", `{"value":{"a":1,"a":"\ud83d"}}`, json, `={"a":1,"a":"\ud83d"}`, ""},
		{"a header without quotes", `{"headers":[{"key":1}]}`, json, "", "headers.0.key is a number, and is to be a string"},
		{"a line that is no object", `7`, json, "", "the line is a number, and is to be an object"},
		{"a partition with a fraction", `{"partition":1.5}`, json, "", "partition is a number, and is to be a whole number"},
		{"single quotes", `{'value':1}`, json, "", "invalid character"},
		{"a brace too many", `{"value":"v"}}`, json, "", "more follows"},
		{"a partition in quotes", `{"partition":"1"}`, json, "", "partition is a string, and is to be a whole number"},
		{"a time in seconds", `{"value":"v","timestamp":1797800000}`, json, "", "1797800000000"},
		{"a time that looks like seconds, but is in milliseconds, since consume has printed the line", `{"value":"v","timestamp":1797800000,"offset":3}`, json, "=v", ""},
	} {
		records, notes, err := readAll(c.input, c.change)
		text := strings.Join(notes, " ")
		if err != nil {
			text += err.Error()
		}
		if got := strings.Join(records, " "); got != c.records || !strings.Contains(text, c.text) || c.text == "" && text != "" {
			t.Errorf("%s: got the records %q, want %q; notes and error are %q, want %q in them", c.name, got, c.records, text, c.text)
		}
		if strings.Contains(text, "Go ") || strings.Contains(text, "main.") {
			t.Errorf("%s: got %s, want a text without the names of Go types", c.name, text)
		}
	}
}

func TestAFileOfTombstonesDeletesOrIsRefused(t *testing.T) {
	for _, c := range []struct{ null, input, records, refusal string }{
		{"-", "a:-\r\nb:-\r\n\r\n", "a deleted,b deleted,", ""},
		{"", "a:\r\nb:v\n", "a deleted,b=v,", ""},
		{"-", "a:-\n\n \nb:-1\n\n", "a deleted,b=-1,", ""},
		{"-", "a:-\nb:- \n", "a deleted,", `line 2: the value "- " differs`},
		{"-", "a:-\t\r\n", "", "only in blanks"},
		{"-", "a: -\n", "", "only in blanks"},
		{"-", "a:-\u00a0\n", "", "only in blanks"},
		{"", "a: \n", "", "only in blanks"},
		{"-", "a:-\rb:-\r", "", "CR alone"},
		{"-", "a :v\nb :-\n", "a =v,", "ends with a blank"},
	} {
		r := NewReader(strings.NewReader(c.input), 100)
		r.Separator, r.Null = []byte(":"), []byte(c.null)
		got := ""
		record, err := r.Next()
		for ; err == nil; record, err = r.Next() {
			if record.Value == nil {
				got += string(record.Key) + " deleted,"
			} else {
				got += string(record.Key) + "=" + string(record.Value) + ","
			}
		}
		if got != c.records || !strings.Contains(err.Error(), cmp.Or(c.refusal, "EOF")) {
			t.Errorf("%q: got %q and the error %v, want %q and the refusal %q", c.input, got, err, c.records, c.refusal)
		}
	}
}
