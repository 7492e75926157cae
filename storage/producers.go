package storage

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

const (
	noProducerEpoch wire.ProducerEpoch = -1
	noOffset        wire.Offset        = -1
)

// Origin is where the batches of an append come from. It decides what AppendAsLeader checks.
type Origin uint8

const (
	// FromClient means that a producer sent the batches. Their producer epoch and sequence are
	// checked.
	FromClient Origin = iota
	// FromCoordinator means that a group or transaction coordinator wrote the batches. They have no
	// sequence. Everything else is checked as for the batches of a producer.
	FromCoordinator
	// fromLeader means that the batches were copied from the leader, or are read by recovery. They
	// were checked when the leader appended them, so none may be refused.
	fromLeader
)

// producerState is what the log knows of one producer id. batches[:keptCount] are the last batches
// of that producer, the newest last, all of the same epoch.
type producerState struct {
	id        wire.ProducerID
	epoch     wire.ProducerEpoch // noProducerEpoch: unknown
	keptCount uint8
	// isMirrored says that a mirror has copied the producer's last batch. The id is then one of another
	// cluster, and a producer of this cluster may have it too.
	isMirrored       bool
	coordinatorEpoch int32
	lastTimestamp    wire.Timestamp
	transactionStart wire.Offset // of the open transaction; noOffset: none
	batches          [format.MaxKeptBatches]format.KeptBatch

	// wroteAt is when this log last appended a batch of the producer, or when recovery last read
	// one, in Unix milliseconds. The timestamps of records do not show this time: a client that
	// copies old records gives them old timestamps. It is format.Undated until a time is agreed.
	wroteAt int64
}

func newProducerState(id wire.ProducerID) producerState {
	return producerState{
		id: id, epoch: noProducerEpoch, coordinatorEpoch: -1, lastTimestamp: wire.NoTimestamp, transactionStart: noOffset,
	}
}

func (p *producerState) lastSequence() wire.Sequence {
	if p.keptCount == 0 {
		return wire.NoSequence
	}
	return p.batches[p.keptCount-1].LastSequence
}

// setEpoch sets the producer epoch. If the epoch is new, the batches of the former epoch are
// forgotten.
func (p *producerState) setEpoch(epoch wire.ProducerEpoch) {
	if p.epoch != epoch {
		p.epoch, p.keptCount = epoch, 0
	}
}

// keepBatch adds the producer's newest batch, and forgets the oldest if there are too many.
func (p *producerState) keepBatch(b format.KeptBatch) {
	if p.keptCount == format.MaxKeptBatches {
		copy(p.batches[:], p.batches[1:])
		p.keptCount--
	}
	p.batches[p.keptCount] = b
	p.keptCount++
}

// findDuplicate returns the kept batch that has the epoch and exactly the sequences of h, and
// whether there is one.
func (p *producerState) findDuplicate(h batch.Header) (format.KeptBatch, bool) {
	if p.epoch != h.ProducerEpoch() {
		return format.KeptBatch{}, false
	}
	first, last := h.BaseSequence(), h.LastSequence()
	for _, b := range p.batches[:p.keptCount] {
		if b.LastSequence == last && b.FirstSequence() == first {
			return b, true
		}
	}
	return format.KeptBatch{}, false
}

// checkEpoch refuses a batch of an older producer epoch. The parameter transactionVersion is that
// of a marker, and 0 for other batches. From transaction version 2 on, each marker raises the
// producer epoch. So the epoch of a marker must be higher than that of the transaction's records.
// The same epoch is accepted only if the marker is written a second time, or if the epoch has its
// largest value, and cannot rise.
func (p *producerState) checkEpoch(epoch wire.ProducerEpoch, transactionVersion int16) wire.ErrorCode {
	switch {
	case epoch > p.epoch || epoch == p.epoch && transactionVersion < 2:
		return wire.ErrNone
	case transactionVersion >= 2 && epoch == p.epoch && (p.transactionStart == noOffset || epoch == math.MaxInt16):
		return wire.ErrNone
	}
	return wire.ErrInvalidProducerEpoch
}

