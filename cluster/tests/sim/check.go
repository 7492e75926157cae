package sim

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// partitionFacts is what the checks of the rules remember about a partition.
type partitionFacts struct {
	world                *world
	name                 wire.TopicPartition
	id                   logKey
	acked                []entry                // the acknowledged records, by offset: those that were below a leader's high watermark
	ackedOffsets         map[uint64]wire.Offset // offset of each acknowledged record, by its unique number (see entry); without the records in duplicatesAllowed
	leaders              map[wire.LeaderEpoch]wire.BrokerID
	shownWatermarks      []shownWatermark // what clients got last, at most one for each leader epoch
	deleted              bool             // the topic was deleted
	deleteRequestedBelow wire.Offset      // a request to delete the records below this offset was sent
	deletedBelow         wire.Offset      // the deletion of the records below this offset was acknowledged
	lossExcused          bool             // all replicas may have lost acknowledged records, without breaking a rule
	// truncationPending is set when a leader is elected after all replicas may have lost
	// acknowledged records. It stays set until this leader begins to lead. Then acked is truncated
	// to those acknowledged records that the leader's log still has.
	truncationPending bool
	electedEpoch      wire.LeaderEpoch // the epoch in which the elected leader leads, if truncationPending is set
}

// shownWatermark is the last high watermark that a client got in a leader epoch.
type shownWatermark struct {
	epoch wire.LeaderEpoch
	high  wire.Offset
}

// entry is a record: its leader epoch, and the unique number in its value.
type entry struct {
	epoch  wire.LeaderEpoch
	number uint64
}

// entryAt is a record with its offset.
type entryAt struct {
	offset wire.Offset
	entry
}

// factsOf returns the facts of a partition. The first call for a partition creates them.
func (w *world) factsOf(r disk.Replica) *partitionFacts {
	for _, p := range w.partitions {
		if p.id == r.Key() {
			return p
		}
	}
	p := &partitionFacts{
		world: w, name: wire.TopicPartition{Topic: r.Topic, Partition: r.Partition}, id: r.Key(),
		ackedOffsets: map[uint64]wire.Offset{}, leaders: map[wire.LeaderEpoch]wire.BrokerID{},
	}
	w.partitions = append(w.partitions, p)
	return p
}

// describeAcked describes the acknowledged record at an offset, for the messages of broken rules.
func (p *partitionFacts) describeAcked(o wire.Offset) string {
	if int(o) >= len(p.acked) {
		return "nothing"
	}
	return fmt.Sprintf("record %d of epoch %d", p.acked[o].number, p.acked[o].epoch)
}

// allowDuplicate says that the record with this number may be written more than once, since its
// producer is not idempotent or has a new producer id.
func (w *world) allowDuplicate(number uint64) { w.duplicatesAllowed[number] = true }

// decodeEntries returns the records of some batches.
func decodeEntries(b []byte) (out []entryAt) {
	for len(b) > 0 {
		h, rest, err := batch.Next(b)
		if err != nil {
			return out
		}
		before := len(out)
		it := h.Iterate(h.Records())
		var r batch.Record
		for it.Next(&r) {
			out = append(out, entryAt{h.BaseOffset() + wire.Offset(len(out)-before), entry{h.LeaderEpoch(), binary.BigEndian.Uint64(r.Value)}})
		}
		b = rest
	}
	return out
}

// readEntries returns the replica's records from one offset up to another, without the latter. It
// begins at the start of the log if that is higher than the first offset. If the log lacks some of
// these records although its disk has no fault, readEntries reports that the rule "prefix differs"
// is broken.
func (h *localReplica) readEntries(from, to wire.Offset) (out []entry) {
	from = max(from, h.log.Start())
	for at := from; at < to; {
		b, code := h.readBatches(at, h.log.End())
		if code != wire.ErrNone || len(b) == 0 {
			break
		}
		for _, e := range decodeEntries(b) {
			if e.offset == at && at < to {
				out = append(out, e.entry)
				at++
			}
		}
	}
	if h.process.broker.diskFaults.noErrors() && len(out) < int(to-from) && to > from {
		h.process.broker.world.fail("prefix differs: broker %d cannot read %s from %d to %d", h.process.broker.id, h.facts.name, from, to)
	}
	return out
}

// touch makes world.check check this replica after the present event.
func (h *localReplica) touch() {
	if !h.isTouched {
		h.isTouched = true
		h.process.broker.world.touched = append(h.process.broker.world.touched, h)
	}
}

// check checks the rules for the replicas that the present event has touched, and for the
// acknowledgements that it has sent to producers.
func (w *world) check() {
	for i := 0; i < len(w.touched); i++ { // a check may touch other replicas
		h := w.touched[i]
		h.isTouched = false
		if h.process.broker.process == h.process && h.process.replicas[h.facts.id] == h {
			h.check()
			h.respondToWaiting()
		}
	}
	w.touched = w.touched[:0]
	for _, a := range w.acks {
		for i, number := range a.numbers {
			o := a.first + wire.Offset(i)
			if int(o) >= len(a.facts.acked) || a.facts.acked[o].number != number {
				w.fail("acknowledged too soon: a producer got a response for record %d at offset %d of %s; among the records below the high watermark, there is %s at this offset", number, o, a.facts.name, a.facts.describeAcked(o))
			}
		}
	}
	w.acks = w.acks[:0]
}

