package schedule

import (
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// NoOffset is an offset that no record has.
const NoOffset wire.Offset = -1

// Step is a decision of the leader, which it appends to the log.
type Step struct {
	Time wire.Timestamp
	// Delivered confirms the outbox with the offset of its last record in the target. With NoOffset, the outbox stays.
	Delivered wire.Offset
	// Target, Producer and Sequence are those of the batch that has the outbox after this step.
	Target   wire.TopicID
	Producer wire.ProducerID
	Sequence wire.Sequence
	// Timers has the offsets of the timers that move to the outbox if they are still ready.
	Timers []wire.Offset
}

const stepVersion = 0

// Batch returns the control batch of a step.
func (s *Step) Batch() (batch.Header, error) {
	return batch.BuildControl(batch.ControlScheduleStep, s.encode(), s.Time)
}

func (s *Step) encode() []byte {
	b := wire.AppendInt16(nil, stepVersion)
	b = appendNumbers(b, int64(s.Time), int64(s.Delivered))
	b = wire.AppendUUID(b, s.Target)
	b = appendNumbers(b, int64(s.Producer), int64(s.Sequence), int64(len(s.Timers)))
	var previous wire.Offset
	for _, offset := range s.Timers {
		b = appendNumbers(b, int64(offset-previous))
		previous = offset
	}
	return b
}

func appendNumbers(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = wire.AppendVarlong(b, n)
	}
	return b
}

// ParseStep decodes the value of a control record of the type [batch.ControlScheduleStep].
func ParseStep(value []byte) (Step, error) {
	r := wire.NewReader(value)
	if version := r.Int16(); version != stepVersion {
		return Step{}, fmt.Errorf("a step has the version %d, which a newer release has written", version)
	}
	var s Step
	s.Time = wire.Timestamp(r.Varlong())
	s.Delivered = wire.Offset(r.Varlong())
	s.Target = r.UUID()
	s.Producer = wire.ProducerID(r.Varlong())
	s.Sequence = wire.Sequence(r.Varlong())
	count := r.Varlong()
	var offset wire.Offset
	for r.Err() == nil && r.Remaining() > 0 {
		offset += wire.Offset(r.Varlong())
		s.Timers = append(s.Timers, offset)
	}
	if r.Err() != nil || int64(len(s.Timers)) != count {
		return Step{}, errors.New("a step is malformed")
	}
	return s, nil
}
