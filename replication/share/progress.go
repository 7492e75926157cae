package share

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// State is the state of a record that is not finished. The numbers are stored.
type State uint8

// The states. A record in one of the last two is dead, and waits for its letter.
const (
	Available State = iota
	Acquired
	Rejected
	Exhausted // its last delivery has failed
)

// IsDead reports whether a record in this state waits for its dead letter.
func (s State) IsDead() bool { return s >= Rejected }

// Range is a run of offsets in the same state.
type Range struct {
	First, Last wire.Offset
	State       State
	IsGone      bool // they are dead, and were counted as lost
	WasSpared   bool // a delivery was not counted: see [Config.SparesFirstReturn]
	Deliveries  int16
	// Due is when available records may be delivered, 0: at once. In a [Queue] it is also when the
	// lock of acquired records ends.
	Due wire.Timestamp
}

// Len returns the number of offsets.
func (r Range) Len() int64 { return int64(r.Last-r.First) + 1 }

// Progress is what is stored of a queue.
type Progress struct {
	End        wire.Offset
	Ranges     []Range // ascending, and below End
	Dead, Lost int64   // ever
	// LossAt is when a record was last lost, or has died without a letter; 0: never.
	LossAt wire.Timestamp
}

// Start returns the offset below which all records are finished.
func (p *Progress) Start() wire.Offset {
	if len(p.Ranges) > 0 {
		return p.Ranges[0].First
	}
	return p.End
}

// IsBusy reports whether any record is acquired or dead.
func (p *Progress) IsBusy() bool {
	return slices.ContainsFunc(p.Ranges, func(r Range) bool { return r.State != Available })
}

// Cut forgets the offsets from end on. It is for a log that has lost them, and gives them to other
// records.
func (p *Progress) Cut(end wire.Offset) {
	p.End = min(p.End, end)
	for n := len(p.Ranges); n > 0 && p.Ranges[n-1].Last >= end; n = len(p.Ranges) {
		if p.Ranges[n-1].Last = end - 1; p.Ranges[n-1].Len() <= 0 {
			p.Ranges = p.Ranges[:n-1]
		}
	}
}

// Counts has the number of records of a partition in each state.
type Counts struct {
	Waiting     int64 `json:"waiting"` // never delivered, or available again
	InFlight    int64 `json:"in_flight"`
	Delayed     int64 `json:"delayed"` // those of Waiting that are not due
	Dead        int64 `json:"dead"`
	DeadPending int64 `json:"dead_pending"`
	Lost        int64 `json:"lost"`
}

// Lag returns the number of records that are not finished.
func (c Counts) Lag() int64 { return c.Waiting + c.InFlight + c.DeadPending }

// Count returns the counts for a log with the offsets from start up to end. Lost includes the records
// whose loss no queue has noticed yet.
func (p *Progress) Count(now wire.Timestamp, start, end wire.Offset) Counts {
	c := Counts{Waiting: int64(max(end-max(p.End, start), 0)), Dead: p.Dead, Lost: p.Lost + int64(max(start-p.End, 0))}
	for _, r := range p.Ranges {
		deleted := min(int64(max(start-r.First, 0)), r.Len())
		switch {
		case r.State == Acquired:
			c.InFlight += r.Len()
			continue
		case r.State.IsDead():
			c.DeadPending += r.Len()
		case r.Due > now:
			c.Delayed += r.Len() - deleted
			fallthrough
		default:
			c.Waiting += r.Len() - deleted
		}
		if !r.IsGone {
			c.Lost += deleted
		}
	}
	return c
}

// These are added to the stored state of a range.
const (
	goneFlag   = 4 // for IsGone
	sparedFlag = 8 // for WasSpared, from level 8 on
)

// AppendRanges appends ranges in their stored form. Each is five unsigned varints: its distance from
// the offset after the previous one, its length less one, its state, Deliveries and Due.
func AppendRanges(b []byte, ranges []Range) []byte {
	b = slices.Grow(b, 6*len(ranges))
	next := wire.Offset(0)
	for i := range ranges {
		r := &ranges[i]
		state := uint64(r.State)
		if r.IsGone {
			state |= goneFlag
		}
		if r.WasSpared {
			state |= sparedFlag
		}
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(r.First-next)), uint64(r.Last-r.First))
		b = binary.AppendUvarint(binary.AppendUvarint(append(b, byte(state)), uint64(r.Deliveries)), uint64(r.Due))
		next = r.Last + 1
	}
	return b
}

// DecodeRanges is the reverse of [AppendRanges], for ranges that must be below an end.
func DecodeRanges(b []byte, end wire.Offset) (ranges []Range, _ error) {
	for next := wire.Offset(0); len(b) > 0; {
		var v [5]uint64
		for i := range v {
			var n int
			if v[i], n = binary.Uvarint(b); n <= 0 {
				return nil, fmt.Errorf("%w: range %d is cut short", wire.ErrMalformed, len(ranges))
			}
			b = b[n:]
		}
		if left := uint64(end - next); end <= next || v[0] >= left || v[1] >= left-v[0] || v[2] >= 2*sparedFlag || v[3] > math.MaxInt16 || v[4] > math.MaxInt64 {
			return nil, fmt.Errorf("%w: range %d is %v, and the end is %d", wire.ErrMalformed, len(ranges), v, end)
		}
		first := next + wire.Offset(v[0])
		next = first + wire.Offset(v[1]) + 1
		ranges = append(ranges, Range{
			First: first, Last: next - 1, Deliveries: int16(v[3]), Due: wire.Timestamp(v[4]),
			State: State(v[2] &^ (goneFlag | sparedFlag)), IsGone: v[2]&goneFlag != 0, WasSpared: v[2]&sparedFlag != 0,
		})
	}
	return ranges, nil
}
