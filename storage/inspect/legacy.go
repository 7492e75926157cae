package inspect

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// errMalformedMessage means that a message of format 0 or 1 is malformed, although its checksum is
// right.
var errMalformedMessage = errors.New("malformed message")

// oldRecords returns the records of a message of format 0 or 1. A compressed message has a sequence
// of messages as its value. In format 1 their offsets are relative: the last of these messages has
// the offset of the compressed message.
func oldRecords(b []byte) ([]Record, error) {
	outer, err := parseMessage(b)
	if err != nil {
		return nil, err
	}
	codec := compress.Codec(b[messageAttributesAt] & 7)
	if codec == compress.None {
		return []Record{outer}, nil
	}
	set, err := compress.Decompress(nil, outer.Value, codec, maxPlainBytes)
	if err != nil {
		return nil, err
	}
	var list []Record
	for len(set) >= batch.Overhead {
		n := int64(int32(binary.BigEndian.Uint32(set[8:]))) + batch.Overhead
		if n < minMessage0 || n > int64(len(set)) {
			return list, fmt.Errorf("%w inside a compressed one: the inner message has %d bytes, and %d are left", errMalformedMessage, n, len(set))
		}
		inner, err := parseMessage(set[:n])
		if err != nil {
			return list, err
		}
		list, set = append(list, inner), set[n:]
	}
	if n := len(list); n > 0 && b[magicAt] == 1 {
		shift := outer.Offset - list[n-1].Offset
		for i := range list {
			list[i].Offset += shift
		}
	}
	return list, nil
}

// findBase sets the base offset of a compressed message of format 0 or 1 from the records in it. It
// is called for the first valid message after damaged bytes, because the offsets of the lost
// records end where those of this message begin. If the records cannot be read, the base offset
// stays unknown.
func (r *reader) findBase(s *storedBatch) {
	if s.base != noOffset || s.end-s.position > maxPlainBytes {
		return
	}
	if list, err := oldRecords(r.readAll(s.position, s.end)); err == nil && len(list) > 0 {
		s.base = list[0].Offset
	}
}

// parseMessage parses one message with its offset and length.
func parseMessage(b []byte) (r Record, err error) {
	r.Offset, r.Timestamp, r.Sequence = wire.Offset(binary.BigEndian.Uint64(b)), wire.NoTimestamp, wire.NoSequence
	rest := b[messageTimeAt:]
	if b[magicAt] == 1 && len(b) >= minMessage1 {
		r.Timestamp = wire.Timestamp(binary.BigEndian.Uint64(rest))
		rest = rest[8:]
	}
	for _, field := range []*[]byte{&r.Key, &r.Value} {
		if len(rest) < 4 {
			return r, fmt.Errorf("%w at offset %d: it ends within a length", errMalformedMessage, r.Offset)
		}
		n := int64(int32(binary.BigEndian.Uint32(rest)))
		rest = rest[4:]
		if n > int64(len(rest)) {
			return r, fmt.Errorf("%w at offset %d: a field has %d bytes, and %d are left", errMalformedMessage, r.Offset, n, len(rest))
		}
		if n >= 0 {
			*field, rest = rest[:n:n], rest[n:]
		}
	}
	return r, nil
}
