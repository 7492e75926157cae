package control

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// balanced is a cluster with a balancer. The topic "t" has 24 partitions of 100 MB on the brokers 1 to 3,
// and broker 4 is empty.
type balanced struct {
	*testState
	Balancer
	t        *testing.T
	now      time.Time
	settings BalancerSettings
	disks    map[wire.BrokerID]DiskInPlan
	begun    []Move
}

func newBalanced(t *testing.T) *balanced {
	var more []metadata.Record
	for i := range wire.BrokerID(24) {
		replicas := ids(1+i%3, 1+(i+1)%3, 1+(i+2)%3)
		more = append(more, &metadata.PartitionRecord{Topic: testTopicID, Partition: wire.Partition(i), Replicas: replicas, ISR: replicas, Leader: replicas[0]})
	}
	return &balanced{
		testState: newStateWithTopic(t, 4, more[0].(*metadata.PartitionRecord), more[1:]...), t: t, now: time.Unix(1e9, 0), disks: map[wire.BrokerID]DiskInPlan{},
		settings: BalancerSettings{IsEnabled: true, Delay: time.Minute, BalanceLimits: BalanceLimits{10, 85}, ElectsLeaders: true},
	}
}

// run drives the balancer, and returns how many moves it has begun. With complete, each takes one step.
func (b *balanced) run(d time.Duration, complete bool) int {
	before := len(b.begun)
	for end := b.now.Add(d); b.now.Before(end); b.now = b.now.Add(time.Second) {
		if complete {
			b.completeMoves()
		}
		if m := b.image(); b.Observe(b.now, m, b.settings) {
			b.Plan(b.now, m, b.settings, b.reports())
		}
		records, begun := b.Advance(b.now, b.image(), b.settings)
		if b.begun = append(b.begun, begun...); len(records) > 0 {
			b.commitAndTransfer(records...)
		}
	}
	b.Observe(b.now, b.image(), b.settings)
	return len(b.begun) - before
}

func (b *balanced) reports() map[wire.BrokerID]LoadReport {
	out := map[wire.BrokerID]LoadReport{}
	for _, x := range b.image().Live() {
		load := TopicLoad{Topic: testTopicID}
		for i, p := range b.image().Topic("t").Partitions {
			if p.Leader == x.Broker {
				load.Partitions = append(load.Partitions, [4]int64{int64(i), 100e6, 0, 1000})
			}
		}
		out[x.Broker] = LoadReport{Disk: b.disks[x.Broker], Topics: []TopicLoad{load}}
	}
	return out
}

func (b *balanced) completeMoves() {
	for i, p := range b.image().Topic("t").Partitions {
		if p.Reassigning() {
			b.setISR(wire.Partition(i), p.Replicas)
		}
	}
}

func (b *balanced) setISR(i wire.Partition, isr []wire.BrokerID) {
	t := b.image().Topic("t")
	want := unchanged(&t.Partitions[i])
	want.isr, want.requestedByLeader = isr, true
	b.commitAndTransfer(newElectionRules(b.image()).planChange(t, i, want))
}

func (b *balanced) reassign(isPlanned bool, list ...Reassignment) {
	records, refusals := Reassign(b.image(), Policy{}, list, true, nil)
	if slices.ContainsFunc(refusals, func(r *Refusal) bool { return r != nil }) {
		b.t.Fatal(refusals)
	}
	b.commitAndTransfer(append(records, NoteReassignments(b.image(), list, refusals, isPlanned)...)...)
}

func (b *balanced) wantStatus(state BalancerState, reason string) {
	b.t.Helper()
	if s := b.Status(b.image(), b.settings); s.State != state || !strings.Contains(s.Reason, reason) {
		b.t.Errorf("the status is %+v, want %s with %q", s, state, reason)
	}
}

