package classic

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

var testConfig = Config{InitialRebalanceDelay: 0, MinSessionTimeout: time.Second, MaxSessionTimeout: time.Minute, MaxSize: 4}

// testGroup is a group under test, with the effects that it has returned. The tokens in unanswered
// belong to requests without a response. The fields joins and syncs have the responses, by token.
type testGroup struct {
	t          interface{ Fatalf(string, ...any) }
	g          *Group
	now        time.Duration
	tokens     Token
	unanswered map[Token]bool
	joins      map[Token]message.JoinGroupResponse
	syncs      map[Token]message.SyncGroupResponse
	writes     []*Write
	// requiresMemberID makes the group refuse a dynamic member that joins without a member id. The
	// client must join again with the id that it then gets.
	requiresMemberID bool
	memories         int // number of testMemory values that are not released yet
}

// testMemory counts itself in testGroup.memories.
type testMemory struct {
	b        *testGroup
	released bool
}

func (m *testMemory) Release() {
	if m.released {
		m.b.t.Fatalf("the memory of a join is released twice")
	}
	m.released = true
	m.b.memories--
}

func newTestGroup(t interface{ Fatalf(string, ...any) }, c Config) *testGroup {
	return &testGroup{t: t, g: New("g", c), unanswered: map[Token]bool{}, joins: map[Token]message.JoinGroupResponse{}, syncs: map[Token]message.SyncGroupResponse{}}
}

func (b *testGroup) clock() StepTime {
	return StepTime{b.now, wire.Timestamp(1e12 + b.now.Milliseconds())}
}

// newToken returns the token for a new request.
func (b *testGroup) newToken() Token {
	b.tokens++
	b.unanswered[b.tokens] = true
	return b.tokens
}

// handleEffects stores the responses and writes of a step, and checks the group's invariants.
func (b *testGroup) handleEffects(effects []Effect) {
	for _, e := range effects {
		var to Token
		switch {
		case e.Join != nil:
			to = e.Join.To
			b.joins[to] = e.Join.Response
		case e.Sync != nil:
			to = e.Sync.To
			b.syncs[to] = e.Sync.Response
		default:
			b.writes = append(b.writes, e.Write)
			continue
		}
		if !b.unanswered[to] {
			b.t.Fatalf("response to request %d, which already has a response, or was never sent", to)
		}
		delete(b.unanswered, to)
	}
	b.g.checkInvariants()
	if kept := len(b.g.members) + len(b.g.pendingIDs); b.memories > kept {
		b.t.Fatalf("the memory of %d joins is not released; want at most %d, one for each member and each assigned id", b.memories, kept)
	}
}

// join sends a JoinGroup request, and returns its token. If the member gets a new id, the id is "m"
// followed by the token, for example "m1".
func (b *testGroup) join(member string, instance *string, metadata string) Token {
	to := b.newToken()
	b.memories++
	b.handleEffects(b.g.Join(Join{
		Memory: &testMemory{b: b}, RequireMemberID: b.requiresMemberID,
		StepTime: b.clock(), To: to, Member: member, Instance: instance, NewID: fmt.Sprintf("m%d", to), ClientID: "c", ClientHost: "/h",
		Session: 10 * time.Second, Rebalance: 30 * time.Second, ProtocolType: "consumer",
		Protocols: []message.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte(metadata)}},
	}))
	return to
}

// sync sends a SyncGroup request, and returns its token.
func (b *testGroup) sync(member string, generation int32, assignments ...message.SyncGroupRequestAssignment) Token {
	to := b.newToken()
	b.handleEffects(b.g.Sync(Sync{StepTime: b.clock(), To: to, Member: member, Generation: generation, Assignments: assignments}))
	return to
}

// endWrites reports to the group that its writes have ended with the code, the oldest first.
func (b *testGroup) endWrites(code wire.ErrorCode) {
	for len(b.writes) > 0 {
		w := b.writes[0]
		b.writes = b.writes[1:]
		b.handleEffects(b.g.Written(b.clock(), w.ID, code))
	}
}

// advance lets time pass, and wakes the group.
func (b *testGroup) advance(d time.Duration) {
	b.now += d
	b.handleEffects(b.g.Wake(b.clock()))
}

// joinResponse returns the response to a join. It fails the test if there is no response yet.
func (b *testGroup) joinResponse(to Token) message.JoinGroupResponse {
	a, ok := b.joins[to]
	if !ok {
		b.t.Fatalf("join %d has no response yet, want one", to)
	}
	return a
}