// check checks the rules for one replica.
func (h *localReplica) check() {
	d := h.partition.Describe()
	if d.Retired != wire.ErrNone {
		return // its disk has failed, and the process is about to end
	}
	p, w, id := h.facts, h.process.broker.world, h.process.broker.id
	h.comparedBelow = min(h.comparedBelow, d.End)
	if d.HighWatermark > d.End {
		w.fail("watermark: on broker %d the log of %s ends at %d, below its high watermark %d", id, p.name, d.End, d.HighWatermark)
	}
	if d.Role == "leader" {
		h.checkLeader(d.LeaderEpoch, d.HighWatermark, d.End)
	}
	to := min(d.HighWatermark, wire.Offset(len(p.acked)))
	if p.lossExcused && (p.truncationPending || d.LeaderEpoch != p.newestEpoch() || d.Role == "follower" && !d.Validated) {
		return // its log may still have records that the newly elected leader lacks
	}
	if h.comparedBelow < to && d.Suspect == "" {
		h.compareAcked(h.comparedBelow, to, "prefix differs")
		h.comparedBelow = to
	}
}

// compareAcked checks that a range of the log has the acknowledged records. If it does not,
// compareAcked reports that the given rule is broken.
func (h *localReplica) compareAcked(from, to wire.Offset, rule string) {
	p := h.facts
	from = max(from, h.log.Start())
	for i, e := range h.readEntries(from, to) {
		if o := from + wire.Offset(i); p.acked[o] != e {
			p.world.fail("%s: broker %d has record %d of epoch %d in %s at offset %d; want the acknowledged one, %s", rule, h.process.broker.id, e.number, e.epoch, p.name, o, p.describeAcked(o))
			return
		}
	}
}

// checkLeader checks the rules for a leader. It adds to acked the records that are newly below the
// leader's high watermark.
func (h *localReplica) checkLeader(epoch wire.LeaderEpoch, high, end wire.Offset) {
	p, w, id := h.facts, h.process.broker.world, h.process.broker.id
	if other, ok := p.leaders[epoch]; ok && other != id {
		w.fail("two leaders: brokers %d and %d lead %s in epoch %d", other, id, p.name, epoch)
	}
	p.leaders[epoch] = id
	ackedEnd := wire.Offset(len(p.acked))
	if h.lastLedEpoch != epoch {
		w.log("b%d %s leads in epoch %d from %d, watermark %d, acknowledged %d", id, p.name, epoch, end, high, ackedEnd)
		if p.newestEpoch() == epoch { // an older leader may lack records that the newest leader has acknowledged
			if p.truncationPending {
				ackedEnd = h.truncateAcked(min(ackedEnd, end))
			}
			if end < ackedEnd {
				w.fail("leader lacks records: broker %d begins to lead %s in epoch %d with log end %d, but the records below %d are acknowledged", id, p.name, epoch, end, ackedEnd)
				return
			}
			h.compareAcked(0, ackedEnd, "leader lacks records")
		}
		h.lastLedEpoch, h.lastWatermark = epoch, high
		if h.log.Start() < p.deletedBelow && !p.lossExcused && p.newestEpoch() == epoch {
			w.fail("deleted records are back: broker %d begins to lead %s in epoch %d with log start %d, but the deletion of the records below %d was acknowledged", id, p.name, epoch, h.log.Start(), p.deletedBelow)
		}
		w.network.deliverOldFetches(h.process)
	}
	if high < h.lastWatermark {
		w.fail("watermark falls: broker %d had %d for %s in epoch %d, and now has %d", id, h.lastWatermark, p.name, epoch, high)
	}
	h.lastWatermark = high
	if p.lossExcused && p.newestEpoch() != epoch {
		return // this former leader does not know yet that records were lost
	}
	if high > ackedEnd {
		for i, e := range h.readEntries(ackedEnd, high) {
			p.addAcked(ackedEnd+wire.Offset(i), e)
		}
		h.checkInSync()
	}
}

// newestEpoch returns the newest leader epoch of the partition. If truncationPending is set, this
// includes the epoch of the elected leader that has not begun yet.
func (p *partitionFacts) newestEpoch() wire.LeaderEpoch {
	newest := wire.NoLeaderEpoch
	if p.truncationPending {
		newest = p.electedEpoch
	}
	for e := range p.leaders {
		newest = max(newest, e)
	}
	return newest
}

