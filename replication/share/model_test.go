package share

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

// testLog implements [Log] for one fetch.
type testLog struct {
	batches []Batch
	room    int // for how many batches
	current Batch
	sent    []Batch
	offsets []offsetModel
}

func (l *testLog) Offsets() (present []wire.Offset, _ bool) {
	for at := l.current.First; at <= l.current.Last; at++ {
		if o := l.offsets[at]; o.isRecord && !o.isRemoved {
			present = append(present, at)
		}
	}
	return present, true
}

func (l *testLog) Batch(from wire.Offset) (Batch, bool) {
	for _, l.current = range l.batches {
		if l.current.Last >= from {
			return l.current, true
		}
	}
	return Batch{}, false
}

func (l *testLog) Send(bool) bool {
	if n := len(l.sent); n > 0 && l.sent[n-1] == l.current {
		return true
	} else if n == l.room {
		return false
	}
	l.sent = append(l.sent, l.current)
	return true
}

// offsetModel is what must become of one offset.
type offsetModel struct {
	isRecord           bool   // else it is a hole, a marker or aborted
	key                uint64 // 0: none
	isRemoved          bool   // by compaction, after the model has begun to follow it
	isFinished, isGone bool
	wasSpared          bool
	state              State
	deliveries         int16
	member             string
	due                wire.Timestamp
}

// model runs a queue beside a plain list of offsets.
type model struct {
	*testing.T
	seed       uint64
	random     *rand.Rand
	config     Config
	queue      *Queue
	now        wire.Timestamp
	start      wire.Offset // of the log
	batches    []Batch
	offsets    []offsetModel
	grants     []Grant // not confirmed yet
	dead       int64
	lost       int64 // only records
	dropped    int64 // dead without a letter, and not reported yet
	comparedAt wire.Timestamp
	keys       uint64
	scanned    func() // ends the scan that is under way; nil: none is
}

func (m *model) broken(format string, args ...any) {
	m.Helper()
	m.Fatalf("seed %d: broken: %s", m.seed, fmt.Sprintf(format, args...))
}

func (m *model) produce() {
	for range m.random.IntN(3) * m.random.IntN(2) { // compaction has left a hole
		m.offsets = append(m.offsets, offsetModel{})
	}
	b := Batch{First: wire.Offset(len(m.offsets)), IsSkipped: m.random.IntN(6) == 0, IsSparse: m.random.IntN(4) == 0}
	for range 1 + m.random.IntN(1<<m.random.IntN(6)) {
		isHole := b.IsSkipped || b.IsSparse && m.random.IntN(2) == 0
		m.offsets = append(m.offsets, offsetModel{isRecord: !isHole, key: m.random.Uint64N(1 + m.keys)})
	}
	b.Last = wire.Offset(len(m.offsets) - 1)
	m.batches = append(m.batches, b)
}

func (m *model) kill(o *offsetModel, cause State) {
	if m.dead++; !m.config.HasDeadLetters {
		m.dropped++
	}
	o.state, o.due, o.isFinished = cause, 0, !m.config.HasDeadLetters
}

func (m *model) fail(o *offsetModel) {
	if o.deliveries >= m.config.MaxDeliveries && !m.config.RetriesForever {
		m.kill(o, Exhausted)
		return
	}
	delay := m.config.RetryDelay
	for i := int16(1); i < o.deliveries && delay < m.config.MaxRetryDelay; i++ {
		delay = min(2*delay, m.config.MaxRetryDelay)
	}
	o.state, o.due = Available, m.now+wire.Timestamp(delay)
}

func (m *model) takeBack(o *offsetModel) {
	if m.config.SparesFirstReturn && !o.wasSpared {
		o.state, o.due, o.deliveries, o.wasSpared = Available, 0, o.deliveries-1, true
	} else {
		m.fail(o)
	}
}

// each calls f for the records that are not finished.
func (m *model) each(f func(at wire.Offset, o *offsetModel)) {
	for i := range m.offsets {
		if o := &m.offsets[i]; o.isRecord && !o.isFinished {
			f(wire.Offset(i), o)
		}
	}
}

