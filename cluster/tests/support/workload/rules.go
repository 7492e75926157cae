package workload

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// rule is an invariant, in the words in which a failure names it.
type rule string

const (
	ruleMissing      rule = "no acknowledged or committed record is missing"
	ruleWhole        rule = "a committed transaction is whole"
	ruleAborted      rule = "no record of an aborted or open transaction is read"
	ruleDeletedKey   rule = "a deleted key stays deleted"
	ruleReplaced     rule = "no record replaces an acknowledged one"
	ruleOneOffset    rule = "a record has one offset"
	ruleWritten      rule = "only what was written is read"
	ruleStart        rule = "the log starts where records were deleted"
	ruleStableRange  rule = "the last stable offset is between log start and high watermark"
	ruleStableMoves  rule = "the last stable offset moves on"
	ruleOffsets      rule = "a group has the offset that it committed, and a deleted group has none"
	ruleFreshOffset  rule = "no offset is older than an acknowledged commit"
	ruleOneOwner     rule = "no partition has two confirmed owners"
	ruleNoDamage     rule = "there is no corruption where no bit was flipped"
	ruleRepaired     rule = "corruption is repaired"
	ruleShareLocks   rule = "no leader gives a record to a second member while its lock holds"
	ruleKeyOrder     rule = "an ordered queue delivers no record after a later one with its key"
	ruleKeyLocks     rule = "an ordered queue gives a key to no second member while its lock holds"
	ruleShareReturns rule = "no record returns after its acknowledgement was confirmed"
	ruleShareExists  rule = "a member acquires only offsets that have a record"
	ruleShareCounts  rule = "the delivery count rises, up to its limit; an ordered queue may repeat it once"
	ruleShareLoses   rule = "each record is accepted, has a dead letter, or is counted as lost"
	ruleOneLetter    rule = "a dead record has one letter"
	ruleTimerLost    rule = "a committed timer is delivered, unless it is canceled"
	ruleTimerOnce    rule = "no timer is delivered twice"
	ruleTimerEarly   rule = "no timer is delivered early"
	ruleCancelWins   rule = "no timer is delivered that was aborted, or canceled in time"
	ruleRecovers     rule = "the cluster works after the faults"
)

// violation is a broken rule, with what has broken it.
type violation struct {
	rule rule
	text string
}

func broken(r rule, format string, args ...any) *violation {
	return &violation{r, fmt.Sprintf(format, args...)}
}

// maxStablePause is how long the last stable offset of a replica may stay the same while its high
// watermark rises. It is much longer than a transaction's timeout and any fault.
const maxStablePause = 2 * time.Minute

// check compares a read of a replica with the model, and learns from it. It returns the rules that
// the replica breaks.
func (m *model) check(name partitionName, broker int32, v *view) (found []*violation) {
	m.with(name, func(p *partition) {
		previous := p.views[broker]
		p.views[broker] = v
		if v.corruption != nil {
			found = append(found, broken(ruleNoDamage, "a consumer gets: %v", v.corruption))
			return
		}
		present, wrong := m.checkPresent(p, v)
		found = append(found, wrong)
		if wrong == nil {
			found = append(found, p.checkMissing(v, present))
		}
		// A read is not atomic. It may get a value, and miss the tombstone that a cleaning removes
		// together with the value a moment later. The log start may rise after the broker has
		// looked up the last stable offset. So these findings count if two reads in a row have them.
		v.suspicions = slices.DeleteFunc(append(p.checkDeletedKeys(v, present), checkStableRange(v)), isNil)
		for _, s := range v.suspicions {
			if previous != nil && slices.ContainsFunc(previous.suspicions, func(o *violation) bool { return *o == *s }) {
				found = append(found, s)
			}
		}
		found = append(found, p.checkStart(v), checkStableMoves(v, previous))
		p.start, p.stable = max(p.start, v.start), max(p.stable, v.stable)
	})
	return slices.DeleteFunc(found, isNil)
}

func isNil(v *violation) bool { return v == nil }