// truncateAcked is called when a leader begins after all replicas may have lost records. It
// truncates acked to the records that this leader has, at most those below end. It returns the new
// length of acked.
func (h *localReplica) truncateAcked(end wire.Offset) wire.Offset {
	p := h.facts
	start := h.log.Start()
	for i, e := range h.readEntries(0, end) {
		if p.acked[int(start)+i] != e {
			end = start + wire.Offset(i)
			break
		}
	}
	for _, e := range p.acked[end:] {
		delete(p.ackedOffsets, e.number)
	}
	p.world.log("%s continues with %d of %d acknowledged records", p.name, end, len(p.acked))
	p.acked, p.shownWatermarks, p.truncationPending = p.acked[:end], nil, false
	return end
}

// addAcked adds a newly acknowledged record to acked.
func (p *partitionFacts) addAcked(o wire.Offset, e entry) {
	p.acked = append(p.acked, e)
	if p.world.duplicatesAllowed[e.number] {
		return
	}
	if other, ok := p.ackedOffsets[e.number]; ok && other >= p.deleteRequestedBelow {
		p.world.fail("written twice: %s has record %d at offsets %d and %d", p.name, e.number, other, o)
	}
	p.ackedOffsets[e.number] = o
}

// checkInSync checks that the in-sync replicas have the acknowledged records, and that enough
// replicas have synced them.
func (h *localReplica) checkInSync() {
	p, w := h.facts, h.process.broker.world
	ackedEnd := wire.Offset(len(p.acked))
	t := w.controller.image().TopicByID(p.id.Topic)
	if t == nil {
		return
	}
	info := &t.Partitions[p.id.Partition]
	// The leader decides with its own metadata, which may be older than the controller's. So use
	// the values of the leader's metadata, if it has the topic.
	counted, unsynced := info.Replicas, info.Unsynced
	if t := h.process.image.TopicByID(p.id.Topic); t != nil {
		counted, unsynced = t.Partitions[p.id.Partition].Replicas, t.Partitions[p.id.Partition].Unsynced
	}
	synced := 0
	for _, id := range counted {
		b := w.broker(id)
		log := b.disk.Log(p.id)
		// A replica that has not synced all acknowledged records counts as synced in two cases. In
		// the first, a fault has removed or damaged synced records of its broker (lostSynced). In
		// the second, the controller has removed the replica from the partition, for example by
		// cancelling a reassignment. Until the leader learns of the removal, it relies on this
		// replica, whose log is deleted already.
		if b.lostSynced || !slices.Contains(info.Replicas, id) || log != nil && log.Durable() >= ackedEnd {
			synced++
		}
	}
	for _, id := range info.Replicas {
		b := w.broker(id)
		log := b.disk.Log(p.id)
		if log != nil && b.process != nil && !b.lostSynced && slices.Contains(info.ISR, id) && log.End() < ackedEnd && !p.lossExcused && w.registered(b.process) {
			w.fail("in-sync replica lacks records: on broker %d the log of %s ends at %d, below the leader's high watermark %d", id, p.name, log.End(), ackedEnd)
		}
	}
	status, _ := h.partition.LeaderStatus()
	if s := h.partition.Settings(); !p.lossExcused && s.Durability == replication.Fsync && !unsynced && synced < status.MinInSync {
		w.fail("too few synced: %s is acknowledged up to offset %d, but only %d replicas have synced their logs up to there", p.name, ackedEnd, synced)
	}
}

// registered reports whether the metadata has the broker epoch of this process.
func (w *world) registered(p *process) bool {
	b := w.controller.image().Broker(p.broker.id)
	return b != nil && b.Epoch == p.epoch
}

// checkShownWatermark is called when this replica sends its high watermark to a client. It checks
// that no client got a higher one before, in this leader epoch or an earlier one.
func (h *localReplica) checkShownWatermark() {
	d := h.partition.Describe()
	if d.Role != "leader" || !h.partition.HasSettledWatermark() {
		return // clients do not get the high watermark yet (KIP-207)
	}
	p := h.facts
	for _, t := range p.shownWatermarks {
		if t.epoch <= d.LeaderEpoch && t.high > d.HighWatermark && !p.lossExcused {
			p.world.fail("watermark falls: a client of %s gets high watermark %d in epoch %d, but a client got %d in epoch %d before", p.name, d.HighWatermark, d.LeaderEpoch, t.high, t.epoch)
		}
	}
	p.shownWatermarks = slices.DeleteFunc(p.shownWatermarks, func(t shownWatermark) bool { return t.epoch == d.LeaderEpoch })
	p.shownWatermarks = append(p.shownWatermarks, shownWatermark{d.LeaderEpoch, d.HighWatermark})
}

// allBytes returns all batches of the log from an offset on.
func (h *localReplica) allBytes(from wire.Offset) []byte {
	var out bytes.Buffer
	for at := from; at < h.log.End(); {
		b, code := h.readBatches(at, h.log.End())
		if code != wire.ErrNone || len(b) == 0 {
			break
		}
		out.Write(b)
		for rest := b; len(rest) > 0; {
			x, next, err := batch.Next(rest)
			if err != nil {
				return out.Bytes()
			}
			at, rest = x.NextOffset(), next
		}
	}
	return out.Bytes()
}
