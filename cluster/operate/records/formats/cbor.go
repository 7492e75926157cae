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
