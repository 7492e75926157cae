package control

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// stepText returns a step as text for failure messages. In these tests, the first byte of a
// directory is the id of the broker.
func stepText(step *QuorumStep) string {
	if step == nil {
		return "none"
	}
	verb := map[QuorumStepKind]string{StageVoter: "stage", PromoteVoter: "promote", DemoteVoter: "demote", RemoveMember: "remove", HandOver: "hand over to"}[step.Kind]
	return fmt.Sprintf("%s broker %d (%s)", verb, step.Directory[0], step.Why)
}

// applyStep returns the members after a step, as raft would change them.
func applyStep(t *rapid.T, members []QuorumMember, step *QuorumStep) []QuorumMember {
	i := slices.IndexFunc(members, func(m QuorumMember) bool { return m.Directory == step.Directory })
	switch step.Kind {
	case StageVoter, PromoteVoter:
		if i < 0 {
			members = append(members, QuorumMember{Directory: step.Directory})
			i = len(members) - 1
		}
		members[i].Address = step.Address
		members[i].Votes = members[i].Votes || step.Kind == PromoteVoter
	case DemoteVoter:
		if i < 0 || !members[i].Votes {
			t.Fatalf("the step demotes %s, which has no vote", step.Directory)
		}
		members[i].Votes = false
	case RemoveMember:
		if i < 0 {
			t.Fatalf("the step removes %s, which is no member", step.Directory)
		}
		members = slices.Delete(members, i, i+1)
	}
	return members
}

// The test begins with a random quorum with a live majority, and makes steps until NextQuorumStep
// returns nil. This takes at most 60 steps, and no step leaves the voters without a live majority.
// If enough brokers are live, the quorum then has the wanted number of voters, all voters are live
// and on as many racks as possible, and no broker is staged.
func TestQuorumStepsConverge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 9).Draw(t, "brokers")
		view := QuorumView{Target: rapid.SampledFrom([]int{1, 3, 5}).Draw(t, "target"), LastIndex: 1000}
		alive := map[wire.UUID]bool{}
		for i := range n {
			node := QuorumNode{
				Broker: wire.BrokerID(i + 1), Directory: wire.UUID{byte(i + 1)}, Rack: fmt.Sprint(rapid.IntRange(0, 3).Draw(t, "rack")),
				Address: fmt.Sprintf("h%d:1", i), LastIndex: 1000, AliveFor: time.Hour,
			}
			if i > 0 && rapid.IntRange(0, 3).Draw(t, "dead") == 0 {
				node.AliveFor, node.DeadFor = 0, time.Hour
			}
			alive[node.Directory] = node.AliveFor > 0
			view.Nodes = append(view.Nodes, node)
		}
		view.Self = wire.UUID{1}
		view.Members = []QuorumMember{{Directory: view.Self, Address: "h0:1", Votes: true}}
		for i := 1; i < n; i++ {
			switch rapid.IntRange(0, 3).Draw(t, "member") {
			case 0:
				view.Members = append(view.Members, QuorumMember{Directory: wire.UUID{byte(i + 1)}, Address: "h:old", Votes: true}) // its broker has another address now
			case 1:
				view.Members = append(view.Members, QuorumMember{Directory: wire.UUID{byte(i + 1)}, Address: fmt.Sprintf("h%d:1", i)})
			}
		}
		if rapid.Bool().Draw(t, "a member whose directory belongs to no broker") {
			view.Members = append(view.Members, QuorumMember{Directory: wire.UUID{99}, Address: "h99:1", Votes: rapid.Bool().Draw(t, "votes")})
		}
		hasMajority := func() bool {
			voters, live := 0, 0
			for _, member := range view.Members {
				if member.Votes {
					voters++
					if alive[member.Directory] {
						live++
					}
				}
			}
			return live > voters/2
		}
		if !hasMajority() {
			return // there would be no raft leader to decide
		}
		steps := 0
		for {
			step := NextQuorumStep(view)
			if step == nil {
				break
			}
			if steps++; steps > 60 {
				t.Fatalf("still a step after 60: %s for the members %+v; want the steps to end", stepText(step), view.Members)
			}
			if step.Directory == view.Self && (step.Kind == DemoteVoter || step.Kind == RemoveMember) {
				t.Fatalf("the raft leader takes its own vote: %s", stepText(step))
			}
			if step.Kind == HandOver {
				view.Self = step.Directory
			}
			view.Members = applyStep(t, view.Members, step)
			if !hasMajority() {
				t.Fatalf("after the step %s there is no live majority: %+v", stepText(step), view.Members)
			}
		}
		checkQuorum(t, view, alive)
	})
}

