//go:build synctests

package simnodes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

func init() {
	dataFaults["power cut"] = cutPowerOfAll
	dataFaults["older copy"] = returnFromOlderCopy
}

// cutPowerOfAll ends all nodes at once. A minority stays off, and refuses no connection. Each synced
// partition must get a leader if a node has returned whose replica was in sync or eligible.
func cutPowerOfAll(d *dataSimulation, x *simNode) func() {
	release, ok := d.workload.Load().HoldFlips()
	if !ok {
		return nil
	}
	defer release()
	if slices.ContainsFunc(d.nodes, func(y *simNode) bool { return !y.ready() }) || d.quorumProblem() != "" {
		return nil
	}
	// A lag can be longer than the timeout of a heartbeat, and the node would then not be back.
	defer d.net.SuspendMetadataLags()()
	silent := []*simNode{x}
	if status, _ := x.currentProcess().Quorum().Status(); len(status.Members) == 5 {
		silent = append(silent, d.nodes[x.number%len(d.nodes)])
	}
	returning := slices.DeleteFunc(slices.Clone(d.nodes), func(y *simNode) bool { return slices.Contains(silent, y) })
	var brokers []wire.BrokerID
	var term wire.Term
	for _, y := range returning {
		brokers = append(brokers, y.currentProcess().Dir().Broker)
		term = max(term, y.currentProcess().Quorum().Term())
	}
	startRest := d.endAll(!d.durability.mayBeUnsynced.Load(), func() {})
	var reconnect []func()
	for _, y := range silent {
		reconnect = append(reconnect, d.cutHosts(y, append(d.others(y), simulated.ClientHost), true, true))
	}
	d.startInAnyOrder(returning, d.between(time.Second, 12*time.Second))
	d.awaitNoProblem(time.Minute, "a majority that is back serves", func() string { return d.leaderlessProblem(term, brokers) })
	return func() {
		for _, f := range reconnect {
			f()
		}
		startRest()
	}
}

func (d *dataSimulation) startInAnyOrder(nodes []*simNode, maxPause time.Duration) {
	for _, i := range d.random.Perm(len(nodes)) {
		d.pause(d.between(0, maxPause))
		nodes[i].start(asMember)
	}
}

// leaderlessProblem describes a partition that one of the brokers must lead after a power cut in the
// given term, and that none leads.
func (d *dataSimulation) leaderlessProblem(term wire.Term, back []wire.BrokerID) (why string) {
	now := d.newest()
	if now == nil || now.Term() <= term {
		return "no controller has changed the metadata"
	}
	// A change that was under way when the power failed is committed only by the next controller.
	var then *metadata.Image
	for ; then == nil; term-- {
		last, _ := d.lastOfTerms.Load(term)
		then, _ = last.(*metadata.Image)
		if then == nil && term == 0 {
			return "no metadata from before the power loss is known"
		}
	}
	isBack := func(id wire.BrokerID) bool { return slices.Contains(back, id) }
	then.Topics(func(t *metadata.Topic) bool {
		present := now.TopicByID(t.ID)
		if present == nil || acksBeforeSync(then, t.Name) || acksBeforeSync(now, t.Name) {
			return true
		}
		for i, before := range t.Partitions {
			p := present.Partitions[i]
			isOwed := !p.Unsynced && slices.ContainsFunc(slices.Concat(before.ISR, before.ELR), isBack)
			if isOwed && (!isBack(p.Leader) || p.LeaderEpoch == before.LeaderEpoch) {
				why = fmt.Sprintf("%s-%d is %+v, and was %+v; brokers %v are back", t.Name, i, p, before, back)
			}
		}
		return why == ""
	})
	return why
}

func acksBeforeSync(m *metadata.Image, topic string) bool {
	return m.Config(metadata.Resource{Type: metadata.ResourceTopic, Name: topic})["durability"] == "replicated"
}

// returnFromOlderCopy copies the disks of a running node, as a snapshot of its virtual machine does.
// Some seconds later all nodes end, and this one starts from the copy. No record may be lost.
func returnFromOlderCopy(d *dataSimulation, x *simNode) func() {
	release, ok := d.workload.Load().HoldFlips()
	if !ok {
		return nil
	}
	if !d.awaitAllReplicated() {
		release()
		return nil
	}
	d.giveUpSoloTopics()
	restore := d.copyDisks(x)
	d.pause(d.between(300*time.Millisecond, 8*time.Second))
	if !d.awaitAllReplicated() || d.hasPartitionWith(x, 1) {
		release()
		return nil
	}
	// Beside the old copy, such a partition has one sound replica. If the next fault hid that from the
	// election, the old copy would lead, as the manual says.
	bearsNoMore := d.hasPartitionWith(x, 2)
	// As after a wipe, no bit flips for the rest of the run: it could damage the last copy.
	d.endAll(!d.durability.mayBeUnsynced.Load(), restore)
	return func() {
		if bearsNoMore {
			defer func() {
				defer d.net.SuspendMetadataLags()() // with a lag above the timeout of a heartbeat, the node cannot register
				d.wait(time.Minute, "the older copy catches up", func() bool { return d.hasCaughtUp(x) })
			}()
		}
		if d.random.IntN(2) == 0 {
			d.startInAnyOrder(d.nodes, 100*time.Millisecond) // all can be reached at the first election
			return
		}
		d.startInAnyOrder(slices.DeleteFunc(slices.Clone(d.nodes), func(y *simNode) bool { return y == x }), time.Second)
		d.startInAnyOrder([]*simNode{x}, 12*time.Second)
	}
}

// hasPartitionWith reports whether x has a replica of a partition with the given number of replicas.
func (d *dataSimulation) hasPartitionWith(x *simNode, replicas int) bool {
	id := x.currentProcess().Dir().Broker
	return hasPartition(d.newest(), func(p metadata.PartitionInfo) bool {
		return len(p.Replicas) == replicas && slices.Contains(p.Replicas, id)
	})
}

// hasCaughtUp reports whether x has started, and is eligible only where it is in sync.
func (d *dataSimulation) hasCaughtUp(x *simNode) bool {
	return x.ready() && !hasPartition(d.newest(), func(p metadata.PartitionInfo) bool {
		return slices.Contains(p.ELR, x.currentProcess().Dir().Broker)
	})
}

func hasPartition(m *metadata.Image, matches func(metadata.PartitionInfo) bool) (found bool) {
	m.Topics(func(t *metadata.Topic) bool {
		found = slices.ContainsFunc(t.Partitions, matches)
		return !found
	})
	return found
}

// copyDisks copies the logs, the offset store and the raft log of a node. The function that it returns
// puts the copies in place, while no process runs.
func (d *dataSimulation) copyDisks(x *simNode) (restore func()) {
	restoreDisk := x.disk.Snapshot(d.random)
	store, snapshots := x.store.Clone(), x.snapshots.Clone()
	return func() {
		x.store, x.snapshots = store, snapshots
		for _, cache := range []string{"feed.log", "feed.snapshot"} { // they would be newer than the copy
			_ = os.Remove(filepath.Join(x.dir, "metadata", cache))
		}
		restoreDisk()
	}
}
