package batch

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// A message set of format 0 or 1 is a sequence of entries. An entry has an offset, the length of a
// message, and the message. A message has these fields: checksum, format, attributes, time (only in
// format 1), length of the key, key, length of the value, value. If a message is compressed, its
// value is a compressed message set.
const (
	entryOverhead      = 12
	messageCRCAt       = 12
	messageMagicAt     = 16
	messageAttrsAt     = 17
	messageTimestampAt = 18

	messageOverhead0 = 14 // size of a message of format 0 whose key and value are empty
	messageOverhead1 = 22 // the same for format 1
)

// message is one message of a message set, with the offset that its entry has. Its bytes alias the
// set.
type message struct {
	entry      []byte // the whole entry, with offset and length
	offset     wire.Offset
	magic      int8
	attributes byte
	timestamp  wire.Timestamp // NoTimestamp in format 0
	key, value []byte
}

func (m *message) codec() compress.Codec { return compress.Codec(m.attributes & codecMask) }

// hasLogAppendTime reports whether the broker has set the timestamp. Format 0 has no timestamps.
func (m *message) hasLogAppendTime() bool { return m.magic > 0 && m.attributes&timestampTypeBit != 0 }

func (m *message) crc() uint32 { return binary.BigEndian.Uint32(m.entry[messageCRCAt:]) }

func (m *message) checkCRC() error {
	if got := crc32.ChecksumIEEE(m.entry[messageMagicAt:]); got != m.crc() {
		return fmt.Errorf("%w at offset %d: written %08x, computed %08x", ErrCRC, m.offset, m.crc(), got)
	}
	return nil
}

// splitEntry splits the first entry off a message set. It parses only the length.
func splitEntry(set []byte) (entry, rest []byte, err error) {
	if len(set) < entryOverhead {
		return nil, set, ErrShort
	}
	size := int32(binary.BigEndian.Uint32(set[lengthAt:]))
	switch {
	case size < messageOverhead0:
		return nil, set, fmt.Errorf("%w: message of %d bytes", ErrLength, size)
	case int(size) > len(set)-entryOverhead:
		return nil, set, ErrShort
	}
	size += entryOverhead
	return set[:size:size], set[size:], nil
}

// parseMessage parses an entry. It does not verify the checksum.
func parseMessage(entry []byte) (m message, err error) {
	m = message{
		entry: entry, offset: wire.Offset(binary.BigEndian.Uint64(entry)), magic: int8(entry[messageMagicAt]),
		attributes: entry[messageAttrsAt], timestamp: wire.NoTimestamp,
	}
	rest := entry[messageTimestampAt:]
	switch {
	case m.magic != 0 && m.magic != 1:
		return m, fmt.Errorf("%w, 0 or 1, but %d", ErrMagic, m.magic)
	case m.magic == 1 && len(entry)-entryOverhead < messageOverhead1:
		return m, fmt.Errorf("%w: message of %d bytes", ErrLength, len(entry)-entryOverhead)
	case m.magic == 1:
		m.timestamp = wire.Timestamp(binary.BigEndian.Uint64(rest))
		rest = rest[8:]
	}
	for _, field := range []*[]byte{&m.key, &m.value} {
		if len(rest) < 4 {
			return m, fmt.Errorf("%w: message at offset %d is cut short", ErrRecords, m.offset)
		}
		n := int32(binary.BigEndian.Uint32(rest))
		rest = rest[4:]
		if n < 0 {
			continue
		}
		if int(n) > len(rest) {
			return m, fmt.Errorf("%w: field of %d bytes in the message at offset %d, %d left", ErrRecords, n, m.offset, len(rest))
		}
		*field, rest = rest[:n:n], rest[n:]
	}
	if len(rest) > 0 {
		return m, fmt.Errorf("%w: %d bytes after the value of the message at offset %d", ErrRecords, len(rest), m.offset)
	}
	return m, nil
}

// visitMessages calls visit for each record of an outer message, with its absolute offset and its
// time. An uncompressed message is itself the only record. A compressed one contains a message set,
// whose messages are the records. The set must have at most limit uncompressed bytes. visitMessages
// verifies the checksums of the inner messages. The caller has verified the checksum of m. It
// releases buffer when it has compressed its own copy of the records, which so is within the budget too.
func visitMessages(m *message, buffer *scratch, limit int, visit func(r *Record) error) error {
	if m.codec() == compress.None {
		return visit(&Record{Offset: m.offset, Timestamp: m.timestamp, Key: m.key, Value: m.value})
	}
	if m.codec() > compress.LZ4 {
		return fmt.Errorf("%w: format %d has no %s", compress.ErrCodec, m.magic, m.codec())
	}
	if m.value == nil {
		return fmt.Errorf("%w: compressed message with a null value (magic = %d)", ErrRecords, m.magic)
	}
	set, err := buffer.decompress(m.value, m.codec(), limit)
	if err != nil {
		return err
	}
	shift, err := innerShift(m, set)
	if err != nil {
		return err
	}
	for rest := set; len(rest) > 0; {
		var entry []byte
		if entry, rest, err = splitEntry(rest); err != nil {
			return nil // cut short at the end, which innerShift has accepted
		}
		inner, err := parseMessage(entry)
		if err != nil {
			return err
		}
		if err := inner.checkCRC(); err != nil {
			return err
		}
		if m.hasLogAppendTime() {
			inner.timestamp = m.timestamp
		}
		if err := visit(&Record{Offset: inner.offset + shift, Timestamp: inner.timestamp, Key: inner.key, Value: inner.value}); err != nil {
			return err
		}
	}
	return nil
}

// innerShift checks the entries of the set within m, and returns the number that must be added to
// their offsets. In format 0 the inner offsets are absolute. In format 1 they are relative, and the
// outer message m has the absolute offset of the last inner message. But if the offset of m is 0,
// the inner offsets are used as they are. The reason is that no broker has assigned an offset to m
// yet, and that some clients (librdkafka) write 0 as the offset of m.
func innerShift(m *message, set []byte) (wire.Offset, error) {
	last, count := wire.Offset(0), 0
	for rest := set; len(rest) > 0; {
		entry, following, err := splitEntry(rest)
		if err != nil {
			if err == ErrShort && count > 0 {
				break // cut short, like the end of a fetch; Kafka's readers stop here too
			}
			return 0, err
		}
		switch inner := compress.Codec(entry[messageAttrsAt] & codecMask); {
		case int8(entry[messageMagicAt]) != m.magic:
			return 0, fmt.Errorf("%w: compressed message magic %d does not match wrapper magic %d", ErrRecords,
				int8(entry[messageMagicAt]), m.magic)
		case inner != compress.None:
			return 0, fmt.Errorf("%w: message %d within a compressed one is compressed (%s)", ErrRecords, count, inner)
		}
		last, rest = wire.Offset(binary.BigEndian.Uint64(entry)), following
		count++
	}
	switch {
	case count == 0:
		return 0, fmt.Errorf("%w: compressed message without messages", ErrRecords)
	case m.magic == 0 || m.offset == 0:
		return 0, nil
	case m.offset < last:
		return 0, fmt.Errorf("%w: wrapper offset %d is less than the last inner offset %d and not zero", ErrRecords, m.offset, last)
	}
	return m.offset - last, nil
}