// checkQuorum checks the members after the last step. It checks nothing if fewer brokers are live
// than voters are wanted.
func checkQuorum(t *rapid.T, view QuorumView, alive map[wire.UUID]bool) {
	// The highest odd number that is above neither the target nor the number of brokers.
	want := max(1, (min(view.Target, len(view.Nodes))+1)/2*2-1)
	votersPerRack, liveRacks := map[string]int{}, map[string]bool{}
	liveBrokers := 0
	for _, n := range view.Nodes {
		if alive[n.Directory] {
			liveBrokers++
			liveRacks[n.Rack] = true
		}
	}
	voters, deadVoters := 0, 0
	for _, member := range view.Members {
		if !member.Votes {
			continue
		}
		voters++
		if !alive[member.Directory] {
			deadVoters++
		}
		for _, n := range view.Nodes {
			if n.Directory == member.Directory {
				votersPerRack[n.Rack]++
			}
		}
	}
	if liveBrokers >= want && (voters != want || deadVoters > 0) {
		t.Fatalf("%d voters, of which %d are dead; want %d live ones, since %d brokers are live: %+v", voters, deadVoters, want, liveBrokers, view.Members)
	}
	if liveBrokers >= want && len(votersPerRack) < min(want, len(liveRacks)) {
		t.Fatalf("the voters are on %d racks; want %d, since %d racks have live brokers and there are %d voters: %+v", len(votersPerRack), min(want, len(liveRacks)), len(liveRacks), want, view.Members)
	}
	if liveBrokers >= want && len(view.Members) != voters {
		t.Fatalf("a member without a vote is left, though it is not needed: %+v", view.Members)
	}
}

// With one node, and then two, the quorum has one voter. With the third node it grows to three. The
// brokers have been alive for only a millisecond: a quorum whose voters are all live grows without
// waiting for voterStableFor.
func TestQuorumGrowsFromOneToThree(t *testing.T) {
	node := func(i int) QuorumNode {
		return QuorumNode{Broker: wire.BrokerID(i), Directory: wire.UUID{byte(i)}, Address: "h:1", AliveFor: time.Millisecond, LastIndex: 50}
	}
	view := QuorumView{Target: 3, Self: wire.UUID{1}, LastIndex: 50, Members: []QuorumMember{{Directory: wire.UUID{1}, Address: "h:1", Votes: true}}, Nodes: []QuorumNode{node(1), node(2)}}
	if step := NextQuorumStep(view); step != nil {
		t.Fatalf("with two brokers: got step %s, want none", stepText(step))
	}
	view.Nodes = append(view.Nodes, node(3))
	for i, want := range []struct {
		kind QuorumStepKind
		id   byte
	}{{StageVoter, 2}, {StageVoter, 3}, {PromoteVoter, 2}, {PromoteVoter, 3}} {
		step := NextQuorumStep(view)
		if step == nil || step.Kind != want.kind || step.Directory[0] != want.id {
			t.Fatalf("step %d: got %s; want brokers 2 and 3 to be staged, and then promoted", i, stepText(step))
		}
		if step.Kind == StageVoter {
			view.Members = append(view.Members, QuorumMember{Directory: step.Directory, Address: step.Address})
			continue
		}
		for j := range view.Members {
			if view.Members[j].Directory == step.Directory {
				view.Members[j].Votes = true
			}
		}
	}
	if step := NextQuorumStep(view); step != nil {
		t.Fatalf("with three voters: got step %s, want none", stepText(step))
	}
}

