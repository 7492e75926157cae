//go:build synctests

package simnodes

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// dataFault causes a fault on node x, and returns the function that ends it; nil: the fault is not
// possible now.
type dataFault func(d *dataSimulation, x *simNode) (undo func())

// dataFaults are the faults of a [dataSimulation], by name. No fault repeats messages, since
// connections are ordered streams. But clients and brokers repeat their requests when a connection
// is reset.
var dataFaults = map[string]dataFault{
	// In most cases, the node is first cut off from the other nodes for a moment. So it has
	// records that no other replica gets.
	"kill": func(d *dataSimulation, x *simNode) func() {
		if !d.backup.awaitRequest(x) && d.random.IntN(4) > 0 {
			defer d.cutHosts(x, d.others(x), true, true)()
			d.pause(d.between(200*time.Millisecond, time.Second))
		}
		x.kill()
		return func() { x.start(asMember) }
	},
	"stop": func(_ *dataSimulation, x *simNode) func() {
		x.stop()
		return func() { x.start(asMember) }
	},
	"power":     losePower,
	"blackout":  blackout,
	"wipe":      wipe,
	"rot":       flipBit,
	"unclean":   electUncleanly,
	"lost file": loseTimerFile,
	"successor": killLeaderAndSuccessor,
	// The node is cut off from all other nodes and from the clients.
	"isolate": func(d *dataSimulation, x *simNode) func() {
		return d.cutHosts(x, append(d.others(x), simulated.ClientHost), true, true)
	},
	// The node is cut off from all other nodes, and clients can still reach it.
	"apart": func(d *dataSimulation, x *simNode) func() {
		return d.cutHosts(x, d.others(x), true, true)
	},
	// What the node sends still arrives, but the node receives nothing.
	"deaf": func(d *dataSimulation, x *simNode) func() {
		return d.cutHosts(x, append(d.others(x), simulated.ClientHost), false, true)
	},
	// The node still receives, but what it sends arrives nowhere.
	"mute": func(d *dataSimulation, x *simNode) func() {
		return d.cutHosts(x, append(d.others(x), simulated.ClientHost), true, false)
	},
	// What the node sends does not arrive at one host.
	"one way": func(d *dataSimulation, x *simNode) func() {
		hosts := append(d.others(x), simulated.ClientHost)
		return d.cutHosts(x, []string{hosts[d.random.IntN(len(hosts))]}, true, false)
	},
	"clients cut": func(d *dataSimulation, x *simNode) func() {
		return d.cutHosts(x, []string{simulated.ClientHost}, true, true)
	},
	"reset": func(d *dataSimulation, x *simNode) func() {
		hosts := append(d.others(x), simulated.ClientHost)
		d.net.Reset(x.host, hosts[d.random.IntN(len(hosts))])
		return func() {}
	},
	"slow network": func(d *dataSimulation, _ *simNode) func() {
		return d.net.Slower(d.between(20*time.Millisecond, 200*time.Millisecond))
	},
	"metadata lag": func(d *dataSimulation, x *simNode) func() {
		return d.net.DelayMetadata(x.host, d.between(300*time.Millisecond, 1500*time.Millisecond))
	},
	"late messages": func(d *dataSimulation, x *simNode) func() { return simFaults["late messages"](d.simulation, x) },
	"hung syncs":    func(_ *dataSimulation, x *simNode) func() { return x.disk.HangSyncs() },
}

// maxWaitForWrite is how long a power cut waits, in order to come within a write.
const maxWaitForWrite = 50 * time.Millisecond

// losePower cuts the power of a node. With durability=replicated, the node's disk may then lack
// acknowledged records that were not synced yet. Other replicas still have these records if fewer
// than min.insync.replicas nodes lose power at a time. So the next node loses its power only when
// all replicas are in sync again.
func losePower(d *dataSimulation, x *simNode) func() {
	if d.durability.mayBeUnsynced.Load() && !d.allReplicated() {
		return nil
	}
	release := x.disk.HoldWrite(maxWaitForWrite)
	x.detach()
	release()
	x.disk.LosePower(d.random)
	x.kill()
	return func() { x.start(asMember) }
}

