package txn

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The explorer visits every state that two producers, one coordinator and two partitions can reach
// within some bounds. Both producers have the same transactional id, so the second one fences the
// first. The decisions are the real ones of this package. The partitions are a model with the rules
// of package storage, and the second one stands for committed offsets.
//
// Messages arrive in any order. Responses get lost, and requests are then repeated. An append of
// the coordinator may fail although the log has the record. Another broker may become the
// coordinator, while markers of the former one are still on their way.

const (
	producers    = 2
	transactions = 2 // of each producer
	noWrite      = -1
)

// outcome is what has become of a transaction's record in one partition.
type outcome byte

const (
	absent outcome = iota
	open
	visible // to consumers of committed records
	dropped
)

// toyPartition is a model of what package storage knows of a producer id. Both clients have the
// same id.
type toyPartition struct {
	epoch            wire.ProducerEpoch
	coordinatorEpoch int32
	records          [producers * transactions]outcome // by transaction
}

func (p *toyPartition) hasOpen() bool { return slices.Contains(p.records[:], open) }

// toyClient is one producer.
type toyClient struct {
	started, fenced    bool
	id                 wire.ProducerID
	epoch              wire.ProducerEpoch
	transaction        int  // the present one, from 0 on
	written            int  // bits of the partitions to which it has written
	confirmedPartition int8 // the partition that will append the next record, since the coordinator has confirmed it; noWrite: none
	guardIsInvalid     bool // since that confirmation, the partition has got the transaction's marker: the storage.VerificationGuard is invalid
	isEnding           bool // the client has sent EndTxn, and has no response yet
	commits            bool // the EndTxn request is a commit
}

// lateMarker is a marker on its way to a partition.
type lateMarker struct {
	*Markers
	to               int
	coordinatorEpoch int32
	isStale          bool // the coordinator ignores the response
}

type exploredState struct {
	coordinator      *Transaction // what the coordinator knows
	logged           *Transaction // what the log has
	coordinatorEpoch int32
	partitions       [2]toyPartition
	clients          [producers]toyClient
	markers          []lateMarker
	// acknowledged has the outcome that each transaction's client knows; absent: none.
	acknowledged                    [producers * transactions]outcome
	lost, failed, changes, timeouts int // how often each has happened; see the type bounds
	// fault says which rule the state breaks; "": none.
	fault string
}

// mistakes are kinds of wrong behaviour that a test adds to the model on purpose. With each of
// them, the explorer must find a broken rule.
type mistakes struct {
	ignoresCoordinatorEpoch bool // partitions accept markers of a former coordinator
	offsetsVisibleAtOnce    bool // committed offsets count before the transaction ends
	respondsBeforeCommit    bool // EndTxn is answered before its record is in the log
	completesEarly          bool // a transaction is complete when the first partition has its marker
}

// bounds say what may happen in a run of the explorer. The numbers limit how often a response is
// lost, a record fails, the coordinator changes, and a transaction times out.
type bounds struct {
	lost, failed, changes, timeouts int
	// keepsEpoch means that the end of a transaction does not raise the epoch, as with a
	// transaction.version below 2.
	keepsEpoch bool
}

type txnExplorer struct {
	bounds
	mistakes
	config Config
	seen   map[stateHash]parent
}

// parent says how a state was reached first: from which state, and by which step.
type parent struct {
	from stateHash
	step string
}

var exploredPartitions = []wire.TopicPartition{{Topic: "t", Partition: 0}, {Topic: "t", Partition: 1}}

// stateHash identifies a state.
type stateHash [16]byte