// makeStable lets two members join an empty group, and returns their ids when the group is stable.
// The other member has the assignment "x".
func (b *testGroup) makeStable() (leader, other string) {
	leader = b.joinResponse(b.join("", nil, "a")).MemberID
	otherJoin := b.join("", nil, "b")
	leaderJoin := b.join(leader, nil, "a")
	other = b.joinResponse(otherJoin).MemberID
	a := b.joinResponse(leaderJoin)
	if a.Leader != leader || len(a.Members) != 2 || len(b.joinResponse(otherJoin).Members) != 0 {
		b.t.Fatalf("join responses: leader %+v, other member %+v; want the two members in the leader's response only", a, b.joinResponse(otherJoin))
	}
	otherSync := b.sync(other, a.GenerationID)
	leaderSync := b.sync(leader, a.GenerationID, message.SyncGroupRequestAssignment{MemberID: other, Assignment: []byte("x")})
	if len(b.syncs) != 0 {
		b.t.Fatalf("a member got a SyncGroup response before the record was committed; want it after that")
	}
	b.endWrites(wire.ErrNone)
	if string(b.syncs[otherSync].Assignment) != "x" || b.syncs[leaderSync].ErrorCode != wire.ErrNone || b.g.State() != Stable {
		b.t.Fatalf("after the write was committed: other member got %+v, leader %+v, group is %s; want the assignment x and Stable", b.syncs[otherSync], b.syncs[leaderSync], b.g.State())
	}
	return leader, other
}

func TestHeartbeatsOfAStableGroup(t *testing.T) {
	b := newTestGroup(t, testConfig)
	leader, other := b.makeStable()
	for _, m := range []string{leader, other} {
		if code := b.g.Heartbeat(b.clock(), m, nil, b.g.Generation()); code != wire.ErrNone {
			t.Fatalf("heartbeat of %s: got %s, want no error", m, code)
		}
	}
	if code := b.g.Heartbeat(b.clock(), other, nil, b.g.Generation()-1); code != wire.ErrIllegalGeneration {
		t.Fatalf("heartbeat of an earlier generation: got %s, want ILLEGAL_GENERATION", code)
	}
	if code := b.g.Heartbeat(b.clock(), "unknown", nil, b.g.Generation()); code != wire.ErrUnknownMemberID {
		t.Fatalf("heartbeat of an unknown member: got %s, want UNKNOWN_MEMBER_ID", code)
	}
}

func TestALostMemberCausesARebalance(t *testing.T) {
	b := newTestGroup(t, testConfig)
	leader, other := b.makeStable()
	b.advance(9 * time.Second)
	if code := b.g.Heartbeat(b.clock(), other, nil, b.g.Generation()); code != wire.ErrNone {
		t.Fatalf("heartbeat in a stable group: got %s, want no error", code)
	}
	b.advance(2 * time.Second) // the leader's session of 10 s has ended
	if code := b.g.Heartbeat(b.clock(), other, nil, b.g.Generation()); code != wire.ErrRebalanceInProgress {
		t.Fatalf("heartbeat after the leader's session ended: got %s, want REBALANCE_IN_PROGRESS", code)
	}
	if a := b.joinResponse(b.join(other, nil, "b")); a.Leader != other || len(a.Members) != 1 {
		t.Fatalf("join response after the leader was removed: %+v; want %s as the leader and only member", a, other)
	}
	if a := b.joinResponse(b.join(leader, nil, "a")); a.ErrorCode != wire.ErrUnknownMemberID {
		t.Fatalf("join of the removed member: %+v; want UNKNOWN_MEMBER_ID", a)
	}
}

// A new member may wait five minutes for its first generation (KAFKA-7610), although sessions are
// shorter. The five minutes also apply if the member sends its join again, which clients do when
// they get no response. The same is true for a static member that has restarted and gets another
// id.
func TestANewMemberThatJoinsAgainMayStillWait(t *testing.T) {
	for _, instance := range []*string{nil, ptr("i1")} {
		b := newTestGroup(t, testConfig)
		leader, other := b.makeStable()
		first := b.join("", instance, "c")
		id := fmt.Sprintf("m%d", first)
		if instance != nil { // after a restart, a static member does not know its id
			id = ""
		}
		second := b.join(id, instance, "c")
		if b.joinResponse(first).ErrorCode == wire.ErrNone {
			t.Fatal("the first of two joins of one member succeeded; want only the second to succeed")
		}
		for range 4 { // 20 s in all, and sessions last 10 s
			b.advance(5 * time.Second)
			for _, m := range []string{leader, other} {
				if code := b.g.Heartbeat(b.clock(), m, nil, b.g.Generation()); code != wire.ErrRebalanceInProgress {
					t.Fatalf("heartbeat of %s: got %s, want REBALANCE_IN_PROGRESS", m, code)
				}
			}
		}
		b.join(leader, nil, "a")
		b.join(other, nil, "b")
		// makeStable has made two generations.
		if a := b.joinResponse(second); a.ErrorCode != wire.ErrNone || a.GenerationID != 3 {
			t.Errorf("static %t: second join got %+v; want generation 3", instance != nil, a)
		}
	}
}

