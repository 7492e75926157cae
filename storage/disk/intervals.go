package disk

import (
	"cmp"
	"time"
)

// Intervals are [Options.CheckpointInterval] and [Options.RetentionInterval], with their defaults
// for 0.
type Intervals struct{ Checkpoint, Retention time.Duration }

func (i Intervals) withDefaults() Intervals {
	return Intervals{cmp.Or(i.Checkpoint, time.Minute), max(cmp.Or(i.Retention, time.Minute), 100*time.Millisecond)}
}

// SetIntervals changes the intervals. Work that was scheduled with a longer one is brought forward.
func (d *Disk) SetIntervals(i Intervals) {
	i = i.withDefaults()
	d.changedIntervals.Store(&i)
	m := &d.maintainer
	m.mu.Lock()
	now := d.options.Now()
	if latest := now.Add(i.Checkpoint); m.mu.checkpointAt.After(latest) {
		m.mu.checkpointAt = latest
	}
	waiting := append([]*replica(nil), m.mu.dirty...)
	for _, s := range m.mu.maintenance {
		waiting = append(waiting, s.r)
	}
	for _, r := range waiting {
		m.scheduleLocked(r, now.Add(i.Retention))
	}
	m.mu.Unlock()
	m.wakeUp()
}

// intervals returns the intervals that are in force.
func (d *Disk) intervals() Intervals {
	if i := d.changedIntervals.Load(); i != nil {
		return *i
	}
	return Intervals{d.options.CheckpointInterval, d.options.RetentionInterval}
}
