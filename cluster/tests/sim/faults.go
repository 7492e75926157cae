package sim

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// diskFaults has the present faults of a broker's disk: it hangs, it is full, or its syncs fail.
type diskFaults struct {
	hung, full, syncsFail bool
	logsFull              bool // like full, but only for segment files and partition.metadata
}

// noErrors reports whether no operation on the disk fails. A hung disk is only slow.
func (f *diskFaults) noErrors() bool { return !f.full && !f.syncsFail && !f.logsFull }

// repair ends all faults of the disk.
func (f *diskFaults) repair() { *f = diskFaults{} }

// refuse returns the error with which an operation on a file must fail, or nil. It is a
// vfs.FaultFunc. On a full disk, writes to the file kraftgo.offsets still succeed: they mostly
// overwrite bytes in place, which needs no new space.
func (f *diskFaults) refuse(op vfs.Op, name string) error {
	switch {
	case f.full && (op == vfs.OpWrite || op == vfs.OpCreate) && !strings.HasSuffix(name, ".offsets"):
		return syscall.ENOSPC
	case f.logsFull && (op == vfs.OpWrite || op == vfs.OpCreate) && (strings.Contains(name, "partition.metadata") || strings.HasSuffix(name, ".log")):
		return syscall.ENOSPC
	case f.syncsFail && (op == vfs.OpSync || op == vfs.OpSyncDir):
		return syscall.EIO
	}
	return nil
}

// suspend suspends the process, if one runs, as SIGSTOP does.
func (b *broker) suspend() { b.paused = b.process != nil }

// resume resumes the process, and schedules the actions that were delayed.
func (b *broker) resume() {
	waiting := b.delayed
	b.paused, b.delayed = false, nil
	for _, act := range waiting {
		b.world.schedule(0, act)
	}
}

// createFirstTopic creates the topic "t" as soon as all brokers are unfenced, and then starts the
// faults.
func (w *world) createFirstTopic() {
	if len(w.controller.image().Live()) < len(w.brokers) {
		w.schedule(50*time.Millisecond, w.createFirstTopic)
		return
	}
	w.create("t")
	w.causeFaults()
}

// create creates a topic and starts its producers and consumers. If the controller refuses the
// topic, create tries again later.
func (w *world) create(name string) {
	text := fmt.Sprint(w.options.minInSync)
	topic := control.NewTopic{
		Name: name, Partitions: int32(w.options.partitions), Replicas: w.options.replicas, Seed: w.random.Uint64(),
		Configs: []control.Setting{{Name: "min.insync.replicas", Value: &text}},
	}
	if w.options.replicated {
		durability := "replicated"
		topic.Configs = append(topic.Configs, control.Setting{Name: "durability", Value: &durability})
	}
	w.fillRandom(topic.ID[:])
	var refusal *control.Refusal
	w.controller.change("create", func(m *metadata.Image) []metadata.Record {
		records, answers := control.CreateTopics(m, control.TopicRules{MaxPartitions: 100}, []control.NewTopic{topic})
		refusal = answers[0].Refusal
		return records
	})
	if refusal != nil {
		w.log("topic %s is not created: %v", name, refusal)
		w.schedule(200*time.Millisecond, func() { w.create(name) })
		return
	}
	for i := range w.options.partitions {
		w.startClients(w.factsOf(disk.Replica{TopicID: topic.ID, Topic: name, Partition: wire.Partition(i)}))
	}
}

// startClients starts the producers and the consumer of a partition.
func (w *world) startClients(p *partitionFacts) {
	addProducer := func(acksOne bool) {
		q := &producer{world: w, facts: p, id: wire.ProducerID(1000 + len(w.producers)), acksOne: acksOne, leader: wire.NoBroker}
		w.producers = append(w.producers, q)
		w.schedule(w.randomAround(50*time.Millisecond), q.sendNext)
	}
	addProducer(false)
	addProducer(false)
	if w.options.withAcksOne {
		addProducer(true)
	}
	c := &consumer{world: w, facts: p}
	w.consumers = append(w.consumers, c)
	w.schedule(w.randomAround(100*time.Millisecond), c.poll)
}

// fault is a fault, or an operation of an operator. The function cause makes it happen, and returns
// false if it is not possible now.
type fault struct {
	name  string
	cause func(w *world) bool
}