func TestAFailedWriteStartsARebalance(t *testing.T) {
	b := newTestGroup(t, testConfig)
	id := b.joinResponse(b.join("", nil, "a")).MemberID
	to := b.sync(id, b.g.Generation(), message.SyncGroupRequestAssignment{MemberID: id, Assignment: []byte("x")})
	b.endWrites(wire.ErrNotLeaderOrFollower)
	if b.syncs[to].ErrorCode != wire.ErrNotCoordinator || b.g.State() != PreparingRebalance {
		t.Fatalf("after a failed write: sync response %+v, group is %s; want NOT_COORDINATOR and PreparingRebalance", b.syncs[to], b.g.State())
	}
}

func TestAStaticMemberKeepsItsAssignment(t *testing.T) {
	b := newTestGroup(t, testConfig)
	instance := "i1"
	old := b.joinResponse(b.join("", &instance, "a")).MemberID
	b.sync(old, 1, message.SyncGroupRequestAssignment{MemberID: old, Assignment: []byte("x")})
	b.endWrites(wire.ErrNone)
	rejoin := b.join("", &instance, "a")
	if _, early := b.joins[rejoin]; early {
		t.Fatal("the member got its new id before the record was committed; want it after that")
	}
	b.endWrites(wire.ErrNone)
	a := b.joinResponse(rejoin)
	if a.ErrorCode != wire.ErrNone || a.GenerationID != 1 || a.MemberID == old || !a.SkipAssignment {
		t.Fatalf("join of the restarted static member: %+v; want a new id in generation 1, and SkipAssignment", a)
	}
	if to := b.sync(a.MemberID, 1); string(b.syncs[to].Assignment) != "x" {
		t.Fatalf("sync of the restarted static member: %+v; want its old assignment x", b.syncs[to])
	}
	if code := b.g.Heartbeat(b.clock(), old, &instance, 1); code != wire.ErrFencedInstanceID {
		t.Fatalf("heartbeat with the old id: got %s, want FENCED_INSTANCE_ID", code)
	}
}

// After a restart, the subscription of a static consumer names no partitions and no generation,
// unlike the subscription before the restart. This must not cause a rebalance. A subscription to
// other topics must cause one.
func TestARestartedStaticMemberWithAnotherSubscription(t *testing.T) {
	subscription := func(generation int32, owned []wire.Partition, topics ...string) string {
		s := record.ConsumerProtocolSubscription{Topics: topics, GenerationID: generation}
		if owned != nil {
			s.OwnedPartitions = []record.ConsumerProtocolSubscriptionOwnedPartition{{Topic: "t", Partitions: owned}}
		}
		return string(s.AppendTo(wire.AppendInt16(nil, 3), 3))
	}
	b := newTestGroup(t, testConfig)
	instance := "i1"
	old := b.joinResponse(b.join("", &instance, subscription(1, []wire.Partition{0}, "t", "u"))).MemberID
	b.sync(old, 1, message.SyncGroupRequestAssignment{MemberID: old, Assignment: []byte("x")})
	b.endWrites(wire.ErrNone)
	rejoin := b.join("", &instance, subscription(-1, nil, "u", "t"))
	b.endWrites(wire.ErrNone)
	if a := b.joinResponse(rejoin); a.GenerationID != 1 || !a.SkipAssignment {
		t.Errorf("join with the same topics: %+v; want generation 1 and SkipAssignment", a)
	}
	if a := b.joinResponse(b.join("", &instance, subscription(-1, nil, "t", "v"))); a.GenerationID != 2 {
		t.Errorf("join with another topic: %+v; want a new generation", a)
	}
}

func TestTheFirstRebalanceWaitsForFurtherMembers(t *testing.T) {
	c := testConfig
	c.InitialRebalanceDelay = 3 * time.Second
	b := newTestGroup(t, c)
	first := b.join("", nil, "a")
	b.advance(2 * time.Second)
	second := b.join("", nil, "b")
	b.advance(time.Second)
	if len(b.joins) != 0 {
		t.Fatalf("%d join responses 3 s after the first join; want none, since a second member has joined", len(b.joins))
	}
	b.advance(3 * time.Second)
	if b.joinResponse(first).GenerationID != 1 || b.joinResponse(second).GenerationID != 1 {
		t.Fatalf("join responses %+v and %+v; want generation 1 in both", b.joins[first], b.joins[second])
	}
}