// blackout cuts the power of all nodes at the same time. With durability=replicated, acknowledged
// records need not survive that, so blackout only ends all processes at the same time.
func blackout(d *dataSimulation, _ *simNode) func() {
	return d.endAll(!d.durability.mayBeUnsynced.Load(), func() {})
}

// endAll ends all processes at the same time. If cutPower is true, all nodes also lose power. While
// all nodes are down, endAll calls the function whileDown. It returns a function that starts all
// nodes again, in random order.
func (d *dataSimulation) endAll(cutPower bool, whileDown func()) func() {
	for _, y := range d.nodes {
		y.detach()
	}
	for _, y := range d.nodes {
		if cutPower {
			y.disk.LosePower(d.random)
		}
		y.kill()
	}
	whileDown()
	return func() {
		order := slices.Clone(d.nodes)
		d.random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		for _, y := range order {
			if y.currentProcess() == nil {
				y.start(asMember)
				d.pause(d.between(0, time.Second))
			}
		}
	}
}

// allReplicated reports whether every acknowledged record is on all replicas of its partition. A
// fault may damage a disk only while this is so, whatever the durability of the topic is.
func (d *dataSimulation) allReplicated() bool {
	return d.clusterProblem() == "" && d.syncProblem() == ""
}

// awaitAllReplicated waits up to five seconds until allReplicated returns true, and reports whether
// it did.
func (d *dataSimulation) awaitAllReplicated() bool {
	return d.catchMoment(5*time.Second, 100*time.Millisecond, d.allReplicated)
}

// keepsTwoEligible reports whether two replicas stay eligible when all nodes are down. With a minimum
// of 1, perhaps only the last one to be fenced does, and if it is damaged, an operator must elect.
func (d *dataSimulation) keepsTwoEligible() bool { return !d.hasDefaultMinInSync }

// wipe replaces the log directories of a node by empty ones. Either only that node is down
// meanwhile, or all nodes are.
func wipe(d *dataSimulation, x *simNode) func() {
	release, ok := d.workload.Load().HoldFlips()
	if !ok {
		return nil
	}
	if !d.awaitAllReplicated() {
		release()
		return nil
	}
	if d.leaveSoloTopicsToBucket() {
		x.kill()
		x.disk.EmptyLogs()
		return func() {
			x.start(asMember)
			d.electSoloTopics(x)
		}
	}
	d.giveUpSoloTopics()
	// No bit flips for the rest of the run. The metadata may list the emptied replicas as in sync for
	// a long time, and a flip could then damage the last copy.
	empty := func() {
		x.disk.EmptyLogs()
	}
	if d.random.IntN(2) == 0 && d.keepsTwoEligible() {
		return d.endAll(false, empty)
	}
	x.kill()
	empty()
	return func() { x.start(asMember) }
}

// flipBit changes a bit in a log of a node while all nodes are down. The bit is in a synced batch
// that the node reads when it starts again.
func flipBit(d *dataSimulation, x *simNode) func() {
	if !d.keepsTwoEligible() || !d.awaitAllReplicated() {
		return nil
	}
	t := x.image().Topic(simTopicName)
	id := wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(d.random.IntN(d.partitions))}
	partition := x.currentProcess().Partitions().Partition(id)
	if partition == nil {
		return nil
	}
	dir, durable := partition.Log().Dir(), partition.Log().Durable()
	d.workload.Load().NoteDamage(int32(x.currentProcess().Dir().Broker), simTopicName, int32(id.Partition))
	return d.endAll(false, func() {
		if file, at, ok := d.syncedByte(x, dir, durable); ok {
			var one [1]byte
			_, _ = file.ReadAt(one[:], at)
			one[0] ^= 1 << d.random.IntN(8)
			_, _ = file.WriteAt(one[:], at)
			_ = file.Sync()
			d.note("a bit of the last file in %s flips, in the byte at %d", dir, at)
		}
	})
}