func TestTheBalancerFillsANewBrokerAfterTheDelayAndThenRests(t *testing.T) {
	b := newBalanced(t)
	if n := b.run(59*time.Second, true); n > 0 {
		t.Errorf("%d moves began before the delay was over", n)
	}
	b.wantStatus(BalancerWaiting, "broker 4 has 0% of its share of bytes")
	b.run(time.Minute, false)
	if b.wantStatus(BalancerMoving, "broker 4"); len(b.running) != largeMovesPerBroker {
		t.Errorf("%d moves are under way, want %d", len(b.running), largeMovesPerBroker)
	}
	b.Balancer = Balancer{} // another controller takes over
	b.run(5*time.Minute, true)
	holds, leads := map[wire.BrokerID]int{}, map[wire.BrokerID]int{}
	for _, p := range b.image().Topic("t").Partitions {
		for _, id := range p.Replicas {
			holds[id]++
		}
		leads[p.Leader]++
	}
	for id := range wire.BrokerID(4) {
		if holds[id+1] != 18 || abs(int64(leads[id+1]-6)) > 1 {
			t.Errorf("the brokers hold %v and lead %v, want 18 and about 6 each", holds, leads)
		}
	}
	if n := b.run(time.Hour, true); n > 0 || bytesOf(b.begun) != 18*100e6 {
		t.Errorf("%d further moves began, and %d bytes were copied in all; want none, and 18 replicas", n, bytesOf(b.begun))
	}
	b.wantStatus(BalancerBalanced, "")
	if records := ForgetBalanceNotes(b.image(), b.now); len(records) > 0 {
		t.Errorf("young notes are forgotten: %s", recordsText(records))
	}
	if b.commit(ForgetBalanceNotes(b.image(), b.now.Add(moveMemory))...); len(b.image().ConfigResources(metadata.ResourceBalance)) > 0 {
		t.Error("old notes stay")
	}
}

func TestTheBalancerStandsStill(t *testing.T) {
	for reason, cause := range map[string]func(*balanced){
		"broker 2 is down":            func(b *balanced) { b.fence(2) },
		"a replica of t:23 is behind": func(b *balanced) { b.setISR(23, ids(3, 1)) },
		"another reassignment of t:0": func(b *balanced) { b.reassign(true, Reassignment{"t", 0, ids(1, 2, 4)}) },
		"cluster.balance.enable":      func(b *balanced) { b.settings.IsEnabled = false },
	} {
		b := newBalanced(t)
		cause(b)
		if n, s := b.run(time.Hour, false), b.Status(b.image(), b.settings); n > 0 || !strings.Contains(s.Reason, reason) {
			t.Errorf("%s: %d moves began, and the status is %+v", reason, n, s)
		}
	}
}

func TestTheBalancerLeavesTopicsAlone(t *testing.T) {
	for name, c := range map[string]struct {
		cause   func(*balanced)
		isAlone bool
	}{
		"opted out":     {func(b *balanced) { b.commit(topicSetting(BalanceSetting, "never")) }, true},
		"moved by hand": {func(b *balanced) { b.reassign(false, Reassignment{"t", 0, ids(1, 2, 4)}) }, true},
		"led by hand":   {func(b *balanced) { b.reassign(false, Reassignment{"t", 0, ids(2, 1, 3)}) }, true},
		"moved by plan": {func(b *balanced) { b.reassign(true, Reassignment{"t", 0, ids(1, 2, 4)}) }, false},
		"opted in": {func(b *balanced) {
			b.reassign(false, Reassignment{"t", 0, ids(1, 2, 4)})
			b.commit(topicSetting(BalanceSetting, "always"))
		}, false},
		"drained": {func(b *balanced) {
			b.commit(&metadata.ConfigRecord{Resource: ownResource(3), Name: "cordoned.log.dirs", Value: new("*")})
			b.reassign(false, Reassignment{"t", 0, ids(1, 2, 4)})
		}, false},
	} {
		b := newBalanced(t)
		c.cause(b)
		if n := b.run(10*time.Minute, true); (n == 0) != c.isAlone {
			t.Errorf("%s: %d moves began", name, n)
		}
	}
	b := newBalanced(t)
	records, _ := CreateTopics(b.image(), TopicRules{MaxPartitions: 1}, []NewTopic{{Name: "u", ID: wire.TopicID{7}, Partitions: -1, Replicas: -1, Assignment: []ManualPartition{{0, ids(1)}}}})
	if b.commit(records...); !IsLeftAlone(b.image(), b.image().Topic("u")) {
		t.Error("a topic that was created with an assignment is not left alone")
	}
	b.commit(&metadata.RemoveTopic{Topic: wire.TopicID{7}})
	if b.commit(ForgetBalanceNotes(b.image(), b.now)...); len(b.image().ConfigResources(metadata.ResourceBalance)) > 0 {
		t.Error("the note about a deleted topic stays")
	}
}

