package sim

import (
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// This file has operations that an operator would request. They are drawn at random like faults,
// but they are not faults.

// stop makes a controlled shutdown of a broker, and starts the broker again later. In the shutdown,
// the other brokers first take over the broker's leaderships. Then the broker closes its log
// directory.
func stop(w *world) bool {
	b := w.randomRunning()
	if b == nil || b.process.epoch == 0 || b.paused {
		return false
	}
	p, epoch := b.process, b.process.epoch
	sameProcess := func(m *metadata.Image) bool {
		r := m.Broker(b.id)
		return r != nil && r.Epoch == epoch
	}
	w.log("b%d begins its shutdown", b.id)
	w.controller.change("retire", func(m *metadata.Image) []metadata.Record {
		if !sameProcess(m) {
			return nil
		}
		return control.BeginShutdown(m, b.id)
	})
	w.schedule(w.randomAround(100*time.Millisecond), func() {
		w.controller.change("stop", func(m *metadata.Image) []metadata.Record {
			if !sameProcess(m) {
				return nil
			}
			return control.Fence(m, b.id, true)
		})
		p.schedule(w.randomAround(50*time.Millisecond), func() {
			if b.diskFaults.hung {
				b.kill()
			} else {
				err := p.disk.Close()
				w.log("b%d stops: %v", b.id, err)
				b.endProcess()
			}
			w.startLater(b)
		})
	})
	return true
}

// reassign requests other replicas for a partition, or cancels the reassignment of a partition.
func reassign(w *world) bool {
	if len(w.partitions) == 0 || w.now > w.options.faultTime-time.Second {
		return false
	}
	p := w.partitions[len(w.partitions)-1-w.random.IntN(min(len(w.partitions), w.options.partitions))] // a partition of the present topic
	reassignment := control.Reassignment{Topic: p.name.Topic, Partition: p.name.Partition}             // without replicas, it cancels the present reassignment
	if !w.chance(0.25) {
		for _, i := range w.random.Perm(len(w.brokers))[:w.options.replicas] {
			reassignment.Replicas = append(reassignment.Replicas, wire.BrokerID(i+1))
		}
	}
	accepted := false
	w.controller.change("reassign", func(m *metadata.Image) []metadata.Record {
		records, refusals := control.Reassign(m, control.Policy{}, []control.Reassignment{reassignment}, false, func(string) bool { return false })
		if accepted = refusals[0] == nil; !accepted {
			w.log("not reassigned: %v", refusals[0])
		}
		return records
	})
	return accepted
}