func (m *model) advance() {
	m.queue.Advance(m.now, &m.config, m.start)
	m.each(func(at wire.Offset, o *offsetModel) {
		if isOver := o.state == Acquired && o.due <= m.now; isOver && o.member == "" {
			m.takeBack(o)
		} else if isOver {
			m.fail(o)
		}
		if at < m.start && o.state != Acquired && !o.isGone && !o.isFinished {
			m.lost++
			o.isGone, o.isFinished = true, o.state == Available
		}
	})
}

func (m *model) member() string { return fmt.Sprint("m", m.random.IntN(3)) }

func (m *model) acquire() {
	r := Request{Member: m.member(), MaxRecords: 1 + m.random.Int64N(30), IsExact: m.random.IntN(2) == 0, BatchSize: m.random.Int64N(20)}
	if r.End = wire.Offset(len(m.offsets)); m.random.IntN(4) == 0 {
		r.Waiting = []string{m.member()}
	}
	log, first, inFlight, mayWait := &testLog{batches: m.batches, offsets: m.offsets, room: 1 + m.random.IntN(6)}, wire.Offset(-1), int64(0), false
	m.each(func(at wire.Offset, o *offsetModel) {
		if o.state == Acquired && o.member != "" {
			inFlight, mayWait = inFlight+1, mayWait || o.member == r.Member && r.Waiting != nil
		} else if first < 0 && !o.isRemoved && o.state == Available && o.due <= m.now {
			first = at
		}
	})
	isFull := m.queue.IsFull(&m.config)
	g := m.queue.Acquire(&m.config, r, log)
	m.each(func(at wire.Offset, o *offsetModel) { // a removed record may be finished without a delivery
		o.isFinished = o.isRemoved && o.state == Available && m.queue.isFinished(at)
	})
	switch {
	case g.Records > 0 && inFlight >= m.config.MaxLocks || inFlight+g.Records > 2*m.config.MaxLocks || r.IsExact && g.Records > r.MaxRecords:
		m.broken("the limits hold: %+v gets %d records beside %d", r, g.Records, inFlight)
	case m.config.IsOrdered:
	case g.Records == 0 && first >= 0 && inFlight < m.config.MaxLocks && !isFull && !mayWait, g.Records > 0 && g.Deliveries[0].First != first:
		m.broken("the first record that is due is delivered: it is %d, and %+v are", first, g.Deliveries)
	}
	for _, d := range g.Deliveries {
		for at := d.First; at <= d.Last; at++ {
			o := &m.offsets[at]
			if b, _ := (&testLog{batches: log.sent}).Batch(at); at < b.First || at > b.Last {
				m.broken("a delivered record is in the response: %d is not in %v", at, log.sent)
			}
			if !o.isRecord || o.isRemoved || o.isFinished || o.state != Available || o.due > m.now || d.Count != o.deliveries+1 {
				m.broken("only records that are due are delivered: %d with count %d at %d, which is %+v", at, d.Count, m.now, *o)
			}
			m.checkOrder(at)
			o.state, o.deliveries, o.member, o.due = Acquired, d.Count, r.Member, Never
		}
	}
	m.grants = append(m.grants, g)
}

func (m *model) endGrant() {
	if len(m.grants) == 0 {
		return
	}
	g, isSent := m.grants[0], m.random.IntN(8) > 0
	if m.grants = m.grants[1:]; isSent {
		m.queue.Confirm(m.now, &m.config, g)
	} else {
		m.queue.Undo(g)
	}
	for _, d := range g.Deliveries {
		for at := d.First; at <= d.Last; at++ {
			o := &m.offsets[at]
			if o.due = m.now + wire.Timestamp(m.config.LockDuration) + 1; !isSent {
				o.state, o.deliveries, o.due = Available, o.deliveries-1, 0
			}
		}
	}
}

func (o *offsetModel) isHeldBy(member string) bool {
	return o.isRecord && !o.isFinished && o.state == Acquired && o.member == member && o.due != Never
}

