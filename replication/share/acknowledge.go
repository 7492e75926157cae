package share

import (
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// Action is what a member says of a record. The numbers are those of the protocol.
type Action = int8

// The actions.
const (
	Gap Action = iota // there is no record at the offset
	Accept
	Release
	Reject
	Renew // the lock begins again (KIP-1222)
	// Return is not in the protocol. It stands for Release in the request that closes a session, in which franz-go
	// releases what it has fetched ahead.
	Return
)

// Acknowledgement has one action for all of its offsets, or one for each.
type Acknowledgement struct {
	FirstOffset, LastOffset wire.Offset
	AcknowledgeTypes        []Action
}

// Refusal is the error of acknowledgements, none of which has taken effect. Its zero value is success.
type Refusal struct {
	Code    wire.ErrorCode
	Message string
}

// AreValid reports whether the acknowledgements for a partition have the form that the protocol demands.
func AreValid(list []Acknowledgement, isRenewal bool) bool {
	previous := wire.Offset(-1)
	for _, a := range list {
		n := wire.Offset(len(a.AcknowledgeTypes))
		if a.FirstOffset > a.LastOffset || a.FirstOffset < previous || n == 0 || n > 1 && a.LastOffset-a.FirstOffset != n-1 ||
			slices.ContainsFunc(a.AcknowledgeTypes, func(t Action) bool { return t < Gap || t > Renew || t == Renew && !isRenewal }) {
			return false
		}
		previous = a.LastOffset
	}
	return true
}

// MarkReturns replaces each Release by [Return].
func MarkReturns(list []Acknowledgement) {
	for _, a := range list {
		for i, action := range a.AcknowledgeTypes {
			if action == Release {
				a.AcknowledgeTypes[i] = Return
			}
		}
	}
}

// Acknowledge applies all acknowledgements of a member, or none. They must have passed [AreValid].
// Offsets below the start are finished already, and are ignored.
func (q *Queue) Acknowledge(now wire.Timestamp, c *Config, name string, list []Acknowledgement) Refusal {
	var edits []edit
	start, m := q.start(), q.members[name]
	for _, a := range list {
		if a.LastOffset < start {
			continue
		}
		first := max(a.FirstOffset, start)
		if refusal := q.checkHolder(m, first, a.LastOffset); refusal.Code != wire.ErrNone {
			return refusal
		}
		if n := len(edits); n > 0 && edits[n-1].last >= first {
			return notAcquired
		}
		if !c.MayRenew && slices.Contains(a.AcknowledgeTypes, Renew) {
			return Refusal{wire.ErrInvalidRecordState, "Renewing acquisition locks is not enabled for the group."}
		}
		if len(a.AcknowledgeTypes) == 1 {
			edits = append(edits, edit{first, a.LastOffset, a.AcknowledgeTypes[0]})
			continue
		}
		for o := first; o <= a.LastOffset; o++ {
			if action := a.AcknowledgeTypes[o-a.FirstOffset]; o > first && edits[len(edits)-1].action == action {
				edits[len(edits)-1].last = o
			} else {
				edits = append(edits, edit{o, o, action})
			}
		}
	}
	before := q.InFlight()
	q.rewrite(edits, func(s *span, e *edit) bool {
		switch e.action {
		case Release:
			return q.fail(now, c, s)
		case Return:
			return q.takeBack(now, c, s)
		case Reject:
			return q.kill(c, s, Rejected)
		case Renew:
			s.Due = lockEnd(now, c)
			return true
		}
		q.version++
		return false
	})
	if answered := before - q.InFlight(); answered > 0 {
		m.note(answered, int64(now-m.busySince))
		m.busySince, m.usedAt = now, now
	}
	return Refusal{}
}

var notAcquired = Refusal{wire.ErrInvalidRecordState, "The batch cannot be acknowledged. The batch is not in the acquired state."}

// checkHolder refuses offsets that a member does not hold. The texts are those of Kafka.
func (q *Queue) checkHolder(m *member, first, last wire.Offset) Refusal {
	switch {
	case len(q.spans) == 0:
		return Refusal{wire.ErrInvalidRecordState, "Batch record not found. The request batch offsets are not found in the cache."}
	case first >= q.end:
		return Refusal{wire.ErrInvalidRequest, "Batch record not found. The first offset in request is past acquired records."}
	case last >= q.end:
		return Refusal{wire.ErrInvalidRequest, "Batch record not found. The last offset in request is past acquired records."}
	}
	for i := q.search(first); first <= last; i++ {
		if i == len(q.spans) || q.spans[i].First > first || q.spans[i].State != Acquired || q.spans[i].grant != 0 {
			return notAcquired
		}
		if m == nil || q.spans[i].member != m {
			return Refusal{wire.ErrInvalidRecordState, "Member is not the owner of batch record"}
		}
		first = q.spans[i].Last + 1
	}
	return Refusal{}
}