// syncedByte returns the last file of the log in dir, and the place of a byte in it. The byte
// belongs to a batch that is synced (below the offset durable) and past the recovery point. The
// result ok is false if there is no such batch.
func (d *dataSimulation) syncedByte(x *simNode, dir string, durable wire.Offset) (f vfs.File, at int64, ok bool) {
	files := x.disk.CurrentFiles()
	names, err := files.List(dir)
	names = slices.DeleteFunc(names, func(n string) bool { return !strings.HasSuffix(n, ".log") })
	if err != nil || len(names) == 0 {
		return nil, 0, false
	}
	name := dir + "/" + names[len(names)-1]
	all, err := vfs.ReadFile(files, name, 16<<20)
	point, pointErr := storedRecoveryPoint(files, dir)
	if err != nil || pointErr != nil {
		return nil, 0, false
	}
	var places []int64
	for rest := all; len(rest) > 0; {
		b, next, err := batch.Next(rest)
		if err != nil {
			break
		}
		if b.BaseOffset() >= point && b.NextOffset() <= durable {
			start := int64(len(all) - len(rest))
			places = append(places, start+batch.HeaderSize, start+int64(b.Size())-1)
		}
		rest = next
	}
	if len(places) == 0 {
		return nil, 0, false
	}
	f, err = files.Open(name)
	return f, places[d.random.IntN(len(places))], err == nil
}

// storedRecoveryPoint returns the recovery point that the checkpoint file has for the log in dir.
func storedRecoveryPoint(files vfs.FS, dir string) (wire.Offset, error) {
	b, err := vfs.ReadFile(files, path.Dir(dir)+"/"+format.RecoveryPointFile, 1<<20)
	if err != nil {
		return 0, err
	}
	rows, err := format.ParseLogOffsets(b)
	for _, row := range rows {
		if (wire.TopicPartition{Topic: row.Topic, Partition: row.Partition}).String() == path.Base(dir) {
			return row.Offset, err
		}
	}
	return 0, err
}

// nodeOf returns the node that serves as a broker, or nil if none does.
func (d *dataSimulation) nodeOf(broker wire.BrokerID) *simNode {
	for _, x := range d.nodes {
		if n := x.currentProcess(); n != nil && n.IsServing() && n.Dir().Broker == broker {
			return x
		}
	}
	return nil
}

// others returns the hosts of all nodes except x.
func (d *dataSimulation) others(x *simNode) (hosts []string) {
	for _, y := range d.nodes {
		if y != x {
			hosts = append(hosts, y.host)
		}
	}
	return hosts
}

// cutHosts disconnects a node from hosts. If outgoing is true, the hosts no longer receive what the
// node sends. If incoming is true, the node no longer receives what the hosts send. The function
// that cutHosts returns ends the fault.
func (d *dataSimulation) cutHosts(x *simNode, hosts []string, outgoing, incoming bool) (undo func()) {
	set := func(cut bool) {
		for _, h := range hosts {
			if outgoing {
				d.net.SetCut(x.host, h, cut)
			}
			if incoming {
				d.net.SetCut(h, x.host, cut)
			}
		}
	}
	set(true)
	return func() { set(false) }
}

// note writes a fault, or an action of the operator, to the history and to the logs of the nodes.
func (d *dataSimulation) note(format string, args ...any) {
	line := fmt.Sprintf("--- %s: ", time.Now().UTC().Format("04:05.000")) + fmt.Sprintf(format, args...)
	d.mu.Lock()
	d.history = append(d.history, line)
	d.mu.Unlock()
	fmt.Fprintln(d, line)
}

// exclusiveFaults are the faults during which there must be no other fault.
var exclusiveFaults = []string{"blackout", "wipe", "rot", "unclean", "lost file", "successor", "supervisor", "move and power", "power cut", "older copy", "storage stalls"}

// outages are the faults during which the other nodes go on without the faulty one.
var outages = []string{"kill", "stop", "power", "isolate", "apart", "deaf", "mute", "refuse", "firewall", "stale name", "suspend"}

