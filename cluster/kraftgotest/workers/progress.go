package workers

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Span is the time from one instant to another.
type Span struct{ From, Until time.Time }

// Wait is the time before a record's first effect. It begins with the record's writing, or with the end of the first work
// on the record before it with its key, whichever is later.
type Wait struct {
	Record
	Span
}

// Duration is how long the span lasts.
func (s Span) Duration() time.Duration { return max(s.Until.Sub(s.From), 0) }

// Cause is an event for which, by the manual, keys of an ordered queue may wait.
type Cause struct {
	Name string
	Span
	Keys int // how many may wait; 0: all
}

// Waits returns those of the written records that have an effect, the shortest first.
func (e *Effects) Waits(writtenAt map[Record]time.Time) (waits []Wait) {
	last := map[string]Effect{}
	for _, next := range e.Sorted() {
		before, hasBefore := last[next.Key]
		if hasBefore && next.Offset <= before.Offset {
			continue
		}
		last[next.Key] = next
		if from, ok := writtenAt[next.Record]; ok {
			waits = append(waits, Wait{next.Record, Span{later(from, before.End), next.Begin}})
		}
	}
	slices.SortFunc(waits, func(a, b Wait) int { return cmp.Compare(a.Duration(), b.Duration()) })
	return waits
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// Unfinished returns the written records without an effect. Compaction may remove all but the last with each key.
func (e *Effects) Unfinished(writtenAt map[Record]time.Time, isCompacted bool) []Record {
	last := map[string]int64{}
	for r := range writtenAt {
		last[r.Key] = max(last[r.Key], r.Offset)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(writtenAt)), func(r Record) bool { return e.isDone[r] || isCompacted && r.Offset < last[r.Key] })
}

// CheckProgress returns an error if a record has waited for longer than patience, apart from the time of causes, and from
// the time in which all of some members were at work.
func (e *Effects) CheckProgress(writtenAt map[Record]time.Time, causes []Cause, members int, patience time.Duration) error {
	forAll := e.busySpans(members)
	for _, c := range causes {
		if c.Keys == 0 {
			forAll = append(forAll, c.Span)
		}
	}
	keys := make([]map[string]bool, len(causes))
	for _, w := range slices.Backward(e.Waits(writtenAt)) {
		if w.Duration() <= patience || w.outside(forAll) <= patience {
			continue
		}
		spans := slices.Clone(forAll)
		for i, c := range causes {
			if c.Keys == 0 || !w.overlaps(c.Span) {
				continue
			}
			if keys[i] == nil {
				keys[i] = map[string]bool{}
			}
			keys[i][w.Key] = true
			spans = append(spans, c.Span)
			if most := c.keysBeside(causes); len(keys[i]) > most {
				return fmt.Errorf("more than %d keys have waited after %q at %s", most, c.Name, formatTime(c.From))
			}
		}
		if left := w.outside(spans); left > patience {
			return fmt.Errorf("key %s: offset %d has waited from %s to %s, and for %s without a cause", w.Key, w.Offset, formatTime(w.From), formatTime(w.Until), left)
		}
	}
	return nil
}

// keysBeside returns how many keys may wait for all causes at the time of this one. A wait does not show its cause.
func (c Cause) keysBeside(all []Cause) (keys int) {
	for _, other := range all {
		if c.overlaps(other.Span) {
			keys += other.Keys
		}
	}
	return keys
}

func (s Span) overlaps(other Span) bool {
	return other.Until.After(s.From) && other.From.Before(s.Until)
}

// busySpans returns when at least some number of effects were under way.
func (e *Effects) busySpans(members int) (busy []Span) {
	var ends []time.Time // of the effects under way, sorted
	for _, next := range e.Sorted() {
		ends = append(slices.DeleteFunc(ends, func(end time.Time) bool { return !end.After(next.Begin) }), next.End)
		if slices.SortFunc(ends, time.Time.Compare); len(ends) >= members {
			busy = append(busy, Span{next.Begin, ends[len(ends)-members]})
		}
	}
	return busy
}

// outside returns how much of a span is in none of some others.
func (s Span) outside(others []Span) (left time.Duration) {
	others = slices.DeleteFunc(slices.Clone(others), func(o Span) bool { return !s.overlaps(o) })
	slices.SortFunc(others, func(a, b Span) int { return a.From.Compare(b.From) })
	for _, o := range others {
		left += Span{s.From, o.From}.Duration()
		s.From = later(s.From, o.Until)
	}
	return left + s.Duration()
}

func formatTime(t time.Time) string { return t.UTC().Format("15:04:05.000000") }