// acknowledge answers some of the records of a member, and sometimes one that it does not hold.
func (m *model) acknowledge() {
	member, isWrong, start := m.member(), false, m.queue.start()
	var list []Acknowledgement
	for i := range m.offsets {
		at, isHeld := wire.Offset(i), m.offsets[i].isHeldBy(member)
		if isHeld && m.random.IntN(5) == 0 || !isHeld && m.random.IntN(5*len(m.offsets)) > 0 {
			continue
		}
		isWrong = isWrong || !isHeld && at >= start
		action := []Action{Accept, Accept, Accept, Release, Release, Reject, Renew, Gap}[m.random.IntN(8)]
		if n := len(list); n > 0 && list[n-1].LastOffset == at-1 && m.random.IntN(4) > 0 {
			list[n-1].LastOffset, list[n-1].AcknowledgeTypes = at, append(list[n-1].AcknowledgeTypes, action)
		} else {
			list = append(list, Acknowledgement{at, at, []Action{action}})
		}
	}
	isValid := AreValid(list, true)
	if m.random.IntN(4) == 0 {
		MarkReturns(list)
	}
	if refusal := m.queue.Acknowledge(m.now, &m.config, member, list); !isValid || (refusal.Code != wire.ErrNone) != isWrong {
		m.broken("only the holder can acknowledge: %v gets %+v", list, refusal)
	}
	for i := 0; i < len(list) && !isWrong; i++ {
		for k, action := range list[i].AcknowledgeTypes {
			switch o := &m.offsets[int(list[i].FirstOffset)+k]; {
			case !o.isHeldBy(member):
			case action == Release:
				m.fail(o)
			case action == Return:
				m.takeBack(o)
			case action == Reject:
				m.kill(o, Rejected)
			case action == Renew:
				o.due = m.now + wire.Timestamp(m.config.LockDuration) + 1
			default:
				o.isFinished = true
			}
		}
	}
}

func (m *model) release() {
	member := m.member()
	m.queue.Release(m.now, &m.config, member)
	m.each(func(_ wire.Offset, o *offsetModel) {
		if o.isHeldBy(member) {
			m.takeBack(o)
		}
	})
}

// intervene skips or retries a record in any state, as an operator may.
func (m *model) intervene() {
	at := m.random.IntN(len(m.offsets) + 1)
	if at == len(m.offsets) || !m.offsets[at].isRecord || m.offsets[at].isRemoved || m.keys == 0 && wire.Offset(at) >= m.queue.end {
		return
	}
	o := &m.offsets[at]
	isWaiting := !o.isFinished && o.state == Available
	if got := m.queue.Standing(wire.Offset(at)); (!got.IsFinished && !got.IsHeld) != isWaiting || got.IsHeld && got.Holder != o.member {
		m.broken("an operator sees the state: %d is %+v, and is shown as %+v", at, *o, got)
	}
	if m.random.IntN(2) == 0 {
		if m.queue.Skip(&m.config, wire.Offset(at)); isWaiting {
			m.kill(o, Rejected)
		}
	} else if m.queue.Retry(wire.Offset(at)); isWaiting {
		o.due = 0
	}
}

func (m *model) bury() {
	dead, below := m.queue.DeadRecords(1+m.random.Int64N(20)), wire.Offset(m.random.IntN(2*len(m.offsets)+1))
	m.queue.Bury(dead, below)
	for _, r := range dead {
		for at := r.First; at <= r.Last && at < below; at++ {
			if m.offsets[at].isFinished = true; !m.offsets[at].state.IsDead() {
				m.broken("only dead records get a letter: %d is %+v", at, m.offsets[at])
			}
		}
	}
}

func (m *model) changeLeader() {
	m.compare() // the next leader does not report this one's losses
	p := m.queue.Progress()
	var err error
	if p.Ranges, err = DecodeRanges(AppendRanges(nil, p.Ranges), p.End); err != nil {
		m.Fatal(err)
	}
	lockedKeys := m.queue.LockedKeys()
	m.queue, m.grants, m.scanned = New(m.now, &m.config, p), nil, nil
	if p.End%3 > 0 { // they are not always stored
		m.queue.InheritKeys(lockedKeys)
	}
	m.each(func(_ wire.Offset, o *offsetModel) {
		if o.state != Acquired {
			return
		}
		if !m.config.RetriesForever && (!m.config.SparesFirstReturn || o.wasSpared) {
			o.deliveries = min(o.deliveries, m.config.MaxDeliveries-1)
		}
		o.member, o.due = "", m.now+wire.Timestamp(m.config.LockDuration)+1
		if !m.config.IsOrdered {
			o.state, o.due = Available, 0
		}
	})
}

