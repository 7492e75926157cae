package differential

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// newJoinRequest returns a request to join a group, from a consumer with the protocols "range" and
// "roundrobin". Like newJoinRequest, the next three functions only return a request, and do not
// send it.
func newJoinRequest(group, member string) *message.JoinGroupRequest {
	return &message.JoinGroupRequest{GroupID: group, SessionTimeoutMs: 30_000, RebalanceTimeoutMs: 30_000, MemberID: member, ProtocolType: "consumer",
		Protocols: []message.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte("m1")}, {Name: "roundrobin", Metadata: []byte("m2")}}}
}

func newSyncRequest(group, member string, generation int32) *message.SyncGroupRequest {
	return &message.SyncGroupRequest{GroupID: group, MemberID: member, GenerationID: generation, ProtocolType: ptr("consumer"), ProtocolName: ptr("range"),
		Assignments: []message.SyncGroupRequestAssignment{{MemberID: member, Assignment: []byte("mine")}}}
}

func newHeartbeatRequest(group, member string, generation int32) *message.HeartbeatRequest {
	return &message.HeartbeatRequest{GroupID: group, MemberID: member, GenerationID: generation}
}

func newLeaveRequest(group, member string) *message.LeaveGroupRequest {
	return &message.LeaveGroupRequest{GroupID: group, MemberID: member, Members: []message.LeaveGroupRequestMember{{MemberID: member}}}
}

// createStableGroup creates a group with one member. The group then has the state Stable and the
// generation 1. If instance is not nil, the member is static.
func (e *env) createStableGroup(s string, instance *string) (group, member string) {
	e.Helper()
	group = e.newGroupID(s)
	m := newJoinRequest(group, "")
	m.GroupInstanceID = instance
	a := roundTrip[*message.JoinGroupResponse](e, m, 5)
	if a.ErrorCode == wire.ErrMemberIDRequired {
		m.MemberID = a.MemberID
		a = roundTrip[*message.JoinGroupResponse](e, m, 5)
	}
	if a.ErrorCode != wire.ErrNone {
		e.Fatalf("join: %v", a.ErrorCode)
	}
	if b := roundTrip[*message.SyncGroupResponse](e, newSyncRequest(group, a.MemberID, 1), 5); b.ErrorCode != wire.ErrNone {
		e.Fatalf("sync: %v", b.ErrorCode)
	}
	return group, a.MemberID
}

// joinCase returns a case in which one consumer joins an empty group, after f has changed the
// request.
func joinCase(name string, f func(m *message.JoinGroupRequest)) testcase {
	return testcase{"join-" + name, func(e *env) {
		m := newJoinRequest(e.newGroupID("g"), "")
		f(m)
		a, ok := e.do(m).(*message.JoinGroupResponse)
		if ok && a.ErrorCode == wire.ErrMemberIDRequired {
			m.MemberID = a.MemberID
			e.do(m)
		}
	}}
}

// stableGroupCase returns a case that begins with a stable group of one member.
func stableGroupCase(name string, f func(e *env, group, member string)) testcase {
	return testcase{name, func(e *env) {
		g, m := e.createStableGroup("g", nil)
		f(e, g, m)
	}}
}

// staticMemberCase is like stableGroupCase, but the member is static, with the instance id "i".
// Some cases send requests with this instance id and the member id "old", as an earlier member with
// the same instance id would do. No member had the id "old".
func staticMemberCase(name string, f func(e *env, group, member string)) testcase {
	return testcase{"static-" + name, func(e *env) {
		g, m := e.createStableGroup("g", ptr("i"))
		f(e, g, m)
	}}
}

// withInstance adds the instance id of a static member to a request.
func withInstance(m message.Request, i string) message.Request {
	switch m := m.(type) {
	case *message.JoinGroupRequest:
		m.GroupInstanceID = &i
	case *message.SyncGroupRequest:
		m.GroupInstanceID = &i
	case *message.HeartbeatRequest:
		m.GroupInstanceID = &i
	case *message.OffsetCommitRequest:
		m.GroupInstanceID = &i
	}
	return m
}

// doHighest is like do, but uses the highest version in both runs, since lower versions may lack
// the instance id and other fields.
func (e *env) doHighest(m message.Request) message.Response {
	info, _ := message.Lookup(m.APIKey())
	return e.doVersion(m, info.LatestStable)
}

type joinRequest = message.JoinGroupRequest

