package batch

import (
	"errors"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// FromLegacy converts a message set of format 0 or 1 into one batch of format 2, which is valid
// until b's next Reset. Keys, values, times, order and codec stay the same. Offsets start at 0. If
// a compressed set has more than limit uncompressed bytes, the error wraps [compress.ErrTooLarge].
func FromLegacy(b *Builder, set []byte, limit int) (Header, error) {
	buffer := borrowScratch()
	defer buffer.release()
	first := true
	b.Reset(Template{})
	for rest := set; len(rest) > 0; {
		entry, following, err := splitEntry(rest)
		if err != nil {
			return nil, err
		}
		m, err := parseMessage(entry)
		if err != nil {
			return nil, err
		}
		if err := m.checkCRC(); err != nil {
			return nil, err
		}
		if first || m.codec() != compress.None {
			b.template.Codec = m.codec()
		}
		if first && m.hasLogAppendTime() {
			b.template.TimestampType, b.template.LogAppendTime = LogAppendTime, m.timestamp
		}
		first, rest = false, following
		if err := visitMessages(&m, buffer, limit, b.AppendRecord); err != nil {
			return nil, err
		}
	}
	return b.Finish()
}

// validateLegacy is [Validate] for all formats but 2. It converts formats 0 and 1, and refuses
// unknown formats. As in Kafka, a set has either one compressed message, or any number of
// uncompressed messages, all of one format.
func (o *Options) validateLegacy(set []byte, magic int8) (Result, *Refusal) {
	if o.ProduceVersion >= 3 && magic >= 0 && magic <= Magic {
		return Result{}, invalid("Produce requests with version %d are only allowed to contain record batches with magic "+
			"version 2", o.ProduceVersion)
	}
	if magic < 0 || magic > Magic {
		return Result{}, refuse(wire.ErrCorruptMessage, "Invalid magic found in record: %d", magic)
	}
	messages, codec, refusal := o.splitLegacy(set, magic)
	if refusal != nil {
		return Result{}, refusal
	}
	if o.Recompress {
		codec = o.Codec
	}
	t := Template{Codec: codec, TimestampType: o.TimestampType, LogAppendTime: o.Now}
	if o.Recompress {
		t.Level = o.Level
	}
	var b Builder // not pooled: the result aliases its buffer
	e := recordErrors{errorsLeft: o.ErrorsLeft}
	b.Reset(t)
	buffer := borrowScratch()
	defer buffer.release()
	index := int32(0)
	for i := range messages {
		err := visitMessages(&messages[i], buffer, o.MaxPlainBytes, func(r *Record) error {
			o.checkRecord(&e, index, r, messages[i].hasLogAppendTime())
			index++
			return b.AppendRecord(r)
		})
		switch {
		case errors.Is(err, ErrCRC):
			return Result{}, refuse(wire.ErrCorruptMessage, "Record is corrupt in topic partition %s: %v", o.TopicPartition, err)
		case err != nil:
			return Result{}, refuseUnreadable(err, o)
		}
	}
	if refusal := e.refusal(); refusal != nil {
		return Result{}, refusal
	}
	h, err := b.Finish()
	if err != nil {
		return Result{}, refuseUnreadable(err, o)
	}
	if len(h) > o.MaxMessageBytes {
		return Result{}, o.refuseRewritten(len(h))
	}
	return Result{Batch: h, Rewritten: true}, nil
}

// splitLegacy splits a set into its outer messages, and checks their sizes and checksums. It also
// returns the codec of the compressed message, if there is one.
func (o *Options) splitLegacy(set []byte, magic int8) (messages []message, codec compress.Codec, refusal *Refusal) {
	for rest := set; len(rest) > 0; {
		entry, following, err := splitEntry(rest)
		if errors.Is(err, ErrShort) {
			return nil, 0, invalid("The message set in the append to %s is cut short", o.TopicPartition)
		}
		if err != nil {
			return nil, 0, refuse(wire.ErrCorruptMessage, "Message set in the append to %s does not parse: %v", o.TopicPartition, err)
		}
		rest = following
		if len(entry) > o.MaxMessageBytes {
			return nil, 0, refuse(wire.ErrMessageTooLarge, "The record batch size in the append to %s is %d bytes which exceeds "+
				"the maximum configured value of %d).", o.TopicPartition, len(entry), o.MaxMessageBytes)
		}
		m := message{entry: entry}
		if err := m.checkCRC(); err != nil {
			return nil, 0, refuse(wire.ErrCorruptMessage, "Record is corrupt (stored crc = %d) in topic partition %s.",
				m.crc(), o.TopicPartition)
		}
		if got := int8(entry[messageMagicAt]); got != magic {
			return nil, 0, invalid("Batch magic %d is not the same as the first batch's magic byte %d in topic partition %s",
				got, magic, o.TopicPartition)
		}
		if m, err = parseMessage(entry); err != nil {
			return nil, 0, refuseUnreadable(err, o)
		}
		if m.codec() != compress.None {
			codec = m.codec()
		}
		messages = append(messages, m)
	}
	if codec != compress.None && len(messages) > 1 {
		return nil, 0, invalid("Compressed outer record has more than one batch")
	}
	return messages, codec, nil
}
