package formats

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"strings"
	"testing"
)

var examples = []struct {
	format     *Format
	data, text string // data is in hex
	isGuessed  bool
	isExact    bool // the text is encoded as data
}{
	{Int16, "fffe", "-2", false, true},
	{Int32, "0000002a", "42", true, true},
	{Int64, "8000000000000001", "-9223372036854775807", true, true},
	{Int64, "0000019b76daa800", "1767225600000", true, true},
	{Float, "3dcccccd", "0.1", false, true},
	{Double, "4029000000000000", "12.5", true, true},
	{Double, "fff0000000000000", `"-Inf"`, false, true},
	{UUID, "123e4567e89b42d3a456426614174000", "123e4567-e89b-42d3-a456-426614174000", true, true},
	{UUID, "00000000000000000000000000000001", "00000000-0000-0000-0000-000000000001", false, true},
	{MessagePack, "82a17accc8a16194c0c3cb3ff0000000000000a13c", `{"z":200,"a":[null,true,1.0,"<"]}`, true, true},
	{MessagePack, "8301c401ff02d6ff0000003c03d40907", `{"1":"/w==","2":"1970-01-01T00:01:00Z","3":{"extension":9,"data":"Bw=="}}`, true, false},
	{MessagePack, "93a161ff90", `["a",-1,[]]`, true, true},
	{CBOR, "a26161016162820203", `{"a":1,"b":[2,3]}`, true, true},
	{CBOR, "d9d9f7bf02c11a514b67b001c249010000000000000000ff", `{"1":18446744073709551616,"2":"2013-03-21T20:04:00Z"}`, true, false},
	{CBOR, "83f97e0041ffd8206161", `["NaN","/w==","a"]`, true, false},
}

func TestFormatsAreDecodedGuessedAndEncoded(t *testing.T) {
	for _, c := range examples {
		data, _ := hex.DecodeString(c.data)
		if text, err := c.format.Decode(data); string(text) != c.text {
			t.Errorf("%s as %s is %s (%v), want %s", c.data, c.format.Name, text, err, c.text)
		}
		if f, text := Guess(data); (f == c.format && string(text) == c.text) != c.isGuessed {
			t.Errorf("the guess for %s is %s; want it to be right: %v", c.data, text, c.isGuessed)
		}
		if got, err := c.format.Encode([]byte(c.text)); bytes.Equal(got, data) != c.isExact {
			t.Errorf("%s is encoded as %x (%v); want it to be %s: %v", c.text, got, err, c.data, c.isExact)
		}
	}
	for _, data := range []string{"", "four", "12345678", "0123456789abcdef", "\u00e4\u00f6", "\x00\x01\x02", "\x82\xa1a\x01\xa1"} {
		if f, _ := Guess([]byte(data)); f != nil {
			t.Errorf("the guess for %q is %s, want none", data, f.Name)
		}
	}
}

func TestAnEditKeepsTheTypesOfOtherValues(t *testing.T) {
	for _, c := range []struct {
		format                       *Format
		data, old, replacement, want string
	}{
		{MessagePack, "8401c401ff02d6ff0000003c03ca3dcccccd04c3", "true", `false, "n": 1`, "8501c401ff02d6ff0000003c03ca3dcccccd04c2a16e01"},
		{MessagePack, "93c3c401ff92c401fe01", `true,"/w==",`, `"/w==",true,7,`, "94c401ffc30792c401fe01"},
		{MessagePack, "92c392c401fe01", "1", "2", "92c392c401fe02"},
		{MessagePack, "8201c3a131c2", "true", "false", ""},
		{CBOR, "d9d9f7bf01c24901000000000000000002c11a514b67b003f5ff", "true", "[]", "d9d9f7a301c24901000000000000000002c11a514b67b00380"},
		{CBOR, "83f97e0041ffd8206161", `"NaN",`, "", "8241ffd8206161"},
	} {
		data, _ := hex.DecodeString(c.data)
		text, _ := c.format.Decode(data)
		if got, err := c.format.Edit(data, bytes.Replace(text, []byte(c.old), []byte(c.replacement), 1)); hex.EncodeToString(got) != c.want {
			t.Errorf("%s: got %x (%v), want %s", text, got, err, c.want)
		}
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	for _, c := range []struct {
		convert  func([]byte) ([]byte, error)
		in, want string
	}{
		{Int64.Decode, "abc", "no int64: its length is 3, and not 8"},
		{Int16.Encode, "32768", "from -32768 to 32767"},
		{Float.Encode, "1e39", "a number in its range"},
		{UUID.Encode, "123e4567", "32 digits"},
		{MessagePack.Decode, "\x01\x02", "bytes follow"},
		{MessagePack.Decode, "\xdd\xff\xff\xff\xff", "too few bytes"},
		{MessagePack.Decode, "\x81\x90\x01", "a key of a map"},
		{MessagePack.Decode, strings.Repeat("\x91", MaxDepth+1) + "\x01", "nested more than 100"},
		{MessagePack.Encode, strings.Repeat("[", MaxDepth+1) + strings.Repeat("]", MaxDepth+1), "nested more than 100"},
		{CBOR.Decode, strings.Repeat("\x81", MaxDepth+1) + "\x01", "nested level 100"},
		{CBOR.Decode, strings.Repeat("\x01", MaxBytes+1), "more than 256 KiB"},
		{CBOR.Encode, "[18446744073709551616]", "does not fit 64 bits"},
		{CBOR.Encode, "{", "want JSON"},
	} {
		if _, err := c.convert([]byte(c.in)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.20q: got %v, want %s", c.in, err, c.want)
		}
	}
}

// Any data gives an error, or JSON of a size in proportion. What was encoded can be decoded.
func FuzzFormats(f *testing.F) {
	for _, c := range examples {
		data, _ := hex.DecodeString(c.data)
		f.Add(data)
		f.Add([]byte(c.text))
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		Guess(in)
		for _, format := range All {
			if text, err := format.Decode(in); err == nil && (format != UUID && !json.Valid(text) || len(text) > 40*len(in)) {
				t.Errorf("as %s, the text is %s; want short JSON", format.Name, text)
			}
			if data, err := format.Edit(in, []byte(`[{"a":1},[2]]`)); err == nil {
				if _, err := format.Decode(data); err != nil {
					t.Errorf("after an edit it is %x, but %v", data, err)
				}
			}
			if data, err := format.Encode(in); err == nil && len(data) <= MaxBytes {
				if _, err := format.Decode(data); err != nil {
					t.Errorf("it is encoded as %x, but %v", data, err)
				}
			}
		}
	})
}
