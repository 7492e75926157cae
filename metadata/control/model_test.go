package control

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// entry is a record of the model: the epoch in which it was written, and a unique number.
type entry struct {
	epoch wire.LeaderEpoch
	value int
}

// world is a model of a cluster with one partition. The log of each replica is a list of entries.
// Some methods do at once what a leader, a follower or the controller does in several steps: fetch,
// for example, copies the leader's whole log. The metadata, and the plans that change it, are the
// real ones.
type world struct {
	*testState
	t          *rapid.T
	logs       map[wire.BrokerID][]entry
	synced     map[wire.BrokerID]int  // number of entries of each log that are on disk
	suspect    map[wire.BrokerID]bool // the replica may have lost records that were on disk
	committed  []entry                // all entries below the highest high watermark so far
	lastValue  int                    // value of the newest entry
	hadUnclean bool                   // there was an unclean election, so records that were committed before it may be lost
}

func (w *world) leader() wire.BrokerID { return w.partition().Leader }

// minimum returns the min.insync.replicas that a broker uses when it leads.
func (w *world) minimum(leader wire.BrokerID) int {
	s := Settings{Broker: leader}
	if n := w.image().Broker(leader).MinInSync; n > 0 {
		s.Static = map[string]string{MinInSyncSetting: strconv.Itoa(int(n))}
	}
	return s.MinInSync(w.image(), "t", new(w.partition()))
}

// acksBeforeSync reports whether the leader acknowledges records that are not on disk.
func (w *world) acksBeforeSync() bool { return newElectionRules(w.image()).acksBeforeSync("t") }

// setLog replaces the log of a replica. With durability=fsync the new log is synced at once.
func (w *world) setLog(id wire.BrokerID, log []entry) {
	w.synced[id] = min(w.synced[id], len(commonPrefix(w.logs[id], log)))
	w.logs[id] = log
	if !w.acksBeforeSync() {
		w.synced[id] = len(log)
	}
	w.advanceWatermark()
}

// countedEntries returns the entries of a replica that count for the high watermark.
func (w *world) countedEntries(id wire.BrokerID) []entry {
	if w.acksBeforeSync() {
		return w.logs[id]
	}
	return w.logs[id][:w.synced[id]]
}

func (w *world) appendEntry() {
	if leader := w.leader(); leader != wire.NoBroker {
		w.lastValue++
		w.setLog(leader, append(slices.Clip(w.logs[leader]), entry{w.partition().LeaderEpoch, w.lastValue}))
	}
}

// fetch makes a follower's log equal to the leader's log.
func (w *world) fetch(id wire.BrokerID) {
	leader := w.leader()
	if b := w.image().Broker(id); leader == wire.NoBroker || leader == id || b == nil || b.Fenced {
		return
	}
	w.suspect[id] = false
	w.setLog(id, slices.Clone(w.logs[leader]))
}

// advanceWatermark moves the high watermark to the end of the entries that all in-sync replicas
// have, if the ISR is large enough.
func (w *world) advanceWatermark() {
	p := w.partition()
	if p.Leader == wire.NoBroker || len(p.ISR) < min(w.minimum(p.Leader), len(p.Replicas)) {
		return
	}
	common := w.countedEntries(p.Leader)
	for _, id := range p.ISR {
		common = commonPrefix(common, w.countedEntries(id))
	}
	if len(common) > len(w.committed) {
		w.committed = slices.Clone(common)
	}
}

func commonPrefix(a, b []entry) []entry {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return a[:n]
}

// requestISR makes the leader request an ISR: the live replicas that have all of the leader's
// records, except the replica on the given broker. NoBroker: there is no exception.
func (w *world) requestISR(drop wire.BrokerID) {
	p := w.partition()
	leader := p.Leader
	if leader == wire.NoBroker || leader == drop {
		return
	}
	var isr []ISRMember
	isrSynced := !w.acksBeforeSync()
	for _, id := range p.Replicas {
		b := w.image().Broker(id)
		if id == leader || b != nil && b.Live() && id != drop && len(commonPrefix(w.countedEntries(id), w.logs[leader])) == len(w.logs[leader]) {
			isr = append(isr, ISRMember{Broker: id, Epoch: -1})
			isrSynced = isrSynced && w.synced[id] >= len(w.committed)
		}
	}
	records, results, refusal := AlterPartition(w.image(), leader, w.image().Broker(leader).Epoch, []AlterISR{{Topic: testTopicID, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.Epoch, ISR: isr, Synced: isrSynced}})
	if refusal != nil || results[0].Code != wire.ErrNone && results[0].Code != wire.ErrNewLeaderElected {
		w.t.Fatalf("AlterPartition returned %+v for the ISR %v of the partition %+v: refusal %v, leader %v; want it accepted", results, isr, p, refusal, w.state.Image().Broker(leader))
	}
	w.commitPlan("a change of the ISR", records)
	w.advanceWatermark()
}