// hash returns the hash of the state. It does not depend on times, except that it shows whether a
// marker belongs to the present transaction or to an earlier one.
func (s *exploredState) hash() (h stateHash) {
	b := make([]byte, 0, 256)
	add := func(numbers ...int64) {
		for _, n := range numbers {
			b = binary.AppendVarint(b, n)
		}
	}
	flag := func(is bool) {
		if is {
			b = append(b, 1)
		} else {
			b = append(b, 0)
		}
	}
	describe := func(t *Transaction) {
		if t == nil {
			add(-1)
			return
		}
		add(int64(t.State), int64(t.ProducerID), int64(t.PreviousProducerID), int64(t.NextProducerID), int64(t.Epoch), int64(t.LastEpoch), int64(len(t.Partitions)))
		for _, p := range t.Partitions {
			add(int64(p.Partition))
		}
	}
	describe(s.coordinator)
	describe(s.logged)
	add(int64(s.coordinatorEpoch), int64(s.lost), int64(s.failed), int64(s.changes), int64(s.timeouts))
	for i := range s.partitions {
		p := &s.partitions[i]
		add(int64(p.epoch), int64(p.coordinatorEpoch))
		for _, r := range p.records {
			b = append(b, byte(r))
		}
	}
	for _, a := range s.acknowledged {
		b = append(b, byte(a))
	}
	for i := range s.clients {
		c := &s.clients[i]
		add(int64(c.id), int64(c.epoch), int64(c.transaction), int64(c.written), int64(c.confirmedPartition))
		for _, is := range []bool{c.started, c.fenced, c.guardIsInvalid, c.isEnding, c.commits} {
			flag(is)
		}
	}
	markers := make([]string, len(s.markers))
	end := len(b)
	for i, m := range s.markers {
		b = b[:end]
		add(int64(m.to), int64(m.Epoch), int64(m.coordinatorEpoch))
		flag(m.Commit)
		flag(m.isStale)
		flag(s.coordinator != nil && m.preparedAt == s.coordinator.UpdatedAt)
		markers[i] = string(b[end:])
	}
	b = b[:end]
	slices.Sort(markers)
	for _, m := range markers {
		b = append(b, m...)
	}
	sum := sha256.Sum256(b)
	copy(h[:], sum[:])
	return h
}

func (s *exploredState) clone() *exploredState {
	n := *s
	n.markers = slices.Clone(s.markers)
	return &n
}

func (s *exploredState) recordFault(format string, args ...any) {
	if s.fault == "" {
		s.fault = fmt.Sprintf(format, args...)
	}
}

// carryOut carries out a decision, as each driver of this package must do (see doc.go). It returns
// false if the client gets no valid response, because the record could not be written.
func (e *txnExplorer) carryOut(s *exploredState, d Decision, fails bool) bool {
	if d.Next != nil {
		s.coordinator = d.Next
	}
	if d.Record == nil {
		return true
	}
	if fails { // the log has the record, and the coordinator does not know it
		s.failed++
		s.logged = s.coordinator
		e.load(s)
		return false
	}
	s.logged = s.coordinator
	e.send(s, d.Markers)
	return true
}

func (e *txnExplorer) send(s *exploredState, m *Markers) {
	if m == nil {
		return
	}
	for i, p := range exploredPartitions {
		if slices.Contains(m.Partitions, p) {
			s.markers = append(s.markers, lateMarker{Markers: m, to: i, coordinatorEpoch: s.coordinatorEpoch})
		}
	}
	if len(m.Partitions) == 0 {
		e.carryOut(s, MarkersWritten(s.coordinator, m, nil, 0), false)
	}
}

// load makes the coordinator load its state from the log, and request missing markers again.
func (e *txnExplorer) load(s *exploredState) {
	for i := range s.markers {
		s.markers[i].isStale = true
	}
	if s.logged == nil {
		s.coordinator = nil
		return
	}
	t, err := FromRecord(s.logged.Record())
	if err != nil {
		panic(err)
	}
	s.coordinator = t
	e.send(s, t.Markers())
}

// newCall returns what the coordinator knows of a request besides its content.
func (e *txnExplorer) newCall() Call {
	id := wire.ProducerID(100)
	if e.keepsEpoch {
		return Call{Version: 3, NewProducerID: &id}
	}
	return Call{Version: 5, NewProducerID: &id}
}