func TestAPromotionWaitsUntilTheMembersKnowEachOther(t *testing.T) {
	for name, c := range map[string]struct {
		target, voters, staged int
		racks                  string // a letter for each broker
		lagging, dead          byte   // 0: no broker
		wantsPromotion         bool
	}{
		"one to three":                     {target: 3, voters: 1, staged: 2, wantsPromotion: true},
		"one to three, and the first lags": {target: 3, voters: 1, staged: 2, lagging: 2},
		"one to three, and the last lags":  {target: 3, voters: 1, staged: 2, lagging: 3},
		"three to five, and a voter lags":  {target: 5, voters: 3, staged: 2, lagging: 2},
		"three to five, and one is dead":   {target: 5, voters: 3, staged: 2, lagging: 2, dead: 2, wantsPromotion: true},
		"four to five, and a voter lags":   {target: 5, voters: 4, staged: 1, lagging: 2, wantsPromotion: true},
		"a new rack":                       {target: 3, voters: 3, staged: 1, racks: "abbc", wantsPromotion: true},
		"a new rack, and a voter lags":     {target: 3, voters: 3, staged: 1, racks: "abbc", lagging: 2},
	} {
		view := QuorumView{Target: c.target, Self: wire.UUID{1}, LastIndex: 50, StagedAt: 49, MatchIndex: map[wire.UUID]wire.Index{}}
		for i := range c.voters + c.staged {
			id := byte(i + 1)
			n := QuorumNode{Broker: wire.BrokerID(id), Directory: wire.UUID{id}, Rack: string(cmp.Or(c.racks, "aaaaa")[i]), Address: "h:1", AliveFor: time.Hour, LastIndex: 48}
			if id == c.dead {
				n.AliveFor, n.DeadFor = 0, time.Second
			}
			if id != c.lagging && n.Directory != view.Self {
				view.MatchIndex[n.Directory] = view.StagedAt
			}
			view.Nodes, view.Members = append(view.Nodes, n), append(view.Members, QuorumMember{n.Directory, n.Address, i < c.voters})
		}
		if step := NextQuorumStep(view); (step != nil) != c.wantsPromotion || step != nil && step.Kind != PromoteVoter {
			t.Errorf("%s: got step %s; want a promotion: %t, and no other step", name, stepText(step), c.wantsPromotion)
		}
	}
}

// A voter that is down for a moment keeps its vote. A voter that is dead for longer loses it only
// when another broker has the log and can replace it.
func TestADeadVoterIsReplacedInOrder(t *testing.T) {
	view := QuorumView{Target: 3, Self: wire.UUID{1}, LastIndex: 5000}
	for i := byte(1); i <= 4; i++ {
		view.Nodes = append(view.Nodes, QuorumNode{Broker: wire.BrokerID(i), Directory: wire.UUID{i}, Address: "h:1", AliveFor: time.Hour, LastIndex: 5000})
		if i < 4 {
			view.Members = append(view.Members, QuorumMember{Directory: wire.UUID{i}, Address: "h:1", Votes: true})
		}
	}
	view.Nodes[2].AliveFor, view.Nodes[2].DeadFor = 0, 5*time.Second // less than voterDeadFor
	if step := NextQuorumStep(view); step != nil {
		t.Fatalf("voter 3 is dead for five seconds: got step %s, want none", stepText(step))
	}
	view.Nodes[2].DeadFor = time.Minute
	step := NextQuorumStep(view)
	if step == nil || step.Kind != StageVoter || step.Directory[0] != 4 {
		t.Fatalf("voter 3 is dead for a minute: got step %s; want broker 4 to be staged", stepText(step))
	}
	view.Members = append(view.Members, QuorumMember{Directory: wire.UUID{4}, Address: "h:1"})
	view.Nodes[3].LastIndex = 10
	if step := NextQuorumStep(view); step != nil {
		t.Fatalf("broker 4 is staged and lacks the log: got step %s, want none", stepText(step))
	}
	view.Nodes[3].LastIndex = 4990 // within maxVoterLag of the leader's log
	if step = NextQuorumStep(view); step == nil || step.Kind != DemoteVoter || step.Directory[0] != 3 {
		t.Fatalf("broker 4 has the log: got step %s; want voter 3 to be demoted", stepText(step))
	}
}