// causeDataFaults causes at least three faults within a minute or less, at most two at the same
// time. It returns when all of them have ended.
func (d *dataSimulation) causeDataFaults() {
	type fault struct {
		name  string
		x     *simNode
		undo  func()
		until time.Time
	}
	var active []fault
	var calmUntil time.Time // no further fault begins before
	names := d.drawFaults()
	longShare := []float64{0, 0.5, 1, 1}[d.random.IntN(4)] // of the outages that are long, and come alone
	if d.random.IntN(3) == 0 {
		x := d.nodes[d.random.IntN(len(d.nodes))]
		d.note("metadata lag during all faults, node %d", x.number)
		defer dataFaults["metadata lag"](d, x)()
	}
	endFault := func(f fault) {
		d.note("ends: %s, node %d", f.name, f.x.number)
		f.undo()
	}
	for end := time.Now().Add(d.between(20*time.Second, 40*time.Second)); (time.Now().Before(end) || d.countFaults() < 3 && time.Since(end) < 5*time.Minute) && !d.hasFailed(); d.pause(d.between(100*time.Millisecond, 1500*time.Millisecond)) {
		active = slices.DeleteFunc(active, func(f fault) bool {
			if time.Now().Before(f.until) {
				return false
			}
			endFault(f)
			return true
		})
		if len(active) == 0 {
			d.restartDamaged()
		}
		name, x := names[d.random.IntN(len(names))], d.drawNode()
		if len(active) >= 2 || time.Now().Before(calmUntil) || slices.ContainsFunc(active, func(f fault) bool { return f.x == x || slices.Contains(exclusiveFaults, f.name) }) || x.currentProcess() == nil {
			continue
		}
		if slices.Contains(exclusiveFaults, name) && len(active) > 0 {
			continue
		}
		isLong := slices.Contains(outages, name) && d.random.Float64() < longShare
		if isLong && len(active) > 0 {
			calmUntil = slices.MaxFunc(active, func(a, b fault) int { return a.until.Compare(b.until) }).until
			continue
		}
		d.note("%s, node %d", name, x.number)
		undo := dataFaults[name](d, x)
		if undo == nil {
			d.note("not possible now: %s, node %d", name, x.number)
			continue
		}
		d.faultCounts[name]++
		lasts := d.between(200*time.Millisecond, 8*time.Second)
		if sickFaults[name] != nil {
			lasts += 6 * time.Second
		}
		if isLong {
			// The other nodes have the time to compact what this one misses, and it has the time to
			// catch up afterwards.
			lasts = d.between(8*time.Second, 13*time.Second)
			calmUntil = time.Now().Add(lasts + 2*time.Second)
		}
		active = append(active, fault{name, x, undo, time.Now().Add(lasts)})
	}
	for _, f := range active {
		endFault(f)
	}
	d.note("all faults have ended")
}

// countFaults returns how many faults were caused.
func (d *dataSimulation) countFaults() (total int) {
	for _, n := range d.faultCounts {
		total += n
	}
	return total
}

// hasFailed reports whether the run has failed already.
func (d *dataSimulation) hasFailed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.failures) > 0
}

// restartDamaged starts those nodes again that ask for it, as the program does.
func (d *dataSimulation) restartDamaged() {
	for _, x := range d.nodes {
		d.restartIfAsked(x)
	}
}

func (d *dataSimulation) restartIfAsked(x *simNode) {
	if x.restartIfAsked() {
		d.note("node %d starts again for a corrupt replica, or a hung or full disk", x.number)
		d.faultCounts["restart for corruption"]++
	}
}

// drawFaults draws the names of the faults that a run has: all of them, or only two to four, which
// then come more often. In every run, about a third of the faults are kills.
func (d *dataSimulation) drawFaults() (names []string) {
	for name := range dataFaults {
		names = append(names, name)
	}
	if menu := fromMenu(names); len(menu) > 0 {
		return menu
	}
	slices.Sort(names)
	if d.random.IntN(2) == 0 {
		d.random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		names = names[:2+d.random.IntN(3)]
		slices.Sort(names)
	}
	return append(names, slices.Repeat([]string{"kill"}, len(names)/2)...)
}

// newDisk returns an empty disk for a broker with the given settings. The parameter maxSyncDelay is
// the longest delay of a sync.
func (d *dataSimulation) newDisk(maxSyncDelay time.Duration, settings map[string]string) *simDisk {
	return &simDisk{
		Disk: simulated.NewDisk(d.net, maxSyncDelay), settings: settings, onDamage: d.checkDamageReport,
	}
}
