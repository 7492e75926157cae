package share

import (
	"cmp"
	"iter"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// LookAhead limits how far an ordered queue looks past blocked records, for records with other keys.
type LookAhead struct {
	Records int64 // that are unfinished, and whose keys are known
	Bytes   int64 // of the blocked ones, which must be read again
	// Ranges is the number of skipped ranges at which the queue waits for its first record, unless that is
	// stuck. Each is part of every state that is stored, and the backlog of a hot key would make many.
	Ranges int
}

const (
	// stuckTime is after how many milliseconds the first unfinished record counts as stuck.
	stuckTime = 1000
	// minReady is the number of ready records below which more keys are read.
	minReady = 16
)

// Record is a record of the log. Keys with the same hash count as one, which only delays their records.
type Record struct {
	Offset  wire.Offset
	KeyHash uint64
	Bytes   int32
	HasKey  bool
}

// order says which unfinished records wait for no other. It is derived from the log, and is not stored. No step tells
// it of a change: [Queue.heads] looks up which of its records have been finished meanwhile.
type order struct {
	readsCommitted bool
	scannedTo      wire.Offset // it has the unfinished offsets below this one
	isHeldUp       bool        // the record there was acquired and is gone, and its key was not stored
	heads          []head      // ascending
	chains         map[uint64]*chain
	blocked, bytes int64 // of the records in all chains
	version        int64 // of the queue, when heads was last brought up to date

	front      wire.Offset // the first unfinished offset
	frontSince wire.Timestamp
	// The calls of Stall from fullSince to fullAt have found the look-ahead full, apart from short breaks.
	fullSince, fullAt wire.Timestamp
}

// head is the first unfinished record of a key, or a run of offsets without a key.
type head struct {
	first, last wire.Offset
	chain       *chain // nil: there is no key
	isVoid      bool   // there are no records to deliver
}

// chain has the records of a key that come after its head. Some may be finished, for example by retention.
type chain struct {
	keyHash uint64
	blocked []blockedRecord
}

type blockedRecord struct {
	offset wire.Offset
	bytes  int32
}

// followMode begins or ends the ordering, as the settings say.
func (q *Queue) followMode(c *Config) {
	if !c.IsOrdered {
		q.order = nil
		return
	}
	if q.order == nil || q.order.readsCommitted != c.ReadsCommitted {
		q.order = &order{readsCommitted: c.ReadsCommitted, front: -1}
	}
	if o := q.order; o.front != q.start() {
		o.front, o.frontSince = q.start(), q.now
	}
}

// waitsForFront reports whether the queue skips no further records for now. See [LookAhead.Ranges].
func (q *Queue) waitsForFront(c *Config) bool {
	return q.order != nil && q.summarize().available >= c.LookAhead.Ranges && q.now < q.order.frontSince+stuckTime
}

// spanAt returns the span that has an offset, or nil.
func (q *Queue) spanAt(o wire.Offset) *span {
	if i := q.search(o); i < len(q.spans) && q.spans[i].First <= o {
		return &q.spans[i]
	}
	return nil
}

func (q *Queue) isFinished(o wire.Offset) bool { return o < q.end && q.spanAt(o) == nil }

// heads returns the present heads. It replaces each finished one by the next record of its key.
func (q *Queue) heads() []head {
	o := q.order
	if o.version == q.version {
		return o.heads
	}
	kept, spans := o.heads[:0], q.spans
	var freed []head
	for _, h := range o.heads {
		for len(spans) > 0 && spans[0].Last < h.first {
			spans = spans[1:]
		}
		if h.last >= q.end || len(spans) > 0 && spans[0].First <= h.last {
			kept = append(kept, h)
		} else if next, ok := q.successor(h.chain); ok {
			freed = append(freed, head{first: next, last: next, chain: h.chain})
		}
	}
	clear(o.heads[len(kept):])
	if o.heads, o.version = mergeHeads(kept, freed), q.version; len(o.heads) == 0 {
		o.heads, o.chains = nil, nil // a map keeps its largest size
	}
	return o.heads
}

// successor takes the first unfinished record out of a chain. If there is none, it forgets the key.
func (q *Queue) successor(c *chain) (wire.Offset, bool) {
	if c == nil {
		return 0, false
	}
	for o := q.order; len(c.blocked) > 0; {
		r := c.blocked[0]
		c.blocked, o.blocked, o.bytes = c.blocked[1:], o.blocked-1, o.bytes-int64(r.bytes)
		if !q.isFinished(r.offset) {
			return r.offset, true
		}
	}
	delete(q.order.chains, c.keyHash)
	return 0, false
}

// mergeHeads adds heads to those that are sorted.
func mergeHeads(sorted, more []head) []head {
	slices.SortFunc(more, func(a, b head) int { return cmp.Compare(a.first, b.first) })
	i := len(sorted) - 1
	all := append(sorted, more...)
	for k := len(more) - 1; k >= 0; k-- {
		for ; i >= 0 && all[i].first > more[k].first; i-- {
			all[i+k+1] = all[i]
		}
		all[i+k+1] = more[k]
	}
	return all
}

// unblocked yields those parts of some spans that are heads.
func (q *Queue) unblocked(spans iter.Seq[span]) iter.Seq[span] {
	return func(yield func(span) bool) {
		heads := q.heads()
		for s := range spans {
			for len(heads) > 0 && heads[0].last < s.First {
				heads = heads[1:]
			}
			for i := 0; i < len(heads) && heads[i].first <= s.Last; i++ {
				part := s
				part.First, part.Last, part.isVoid = max(s.First, heads[i].first), min(s.Last, heads[i].last), heads[i].isVoid
				if !yield(part) {
					return
				}
			}
		}
	}
}

// Scan is a part of the log whose keys the queue needs.
type Scan struct {
	First, Last wire.Offset
	order       *order
}

// unscanned returns the first unfinished offsets whose keys are not known.
func (q *Queue) unscanned() Scan {
	o := q.order
	if i := q.search(o.scannedTo); i < len(q.spans) {
		return Scan{max(q.spans[i].First, o.scannedTo), q.spans[i].Last, o}
	}
	return Scan{max(q.end, o.scannedTo), endless, o}
}

// isLookAheadFull reports whether a limit keeps the queue from reading more keys.
func (q *Queue) isLookAheadFull(c *Config) bool {
	heads, o := len(q.heads()), q.order
	return int64(heads)+o.blocked >= c.LookAhead.Records || o.bytes >= c.LookAhead.Bytes || q.unscanned().First > q.deliveryLimit(c)
}

// NextScan returns what must be read and passed to [Queue.AddKeys], if members lack work. Only one scan may be
// under way at a time.
func (q *Queue) NextScan(c *Config) (Scan, bool) {
	if q.order == nil || q.isLookAheadFull(c) || q.CountReady(c, endless, minReady) >= minReady {
		return Scan{}, false
	}
	if q.order.isHeldUp && q.isAcquired(q.order.scannedTo) {
		return Scan{}, false
	}
	return q.unscanned(), true
}

// AddKeys takes the result of a scan: all records to deliver from its first offset up to end. That may be before or
// after its last offset.
func (q *Queue) AddKeys(s Scan, records []Record, end wire.Offset) {
	o := q.order
	if o != s.order || end <= s.First {
		return
	}
	q.heads() // so that the chains of finished keys are gone
	o.scannedTo, o.isHeldUp, o.version = s.First, false, -1
	for _, r := range q.withRemovedLocks(records, s.First, end) {
		if !q.addVoid(r.Offset) {
			return
		}
		if o.scannedTo = r.Offset + 1; !q.isFinished(r.Offset) {
			q.addRecord(r)
		}
	}
	q.addVoid(end)
}

func (q *Queue) addRecord(r Record) {
	o := q.order
	if mutant.SuccessorEarly.On() && q.spanAt(r.Offset) != nil && q.spanAt(r.Offset).Deliveries > 0 {
		r.HasKey = false
	}
	switch c := o.chains[r.KeyHash]; {
	case !r.HasKey:
		o.addRun(head{first: r.Offset, last: r.Offset})
	case c != nil:
		c.blocked, o.blocked, o.bytes = append(c.blocked, blockedRecord{r.Offset, r.Bytes}), o.blocked+1, o.bytes+int64(r.Bytes)
	default:
		if c = (&chain{keyHash: r.KeyHash}); o.chains == nil {
			o.chains = map[uint64]*chain{}
		}
		o.chains[r.KeyHash], o.heads = c, append(o.heads, head{first: r.Offset, last: r.Offset, chain: c})
	}
}

// addVoid notes that the log has nothing to deliver from scannedTo up to an offset. It stops at an acquired record,
// and returns false: a member may work on that, and any later record may have its key.
func (q *Queue) addVoid(end wire.Offset) bool {
	o := q.order
	for i := q.search(o.scannedTo); o.scannedTo < end && i < len(q.spans) && q.spans[i].First < end; i++ {
		if q.spans[i].State == Acquired {
			end, o.isHeldUp = max(q.spans[i].First, o.scannedTo), true
		}
	}
	if o.scannedTo < end {
		q.endDelays(o.scannedTo, end-1)
		o.addRun(head{first: o.scannedTo, last: end - 1, isVoid: true})
		o.scannedTo = end
	}
	return !o.isHeldUp
}

// endDelays makes removed records due, so that they are finished before any later one is delivered. The next leader
// may have compacted less, and would deliver them after their successors.
func (q *Queue) endDelays(first, last wire.Offset) {
	for i := q.search(first); i < len(q.spans) && q.spans[i].First <= last; i++ {
		if q.spans[i].State == Available && q.spans[i].Due != 0 {
			q.version++
			q.rewrite([]edit{{first: first, last: last}}, func(s *span, _ *edit) bool {
				s.Due = 0 // none of them is acquired
				return true
			})
			return
		}
	}
}

func (o *order) addRun(h head) {
	if n := len(o.heads); n > 0 && o.heads[n-1] == (head{first: o.heads[n-1].first, last: h.first - 1, isVoid: h.isVoid}) {
		o.heads[n-1].last = h.last
	} else {
		o.heads = append(o.heads, h)
	}
}

// Blocked returns how many records within the look-ahead wait for an earlier one with their key, and about how
// much memory the look-ahead takes.
func (q *Queue) Blocked() (records, memoryBytes int64) {
	if q.order == nil {
		return 0, 0
	}
	const headBytes, blockedBytes = 128, 32 // with the room that slices and maps have to grow
	heads := int64(len(q.heads()))
	return q.order.blocked, heads*headBytes + q.order.blocked*blockedBytes
}