// An operator's reassignment replaces a move of the balancer, which does not try that move again.
func TestTheBalancerDoesNotUndoACancellation(t *testing.T) {
	b := newBalanced(t)
	b.run(70*time.Second, false)
	i := b.running[0].Partition
	b.reassign(false, Reassignment{"t", i, nil})
	if n := b.run(59*time.Second, true); n > 0 {
		t.Errorf("%d moves began within the delay after the cancellation", n)
	}
	b.run(time.Hour, true)
	if p := b.image().Topic("t").Partitions[i]; slices.Contains(p.Replicas, 4) || bytesOf(b.begun) < 18*100e6 {
		t.Errorf("partition %d is on %v, and %d bytes were planned; want other partitions on broker 4", i, p.Replicas, bytesOf(b.begun))
	}
}

func TestAFullDiskDoesNotWaitForTheDelay(t *testing.T) {
	b := newBalanced(t)
	for id := range wire.BrokerID(4) {
		b.disks[id+1] = DiskInPlan{Total: 10e9, Free: 7e9}
	}
	b.disks[2] = DiskInPlan{Total: 10e9, Free: 1e9}
	if n := b.run(2*time.Second, false); n == 0 || slices.ContainsFunc(b.begun, func(m Move) bool { return slices.Contains(m.To, 2) }) {
		t.Errorf("got the moves %+v, want some off broker 2", b.begun)
	}
	if b.run(30*time.Second, false); b.Status(b.image(), b.settings).Bytes > 11*100e6 {
		t.Errorf("the status is %+v, want 1 GB to move, also after further reports", b.Status(b.image(), b.settings))
	}
}

func TestDirectoriesAreEvenedOutAcrossFileSystemsOnly(t *testing.T) {
	for _, second := range []string{"a", "b"} {
		dirs := []BrokerInPlan{{Broker: 0, Usable: true, Disk: DiskInPlan{ID: "a", Total: 1e12, Free: 9e11}}, {Broker: 1, Usable: true, Disk: DiskInPlan{ID: second, Total: 1e12, Free: 9e11}}}
		dirs = append(dirs, BrokerInPlan{Broker: 2, Usable: true, Disk: dirs[0].Disk})
		var replicas []PartitionInPlan
		for i := range wire.Partition(10) {
			replicas = append(replicas, PartitionInPlan{Topic: "t", Partition: i, Replicas: ids(0), Bytes: 1e9, Fixed: i == 9})
		}
		var b DirectoryBalancer
		moves := 0
		for s := range int64(600) {
			if m, ok := b.Next(time.Unix(1e9+s, 0), dirs, replicas, BalancerSettings{Delay: time.Minute, BalanceLimits: BalanceLimits{10, 85}}); ok {
				if replicas[m.Partition].Replicas, moves = m.To, moves+1; s < 60 || m.Fixed || m.To[0] == 2 {
					t.Errorf("got the move %+v after %d s", m, s)
				}
			}
		}
		if want := map[string]int{"a": 0, "b": 5}[second]; moves != want {
			t.Errorf("file systems a and %s: got %d moves, want %d", second, moves, want)
		}
	}
}

// The files of a moved replica stay for a while, and the next report is up to 30 s away.
func TestMovesWithinOneFileSystemDoNotFillIt(t *testing.T) {
	b := newBalanced(t)
	b.settings.Delay = 5 * time.Minute
	for id := range wire.BrokerID(4) {
		b.disks[id+1] = DiskInPlan{ID: "one", Total: 9e9, Free: 1.5e9}
	}
	if n := b.run(329*time.Second, true); n == 0 || bytesOf(b.begun) > 1.05e9 {
		t.Errorf("%d moves with %d bytes began between two reports; want a twentieth of the disk left free", n, bytesOf(b.begun))
	}
}

