package share

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

// checkOrder is called for each offset that is delivered.
func (m *model) checkOrder(at wire.Offset) {
	key := m.offsets[at].key
	if !m.config.IsOrdered || key == 0 {
		return
	}
	m.each(func(earlier wire.Offset, o *offsetModel) {
		// A removed record must be finished too, since the next leader may still have it.
		if isOver := o.state.IsDead() && (o.isRemoved || earlier < m.start); earlier < at && o.key == key && !isOver {
			m.broken("a record waits for the earlier ones with its key: %d is delivered, and %d is %+v", at, earlier, *o)
		}
	})
}

// scan begins a scan or ends it, so that other steps come in between.
func (m *model) scan() {
	if m.scanned != nil {
		m.scanned()
		m.scanned = nil
		return
	}
	s, ok := m.queue.NextScan(&m.config)
	if !ok {
		return
	}
	var records []Record
	first := max(s.First, m.start)
	end := min(first+1+wire.Offset(m.random.IntN(40)), wire.Offset(len(m.offsets)))
	for at := first; at < end; at++ {
		if o := &m.offsets[at]; o.isRecord && !o.isRemoved {
			records = append(records, Record{Offset: at, KeyHash: o.key, HasKey: o.key != 0, Bytes: 10})
		}
	}
	m.scanned = func() {
		m.queue.AddKeys(s, records, end)
		m.each(func(at wire.Offset, o *offsetModel) {
			if s := m.queue.spanAt(at); o.isRemoved && o.state == Available && s != nil {
				o.due = s.Due // it need not wait for a retry
			}
		})
	}
}

// compact removes some of the records that have a successor.
func (m *model) compact() {
	hasLater := map[uint64]bool{}
	for i := len(m.offsets) - 1; i >= 0; i-- {
		if o := &m.offsets[i]; o.isRecord && o.key != 0 {
			o.isRemoved, hasLater[o.key] = o.isRemoved || hasLater[o.key] && m.random.IntN(4) == 0, true
		}
	}
	for i := range m.batches {
		m.batches[i].IsSparse = true
	}
}

// finish works without faults, and checks that the queue gets to the end of the log.
func (m *model) finish() {
	m.config.IsOrdered = true
	for round := 0; m.queue.start() < wire.Offset(len(m.offsets)); round++ {
		if round > 10*len(m.offsets) {
			m.broken("an ordered queue goes on: it stays at %+v of %d offsets", m.queue.Progress(), len(m.offsets))
		}
		for _, step := range []func(){m.scan, m.scan, m.acquire, m.endGrant, m.acknowledge, m.acknowledge, m.bury, func() { m.now += 20 }} {
			m.take(step)
		}
	}
	if blocked, bytes := m.queue.Blocked(); blocked != 0 || bytes != 0 {
		m.broken("an empty queue keeps no keys: it has %d blocked records, and %d bytes", blocked, bytes)
	}
}

func TestOrderedModel(t *testing.T) {
	for seed := range uint64(100) {
		m := newModel(t, seed)
		m.keys, m.config.IsOrdered = 1<<m.random.IntN(6), true
		m.config.RetriesForever, m.config.SparesFirstReturn = seed%3 == 0, seed%4 > 0
		m.config.LookAhead = LookAhead{Records: 1 + m.random.Int64N(100), Bytes: 1 + m.random.Int64N(1000), Ranges: 1 + m.random.IntN(30)}
		switchMode := func() { m.config.IsOrdered = !m.config.IsOrdered || m.random.IntN(4) > 0 }
		switchIsolation := func() { m.config.ReadsCommitted = !m.config.ReadsCommitted }
		m.run([]func(){m.scan, m.scan, m.scan, m.scan}, []func(){m.compact, switchMode, switchIsolation})
		m.finish()
	}
}

// keyedQueue is an ordered queue of records in batches of ten.
type keyedQueue struct {
	*Queue
	config  *Config
	now     wire.Timestamp
	end     wire.Offset
	logFrom wire.Offset // compaction has removed the records below it
	keyOf   func(wire.Offset) uint64
	budgets map[string]*Budget
}

func newKeyedQueue(records wire.Offset, keyOf func(wire.Offset) uint64) *keyedQueue {
	c := &Config{LockDuration: 30_000, MaxDeliveries: 5, MaxLocks: 2000, MaxRanges: 5000, IsOrdered: true, LookAhead: LookAhead{Records: 10_000, Bytes: 1 << 20, Ranges: 100}}
	return &keyedQueue{Queue: New(1, c, Progress{}), config: c, now: 1, end: records, keyOf: keyOf, budgets: map[string]*Budget{}}
}