// A live voter can be unregistered only if the other live voters are a majority of all voters,
// including the unregistered one.
func TestUnregisteringKeepsALiveMajority(t *testing.T) {
	for _, c := range []struct {
		voters, others int           // numbers of members with and without a vote; the first brokers are voters
		dead           wire.BrokerID // 0: all brokers are live
		unregistered   wire.BrokerID // the broker that is unregistered
		refused        bool
	}{
		{voters: 1, others: 1, unregistered: 1, refused: true},
		{voters: 1, others: 1, unregistered: 2},
		{voters: 2, unregistered: 2, refused: true},
		{voters: 3, unregistered: 1},
		{voters: 3, dead: 2, unregistered: 1, refused: true},
		{voters: 3, dead: 2, unregistered: 2},
		{voters: 3, others: 2, dead: 2, unregistered: 4},
		{voters: 5, dead: 2, unregistered: 1},
	} {
		view := QuorumView{Target: 5, Self: wire.UUID{1}}
		for i := 1; i <= c.voters+c.others; i++ {
			n := QuorumNode{Broker: wire.BrokerID(i), Directory: wire.UUID{byte(i)}, Address: "h:1", AliveFor: time.Hour}
			if n.Broker == c.dead {
				n.AliveFor, n.DeadFor = 0, time.Second
			}
			view.Nodes = append(view.Nodes, n)
			view.Members = append(view.Members, QuorumMember{Directory: n.Directory, Address: n.Address, Votes: i <= c.voters})
		}
		if refusal := CheckUnregister(view, c.unregistered); (refusal != nil) != c.refused || refusal != nil && (refusal.Code != wire.ErrInvalidRequest || !strings.Contains(refusal.Message, "votes in the metadata quorum")) {
			t.Errorf("%+v: got refusal %v; want one that names the quorum if refused is true, and none if it is false", c, refusal)
		}
	}
}

