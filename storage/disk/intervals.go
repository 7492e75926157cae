package disk

import (
	"cmp"
	"time"
)

// Intervals are [Options.CheckpointInterval], [Options.RetentionInterval] and
// [Options.ProducersInterval], with their defaults for 0.
type Intervals struct{ Checkpoint, Retention, Producers time.Duration }

func (i Intervals) withDefaults() Intervals {
	const least = 100 * time.Millisecond
	return Intervals{cmp.Or(i.Checkpoint, time.Minute), max(cmp.Or(i.Retention, time.Minute), least), max(cmp.Or(i.Producers, 10*time.Minute), least)}
}

// firstCheck returns the time from a change of a log to its maintenance.
func (i Intervals) firstCheck() time.Duration { return min(i.Retention, i.Producers) }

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
		m.scheduleLocked(r, now.Add(i.firstCheck()))
	}
	m.mu.Unlock()
	m.wakeUp()
}

// intervals returns the intervals that are in force.
func (d *Disk) intervals() Intervals {
	if i := d.changedIntervals.Load(); i != nil {
		return *i
	}
	return Intervals{d.options.CheckpointInterval, d.options.RetentionInterval, d.options.ProducersInterval}
}