// checkSequence refuses a batch that does not follow the producer's last batch. The parameter v is
// the running verification of the producer's transaction; nil: there is none.
func (p *producerState) checkSequence(epoch wire.ProducerEpoch, first wire.Sequence, v *verification) wire.ErrorCode {
	if v != nil && v.supportsEpochBump && first != 0 && p.epoch == noProducerEpoch {
		return wire.ErrOutOfOrderSequenceNumber
	}
	if v != nil && first > v.lowestSequence {
		return wire.ErrOutOfOrderSequenceNumber
	}
	switch {
	case p.epoch == noProducerEpoch:
		// The log does not know the producer. The producer's earlier batches may have been deleted,
		// so its next batch may have any sequence.
		return wire.ErrNone
	case epoch == p.epoch && p.keptCount == 0 && v != nil && !v.supportsEpochBump:
		// The log knows only a marker of this epoch, and the producer's sequences go on across its
		// transactions. A copy of a log lacks the batches that were deleted before it was made.
		return wire.ErrNone
	case epoch != p.epoch && first != 0:
		return wire.ErrOutOfOrderSequenceNumber
	case epoch == p.epoch && int64(first) != int64(p.lastSequence())+1 && (first != 0 || p.lastSequence() != math.MaxInt32):
		return wire.ErrOutOfOrderSequenceNumber
	}
	return wire.ErrNone
}

// verification describes a transaction that is being verified with its coordinator.
type verification struct {
	guard VerificationGuard
	// lowestSequence is the lowest sequence of all batches that have waited for the verification.
	// The first batch that is appended must not have a higher sequence.
	lowestSequence wire.Sequence
	epoch          wire.ProducerEpoch
	// supportsEpochBump means that the client uses a new producer epoch for each transaction. An
	// unknown producer must then start with sequence 0.
	supportsEpochBump bool
	since             int64 // Unix milliseconds
}

// stagedProducer is the state of a producer after the staged batches.
type stagedProducer struct {
	producerState
	// isObsolete says that the log needs the state only while a transaction is open.
	isObsolete bool
}

// staging collects the changes that an append makes to producers and transactions. They are applied
// after the batches were written. One staging is reused for all appends.
type staging struct {
	producers []stagedProducer
	begun     []openTransaction
	completed []completedTransaction
	marked    []wire.ProducerID // producers that got a marker
}

func (s *staging) reset() {
	s.producers, s.begun, s.completed, s.marked = s.producers[:0], s.begun[:0], s.completed[:0], s.marked[:0]
}

// producerTable has the state of all producers of a log. It is guarded by Log.mu.
type producerTable struct {
	states    map[wire.ProducerID]*producerState
	verifying map[wire.ProducerID]*verification
	lastGuard VerificationGuard
	refused   map[wire.ProducerID]refusedBatches // see [Append.AwaitsEarlierBatches]
	// cleanedTo is that of the log, while batches are copied or read again. A batch below it opens
	// no transaction: it is committed or empty, and compaction may have removed its marker.
	cleanedTo wire.Offset
	// live is that of the source while batches are copied, and the log's own while they are read again.
	live *logcopy.LiveProducers
	// dropsMirrored makes mirrored producers obsolete, since no batch is ever checked against theirs.
	// No checksum covers the leader epoch that marks them, so it is set only if that is confirmed.
	dropsMirrored bool
	// hasDropped says that the log has batches of an obsolete producer. Only a snapshot keeps the
	// next start from taking that for a live one.
	hasDropped bool
	count      atomic.Int32 // of states and refused; it may be read without the lock
}

// settle prepares the table, which has the state at an offset, for the batches from there on. Below
// cleanedTo, it forgets the open transactions, whose markers may be gone. If such a transaction has
// a batch from cleanedTo on, that batch opens it again.
func (t *producerTable) settle(at, cleanedTo wire.Offset) {
	if t.cleanedTo = cleanedTo; at < cleanedTo {
		for _, p := range t.states {
			p.transactionStart = noOffset
		}
	}
}

func (t *producerTable) reset() {
	clear(t.states)
	clear(t.verifying)
	t.recount()
}

// stageProducer returns the staged copy of a producer's state, and makes that copy if there is
// none.
func (t *producerTable) stageProducer(s *staging, id wire.ProducerID) *stagedProducer {
	for i := range s.producers {
		if s.producers[i].id == id {
			return &s.producers[i]
		}
	}
	if p := t.states[id]; p != nil {
		s.producers = append(s.producers, stagedProducer{producerState: *p})
	} else {
		s.producers = append(s.producers, stagedProducer{producerState: newProducerState(id)})
	}
	return &s.producers[len(s.producers)-1]
}