// commonFaults has the faults that any run may have. SIM_MENU selects them by name.
var commonFaults = []fault{
	{"kill", func(w *world) bool { return w.kill(w.randomRunning()) }},
	{"power", func(w *world) bool { return w.losePower(w.randomRunning()) }},
	{"blackout", blackout},
	{"pause", pause},
	{"cut", cutOff},
	{"deaf", cutSomeLinks},
	{"flap", flap},
	{"usurp", usurp},
	{"respond-late", respondLate},
	{"unheard", func(w *world) bool { w.isolateOnISRGrowth = true; return true }},
	{"hang", hangDisk},
	{"full", fillDisk},
	{"eio", failSync},
	{"wipe", wipe},
	{"rot", rot},
	{"min", alterMinInSync},
	{"recreate", recreate},
}

// optInFaults has the faults that happen only in runs for which onlyFaults names them.
var optInFaults = []fault{
	{"force", force},
	{"delete", deleteRecords},
	{"fill", func(w *world) bool { w.fillNextSuspect = true; return true }},
	{"behind", func(w *world) bool { w.missMetadata = !w.missMetadata; return true }},
	{"durability", alterDurability},
}

// onlyFaults has the names of the faults for all runs. A fault that is named twice happens twice as
// often. If onlyFaults is empty, each run draws its faults at random.
var onlyFaults []string

// operations has operations of an operator. One run in four has them, in addition to its faults.
var operations = []fault{
	{"stop", stop},
	{"reassign", reassign},
}

