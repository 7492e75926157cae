package schedules

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/clock"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/replication/schedule"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// This file checks the batches of producers. A delivery is never refused, so the target's rules apply here.

// Admit returns why a schedule topic refuses a valid batch, or nil. If the target has schemas, the caller
// must validate forSchemas by them. That is the batch with null values in place of those of cancellations,
// which are not delivered. Otherwise it is nil.
func (s *Service) Admit(t *Topic, h batch.Header) (forSchemas batch.Header, refusal *batch.Refusal) {
	now, isTrusted := s.now()
	// The nodes may have agreed only since the batch was stamped.
	isTrusted = isTrusted && max(now-h.MaxTimestamp(), h.MaxTimestamp()-now) <= wire.Timestamp(clock.Tolerance.Milliseconds())
	hasSchemas := t.TargetSettings != nil && t.TargetSettings.Validation.IsOn()
	var delivered batch.Builder
	if hasSchemas {
		delivered.Reset(batch.Template{})
	}
	plainBytes, next := 0, h.BaseOffset()
	err := h.EachRecord(schedule.AllRecords, func(r *batch.Record) bool {
		isCancel, code, why := t.checkRecord(r, isTrusted)
		// A table applies a batch at once, and knows its records by their offsets.
		switch plainBytes += r.ContentBytes() + minRecordCost; {
		case plainBytes > maxBatchBytes:
			code, why = wire.ErrMessageTooLarge, "its batch has more than 32 MiB without compression"
		case r.Offset != next:
			code, why = wire.ErrInvalidRecord, "the offsets in its batch do not count up from 0"
		}
		if code != wire.ErrNone {
			refusal = refuseRecord(int32(next-h.BaseOffset()), code, "The record cannot be scheduled: "+why+".")
			return false
		}
		next++
		if isCancel {
			r.Value = nil
		}
		return !hasSchemas || delivered.AppendRecord(r) == nil // it fails only at 2 GiB
	})
	if refusal == nil && err == nil && hasSchemas {
		forSchemas, err = delivered.Finish()
	}
	if err != nil {
		return nil, &batch.Refusal{Code: wire.ErrInvalidRecord, Message: fmt.Sprintf("The records cannot be scheduled, since they are malformed or too large: %v", err)}
	}
	return forSchemas, refusal
}

// maxBatchBytes bounds the memory for the changes of one batch. A record counts as minRecordCost more than its content.
const maxBatchBytes, minRecordCost = 32 << 20, 64

func (t *Topic) checkRecord(r *batch.Record, isTimeTrusted bool) (isCancel bool, _ wire.ErrorCode, why string) {
	instruction, err := schedule.ParseInstruction(r, r.Timestamp, t.delayMs)
	maxBytes := schedule.MaxRecordBytes
	if t.TargetSettings != nil {
		maxBytes = min(maxBytes, t.TargetSettings.MaxMessageBytes)
	}
	switch {
	case err != nil:
		return false, wire.ErrInvalidRecord, err.Error()
	case r.ContentBytes() > maxBytes:
		return false, wire.ErrMessageTooLarge, fmt.Sprintf("it has %d bytes without compression, and the limit is %d, which is the target's max.message.bytes or 8 MiB", r.ContentBytes(), maxBytes)
	case instruction.IsCancel:
		return true, wire.ErrNone, ""
	case t.isDraining:
		return false, wire.ErrInvalidRecord, fmt.Sprintf("the topic has %s=%s, and accepts only cancellations; use another schedule topic", config.ScheduleState, config.ScheduleDraining)
	case !isTimeTrusted: // a wrong append time would make it early or late by as much; clients retry this code
		return false, wire.ErrNotEnoughReplicas, errNoTime.Error()
	case int64(instruction.Due-r.Timestamp) > t.maxDelayMs:
		return false, wire.ErrInvalidRecord, fmt.Sprintf("its header %s or %s asks for a delay of %d ms, and the topic's %s is %d",
			schedule.HeaderAt, schedule.HeaderAfter, instruction.Due-r.Timestamp, config.ScheduleMaxDelay, t.maxDelayMs)
	case r.Key == nil && t.TargetSettings != nil && t.TargetSettings.Compact:
		return false, wire.ErrInvalidRecord, fmt.Sprintf("it has no key, and the target %s is compacted", t.TargetName)
	}
	return false, wire.ErrNone, ""
}

func refuseRecord(index int32, code wire.ErrorCode, message string) *batch.Refusal {
	refusal := &batch.Refusal{Code: code, Message: message, ByLog: true}
	// A client fails the batch if a record has an error, and does not split it.
	if code == wire.ErrInvalidRecord {
		refusal.Records = []batch.RecordError{{Index: index, Message: message}}
	}
	return refusal
}

// RefuseInstructions returns a refusal if a valid batch for an ordinary topic has a header that is meant for a
// schedule topic. The topic's consumers would get the record at once.
//
// To decompress all batches would cost other topics most of their speed. So a compressed batch is always read only
// if its topic is a target or has the prefix of schedule topics, and otherwise as far as a small budget of the broker allows.
func (s *Service) RefuseInstructions(topic string, h batch.Header) *batch.Refusal {
	c := s.cache()
	scheduleTopic := c.scheduleOf[topic]
	isLikely := scheduleTopic != "" || strings.HasPrefix(topic, config.SchedulePrefix)
	if !c.image.IsOpen(metadata.GateSchedules) || h.Codec() != compress.None && !isLikely && !s.sampler.admits(len(h)) {
		return nil
	}
	var refusal *batch.Refusal
	var index int32
	// Other topics take batches that cannot be decompressed.
	_ = h.EachRecord(schedule.AllRecords, func(r *batch.Record) bool {
		for header := range r.AllHeaders() {
			if schedule.IsInstruction(header.Key) {
				refusal = refuseRecord(index, wire.ErrInvalidRecord, fmt.Sprintf("The record has the header %.80q, but %s is no schedule topic. %s", header.Key, topic, adviceFor(topic, scheduleTopic)))
				return false
			}
		}
		index++
		return true
	})
	return refusal
}

// adviceFor says where the timers for an ordinary topic belong. scheduleTopic delivers to that, or is "".
func adviceFor(topic, scheduleTopic string) string {
	switch {
	case scheduleTopic != "":
		return "Send it to " + scheduleTopic + "."
	case strings.HasPrefix(topic, config.SchedulePrefix):
		return "Delete it, and create it again with the setting " + config.ScheduleTarget + "."
	}
	return fmt.Sprintf("Create one with 'kraftgo topic create %s --config kraftgo.schedule.target=%s', and send it there.",
		escape.Argument(config.SchedulePrefix+topic), escape.Word(topic))
}

const (
	// sampledBytesPerSecond of compressed batches take less than a hundredth of a core.
	sampledBytesPerSecond = 256 << 10
	// minSampledBytes is what a small batch counts as, since its decompressor has to be set up.
	minSampledBytes = 1 << 10
)

// sampler chooses the batches that fit into a budget. Small ones are admitted while large ones are not, so
// a busy topic does not hide the records of a program that is being tried out.
type sampler struct {
	mu      sync.Mutex
	spentTo time.Time // the budget is used up to this time
}

func (s *sampler) admits(bytes int) bool {
	const savedFor = 4 * time.Second // enough for a batch of 1 MiB
	cost := time.Duration(max(bytes, minSampledBytes)) * time.Second / sampledBytesPerSecond
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	saved := min(now.Sub(s.spentTo), savedFor)
	if saved < cost {
		return false
	}
	s.spentTo = now.Add(cost - saved)
	return true
}
