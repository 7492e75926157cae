package groups

import (
	"context"
	"fmt"
	"sync"

	"github.com/kraftgo/kraftgo/coordinator/groups/offset"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/wire"
)

// CommittedOffset is an offset that a group has committed.
type CommittedOffset struct {
	Group, Topic string
	Partition    wire.Partition
	Offset       wire.Offset
}

// Committed returns the committed offsets of all groups that this broker coordinates. The offsets
// of a group are together, and in the order of their topics. Offsets of deleted topics are left
// out.
func (c *Coordinator) Committed(ctx context.Context) ([]CommittedOffset, error) {
	return c.CommittedIf(ctx, func(int) bool { return true })
}

// CommittedIf is Committed, but has the offsets of a group without members in a topic only if fits
// returns true for their number. Several goroutines call fits at once.
func (c *Coordinator) CommittedIf(ctx context.Context, fits func(offsets int) bool) ([]CommittedOffset, error) {
	var running sync.WaitGroup
	var mu sync.Mutex
	var out []CommittedOffset
	var failed error
	for _, p := range c.driver.Partitions() {
		running.Add(1)
		l := &committedList{ctx: ctx, fits: fits}
		l.done = func(err error) {
			mu.Lock()
			defer mu.Unlock()
			if out = append(out, l.found...); err != nil {
				failed = err
			}
			running.Done()
		}
		// If another broker coordinates the partition now, the offsets are left out here, since
		// that broker has them. They are also left out while this broker still loads the partition.
		refuse := func(wire.ErrorCode) { l.found = nil; l.done(nil) }
		l.resume = func(from []byte) {
			c.driver.Submit(p, func(m shard.Machine) { l.read(m.(*groupShard), from) }, refuse)
		}
		l.resume(nil)
	}
	running.Wait()
	return out, failed
}

// committedList collects the committed offsets of one shard. The shard's goroutine reads some of
// them, and then serves requests before it reads the next ones.
type committedList struct {
	ctx    context.Context
	found  []CommittedOffset
	resume func(from []byte) // calls read again on the shard's goroutine
	done   func(error)
	fits   func(offsets int) bool
	judged int // the offsets in found from this index on are of one group and topic, and may not fit
}

// judge drops the offsets of the last group and topic, unless they fit. A part of them would give a
// wrong lag.
func (l *committedList) judge(s *groupShard) {
	if last := l.found[l.judged:]; len(last) > 0 {
		g := s.groups[last[0].Group]
		if (g == nil || g.isEmpty()) && !l.fits(len(last)) {
			l.found = l.found[:l.judged]
		}
	}
	l.judged = len(l.found)
}

// read adds the next offsets of the shard, beginning at a key in the store. It calls done if there
// are no more, or after an error. Otherwise it calls resume, so that the shard serves requests
// before it reads the next offsets.
func (l *committedList) read(s *groupShard, from []byte) {
	store, ok := s.Store()
	if !ok {
		l.found = nil
		l.done(nil)
		return
	}
	next, err := store.ScanSome(prefixOf(offsetType), from, maxOffsetsPerStep, func(key, value []byte) error {
		return l.add(s, key, value)
	})
	if err == nil {
		err = l.ctx.Err()
	}
	if err != nil || next == nil {
		l.judge(s)
		l.done(err)
		return
	}
	l.resume(next)
}

func (l *committedList) add(s *groupShard, key, value []byte) error {
	group, topic, partition, ok := splitOffsetKey(key)
	if !ok {
		return nil
	}
	v, err := decodeOffset(value)
	if err != nil {
		return fmt.Errorf("the committed offset of group %s: %w", group, err)
	}
	c := CommittedOffset{Partition: partition, Offset: v.Offset}
	// Most offsets have the same group and topic as the offset before them. To save memory, such an
	// offset uses the strings of the offset before it.
	if n := len(l.found); n > 0 && l.found[n-1].Group == string(group) {
		c.Group = l.found[n-1].Group
		if l.found[n-1].Topic == string(topic) {
			c.Topic = l.found[n-1].Topic
		}
	}
	if c.Group == "" {
		c.Group = string(group)
	}
	if c.Topic == "" {
		l.judge(s)
		c.Topic = string(topic)
	}
	if !offset.Stale(&v, s.c.opts.Topic(c.Topic)) {
		l.found = append(l.found, c)
	}
	return nil
}
