package control

import (
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// start registers and unfences the broker with a directory. Its id is the number of that directory.
func (s *testState) start(id byte, internal string, clientHosts ...string) {
	s.t.Helper()
	r := metadata.RegisterBroker{Broker: wire.BrokerID(id), Directory: wire.UUID{id}, Generation: uint64(s.index), Internal: internal, Features: SupportedFeatures()}
	for _, host := range clientHosts {
		r.Endpoints = append(r.Endpoints, metadata.Endpoint{Host: host, Port: 9092})
	}
	records, _, refusal := Register(s.image(), r, Damage{})
	if refusal != nil {
		s.t.Fatal(refusal)
	}
	s.commit(records...)
	s.commit(Unfence(s.image(), r.Broker)...)
	s.electAmongEquals()
}

// newStatefulSet returns brokers 1 to n with the addresses a, b and so on, and the topic "t". Each also
// advertises localhost.
func newStatefulSet(t *testing.T, n byte, p *metadata.PartitionRecord) *testState {
	s := &testState{t: t, state: metadata.NewState()}
	for i := range n {
		s.start(i+1, string('A'+i), string('a'+i), "localhost")
		for id := range wire.BrokerID(i + 1) { // their heartbeats
			s.commit(EndSuccession(s.image(), id+1)...)
		}
	}
	p.Topic = testTopicID
	s.commit(&metadata.TopicRecord{Name: "t", ID: testTopicID}, p)
	return s
}

// catchUp lets all live replicas join the ISR.
func (s *testState) catchUp() {
	p, m := s.partition(), s.image()
	isr := isrMembers(filter(p.Replicas, newElectionRules(m).live)...)
	records, _, _ := AlterPartition(m, p.Leader, m.Broker(p.Leader).Epoch, []AlterISR{{Topic: testTopicID, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.Epoch, ISR: isr}})
	s.commit(records...)
}

func (s *testState) successorOf(id wire.BrokerID) wire.BrokerID {
	if b := SuccessorOf(s.image(), s.image().Broker(id)); b != nil {
		return b.Broker
	}
	return wire.NoBroker
}

func TestWhichBrokerIsASuccessor(t *testing.T) {
	const none = wire.NoBroker
	for name, c := range map[string]struct {
		start    func(*testState)
		of2, of3 wire.BrokerID
	}{
		"the same addresses":                {func(s *testState) { s.start(9, "C", "c") }, none, 9},
		"only the internal one":             {func(s *testState) { s.start(9, "C", "z") }, none, 9},
		"the one for clients counts first":  {func(s *testState) { s.start(9, "B", "c") }, none, 9},
		"an address that all have":          {func(s *testState) { s.start(9, "Z", "z", "localhost") }, none, none},
		"an old broker gets another's":      {func(s *testState) { s.start(2, "C", "c") }, none, none},
		"the successor is wiped too":        {func(s *testState) { s.start(8, "C", "y"); s.fence(8); s.start(9, "Z", "y") }, none, 9},
		"the predecessor returns elsewhere": {func(s *testState) { s.start(9, "C", "c"); s.start(3, "Z", "z") }, none, none},
		"a cordoned predecessor": {func(s *testState) {
			s.commit(&metadata.ConfigRecord{Resource: ownResource(3), Name: "cordoned.log.dirs", Value: new("*")})
			s.start(9, "C", "c")
		}, none, none},
	} {
		s := newStatefulSet(t, 3, partitionWithISR(1, 2, 3))
		s.fence(2)
		s.fence(3)
		if c.start(s); s.successorOf(2) != c.of2 || s.successorOf(3) != c.of3 {
			t.Errorf("%s: the successors of brokers 2 and 3 are %d and %d, want %d and %d", name, s.successorOf(2), s.successorOf(3), c.of2, c.of3)
		}
	}
}

func TestASuccessorTakesOverAndThePredecessorMayReturn(t *testing.T) {
	s := newStatefulSet(t, 4, partitionWithISR(1, 2, 3))
	before, after := []wire.UUID{{1}, {2}, {3}}, []wire.UUID{{1}, {2}, {9}}
	wantPending := func(voters []wire.UUID, text string) {
		t.Helper()
		why := PendingTakeover(s.image(), 9, voters)
		if records, _ := RemovePredecessor(s.image(), voters); !strings.Contains(why, text) || (why == "") != (text == "") || (records != nil) != (text == "") {
			t.Fatalf("pending is %q, and the removal is %s; want %q, and a removal only after that", why, recordsText(records), text)
		}
	}
	s.start(9, "C", "c")
	wantPending(before, "not fenced yet")
	s.fence(3)
	wantPending(after, "1 of its replicas")
	s.commit(Rebuild{Limit: 9}.Plan(s.image())...)
	wantPending(after, "1 of its replicas")
	if s.catchUp(); !slices.Equal(s.partition().Replicas, ids(1, 2, 9)) {
		t.Fatalf("the partition is %+v, want the replicas 1, 2 and 9", s.partition())
	}
	wantPending(before, "vote")
	wantPending(after, "")
	records, _ := RemovePredecessor(s.image(), after)
	s.commit(records...)
	if _, refusal := CheckReadmission(s.image(), wire.UUID{3}, false); refusal != nil || s.image().Broker(3) != nil || len(s.image().ConfigResources(metadata.ResourceBrokerNotes)) > 0 {
		t.Fatalf("after the removal: refusal %v, broker %v; want neither, and no notes", refusal, s.image().Broker(3))
	}
	s.fence(9)
	if s.start(3, "C", "c"); s.successorOf(9) != 3 {
		t.Errorf("broker 3 is back at its address, and the successor of broker 9 is %d; want 3", s.successorOf(9))
	}
}

// A disk was not mounted, and is again while its replicas are being copied.
func TestAPredecessorThatReturnsKeepsItsReplicas(t *testing.T) {
	s := newStatefulSet(t, 4, partitionWithISR(1, 2, 3))
	s.fence(3)
	s.start(9, "C", "c")
	s.commit(Rebuild{Limit: 9}.Plan(s.image())...)
	s.fence(9)
	s.start(3, "C", "c")
	s.commit(Rebuild{Limit: 9}.Plan(s.image())...)
	if s.catchUp(); !slices.Equal(s.partition().Replicas, ids(1, 2, 3)) {
		t.Errorf("the partition is %+v, want the replicas 1, 2 and 3", s.partition())
	}
}

// A tool restores an assignment that it has read during the takeover. There is no broker for the fourth
// replica, and the successor must not wait for one.
func TestAnAssignmentToBothDoesNotHoldTheSuccessorUp(t *testing.T) {
	s := newStatefulSet(t, 3, partitionWithISR(1, 2, 3))
	s.fence(3)
	s.start(9, "C", "c")
	s.commit(Rebuild{Limit: 9}.Plan(s.image())...)
	both := s.partition().Replicas
	s.catchUp()
	s.commit(reassignUnchecked(s.image(), []Reassignment{{Topic: "t", Replicas: both}})...)
	if why := PendingTakeover(s.image(), 9, nil); why != "" {
		t.Errorf("pending is %q, want nothing", why)
	}
}

func TestThePredecessorKeepsTheLastCopy(t *testing.T) {
	for name, c := range map[string]struct {
		partition *metadata.PartitionRecord
		waits     bool
	}{
		"the only replica":     {&metadata.PartitionRecord{Replicas: ids(1), ISR: ids(1), Leader: 1}, false},
		"the only one in sync": {partitionWithISR(1), true},
	} {
		s := newStatefulSet(t, 3, c.partition)
		s.fence(1)
		if refusal := CheckReplace(s.image(), &metadata.RegisterBroker{Broker: 1, Directory: wire.UUID{7}}, false); refusal == nil || !strings.Contains(refusal.Message, "these partitions: t:0.") {
			t.Errorf("%s: a new directory with the id gets %v, want a refusal that names t:0", name, refusal)
		}
		s.start(9, "A", "a")
		removal, _ := RemovePredecessor(s.image(), nil)
		if records := append(Rebuild{Lost: ids(1), Limit: 9}.Plan(s.image()), removal...); len(records) > 0 {
			t.Errorf("%s: planned %s, want nothing", name, recordsText(records))
		}
		if why := PendingTakeover(s.image(), 9, nil); (why != "") != c.waits {
			t.Errorf("%s: pending is %q, want a reason: %t", name, why, c.waits)
		}
		if s.start(1, "Z", "z"); s.partition().Leader != 1 {
			t.Errorf("%s: after the predecessor's return the partition is %+v, want that it leads", name, s.partition())
		}
	}
}

func TestAPartitionWithOneReplicaLeftGetsASecond(t *testing.T) {
	s := newStatefulSet(t, 5, partitionWithISR(1, 2, 3))
	s.commit(topicSetting("min.insync.replicas", "2"))
	s.fence(3)
	s.fence(2)
	if records := (Rebuild{Away: ids(3), Limit: 9}).Plan(s.image()); len(records) > 0 {
		t.Fatalf("with one broker away for long enough: planned %s, want nothing", recordsText(records))
	}
	for range 2 {
		s.commit(Rebuild{Away: ids(2, 3), Limit: 9}.Plan(s.image())...)
		s.catchUp()
	}
	if p := s.partition(); !slices.Equal(p.Replicas, ids(1, 2, 4)) || !sameMembers(p.ISR, ids(1, 4)) {
		t.Errorf("the partition is %+v, want broker 4 in place of 3, which was not eligible", p)
	}
}

func TestRebuildingFillsNoDiskPastTheLimit(t *testing.T) {
	s := newStatefulSet(t, 5, partitionWithISR(1, 2, 3))
	second := partitionWithISR(1, 2, 3)
	second.Topic, second.Partition = testTopicID, 1
	s.commit(second)
	s.fence(3)
	// Broker 4 has room for one of the two replicas, and broker 5 does not answer.
	reports := map[wire.BrokerID]LoadReport{
		1: {Topics: []TopicLoad{{testTopicID, [][4]int64{{0, 100, 0, 1}, {1, 100, 0, 1}}}}},
		4: {Disk: DiskInPlan{Total: 1000, Free: 300}},
	}
	for range 2 {
		s.commit(Rebuild{Lost: ids(3), Limit: 9, Room: NewRoom(s.image(), reports, 85)}.Plan(s.image())...)
		if p := s.image().Topic("t").Partitions; !slices.Equal(p[0].Adding, ids(4)) || p[1].Reassigning() {
			t.Fatalf("the partitions are %+v, want that only the first gets a replica, on broker 4", p)
		}
	}
}

func TestTieredFilesYieldToARebuiltReplica(t *testing.T) {
	s := newStatefulSet(t, 4, partitionWithISR(1, 2, 3))
	for yielding, want := range map[int64]bool{0: false, 69: false, 70: true} {
		room := NewRoom(s.image(), map[wire.BrokerID]LoadReport{
			1: {Topics: []TopicLoad{{testTopicID, [][4]int64{{0, 100, 0, 1}}}}},
			4: {Disk: DiskInPlan{Total: 1000, Free: 180, MostFree: 90}, Yielding: yielding},
		}, 85)
		if got := room.fits(4, wire.TopicIDPartition{Topic: testTopicID}); got != want {
			t.Errorf("with %d bytes that may go, the replica fits: %t, want %t", yielding, got, want)
		}
	}
}

func TestASuccessorGetsTheVoteAtOnce(t *testing.T) {
	view := QuorumView{Target: 3, Self: wire.UUID{1}, Successors: map[wire.BrokerID]wire.BrokerID{3: 5}}
	for id := byte(1); id <= 5; id++ {
		n := QuorumNode{Broker: wire.BrokerID(id), Directory: wire.UUID{id}, Address: string('0' + id), AliveFor: 1}
		if id == 3 {
			n.AliveFor, n.DeadFor = 0, 1
		}
		if view.Nodes = append(view.Nodes, n); id <= 3 {
			view.Members = append(view.Members, QuorumMember{n.Directory, n.Address, true})
		}
	}
	var steps []string
	for step := NextQuorumStep(view); step != nil && len(steps) < 9; step = NextQuorumStep(view) {
		text, _, _ := strings.Cut(stepText(step), " (")
		steps = append(steps, text)
		view.Members = slices.DeleteFunc(view.Members, func(m QuorumMember) bool { return m.Directory == step.Directory })
		if step.Kind != RemoveMember {
			view.Members = append(view.Members, QuorumMember{step.Directory, step.Address, step.Kind == PromoteVoter})
		}
	}
	if want := []string{"stage broker 5", "demote broker 3", "promote broker 5", "remove broker 3"}; !slices.Equal(steps, want) {
		t.Errorf("the steps are %q, want %q", steps, want)
	}
}

func TestAVoterAsSuccessorDoesNotShrinkTheQuorum(t *testing.T) {
	s := newStatefulSet(t, 3, partitionWithISR(1, 2, 3))
	s.fence(1)
	s.commit(successorNote(1, 3))
	view := QuorumView{Target: 3, Self: wire.UUID{2}, Successors: Takeovers(s.image())}
	for id := byte(1); id <= 3; id++ {
		n := QuorumNode{Broker: wire.BrokerID(id), Directory: wire.UUID{id}, Address: string('0' + id), AliveFor: 1}
		if id == 1 {
			n.AliveFor, n.DeadFor = 0, 1
		}
		view.Nodes, view.Members = append(view.Nodes, n), append(view.Members, QuorumMember{n.Directory, n.Address, true})
	}
	if step := NextQuorumStep(view); view.Successors[1] != 3 || step != nil {
		t.Errorf("the successors are %v, and the next step is %s; want broker 3 for broker 1, and no step", view.Successors, stepText(step))
	}
	if why := PendingTakeover(s.image(), 3, []wire.UUID{{1}, {2}, {3}}); why != "" {
		t.Errorf("pending is %q, want nothing", why)
	}
}

// A machine has fallen silent, and its successor starts with another internal address before the session
// has ended. One probe that passes would let a supervisor stop the next node.
func TestASuccessorWaitsUntilItsPredecessorIsFenced(t *testing.T) {
	s := newStatefulSet(t, 3, partitionWithISR(1, 2, 3))
	s.start(9, "Z", "c", "localhost")
	if why := PendingTakeover(s.image(), 9, nil); !strings.Contains(why, "not fenced yet") {
		t.Errorf("pending is %q, want a wait until broker 3 is fenced", why)
	}
}
