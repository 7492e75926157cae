package txn

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// world has a coordinator, the partitions of the topic "t", and producers with the same
// transactional id. Answers get lost, appends fail, and coordinators change.
type world struct {
	*rapid.T
	*driver
	partitions     []partition
	producers      []*producer
	pendingMarkers []marker          // were requested by the present coordinator, and not reported as written; they may be written already
	reported       []marker          // the present coordinator may get the report once more
	sent           []message.Request // that may arrive once more, much later
	lastTag        int               // the tag of the newest transaction; tags are numbers that this test gives to transactions
	outcomes       map[int]State     // CompleteCommit or CompleteAbort, by the tag of the transaction
	isLost         bool              // the answer to the last request is lost
}

// partition has the records that producers have written. All its fields are by producer id.
type partition struct {
	epochs map[wire.ProducerID]wire.ProducerEpoch
	open   map[wire.ProducerID]int // the tag of the transaction whose records have no marker yet
}

// marker is one partition of a request for markers.
type marker struct {
	*Markers
	partition wire.Partition
}

// producer is a client. It knows only what the answers say.
type producer struct {
	id       wire.ProducerID
	epoch    wire.ProducerEpoch
	old      bool  // it sends EndTxn version 4, and AddPartitionsToTxn version 3
	isUsable bool  // it has an id, and no fatal error
	tag      int   // the present transaction; 0: none
	ending   State // CompleteCommit or CompleteAbort: it has sent EndTxn, and waits for the answer; Empty: it has not
}

func newWorld(t *rapid.T) *world {
	w := &world{T: t, driver: newDriver("x", rapid.SampledFrom([]int16{1, 2, 2}).Draw(t, "transaction.version")), outcomes: map[int]State{}}
	w.appendToLog, w.onMarkers = w.appendRecord, w.requestMarkers
	for range 3 {
		w.partitions = append(w.partitions, partition{map[wire.ProducerID]wire.ProducerEpoch{}, map[wire.ProducerID]int{}})
	}
	for range 2 {
		w.producers = append(w.producers, &producer{old: w.c.Version < 2 || rapid.Bool().Draw(t, "old client")})
	}
	epoch := rapid.SampledFrom([]wire.ProducerEpoch{0, maxUsableEpoch - 3, maxUsableEpoch}).Draw(t, "epoch")
	first := &record.TransactionLogValue{ProducerID: 1, PreviousProducerID: 1, NextProducerID: -1, NextProducerEpoch: -1, ProducerEpoch: epoch, TransactionTimeoutMs: 1000, TransactionStartTimestampMs: -1, TransactionLastUpdateTimestampMs: int64(w.now)}
	w.log = append(w.log, first)
	w.reload()
	return w
}

// appendRecord appends a record to the log. Sometimes the append fails, or has an unknown result.
// Then the answer is lost, and the coordinator loads the log again.
func (w *world) appendRecord(v *record.TransactionLogValue) bool {
	const failed, unknown = 0, 1
	outcome := rapid.IntRange(0, 15).Draw(w.T, "append")
	if outcome != failed {
		w.checkChange(w.log[len(w.log)-1], v)
		w.log = append(w.log, v)
	}
	if outcome <= unknown {
		w.isLost = true
		w.reload()
		return false
	}
	return true
}

// checkChange fails the test if the second record must not follow the first one in the log.
func (w *world) checkChange(from, to *record.TransactionLogValue) {
	if to.ProducerID < from.ProducerID || to.ProducerID == from.ProducerID && to.ProducerEpoch < from.ProducerEpoch {
		w.Fatalf("the epoch falls:\n%+v\n%+v", from, to)
	}
	before, after := State(from.TransactionStatus), State(to.TransactionStatus)
	if before == PrepareCommit && after != CompleteCommit || before == PrepareAbort && after != CompleteAbort {
		w.Fatalf("%v follows %v", after, before)
	}
}

// reload replaces the coordinator by one that has only the log.
func (w *world) reload() {
	w.pendingMarkers, w.reported = nil, nil
	bytes := record.Append(nil, w.log[len(w.log)-1], w.c.RecordVersion())
	var v record.TransactionLogValue
	if _, err := record.Decode(&v, bytes); err != nil {
		w.Fatal(err)
	}
	if err := w.load(&v); err != nil {
		w.Fatal(err)
	}
	if again := record.Append(nil, w.t.Record(), w.c.RecordVersion()); !slices.Equal(again, bytes) {
		w.Fatalf("the record changes when it is loaded:\n%+v\n%+v", v, w.t.Record())
	}
}

