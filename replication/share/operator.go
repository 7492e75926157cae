package share

import (
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// This file has what an operator sees of single records, and does to them.

// Standing is the state of one record.
type Standing struct {
	IsFinished bool   `json:"finished"` // or dead, and waiting for its letter
	IsHeld     bool   `json:"held"`
	Holder     string `json:"holder,omitempty"` // "" if an earlier leader has delivered it
	Deliveries int16  `json:"deliveries"`
	// DelayMillis is how long the record still waits for its retry.
	DelayMillis int64 `json:"delayMillis"`
}

// Standing returns the state of the record at an offset.
func (q *Queue) Standing(o wire.Offset) Standing {
	s := q.spanAt(o)
	switch {
	case s == nil:
		return Standing{IsFinished: o < q.end}
	case s.State == Acquired:
		return Standing{IsHeld: true, Holder: q.nameOf(s.member), Deliveries: s.Deliveries}
	}
	return Standing{IsFinished: s.State.IsDead(), Deliveries: s.Deliveries, DelayMillis: int64(max(s.Due-q.now, 0))}
}

func (q *Queue) nameOf(m *member) string {
	for name, other := range q.members {
		if other == m {
			return name
		}
	}
	return ""
}

// Skip rejects the record at an offset, if it waits for a delivery. One that is held stays, since the next record
// of its key would overlap with it.
func (q *Queue) Skip(c *Config, o wire.Offset) {
	q.extendTo(o)
	q.rewrite([]edit{{first: o, last: o}}, func(s *span, _ *edit) bool { return s.State != Available || q.kill(c, s, Rejected) })
}

// Retry ends the retry delay of the record at an offset, if it has one.
func (q *Queue) Retry(o wire.Offset) {
	q.version++
	q.rewrite([]edit{{first: o, last: o}}, func(s *span, _ *edit) bool {
		if s.State == Available {
			s.Due = 0
		}
		return true
	})
}

// Holding says what one member holds of a partition.
type Holding struct {
	Member  string      `json:"member"` // "": members of an earlier leader
	First   wire.Offset `json:"firstOffset"`
	Records int64       `json:"records"`
}

// Holdings returns those of the members with the oldest records, in that order.
func (q *Queue) Holdings(most int) (list []Holding) {
	var holders []*member
	for i := range q.spans {
		s := &q.spans[i]
		if s.State != Acquired {
			continue
		}
		if k := slices.Index(holders, s.member); k >= 0 {
			list[k].Records += s.Len()
		} else if len(list) < most {
			holders, list = append(holders, s.member), append(list, Holding{q.nameOf(s.member), s.First, s.Len()})
		}
	}
	return list
}
