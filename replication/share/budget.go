package share

import "github.com/kraftgo/kraftgo/wire"

// orderedWork is how many milliseconds of work a member of an ordered group gets at a time. Its keys wait for all of
// it, and so does a planned leader change.
const orderedWork = 100

// Budget says how many records a member of an ordered group may get from all partitions of a broker together. The
// zero value is that of a new member.
type Budget struct {
	pace
	timeOfOne int64 // that it has last taken for a single record, or less for several
	held      int64
	busySince wire.Timestamp // its last acknowledgement, or the first delivery since it held nothing
}

// IsBusy reports whether the member holds records.
func (b *Budget) IsBusy() bool { return b.held > 0 }

// Records returns how many records the member may get now, which is at least one.
//
// A member that is far away, or that writes each poll in one bulk, takes long even for one record. With twice that
// time its grants can grow.
func (b *Budget) Records(c *Config) int64 {
	allowance := b.recordsIn(min(max(orderedWork, 2*b.timeOfOne), c.LockDuration/4))
	return max(min(allowance, 2*allowance-b.held), 1) // a client may fetch one grant ahead
}

// NoteHeld takes the number of records that the member holds, after a grant and before the next one. If they are
// fewer than it was given, locks have ended, so it has got too much.
func (b *Budget) NoteHeld(now wire.Timestamp, records int64) {
	if records < b.held {
		b.pace, b.timeOfOne = pace{}, 0
	}
	if b.held == 0 {
		b.busySince = now
	}
	b.held = records
}

// NoteAnswers takes the number of records whose deliveries one request has ended.
func (b *Budget) NoteAnswers(now wire.Timestamp, records int64) {
	if records = min(records, b.held); records == 0 {
		return
	}
	time := int64(now - b.busySince)
	b.note(records, time)
	if records == 1 || time < b.timeOfOne {
		b.timeOfOne = time + 1
	}
	b.held, b.busySince = b.held-records, now
}
