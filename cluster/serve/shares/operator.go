package shares

import (
	"context"
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
)

// intervention is an operator's action on one record.
type intervention struct {
	Partition wire.TopicIDPartition `json:"Partition"`
	Offset    wire.Offset           `json:"Offset"`
	Action    admincall.QueueAction `json:"Action"`
}

// Intervene has the partition's leader apply an action to a record. It returns the record's state before that, once the
// change is stored.
func (s *Service) Intervene(ctx context.Context, group string, id wire.TopicIDPartition, o wire.Offset, action admincall.QueueAction) (share.Standing, share.Refusal) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	a, err := s.call(ctx, leaderOf(s.opts.Image(), id), &call{Group: []byte(group), Intervention: &intervention{id, o, action}})
	if err != nil {
		return share.Standing{}, share.Refusal{Code: wire.ErrLeaderNotAvailable, Message: fmt.Sprintf("The partition's leader has not answered (%v).", err)}
	}
	return a.Standing, a.Refusal
}

func (s *Service) interveneHere(ctx context.Context, group string, v *intervention) (before share.Standing, _ share.Refusal) {
	p, code := s.opts.Logs.LedPartition(v.Partition)
	if code != wire.ErrNone {
		return before, share.Refusal{Code: code}
	}
	if v.Offset < 0 || v.Offset >= p.HighWatermark() {
		return before, share.Refusal{Code: wire.ErrOffsetOutOfRange}
	}
	q := s.queueOf(group, p)
	if q == nil {
		return before, share.Refusal{Code: wire.ErrNotLeaderOrFollower}
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	s.store(group)
	if code := q.awaitStored(ctx, 1); code != wire.ErrNone { // the first ticket opens the queue
		return before, share.Refusal{Code: code}
	}
	c := s.settingsOf(group)
	ticket, _ := q.step(c, func(wire.Timestamp) {
		switch before = q.machine.Standing(v.Offset); v.Action {
		case admincall.SkipRecord:
			q.machine.Skip(&c.Config, v.Offset)
		case admincall.RetryRecord:
			q.machine.Retry(v.Offset)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		q.drawTicketLocked() // only the coordinator can tell that the group was not reset
	})
	s.store(group)
	return before, share.Refusal{Code: q.awaitStored(ctx, ticket)}
}

// maxHolders limits the members that the status of a partition names.
const maxHolders = 5

func (q *queue) holdings() []share.Holding {
	q.turn <- struct{}{}
	defer func() { <-q.turn }()
	if q.machine == nil {
		return nil
	}
	return q.machine.Holdings(maxHolders)
}
