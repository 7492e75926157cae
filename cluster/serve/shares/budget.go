package shares

import (
	"maps"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
)

// budget is what a member of an ordered group may get from this broker. Service.mu guards it.
type budget struct {
	share.Budget
	holding map[*queue]struct{} // the queues in which it may hold records
}

// uptime is the clock of budgets, which does not jump.
func (s *Service) uptime() wire.Timestamp {
	return wire.Timestamp(time.Since(s.started).Milliseconds())
}

// countHeld tells the member's budget how many records it holds in all queues.
func (e *exchange) countHeld() {
	b := e.session.budget
	e.s.mu.Lock()
	queues := slices.Collect(maps.Keys(b.holding))
	e.s.mu.Unlock()
	total := int64(0)
	for _, q := range queues {
		q.turn <- struct{}{}
		held := q.machine.Held(e.Member)
		e.s.mu.Lock()
		if held == 0 || q.dropped != wire.ErrNone {
			delete(b.holding, q)
		} else {
			total += held
		}
		e.s.mu.Unlock()
		<-q.turn
	}
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	b.NoteHeld(e.s.uptime(), total)
}

// noteHolding is called with the turn of a queue in which the member holds records.
func (e *exchange) noteHolding(q *queue) {
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	e.session.budget.holding[q] = struct{}{}
}

// limitByBudget returns what a fetch of an ordered group asks for in one pass.
func (e *exchange) limitByBudget(r share.Request) share.Request {
	e.countHeld()
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	b := e.session.budget
	r.MaxRecords, r.IsBusy = min(r.MaxRecords, b.Records(&e.settings.Config)), b.IsBusy()
	return r
}

// noteAnswers is called when all acknowledgements of a request are applied.
func (e *exchange) noteAnswers() {
	if e.answered > 0 {
		e.s.mu.Lock()
		defer e.s.mu.Unlock()
		e.session.budget.NoteAnswers(e.s.uptime(), e.answered)
	}
}