func (q *keyedQueue) fetch(member string, waiting ...string) Grant {
	q.Advance(q.now, q.config, 0)
	for s, ok := q.NextScan(q.config); ok && s.First < q.end; s, ok = q.NextScan(q.config) {
		var records []Record
		for at := max(s.First, q.logFrom); at < min(s.First+1000, q.end); at++ {
			records = append(records, Record{Offset: at, KeyHash: q.keyOf(at), HasKey: true, Bytes: 1})
		}
		q.AddKeys(s, records, min(s.First+1000, q.end))
	}
	if q.budgets[member] == nil {
		q.budgets[member] = new(Budget)
	}
	b, r := q.budgets[member], Request{Member: member, MaxRecords: 500, End: q.end, Waiting: waiting}
	if b.NoteHeld(q.now, q.Held(member)); q.config.IsOrdered {
		r.MaxRecords, r.IsBusy = min(r.MaxRecords, b.Records(q.config)), b.IsBusy()
	}
	g := q.Acquire(q.config, r, &testLog{batches: batchesOf(int(q.end)/10, 10), room: math.MaxInt})
	q.Confirm(q.now, q.config, g)
	b.NoteHeld(q.now, q.Held(member))
	return g
}

// work accepts a grant after some milliseconds.
func (q *keyedQueue) work(t *testing.T, member string, g Grant, time int64) {
	q.now += wire.Timestamp(time)
	var list []Acknowledgement
	for _, d := range g.Deliveries {
		list = append(list, Acknowledgement{d.First, d.Last, []Action{Accept}})
	}
	if refusal := q.Acknowledge(q.now, q.config, member, list); refusal.Code != wire.ErrNone {
		t.Fatal(refusal)
	}
	q.budgets[member].NoteAnswers(q.now, g.Records)
}

func TestACompactedLockBlocksOnlyItsKeyAtTheNextLeaders(t *testing.T) {
	q := newKeyedQueue(10, func(o wire.Offset) uint64 { return uint64(o % 2) })
	if g := q.fetch("a"); g.Records != 1 || g.Deliveries[0].First != 0 {
		t.Fatalf("a new member gets %+v, want the first record", g.Deliveries)
	}
	q.logFrom = 1
	for range 2 { // the first of them never reads the log
		stored := q.LockedKeys()
		q.Queue = New(q.now, q.config, q.Progress())
		q.InheritKeys(stored)
		q.Advance(q.now, q.config, 0)
	}
	var got []wire.Offset
	for g := q.fetch("b"); g.Records > 0; g = q.fetch("b") {
		got = append(got, g.Deliveries[0].First)
		q.work(t, "b", g, 1)
	}
	if want := []wire.Offset{1, 3, 5, 7, 9}; !slices.Equal(got, want) {
		t.Errorf("another member gets the offsets %v, want %v", got, want)
	}
}

func TestABlockedKeyStopsOthersOnlyAtTheLimits(t *testing.T) {
	q := newKeyedQueue(100_000, func(at wire.Offset) uint64 { return uint64(at % 10) })
	q.fetch("stuck")
	workOff := func() wire.Offset {
		for g := q.fetch("m"); g.Records > 0; g = q.fetch("m") {
			q.work(t, "m", g, 0)
		}
		return q.Progress().End
	}
	if end := workOff(); end < 1000 || end > 1010 || q.NextDue(q.config) != 1001 {
		t.Fatalf("the queue waits at %d until %d, want it to skip 100 records, and to wait for a second", end, q.NextDue(q.config))
	}
	q.now = 1001
	if _, isStalled := q.Stall(q.config); workOff() < 49_000 || !q.IsFull(q.config) || isStalled {
		t.Fatalf("after a second the queue is at %d, and stalled: %t; want it full, and no problem yet", q.Progress().End, isStalled)
	}
	q.now = 5001
	workOff()
	blocked, _ := q.Blocked()
	if stall, isStalled := q.Stall(q.config); !isStalled || stall != (Stall{0, true}) || blocked < 4999 {
		t.Errorf("the queue is stalled: %t, by %+v, with %d blocked records; want offset 0, with at least 4999", isStalled, stall, blocked)
	}
}

func TestAHotKeyFillsOnlyTheLookAhead(t *testing.T) {
	q := newKeyedQueue(100_000, func(wire.Offset) uint64 { return 1 })
	q.fetch("m")
	if blocked, _ := q.Blocked(); blocked != 9999 || len(q.Progress().Ranges) != 1 {
		t.Errorf("%d records are blocked, and the state is %+v; want 9999, and only the first record in the state", blocked, q.Progress())
	}
}

