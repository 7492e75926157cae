package inspect

import (
	"github.com/kraftgo/kraftgo/storage/inspect/decode"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Item is something that a file has: a batch, a record, an entry of an index and so on.
type Item interface {
	// Type returns a name for the kind of the item.
	Type() string
}

// File is the item that comes before all other items of a file.
type File struct {
	Path string `json:"-"`
	Kind string `json:"kind"`
}

// Batch is a batch in a segment, or a message of the old formats 0 and 1.
type Batch struct {
	Position int64 `json:"position"` // in the segment
	Size     int64 `json:"size"`     // in bytes
	Magic    int8  `json:"magic"`    // number of the format
	// BaseOffset is the offset of the first record. It is -1 for a compressed message of an old
	// format, whose header has only the offset of the last record.
	BaseOffset    wire.Offset        `json:"baseOffset"`
	LastOffset    wire.Offset        `json:"lastOffset"`
	Count         int32              `json:"count"` // number of records; -1: unknown
	LeaderEpoch   wire.LeaderEpoch   `json:"leaderEpoch"`
	ProducerID    wire.ProducerID    `json:"producerId"`
	ProducerEpoch wire.ProducerEpoch `json:"producerEpoch"`
	BaseSequence  wire.Sequence      `json:"baseSequence"`
	LastSequence  wire.Sequence      `json:"lastSequence"`
	Codec         string             `json:"codec"`
	TimestampType string             `json:"timestampType"` // CreateTime, LogAppendTime or none
	MaxTimestamp  wire.Timestamp     `json:"maxTimestamp"`
	Transactional bool               `json:"transactional"`
	Control       bool               `json:"control"`
	// ControlType is commit, abort, or a kind of Kafka's metadata log; "": it is no control batch.
	ControlType string `json:"controlType,omitempty"`
	// DeleteHorizon is when compaction may remove the batch's tombstones; nil: not set.
	DeleteHorizon *wire.Timestamp `json:"deleteHorizon,omitempty"`
	CRC           uint32          `json:"crc"`
	// Valid means that the checksum is right.
	Valid bool `json:"valid"`
	// Restored means that the segment's file does not have the whole batch yet. The rest is in the
	// write-ahead log, and the next start will write it into the segment.
	Restored bool `json:"restored,omitempty"`
}

// Record is one record. A nil key or value is null.
type Record struct {
	Offset     wire.Offset
	Timestamp  wire.Timestamp
	Sequence   wire.Sequence
	Key, Value []byte
	Headers    []batch.RecordHeader
	// Decoded is the content of a record that brokers write for themselves. nil: this is no such
	// record, or it cannot be decoded.
	Decoded *decode.Decoded
}

// Note is one line of a text file, such as kraftgo.manifest. Dump shows it as it is.
type Note struct {
	Text string `json:"text"`
}

// Invalid is a part of a file that could not be read, or has no valid content.
type Invalid struct {
	From   int64  `json:"position"`
	To     int64  `json:"end"` // past the last byte; 0: the whole file
	Reason string `json:"reason"`
}

func (*File) Type() string               { return "file" }
func (*Batch) Type() string              { return "batch" }
func (*Record) Type() string             { return "record" }
func (*OffsetEntry) Type() string        { return "offset-entry" }
func (*TimeEntry) Type() string          { return "time-entry" }
func (*AbortedTransaction) Type() string { return "aborted-transaction" }
func (*Producer) Type() string           { return "producer" }
func (*EpochStart) Type() string         { return "epoch" }
func (*LogOffset) Type() string          { return "log-offset" }
func (*Owner) Type() string              { return "owner" }
func (*Note) Type() string               { return "note" }
func (*Invalid) Type() string            { return "invalid" }
