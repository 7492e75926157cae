package formats

import (
	"errors"

	"github.com/tinylib/msgp/msgp"
)

func decodeMessagePack(data []byte) ([]byte, error) {
	value, rest, err := readMessagePack(data, 0)
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 {
		return nil, errors.New("bytes follow its first value")
	}
	return appendJSON(nil, value), nil
}

// readMessagePack reads maps and arrays itself. The library would lose the order of a map, refuse
// keys that are numbers, and recurse without a useful limit.
func readMessagePack(data []byte, depth int) (value any, rest []byte, err error) {
	var count uint32
	switch kind := msgp.NextType(data); {
	case depth == MaxDepth && (kind == msgp.MapType || kind == msgp.ArrayType):
		return nil, nil, errTooDeep
	case kind == msgp.ArrayType:
		var items []any
		for count, rest, err = msgp.ReadArrayHeaderBytes(data); err == nil && count > 0; count-- {
			value, rest, err = readMessagePack(rest, depth+1)
			items = append(items, value)
		}
		return items, rest, err
	case kind == msgp.MapType:
		var members object
		for count, rest, err = msgp.ReadMapHeaderBytes(data); err == nil && count > 0; count-- {
			var m member
			if m.key, rest, err = readMessagePack(rest, depth+1); err == nil {
				err = checkKey(m.key)
			}
			if err == nil {
				m.value, rest, err = readMessagePack(rest, depth+1)
			}
			members = append(members, m)
		}
		return members, rest, err
	}
	if t, rest, err := msgp.ReadTimeBytes(data); err == nil {
		return t, rest, nil
	}
	if rest, err = msgp.Skip(data); err != nil { // it checks the length, before anything is allocated for it
		return nil, nil, err
	}
	if code := data[0]; code >= 0xc7 && code <= 0xc9 || code >= 0xd4 && code <= 0xd8 {
		return readExtension(data[:len(data)-len(rest)]), rest, nil
	}
	return msgp.ReadIntfBytes(data)
}

// readExtension returns the type and the data of a whole extension.
func readExtension(data []byte) object {
	typeAt := 1
	if data[0] <= 0xc9 { // its length has 1, 2 or 4 bytes
		typeAt += 1 << (data[0] - 0xc7)
	}
	return object{{"extension", int64(int8(data[typeAt]))}, {"data", data[typeAt+1:]}}
}

func encodeMessagePack(text []byte) ([]byte, error) {
	value, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	return appendMessagePack(nil, value), nil
}

func appendMessagePack(out []byte, value any) []byte {
	switch v := value.(type) {
	case object:
		out = msgp.AppendMapHeader(out, uint32(len(v)))
		for _, m := range v {
			out = appendMessagePack(appendMessagePack(out, m.key), m.value)
		}
		return out
	case []any:
		out = msgp.AppendArrayHeader(out, uint32(len(v)))
		for _, item := range v {
			out = appendMessagePack(out, item)
		}
		return out
	case int64:
		if v >= 0 { // the shortest form, as most encoders write it
			return msgp.AppendUint64(out, uint64(v))
		}
	}
	out, _ = msgp.AppendIntf(out, value) // it knows all plain values of parseJSON
	return out
}

func splitMessagePack(data []byte) (c container, ok bool) {
	c.isMap = msgp.NextType(data) == msgp.MapType
	readHeader := msgp.ReadArrayHeaderBytes
	if c.isMap {
		readHeader = msgp.ReadMapHeaderBytes
	}
	_, rest, err := readHeader(data)
	for err == nil && len(rest) > 0 {
		before := rest
		rest, err = msgp.Skip(before)
		c.items = append(c.items, before[:len(before)-len(rest)])
	}
	return c, err == nil
}

func messagePackHeader(c container) []byte {
	if c.isMap {
		return msgp.AppendMapHeader(nil, uint32(c.count()))
	}
	return msgp.AppendArrayHeader(nil, uint32(c.count()))
}