var groupCases = caseGroup{"groups", []testcase{
	joinCase("good", func(*joinRequest) {}),
	joinCase("empty-group", func(m *joinRequest) { m.GroupID = "" }),
	joinCase("session-too-short", func(m *joinRequest) { m.SessionTimeoutMs = 5999 }),
	joinCase("session-too-long", func(m *joinRequest) { m.SessionTimeoutMs = 1_800_001 }),
	joinCase("session-0", func(m *joinRequest) { m.SessionTimeoutMs = 0 }),
	joinCase("session-negative", func(m *joinRequest) { m.SessionTimeoutMs = -1 }),
	joinCase("session-shortest", func(m *joinRequest) { m.SessionTimeoutMs = 6000 }),
	joinCase("rebalance-negative", func(m *joinRequest) { m.RebalanceTimeoutMs = -1 }),
	joinCase("no-protocols", func(m *joinRequest) { m.Protocols = nil }),
	joinCase("no-protocol-type", func(m *joinRequest) { m.ProtocolType = "" }),
	joinCase("protocol-twice", func(m *joinRequest) { m.Protocols = append(m.Protocols, m.Protocols[0]) }),
	joinCase("protocol-empty-name", func(m *joinRequest) { m.Protocols[0].Name = "" }),
	joinCase("unknown-member", func(m *joinRequest) { m.MemberID = "nobody" }),
	joinCase("static", func(m *joinRequest) { m.GroupInstanceID = ptr("i") }),
	joinCase("static-empty", func(m *joinRequest) { m.GroupInstanceID = ptr("") }),
	joinCase("static-dot", func(m *joinRequest) { m.GroupInstanceID = ptr(".") }),
	joinCase("static-space", func(m *joinRequest) { m.GroupInstanceID = ptr("a b") }),
	joinCase("static-unknown-member", func(m *joinRequest) { m.GroupInstanceID, m.MemberID = ptr("i"), "nobody" }),
	joinCase("reason", func(m *joinRequest) { m.Reason = ptr("because") }),
	{"join-every-version", func(e *env) {
		for v := int16(0); v <= 9; v++ {
			m := newJoinRequest(e.newGroupID("g"+string('0'+rune(v))), "")
			a, ok := e.doVersion(m, v).(*message.JoinGroupResponse)
			if ok && a.ErrorCode == wire.ErrMemberIDRequired {
				m.MemberID = a.MemberID
				e.doVersion(m, v)
			}
		}
	}},
	{"member-never-syncs", func(e *env) {
		// A leader and another consumer join. The leader sends the assignment, but the other
		// consumer sends only heartbeats.
		g := e.newGroupID("g")
		m := newJoinRequest(g, "")
		m.RebalanceTimeoutMs = 1000
		leader := roundTrip[*message.JoinGroupResponse](e, m, 3).MemberID
		other := newEnv(e.T, e.target, "groups", testcase{name: "other"}, e.level)
		other.send(m, 3)
		repeatUntil(e, newHeartbeatRequest(g, leader, 1), 3, func(a *message.HeartbeatResponse) bool { return a.ErrorCode == wire.ErrRebalanceInProgress })
		m.MemberID = leader
		roundTrip[*message.JoinGroupResponse](e, m, 3)
		var joined message.JoinGroupResponse
		if body, ok := other.readResponse(message.KeyJoinGroup, 3); !ok || joined.Decode(body, 3) != nil {
			e.Fatal("the second member has not joined")
		}
		roundTrip[*message.SyncGroupResponse](e, newSyncRequest(g, leader, 2), 3)
		e.do(newHeartbeatRequest(g, joined.MemberID, 2))
		repeatUntil(e, newHeartbeatRequest(g, leader, 2), 3, func(a *message.HeartbeatResponse) bool { return a.ErrorCode != wire.ErrNone })
		e.do(newHeartbeatRequest(g, leader, 2))
		e.do(newHeartbeatRequest(g, joined.MemberID, 2))
	}},
	stableGroupCase("join-second-with-other-protocols", func(e *env, g, _ string) {
		m := newJoinRequest(g, "")
		m.Protocols = []message.JoinGroupRequestProtocol{{Name: "sticky", Metadata: []byte("x")}}
		e.do(m)
	}),
	stableGroupCase("join-second-with-other-type", func(e *env, g, _ string) {
		m := newJoinRequest(g, "")
		m.ProtocolType = "connect"
		e.do(m)
	}),
	stableGroupCase("join-second-unknown-member", func(e *env, g, _ string) { e.do(newJoinRequest(g, "nobody")) }),
	stableGroupCase("join-again", func(e *env, g, m string) { e.do(newJoinRequest(g, m)) }),
	stableGroupCase("join-again-other-protocols", func(e *env, g, m string) {
		r := newJoinRequest(g, m)
		r.Protocols = []message.JoinGroupRequestProtocol{{Name: "sticky", Metadata: []byte("x")}}
		e.do(r)
	}),
	stableGroupCase("join-again-other-metadata", func(e *env, g, m string) {
		r := newJoinRequest(g, m)
		r.Protocols[0].Metadata = []byte("new")
		e.do(r)
	}),
	stableGroupCase("sync-again", func(e *env, g, m string) { e.do(newSyncRequest(g, m, 1)) }),
	stableGroupCase("sync-illegal-generation", func(e *env, g, m string) { e.do(newSyncRequest(g, m, 2)) }),
	stableGroupCase("sync-generation-negative", func(e *env, g, m string) { e.do(newSyncRequest(g, m, -1)) }),
	stableGroupCase("sync-unknown-member", func(e *env, g, _ string) { e.do(newSyncRequest(g, "nobody", 1)) }),
	stableGroupCase("sync-empty-member", func(e *env, g, _ string) { e.do(newSyncRequest(g, "", 1)) }),
	stableGroupCase("sync-other-protocol", func(e *env, g, m string) {
		r := newSyncRequest(g, m, 1)
		r.ProtocolName = ptr("roundrobin")
		e.doHighest(r)
	}),
	stableGroupCase("sync-other-type", func(e *env, g, m string) {
		r := newSyncRequest(g, m, 1)
		r.ProtocolType = ptr("connect")
		e.doHighest(r)
	}),
	stableGroupCase("sync-no-protocol", func(e *env, g, m string) {
		r := newSyncRequest(g, m, 1)
		r.ProtocolType, r.ProtocolName = nil, nil
		e.doHighest(r)
	}),
	requestCase("sync-unknown-group", func(e *env) message.Request { return newSyncRequest(e.newGroupID("g"), "m", 1) }),
	requestCase("sync-empty-group", func(*env) message.Request { return newSyncRequest("", "m", 1) }),
	stableGroupCase("heartbeat", func(e *env, g, m string) { e.do(newHeartbeatRequest(g, m, 1)) }),
	stableGroupCase("heartbeat-illegal-generation", func(e *env, g, m string) { e.do(newHeartbeatRequest(g, m, 7)) }),
	stableGroupCase("heartbeat-generation-negative", func(e *env, g, m string) { e.do(newHeartbeatRequest(g, m, -1)) }),
	stableGroupCase("heartbeat-unknown-member", func(e *env, g, _ string) { e.do(newHeartbeatRequest(g, "nobody", 1)) }),
	stableGroupCase("heartbeat-empty-member", func(e *env, g, _ string) { e.do(newHeartbeatRequest(g, "", 1)) }),
	stableGroupCase("heartbeat-unknown-instance", func(e *env, g, m string) { e.doHighest(withInstance(newHeartbeatRequest(g, m, 1), "i")) }),
	requestCase("heartbeat-unknown-group", func(e *env) message.Request { return newHeartbeatRequest(e.newGroupID("g"), "m", 1) }),
	requestCase("heartbeat-empty-group", func(*env) message.Request { return newHeartbeatRequest("", "m", 1) }),
	stableGroupCase("leave", func(e *env, g, m string) { e.do(newLeaveRequest(g, m)); e.do(newHeartbeatRequest(g, m, 1)) }),
	stableGroupCase("leave-twice", func(e *env, g, m string) { e.do(newLeaveRequest(g, m)); e.do(newLeaveRequest(g, m)) }),
	stableGroupCase("leave-unknown-member", func(e *env, g, _ string) { e.do(newLeaveRequest(g, "nobody")) }),
	stableGroupCase("leave-nobody", func(e *env, g, _ string) { e.do(&message.LeaveGroupRequest{GroupID: g}) }), // the request names no member
	stableGroupCase("leave-one-good-one-bad", func(e *env, g, m string) {
		e.doHighest(&message.LeaveGroupRequest{GroupID: g, Members: []message.LeaveGroupRequestMember{{MemberID: m}, {MemberID: "nobody"}}})
	}),
	stableGroupCase("leave-same-twice", func(e *env, g, m string) {
		e.doHighest(&message.LeaveGroupRequest{GroupID: g, Members: []message.LeaveGroupRequestMember{{MemberID: m}, {MemberID: m}}})
	}),
	stableGroupCase("leave-unknown-instance", func(e *env, g, m string) {
		e.doHighest(&message.LeaveGroupRequest{GroupID: g, Members: []message.LeaveGroupRequestMember{{MemberID: m, GroupInstanceID: ptr("i")}}})
	}),
	requestCase("leave-unknown-group", func(e *env) message.Request { return newLeaveRequest(e.newGroupID("g"), "m") }),
	requestCase("leave-empty-group", func(*env) message.Request { return newLeaveRequest("", "m") }),
	staticMemberCase("heartbeat", func(e *env, g, m string) { e.doHighest(withInstance(newHeartbeatRequest(g, m, 1), "i")) }),
	staticMemberCase("heartbeat-fenced", func(e *env, g, m string) { e.doHighest(withInstance(newHeartbeatRequest(g, "old", 1), "i")) }),
	staticMemberCase("heartbeat-without-instance", func(e *env, g, m string) { e.doHighest(newHeartbeatRequest(g, m, 1)) }),
	staticMemberCase("heartbeat-empty-member", func(e *env, g, m string) { e.doHighest(withInstance(newHeartbeatRequest(g, "", 1), "i")) }),
	staticMemberCase("sync-fenced", func(e *env, g, m string) { e.doHighest(withInstance(newSyncRequest(g, "old", 1), "i")) }),
	staticMemberCase("join-fenced", func(e *env, g, m string) { e.doHighest(withInstance(newJoinRequest(g, "old"), "i")) }),
	staticMemberCase("join-replaces", func(e *env, g, m string) {
		e.doHighest(withInstance(newJoinRequest(g, ""), "i"))
		e.doHighest(withInstance(newHeartbeatRequest(g, m, 1), "i"))
	}),
	staticMemberCase("join-replaces-v5", func(e *env, g, m string) {
		e.doVersion(withInstance(newJoinRequest(g, ""), "i"), 5)
		e.doHighest(withInstance(newHeartbeatRequest(g, m, 1), "i"))
	}),
	staticMemberCase("join-replaces-other-protocols", func(e *env, g, m string) {
		r := newJoinRequest(g, "")
		r.Protocols[0].Metadata = []byte("new") // only the metadata changes, and the protocols have the same names
		e.doHighest(withInstance(r, "i"))
	}),
	staticMemberCase("leave-by-instance", func(e *env, g, _ string) {
		e.doHighest(&message.LeaveGroupRequest{GroupID: g, Members: []message.LeaveGroupRequestMember{{GroupInstanceID: ptr("i")}}})
	}),
	staticMemberCase("leave-fenced", func(e *env, g, _ string) {
		e.doHighest(&message.LeaveGroupRequest{GroupID: g, Members: []message.LeaveGroupRequestMember{{GroupInstanceID: ptr("i"), MemberID: "old"}}})
	}),
	staticMemberCase("leave-unknown-instance", func(e *env, g, _ string) {
		e.doHighest(&message.LeaveGroupRequest{GroupID: g, Members: []message.LeaveGroupRequestMember{{GroupInstanceID: ptr("j")}}})
	}),
	staticMemberCase("describe", func(e *env, g, _ string) { e.do(&message.DescribeGroupsRequest{Groups: []string{g}}) }),
	staticMemberCase("commit-fenced", func(e *env, g, _ string) {
		r := commit(g, e.createTopic("t", 1), 0, 1, "")
		r.MemberID, r.GenerationIDOrMemberEpoch = "old", 1
		e.doVersion(withInstance(r, "i"), 9)
	}),
	stableGroupCase("describe", func(e *env, g, _ string) { e.do(&message.DescribeGroupsRequest{Groups: []string{g}}) }),
	stableGroupCase("describe-authorized-operations", func(e *env, g, _ string) {
		e.do(&message.DescribeGroupsRequest{Groups: []string{g}, IncludeAuthorizedOperations: true})
	}),
	requestCase("describe-unknown", func(e *env) message.Request {
		return &message.DescribeGroupsRequest{Groups: []string{e.newGroupID("g")}}
	}),
	requestCase("describe-empty-name", func(*env) message.Request { return &message.DescribeGroupsRequest{Groups: []string{""}} }),
	requestCase("describe-none", func(*env) message.Request { return &message.DescribeGroupsRequest{} }),
	stableGroupCase("describe-after-leave", func(e *env, g, m string) {
		roundTrip[*message.LeaveGroupResponse](e, newLeaveRequest(g, m), 3)
		e.do(&message.DescribeGroupsRequest{Groups: []string{g}})
	}),
	stableGroupCase("describe-between", func(e *env, g, m string) { // between JoinGroup and SyncGroup
		e.do(newJoinRequest(g, m))
		e.do(newHeartbeatRequest(g, m, 2))
		e.do(&message.DescribeGroupsRequest{Groups: []string{g}})
	}),
	stableGroupCase("list", func(e *env, _, _ string) { e.do(&message.ListGroupsRequest{}) }),
	stableGroupCase("list-stable", func(e *env, _, _ string) { e.doHighest(&message.ListGroupsRequest{StatesFilter: []string{"Stable"}}) }),
	stableGroupCase("list-stable-lower-case", func(e *env, _, _ string) { e.doHighest(&message.ListGroupsRequest{StatesFilter: []string{"stable"}}) }),
	stableGroupCase("list-empty", func(e *env, _, _ string) { e.doHighest(&message.ListGroupsRequest{StatesFilter: []string{"Empty"}}) }),
	stableGroupCase("list-unknown-state", func(e *env, _, _ string) { e.doHighest(&message.ListGroupsRequest{StatesFilter: []string{"Happy"}}) }),
	stableGroupCase("list-classic", func(e *env, _, _ string) { e.doHighest(&message.ListGroupsRequest{TypesFilter: []string{"classic"}}) }),
	stableGroupCase("list-classic-capitals", func(e *env, _, _ string) { e.doHighest(&message.ListGroupsRequest{TypesFilter: []string{"Classic"}}) }),
	stableGroupCase("list-consumer", func(e *env, _, _ string) { e.doHighest(&message.ListGroupsRequest{TypesFilter: []string{"consumer"}}) }),
	stableGroupCase("list-unknown-type", func(e *env, _, _ string) { e.doHighest(&message.ListGroupsRequest{TypesFilter: []string{"other"}}) }),
	stableGroupCase("list-both", func(e *env, _, _ string) {
		e.doHighest(&message.ListGroupsRequest{TypesFilter: []string{"classic"}, StatesFilter: []string{"Empty", "Stable"}})
	}),
	stableGroupCase("delete-not-empty", func(e *env, g, _ string) { e.do(&message.DeleteGroupsRequest{GroupsNames: []string{g}}) }),
	stableGroupCase("delete-empty", func(e *env, g, m string) {
		roundTrip[*message.LeaveGroupResponse](e, newLeaveRequest(g, m), 3)
		e.do(&message.DeleteGroupsRequest{GroupsNames: []string{g}})
		e.do(&message.DeleteGroupsRequest{GroupsNames: []string{g}})
	}),
	requestCase("delete-unknown", func(e *env) message.Request {
		return &message.DeleteGroupsRequest{GroupsNames: []string{e.newGroupID("g")}}
	}),
	requestCase("delete-empty-name", func(*env) message.Request { return &message.DeleteGroupsRequest{GroupsNames: []string{""}} }),
	requestCase("delete-none", func(*env) message.Request { return &message.DeleteGroupsRequest{} }),
	{"delete-twice-in-request", func(e *env) { g := e.newGroupID("g"); e.do(&message.DeleteGroupsRequest{GroupsNames: []string{g, g}}) }},
	findCase("group", "g", 0), findCase("transaction", "t", 1), findCase("share", "s:x:1", 2), findCase("type-3", "x", 3), findCase("type-negative", "x", -1),
	{"find-empty-key", func(e *env) { e.do(&message.FindCoordinatorRequest{CoordinatorKeys: []string{""}}) }},
	{"find-no-keys", func(e *env) { e.doVersion(&message.FindCoordinatorRequest{CoordinatorKeys: []string{}}, 4) }},
	{"find-two", func(e *env) { e.doVersion(&message.FindCoordinatorRequest{CoordinatorKeys: []string{"a", "b"}}, 4) }},
	{"find-same-twice", func(e *env) { e.doVersion(&message.FindCoordinatorRequest{CoordinatorKeys: []string{"a", "a"}}, 4) }},
}}

// findCase returns a case that requests the coordinator for a key of the given type.
func findCase(name, key string, kind int8) testcase {
	return testcase{"find-" + name, func(e *env) {
		e.do(&message.FindCoordinatorRequest{Key: key, CoordinatorKeys: []string{key}, KeyType: kind})
	}}
}