// The disk has 63 % now, with most of the two running copies. It will have less than 70 %.
func TestARunningCopyDoesNotMakeADiskTooFull(t *testing.T) {
	b := newBalanced(t)
	b.run(70*time.Second, false)
	b.reassign(true, Reassignment{"t", 23, ids(3, 1, 4)})
	b.setISR(23, ids(3, 1, 2, 4))
	b.disks[4] = DiskInPlan{Total: 800e6, Free: 300e6}
	if b.run(30*time.Second, false); slices.ContainsFunc(b.begun, func(m Move) bool { return m.MakesRoom }) {
		t.Errorf("got the moves %+v, want none that make room", b.begun)
	}
}

func TestAStuckMoveDoesNotStopTheBalancer(t *testing.T) {
	b := newBalanced(t)
	b.run(2*time.Minute, false)
	stuck := b.running[0].Partition
	runBeside := func(d time.Duration) (begun int) {
		for range d / time.Second {
			for _, id := range b.running {
				if id.Partition != stuck {
					b.setISR(id.Partition, b.image().Topic("t").Partitions[id.Partition].Replicas)
				}
			}
			begun += b.run(time.Second, false)
		}
		return begun
	}
	runBeside(stallLimit + 5*time.Minute)
	b.wantStatus(BalancerMoving, "has taken over an hour")
	b.disks[1] = DiskInPlan{Total: 1e12, Free: 9e11, MostFree: 9e11}
	for id := range wire.BrokerID(3) {
		b.disks[id+2] = DiskInPlan{Total: 4e12, Free: 3e12, MostFree: 3e12}
	}
	if runBeside(10*time.Minute) == 0 {
		t.Error("no move began beside the stuck one; want broker 1 to shed replicas, since its disk is small")
	}
}

// even returns a cluster in which the balancer has given broker 4 its share.
func even(t *testing.T) *balanced {
	b := newBalanced(t)
	b.commit(topicSetting(BalanceSetting, "always"))
	b.run(10*time.Minute, true)
	b.wantUneven("")
	return b
}

// reassignAll reassigns each partition for which f returns other replicas, one at a time.
func (b *balanced) reassignAll(f func(replicas []wire.BrokerID) []wire.BrokerID) {
	for i, p := range b.image().Topic("t").Partitions {
		if to := f(p.Replicas); !slices.Equal(to, p.Replicas) {
			b.reassign(false, Reassignment{"t", wire.Partition(i), to})
			b.completeMoves()
		}
	}
}

func (b *balanced) setCordon(broker wire.BrokerID, value string) {
	records, refusal := IncrementalAlterConfigs(b.image(), ownResource(broker), []Alteration{{Name: "cordoned.log.dirs", Value: &value}}, nil)
	if refusal != nil {
		b.t.Fatal(refusal)
	}
	b.commit(records...)
}

func (b *balanced) wantShare(broker wire.BrokerID, wantHolds, wantLeads int64) {
	b.t.Helper()
	var holds, leads int64
	for _, p := range b.image().Topic("t").Partitions {
		if at := slices.Index(p.Replicas, broker); at == 0 {
			holds, leads = holds+1, leads+1
		} else if at > 0 {
			holds++
		}
	}
	if holds != wantHolds || abs(leads-wantLeads) > min(wantLeads, 2) {
		b.t.Errorf("broker %d holds %d replicas and is preferred for %d; want %d and %d", broker, holds, leads, wantHolds, wantLeads)
	}
}

func (b *balanced) wantUneven(want string) {
	b.t.Helper()
	if got := strings.Join(b.Status(b.image(), b.settings).Uneven, "; "); !strings.Contains(got, want) || want == "" && got != "" {
		b.t.Errorf("the status says %q, want %q", got, want)
	}
}

