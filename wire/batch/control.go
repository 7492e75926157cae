package batch

import (
	"encoding/binary"
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// ControlType is the kind of a control batch.
type ControlType int16

// These are the known control types. Types 2 to 6 belong to Kafka's own metadata log, and have no
// meaning in a partition.
const (
	ControlAbort         ControlType = 0
	ControlCommit        ControlType = 1
	ControlLeaderChange  ControlType = 2
	ControlSnapshotBegin ControlType = 3
	ControlSnapshotEnd   ControlType = 4
	ControlKRaftVersion  ControlType = 5
	ControlKRaftVoters   ControlType = 6
	// ControlScheduleStep is kraftgo's own, and far above Kafka's. Package replication/schedule defines its value.
	ControlScheduleStep ControlType = 10_000
)

// EndsTransaction reports whether t is a commit or an abort.
func (t ControlType) EndsTransaction() bool { return t == ControlAbort || t == ControlCommit }

// The key of a control record is a version and a type. The value of a record that ends a
// transaction is a version and the coordinator's epoch. In later versions, the key and the value
// may have more fields at the end.
const (
	controlKeySize     = 4
	markerValueSize    = 6
	controlVersion     = 0
	controlTypeAt      = 2
	coordinatorEpochAt = 2
)

// Marker is the content of the control batch that ends a transaction of a producer in one
// partition.
type Marker struct {
	Commit           bool
	ProducerID       wire.ProducerID
	ProducerEpoch    wire.ProducerEpoch
	CoordinatorEpoch int32
}

// BuildMarker builds the control batch for the marker m with the builder b. The Header that it
// returns is the whole batch, and is valid until b's next Reset.
func BuildMarker(b *Builder, m Marker, now wire.Timestamp, leaderEpoch wire.LeaderEpoch) (Header, error) {
	b.Reset(Template{
		Transactional: true, Control: true, LeaderEpoch: leaderEpoch,
		Idempotent: true, ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, BaseSequence: wire.NoSequence,
	})
	var key [controlKeySize]byte
	var value [markerValueSize]byte
	if m.Commit {
		binary.BigEndian.PutUint16(key[controlTypeAt:], uint16(ControlCommit))
	}
	binary.BigEndian.PutUint32(value[coordinatorEpochAt:], uint32(m.CoordinatorEpoch))
	if err := b.Append(now, key[:], value[:], nil); err != nil {
		return nil, err
	}
	return b.Finish()
}

// BuildControl returns a control batch that belongs to no producer.
func BuildControl(t ControlType, value []byte, now wire.Timestamp) (Header, error) {
	var b Builder
	b.Reset(Template{Control: true, TimestampType: LogAppendTime, LogAppendTime: now})
	var key [controlKeySize]byte
	binary.BigEndian.PutUint16(key[controlTypeAt:], uint16(t))
	if err := b.Append(now, key[:], value, nil); err != nil {
		return nil, err
	}
	return b.Finish()
}

// ParseControlKey returns the control type in the key of a control record. The type may be one that
// this package does not know.
func ParseControlKey(key []byte) (ControlType, error) {
	if len(key) < controlKeySize || int16(binary.BigEndian.Uint16(key)) < controlVersion {
		return 0, fmt.Errorf("%w: control record with a key of % x", ErrRecords, key[:min(len(key), controlKeySize)])
	}
	return ControlType(binary.BigEndian.Uint16(key[controlTypeAt:])), nil
}

// ParseControl returns the type and the value of the first record of a control batch. h must be a
// whole batch.
func ParseControl(h Header) (t ControlType, value []byte, err error) {
	if !h.Control() || h.Codec() != compress.None {
		return 0, nil, fmt.Errorf("%w: no control batch, or a compressed one", ErrRecords)
	}
	var r Record
	it := h.Iterate(h.Records())
	if !it.Next(&r) {
		if it.Err() == nil {
			return 0, nil, fmt.Errorf("%w: control batch without a record", ErrRecords)
		}
		return 0, nil, it.Err()
	}
	t, err = ParseControlKey(r.Key)
	return t, r.Value, err
}

// ParseMarker returns the marker in a control batch. h must be a whole batch, and its control type
// must end transactions.
func ParseMarker(h Header) (Marker, error) {
	t, value, err := ParseControl(h)
	switch {
	case err != nil:
		return Marker{}, err
	case !t.EndsTransaction():
		return Marker{}, fmt.Errorf("%w: control type %d ends no transaction", ErrRecords, t)
	case len(value) < markerValueSize || int16(binary.BigEndian.Uint16(value)) < controlVersion:
		return Marker{}, fmt.Errorf("%w: the value of a transaction marker (%d bytes) is too short, or has a negative version", ErrRecords, len(value))
	}
	return Marker{
		Commit: t == ControlCommit, ProducerID: h.ProducerID(), ProducerEpoch: h.ProducerEpoch(),
		CoordinatorEpoch: int32(binary.BigEndian.Uint32(value[coordinatorEpochAt:])),
	}, nil
}
