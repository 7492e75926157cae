package batch

import (
	"bytes"

	"github.com/kraftgo/kraftgo/wire/compress"
)

// SharedPrefix returns the five bytes with which the values of all records begin, or with isOfKeys their keys. Null ones do not
// count. ok is false if there are no such bytes, if the batch is compressed or malformed, or if a record has a header whose
// name begins with two underscores. It is several times as fast as [Header.EachRecord].
func (h Header) SharedPrefix(isOfKeys bool) (prefix [5]byte, ok bool) {
	if h.Codec() != compress.None {
		return prefix, false
	}
	for plain := h.Records(); len(plain) > 0; {
		size, p := quickVarintAt(plain, 0)
		if p < 0 || size < minRecordBytes || int(size) > len(plain)-p {
			return prefix, false
		}
		body := plain[p : p+int(size)]
		plain, p = plain[p+int(size):], 1
		for range 2 { // the deltas of time and offset
			for p < len(body) && body[p] >= 0x80 {
				p++
			}
			p++
		}
		length, p := quickVarintAt(body, p)
		start, wanted := p, length
		if p >= 0 && length > 0 {
			p = skipBytes(body, p, length)
		}
		if length, p = quickVarintAt(body, p); !isOfKeys {
			start, wanted = p, length
		}
		if p >= 0 && length > 0 {
			p = skipBytes(body, p, length)
		}
		switch {
		case p < 0 || p >= len(body) || body[p] != 0 && hasReservedHeader(body[p:]):
			return prefix, false
		case wanted < 0:
		case wanted < 5 || ok && [5]byte(body[start:]) != prefix:
			return prefix, false
		case !ok:
			prefix, ok = [5]byte(body[start:]), true
		}
	}
	return prefix, ok
}

// quickVarintAt is varintAt, with the faster path of [walk].
func quickVarintAt(b []byte, at int) (int32, int) {
	if at >= 0 && at+1 < len(b) && b[at]&b[at+1] < 0x80 {
		return shortVarint(b[at], b[at+1], at)
	}
	return varintAt(b, at)
}

// hasReservedHeader reports whether the headers of a record, with their count, have a name that begins with two underscores.
func hasReservedHeader(headers []byte) bool {
	c := cursor{b: headers}
	for count := c.varint(); count > 0 && !c.bad; count-- {
		if name, _ := c.bytes(), c.bytes(); bytes.HasPrefix(name, []byte("__")) {
			return true
		}
	}
	return c.bad
}