func TestTheBalancerDoesNotUndoWhatClientsDidToAWholeBroker(t *testing.T) {
	all := ids(1, 2, 3, 4)
	off2 := func(r []wire.BrokerID) []wire.BrokerID { return without(union(r, all), ids(2))[:3] }
	for name, c := range map[string]struct {
		cause        func(*balanced)
		holds, leads int64
		says         string
	}{
		"emptied": {func(b *balanced) { b.reassignAll(off2) }, 0, 0, "broker 2 gets no replicas from it, since a client has emptied"},
		"drained": {func(b *balanced) { b.setCordon(2, "*"); b.reassignAll(off2) }, 0, 0, "broker 2 gets no replicas, since it is cordoned"},
		"demoted": {func(b *balanced) {
			b.reassignAll(func(r []wire.BrokerID) []wire.BrokerID { return union(without(r, ids(2)), r) })
		}, 18, 0, "broker 2 is made the preferred leader of no partition"},
	} {
		t.Run(name, func(t *testing.T) {
			b := even(t)
			c.cause(b)
			b.Balancer = Balancer{} // another controller takes over
			b.run(10*time.Minute, true)
			b.wantShare(2, c.holds, c.leads)
			b.wantUneven(c.says)
			b.setCordon(2, "")
			b.run(10*time.Minute, true)
			b.wantShare(2, 18, 6)
			b.wantUneven("")
		})
	}
}

func TestCancellingTheFirstMovesToABrokerDoesNotEmptyIt(t *testing.T) {
	b := newBalanced(t)
	b.run(70*time.Second, false)
	for _, id := range b.running {
		b.reassign(false, Reassignment{"t", id.Partition, nil})
	}
	b.run(10*time.Minute, true)
	b.wantShare(4, 18, 6)
}

func TestTheStatusSaysWhyABrokerStaysUneven(t *testing.T) {
	b := newBalanced(t)
	b.commit(topicSetting(BalanceSetting, "never"))
	b.run(10*time.Minute, true)
	b.wantUneven("broker 4 keeps 0% of its share of bytes, since only moves of topics that it leaves alone")

	b = newBalanced(t)
	for i := range wire.Partition(20) {
		b.commit(moveNote{At: b.now.Unix(), Seen: ids(4)}.record(partitionNotes(testTopicID, i)))
	}
	b.run(10*time.Minute, true)
	b.wantUneven("broker 4 keeps 22% of its share of bytes, since for 24 hours")
	b.setCordon(4, "")
	b.run(10*time.Minute, true)
	b.wantShare(4, 18, 6)
}

func TestTheBalancerOnlyFreesDisksWhileABrokerIsFull(t *testing.T) {
	for free, wantsMoves := range map[int64]bool{10e6: true, 2e9: false} { // the second disk lacks inodes
		b := newBalanced(t)
		b.disks[3] = DiskInPlan{Total: 3e9, Free: free}
		b.commit(NoteFullDisks(b.image(), AllLatencies{3: {Fullness: Full}})...)
		b.setISR(0, ids(1, 2))
		if n := b.run(5*time.Minute, false); (n > 0) != wantsMoves {
			t.Errorf("with %d bytes free, %d moves began; want moves: %t", free, n, wantsMoves)
		}
		if !wantsMoves {
			b.wantStatus(BalancerWaiting, "broker 3 has a full disk")
		}
		for _, move := range b.begun {
			if !sameMembers(move.To, ids(1, 2, 4)) {
				t.Errorf("a partition moves to %v, want only moves from broker 3 to 4", move.To)
			}
		}
	}
}

func TestOnlyAFullBrokerGivesReplicasToAnotherRack(t *testing.T) {
	for _, c := range []struct {
		isFull   bool
		lastRack string
		want     []wire.BrokerID
	}{{false, "a", nil}, {true, "a", ids(1, 3)}, {true, "b", ids(1, 4)}} {
		brokers := []BrokerInPlan{
			{Broker: 1, Rack: "a", Usable: true},
			{Broker: 2, Rack: "b", Usable: true, IsFull: c.isFull, Disk: DiskInPlan{Total: 1e9}},
			{Broker: 3, Rack: "a", Usable: true},
			{Broker: 4, Rack: c.lastRack, Usable: true},
		}
		var got []wire.BrokerID
		for _, move := range PlanMoves(brokers, []PartitionInPlan{{Topic: "t", Replicas: ids(1, 2), Bytes: 5e8}}, MoveGoals{Room: true}).Moves {
			got = move.To
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: the partition moves to %v", c, got)
		}
	}
}
