//go:build explore

package logcopy

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

// TestExploreCopies visits every state that the replicas of a short log can come into while they
// copy, clean, remove tombstones and markers, and repair ranges. After each step, every replica must
// show a read_committed consumer what the history says.
//
// Each history is explored in two ways. With fixed replicas, no replica may ever have to begin
// again, and every range must be repairable from any complete replica. With reassignments, a leader
// may leave any replica out of the removal offset, and replicas may be emptied.
//
// The test explores all histories of up to three records with two replicas, and some with three.
// With KRAFTGO_EXPLORE=full, it explores all of up to five records with two replicas, and all of up
// to three with three.
func TestExploreCopies(t *testing.T) {
	byReplicas := [][]history{2: allHistories(3), 3: {"ax", "T!", "T.a"}}
	if os.Getenv("KRAFTGO_EXPLORE") == "full" {
		byReplicas = [][]history{2: allHistories(5), 3: allHistories(3)}
	}
	histories, states := 0, 0
	for replicas, list := range byReplicas {
		for _, h := range list {
			histories++
			for _, reassigns := range []bool{false, true} {
				e := &explorer{history: h + "-", replicas: replicas, reassigns: reassigns, seen: map[world]step{}}
				if fault := e.run(); fault != "" {
					t.Fatalf("broken: %s\nhistory %q, reassignments: %v, after %d states", fault, e.history, reassigns, states+len(e.seen))
				}
				states += len(e.seen)
			}
		}
	}
	t.Logf("%d histories, %d states", histories, states)
}

// history has a letter for each record of a partition:
//
//	a   a value of the key A         T   a value of A, in a transaction     .   its commit marker
//	x   a tombstone of A             U   a value of B, in a transaction     !   its abort marker
//	b   a value of B                 -   the last record, which is never cleaned
type history string

// allHistories returns the histories of n records or fewer that leave no transaction open.
func allHistories(n int) (all []history) {
	var extend func(h history, isOpen bool)
	extend = func(h history, isOpen bool) {
		if !isOpen && h != "" {
			all = append(all, h)
		}
		for _, c := range "axTU.!" {
			if isMarker := c == '.' || c == '!'; len(h) < n && (isOpen || !isMarker) {
				extend(h+history(c), (isOpen || c == 'T' || c == 'U') && !isMarker)
			}
		}
	}
	extend("", false)
	return all
}

// key returns the key of a record, or 0 if it has none.
func (h history) key(o int) byte {
	switch h[o] {
	case 'a', 'x', 'T':
		return 'A'
	case 'b', 'U':
		return 'B'
	}
	return 0
}

func (h history) isTransactional(o int) bool { return h[o] == 'T' || h[o] == 'U' }
func (h history) isMarker(o int) bool        { return h[o] == '.' || h[o] == '!' }

// markerOf returns the offset of the marker that ends the transaction of a record.
func (h history) markerOf(o int) int   { return o + strings.IndexAny(string(h[o:]), ".!") }
func (h history) isAborted(o int) bool { return h.isTransactional(o) && h[h.markerOf(o)] == '!' }

// isObsolete reports whether a cleaning up to an offset removes the record at o.
func (h history) isObsolete(o, cleanedTo int) bool {
	for later := o + 1; later < cleanedTo; later++ {
		if h.key(o) != 0 && h.key(later) == h.key(o) && !h.isAborted(later) {
			return true
		}
	}
	return o < cleanedTo && h.isAborted(o)
}

// replica is a log with some of the records of the history.
type replica struct {
	records                      uint8 // bit o is set if the log has the record at offset o
	end, cleanedTo, removedBelow int8
	source                       int8 // 1 + the index of the only replica that it has copied from, or 0
}

func (r replica) has(o int) bool { return r.records&(1<<o) != 0 }

func (r replica) compaction() Compaction {
	return Compaction{CleanedTo: wire.Offset(r.cleanedTo), RemovedBelow: wire.Offset(r.removedBelow)}
}

func (r *replica) set(c Compaction) {
	r.cleanedTo, r.removedBelow = int8(c.CleanedTo), int8(c.RemovedBelow)
}

type world [3]replica