// commitPlan commits a plan and checks the partition after it.
func (w *world) commitPlan(what string, records []metadata.Record) {
	if len(records) == 0 {
		return
	}
	before := w.partition()
	w.commit(records...)
	w.commit(ElectEligible(w.image(), w.image(), w.survey(w.stateOf))...)
	w.check(what, before)
}

func (w *world) check(what string, before metadata.PartitionInfo) {
	p, m := w.partition(), w.image()
	fail := func(format string, args ...any) {
		w.t.Helper()
		w.t.Fatalf("after %s: %s\nbefore %+v\nafter  %+v\ncommitted %v\nlogs %v", what, fmt.Sprintf(format, args...), before, p, w.committed, w.logs)
	}
	all := slices.Concat(p.ISR, p.ELR, p.LastKnownELR)
	if len(union(nil, all)) != len(all) || len(without(all, p.Replicas)) > 0 {
		fail("ISR, ELR and LastKnownELR overlap, or have a broker without a replica")
	}
	if len(union(nil, p.Replicas)) != len(p.Replicas) || len(p.Replicas) == 0 || len(without(union(p.Adding, p.Removing), p.Replicas)) > 0 {
		fail("a replica is repeated, there are no replicas, or Adding and Removing have a broker without a replica")
	}
	if p.LeaderEpoch < before.LeaderEpoch || p.Leader != before.Leader && p.LeaderEpoch == before.LeaderEpoch {
		fail("the leader epoch went back, or did not rise with a new leader")
	}
	e := newElectionRules(m)
	if to := p.Transfer.To; p.Transfer.IsPending && (to == p.Leader || !slices.Contains(p.ISR, to) || !e.live(to)) {
		fail("the next leader is not a live follower in the ISR")
	}
	switch {
	case p.Leader == wire.NoBroker:
		if len(p.ISR) > 0 || slices.ContainsFunc(p.ELR, e.live) {
			fail("there is no leader, though the ISR is not empty or a live replica is eligible")
		}
	case !slices.Contains(p.ISR, p.Leader) || m.Broker(p.Leader) == nil || m.Broker(p.Leader).Fenced:
		fail("the leader is not in the ISR, or is fenced or not registered")
	}
	for _, id := range p.ISR {
		if b := m.Broker(id); b == nil || b.Fenced {
			fail("broker %d is in the ISR, though it is fenced or not registered", id)
		}
	}
	if !w.hadUnclean {
		for _, id := range slices.Concat(p.ISR, p.ELR) {
			if len(commonPrefix(w.logs[id], w.committed)) < len(w.committed) {
				fail("broker %d is in the ISR or the ELR, though it lacks committed records", id)
			}
		}
	}
}

// restart registers a broker again after a restart, in which its replica may have lost records.
func (w *world) restart(id wire.BrokerID) {
	old := w.image().Broker(id)
	r := metadata.RegisterBroker{Broker: id, Directory: wire.UUID{byte(id)}, Generation: 1, Features: SupportedFeatures(), MinInSync: int32(rapid.IntRange(0, 2).Draw(w.t, "min.insync.replicas in the file"))}
	if old != nil {
		r.Generation = old.Generation + 1
	}
	var d Damage
	switch rapid.IntRange(0, 3).Draw(w.t, "damage") {
	case 0:
		d.Lossy = true
		w.logs[id] = w.logs[id][:rapid.IntRange(w.synced[id], len(w.logs[id])).Draw(w.t, "kept")]
	case 1:
		w.suspect[id] = true
		w.logs[id] = w.logs[id][:rapid.IntRange(0, len(w.logs[id])).Draw(w.t, "kept")]
	}
	w.synced[id] = min(w.synced[id], len(w.logs[id]))
	if w.suspect[id] {
		d.Suspects = []wire.TopicIDPartition{{Topic: testTopicID}}
	}
	records, _, refusal := Register(w.image(), r, d)
	if refusal != nil {
		w.t.Fatalf("register a restarted broker: refused with %v", refusal)
	}
	w.commitPlan("restart of "+strconv.Itoa(int(id)), records)
}