func (w *world) requestMarkers(m *Markers) {
	for _, p := range m.Partitions {
		w.pendingMarkers = append(w.pendingMarkers, marker{m, p.Partition})
	}
	if len(m.Partitions) == 0 {
		w.carryOut(MarkersWritten(w.t, m, nil, w.now))
	}
}

// writeMarker writes a marker that was requested. Unless the answer is lost, it reports the marker
// as written.
func (w *world) writeMarker() {
	if len(w.pendingMarkers) == 0 {
		return
	}
	i := rapid.IntRange(0, len(w.pendingMarkers)-1).Draw(w.T, "marker")
	m := w.pendingMarkers[i]
	p := w.partitions[m.partition]
	if m.Epoch < p.epochs[m.ProducerID] {
		w.Fatalf("partition %d refuses a marker with epoch %d, since it already has epoch %d", m.partition, m.Epoch, p.epochs[m.ProducerID])
	}
	p.epochs[m.ProducerID] = m.Epoch
	if tag := p.open[m.ProducerID]; tag != 0 {
		outcome := completed(m.Commit)
		if before, ok := w.outcomes[tag]; ok && before != outcome {
			w.Fatalf("transaction %d has both outcomes", tag)
		}
		w.outcomes[tag] = outcome
		delete(p.open, m.ProducerID)
	}
	if rapid.IntRange(0, 3).Draw(w.T, "report") > 0 {
		w.pendingMarkers = slices.Delete(w.pendingMarkers, i, i+1)
		w.reported = append(w.reported, m)
		w.report(m)
	}
}

func (w *world) report(m marker) {
	w.carryOut(MarkersWritten(w.t, m.Markers, []wire.TopicPartition{{Topic: "t", Partition: m.partition}}, w.now))
}

// send sends a request to the coordinator. It returns nil if the answer is lost.
func (w *world) send(m message.Request, version int16) message.Response {
	if version >= 5 {
		w.sent = append(w.sent, m)
	}
	w.isLost = false
	a := w.serve(m, version)
	if w.isLost || rapid.IntRange(0, 7).Draw(w.T, "lost") == 0 {
		return nil
	}
	return a
}

// initialize lets a producer send InitProducerId. If recover is set, the request has the id and the
// epoch of the producer, as after an error.
func (w *world) initialize(p *producer, recover bool) {
	m := &message.InitProducerIDRequest{TransactionalID: &w.name, TransactionTimeoutMs: 1000, ProducerID: -1, ProducerEpoch: -1}
	if recover {
		m.ProducerID, m.ProducerEpoch = p.id, p.epoch
	}
	p.isUsable = false // until there is an answer
	p.tag, p.ending = 0, Empty
	a, ok := w.send(m, 5).(*message.InitProducerIDResponse)
	if ok && a.ErrorCode == wire.ErrNone {
		p.id, p.epoch, p.isUsable = a.ProducerID, a.ProducerEpoch, true
	}
}

// write lets a producer add a partition to its transaction, and write a record there.
func (w *world) write(p *producer) {
	if !p.isUsable || p.ending != Empty {
		return
	}
	partition := wire.Partition(rapid.IntRange(0, len(w.partitions)-1).Draw(w.T, "partition"))
	topics := []message.AddPartitionsToTxnRequestTopic{{Name: "t", Partitions: []wire.Partition{partition}}}
	m, version := &message.AddPartitionsToTxnRequest{V3AndBelowTransactionalID: w.name, V3AndBelowProducerID: p.id, V3AndBelowProducerEpoch: p.epoch, V3AndBelowTopics: topics}, int16(3)
	if !p.old {
		m, version = &message.AddPartitionsToTxnRequest{Transactions: []message.AddPartitionsToTxnRequestTransaction{{TransactionalID: w.name, ProducerID: p.id, ProducerEpoch: p.epoch, Topics: topics}}}, 5
	}
	a, ok := w.send(m, version).(*message.AddPartitionsToTxnResponse)
	if !ok {
		return
	}
	results := slices.Concat(a.ResultsByTopicV3AndBelow)
	for _, r := range a.ResultsByTransaction {
		results = append(results, r.TopicResults...)
	}
	switch code := results[0].ResultsByPartition[0].PartitionErrorCode; code {
	case wire.ErrNone:
		log := w.partitions[partition]
		if p.epoch < log.epochs[p.id] {
			w.Fatalf("the coordinator accepts epoch %d, but partition %d already has epoch %d", p.epoch, partition, log.epochs[p.id])
		}
		if p.tag == 0 {
			w.lastTag++
			p.tag = w.lastTag
		}
		if open := log.open[p.id]; open != 0 && open != p.tag {
			w.Fatalf("partition %d was forgotten when transaction %d ended", partition, open)
		}
		log.epochs[p.id], log.open[p.id] = p.epoch, p.tag
	case wire.ErrConcurrentTransactions:
	default:
		p.isUsable = false
	}
}