// successors calls next with each state that can follow s, and the step to it.
func (e *txnExplorer) successors(s *exploredState, next func(step string, n *exploredState)) {
	for i := range s.clients {
		e.clientSteps(s, i, next)
	}
	for i, m := range s.markers {
		n := s.clone()
		n.markers = slices.Delete(n.markers, i, i+1)
		e.deliver(n, m)
		next(fmt.Sprintf("partition %d gets a marker", m.to), n)
		if s.lost < e.lost && !m.isStale { // the first one may still arrive, but its response is lost
			n := s.clone()
			n.lost++
			n.markers[i].isStale = true
			n.markers = append(n.markers, m)
			next(fmt.Sprintf("the coordinator sends the marker for partition %d again", m.to), n)
		}
	}
	if s.changes < e.changes && s.logged != nil {
		n := s.clone()
		n.changes++
		n.coordinatorEpoch++
		e.load(n)
		next("another broker becomes the coordinator", n)
	}
	if s.timeouts < e.timeouts && s.coordinator != nil && s.coordinator.State == Ongoing {
		n := s.clone()
		n.timeouts++
		e.carryOut(n, abort(e.config, n.coordinator, e.newCall()), false)
		next("the transaction times out", n)
	}
}

// deliver gives a marker to a partition, with the rules of package storage.
func (e *txnExplorer) deliver(s *exploredState, m lateMarker) {
	p := &s.partitions[m.to]
	isOld := m.Epoch < p.epoch || m.Epoch == p.epoch && p.hasOpen() && m.Epoch != math.MaxInt16
	if e.keepsEpoch {
		isOld = m.Epoch < p.epoch
	}
	switch {
	case isOld: // the partition refuses the marker, and the coordinator counts it as written
	case m.coordinatorEpoch < p.coordinatorEpoch && !e.ignoresCoordinatorEpoch:
		return // the sender does not coordinate the transaction any more
	default:
		for i, r := range p.records {
			if r == open {
				p.records[i] = dropped
				if m.Commit {
					p.records[i] = visible
				}
			}
		}
		p.epoch, p.coordinatorEpoch = m.Epoch, max(m.coordinatorEpoch, p.coordinatorEpoch)
		for i := range s.clients {
			if c := &s.clients[i]; c.confirmedPartition == int8(m.to) && (m.Epoch > c.epoch || e.keepsEpoch) {
				c.guardIsInvalid = true
			}
		}
	}
	if m.isStale || s.coordinator == nil {
		return
	}
	written := []wire.TopicPartition{exploredPartitions[m.to]}
	if e.completesEarly {
		written = exploredPartitions
	}
	e.carryOut(s, MarkersWritten(s.coordinator, m.Markers, written, 0), false)
}

// clientSteps calls next with each state that follows from a step of the client i, and with that
// step.
func (e *txnExplorer) clientSteps(s *exploredState, i int, next func(step string, n *exploredState)) {
	c := &s.clients[i]
	name := string(rune('A' + i))
	switch {
	case c.fenced || c.transaction == transactions:
		return
	case !c.started:
		if i > 0 && !s.clients[0].started {
			return // the producers are alike, so it is enough that the first one always starts first
		}
		n := s.clone()
		d, a := InitProducerID(e.config, n.coordinator, &message.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMs: 1000, ProducerID: wire.NoProducerID, ProducerEpoch: noEpoch}, e.newCall())
		if e.carryOut(n, d, false) && a.ErrorCode == wire.ErrNone {
			c := &n.clients[i]
			c.started, c.id, c.epoch, c.confirmedPartition = true, a.ProducerID, a.ProducerEpoch, noWrite
		}
		next(name+" sends InitProducerId", n)
		return
	case c.isEnding:
		e.endSteps(s, i, name, next)
		return
	case c.confirmedPartition != noWrite:
		n := s.clone()
		e.append(n, i)
		next(fmt.Sprintf("partition %d appends a record of %s", c.confirmedPartition, name), n)
		return
	}
	for p := range exploredPartitions {
		if c.written&(1<<p) != 0 {
			continue
		}
		n := s.clone()
		d, a := AddPartitions(e.config, n.coordinator, &message.AddPartitionsToTxnRequestTransaction{
			TransactionalID: "x", ProducerID: c.id, ProducerEpoch: c.epoch, Topics: []message.AddPartitionsToTxnRequestTopic{{Name: "t", Partitions: []wire.Partition{wire.Partition(p)}}},
		}, e.newCall())
		e.carryOut(n, d, false)
		switch code := a.TopicResults[0].ResultsByPartition[0].PartitionErrorCode; code {
		case wire.ErrNone:
			n.clients[i].confirmedPartition, n.clients[i].guardIsInvalid = int8(p), false
		case wire.ErrConcurrentTransactions:
			continue
		default:
			n.clients[i].fenced = true
		}
		next(fmt.Sprintf("partition %d asks about %s", p, name), n)
	}
	if c.written != 0 {
		for _, commits := range []bool{true, false} {
			n := s.clone()
			n.clients[i].isEnding, n.clients[i].commits = true, commits
			next(fmt.Sprintf("%s decides to commit: %v", name, commits), n)
		}
	}
}

