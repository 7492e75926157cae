package sim

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// producer sends batches to one partition, one at a time. Most producers are idempotent, use
// acks=all, and repeat a batch until it is acknowledged. A producer with acksOne uses acks=1, and
// does not repeat a batch that has failed.
type producer struct {
	world       *world
	facts       *partitionFacts
	id          wire.ProducerID
	acksOne     bool          // true: uses acks=1, and is not idempotent
	seq         wire.Sequence // of the first record in the batch
	batch       []byte
	numbers     []uint64 // the unique numbers of the records in the batch
	leader      wire.BrokerID
	tries       int
	outstanding bool // the batch was not acknowledged yet
}

// ack is the acknowledgement of a batch that was sent with acks=all.
type ack struct {
	facts   *partitionFacts
	first   wire.Offset // offset of the first record in the batch
	numbers []uint64    // the unique numbers of the records in the batch
}

const produceTimeout = 500 * time.Millisecond

// sendNext builds and sends the next batch. It does nothing after the last fault, or if the topic
// was deleted.
func (p *producer) sendNext() {
	w := p.world
	if w.faultsOver || p.facts.deleted {
		return
	}
	var b batch.Builder
	b.Reset(batch.Template{Idempotent: !p.acksOne, ProducerID: p.id, BaseSequence: p.seq})
	p.numbers = p.numbers[:0]
	for range 1 + w.random.IntN(3) {
		w.lastNumber++
		p.numbers = append(p.numbers, w.lastNumber)
		value := make([]byte, 8, 8+40)
		binary.BigEndian.PutUint64(value, w.lastNumber)
		value = value[:8+w.random.IntN(40)]
		if err := b.Append(wire.Timestamp(startTimeMs+w.now.Milliseconds()), nil, value, nil); err != nil {
			w.fail("batch: %v", err)
		}
		if p.acksOne {
			w.allowDuplicate(w.lastNumber)
		}
	}
	h, err := b.Finish()
	if err != nil {
		w.fail("batch: %v", err)
		return
	}
	p.outstanding = true
	p.batch, p.tries = append([]byte(nil), h...), 0
	p.sendBatch()
}

// sendBatch sends the batch to the broker that leads the partition according to the producer's
// metadata. Without acksOne, it is called again until the batch is acknowledged.
func (p *producer) sendBatch() {
	w := p.world
	if p.facts.deleted {
		return
	}
	if p.leader == wire.NoBroker || p.tries > 0 {
		p.leader = w.leaderOf(p.facts)
	}
	p.tries++
	continueLater := func() {
		if p.acksOne {
			w.schedule(w.randomAround(50*time.Millisecond), p.sendNext)
			return
		}
		w.schedule(w.randomAround(50*time.Millisecond), p.sendBatch)
	}
	if p.leader == wire.NoBroker || w.broker(p.leader).process == nil {
		continueLater()
		return
	}
	to := w.broker(p.leader).process
	data, numbers, acks := p.batch, append([]uint64(nil), p.numbers...), replica.AcksAll
	if p.acksOne {
		acks = replica.AcksLeader
	}
	w.network.sendRequest(nil, request{from: clientID, to: p.leader, timeout: produceTimeout, onTimeout: continueLater, serve: func(reply func(func())) {
		to.produce(p.facts, data, numbers, acks, func(o replica.Outcome) {
			reply(func() { p.handleResponse(o, continueLater) })
		})
	}})
}

// handleResponse handles the response to the batch. After an error it calls continueLater.
func (p *producer) handleResponse(o replica.Outcome, continueLater func()) {
	w := p.world
	if o.Code != wire.ErrNone {
		if o.Err == errForgotten && !p.acksOne {
			p.renewProducerID()
		}
		continueLater()
		return
	}
	p.outstanding = false
	w.result.Acked += len(p.numbers)
	if !p.acksOne {
		p.seq += wire.Sequence(len(p.numbers))
	}
	w.schedule(w.randomAround(w.options.faultInterval/4), p.sendNext)
}

// renewProducerID builds the batch again with a new producer id. Clients do this when the leader
// refuses a batch as out of order because the producer's earlier records were lost. The records may
// then be written twice: a replica may be elected that still has the batch with the old producer
// id. This replica does not recognize the batch with the new producer id as a repetition.
func (p *producer) renewProducerID() {
	for _, number := range p.numbers {
		p.world.allowDuplicate(number)
	}
	p.id, p.seq = p.id+1000, 0 // unique, since a run has far fewer than 1000 producers
	h := batch.Header(p.batch)
	var b batch.Builder
	b.Reset(batch.Template{Idempotent: true, ProducerID: p.id})
	for it, r := h.Iterate(h.Records()), (batch.Record{}); it.Next(&r); {
		if err := b.AppendRecord(&r); err != nil {
			p.world.fail("batch: %v", err)
		}
	}
	rebuilt, err := b.Finish()
	if err != nil {
		p.world.fail("batch: %v", err)
	}
	p.batch = append([]byte(nil), rebuilt...)
}

