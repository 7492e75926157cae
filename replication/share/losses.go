package share

import "github.com/kraftgo/kraftgo/wire"

// Losses counts the records that a queue has ended although no member has accepted them, and no letter has them.
type Losses struct {
	WithoutLetter int64       // they are dead, and the group has no dead letter topic
	Deleted       int64       // by retention or a trim
	First         wire.Offset // of the first of them
}

func (q *Queue) noteLoss(count *int64, first wire.Offset, records int64) {
	if q.losses == (Losses{}) {
		q.losses.First = first
	}
	*count += records
	q.lossAt = q.now
}

// HasLosses reports whether TakeLosses would return any.
func (q *Queue) HasLosses() bool { return q.losses != Losses{} }

// TakeLosses returns the losses since the last call.
func (q *Queue) TakeLosses() Losses {
	losses := q.losses
	q.losses = Losses{}
	return losses
}