// stageBatch checks one batch of an idempotent producer, and stages its changes. The parameter
// first is the base offset that the batch gets. If requireVerified is set, the first batch of a
// transaction is refused unless the transaction was verified. If the result duplicate is
// true, the batch was appended before, and earlier describes that append.
func (t *producerTable) stageBatch(s *staging, h batch.Header, first wire.Offset, a *Append, requireVerified bool) (earlier format.KeptBatch, duplicate bool, code wire.ErrorCode) {
	p := t.stageProducer(s, h.ProducerID())
	leaderEpoch := a.LeaderEpoch
	if a.Origin == fromLeader {
		leaderEpoch = h.LeaderEpoch()
	}
	if p.isMirrored && !leaderEpoch.IsMirrored() && p.transactionStart == noOffset {
		p.producerState = newProducerState(p.id)
	}
	p.isMirrored = leaderEpoch.IsMirrored()
	p.isObsolete = a.Origin == fromLeader && (p.isMirrored && t.dropsMirrored || t.live.HasExpired(p.id, first))
	if h.Control() {
		return earlier, false, stageMarker(s, &p.producerState, h, first, a)
	}
	epoch := h.ProducerEpoch()
	if a.Origin == FromClient {
		if earlier, duplicate = p.findDuplicate(h); duplicate {
			return earlier, true, wire.ErrNone
		}
	}
	if a.Origin != fromLeader {
		v, open := t.verifying[p.id], p.transactionStart != noOffset && p.epoch == epoch
		if requireVerified && h.Transactional() && !open && (v == nil || v.guard != a.Guard) {
			return earlier, false, wire.ErrInvalidTxnState
		}
		if code := p.checkEpoch(epoch, 0); code != wire.ErrNone {
			return earlier, false, code
		}
		if a.Origin == FromClient {
			if code := p.checkSequence(epoch, h.BaseSequence(), v); code != wire.ErrNone {
				return earlier, false, code
			}
			if p.epoch == noProducerEpoch && a.Gate != nil && !a.Gate.AdmitProducer(h.Transactional()) {
				// The gate may open for a later batch that is in flight, which must wait for this one again.
				t.forgetRefused(p.id)
				return earlier, false, wire.ErrNotEnoughReplicas
			}
			if a.AwaitsEarlierBatches && p.epoch == noProducerEpoch && t.refuseOnce(p.id, h.BaseSequence(), a.Round) {
				return earlier, false, wire.ErrNotEnoughReplicas
			}
		}
		if p.transactionStart != noOffset && !h.Transactional() {
			return earlier, false, wire.ErrInvalidTxnState
		}
	}
	last := first + wire.Offset(h.LastOffsetDelta())
	p.setEpoch(epoch)
	p.keepBatch(format.KeptBatch{LastOffset: last, Timestamp: h.MaxTimestamp(), LastSequence: h.LastSequence(), Delta: h.LastOffsetDelta()})
	p.lastTimestamp = h.MaxTimestamp()
	// Compaction has emptied a batch without records, and may have removed its marker too.
	isSettled := a.Origin == fromLeader && (first < t.cleanedTo || h.Count() == 0)
	if p.transactionStart == noOffset && h.Transactional() && !isSettled {
		p.transactionStart = first
		s.begun = append(s.begun, openTransaction{first: first, id: p.id})
	}
	return earlier, false, wire.ErrNone
}

// stageMarker checks a control batch, and stages the end of the producer's transaction. The
// parameter offset is that of the marker.
func stageMarker(s *staging, p *producerState, h batch.Header, offset wire.Offset, a *Append) wire.ErrorCode {
	m, ok := parseMarker(h)
	if !ok {
		// Compaction has emptied the batch, or it is a control record of another kind.
		return wire.ErrNone
	}
	if a.Origin != fromLeader {
		if code := p.checkEpoch(h.ProducerEpoch(), a.TransactionVersion); code != wire.ErrNone {
			return code
		}
		if p.coordinatorEpoch > m.coordinatorEpoch {
			return wire.ErrTransactionCoordinatorFenced
		}
	}
	if p.transactionStart != noOffset {
		s.completed = append(s.completed, completedTransaction{
			openTransaction: openTransaction{first: p.transactionStart, id: p.id}, last: offset, aborted: !m.commit,
		})
	}
	s.marked = append(s.marked, p.id)
	p.setEpoch(h.ProducerEpoch())
	p.coordinatorEpoch = m.coordinatorEpoch
	p.transactionStart = noOffset
	p.lastTimestamp = m.timestamp
	return wire.ErrNone
}