// After random steps, each request has exactly one response once the group has stopped. The
// invariants hold after each step. A group that is loaded from the last record would write the same
// record.
func TestRandomSteps(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := testConfig
		c.InitialRebalanceDelay = time.Duration(rapid.IntRange(0, 2).Draw(t, "delay")) * time.Second
		b := newTestGroup(t, c)
		b.requiresMemberID = rapid.Bool().Draw(t, "requires a member id")
		ids := []string{"", "unknown"}
		instances := []*string{nil, nil, ptr("i1"), ptr("i2")}
		var last *Write
		for range rapid.IntRange(1, 80).Draw(t, "steps") {
			id := rapid.SampledFrom(ids).Draw(t, "member")
			instance := rapid.SampledFrom(instances).Draw(t, "instance")
			generation := b.g.Generation() - rapid.SampledFrom([]int32{0, 0, 0, 1}).Draw(t, "old")
			switch rapid.IntRange(0, 7).Draw(t, "step") {
			case 0, 1:
				to := b.join(id, instance, rapid.SampledFrom([]string{"a", "b"}).Draw(t, "metadata"))
				ids = append(ids, fmt.Sprintf("m%d", to))
			case 2, 3:
				b.sync(id, generation, message.SyncGroupRequestAssignment{MemberID: id, Assignment: []byte{1}})
			case 4:
				if b.g.Heartbeat(b.clock(), id, instance, generation) == wire.ErrNone && b.g.members[id] == nil {
					t.Fatalf("heartbeat of %s, which is no member: got no error, want one", id)
				}
			case 5:
				_, effects := b.g.Leave(b.clock(), id, instance)
				b.handleEffects(effects)
			case 6:
				b.advance(time.Duration(rapid.IntRange(0, 15).Draw(t, "seconds")) * time.Second)
			case 7:
				if len(b.writes) > 0 {
					last = b.writes[len(b.writes)-1]
				}
				b.endWrites(rapid.SampledFrom([]wire.ErrorCode{wire.ErrNone, wire.ErrNone, wire.ErrRequestTimedOut}).Draw(t, "code"))
			}
			if next, ok := b.g.NextDue(); ok && b.g.State() == Empty && len(b.g.pendingIDs) == 0 {
				t.Fatalf("Wake of an empty group is due at %s, want never", next)
			}
		}
		if last != nil {
			value := record.Append(nil, &last.Value, 3)
			var v record.GroupMetadataValue
			if _, err := record.Decode(&v, value); err != nil {
				t.Fatal(err)
			}
			g := Load("g", c, &v, 0)
			g.checkInvariants()
			rewritten := g.metadataRecord()
			if !bytes.Equal(record.Append(nil, &rewritten, 3), value) {
				t.Fatalf("the group that was loaded from a record would write %+v, want %+v", rewritten, last.Value)
			}
		}
		b.handleEffects(b.g.Stop(wire.ErrNotCoordinator))
		if len(b.unanswered) > 0 {
			t.Fatalf("requests without a response after Stop: %v, want none", b.unanswered)
		}
		if b.memories > 0 {
			t.Fatalf("the memory of %d joins is not released after Stop, want none", b.memories)
		}
	})
}

func ptr(s string) *string { return &s }

// A member that has joined, but never requests its assignment, reads no partition. It is removed
// although it sends heartbeats, so that other members get its partitions. It does not matter
// whether the leader has sent the assignments.
func TestAMemberThatNeverSyncsIsRemoved(t *testing.T) {
	for _, assigned := range []bool{false, true} {
		b := newTestGroup(t, testConfig)
		leader, other := b.makeStable()
		rejoin := b.join(leader, nil, "changed")
		b.join(other, nil, "b")
		generation := b.joinResponse(rejoin).GenerationID
		if assigned {
			b.sync(leader, generation, message.SyncGroupRequestAssignment{MemberID: other, Assignment: []byte("x")})
			b.endWrites(wire.ErrNone)
		}
		idle := other
		if !assigned {
			idle = leader
			b.sync(other, generation)
		}
		for range 30 { // seconds: the rebalance timeout
			if code := b.g.Heartbeat(b.clock(), idle, nil, generation); code != wire.ErrNone {
				t.Errorf("assigned=%v: heartbeat after %s: got %s, want no error", assigned, b.now, code)
				break
			}
			b.g.Heartbeat(b.clock(), leader, nil, generation)
			b.advance(time.Second)
		}
		if b.g.members[idle] != nil || b.g.State() == Stable {
			t.Errorf("assigned=%v: the group is %s, and has the member that never synced: %v; want a rebalance without it", assigned, b.g.State(), b.g.members[idle] != nil)
		}
		if next, ok := b.g.NextDue(); !ok || next <= b.now {
			t.Errorf("assigned=%v: NextDue returned %s, %v; want a time after %s", assigned, next, ok, b.now)
		}
	}
}
