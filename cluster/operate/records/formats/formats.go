// Package formats converts between text and the binary formats of keys and values that name no
// schema: the numbers of Kafka's serializers, UUIDs, MessagePack and CBOR. Nothing in a record says
// which one it has, so [Guess] can be wrong.
//
// Numbers, MessagePack and CBOR become JSON. What JSON lacks becomes a string: bytes in base64, times
// as in RFC 3339, keys that are no strings, NaN and the infinities. Encoding does not turn those back,
// but [Format.Edit] keeps those that the user has not changed.
package formats

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Format is a way in which a key or value is stored.
type Format struct {
	Name   string // for URLs
	Label  string // for people
	decode func(data []byte) ([]byte, error)
	encode func(text []byte) ([]byte, error)
}

// The formats. Numbers are big-endian, and integers have a sign.
var (
	Int16       = integerFormat(2)
	Int32       = integerFormat(4)
	Int64       = integerFormat(8)
	Float       = floatFormat("float", 4)
	Double      = floatFormat("double", 8)
	UUID        = &Format{"uuid", "UUID", decodeUUID, encodeUUID}
	MessagePack = &Format{"msgpack", "MessagePack", decodeMessagePack, encodeMessagePack}
	CBOR        = &Format{"cbor", "CBOR", decodeCBOR, encodeCBOR}

	All = []*Format{Int16, Int32, Int64, Float, Double, UUID, MessagePack, CBOR}
)

// The limits of data and of text.
const (
	MaxBytes = 256 << 10
	MaxDepth = 100
)

var (
	errTooLarge = errors.New("it has more than 256 KiB")
	errTooDeep  = fmt.Errorf("it is nested more than %d deep", MaxDepth)
)

// Named returns the format with a name, or nil.
func Named(name string) *Format {
	if i := slices.IndexFunc(All, func(f *Format) bool { return f.Name == name }); i >= 0 {
		return All[i]
	}
	return nil
}

// Decode returns the text of data, which must be one whole value.
func (f *Format) Decode(data []byte) ([]byte, error) { return f.convert(f.decode, data) }

// Encode returns the data for a text.
func (f *Format) Encode(text []byte) ([]byte, error) {
	return f.convert(f.encode, bytes.TrimSpace(text))
}

func (f *Format) convert(convert func([]byte) ([]byte, error), in []byte) (out []byte, err error) {
	if err = errTooLarge; len(in) <= MaxBytes {
		out, err = convert(in)
	}
	if err != nil {
		return nil, fmt.Errorf("it is no %s: %w", f.Label, err)
	}
	return out, nil
}

// Guess returns the likely format of data, and its text. It returns nil for data that is text, or fits no format.
func Guess(data []byte) (*Format, []byte) {
	// A map or array begins with a byte from 0x80 on, in MessagePack and in CBOR.
	mayBeNested, mayBeFixed := len(data) > 2 && data[0] >= 0x80 && len(data) <= MaxBytes, len(data) == 4 || len(data) == 8 || len(data) == 16
	if !mayBeNested && !mayBeFixed || utf8.Valid(data) && !bytes.ContainsFunc(data, func(r rune) bool { return r < '\t' }) {
		return nil, nil
	}
	if mayBeNested {
		if f, text := guessNested(data, mayBeFixed); f != nil {
			return f, text
		}
	}
	var f *Format
	switch {
	case len(data) == 4:
		f = Int32
	case len(data) == 8:
		// As integers, such doubles would be above 4e18.
		if x := math.Abs(math.Float64frombits(binary.BigEndian.Uint64(data))); x > 1e-9 && x < 1e15 {
			f = Double
		} else {
			f = Int64
		}
	case len(data) == 16 && data[8]>>6 == 2 && data[6]>>4 >= 1 && data[6]>>4 <= 8: // the variant and the versions of RFC 9562
		f = UUID
	default:
		return nil, nil
	}
	text, _ := f.decode(data) // the length fits
	return f, text
}