// append appends a record of the client i to the partition that the coordinator has confirmed.
func (e *txnExplorer) append(s *exploredState, i int) {
	c := &s.clients[i]
	p := &s.partitions[c.confirmedPartition]
	record := i*transactions + c.transaction
	if c.epoch < p.epoch || c.guardIsInvalid && !p.hasOpen() {
		c.fenced, c.confirmedPartition = true, noWrite
		return
	}
	p.epoch = c.epoch
	p.records[record] = open
	if e.offsetsVisibleAtOnce && c.confirmedPartition == 1 {
		p.records[record] = visible
	}
	c.written |= 1 << c.confirmedPartition
	c.confirmedPartition = noWrite
}

// endSteps sends EndTxn. The response arrives, or gets lost, or the coordinator's record fails.
func (e *txnExplorer) endSteps(s *exploredState, i int, name string, next func(step string, n *exploredState)) {
	for _, trouble := range []string{"", "the response is lost", "the record fails"} {
		if trouble == "the response is lost" && s.lost >= e.lost || trouble == "the record fails" && s.failed >= e.failed {
			continue
		}
		n := s.clone()
		c := &n.clients[i]
		d, a := EndTxn(n.coordinator, &message.EndTxnRequest{TransactionalID: "x", ProducerID: c.id, ProducerEpoch: c.epoch, Committed: c.commits}, e.newCall())
		if e.keepsEpoch {
			a.ProducerID, a.ProducerEpoch = c.id, c.epoch
		}
		fails := trouble == "the record fails"
		if fails && d.Record == nil {
			continue
		}
		if fails && e.respondsBeforeCommit { // the log has lost the record
			n.failed++
			e.load(n)
		} else if !e.carryOut(n, d, fails) {
			next(name+" sends EndTxn, and "+trouble, n)
			continue
		}
		if trouble == "the response is lost" {
			n.lost++
			next(name+" sends EndTxn, and "+trouble, n)
			continue
		}
		switch a.ErrorCode {
		case wire.ErrNone:
			outcome := dropped
			if c.commits {
				outcome = visible
			}
			n.acknowledged[i*transactions+c.transaction] = outcome
			*c = toyClient{started: true, id: a.ProducerID, epoch: a.ProducerEpoch, transaction: c.transaction + 1, confirmedPartition: noWrite}
		case wire.ErrConcurrentTransactions:
			continue
		default:
			c.fenced = true
		}
		next(name+" sends EndTxn", n)
	}
}

// check reports broken rules. The parameter isLast is true if no state can follow s.
func (s *exploredState) check(isLast bool) {
	for i := range s.acknowledged {
		a, b := s.partitions[0].records[i], s.partitions[1].records[i]
		for _, pair := range [][2]outcome{{a, b}, {b, a}, {a, s.acknowledged[i]}, {b, s.acknowledged[i]}} {
			if pair[0] == visible && pair[1] == dropped || pair[0] == dropped && pair[1] == visible {
				s.recordFault("transaction %d of %c is visible in one place, and aborted in another", i%transactions, 'A'+i/transactions)
			}
		}
		client := &s.clients[i/transactions]
		isEnded := s.acknowledged[i] != absent || client.isEnding || client.fenced || client.transaction > i%transactions
		if (a == visible || b == visible) && !isEnded {
			s.recordFault("transaction %d of %c is visible before its producer has committed it", i%transactions, 'A'+i/transactions)
		}
		if isLast && s.acknowledged[i] != absent && (a == open || b == open) {
			s.recordFault("the producer knows the outcome of transaction %d of %c, but a partition never gets the marker", i%transactions, 'A'+i/transactions)
		}
	}
}

