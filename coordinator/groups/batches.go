package groups

import (
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// batchedGroup is a consumer group or a streams group. Its records have only what has changed, so a batch
// makes sense only after the one before it. The group writes one batch at a time, and collects the changes
// that come meanwhile for the next one.
type batchedGroup interface {
	group
	writer() *batches
	HasRecords() bool
	// takeBatch returns the next batch, and a function to call when its write has begun.
	takeBatch(s *groupShard) (_ []shard.Record, afterStart func())
	Postpone(now time.Duration)
	HoldingUp() int
}

// batches is the state of the writes of a batchedGroup.
type batches struct {
	replaced    []shard.Record // delete the classic group that this one replaces; the next batch has them
	isWriting   bool
	hasRemovals bool // wake has removed members whose tombstones wait for the next batch
	// afterThis and afterNext wait for the batch that is being written, and for the next one.
	afterThis, afterNext []func(wire.ErrorCode)
	changedAt            time.Duration // when the last batch was begun
	counted              int           // members that Coordinator.members has of this group
}

func (b *batches) writer() *batches { return b }

// withReplaced returns a batch with the tombstones of the replaced group, if they are still due, and records.
func (b *batches) withReplaced(records []consumer.Record) []shard.Record {
	out := append(b.replaced, encode(records)...)
	b.replaced = nil
	return out
}

// Kafka writes records of this type only as tombstones.
func barrierOf(id string) []shard.Record {
	return []shard.Record{{Key: record.AppendKey(nil, &record.ConsumerGroupPartitionMetadataKey{GroupID: id})}}
}

// wakeMembers calls wake, which removes the members of a group that are overdue, and writes the changes.
func (s *groupShard) wakeMembers(g batchedGroup, wake func() []consumer.Removal) {
	b := g.writer()
	if b.hasRemovals { // the next batch must not grow without a limit
		g.Postpone(s.now().Now)
		return
	}
	for _, r := range wake() {
		b.hasRemovals = true
		s.c.opts.Log.Info("a member was removed from its group", "group", g.ID(), "member", r.Member, "reason", r.Reason)
	}
	s.afterChanges(g, func(wire.ErrorCode) {})
}

// stopBatches refuses the requests that wait for the next batch of a group.
func (s *groupShard) stopBatches(g batchedGroup, code wire.ErrorCode) {
	s.countMembers(g, 0)
	waiting := g.writer().afterNext
	g.writer().afterNext = nil
	for _, f := range waiting {
		f(code)
	}
}

// countMembers notes how many members a group has.
func (s *groupShard) countMembers(g batchedGroup, n int) {
	if b := g.writer(); n != b.counted {
		s.c.members.Add(int64(n - b.counted))
		b.counted = n
	}
}

// afterChanges is called after each step of a group. It calls f with ErrNone when all changes of the
// group so far are committed, or else with the code for the client.
func (s *groupShard) afterChanges(g batchedGroup, f func(wire.ErrorCode)) {
	s.noteNextDue(g)
	s.countMembers(g, g.Size())
	s.countAssignments(g.ID())
	switch b := g.writer(); {
	case g.HasRecords():
		if b.afterNext = append(b.afterNext, f); !b.isWriting {
			s.writeChanges(g)
		}
	case b.isWriting:
		b.afterThis = append(b.afterThis, f)
	default:
		f(wire.ErrNone)
	}
}

// writeChanges writes the next batch of a group.
func (s *groupShard) writeChanges(g batchedGroup) {
	id, b := g.ID(), g.writer()
	b.isWriting, b.changedAt, b.afterThis, b.afterNext = true, s.now().Now, b.afterNext, nil
	b.hasRemovals = false
	records, afterStart := g.takeBatch(s)
	s.WriteWhole(id, records, func(code wire.ErrorCode) {
		delete(s.downgrading, id)
		waiting := b.afterThis
		b.isWriting, b.afterThis = false, nil
		if code != wire.ErrNone {
			s.lose(id, g.barrier())
			code = refusalOfWrite(code)
		} else if s.groups[id] == group(g) && g.HasRecords() {
			s.writeChanges(g)
		}
		for _, f := range waiting {
			f(code)
		}
	})
	afterStart()
}