// produce handles a produce request, as cluster/serve/api does. It calls done when the outcome is known,
// which may be in a later event.
func (p *process) produce(facts *partitionFacts, data []byte, numbers []uint64, acks replica.Acks, done func(replica.Outcome)) {
	w := p.broker.world
	h := p.replicas[facts.id]
	if h == nil {
		done(replica.Outcome{Code: wire.ErrUnknownTopicOrPartition})
		return
	}
	h.touch()
	wait := replica.NewProduceWait(1, func(outcomes []replica.Outcome) {
		o := outcomes[0]
		if p.broker.process != p {
			return
		}
		if o.Code == wire.ErrNone {
			h.check() // now, since the present event may change the partition again
			w.log("b%d %s acknowledges %d to %d, acks %d", p.broker.id, facts.name, o.Appended.First, o.Appended.Last, acks)
			// If all replicas may have lost records and another leader was elected, the former
			// leader may still acknowledge lost records until it learns of the election. These
			// acknowledgements do not count.
			if acks == replica.AcksAll && !(facts.lossExcused && h.partition.Describe().LeaderEpoch != facts.newestEpoch()) {
				w.acks = append(w.acks, ack{facts, o.Appended.First, numbers})
				h.touch()
			}
		}
		if o.Code == wire.ErrOutOfOrderSequenceNumber {
			o.Err = h.checkOutOfOrder(numbers)
		}
		done(o)
	})
	h.partition.Append(wait, 0, acks, storage.Append{Batches: append([]byte(nil), data...)})
	wait.Start(24*time.Hour, false) // the client has a timeout of its own
	w.log("b%d %s written to %d", p.broker.id, facts.name, h.log.End())
}

// errForgotten means that the leader does not know the batch that a producer sent before the
// refused one. This breaks no rule, since all replicas may have lost that earlier batch.
var errForgotten = errors.New("the producer's last records are gone")

// checkOutOfOrder is called when a leader has refused a batch as out of order. The parameter
// numbers has the unique numbers of the refused records. An idempotent producer sends a batch only
// after its previous batch was acknowledged, so the leader must know the previous batch. The
// refusal breaks the rule "sequence lost".
//
// There are three exceptions. A leader that was replaced may refuse any batch. Any leader may
// refuse a late copy of a batch that was acknowledged before. If all replicas may have lost
// records, the leader may lack the previous batch, and checkOutOfOrder returns errForgotten.
func (h *localReplica) checkOutOfOrder(numbers []uint64) error {
	w, p := h.process.broker.world, h.facts
	t := w.controller.image().TopicByID(p.id.Topic)
	if t == nil || t.Partitions[p.id.Partition].LeaderEpoch != h.partition.Describe().LeaderEpoch {
		return nil
	}
	_, known := p.ackedOffsets[numbers[0]]
	switch {
	case known:
	case p.lossExcused:
		return errForgotten
	default:
		w.fail("sequence lost: broker %d refuses record %d for %s as out of order, though the previous batch of its producer was acknowledged", h.process.broker.id, numbers[0], p.name)
	}
	return nil
}

// leaderOf returns a partition's leader according to the metadata of a random broker, or NoBroker
// if this broker does not respond or knows no leader.
func (w *world) leaderOf(facts *partitionFacts) wire.BrokerID {
	b := w.brokers[w.random.IntN(len(w.brokers))]
	if b.process == nil || b.paused {
		return wire.NoBroker
	}
	t := b.process.image.TopicByID(facts.id.Topic)
	if t == nil {
		return wire.NoBroker
	}
	return t.Partitions[facts.id.Partition].Leader
}

// consumer reads one partition from the beginning.
type consumer struct {
	world      *world
	facts      *partitionFacts
	nextOffset wire.Offset
}

// poll reads the next records, periodically.
func (c *consumer) poll() {
	w := c.world
	if c.facts.deleted {
		return
	}
	pollLater := func() {
		pause := w.options.faultInterval / 2
		if w.faultsOver {
			pause = 50 * time.Millisecond
		}
		w.schedule(w.randomAround(pause), c.poll)
	}
	leader := w.leaderOf(c.facts)
	if leader == wire.NoBroker || w.broker(leader).process == nil {
		pollLater()
		return
	}
	to := w.broker(leader).process
	w.network.sendRequest(nil, request{from: clientID, to: leader, timeout: produceTimeout, onTimeout: pollLater, serve: func(reply func(func())) {
		h := to.replicas[c.facts.id]
		if h == nil || h.partition.CheckLeads(wire.NoLeaderEpoch) != wire.ErrNone {
			reply(pollLater)
			return
		}
		from, start := c.nextOffset, h.log.Start()
		b, code := h.readBatches(from, h.partition.HighWatermark())
		if len(b) > 0 || code != wire.ErrNone {
			w.log("b%d %s gives %d bytes from %d to a consumer, watermark %d: %s", leader, c.facts.name, len(b), from, h.partition.HighWatermark(), code)
		}
		h.checkShownWatermark()
		reply(func() {
			if code == wire.ErrOffsetOutOfRange && from < start && c.nextOffset == from {
				c.nextOffset = start
			}
			if code == wire.ErrNone && c.nextOffset == from {
				c.checkRecords(b)
			}
			pollLater()
		})
	}})
}

// checkRecords checks that the records in some batches are the acknowledged ones, without a gap,
// and advances the consumer's offset. A wrong record and a gap both break the rule "two values".
func (c *consumer) checkRecords(b []byte) {
	for _, e := range decodeEntries(b) {
		switch {
		case e.offset < c.nextOffset:
		case e.offset > c.nextOffset:
			c.world.fail("two values: a consumer of %s reads offset %d, want %d", c.facts.name, e.offset, c.nextOffset)
			return
		case c.facts.lossExcused:
			c.nextOffset++
		case int(e.offset) >= len(c.facts.acked) || c.facts.acked[e.offset] != e.entry:
			c.world.fail("two values: a consumer of %s reads record %d at offset %d; want the acknowledged one, %s", c.facts.name, e.number, e.offset, c.facts.describeAcked(e.offset))
			return
		default:
			c.nextOffset++
		}
	}
}
