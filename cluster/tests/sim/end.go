package sim

import (
	"bytes"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// heal repairs all faults and starts all brokers. After it there are no new faults, and producers
// send no new batches.
//
// If the syncs of a running broker fail, heal also cuts the power of its machine. A sync may have
// failed already, and the kernel may then have dropped data that was not synced (see onOffline).
func (w *world) heal() {
	w.log("the faults end")
	w.faultsOver = true
	clear(w.network.cut)
	for _, b := range w.brokers {
		if b.diskFaults.syncsFail && b.process != nil {
			b.losePower()
		}
		b.diskFaults.repair()
		b.resume()
		b.start()
	}
}

// checkEnd checks that the cluster has recovered from all faults and has lost nothing.
func (w *world) checkEnd() {
	for _, b := range w.brokers {
		if b.process == nil || !b.process.replicasOpened {
			w.fail("not healed: broker %d does not serve", b.id)
			return
		}
	}
	for _, p := range w.partitions {
		if !p.deleted {
			p.checkEnd()
		}
	}
	for _, b := range w.brokers {
		for _, r := range b.disk.Replicas() {
			if w.controller.image().TopicByID(r.TopicID) == nil {
				w.fail("not healed: broker %d still has %s of a deleted topic", b.id, r.DirName())
			}
		}
	}
	// A producer with acks=1 does not repeat a batch, so its last batch may remain without an
	// acknowledgement.
	for _, p := range w.producers {
		if !p.facts.deleted && !p.acksOne && p.outstanding {
			w.fail("not healed: producer %d of %s got no acknowledgement of its last batch, with sequence number %d", p.id, p.facts.name, p.seq)
		}
	}
	for _, c := range w.consumers {
		// If all replicas may have lost acknowledged records, a consumer may have read such records
		// before they were lost. Its next offset may then be higher than the number of records that
		// are left.
		if !c.facts.deleted && int(c.nextOffset) != len(c.facts.acked) && !(c.facts.lossExcused && int(c.nextOffset) > len(c.facts.acked)) {
			w.fail("not healed: a consumer of %s has read up to offset %d, want %d", c.facts.name, c.nextOffset, len(c.facts.acked))
		}
	}
}

// checkEnd checks that all replicas of the partition are in sync, have every acknowledged record,
// and have the same bytes.
func (p *partitionFacts) checkEnd() {
	w := p.world
	t := w.controller.image().TopicByID(p.id.Topic)
	if t == nil {
		w.fail("not healed: the metadata lacks the topic of %s, which was not deleted", p.name)
		return
	}
	info := &t.Partitions[p.id.Partition]
	if info.Leader == wire.NoBroker || len(info.ISR) != len(info.Replicas) || info.Reassigning() {
		w.fail("not healed: %s has leader %d, replicas %v, in sync %v, eligible %v, last known %v", p.name, info.Leader, info.Replicas, info.ISR, info.ELR, info.LastKnownELR)
		return
	}
	var previous []byte     // the bytes of the previous replica's log, from the highest log start on
	start := wire.Offset(0) // the highest start of all logs
	for _, id := range info.Replicas {
		if h := w.broker(id).process.replicas[p.id]; h != nil {
			start = max(start, h.log.Start())
		}
	}
	for i, id := range info.Replicas {
		h := w.broker(id).process.replicas[p.id]
		if h == nil {
			w.fail("not healed: broker %d has not opened %s", id, p.name)
			return
		}
		d := h.partition.Describe()
		if int(d.End) != len(p.acked) || d.Suspect != "" {
			w.fail("not healed: on broker %d the log of %s ends at %d, suspect %q; want end %d, and not suspect", id, p.name, d.End, d.Suspect, len(p.acked))
			return
		}
		h.compareAcked(0, d.End, "lost")
		h.checkSound()
		b := h.allBytes(start)
		if i > 0 && !bytes.Equal(b, previous) {
			w.fail("replicas differ: the logs of %s on brokers %d and %d have different bytes", p.name, info.Replicas[i-1], id)
		}
		previous = b
	}
	if !slices.Contains(info.Replicas, info.Leader) {
		w.fail("not healed: %s is led by broker %d, which is not one of its replicas", p.name, info.Leader)
	}
}

// checkSound checks that VerifySegment reports no damage in this log. The log has no damage, since
// checkEnd has just read all its records. So a report of damage would be a false alarm.
func (h *localReplica) checkSound() {
	for at := wire.Offset(0); ; {
		v, more, err := h.log.VerifySegment(at, nil)
		if !more {
			return
		}
		if err != nil || v.Damage != nil || v.Reindexed {
			h.facts.world.fail("a sound log seems to be corrupt: the check of %s found %+v, corruption %+v, error %v", h.facts.name, v, v.Damage, err)
			return
		}
		at = v.End
	}
}
