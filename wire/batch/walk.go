package batch

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/kraftgo/kraftgo/wire"
)

// summary is the result of a walk through the records of a batch.
type summary struct {
	// earliest and latest are the smallest and the largest time of the records that have one. If
	// none has, earliest > latest.
	earliest, latest wire.Timestamp
	// inOrder means that the offset deltas are 0, 1, 2 and so on.
	inOrder bool
	// nullKey means that a record has no key.
	nullKey bool
	// ownHeader means that the headers of a record have ownHeaderPrefix, in a name or a value.
	ownHeader bool
}

// ownHeaderPrefix begins the names of the headers that have a meaning for kraftgo.
var ownHeaderPrefix = []byte("kraftgo.")

// walk checks the uncompressed records of a batch as strictly as an [Iterator], and summarises
// them. The parameter base is the time to which their timestamp deltas are added.
//
// walk runs on every append of an uncompressed batch. To be fast, it keeps positions in the byte
// slice instead of using a cursor. Most numbers have one or two bytes, and are decoded by a faster
// path.
func walk(plain []byte, count int32, base wire.Timestamp) (s summary, err error) {
	s = summary{earliest: math.MaxInt64, latest: math.MinInt64, inOrder: true}
	at := 0
	for i := range count {
		var size, offsetDelta, keyLen, valueLen, headerCount int32
		var timeDelta int64
		// The size, the offset delta and the length of the value often have one or two bytes. For
		// these three, the code checks here whether that is so, and calls varintAt only for longer
		// numbers, which is faster. For the other numbers this would not pay.
		if at+1 < len(plain) && plain[at]&plain[at+1] < 0x80 {
			size, at = shortVarint(plain[at], plain[at+1], at)
		} else {
			size, at = varintAt(plain, at)
		}
		if at < 0 || size < minRecordBytes || int(size) > len(plain)-at {
			return s, fmt.Errorf("%w: record %d is missing, or its length is wrong", ErrRecords, i)
		}
		body := plain[at : at+int(size) : at+int(size)]
		at += int(size)
		p := 2 // position in body, after the attributes and a time delta of one byte
		if u := body[1]; u < 0x80 {
			timeDelta = int64(u>>1) ^ -int64(u&1)
		} else {
			timeDelta, p = varlongAt(body, 1)
		}
		if p >= 0 && p+1 < len(body) && body[p]&body[p+1] < 0x80 {
			offsetDelta, p = shortVarint(body[p], body[p+1], p)
		} else {
			offsetDelta, p = varintAt(body, p)
		}
		if keyLen, p = varintAt(body, p); p >= 0 && keyLen > 0 {
			p = skipBytes(body, p, keyLen)
		}
		if p >= 0 && p+1 < len(body) && body[p]&body[p+1] < 0x80 {
			valueLen, p = shortVarint(body[p], body[p+1], p)
		} else {
			valueLen, p = varintAt(body, p)
		}
		if p >= 0 && valueLen > 0 {
			p = skipBytes(body, p, valueLen)
		}
		// In most records only one byte is left here: a header count of 0.
		if hasNoHeaders := p == len(body)-1 && body[p] == 0; !hasNoHeaders {
			if headerCount, p = varintAt(body, p); !headersFit(body, p, headerCount) {
				return s, fmt.Errorf("%w: record %d does not parse", ErrRecords, i)
			}
			s.ownHeader = s.ownHeader || bytes.Contains(body[p:], ownHeaderPrefix)
		}
		s.inOrder = s.inOrder && offsetDelta == i
		s.nullKey = s.nullKey || keyLen < 0
		if t := base + wire.Timestamp(timeDelta); t != wire.NoTimestamp {
			s.earliest, s.latest = min(s.earliest, t), max(s.latest, t)
		}
	}
	if at != len(plain) {
		return s, fmt.Errorf("%w: %d bytes after the last record", ErrRecords, len(plain)-at)
	}
	return s, nil
}

// minRecordBytes is the minimum length of a record: one byte each for attributes, time, offset,
// null key, null value and header count.
const minRecordBytes = 6

// shortVarint decodes a zig-zag encoded number of one or two bytes. The first byte is `a`. If its
// highest bit is set, `b` is the second byte, whose highest bit must not be set. The parameter at
// is the position of `a`. shortVarint returns the number and the position after it.
func shortVarint(a, b byte, at int) (int32, int) {
	u, n := uint32(a), 1
	if a >= 0x80 {
		u, n = uint32(a&0x7f)|uint32(b)<<7, 2
	}
	return int32(u>>1) ^ -int32(u&1), at + n
}

// headersFit reports whether body[p:] consists of exactly count well-formed headers, and nothing
// else. It is called for the few records that have headers, and for malformed records. If an
// earlier number of the record is malformed, p is -1, and headersFit returns false.
func headersFit(body []byte, p int, count int32) bool {
	if p < 0 || count < 0 || int(count) > len(body)-p {
		return false
	}
	c := cursor{b: body[p:]}
	return c.skipHeaders(count) && len(c.b) == 0
}

// skipBytes returns at+n, or -1 if that is beyond the end of b.
func skipBytes(b []byte, at int, n int32) int {
	if int(n) > len(b)-at {
		return -1
	}
	return at + int(n)
}

// varintAt reads the number at the position `at` in b. It returns the number, and the position
// after it. The returned position is -1 if the number is malformed. It is also -1 if `at` is -1,
// which means that an earlier call has failed.
func varintAt(b []byte, at int) (int32, int) {
	if uint(at) < uint(len(b)) && b[at] < 0x80 {
		u := uint32(b[at])
		return int32(u>>1) ^ -int32(u&1), at + 1
	}
	return longVarintAt(b, at)
}

// longVarintAt is varintAt for numbers of two or more bytes, and for errors. It would misread a
// number of one byte, which varintAt reads itself.
func longVarintAt(b []byte, at int) (int32, int) {
	if at < 0 || at >= len(b) {
		return 0, -1
	}
	if b = b[at:]; len(b) > 1 && b[1] < 0x80 {
		u := uint32(b[0]&0x7f) | uint32(b[1])<<7
		return int32(u>>1) ^ -int32(u&1), at + 2
	}
	c := cursor{b: b}
	v := c.varint()
	if c.bad {
		return 0, -1
	}
	return v, at + len(b) - len(c.b)
}

// varlongAt is varintAt for a number of 64 bits.
func varlongAt(b []byte, at int) (int64, int) {
	if uint(at) < uint(len(b)) && b[at] < 0x80 {
		u := uint64(b[at])
		return int64(u>>1) ^ -int64(u&1), at + 1
	}
	if at < 0 || at > len(b) {
		return 0, -1
	}
	v, n := binary.Varint(b[at:])
	if n <= 0 {
		return 0, -1
	}
	return v, at + n
}