// applyStaged applies the staged changes.
func (t *producerTable) applyStaged(s *staging, nowMs int64) {
	for i := range s.producers {
		staged := &s.producers[i]
		if staged.isObsolete && staged.transactionStart == noOffset {
			delete(t.states, staged.id)
			t.hasDropped = true
			t.recount()
			continue
		}
		staged.wroteAt = nowMs
		p := t.states[staged.id]
		if p == nil {
			p = new(producerState)
			if t.states == nil {
				t.states = make(map[wire.ProducerID]*producerState)
			}
			t.states[staged.id] = p
			t.recount()
		}
		*p = staged.producerState
	}
	for _, b := range s.begun {
		delete(t.verifying, b.id)
	}
	for _, id := range s.marked {
		// If the producer uses a new epoch for each transaction, this marker may end the previous
		// transaction after the verification of the next one has begun. That verification then
		// stays.
		if v := t.verifying[id]; v != nil && (!v.supportsEpochBump || t.states[id] == nil || t.states[id].epoch > v.epoch) {
			delete(t.verifying, id)
		}
	}
}

// startVerification is Log.StartVerification for a transaction that is not open in this partition.
func (t *producerTable) startVerification(id wire.ProducerID, epoch wire.ProducerEpoch, sequence wire.Sequence, supportsEpochBump bool, nowMs int64) VerificationGuard {
	v := t.verifying[id]
	if v == nil || v.epoch != epoch {
		t.lastGuard++
		v = &verification{guard: t.lastGuard, lowestSequence: sequence, epoch: epoch, supportsEpochBump: supportsEpochBump, since: nowMs}
		if t.verifying == nil {
			t.verifying = make(map[wire.ProducerID]*verification)
		}
		t.verifying[id] = v
	}
	v.lowestSequence = min(v.lowestSequence, sequence)
	return v.guard
}

// expire forgets the producers that have written nothing for afterMs milliseconds and have no open
// transaction. It also forgets the verifications that were started at least afterMs milliseconds
// ago. It reports whether it has forgotten a producer.
//
// Kafka compares the timestamps of the producers' records instead. So Kafka forgets a producer of
// records with old timestamps within minutes. If that producer then retries a batch, Kafka does not
// recognise the duplicate, and appends the batch a second time.
func (t *producerTable) expire(nowMs, afterMs int64) (hasForgotten bool) {
	for id, p := range t.states {
		p.date(nowMs)
		if p.expired(nowMs, afterMs) {
			delete(t.states, id)
			hasForgotten = true
		}
	}
	t.expireRefused(nowMs)
	t.recount()
	for id, v := range t.verifying {
		if nowMs-v.since >= afterMs {
			delete(t.verifying, id)
		}
	}
	return hasForgotten
}

func (p *producerState) expired(nowMs, afterMs int64) bool {
	return p.transactionStart == noOffset && nowMs-p.wroteAt >= afterMs
}

// Producer describes a producer id for a DescribeProducers response.
type Producer struct {
	ID               wire.ProducerID
	Epoch            wire.ProducerEpoch
	LastSequence     wire.Sequence
	LastTimestamp    wire.Timestamp
	CoordinatorEpoch int32
	TransactionStart wire.Offset // of the open transaction; -1: none
}

func (p *producerState) describe() Producer {
	return Producer{
		ID: p.id, Epoch: p.epoch, LastSequence: p.lastSequence(), LastTimestamp: p.lastTimestamp,
		CoordinatorEpoch: p.coordinatorEpoch, TransactionStart: p.transactionStart,
	}
}

func (t *producerTable) list() []Producer {
	list := make([]Producer, 0, len(t.states))
	for _, p := range t.states {
		list = append(list, p.describe())
	}
	slices.SortFunc(list, func(a, b Producer) int { return cmp.Compare(a.ID, b.ID) })
	return list
}