// stateOf returns what a broker reports about its replica.
func (w *world) stateOf(id wire.BrokerID) ReplicaState {
	s := ReplicaState{LastEpoch: wire.NoLeaderEpoch, End: wire.Offset(len(w.logs[id])), Suspect: w.suspect[id]}
	if n := len(w.logs[id]); n > 0 {
		s.LastEpoch = w.logs[id][n-1].epoch
	}
	for i, e := range w.logs[id] {
		if i == 0 || e.epoch != w.logs[id][i-1].epoch {
			s.EpochStarts = append(s.EpochStarts, wire.EpochStart{Epoch: e.epoch, Start: wire.Offset(i)})
		}
	}
	s.Unresponsive = !w.image().Broker(id).Live()
	return s
}

// electFromSurvey collects replica states and elects a leader from them, as the controller does for
// a partition without a leader. It checks that no surveyed replica has more committed records than
// the new leader.
func (w *world) electFromSurvey(unclean bool) {
	allowed := func(string) bool { return unclean }
	m := w.image()
	survey := SurveyResults{}
	list := FindLeaderless(m, allowed)
	for _, q := range list {
		for _, id := range q.LiveReplicas {
			survey[SurveyKey{Partition: q.Partition, Broker: id, Epoch: m.Broker(id).Epoch}] = w.stateOf(id)
		}
	}
	p := w.partition()
	records := ElectLeaderless(m, allowed, survey)
	if len(records) == 0 {
		return
	}
	w.hadUnclean = w.hadUnclean || unclean
	most := 0
	for _, id := range union(list[0].LiveReplicas, p.LastKnownELR) {
		if m.Broker(id) != nil && !w.suspect[id] {
			most = max(most, len(commonPrefix(w.logs[id], w.committed)))
		}
	}
	if unclean || len(p.LastKnownELR) > 0 {
		// Some committed records may be lost for good, but not if one of the surveyed replicas
		// still has them and is not suspect.
		leader := records[0].(*metadata.PartitionChange).Leader
		if got := len(commonPrefix(w.logs[leader], w.committed)); got < most && !w.hadUnclean {
			w.t.Fatalf("broker %d was elected with %d of %d committed records, though another replica has %d: %+v, logs %v, committed %v", leader, got, len(w.committed), most, p, w.logs, w.committed)
		}
		w.committed = slices.Clone(commonPrefix(w.logs[leader], w.committed))
	}
	w.suspect[records[0].(*metadata.PartitionChange).Leader] = false
	w.commitPlan("an election by replica states", records)
}