// A request can remove the vote of a broker that is dead or cordoned. For any other broker the
// request is refused, since the cluster would give the vote back. The request is also refused if no
// live majority would be left. If the voter is the raft leader, the step is a handover to another
// voter. A request to add a voter is always refused, with the reason.
func TestOnlyVotesOfDeadOrCordonedBrokersAreRemovedByRequest(t *testing.T) {
	cluster := "c"
	m := imageOf(t, &metadata.Cluster{ID: cluster}, &metadata.RegisterBroker{Broker: 4, Directory: wire.UUID{4}})
	const none, leader = 0, 1
	// quorumWith returns a quorum with the voters 1 to 3, led by broker 1, and with broker 4, which
	// is no member.
	quorumWith := func(dead, cordoned wire.BrokerID) QuorumView {
		view := QuorumView{Target: 3, Self: wire.UUID{1}, Conditions: conditions{cordoned: condition.Cordoned}}
		for i := 1; i <= 4; i++ {
			id := wire.BrokerID(i)
			n := QuorumNode{Broker: id, Directory: wire.UUID{byte(i)}, Address: "h:1", AliveFor: time.Hour}
			if id == dead {
				n.AliveFor, n.DeadFor = 0, time.Second
			}
			view.Nodes = append(view.Nodes, n)
			if i <= 3 {
				view.Members = append(view.Members, QuorumMember{Directory: n.Directory, Address: n.Address, Votes: true})
			}
		}
		return view
	}
	voterKey := func(i int) VoterKey { return VoterKey{Broker: wire.BrokerID(i), Directory: wire.UUID{byte(i)}} }
	other := "other"
	for name, c := range map[string]struct {
		dead, cordoned wire.BrokerID // 0: none
		cluster        *string       // the cluster id in the request; nil: none
		key            VoterKey      // the voter whose vote is to be removed
		wantCode       wire.ErrorCode
		wantText       string
	}{
		"the voter is alive":                                             {cluster: &cluster, key: voterKey(2), wantCode: wire.ErrInvalidRequest, wantText: "would give it its vote back"},
		"the voter is dead":                                              {dead: 2, cluster: &cluster, key: voterKey(2), wantCode: wire.ErrNone},
		"the voter is cordoned":                                          {cordoned: 2, key: voterKey(2), wantCode: wire.ErrNone},
		"the voter is cordoned, and another is dead":                     {dead: 3, cordoned: 2, key: voterKey(2), wantCode: wire.ErrInvalidRequest, wantText: "no majority of live voters"},
		"the voter is the raft leader":                                   {key: voterKey(1), wantCode: wire.ErrInvalidRequest, wantText: "would give it its vote back"},
		"the voter is the raft leader and cordoned, and another is dead": {dead: 3, cordoned: 1, key: voterKey(1), wantCode: wire.ErrInvalidRequest, wantText: "no majority of live voters"},
		"the broker is no voter":                                         {key: voterKey(4), wantCode: wire.ErrVoterNotFound, wantText: "Cannot remove voter ReplicaKey(id=4"},
		"another directory":                                              {dead: 2, key: VoterKey{Broker: 2, Directory: wire.UUID{9}}, wantCode: wire.ErrVoterNotFound, wantText: "Cannot remove voter"},
		"another cluster":                                                {dead: 2, cluster: &other, key: voterKey(2), wantCode: wire.ErrInconsistentClusterID, wantText: "other"},
	} {
		step, refusal := PlanRemoveVoter(m, quorumWith(c.dead, c.cordoned), c.cluster, c.key)
		switch {
		case c.wantCode == wire.ErrNone && (refusal != nil || step.Kind != RemoveMember || step.Directory != c.key.Directory):
			t.Errorf("%s: got step %s, refusal %v; want the vote of %s to be removed", name, stepText(step), refusal, c.key)
		case c.wantCode != wire.ErrNone && (refusal == nil || step != nil || refusal.Code != c.wantCode || !strings.Contains(refusal.Message, c.wantText)):
			t.Errorf("remove a vote, %s: got step %s, refusal %v; want %s with the text %q", name, stepText(step), refusal, c.wantCode, c.wantText)
		}
	}
	if step, refusal := PlanRemoveVoter(m, quorumWith(none, leader), nil, voterKey(1)); refusal != nil || step.Kind != HandOver || step.Directory != voterKey(2).Directory {
		t.Errorf("remove the vote of a cordoned raft leader: got step %s, refusal %v; want a handover to broker 2", stepText(step), refusal)
	}
	for name, c := range map[string]struct {
		key      VoterKey
		wantCode wire.ErrorCode
		wantText string
	}{
		"a voter":                 {key: voterKey(2), wantCode: wire.ErrDuplicateVoter, wantText: "already part of the set of voters"},
		"a broker without a vote": {key: voterKey(4), wantCode: wire.ErrInvalidRequest, wantText: "can get a vote when fewer brokers vote than should"},
		"an old directory":        {key: VoterKey{Broker: 4, Directory: wire.UUID{8}}, wantCode: wire.ErrInvalidRequest, wantText: "has directory"},
		"an unknown broker":       {key: voterKey(9), wantCode: wire.ErrInvalidRequest, wantText: "is not registered"},
		"without an id":           {key: VoterKey{Broker: -1, Directory: wire.UUID{1}}, wantCode: wire.ErrInvalidRequest, wantText: "valid voter"},
		"no directory id":         {key: VoterKey{Broker: 4, Directory: wire.UUID{}}, wantCode: wire.ErrInvalidRequest, wantText: "valid voter"},
	} {
		if refusal := RefuseAddVoter(m, quorumWith(none, none), &cluster, c.key); refusal.Code != c.wantCode || !strings.Contains(refusal.Message, c.wantText) {
			t.Errorf("add %s: got refusal %v; want %s with the text %q", name, refusal, c.wantCode, c.wantText)
		}
	}
}

// A controller whose broker was removed from the cluster does not remove the votes of other
// brokers. The next controller removes the vote of this broker.
func TestARemovedControllerTakesNoVotes(t *testing.T) {
	view := QuorumView{Target: 3, Self: wire.UUID{1}, LastIndex: 50}
	for i := byte(1); i <= 3; i++ {
		view.Members = append(view.Members, QuorumMember{Directory: wire.UUID{i}, Address: "h:1", Votes: true})
		if i > 1 {
			view.Nodes = append(view.Nodes, QuorumNode{Broker: wire.BrokerID(i), Directory: wire.UUID{i}, Address: "h:1", LastIndex: 50, AliveFor: time.Hour})
		}
	}
	if step := NextQuorumStep(view); step != nil {
		t.Errorf("the removed controller: got step %s, want none", stepText(step))
	}
	view.Self = wire.UUID{2}
	if step := NextQuorumStep(view); step == nil || step.Kind != RemoveMember || step.Directory != (wire.UUID{1}) {
		t.Errorf("the next controller: got step %s; want the vote of the removed one to be removed", stepText(step))
	}
}