// guessNested prefers a map to an array, since a short map of MessagePack begins like an array of CBOR.
func guessNested(data []byte, needsMap bool) (f *Format, text []byte) {
	for _, candidate := range []*Format{MessagePack, CBOR} {
		switch decoded, err := candidate.decode(data); {
		case err != nil:
		case decoded[0] == '{':
			return candidate, decoded
		case decoded[0] == '[' && f == nil && !needsMap:
			f, text = candidate, decoded
		}
	}
	return f, text
}

func checkLength(data []byte, want int) error {
	if len(data) != want {
		return fmt.Errorf("its length is %d, and not %d", len(data), want)
	}
	return nil
}

func integerFormat(size int) *Format {
	name, unusedBits := fmt.Sprint("int", 8*size), 64-8*size
	decode := func(data []byte) ([]byte, error) {
		var padded [8]byte
		copy(padded[:], data)
		return strconv.AppendInt(nil, int64(binary.BigEndian.Uint64(padded[:]))>>unusedBits, 10), checkLength(data, size)
	}
	encode := func(text []byte) ([]byte, error) {
		n, err := strconv.ParseInt(string(text), 10, 8*size)
		if err != nil {
			return nil, fmt.Errorf("want a whole number from %d to %d", int64(math.MinInt64)>>unusedBits, int64(math.MaxInt64)>>unusedBits)
		}
		return binary.BigEndian.AppendUint64(nil, uint64(n))[8-size:], nil
	}
	return &Format{name, name, decode, encode}
}

func floatFormat(name string, size int) *Format {
	decode := func(data []byte) ([]byte, error) {
		if err := checkLength(data, size); err != nil {
			return nil, err
		}
		if size == 4 {
			return appendFloat(nil, float64(math.Float32frombits(binary.BigEndian.Uint32(data))), 32), nil
		}
		return appendFloat(nil, math.Float64frombits(binary.BigEndian.Uint64(data)), 64), nil
	}
	encode := func(text []byte) ([]byte, error) {
		x, err := strconv.ParseFloat(strings.Trim(string(text), `"`), 8*size)
		if err != nil {
			return nil, errors.New("want a number in its range, such as 12.5")
		}
		if size == 4 {
			return binary.BigEndian.AppendUint32(nil, math.Float32bits(float32(x))), nil
		}
		return binary.BigEndian.AppendUint64(nil, math.Float64bits(x)), nil
	}
	return &Format{name, name, decode, encode}
}

// appendFloat keeps a decimal point, so that the number is encoded as a float again.
func appendFloat(out []byte, x float64, bits int) []byte {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return appendString(out, fmt.Sprint(x))
	}
	if size := math.Abs(x); size >= 1e21 || size < 1e-6 && size != 0 {
		return strconv.AppendFloat(out, x, 'e', -1, bits)
	}
	if out = strconv.AppendFloat(out, x, 'f', -1, bits); x == math.Trunc(x) {
		out = append(out, ".0"...)
	}
	return out
}

func appendString(out []byte, s string) []byte {
	buffer := bytes.NewBuffer(out)
	e := json.NewEncoder(buffer)
	e.SetEscapeHTML(false)
	_ = e.Encode(s) // a string always has a JSON text
	return buffer.Bytes()[:buffer.Len()-1]
}

func decodeUUID(data []byte) ([]byte, error) {
	if err := checkLength(data, 16); err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, "%x-%x-%x-%x-%x", data[:4], data[4:6], data[6:8], data[8:10], data[10:]), nil
}

func encodeUUID(text []byte) ([]byte, error) {
	data, err := hex.DecodeString(strings.ReplaceAll(string(text), "-", ""))
	if err != nil || len(data) != 16 {
		return nil, errors.New("want 32 digits of hex, as in 123e4567-e89b-42d3-a456-426614174000")
	}
	return data, nil
}