// step is how a state was first reached.
type step struct {
	from    world
	replica int
	event   string
}

type explorer struct {
	history   history
	replicas  int // the others of a world stay empty
	reassigns bool
	seen      map[world]step
	frontier  []world
	fault     string
}

// run returns the first broken rule with the steps that lead to it, or "".
func (e *explorer) run() string {
	n := len(e.history)
	first := world{{records: 1<<n - 1, end: int8(n)}}
	e.seen[first], e.frontier = step{}, []world{first}
	for len(e.frontier) > 0 && e.fault == "" {
		w := e.frontier[0]
		e.frontier = e.frontier[1:]
		for i := range e.replicas {
			e.expandAlone(w, i)
			for k := range w {
				if k != i && int(w[k].end) == n { // only a complete replica leads, or is in sync
					e.copyNext(w, i, k)
					e.repair(w, i, k)
				}
			}
		}
	}
	return e.fault
}

// emit notes the state in which replica i has become r.
func (e *explorer) emit(w world, i int, r replica, event string) {
	next := w
	next[i] = r
	if _, ok := e.seen[next]; ok {
		return
	}
	e.seen[next], e.frontier = step{w, i, event}, append(e.frontier, next)
	if rule := e.check(r); rule != "" {
		e.fail(next, rule)
	}
}

func (e *explorer) fail(w world, rule string) {
	var steps []string
	for ; e.seen[w].event != ""; w = e.seen[w].from {
		s := e.seen[w]
		steps = append(steps, fmt.Sprintf("  replica %d %s: %+v", s.replica, s.event, w[s.replica]))
	}
	slices.Reverse(steps)
	if e.fault == "" {
		e.fault = rule + "\n" + strings.Join(steps, "\n")
	}
}

// expandAlone tries the steps that need no source.
func (e *explorer) expandAlone(w world, i int) {
	h, r := e.history, w[i]
	for to := int(r.cleanedTo) + 1; to < int(r.end); to++ {
		cleaned, isStable := r, true
		for o := range to {
			isStable = isStable && (!h.isTransactional(o) || h.markerOf(o) < int(r.end))
			if h.isObsolete(o, to) {
				cleaned.records &^= 1 << o
			}
		}
		if cleaned.cleanedTo = int8(to); isStable {
			e.emit(w, i, cleaned, "cleans")
		}
	}
	for o := range int(min(r.removedBelow, r.cleanedTo, r.end)) {
		isNeeded := h[o] != 'x' && !h.isMarker(o)
		for earlier := range o {
			isNeeded = isNeeded || r.has(earlier) && h.isTransactional(earlier) && h.markerOf(earlier) == o
		}
		if removed := r; !isNeeded {
			removed.records &^= 1 << o
			e.emit(w, i, removed, "removes a tombstone or marker")
		}
	}
	if int(r.end) == len(h) {
		e.raiseRemovalOffset(w, i)
	}
	if e.reassigns {
		// A source that is emptied stops leading, so its followers have it no longer.
		if !slices.ContainsFunc(w[:], func(other replica) bool { return int(other.source) == i+1 }) {
			e.emit(w, i, replica{}, "is emptied")
		}
		r.cleanedTo, r.source = min(r.cleanedTo, r.end), 0
		e.emit(w, i, r, "is truncated at its end")
	}
}

// raiseRemovalOffset makes replica i lead. With reassignments, any of the others may be unassigned.
func (e *explorer) raiseRemovalOffset(w world, i int) {
	var all []Compaction
	for k, other := range w[:e.replicas] {
		if k != i {
			all = append(all, other.compaction())
		}
	}
	for n, followers := range [][]Compaction{all, all[:1], all[1:], nil} {
		if r := w[i]; n == 0 || e.reassigns {
			r.removedBelow = int8(RemovalOffset(r.compaction(), slices.Values(followers), wire.Offset(r.end)))
			e.emit(w, i, r, "raises the removal offset")
		}
	}
}