// A cordoned raft leader hands over at once to a live voter that is not cordoned and responds. If
// there is no such voter, the leader continues to lead.
func TestACordonedLeaderHandsOver(t *testing.T) {
	for name, c := range map[string]struct {
		cordoned, dead []wire.BrokerID
		lastIndexes    []wire.Index // last index in the log of each broker
		next           byte         // the broker to which the leader hands over; 0: there is no handover
		unresponsive   []byte       // the brokers that do not respond
	}{
		"no broker is cordoned":                       {lastIndexes: []wire.Index{9, 9, 9}},
		"another broker is cordoned":                  {cordoned: []wire.BrokerID{2}, lastIndexes: []wire.Index{9, 9, 9}},
		"the leader is cordoned":                      {cordoned: []wire.BrokerID{1}, lastIndexes: []wire.Index{9, 9, 9}, next: 2},
		"voter 3 has the longer log":                  {cordoned: []wire.BrokerID{1}, lastIndexes: []wire.Index{9, 7, 9}, next: 3},
		"voter 3 is dead":                             {cordoned: []wire.BrokerID{1}, dead: []wire.BrokerID{3}, lastIndexes: []wire.Index{9, 7, 9}, next: 2},
		"voter 3 is cordoned too":                     {cordoned: []wire.BrokerID{1, 3}, lastIndexes: []wire.Index{9, 7, 9}, next: 2},
		"all voters are cordoned":                     {cordoned: []wire.BrokerID{1, 2, 3}, lastIndexes: []wire.Index{9, 9, 9}},
		"the only voter that is not cordoned is dead": {cordoned: []wire.BrokerID{1, 3}, dead: []wire.BrokerID{2}, lastIndexes: []wire.Index{9, 9, 9}},
		"the leader is the only voter":                {cordoned: []wire.BrokerID{1}, lastIndexes: []wire.Index{9}},
		"voter 2 does not respond":                    {cordoned: []wire.BrokerID{1}, lastIndexes: []wire.Index{9, 9, 9}, next: 3, unresponsive: []byte{2}},
		"no other voter responds":                     {cordoned: []wire.BrokerID{1}, lastIndexes: []wire.Index{9, 9, 9}, unresponsive: []byte{2, 3}},
	} {
		view := QuorumView{Target: 3, Self: wire.UUID{1}, LastIndex: 9, Conditions: conditions{}, Unresponsive: map[wire.UUID]bool{}}
		for _, directory := range c.unresponsive {
			view.Unresponsive[wire.UUID{directory}] = true
		}
		for i, end := range c.lastIndexes {
			n := QuorumNode{Broker: wire.BrokerID(i + 1), Directory: wire.UUID{byte(i + 1)}, Address: "h:1", LastIndex: end, AliveFor: time.Hour}
			if slices.Contains(c.dead, n.Broker) {
				n.AliveFor, n.DeadFor = 0, time.Second
			}
			view.Nodes, view.Members = append(view.Nodes, n), append(view.Members, QuorumMember{Directory: n.Directory, Address: n.Address, Votes: true})
			if slices.Contains(c.cordoned, n.Broker) {
				view.Conditions[n.Broker] = condition.Cordoned
			}
		}
		step := NextQuorumStep(view)
		switch {
		case c.next == 0 && (step == nil || step.Kind != HandOver):
		case c.next != 0 && step != nil && step.Kind == HandOver && step.Directory == wire.UUID{c.next}:
		default:
			t.Errorf("%s: got step %s; want a handover to broker %d (0: no handover)", name, stepText(step), c.next)
		}
	}
}