// Brokers, replicas and settings change at random. Until there is an unclean election, all members
// of the ISR and the ELR have all committed records. The partition has a leader whenever an
// eligible replica is live, and the leader epoch rises with each new leader. When all replicas have
// lost records, the most complete one becomes leader.
func TestEligibleReplicasHaveAllCommittedRecords(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		replicas := ids(1, 2, 3)[:rapid.IntRange(1, 3).Draw(t, "replicas")]
		p := &metadata.PartitionRecord{Replicas: replicas, ISR: replicas, Leader: 1}
		minInFile := int32(rapid.IntRange(0, 3).Draw(t, "min.insync.replicas in the file"))
		var settings []metadata.Record
		if rapid.Bool().Draw(t, "replicated") {
			settings = append(settings, topicSetting("durability", "replicated"))
		}
		if rapid.Bool().Draw(t, "newly founded") {
			settings = newlyFounded(settings...)
		}
		w := &world{testState: newStateWithTopic(t, 4, p, settings...), t: t, logs: map[wire.BrokerID][]entry{}, synced: map[wire.BrokerID]int{}, suspect: map[wire.BrokerID]bool{}}
		for id := wire.BrokerID(1); id <= 4; id++ {
			w.commit(&metadata.RegisterBroker{Broker: id, Directory: wire.UUID{byte(id)}, Generation: 1, MinInSync: minInFile}, &metadata.BrokerState{Broker: id})
		}
		drawBroker := func() wire.BrokerID { return wire.BrokerID(rapid.IntRange(1, 4).Draw(t, "broker")) }
		t.Repeat(map[string]func(*rapid.T){
			"append":                          func(*rapid.T) { w.appendEntry() },
			"fetch":                           func(*rapid.T) { w.fetch(drawBroker()) },
			"request the largest ISR":         func(*rapid.T) { w.requestISR(wire.NoBroker) },
			"request an ISR without a broker": func(*rapid.T) { w.requestISR(drawBroker()) },
			"fence": func(*rapid.T) {
				if id := drawBroker(); w.image().Broker(id) != nil {
					const shutdown = false
					w.commitPlan("fencing", Fence(w.image(), id, shutdown))
				}
			},
			"silent heirs": func(*rapid.T) {
				w.commitPlan("silent heirs", KeepEligible(w.image(), drawBroker(), ids(drawBroker(), drawBroker())))
			},
			"unfence":                 func(*rapid.T) { w.commitPlan("unfencing", Unfence(w.image(), drawBroker())) },
			"shutdown":                func(*rapid.T) { w.commitPlan("the beginning of a shutdown", BeginShutdown(w.image(), drawBroker())) },
			"restart":                 func(*rapid.T) { w.restart(drawBroker()) },
			"elect by replica states": func(*rapid.T) { w.electFromSurvey(rapid.IntRange(0, 5).Draw(t, "unclean") == 0) },
			"balance": func(*rapid.T) {
				records, _ := BalanceLeaders(w.image(), 0, 10)
				w.commitPlan("the return of preferred leaders", records)
			},
			"set the minimum": func(*rapid.T) {
				c := topicSetting("min.insync.replicas", strconv.Itoa(rapid.IntRange(1, 3).Draw(t, "minimum")))
				if rapid.Bool().Draw(t, "unset") {
					c.Value = nil
				}
				records := []metadata.Record{c}
				w.commitPlan("a change of a setting", append(records, AdaptToSettings(w.image(), records)...))
				w.advanceWatermark()
			},
			"set the durability": func(*rapid.T) {
				c := topicSetting("durability", rapid.SampledFrom([]string{"fsync", "replicated"}).Draw(t, "durability"))
				w.commitPlan("a change of a setting", append([]metadata.Record{c}, AdaptToSettings(w.image(), []metadata.Record{c})...))
				w.advanceWatermark()
			},
			"sync": func(*rapid.T) {
				id := drawBroker()
				w.synced[id] = len(w.logs[id])
				w.advanceWatermark()
			},
			"reassign": func(*rapid.T) {
				q := Reassignment{Topic: "t"}
				for _, id := range rapid.Permutation(ids(1, 2, 3, 4)).Draw(t, "target")[:rapid.IntRange(0, 4).Draw(t, "factor")] {
					if w.image().Broker(id) != nil {
						q.Replicas = append(q.Replicas, id) // if it stays nil, this is a cancellation
					}
				}
				const keepFactor = false
				allowsUnclean := func(string) bool { return false }
				records, _ := Reassign(w.image(), Policy{}, []Reassignment{q}, keepFactor, allowsUnclean)
				w.commitPlan("a reassignment", records)
				w.advanceWatermark()
			},
			"confirm a transfer": func(*rapid.T) {
				if p := w.partition(); p.Transfer.IsPending {
					w.commitPlan("a confirmation", w.confirmTransfer(p))
				}
			},
			"end a transfer": func(*rapid.T) { w.commitPlan("a timeout", SkipTransfers(w.image(), w.leader(), nil)) },
			"settle":         func(*rapid.T) { w.commitPlan("SettlePartitions", SettlePartitions(w.image())) },
			"unregister": func(*rapid.T) {
				if id := drawBroker(); w.image().Broker(id) != nil && rapid.IntRange(0, 3).Draw(t, "really") == 0 {
					records, _ := Unregister(w.image(), id)
					w.commitPlan("unregistration", records)
				}
			},
		})
	})
}
