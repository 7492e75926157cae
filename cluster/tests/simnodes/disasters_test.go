//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"maps"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// disasters are those of a [historyRun], by name. Each begins while the bucket has all records, so no tiered one may be lost.
var disasters = map[string]func(*historyRun){
	"old copies":        startFromOldCopies,
	"replace":           replaceNode,
	"absent replica":    electAbsentReplica,
	"recovery":          recoverQuorum,
	"lost tier files":   loseTierFiles,
	"fresh copy":        loseFreshCopy,
	"open commits":      refillUnderTransactions,
	"lost segment":      loseFirstSegments,
	"lost oldest files": loseOldestFiles,
	"lost leader files": loseLeadersFiles,
	"lagging follower":  loseFilesOfALaggingFollower,
	"lost middle files": loseMiddleFiles,
	"erasure":           eraseUnderPowerLoss,
	"flipped metadata":  flipMetadataBits,
	"partial copy":      copyPastDamage,
}

// startFromOldCopies takes all nodes back to a copy, and writes other records at the offsets of the abandoned ones.
func startFromOldCopies(h *historyRun) {
	h.abandon(func() {
		h.write(12)
		if h.random.IntN(2) == 0 {
			h.awaitSweep() // of the last point that the copies know
		}
		h.trim()
	})
	h.write(8 + h.random.IntN(20))
	h.troubleBucket()
	h.awaitExactPoint()
}

// abandon copies all disks, lets a history happen, and starts the nodes from the copies.
func (h *historyRun) abandon(history func()) {
	h.checkConsumers() // transactions have ended
	var restores []func()
	restart := func(whileDown func()) {
		h.endAll(false, whileDown)
		for _, x := range h.nodes {
			x.start(asMember)
		}
		h.awaitInSync()
	}
	restart(func() {
		for _, x := range h.nodes {
			copied := h.t.TempDir()
			h.must(os.CopyFS(copied, os.DirFS(x.dir)))
			restores = append(restores, x.disk.Snapshot(h.random), func() { h.must(errors.Join(os.RemoveAll(x.dir), os.CopyFS(x.dir, os.DirFS(copied)))) })
		}
	})
	model := h.model.clone()
	history()
	h.pause(4 * time.Second)
	restart(func() {
		for _, restore := range restores {
			restore()
		}
		h.model = model
		h.forgetMetadata()
	})
}

// forgetMetadata lets the nodes use indexes and terms again.
func (h *historyRun) forgetMetadata() {
	h.simulation.mu.Lock()
	defer h.simulation.mu.Unlock()
	clear(h.hashes)
	clear(h.controllers)
}

func (h *historyRun) troubleBucket() {
	h.store.SetFault(simulated.BucketFaults[h.random.IntN(len(simulated.BucketFaults))], 0.05)
}

// drawOrder returns the three nodes in a random order.
func (h *historyRun) drawOrder() (x, y, z *simNode) {
	order := h.random.Perm(len(h.nodes))
	return h.nodes[order[0]], h.nodes[order[1]], h.nodes[order[2]]
}

// replace starts a stopped node with empty disks and its former id.
func (h *historyRun) replace(x *simNode) {
	h.wait(time.Minute, "a stopped broker is fenced", func() bool { return h.newest() != nil && h.newest().Broker(wire.BrokerID(x.number)).Fenced })
	x.wipe()
	x.disk.Empty()
	x.start(asReplacement)
	h.wait(time.Minute, "the replacement serves", x.ready)
}

// interrupt ends a node that may be taking records from the bucket, in half of the calls.
func (h *historyRun) interrupt(x *simNode) {
	if h.random.IntN(2) == 0 {
		return
	}
	h.pause(h.between(0, 2*time.Second))
	h.note("node %d loses power", x.number)
	x.detach()
	x.disk.LosePower(h.random)
	x.kill()
	x.start(asMember)
}