// end lets a producer end its transaction, or repeat the request to do so.
func (w *world) end(p *producer) {
	if !p.isUsable || p.tag == 0 {
		return
	}
	if p.ending == Empty {
		p.ending = rapid.SampledFrom([]State{CompleteCommit, CompleteAbort}).Draw(w.T, "end")
	}
	version := int16(5)
	if p.old {
		version = 4
	}
	a, ok := w.send(&message.EndTxnRequest{TransactionalID: w.name, ProducerID: p.id, ProducerEpoch: p.epoch, Committed: p.ending == CompleteCommit}, version).(*message.EndTxnResponse)
	if !ok || a.ErrorCode == wire.ErrConcurrentTransactions {
		return // the producer repeats the request
	}
	if a.ErrorCode != wire.ErrNone {
		p.isUsable = false
		return
	}
	if outcome, ok := w.outcomes[p.tag]; ok && outcome != p.ending {
		w.Fatalf("the producer was told that transaction %d is %v, but it is %v", p.tag, p.ending, outcome)
	}
	w.outcomes[p.tag] = p.ending
	if !p.old {
		p.id, p.epoch = a.ProducerID, a.ProducerEpoch
	}
	p.tag, p.ending = 0, Empty
}

// checkCompleted fails the test if a transaction is complete, and a partition has no marker.
func (w *world) checkCompleted() {
	if w.t.State == Ongoing || w.t.State.isPrepared() {
		return
	}
	for i, p := range w.partitions {
		for id, tag := range p.open {
			w.Fatalf("the state is %v, and partition %d has no marker for transaction %d of producer %d", w.t.State, i, tag, id)
		}
	}
}

// step does something at random. If a producer is needed, it is p.
func (w *world) step(p *producer) {
	switch rapid.IntRange(0, 29).Draw(w.T, "step") {
	case 0:
		w.initialize(p, false)
	case 1:
		w.initialize(p, p.id != 0)
	case 2:
		w.reload()
	case 3:
		w.now += 1000
		w.wake()
	case 4:
		if len(w.sent) > 0 {
			w.serve(rapid.SampledFrom(w.sent).Draw(w.T, "late request"), 5)
		}
	case 5:
		if len(w.reported) > 0 {
			w.report(rapid.SampledFrom(w.reported).Draw(w.T, "late report"))
		}
	case 6, 7, 8, 9, 10, 11:
		w.end(p)
	case 12, 13, 14, 15, 16, 17, 18, 19, 20:
		w.writeMarker()
	default:
		if !p.isUsable {
			w.initialize(p, false)
		}
		w.write(p)
	}
}

// Whatever is lost or repeated, epochs never fall. Each transaction has one outcome, and the answer
// to its producer has the same one. Each partition of a transaction gets a marker.
func TestTransactionsHaveOneOutcome(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		for range rapid.IntRange(1, 300).Draw(t, "steps") {
			w.now += wire.Timestamp(rapid.SampledFrom([]int{0, 1, 20}).Draw(t, "ms"))
			w.step(w.producers[rapid.SampledFrom([]int{0, 0, 0, 0, 0, 0, 0, 1}).Draw(t, "producer")])
			w.checkCompleted()
		}
		for w.t.State.isPrepared() {
			w.writeMarker()
		}
		w.checkCompleted()
	})
}