func TestOnlyAHotKeyIsAProblemOfAQueueThatMoves(t *testing.T) {
	for keys, want := range map[wire.Offset]bool{1: true, 3: false} {
		q := newKeyedQueue(100_000, func(at wire.Offset) uint64 { return uint64(at % keys) })
		for round := range 1000 {
			g := q.fetch("m")
			if stall, isStalled := q.Stall(q.config); isStalled != (want && round >= 500) || stall.IsStuck {
				t.Fatalf("with %d keys, after %d ms: stalled: %t, by %+v", keys, 10*round, isStalled, stall)
			}
			q.work(t, "m", g, 10)
		}
	}
}

func TestOrderedGrantsFollowAMembersPace(t *testing.T) {
	for name, test := range map[string]struct {
		perPoll, perRecord int64
		want               string
	}{"fast": {0, 0, "[1 100 500 399 500 500]"}, "10 ms": {0, 10, "[1 9 9 9 9 9]"}, "1 s": {0, 1000, "[1 2 2 2 2 2]"}, "in bulk": {500, 0, "[1 2 3 4 6 9]"}} {
		q := newKeyedQueue(10_000, func(at wire.Offset) uint64 { return uint64(at) })
		var sizes []int64
		for range 6 {
			g := q.fetch("m")
			q.work(t, "m", g, test.perPoll+g.Records*test.perRecord)
			sizes = append(sizes, g.Records)
		}
		if fmt.Sprint(sizes) != test.want {
			t.Errorf("%s: the grants have %v records, want %s", name, sizes, test.want)
		}
	}
}

func TestOneLongJobDoesNotEnlargeLaterGrants(t *testing.T) {
	q := newKeyedQueue(100_000, func(at wire.Offset) uint64 { return uint64(at) })
	g := q.fetch("m")
	q.work(t, "m", g, 2000)
	for range 20 {
		g = q.fetch("m")
		q.work(t, "m", g, 10*g.Records)
	}
	if g.Records != 9 {
		t.Errorf("a grant has %d records of 10 ms, want 9", g.Records)
	}
}

func TestABusyMemberLeavesRecordsToAnIdleOne(t *testing.T) {
	q := newKeyedQueue(100, func(at wire.Offset) uint64 { return uint64(at) })
	q.fetch("busy")
	if beside, alone := q.fetch("busy", "idle"), q.fetch("busy"); beside.Records != 0 || alone.Records != 1 {
		t.Errorf("a busy member gets %d records beside an idle one, and %d alone; want 0 and 1", beside.Records, alone.Records)
	}
}

func TestWaitingMembersShareABurst(t *testing.T) {
	q := newKeyedQueue(100, nil)
	q.config.IsOrdered = false
	first, second := q.fetch("a", "a", "b", "c", "d"), q.fetch("b", "b", "c", "d")
	ahead, patience := q.fetch("a", "c", "d"), q.Patience("a", q.end)
	third, last := q.fetch("c", "d"), q.fetch("d")
	if got := fmt.Sprint(first.Records, second.Records, ahead.Records, third.Records, last.Records, patience); got != "25 25 0 25 25 2" {
		t.Errorf("got %s, want 25 records for each, and none but a short wait for a member that fetches ahead", got)
	}
	for member, g := range map[string]Grant{"a": first, "b": second, "c": third, "d": last} {
		q.work(t, member, g, 250)
	}
	if q.end = 400; q.fetch("a").Records != 300 || q.Patience("a", 500) != 0 {
		t.Error("a member that is alone again gets a share, or a short wait; want all records, as on Kafka")
	}
}

func TestTheGrantsOfABulkWriterThatFetchesAheadGrow(t *testing.T) {
	q := newKeyedQueue(100_000, func(at wire.Offset) uint64 { return uint64(at) })
	present, most := q.fetch("m"), int64(0)
	for range 40 {
		next := q.fetch("m")
		q.work(t, "m", present, 100)
		present, most = next, max(most, next.Records)
	}
	if most != 500 {
		t.Errorf("the largest grant has %d records, want 500", most)
	}
}

func TestNothingIsKeptForMembersWithLongJobs(t *testing.T) {
	q := newKeyedQueue(20, nil)
	q.config.IsOrdered = false
	members := []string{"a", "b", "c", "bulk"}
	var g Grant
	for _, member := range members {
		g = q.fetch(member, members...)
	}
	q.work(t, "bulk", g, 100)
	if q.now, q.end = 2000, 400; q.fetch("bulk").Records != 380 {
		t.Error("a member gets a share, although the others have been at work for long; want all records")
	}
}