// replaceNode loses the only replica of a partition, perhaps while the bucket is away.
func replaceNode(h *historyRun) {
	x, _, _ := h.drawOrder()
	x.kill()
	h.store.SetFault([]string{"fails", simulated.Absent}[h.random.IntN(2)], float64(h.random.IntN(2)))
	h.replace(x)
	h.pause(h.between(0, 3*time.Second))
	h.troubleBucket()
	h.interrupt(x)
}

// stayAway stops a node while the others go on, at times for longer than the window.
func (h *historyRun) stayAway(x *simNode) {
	h.checkConsumers() // transactions have ended
	h.pause(3 * time.Second)
	x.stop()
	h.pause(3 * time.Second)
	h.goOn()
	if h.random.IntN(2) == 0 {
		h.awaitSweep()
	}
}

// electAbsentReplica lets replicas lead that were away. The others return later, with or without their disks.
func electAbsentReplica(h *historyRun) {
	absent, lost, _ := h.drawOrder()
	h.stayAway(absent)
	lost.kill()
	h.troubleBucket()
	absent.start(asMember)
	h.await("the absent replicas lead", func(ctx context.Context, client *kgo.Client) string {
		if !absent.ready() || !h.newest().Broker(wire.BrokerID(lost.number)).Fenced {
			return "the brokers have not changed places"
		}
		_, _ = moves.ElectLeaders(ctx, operate.NewClient(client), nil, true) // some partitions have no live replica
		return ""
	})
	h.interrupt(absent)
	if h.random.IntN(2) == 0 {
		h.replace(lost)
	} else {
		lost.start(asMember)
	}
}

// recoverQuorum goes on from one node, whose metadata and logs may be far behind the bucket.
func recoverQuorum(h *historyRun) {
	survivor, second, third := h.drawOrder()
	if h.random.IntN(4) > 0 {
		// A forgotten chain is taken only if it has a record in common with the log.
		h.keptFrom = map[wire.TopicPartition]int64{}
		for at := range h.model {
			h.keptFrom[at] = h.read(at).end - 1
		}
		h.stayAway(survivor)
		h.keptFrom = nil
	}
	h.endAll(false, h.forgetMetadata)
	recovery, err := datadir.OpenRecovery(survivor.dir, nil)
	h.must(err)
	_, _, err = recovery.Run()
	h.must(errors.Join(err, recovery.Close()))
	h.troubleBucket()
	survivor.start(asMember)
	h.wait(time.Minute, "the survivor serves", survivor.ready)
	if h.random.IntN(2) == 0 { // before the partitions have leaders
		h.await("the operator adopts the bucket", func(ctx context.Context, client *kgo.Client) string {
			h.note("the adoption ends with %v", backups.AdoptBucket(ctx, operate.NewClient(client)))
			return ""
		})
	}
	h.replace(second)
	h.replace(third)
	h.awaitInSync()
	for p := range wire.Partition(historyPartitions) { // the topic that is not tiered loses its end
		at := wire.TopicPartition{Topic: untieredTopic, Partition: p}
		end := h.read(at).end
		maps.DeleteFunc(h.model[at].records, func(o int64, _ string) bool { return o >= end })
	}
}

// loseTierFiles removes the files about the tiers on the node that leads last, after a trim that no point has.
func loseTierFiles(h *historyRun) {
	x, y, z := h.drawOrder()
	h.store.SetFault("fails", 1)
	h.trim()
	var dirs []string
	for _, p := range x.currentProcess().Partitions().All() {
		dirs = append(dirs, p.Log().Dir())
	}
	for _, n := range []*simNode{z, y, x} {
		n.stop()
	}
	for _, dir := range dirs {
		for _, name := range []string{format.TierFile, format.TierCopyFile} {
			_ = x.disk.CurrentFiles().Remove(dir + "/" + name) // not every log has a tier
		}
	}
	h.troubleBucket()
	h.startInAnyOrder(h.nodes, time.Second)
}

// flipMetadataBits restarts one node after the other with a wrong bit in its metadata, while records are written.
func flipMetadataBits(h *historyRun) {
	for range 4 {
		x, _, _ := h.drawOrder()
		h.flipMetadataBit(x)()
		h.awaitInSync()
		h.write(2)
	}
}
