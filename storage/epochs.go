package storage

import (
	"fmt"
	"sort"
	"sync"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// epochStart is a leader epoch and the offset at which it starts.
type epochStart struct {
	epoch wire.LeaderEpoch
	start wire.Offset
}

// epochCache has the start offset of each leader epoch in the log. The epochs ascend strictly, and
// the starts do not descend.
type epochCache struct {
	// mu is a leaf lock.
	mu struct {
		sync.Mutex
		entries []epochStart
		changed bool // since the last call of encode
	}
}

// assign adds a leader epoch that starts at an offset, where the log ends so far. The epochs that
// start at that offset or later therefore have no records, and assign removes them. If an earlier
// record has the new epoch already, or a higher one, assign adds nothing.
func (c *epochCache) assign(epoch wire.LeaderEpoch, start wire.Offset) {
	if epoch < 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.mu.entries)
	if n > 0 && c.mu.entries[n-1].epoch == epoch {
		return
	}
	n = c.countStartedBeforeLocked(start)
	if n > 0 && c.mu.entries[n-1].epoch >= epoch {
		if n < len(c.mu.entries) {
			c.mu.entries, c.mu.changed = c.mu.entries[:n], true
		}
		return
	}
	c.mu.entries = append(c.mu.entries[:n], epochStart{epoch, start})
	c.mu.changed = true
}

// assignBatch notes the leader epoch of a batch that starts at base, in a log that ended at next.
// If compaction has left a gap between the two, epochs may start within the gap. known has the
// starts in the log from which the batch was copied. Without them, the epoch of the batch starts
// with the gap. A later start could hide that the log of a former leader has other records there.
func (c *epochCache) assignBatch(epoch wire.LeaderEpoch, next, base wire.Offset, known []wire.EpochStart) {
	if base <= next || mutant.LateEpochStart.On() {
		c.assign(epoch, base)
		return
	}
	if c.latest() == epoch {
		return
	}
	for _, e := range known {
		if e.Start <= base && e.Epoch <= epoch {
			c.assign(e.Epoch, max(e.Start, next))
		}
	}
	c.assign(epoch, next) // does nothing if known has the epoch
}

// correct makes the offsets [base, next) belong to an epoch. It is called for a batch that a repair
// brings into a gap of the log, where the start of an epoch was only assumed.
func (c *epochCache) correct(epoch wire.LeaderEpoch, base, next wire.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	own := epochStart{epoch, base}
	var earlier, later []epochStart
	for _, e := range c.mu.entries {
		if e.epoch < epoch {
			if e.start < base {
				earlier = append(earlier, e)
			}
			continue
		}
		own.start = min(own.start, e.start)
		if e.epoch > epoch {
			later = append(later, epochStart{e.epoch, max(e.start, next)})
		}
	}
	c.mu.entries, c.mu.changed = append(append(earlier, own), later...), true
}

// appendFrom appends the starts of the epochs to list, from the epoch at an offset on.
func (c *epochCache) appendFrom(list []wire.EpochStart, o wire.Offset) []wire.EpochStart {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := sort.Search(len(c.mu.entries), func(i int) bool { return c.mu.entries[i].start > o })
	for _, e := range c.mu.entries[max(first-1, 0):] {
		list = append(list, wire.EpochStart{Epoch: e.epoch, Start: e.start})
	}
	return list
}

// countStartedBeforeLocked returns the number of epochs that start below offset. Only these epochs
// can have records below offset.
func (c *epochCache) countStartedBeforeLocked(offset wire.Offset) int {
	n := len(c.mu.entries)
	for n > 0 && c.mu.entries[n-1].start >= offset {
		n--
	}
	return n
}

// mayFollow reports whether records of a leader epoch may follow the records below offset. Leader
// epochs never fall along a log.
func (c *epochCache) mayFollow(epoch wire.LeaderEpoch, offset wire.Offset) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.countStartedBeforeLocked(offset)
	return n == 0 || c.mu.entries[n-1].epoch <= epoch
}

// epochBefore returns the leader epoch of the last record below offset.
func (c *epochCache) epochBefore(offset wire.Offset) wire.LeaderEpoch {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.countStartedBeforeLocked(offset); n > 0 {
		return c.mu.entries[n-1].epoch
	}
	return wire.NoLeaderEpoch
}