// copyNext makes replica i fetch the next record from replica k.
func (e *explorer) copyNext(w world, i, k int) {
	r, source := w[i], w[k]
	next := int(r.end)
	for next < int(source.end) && !source.has(next) {
		next++
	}
	d := Decide(Receiver{End: Position{Offset: wire.Offset(r.end)}, Compaction: r.compaction(), HasOneSource: int(r.source) == k+1}, Offer{
		HasBatches: next < int(source.end), FirstBatchStart: wire.Offset(next), FirstBatchLast: wire.Offset(next),
		Source: &Description{Compaction: source.compaction(), Epochs: []wire.EpochStart{{}}},
	})
	if int(r.source) != k+1 {
		r.source = 0
	}
	switch d.Kind {
	case BeginAgain:
		if !e.reassigns {
			e.fail(w, fmt.Sprintf("replica %d is assigned, and has to begin again from replica %d", i, k))
		}
		e.emit(w, i, replica{}, "begins again")
		return
	case Begin:
		r.source = int8(k + 1)
	}
	if r.set(d.Compaction); next < int(source.end) {
		r.records, r.end = r.records|1<<next, int8(next+1)
	}
	if r.end == source.end {
		r.source = 0 // it has no effect any more
	}
	e.emit(w, i, r, fmt.Sprint("copies from ", k))
}

// repair replaces each range of replica i by the records of replica k.
func (e *explorer) repair(w world, i, k int) {
	source := w[k]
	replace := func(r replica, m *Repair, base, end int) (replica, Fit) {
		fit := m.Add(source.compaction())
		for o := base; o < end; o++ {
			if r.records &^= 1 << o; source.has(o) && !e.history.isAborted(o) {
				r.records |= 1 << o
			}
		}
		r.set(m.Result())
		return r, fit
	}
	for end := 1; end < int(w[i].end); end++ {
		for base := range end {
			m := NewRepair(w[i].compaction(), wire.Offset(base), wire.Offset(end), base == 0)
			r, fit := replace(w[i], &m, base, end)
			if fit != Fits && !e.reassigns {
				e.fail(w, fmt.Sprintf("replica %d cannot repair the offsets %d to %d alone from replica %d", i, base, end-1, k))
			}
			if fit == SourceIsAhead {
				m = NewRepair(w[i].compaction(), 0, wire.Offset(base), true)
				if r, fit = replace(w[i], &m, 0, base); fit == Fits {
					m = m.Next(wire.Offset(base), wire.Offset(end))
					r, fit = replace(r, &m, base, end)
				}
			}
			if fit == Fits {
				e.emit(w, i, r, fmt.Sprintf("repairs %d to %d from %d", base, end-1, k))
			}
		}
	}
}

// check returns the rule that a replica breaks, or "".
func (e *explorer) check(r replica) string {
	h := e.history
	for o := range int(r.end) {
		if r.has(o) && h.isObsolete(o, int(r.cleanedTo)) {
			return "a replica has a record that a cleaning up to its CleanedTo removes"
		}
	}
	if int(r.end) < len(h) {
		return ""
	}
	got, isOpen := h.read(r)
	want, _ := h.read(replica{records: 1<<len(h) - 1})
	switch {
	case isOpen:
		return "the last stable offset of a replica sticks, since the marker of a transaction is gone"
	case got != want:
		return fmt.Sprintf("a replica shows the keys A and B at the offsets %v, want %v (-1: deleted)", got, want)
	}
	return ""
}

// read returns the offsets of the values of A and B that a read_committed consumer ends with, and
// whether a transaction stays open. It uses only what the replica has.
func (h history) read(r replica) (values [2]int, isOpen bool) {
	var visible, open uint8
	for o := range len(h) {
		switch {
		case !r.has(o):
		case h[o] == '!':
			visible, open = visible&^open, 0
		case h[o] == '.':
			open = 0
		case h.isTransactional(o) && o >= int(r.cleanedTo):
			visible, open = visible|1<<o, open|1<<o
		case h.key(o) != 0:
			visible |= 1 << o
		}
	}
	values = [2]int{-1, -1}
	for o := range len(h) {
		if visible&(1<<o) != 0 {
			if values[h.key(o)-'A'] = o; h[o] == 'x' {
				values[0] = -1
			}
		}
	}
	return values, open != 0
}