// faultNamed returns the fault or operation with this name, or nil.
func faultNamed(name string) *fault {
	all := slices.Concat(commonFaults, optInFaults, operations)
	if i := slices.IndexFunc(all, func(f fault) bool { return f.name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

// drawFaults chooses the faults of a run: all commonFaults, or only up to three of them, which then
// happen more often.
func (w *world) drawFaults(seed uint64) (out []fault) {
	if len(onlyFaults) > 0 {
		for _, name := range onlyFaults {
			out = append(out, *faultNamed(name))
		}
		return out
	}
	var names []string
	for _, f := range commonFaults {
		names = append(names, f.name)
	}
	if w.random.IntN(2) == 0 {
		w.random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		names = names[:1+w.random.IntN(3)]
		slices.Sort(names)
	}
	for _, name := range names {
		out = append(out, commonFaults[slices.IndexFunc(commonFaults, func(f fault) bool { return f.name == name })])
	}
	if seed%4 == 3 {
		out = append(out, operations...)
	}
	return out
}

// causeFaults causes one of the run's faults at random, and schedules its next call.
func (w *world) causeFaults() {
	if w.faultsOver {
		return
	}
	f := w.options.faults[w.random.IntN(len(w.options.faults))]
	if f.cause(w) {
		w.result.Faults[f.name]++
	}
	w.schedule(w.randomAround(w.options.faultInterval), w.causeFaults)
}

// randomRunning returns a random broker whose process runs, or nil.
func (w *world) randomRunning() *broker {
	var up []*broker
	for _, b := range w.brokers {
		if b.process != nil {
			up = append(up, b)
		}
	}
	if len(up) == 0 {
		return nil
	}
	return up[w.random.IntN(len(up))]
}

// startLater starts a broker after a random time.
func (w *world) startLater(b *broker) { w.schedule(w.randomAround(w.options.faultInterval), b.start) }

// kill kills a broker's process and starts the broker again later. The result is false if b is nil.
func (w *world) kill(b *broker) bool {
	if b == nil {
		return false
	}
	b.kill()
	w.startLater(b)
	return true
}

// losePower cuts the power of a broker's machine and starts the broker again later. The result is
// false if b is nil.
func (w *world) losePower(b *broker) bool {
	if b == nil {
		return false
	}
	b.losePower()
	w.startLater(b)
	return true
}

// blackout makes all machines lose their power at once.
func blackout(w *world) bool {
	for _, b := range w.brokers {
		b.losePower()
		w.startLater(b)
	}
	return true
}

// mayLoseAcked reports whether all replicas of a partition may have lost acknowledged records
// although the code has no mistake. This is possible if records need not be on disk
// (durability=replicated). It is also possible after a fault has damaged a disk: the damaged
// replica may have become the only one in sync before its broker could report the damage.
func (w *world) mayLoseAcked() bool {
	return w.options.replicated || w.result.Faults["wipe"]+w.result.Faults["rot"] > 0
}

// permitsUnclean reports whether the topic now permits unclean leader elections. An operator would
// permit them some time after the last fault, if a partition could not get a leader in another way.
func (w *world) permitsUnclean(topic string) bool {
	return w.now > w.options.faultTime+healTime/3 && (w.mayLoseAcked() || w.needsUncleanElection(topic))
}

// needsUncleanElection reports whether the topic has a partition without a leader, because all
// replicas that were in sync last are suspect. An operator must then permit an unclean election.
//
// A power loss can make a log suspect although it still has all acknowledged records. Of the
// records that were not synced, a later one may be on the disk and an earlier one not. Recovery
// then marks the log as suspect.
func (w *world) needsUncleanElection(topic string) bool {
	t := w.controller.image().Topic(topic)
	if t == nil {
		return false
	}
	for i := range t.Partitions {
		p := &t.Partitions[i]
		mayBeIntact := func(id wire.BrokerID) bool { // also true for a broker that is down
			b := w.broker(id).process
			return b == nil || !b.replicaState(logKey{Topic: t.ID, Partition: wire.Partition(i)}).Suspect
		}
		if p.Leader == wire.NoBroker && len(p.ISR)+len(p.ELR) == 0 && len(p.LastKnownELR) > 0 && !slices.ContainsFunc(p.LastKnownELR, mayBeIntact) {
			return true
		}
	}
	return false
}

// excuseLosses is called when partitions get new leaders although all of their replicas may have
// lost records. The parameter elections has the changes of the metadata that make these replicas
// leaders. If such a loss breaks no rule, excuseLosses sets lossExcused for the partition.
func (w *world) excuseLosses(elections []metadata.Record) {
	for _, r := range elections {
		c, ok := r.(*metadata.PartitionChange)
		if !ok {
			continue
		}
		t := w.controller.image().TopicByID(c.Topic)
		if !w.options.replicated && !w.permitsUnclean(t.Name) {
			continue
		}
		for _, p := range w.partitions {
			if p.id == (logKey{Topic: c.Topic, Partition: c.Partition}) {
				if !p.lossExcused {
					p.checkElected(c.Leader)
				}
				p.lossExcused, p.truncationPending, p.electedEpoch = true, true, t.Partitions[c.Partition].LeaderEpoch+1
			}
		}
	}
}

// pause suspends a random process for a while.
func pause(w *world) bool {
	b := w.randomRunning()
	if b == nil || b.paused {
		return false
	}
	w.log("b%d is suspended", b.id)
	b.suspend()
	w.schedule(w.randomAround(2*w.options.faultInterval), func() {
		if b.paused {
			w.log("b%d is resumed", b.id)
			b.resume()
		}
	})
	return true
}

// cutOff cuts all links of a random broker for a while.
func cutOff(w *world) bool {
	b := w.brokers[w.random.IntN(len(w.brokers))]
	return w.cutLinks(b, func(link) bool { return true })
}

// cutSomeLinks cuts some links of a random broker for a while, in one direction or in both.
func cutSomeLinks(w *world) bool {
	b := w.brokers[w.random.IntN(len(w.brokers))]
	return w.cutLinks(b, func(link) bool { return w.random.IntN(2) == 0 })
}

// cutLinks cuts some links of a broker, and repairs them later. These are the links for which the
// given function returns true.
func (w *world) cutLinks(b *broker, which func(link) bool) bool {
	var links []link
	for other := clientID; int(other) <= len(w.brokers); other++ {
		for _, l := range []link{{b.id, other}, {other, b.id}} {
			if other != b.id && !w.network.cut[l] && which(l) {
				links = append(links, l)
				w.network.cut[l] = true
			}
		}
	}
	w.log("cut: %v", links)
	w.schedule(w.randomAround(2*w.options.faultInterval), func() {
		w.network.repair(links)
		w.log("links repaired: %v", links)
	})
	return len(links) > 0
}

// findNotPreferred returns a random partition whose leader is not its preferred leader, although
// the preferred leader is in sync. It also returns these two brokers. p is nil if there is no such
// partition.
func (w *world) findNotPreferred() (p *partitionFacts, leader, preferred wire.BrokerID) {
	var candidates []*partitionFacts
	for _, p := range w.partitions {
		if t := w.controller.image().TopicByID(p.id.Topic); t != nil {
			info := &t.Partitions[p.id.Partition]
			if info.Leader != wire.NoBroker && info.Leader != info.Replicas[0] && slices.Contains(info.ISR, info.Replicas[0]) {
				candidates = append(candidates, p)
			}
		}
	}
	if len(candidates) == 0 {
		return nil, 0, 0
	}
	p = candidates[w.random.IntN(len(candidates))]
	info := &w.controller.image().TopicByID(p.id.Topic).Partitions[p.id.Partition]
	return p, info.Leader, info.Replicas[0]
}

// electPreferred makes the preferred leader of a partition its leader. It does not wait for the present
// leader, like a demotion whose transfer has timed out.
func (w *world) electPreferred(reason string, p *partitionFacts) {
	w.controller.change(reason, func(m *metadata.Image) []metadata.Record {
		records, _ := control.ElectPreferred(m, []wire.TopicPartition{p.name})
		for _, r := range records {
			if c := r.(*metadata.PartitionChange); c.Transfer.IsPending {
				c.Leader, c.BumpLeaderEpoch, c.Transfer = c.Transfer.To, true, metadata.LeaderTransfer{}
			}
		}
		return records
	})
}

// respondLate makes a leader respond late to its followers, while the preferred leader takes its
// place. At this time, the preferred leader has fewer records than the other followers. They do not
// learn of the election, and still fetch from the old leader.
//
// The old leader reads the records for a delayed response only when it sends this response. By then
// it may have learned of the election, truncated its log, and appended records of the new leader.
// So the other followers get records of the new leader from the old one. They must not append these
// records.
func respondLate(w *world) bool {
	p, leader, preferred := w.findNotPreferred()
	if p == nil {
		return false
	}
	between := []link{{leader, preferred}, {preferred, leader}}
	var metadataLinks []link
	for _, b := range w.brokers {
		if b.id != leader && b.id != preferred {
			metadataLinks = append(metadataLinks, link{controllerID, b.id})
		}
	}
	w.network.sever(between)
	w.log("b%d and b%d are cut from each other", leader, preferred)
	w.schedule(w.randomAround(100*time.Millisecond), func() {
		w.lateSender = leader
		w.network.sever(metadataLinks)
		w.log("b%d sends late; cut: %v", leader, metadataLinks)
		w.schedule(w.randomAround(20*time.Millisecond), func() {
			w.electPreferred("respond-late", p)
			w.network.repair(between)
		})
	})
	w.schedule(w.randomAround(800*time.Millisecond), func() {
		w.lateSender = wire.NoBroker
		w.network.repair(metadataLinks)
		w.network.repair(between)
		w.log("links repaired: %v", metadataLinks)
	})
	return true
}

// usurp elects the preferred leader of a partition while this broker is in the ISR but lacks the
// newest records. This broker leads for a short time, without these records. Then the controller
// fences it, and the old leader leads again. The old leader still has the newest records, since it
// has not followed the other broker for long enough to truncate its log.
func usurp(w *world) bool {
	p, leader, preferred := w.findNotPreferred()
	if p == nil {
		return false
	}
	links := []link{{leader, preferred}, {preferred, leader}}
	w.network.sever(links)
	w.log("b%d and b%d are cut from each other", leader, preferred)
	w.schedule(w.randomAround(150*time.Millisecond), func() {
		w.electPreferred("usurp", p)
		w.schedule(w.randomAround(100*time.Millisecond), func() {
			w.log("b%d is fenced", preferred)
			w.controller.change("usurp", func(m *metadata.Image) []metadata.Record { return control.Fence(m, preferred, false) })
		})
	})
	w.schedule(w.randomAround(400*time.Millisecond), func() {
		w.network.repair(links)
	})
	return true
}

// handleISRChange is called when the controller has accepted an ISR that a leader proposed. If
// isolateOnISRGrowth is set and the ISR has grown, this leader is cut off from the controller and
// from the new members, so that it does not learn of the change. A little later the controller
// fences it.
func (w *world) handleISRChange(leader wire.BrokerID, before, after []wire.BrokerID) {
	w.fillSuspectDisk(before, after)
	if !w.isolateOnISRGrowth || w.faultsOver {
		return
	}
	links := []link{{controllerID, leader}}
	for _, id := range after {
		if !slices.Contains(before, id) {
			links = append(links, link{id, leader})
		}
	}
	if len(links) == 1 {
		return
	}
	w.isolateOnISRGrowth = false
	w.network.sever(links)
	w.log("cut: %v", links)
	w.schedule(w.randomAround(800*time.Millisecond), func() {
		w.log("b%d is fenced", leader)
		w.controller.change("unheard", func(m *metadata.Image) []metadata.Record { return control.Fence(m, leader, false) })
	})
	w.schedule(w.randomAround(1200*time.Millisecond), func() {
		w.network.repair(links)
		w.log("links repaired: %v", links)
	})
}

// alterMinInSync changes the topic's min.insync.replicas.
func alterMinInSync(w *world) bool {
	if w.controller.image().Topic("t") == nil {
		return false
	}
	value := fmt.Sprint(1 + w.random.IntN(int(w.options.replicas)))
	w.controller.change("alter", func(m *metadata.Image) []metadata.Record {
		topic := metadata.Resource{Type: metadata.ResourceTopic, Name: "t"}
		records, refusal := control.IncrementalAlterConfigs(m, topic, []control.Alteration{{Name: "min.insync.replicas", Op: control.OpSet, Value: &value}}, nil)
		if refusal != nil {
			w.log("not altered: %v", refusal)
			return nil
		}
		return append(records, control.AdaptToSettings(m, records)...)
	})
	return true
}

// recreate deletes the topic, and later creates another one with the same name.
func recreate(w *world) bool {
	t := w.controller.image().Topic("t")
	if t == nil || w.now > w.options.faultTime-time.Second {
		return false
	}
	for _, p := range w.partitions {
		p.deleted = true
	}
	w.controller.change("delete", func(m *metadata.Image) []metadata.Record {
		records, _ := control.DeleteTopics(m, []wire.TopicID{t.ID})
		return records
	})
	w.schedule(w.randomAround(w.options.faultInterval), func() { w.create("t") })
	return true
}

// flap changes the leader of a partition several times, faster than followers fetch. Each time, the
// controller fences the present leader, as if its process had ended.
func flap(w *world) bool {
	if len(w.partitions) == 0 {
		return false
	}
	p := w.partitions[len(w.partitions)-1-w.random.IntN(min(len(w.partitions), w.options.partitions))] // a partition of the present topic
	var fenceLeader func(n int)
	fenceLeader = func(n int) {
		t := w.controller.image().TopicByID(p.id.Topic)
		if t == nil || w.faultsOver || n == 0 {
			return
		}
		if leader := t.Partitions[p.id.Partition].Leader; leader != wire.NoBroker {
			w.log("b%d is fenced", leader)
			w.controller.change("flap", func(m *metadata.Image) []metadata.Record { return control.Fence(m, leader, false) })
		}
		w.schedule(w.randomAround(w.options.faultInterval/4), func() { fenceLeader(n - 1) })
	}
	fenceLeader(1 + w.random.IntN(6))
	return true
}

// alterDurability changes the topic's durability.
func alterDurability(w *world) bool {
	if w.controller.image().Topic("t") == nil {
		return false
	}
	value := "fsync"
	if w.random.IntN(2) == 0 {
		value = "replicated"
		w.options.replicated = true // from now on, records can be acknowledged before they are on a disk
	}
	w.controller.change("alter", func(m *metadata.Image) []metadata.Record {
		topic := metadata.Resource{Type: metadata.ResourceTopic, Name: "t"}
		records, refusal := control.IncrementalAlterConfigs(m, topic, []control.Alteration{{Name: "durability", Op: control.OpSet, Value: &value}}, nil)
		if refusal != nil {
			w.log("not altered: %v", refusal)
			return nil
		}
		return append(records, control.AdaptToSettings(m, records)...)
	})
	return true
}

// force requests unclean elections for all partitions without a leader, as an operator can do. Some
// live replicas are left out of these elections. Records that only those replicas have are then
// lost.
func force(w *world) bool {
	elected := false
	for _, p := range w.partitions {
		m := w.controller.image()
		t := m.TopicByID(p.id.Topic)
		if t == nil || t.Partitions[p.id.Partition].Leader != wire.NoBroker {
			continue
		}
		s := control.SurveyResults{}
		for _, q := range control.FindElectablePartitions(m, []wire.TopicPartition{p.name}) {
			for _, id := range q.LiveReplicas {
				if b := w.broker(id); b.process != nil && w.registered(b.process) && w.random.IntN(8) > 0 {
					s[control.SurveyKey{Partition: p.id, Broker: id, Epoch: b.process.epoch}] = b.process.replicaState(p.id)
				}
			}
		}
		w.controller.change("force", func(m *metadata.Image) []metadata.Record {
			records, _ := control.ElectUnclean(m, []wire.TopicPartition{p.name}, s)
			if len(records) > 0 {
				p.lossExcused, p.truncationPending, elected = true, true, true
				p.electedEpoch = m.TopicByID(p.id.Topic).Partitions[p.id.Partition].LeaderEpoch + 1
			}
			return records
		})
	}
	return elected
}

// fillSuspectDisk fills the disk of a broker whose suspect replica has just joined the ISR, so that
// the suspect mark cannot be removed. It does this once each time that fillNextSuspect is set.
func (w *world) fillSuspectDisk(before, after []wire.BrokerID) {
	if w.faultsOver || !w.fillNextSuspect {
		return
	}
	for _, id := range after {
		b := w.broker(id)
		if slices.Contains(before, id) || b.process == nil || b.diskFaults.logsFull {
			continue
		}
		for _, h := range b.process.sortedReplicas() {
			if h.log.Suspect() != "" {
				w.log("b%d: disk full, with %s suspect and in sync", b.id, h.facts.name)
				b.diskFaults.logsFull, w.fillNextSuspect = true, false
				w.schedule(w.randomAround(4*time.Second), func() { b.diskFaults.logsFull = false })
				break
			}
		}
	}
}

// deleteRecords requests that a partition's leader delete the records below a random offset. The
// offset is at most the high watermark.
func deleteRecords(w *world) bool {
	if len(w.partitions) == 0 {
		return false
	}
	p := w.partitions[len(w.partitions)-1-w.random.IntN(min(len(w.partitions), w.options.partitions))] // a partition of the present topic
	t := w.controller.image().TopicByID(p.id.Topic)
	if t == nil || t.Partitions[p.id.Partition].Leader == wire.NoBroker {
		return false
	}
	b := w.broker(t.Partitions[p.id.Partition].Leader)
	if b.process == nil || b.paused {
		return false
	}
	h := b.process.replicas[p.id]
	if h == nil || h.partition.CheckLeads(wire.NoLeaderEpoch) != wire.ErrNone || h.partition.HighWatermark() <= h.log.Start() {
		return false
	}
	below := h.log.Start() + 1 + wire.Offset(w.random.Int64N(int64(h.partition.HighWatermark()-h.log.Start())))
	h.touch()
	w.log("b%d %s gets a request to delete the records below %d", b.id, p.name, below)
	p.deleteRequestedBelow = max(p.deleteRequestedBelow, below)
	wait := replica.NewProduceWait(1, func(o []replica.Outcome) { // a ProduceWait serves DeleteRecords too
		w.log("b%d %s responds to the request to delete the records below %d: %s", b.id, p.name, below, o[0].Code)
		if o[0].Code == wire.ErrNone && b.process == h.process {
			p.deletedBelow = max(p.deletedBelow, below)
		}
	})
	h.partition.DeleteRecords(wait, 0, below)
	wait.Start(24*time.Hour, false)
	return true
}

// checkElected checks that no live replica has more of the acknowledged records than the elected
// one. Suspect replicas do not count.
func (p *partitionFacts) checkElected(leader wire.BrokerID) {
	w := p.world
	// findAckedEnd returns the offset up to which a replica has the acknowledged records. It
	// returns -1 if the replica is suspect, or does not exist.
	findAckedEnd := func(id wire.BrokerID) int {
		b := w.broker(id).process
		if b == nil || b.replicas[p.id] == nil || b.replicas[p.id].log.Suspect() != "" {
			return -1
		}
		h := b.replicas[p.id]
		start, end := int(h.log.Start()), int(h.log.Start())
		for i, e := range h.readEntries(0, min(h.log.End(), wire.Offset(len(p.acked)))) {
			if p.acked[start+i] != e {
				break
			}
			end = start + i + 1
		}
		return end
	}
	t := w.controller.image().TopicByID(p.id.Topic)
	info := &t.Partitions[p.id.Partition]
	for _, id := range info.Replicas {
		if b := w.controller.image().Broker(id); b != nil && b.Live() && findAckedEnd(id) > findAckedEnd(leader) && findAckedEnd(leader) >= 0 {
			w.fail("worse replica elected: %s is led by broker %d, which has the acknowledged records up to offset %d of %d, and broker %d has them up to %d (last in sync were %v)", p.name, leader, findAckedEnd(leader), len(p.acked), id, findAckedEnd(id), info.LastKnownELR)
		}
	}
}