// run visits all states. It returns their number, and the first fault with the steps to it.
func (e *txnExplorer) run() (states int, fault string) {
	first := &exploredState{}
	for i := range first.clients {
		first.clients[i].confirmedPartition = noWrite
	}
	e.seen = map[stateHash]parent{first.hash(): {}}
	frontier := []*exploredState{first}
	for len(frontier) > 0 {
		var later []*exploredState
		for _, s := range frontier {
			from, hasNext := s.hash(), false
			e.successors(s, func(step string, n *exploredState) {
				hasNext = true
				key := n.hash()
				if _, ok := e.seen[key]; ok {
					return
				}
				e.seen[key] = parent{from, step}
				n.check(false)
				if n.fault != "" && fault == "" {
					fault = n.fault + e.trace(key)
				}
				later = append(later, n)
			})
			if !hasNext {
				if s.check(true); s.fault != "" && fault == "" {
					fault = s.fault + e.trace(from)
				}
			}
			if fault != "" {
				return len(e.seen), fault
			}
		}
		frontier = later
	}
	return len(e.seen), ""
}

// trace returns the steps that lead to a state.
func (e *txnExplorer) trace(h stateHash) string {
	var steps []string
	for p := e.seen[h]; p.step != ""; p = e.seen[p.from] {
		steps = append(steps, p.step)
	}
	slices.Reverse(steps)
	return ", after these steps:\n" + strings.Join(steps, "\n")
}

// Within the bounds, no transaction is visible in one partition and aborted in the other. No
// transaction is visible if its producer has aborted it, or aborted if its producer has committed
// it. If isSound is false, the explorer must find a state that breaks one of these rules. The wide
// run visits four million states. It is made only if the variable KRAFTGO_EXPLORE is "full".
func TestExplore(t *testing.T) {
	for _, c := range []struct {
		name string
		bounds
		mistakes
		isSound, isWide bool
	}{
		{name: "lost responses and a new coordinator", bounds: bounds{lost: 1, changes: 1}, isSound: true, isWide: true},
		{name: "failed records and a timeout", bounds: bounds{failed: 1, timeouts: 1}, isSound: true},
		{name: "old clients and a new coordinator", bounds: bounds{changes: 1, keepsEpoch: true}, isSound: true},
		{name: "a marker without the coordinator's epoch", bounds: bounds{changes: 1, keepsEpoch: true}, mistakes: mistakes{ignoresCoordinatorEpoch: true}},
		// This needs no mistake: with a transaction.version below 2, a marker that arrives late can
		// end the next transaction (KIP-890).
		{name: "an epoch that is not raised", bounds: bounds{lost: 1, keepsEpoch: true}},
		{name: "an offset that is visible before its commit", mistakes: mistakes{offsetsVisibleAtOnce: true}},
		{name: "a response before the record is committed", bounds: bounds{failed: 1}, mistakes: mistakes{respondsBeforeCommit: true}},
		{name: "a transaction that is complete too early", mistakes: mistakes{completesEarly: true}},
	} {
		if c.isWide && os.Getenv("KRAFTGO_EXPLORE") != "full" || c.isSound && testing.Short() {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			e := &txnExplorer{bounds: c.bounds, mistakes: c.mistakes, config: testConfig}
			states, fault := e.run()
			t.Logf("%d states; %s", states, fault)
			if c.isSound && fault != "" {
				t.Errorf("broken: %s", fault)
			}
			if !c.isSound && fault == "" {
				t.Error("the explorer found no broken rule, want one")
			}
		})
	}
}
