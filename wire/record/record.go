// Package record has types for the data that brokers store in their logs and indexes, and for the
// data that members of classic groups send each other in bytes fields of their requests.
// cmd/wiregen generates the types from the schemas in the folder schema:
//
//   - __consumer_offsets: keys and values of the groups of all types. For the number of a
//     record type, [NewGroupRecord] returns an empty key and an empty value of the right Go types;
//   - __transaction_state: [TransactionLogKey] and [TransactionLogValue]. [NewTransactionRecord]
//     returns both;
//   - control batches: [ControlRecordTypeSchema] (the key), [EndTxnMarker], [LeaderChangeMessage];
//   - the transaction index: [AbortedTxn];
//   - the embedded consumer protocol of classic groups: [ConsumerProtocolSubscription],
//     [ConsumerProtocolAssignment].
//
// Package message describes how the types look in Go, and what happens when hostile bytes are
// decoded.
//
// # The first two bytes
//
// The encoding of all these types except LeaderChangeMessage starts with an int16 that is not a
// field of the generated struct.
//
//   - In the key of a coordinator's record, the int16 is the type of the record ([Key.RecordType]).
//     The key itself has only version 0. Use [AppendKey], and [DecodeGroupKey] or
//     [DecodeTransactionKey].
//   - Elsewhere, the int16 is the version of the data that follows. Use [Append] and [Decode].
//
// Types 0 and 1 of __consumer_offsets are both committed offsets. Kafka no longer writes type 0.
package record

import (
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
)

//go:generate go run github.com/kraftgo/kraftgo/cmd/wiregen -schema schema -out . -package record

// Data has the methods of all generated types. They neither read nor write the int16 in front of
// the data.
type Data interface {
	// Versions returns the lowest and the highest version.
	Versions() (low, high int16)
	// SetDefaults sets all fields to the values that Kafka uses for fields that are absent.
	SetDefaults()
	// Decode replaces the data by what b encodes in that version. Bytes that are left over are an
	// error.
	Decode(b []byte, version int16) error
	// Size returns exactly how many bytes AppendTo appends.
	Size(version int16) int
	// AppendTo appends the data, encoded in that version, to b.
	AppendTo(b []byte, version int16) []byte
}

// Key is the key of a coordinator's record.
type Key interface {
	Data
	// RecordType returns the number that precedes the key. It determines the type of the value.
	RecordType() int16
}

const prefixSize = 2

// Size returns how many bytes Append appends.
func Size(d Data, version int16) int { return prefixSize + d.Size(version) }

// Append appends the version, and then the data encoded in that version.
func Append(b []byte, d Data, version int16) []byte {
	return d.AppendTo(wire.AppendInt16(b, version), version)
}

// Decode reads the version at the beginning of b, replaces d by the data that follows, and returns
// the version.
func Decode(d Data, b []byte) (version int16, err error) {
	version, rest, err := splitPrefix(b)
	if err != nil {
		return 0, err
	}
	return version, d.Decode(rest, version)
}

// splitPrefix returns the int16 at the beginning of b, and the bytes after it.
func splitPrefix(b []byte) (prefix int16, rest []byte, err error) {
	r := wire.NewReader(b)
	v := r.Int16()
	if r.Err() != nil {
		return 0, nil, fmt.Errorf("first two bytes: %w", r.Err())
	}
	return v, b[prefixSize:], nil
}

// KeySize returns how many bytes AppendKey appends.
func KeySize(k Key) int { return prefixSize + k.Size(0) }

// AppendKey appends the type of the record and then its key.
func AppendKey(b []byte, k Key) []byte { return k.AppendTo(wire.AppendInt16(b, k.RecordType()), 0) }

// DecodeGroupKey decodes the key of a record of __consumer_offsets. It also returns an empty [Data]
// of the type that the record's value has, for [Decode]. For an unknown record type, it returns an
// error that wraps [wire.ErrVersion]. Kafka ignores records of unknown types, so a caller can skip
// them too.
func DecodeGroupKey(b []byte) (Key, Data, error) { return decodeKey(b, "group", NewGroupRecord) }

// DecodeTransactionKey is DecodeGroupKey for a record of __transaction_state.
func DecodeTransactionKey(b []byte) (Key, Data, error) {
	return decodeKey(b, "transaction", NewTransactionRecord)
}

func decodeKey(b []byte, coordinator string, newRecord func(int16) (Key, Data)) (Key, Data, error) {
	recordType, rest, err := splitPrefix(b)
	if err != nil {
		return nil, nil, err
	}
	key, value := newRecord(recordType)
	if key == nil {
		return nil, nil, fmt.Errorf("%w: %s record of type %d", wire.ErrVersion, coordinator, recordType)
	}
	return key, value, key.Decode(rest, 0)
}

// DecodeSubscription decodes the subscription that a member of a classic consumer group sends when
// it joins. It also returns the version that the bytes have.
func DecodeSubscription(b []byte) (s ConsumerProtocolSubscription, version int16, err error) {
	version, err = decodeEmbedded(b, &s, func(r *wire.Reader, v int16) { s.decode(r, v) })
	return s, version, err
}

// SubscribedTopics returns the topics of a subscription of any version. It reads only the topics,
// as Kafka's coordinator does. Some clients leave out the fields after the topics, even if the
// version that they write has such fields.
func SubscribedTopics(b []byte) ([]string, error) {
	r := wire.NewReader(b)
	version := r.Int16()
	topics := wire.ReadStrings(&r, false, false)
	if r.Err() != nil {
		return nil, fmt.Errorf("topics of consumer protocol version %d: %w", version, r.Err())
	}
	return topics, nil
}

// DecodeAssignment decodes the assignment that the leader of a classic consumer group makes for a
// member. It also returns the version that the bytes have.
func DecodeAssignment(b []byte) (a ConsumerProtocolAssignment, version int16, err error) {
	version, err = decodeEmbedded(b, &a, func(r *wire.Reader, v int16) { a.decode(r, v) })
	return a, version, err
}

// decodeEmbedded decodes data of the consumer protocol, which clients write for each other. It
// treats unknown versions as clients do: a version above the highest known one is read as the
// highest known one, and the bytes that are left over are ignored.
func decodeEmbedded(b []byte, d Data, decode func(*wire.Reader, int16)) (int16, error) {
	r := wire.NewReader(b)
	version := r.Int16()
	low, high := d.Versions()
	if r.Err() == nil && version < low {
		return version, fmt.Errorf("%w: consumer protocol %d", wire.ErrVersion, version)
	}
	decode(&r, min(version, high))
	if r.Err() != nil {
		return version, fmt.Errorf("consumer protocol version %d: %w", version, r.Err())
	}
	return version, nil
}