// checkPresent checks the records that a consumer has got, and returns them as a set.
func (m *model) checkPresent(p *partition, v *view) (present map[*record]bool, first *violation) {
	present = make(map[*record]bool, len(v.records))
	for _, got := range v.records {
		id, ok := recordID(got)
		if !ok || id >= len(m.records) || m.records[id].partition != p || !m.records[id].hasContentOf(got) {
			return present, broken(ruleWritten, "offset %d has key %q, value %q and headers %v", got.Offset, got.Key, got.Value, got.Headers)
		}
		r := m.records[id]
		if r.offset < p.start && got.Offset >= p.start {
			r.offset = unknownOffset // see acknowledge
		}
		wrong := r.place(got.Offset)
		if wrong == nil && !r.mayBeCommitted() {
			wrong = broken(ruleAborted, "a consumer gets %s", r)
		}
		if wrong == nil && r.transaction != nil {
			r.transaction.state = committed
		}
		if present[r] = true; first == nil {
			first = wrong
		}
	}
	return present, first
}

func (r *record) hasContentOf(got *kgo.Record) bool {
	return r.key == string(got.Key) && r.isTombstone == (got.Value == nil) && (r.isTombstone || bytes.Equal(got.Value, valueOf(r.id)))
}

// checkMissing looks for a committed record in the range of a view that a consumer has not got.
func (p *partition) checkMissing(v *view, present map[*record]bool) *violation {
	for _, r := range p.records {
		if !r.isCommitted() || r.offset < max(v.from, v.start) || r.offset >= v.end || present[r] {
			continue
		}
		if p.isCompacted && (r.isTombstone || p.mayBeOutdated(r)) {
			continue
		}
		if r.transaction != nil {
			return broken(ruleWhole, "a consumer does not get %s", r)
		}
		return broken(ruleMissing, "a consumer does not get %s", r)
	}
	return nil
}

// mayBeOutdated reports whether a committed record with the same key may come after r. A record
// whose offset is unknown may come after any other, since the network may have delayed it.
func (p *partition) mayBeOutdated(r *record) bool {
	for _, o := range slices.Backward(p.byKey[r.key]) {
		if o.mayBeCommitted() && (o.offset == unknownOffset || o.offset > r.offset) {
			return true
		}
	}
	return false
}

// checkDeletedKeys looks for values that a consumer has got without the tombstone that is the last
// record of their key.
func (p *partition) checkDeletedKeys(v *view, present map[*record]bool) (found []*violation) {
	if !p.isCompacted {
		return nil
	}
	for r := range present {
		if r.isTombstone {
			continue
		}
		var last *record
		for _, o := range p.byKey[r.key] {
			if o.isCommitted() && (last == nil || o.offset > last.offset) {
				last = o
			}
		}
		if last != nil && last.isTombstone && last.offset > r.offset && last.offset < v.end && !present[last] && !p.mayBeOutdated(last) {
			found = append(found, broken(ruleDeletedKey, "a consumer gets %s, but not %s", r, last))
		}
	}
	return found
}

// checkStart checks that a replica has deleted only records that are old enough, or whose deletion
// was requested.
func (p *partition) checkStart(v *view) *violation {
	from := max(p.start, p.requestedBelow)
	if from >= v.start {
		return nil
	}
	// The start may have moved by billions of offsets, so the loop is over the records.
	for offset, r := range p.byOffset {
		// Timestamps of records have whole milliseconds.
		if from <= offset && offset < v.start && (p.retention == 0 || time.Since(r.sentAt) < p.retention-time.Millisecond) {
			return broken(ruleStart, "the log starts at %d, past %s; the deletion was requested below %d", v.start, r, p.requestedBelow)
		}
	}
	return nil
}

func checkStableRange(v *view) *violation {
	// A follower that has just begun its log at the leader's start may have no high watermark yet.
	if v.stable > v.high || v.stable < min(v.start, v.high) {
		return broken(ruleStableRange, "the last stable offset is %d, and the log start %d", v.stable, v.start)
	}
	return nil
}

// checkStableMoves checks that the last stable offset does not stay behind for ever. The parameter
// previous is the read of the same replica before v, or nil.
func checkStableMoves(v, previous *view) *violation {
	v.stableSince = v.at
	if previous == nil || previous.stable != v.stable || previous.stable == previous.high || previous.stableSince.IsZero() {
		return nil
	}
	v.stableSince = previous.stableSince
	if v.high > previous.high && v.at.Sub(v.stableSince) > maxStablePause {
		return broken(ruleStableMoves, "it is %d since %s, and the high watermark is %d", v.stable, v.stableSince.UTC().Format(timeFormat), v.high)
	}
	return nil
}
