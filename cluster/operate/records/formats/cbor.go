package formats

import (
	"bytes"
	"slices"
	"sync"

	"github.com/fxamacker/cbor/v2"
)

var cborDecoder = sync.OnceValues(cbor.DecOptions{
	MaxNestedLevels: MaxDepth, MaxArrayElements: MaxBytes, MaxMapPairs: MaxBytes, BigIntDec: cbor.BigIntDecodePointer,
}.DecMode)

var cborEncoder = sync.OnceValues(cbor.EncOptions{Sort: cbor.SortBytewiseLexical}.EncMode)

// decodeCBOR sorts the keys of maps, since the library does not keep their order.
func decodeCBOR(data []byte) ([]byte, error) {
	decoder, err := cborDecoder()
	if err != nil {
		return nil, err
	}
	var value any
	if err := decoder.Unmarshal(data, &value); err != nil {
		return nil, err
	}
	return appendJSON(nil, fromCBOR(value)), nil
}

// fromCBOR replaces the library's types by those of appendJSON. It drops the tags that the library does not know.
func fromCBOR(value any) any {
	switch v := value.(type) {
	case cbor.Tag:
		return fromCBOR(v.Content)
	case cbor.ByteString:
		return v.Bytes()
	case []any:
		for i := range v {
			v[i] = fromCBOR(v[i])
		}
	case map[any]any:
		type sortable struct {
			text []byte
			member
		}
		var list []sortable
		for key, item := range v {
			key = fromCBOR(key)
			list = append(list, sortable{appendJSON(nil, key), member{key, fromCBOR(item)}})
		}
		slices.SortFunc(list, func(a, b sortable) int { return bytes.Compare(a.text, b.text) })
		members := make(object, len(list))
		for i := range list {
			members[i] = list[i].member
		}
		return members
	}
	return value
}

func encodeCBOR(text []byte) ([]byte, error) {
	value, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	encoder, err := cborEncoder()
	if err != nil {
		return nil, err
	}
	return encoder.Marshal(toCBOR(value))
}

func toCBOR(value any) any {
	switch v := value.(type) {
	case []any:
		for i := range v {
			v[i] = toCBOR(v[i])
		}
	case object:
		members := map[any]any{}
		for _, m := range v {
			members[m.key] = toCBOR(m.value)
		}
		return members
	}
	return value
}

// The first byte of a value has its major type in the upper three bits.
const (
	cborTypeBits = 0xe0
	cborArray    = 0x80
	cborMap      = 0xa0
	cborTag      = 0xc0
	cborBreak    = 0xff // ends a container that has no count
)

// skipCBORHead skips the first byte of a value, and the number of 1 to 8 bytes that it may announce.
func skipCBORHead(data []byte) []byte {
	if size := data[0] &^ cborTypeBits; size >= 24 && size <= 27 {
		return data[1+1<<(size-24):]
	}
	return data[1:]
}

func splitCBOR(data []byte) (c container, ok bool) {
	rest := data
	for rest[0]&cborTypeBits == cborTag {
		rest = skipCBORHead(rest)
	}
	c.tags = data[:len(data)-len(rest)]
	c.isMap = rest[0]&cborTypeBits == cborMap
	if !c.isMap && rest[0]&cborTypeBits != cborArray {
		return c, false
	}
	decoder, err := cborDecoder()
	for rest = skipCBORHead(rest); err == nil && len(rest) > 0 && rest[0] != cborBreak; {
		before := rest
		rest, err = decoder.UnmarshalFirst(before, new(cbor.RawMessage))
		c.items = append(c.items, before[:len(before)-len(rest)])
	}
	return c, err == nil
}

// cborHeader writes the count as a number, whose major type is 0, and then sets the type.
func cborHeader(c container) []byte {
	header, _ := cbor.Marshal(c.count()) // every number has an encoding
	if c.isMap {
		header[0] |= cborMap
	} else {
		header[0] |= cborArray
	}
	return header
}
