package schedule

import (
	"crypto/sha256"
	"encoding/binary"
	"strconv"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// This file has the keys and values of a table, which FORMAT.md describes.

// The first bytes of the keys.
const (
	kindState       = 's'
	kindDue         = 'd'
	kindOffset      = 'o'
	kindID          = 'i'
	kindUncommitted = 'u'
)

// keyOf returns a key of numbers. They are not negative, so the keys have their order.
func keyOf(kind byte, numbers ...int64) []byte {
	key := append(make([]byte, 0, 17), kind)
	for _, n := range numbers {
		key = wire.AppendInt64(key, n)
	}
	return key
}

// numberIn returns number i of a key, from 0.
func numberIn(key []byte, i int) int64 { return int64(binary.BigEndian.Uint64(key[1+8*i:])) }

// Position is the place of a timer in the order of delivery.
type Position struct {
	Due    wire.Timestamp `json:"due"`
	Offset wire.Offset    `json:"offset"`
}

func (p Position) key() []byte { return keyOf(kindDue, int64(p.Due), int64(p.Offset)) }

func positionIn(key []byte) Position {
	return Position{wire.Timestamp(numberIn(key, 0)), wire.Offset(numberIn(key, 1))}
}

// IsBefore reports whether a timer is delivered before another one.
func (p Position) IsBefore(q Position) bool {
	return p.Due < q.Due || p.Due == q.Due && p.Offset < q.Offset
}

const compact = true // the form of wire's bytes in a table

// Timer is a record that waits for its delivery.
type Timer struct {
	Position
	ID, Key, Value []byte
	Headers        []batch.RecordHeader // those that the producer has meant for consumers
}

func encodeTimer(r *batch.Record, id []byte) []byte {
	b := make([]byte, 0, r.ContentBytes()+16)
	for _, field := range [...][]byte{id, r.Key, r.Value} {
		b = wire.AppendNullableBytes(b, field, compact)
	}
	for h := range r.AllHeaders() {
		// A retry may have copied the headers of its last delivery.
		isOutdated := string(h.Key) == HeaderScheduledFor || string(h.Key) == HeaderScheduledID
		if !isOutdated && !IsInstruction(h.Key) {
			b = wire.AppendNullableBytes(b, h.Key, compact)
			b = wire.AppendNullableBytes(b, h.Value, compact)
		}
	}
	return b
}

// decodeTimer returns a timer that aliases value.
func decodeTimer(at Position, value []byte) (Timer, error) {
	r := wire.NewReader(value)
	t := Timer{Position: at, ID: r.NullableBytes(compact), Key: r.NullableBytes(compact), Value: r.NullableBytes(compact)}
	for r.Err() == nil && r.Remaining() > 0 {
		t.Headers = append(t.Headers, batch.RecordHeader{Key: r.NullableBytes(compact), Value: r.NullableBytes(compact)})
	}
	return t, r.Err()
}

// appendTo adds the timer to a batch for the target.
func (t *Timer) appendTo(b *batch.Builder, now wire.Timestamp) error {
	headers := append(t.Headers, batch.RecordHeader{Key: []byte(HeaderScheduledFor), Value: strconv.AppendInt(nil, int64(t.Due), 10)})
	if t.ID != nil {
		headers = append(headers, batch.RecordHeader{Key: []byte(HeaderScheduledID), Value: t.ID})
	}
	return b.Append(now, t.Key, t.Value, headers)
}

// idHash stands for a key and an id. It is nil for a record without an id.
type idHash []byte

func hashOf(key, id []byte) idHash {
	if id == nil {
		return nil
	}
	sum := sha256.Sum256(append(wire.AppendNullableBytes(nil, key, compact), id...))
	return sum[:16]
}

func (h idHash) key() []byte { return append([]byte{kindID}, h...) }

// entry is what a table has of a record.
type entry struct {
	Position        // Due is dueOfCancel for a cancellation
	hash     idHash // of its key and id
	timer    []byte // the result of encodeTimer; nil in the index by offset
}

const dueOfCancel wire.Timestamp = -1

func (e *entry) encodeHead() []byte {
	return wire.AppendNullableBytes(appendNumbers(nil, int64(e.Due)), e.hash, compact)
}

// decodeEntry returns an entry that aliases value.
func decodeEntry(offset wire.Offset, value []byte) (entry, error) {
	r := wire.NewReader(value)
	e := entry{Position: Position{wire.Timestamp(r.Varlong()), offset}, hash: r.NullableBytes(compact)}
	e.timer = r.Raw(r.Remaining())
	return e, r.Err()
}

// idState has the records of one key and id that can still be delivered, or can still cancel.
type idState struct {
	timer Position // its Offset is NoOffset if there is none
	// uncommitted has the last record of each open transaction. All are later than the timer.
	uncommitted []uncommittedRecord
}

type uncommittedRecord struct {
	producer wire.ProducerID
	offset   wire.Offset
}

// encode returns nil if the id has no record.
func (s *idState) encode() []byte {
	if s.timer.Offset == NoOffset && len(s.uncommitted) == 0 {
		return nil
	}
	b := appendNumbers(nil, int64(s.timer.Offset), int64(s.timer.Due))
	for _, u := range s.uncommitted {
		b = appendNumbers(b, int64(u.producer), int64(u.offset))
	}
	return b
}

func decodeIDState(value []byte) (idState, error) {
	if value == nil {
		return idState{timer: Position{Offset: NoOffset}}, nil
	}
	r := wire.NewReader(value)
	s := idState{timer: Position{Offset: wire.Offset(r.Varlong()), Due: wire.Timestamp(r.Varlong())}}
	for r.Err() == nil && r.Remaining() > 0 {
		s.uncommitted = append(s.uncommitted, uncommittedRecord{wire.ProducerID(r.Varlong()), wire.Offset(r.Varlong())})
	}
	return s, r.Err()
}

// state is what a table stores besides its records.
type state struct {
	timers      int64 // with those in the outbox
	uncommitted int64
	lastAppend  wire.Timestamp
	outbox      outbox
}

// outbox has the timers whose delivery a step has decided, and no later step has confirmed.
type outbox struct {
	stepOffset wire.Offset
	step       Step // without its timers
	timers     []Position
}

func (s *state) encode() []byte {
	b := appendNumbers(nil, s.timers, s.uncommitted, int64(s.lastAppend), int64(s.outbox.stepOffset))
	b = wire.AppendBytes(b, s.outbox.step.encode(), compact)
	for _, p := range s.outbox.timers {
		b = appendNumbers(b, int64(p.Offset), int64(p.Due))
	}
	return b
}

func decodeState(value []byte) (s state, err error) {
	if value == nil {
		return s, nil
	}
	r := wire.NewReader(value)
	s.timers = r.Varlong()
	s.uncommitted = r.Varlong()
	s.lastAppend = wire.Timestamp(r.Varlong())
	s.outbox.stepOffset = wire.Offset(r.Varlong())
	if s.outbox.step, err = ParseStep(r.Bytes(compact)); err != nil {
		return s, err
	}
	for r.Err() == nil && r.Remaining() > 0 {
		s.outbox.timers = append(s.outbox.timers, Position{Offset: wire.Offset(r.Varlong()), Due: wire.Timestamp(r.Varlong())})
	}
	return s, r.Err()
}