// The leadership comes to rest with one handover at most.
func TestALeaderWithAWrongClockHandsOver(t *testing.T) {
	const skew, cordoned = condition.ClockSkew, condition.Cordoned
	for name, c := range map[string]struct {
		conditions
		want byte // the leader afterwards
	}{
		"the others are fit":                     {conditions{1: skew}, 2},
		"another clock is wrong too":             {conditions{1: skew, 2: skew}, 3},
		"the others are cordoned":                {conditions{1: skew, 2: cordoned, 3: cordoned}, 2},
		"no other voter is better":               {conditions{1: skew, 2: skew, 3: condition.Slow}, 1},
		"a cordoned leader avoids a wrong clock": {conditions{1: cordoned, 2: skew}, 3},
	} {
		view := QuorumView{Target: 3, Self: wire.UUID{1}, Conditions: c.conditions}
		for i := byte(1); i <= 3; i++ {
			view.Nodes = append(view.Nodes, QuorumNode{Broker: wire.BrokerID(i), Directory: wire.UUID{i}, Address: "h:1", AliveFor: time.Hour})
			view.Members = append(view.Members, QuorumMember{Directory: wire.UUID{i}, Address: "h:1", Votes: true})
		}
		if step := NextQuorumStep(view); step != nil && step.Kind == HandOver {
			view.Self = step.Directory
		}
		if next := NextQuorumStep(view); view.Self[0] != c.want || next != nil {
			t.Errorf("%s: broker %d leads, and its step is %s; want broker %d, and no step", name, view.Self[0], stepText(next), c.want)
		}
	}
}

// A cordoned broker gets no vote, since it is usually about to be removed. This is so even if its
// rack has no voter, or if a voter is dead.
func TestACordonedBrokerGetsNoVote(t *testing.T) {
	view := QuorumView{Target: 3, Self: wire.UUID{1}, LastIndex: 1000}
	for i, rack := range []string{"a", "b", "b", "c"} {
		id := wire.UUID{byte(i + 1)}
		view.Nodes = append(view.Nodes, QuorumNode{Broker: wire.BrokerID(i + 1), Directory: id, Rack: rack, Address: "h:1", LastIndex: 1000, AliveFor: time.Hour})
		view.Members = append(view.Members, QuorumMember{Directory: id, Address: "h:1", Votes: i < 3})
	}
	if step := NextQuorumStep(view); step == nil || step.Kind != PromoteVoter || step.Directory != view.Nodes[3].Directory {
		t.Fatalf("got step %s; want broker 4 to be promoted for its rack", stepText(step))
	}
	view.Conditions = conditions{4: condition.Cordoned}
	if step := NextQuorumStep(view); step != nil && (step.Kind == PromoteVoter || step.Kind == DemoteVoter) {
		t.Errorf("got step %s while broker 4 is cordoned; want no change of votes", stepText(step))
	}
	view.Nodes[2].AliveFor, view.Nodes[2].DeadFor = 0, time.Hour
	if step := NextQuorumStep(view); step != nil && (step.Kind == PromoteVoter || step.Kind == DemoteVoter) {
		t.Errorf("got step %s while broker 3 is dead and broker 4 cordoned; want no change of votes", stepText(step))
	}
}

func TestToWhomAControllerStepsDown(t *testing.T) {
	for name, c := range map[string]struct {
		conditions
		wish StepDown
		want byte // 0: to nobody
	}{
		"the longest log":        {nil, StepDown{}, 3},
		"not a slow voter":       {conditions{3: condition.Slow}, StepDown{}, 2},
		"not one that stops":     {conditions{3: condition.ShuttingDown}, StepDown{}, 2},
		"not an unreachable one": {conditions{3: condition.Unreachable}, StepDown{}, 2},
		"a healthy majority":     {nil, StepDown{IsDegraded: true, Healthy: ids(2, 3)}, 3},
		"no healthy majority":    {nil, StepDown{IsDegraded: true, Healthy: ids(1, 2)}, 0},
	} {
		view := QuorumView{Self: wire.UUID{1}, Conditions: c.conditions, MatchIndex: map[wire.UUID]wire.Index{{3}: 9}}
		for i := byte(1); i <= 3; i++ {
			view.Nodes = append(view.Nodes, QuorumNode{Broker: wire.BrokerID(i), Directory: wire.UUID{i}, AliveFor: time.Hour})
			view.Members = append(view.Members, QuorumMember{Directory: wire.UUID{i}, Votes: true})
		}
		if step := cmp.Or(PlanStepDown(view, c.wish), &QuorumStep{}); step.Directory[0] != c.want {
			t.Errorf("%s: got broker %d, want %d", name, step.Directory[0], c.want)
		}
	}
}
