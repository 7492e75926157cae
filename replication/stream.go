package replication

import (
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant" // mistakes that only test builds make, on purpose
)

// In a stream, the leader answers fetches before they arrive. This file has what the two ends know of
// one partition in it, and window.go says how far the leader may be ahead.

// RunID names a run: responses for one partition, each of which begins where the one before it ended.
// It is the session epoch of the fetch with which the follower began the run.
type RunID int32

// Run is a follower's side of a run. Its zero value has ended.
type Run struct {
	id     RunID
	isOpen bool
	epoch  wire.LeaderEpoch
	next   logcopy.Position // where the next response of the run begins
}

// ID returns what fetches must say, so that the leader continues the run.
func (r *Run) ID() RunID { return r.id }

// Fetch must be called with the follower's position before each fetch that follows a response or
// another change. If the leader's next response would not fit, Fetch begins a run with the id fresh,
// and returns true.
func (r *Run) Fetch(epoch wire.LeaderEpoch, at logcopy.Position, fresh RunID) (hasBegun bool) {
	if r.isOpen && r.epoch == epoch && r.next == at {
		return false
	}
	*r = Run{id: fresh, isOpen: true, epoch: epoch, next: at}
	return true
}

// Has reports whether a response belongs to the run. Others were under way when their run ended.
// They answer a position that the log has left, and must be dropped.
func (r *Run) Has(id RunID) bool { return r.isOpen && r.id == id || mutant.KeepStaleRun.On() }

// Handled notes what the follower has done with a response of the run. The parameter end is the
// position after the records that the leader has sent in it, or nil if there were none.
func (r *Run) Handled(kind ActionKind, end *logcopy.Position) {
	switch {
	case kind != Append && kind != AppendFrom:
		r.End()
	case end != nil:
		r.next = *end
	}
}

// End makes the next fetch begin another run.
func (r *Run) End() { r.isOpen = false }

// Cursor is the leader's side of a run. It keeps what was sent apart from what the follower has
// confirmed, since only that may count for the high watermark.
type Cursor struct {
	run             RunID
	confirmed, sent logcopy.Position
	isHalted        bool
}

// NewCursor returns the cursor of a run that begins at a follower's position.
func NewCursor(run RunID, at logcopy.Position) Cursor {
	return Cursor{run: run, confirmed: at, sent: at}
}

// Run returns the id that responses must have.
func (c *Cursor) Run() RunID { return c.run }

// Fetched handles a fetch that names the partition, and reports whether it begins another run.
func (c *Cursor) Fetched(run RunID, at logcopy.Position) (hasBegun bool) {
	if run != c.run {
		*c = NewCursor(run, at)
		return true
	}
	c.confirmed = at
	return false
}

// Confirmed returns the offset for [Leader.FollowerFetched]. If the log agrees with [Cursor.Next], it
// agrees with the follower's up to that offset, since the follower got there by this run.
func (c *Cursor) Confirmed() wire.Offset {
	if mutant.ConfirmSent.On() {
		return c.sent.Offset
	}
	return c.confirmed.Offset
}

// Next returns the position from which the next response is read.
func (c *Cursor) Next() logcopy.Position { return c.sent }

// Sent notes that a response has the records up to a position.
func (c *Cursor) Sent(end logcopy.Position) { c.sent = end }

// Halt notes that a response has an error or a divergence, which ends the run at the follower.
func (c *Cursor) Halt() { c.isHalted = true }

// IsHalted reports whether responses must leave the partition out until another run begins.
func (c *Cursor) IsHalted() bool { return c.isHalted }