func (c *epochCache) latest() wire.LeaderEpoch {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.mu.entries); n > 0 {
		return c.mu.entries[n-1].epoch
	}
	return wire.NoLeaderEpoch
}

// EpochStarts returns the start offsets of the latest n leader epochs, in ascending order.
func (l *Log) EpochStarts(n int) []wire.EpochStart {
	l.epochs.mu.Lock()
	defer l.epochs.mu.Unlock()
	entries := l.epochs.mu.entries
	entries = entries[max(0, len(entries)-n):]
	out := make([]wire.EpochStart, len(entries))
	for i, e := range entries {
		out[i] = wire.EpochStart{Epoch: e.epoch, Start: e.start}
	}
	return out
}

// EpochAt returns the leader epoch of the record at an offset. For an offset at or past End, it
// returns the latest known epoch. It returns wire.NoLeaderEpoch if the log knows no epoch that
// starts at or below the offset.
func (l *Log) EpochAt(o wire.Offset) wire.LeaderEpoch {
	l.epochs.mu.Lock()
	defer l.epochs.mu.Unlock()
	entries := l.epochs.mu.entries
	i := sort.Search(len(entries), func(i int) bool { return entries[i].start > o })
	if i == 0 {
		return wire.NoLeaderEpoch
	}
	return entries[i-1].epoch
}

// endOffset is Log.EpochEndOffset for a log with the end offset `end`.
func (c *epochCache) endOffset(epoch wire.LeaderEpoch, end wire.Offset) (wire.LeaderEpoch, wire.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.mu.entries)
	if epoch == wire.NoLeaderEpoch || n == 0 {
		return wire.NoLeaderEpoch, noOffset
	}
	if epoch == c.mu.entries[n-1].epoch {
		return epoch, end
	}
	i := sort.Search(n, func(i int) bool { return c.mu.entries[i].epoch > epoch })
	switch i {
	case n: // the log has no record of that epoch, nor of a later one
		return wire.NoLeaderEpoch, noOffset
	case 0: // the log has only later epochs; the given one ends where the first of them starts
		return epoch, c.mu.entries[0].start
	}
	return c.mu.entries[i-1].epoch, c.mu.entries[i].start
}

// cutEnd removes the epochs that start at or past end.
func (c *epochCache) cutEnd(end wire.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := sort.Search(len(c.mu.entries), func(i int) bool { return c.mu.entries[i].start >= end })
	if n < len(c.mu.entries) {
		c.mu.entries, c.mu.changed = c.mu.entries[:n], true
	}
}

// cutStart removes the epochs that ended at or before the offset `start`. The epoch of the record
// at start then counts as starting at that record.
func (c *epochCache) cutStart(start wire.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := sort.Search(len(c.mu.entries), func(i int) bool { return c.mu.entries[i].start > start })
	if i == 0 || (i == 1 && c.mu.entries[0].start == start) {
		return
	}
	c.mu.entries = append([]epochStart{{c.mu.entries[i-1].epoch, start}}, c.mu.entries[i:]...)
	c.mu.changed = true
}

// encode returns the new content of the leader-epoch-checkpoint file; nil: the file is up to date.
// The caller must write the content, or call markChanged if that fails.
func (c *epochCache) encode() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.mu.changed {
		return nil
	}
	c.mu.changed = false
	list := make([]format.EpochStart, len(c.mu.entries))
	for i, e := range c.mu.entries {
		list[i] = format.EpochStart{Epoch: e.epoch, Start: e.start}
	}
	return format.EncodeEpochs(list)
}

// markChanged makes the next encode return the content again. It is called if the file could not be
// written.
func (c *epochCache) markChanged() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.changed = true
}

// decode replaces the cache by the content of a leader-epoch-checkpoint file.
func (c *epochCache) decode(b []byte) error {
	list, err := format.ParseEpochs(b)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	entries := make([]epochStart, len(list))
	for i, e := range list {
		entries[i] = epochStart{e.Epoch, e.Start}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.entries, c.mu.changed = entries, false
	return nil
}
