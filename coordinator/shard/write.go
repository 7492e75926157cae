package shard

import (
	"errors"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// pendingBatch is a batch that is being filled or committed. When it is committed, its records are
// applied to the store. After that, or when the append has failed, the functions in replies are
// called.
type pendingBatch struct {
	builder     batch.Builder
	producer    Producer      // in whose transaction the records are
	marker      *batch.Marker // set if the batch ends a transaction; it then has no other records
	version     int16         // of the transaction that the batch ends
	isOversized bool
	records     []Record
	owners      []string // the owners of records in the batch, for Shard.newest
	replies     []func(code wire.ErrorCode)
	hasResult   bool           // the append has ended: last and code are set
	last        wire.Offset    // offset of the last record, if the batch is committed
	code        wire.ErrorCode // ErrNone: the batch is committed; else why the append has failed
}

// Producer is a transactional producer.
type Producer struct {
	ID    wire.ProducerID
	Epoch wire.ProducerEpoch
	// Guard proves that the producer's transaction was verified with its coordinator. See
	// [storage.Log.StartVerification].
	Guard storage.VerificationGuard
}

// NoProducer stands for records that are in no transaction.
var NoProducer = Producer{ID: wire.NoProducerID}

// maxBatchBytes limits the length of a batch that several requests share. The records of a batch
// share the cost of its write. In a batch of this length, the part of each record is already small,
// so a longer batch would gain little.
const maxBatchBytes = 1 << 20

// SizeOf returns the maximum number of bytes that records take in a batch.
func SizeOf(records ...Record) (n int) {
	for _, r := range records {
		n += len(r.Key) + len(r.Value) + 32
	}
	return n
}

// MaxBatch returns the maximum length of a batch that several requests share. If the batch were
// longer than the topic allows, all these requests would be refused.
func (s *Shard) MaxBatch() int { return min(maxBatchBytes, s.opts.Journal.MaxBatch(s.id)) }

// Write adds records to the open batch. The function reply is called with ErrNone when they are
// committed, or with another code if that fails. The records of one call are in the same batch, so
// either all or none of them are committed. Their memory must not change any more.
//
// After a failure, the log may still have the records. Then they precede all records that are
// written later. If a machine must know whether the log has them, it reads the store
// ([Shard.Store]).
func (s *Shard) Write(records []Record, reply func(code wire.ErrorCode)) {
	s.write(NoProducer, records, reply)
}

func (s *Shard) write(p Producer, records []Record, reply func(code wire.ErrorCode)) {
	if s.open != nil && (s.open.producer != p || s.open.builder.Size()+SizeOf(records...) > s.MaxBatch()) {
		s.flush()
	}
	_, wall := s.Now()
	if s.open == nil {
		s.open = &pendingBatch{producer: p}
		t := batch.Template{}
		if p.ID != wire.NoProducerID {
			t = batch.Template{Transactional: true, Idempotent: true, ProducerID: p.ID, ProducerEpoch: p.Epoch, BaseSequence: wire.NoSequence}
		}
		s.open.builder.Reset(t)
	}
	for _, r := range records {
		if err := s.open.builder.Append(wall, r.Key, r.Value, nil); err != nil {
			panic("shard: a record does not fit a batch: " + err.Error()) // the handlers limit the sizes
		}
	}
	s.open.records = append(s.open.records, records...)
	s.open.replies = append(s.open.replies, reply)
}

// WriteFor is Write for records of an owner, such as a group. With [Shard.AfterWrites], a request
// of the same owner can wait for these records.
func (s *Shard) WriteFor(owner string, records []Record, reply func(code wire.ErrorCode)) {
	s.WriteInTransaction(NoProducer, owner, records, reply)
}

// maxWholeBytes limits the records of WriteWhole. Every replica reads a batch into memory.
const maxWholeBytes = 32 << 20

// WriteWhole is WriteFor for records that must be committed together, and that no client can be
// asked to make smaller. They may be larger than the topic allows, up to maxWholeBytes.
func (s *Shard) WriteWhole(owner string, records []Record, reply func(code wire.ErrorCode)) {
	s.WriteFor(owner, records, reply) // large records begin a new batch
	if size := SizeOf(records...); size+batch.HeaderSize > s.MaxBatch() && size <= maxWholeBytes {
		s.open.isOversized = true
		s.flush()
	}
}

// WriteInTransaction is WriteFor for records in a producer's transaction. It begins the transaction
// in this partition if there is none. With [NoProducer], it does the same as WriteFor, and the
// records are in no transaction.
func (s *Shard) WriteInTransaction(p Producer, owner string, records []Record, reply func(code wire.ErrorCode)) {
	s.write(p, records, reply)
	if s.newest[owner] != s.open {
		s.newest[owner] = s.open
		s.open.owners = append(s.open.owners, owner)
	}
}

// EndTransaction writes the marker that ends a producer's transaction in this partition. The
// parameter version is the transaction.version (KIP-890) of that transaction. The function reply is
// called as by Write.
func (s *Shard) EndTransaction(m batch.Marker, version int16, reply func(code wire.ErrorCode)) {
	s.flush()
	b := &pendingBatch{marker: &m, version: version, replies: []func(wire.ErrorCode){reply}}
	_, wall := s.Now()
	raw, err := batch.BuildMarker(&b.builder, m, wall, s.epoch)
	if err != nil {
		panic("shard: a marker does not fit a batch: " + err.Error())
	}
	s.append(b, raw)
}

// WriteBatches is WriteInTransaction for records that may be too many for one batch. They are in
// one batch, unless they are too large for that. It calls reply once, when all batches have ended.
// If one of them has failed, reply gets its error code, and the client sends the whole request
// again.
func (s *Shard) WriteBatches(p Producer, owner string, records []Record, reply func(code wire.ErrorCode)) {
	maxBytes, parts := s.MaxBatch(), [][]Record{nil}
	size := 0
	for _, r := range records {
		n := SizeOf(r)
		if size += n; size > maxBytes && size > n {
			parts, size = append(parts, nil), n
		}
		last := len(parts) - 1
		parts[last] = append(parts[last], r)
	}
	remaining, failure := len(parts), wire.ErrNone
	for _, part := range parts {
		s.WriteInTransaction(p, owner, part, func(code wire.ErrorCode) {
			if code != wire.ErrNone {
				failure = code
			}
			if remaining--; remaining == 0 {
				reply(failure)
			}
		})
	}
}

// IsWriting reports whether records of an owner are being written. They are not in the store yet.
func (s *Shard) IsWriting(owner string) bool { return s.newest[owner] != nil }

// AfterWrites calls f when the records of an owner that are being written at the time of the call
// have been committed or refused. If there are none, it calls f at once. Otherwise it returns, and
// f is called later by the shard's goroutine. If the shard ends before that, refuse is called
// instead. The records of other owners do not matter.
func (s *Shard) AfterWrites(owner string, f func(), refuse func(code wire.ErrorCode)) {
	b := s.newest[owner]
	if b == nil {
		f()
		return
	}
	b.replies = append(b.replies, func(code wire.ErrorCode) {
		if code == wire.ErrNotCoordinator { // only refuseAll uses this code
			refuse(code)
			return
		}
		f()
	})
}

// KeysBeingWritten returns the keys of all records that are being written, and are not in the store
// yet.
func (s *Shard) KeysBeingWritten() map[string]bool {
	keys := map[string]bool{}
	note := func(b *pendingBatch) {
		for _, r := range b.records {
			keys[string(r.Key)] = true
		}
	}
	for _, b := range s.inFlight {
		note(b)
	}
	if s.open != nil {
		note(s.open)
	}
	return keys
}

// flush appends the open batch to the log, if there is one. It does not wait until the batch is
// committed.
func (s *Shard) flush() {
	b := s.open
	if b == nil {
		return
	}
	s.open = nil
	raw, err := b.builder.Finish()
	if err != nil {
		panic("shard: a batch does not finish: " + err.Error())
	}
	s.append(b, raw)
}

// append appends a finished batch to the log.
func (s *Shard) append(b *pendingBatch, raw []byte) {
	s.inFlight = append(s.inFlight, b)
	s.opts.Journal.Append(s.id, s.epoch, Batch{Bytes: raw, Guard: b.producer.Guard, TransactionVersion: b.version, IsOversized: b.isOversized}, func(last wire.Offset, code wire.ErrorCode) {
		s.Post(func() { s.appendEnded(b, last, code) })
	})
}

// appendEnded is called when a batch is committed, or its append has failed. It handles the batches
// in flight that have a result, in the order of the log: it applies committed ones to the store,
// and responds to the requests that waited for them. A batch whose predecessor has no result yet
// stays in flight.
func (s *Shard) appendEnded(b *pendingBatch, last wire.Offset, code wire.ErrorCode) {
	b.hasResult, b.last, b.code = true, last, code
	for len(s.inFlight) > 0 && s.inFlight[0].hasResult {
		b := s.inFlight[0]
		s.inFlight = s.inFlight[1:]
		if b.code == wire.ErrNone {
			s.applyCommitted(b)
		} else {
			s.storeBehind = true
			if now, _ := s.Now(); s.lastWarning == 0 || now-s.lastWarning >= time.Minute { // clients try again several times a second
				s.lastWarning = max(now, 1)
				s.opts.Log.Warn("could not commit the records of a coordinator", "topic", s.opts.Topic, "partition", s.id.Partition, "code", b.code)
			}
		}
		for _, owner := range b.owners {
			if s.newest[owner] == b {
				delete(s.newest, owner)
			}
		}
		for _, reply := range b.replies {
			reply(b.code)
		}
	}
}

// applyCommitted applies a committed batch to the store.
func (s *Shard) applyCommitted(b *pendingBatch) {
	first := b.last + 1 - wire.Offset(len(b.records))
	if b.marker != nil {
		first = b.last
	}
	if s.storeBehind || first != s.applied.Next {
		// Before this batch, the log has records that are not in the store, as after an append with
		// an unknown result. So the shard applies the log itself.
		s.storeBehind = true
		s.catchUp()
		return
	}
	changes := s.store.NewBatch()
	for i, r := range b.records {
		s.table.Apply(changes, Position{first + wire.Offset(i), b.producer.ID}, r)
		s.skipped.noteRecord(b.producer.ID, r.Key)
	}
	var err error
	if b.marker != nil {
		err = s.table.EndTransaction(changes, b.marker.ProducerID, b.marker.Commit)
		s.skipped.noteMarker(b.marker.ProducerID, b.marker.Commit)
	}
	if err == nil {
		err = s.commit(changes, kv.Applied{Topic: s.id.Topic, Next: b.last + 1, Epoch: s.epoch})
	} else {
		err = errors.Join(err, changes.Discard())
		s.tableBehind = true
	}
	if err != nil {
		s.opts.Log.Error("could not write to the offset store", "topic", s.opts.Topic, "partition", s.id.Partition, "error", err)
		s.storeBehind = true
	}
}