// compare checks what would be stored.
func (m *model) compare() {
	p := m.queue.Progress()
	if limit := m.config.MaxRanges + 4*int(m.config.MaxLocks); len(p.Ranges) > limit {
		m.broken("the state is bounded: %d ranges, want at most %d", len(p.Ranges), limit)
	}
	if losses := m.queue.TakeLosses(); losses.WithoutLetter != m.dropped || losses != (Losses{}) && p.LossAt < m.comparedAt {
		m.broken("each loss is reported: got %+v at %d, want %d without a letter since %d", losses, p.LossAt, m.dropped, m.comparedAt)
	}
	m.dropped, m.comparedAt = 0, m.now
	stored := map[wire.Offset]Range{}
	for _, r := range p.Ranges {
		for at := r.First; at <= r.Last; at++ {
			if m.offsets[at].isRecord || r.State != Available || m.keys == 0 { // an ordered queue may have skipped it
				stored[at] = r
			}
		}
	}
	m.each(func(at wire.Offset, o *offsetModel) {
		r, ok := stored[at]
		if delete(stored, at); !ok && at < p.End || r.State != o.state || r.Deliveries != o.deliveries || o.state == Available && max(r.Due, m.now) != max(o.due, m.now) {
			m.broken("every record is accepted, dead or still due: %d is %+v, and is stored as %+v", at, *o, r)
		}
	})
	if len(stored) > 0 || p.Dead != m.dead || p.Lost < m.lost || p.Lost > int64(m.start) {
		m.broken("no finished record is stored: %v are; %d dead and %d lost, want %d and at least %d", stored, p.Dead, p.Lost, m.dead, m.lost)
	}
}

func newModel(t *testing.T, seed uint64) *model {
	random := rand.New(rand.NewPCG(seed, 0))
	m := &model{T: t, seed: seed, random: random, now: 1000, config: Config{
		LockDuration: 100, MaxDeliveries: int16(2 + random.IntN(5)), MaxLocks: 3 + random.Int64N(40), MaxRanges: 2 + random.IntN(60), MayRenew: true,
		HasDeadLetters: random.IntN(3) > 0, RetryDelay: 20 * random.Int64N(3), MaxRetryDelay: 150 * random.Int64N(2),
	}}
	m.queue = New(m.now, &m.config, Progress{})
	return m
}

// run takes random steps: those of all queues, and some more.
func (m *model) run(more, moreRare []func()) {
	steps := append(more, m.produce, m.produce, m.acquire, m.acquire, m.acquire, m.endGrant, m.endGrant, m.endGrant, m.endGrant, m.acknowledge, m.acknowledge, m.acknowledge, m.bury)
	rare := append(moreRare, m.intervene, m.intervene, m.release, m.changeLeader, func() { m.now += 100 }, func() { m.start += wire.Offset(m.random.IntN(len(m.offsets)-int(m.start)+1) / 2) })
	for range 400 {
		list := steps
		if m.random.IntN(10) == 0 {
			list = rare
		}
		m.take(list[m.random.IntN(len(list))])
	}
}

func (m *model) take(step func()) {
	m.now += wire.Timestamp(m.random.IntN(5))
	m.advance()
	queue, before, version := m.queue, m.queue.Progress(), m.queue.Version()
	before.Ranges = slices.Clone(before.Ranges)
	step()
	if p := queue.Progress(); queue == m.queue && version == queue.Version() && (p.End != before.End || p.Dead != before.Dead || p.Lost != before.Lost || !slices.Equal(p.Ranges, before.Ranges)) {
		m.broken("each change is stored: %v has become %v in the same version", before, p)
	}
	m.advance()
	m.compare()
}

func TestModel(t *testing.T) {
	for seed := range uint64(300) {
		newModel(t, seed).run(nil, nil)
	}
}
