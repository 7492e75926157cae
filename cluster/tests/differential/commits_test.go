package differential

import (
	"strings"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// commit returns a request that commits an offset of one partition, as a consumer that is not a
// member of the group.
func commit(group string, t topic, p wire.Partition, offset wire.Offset, metadata string) *message.OffsetCommitRequest {
	return &message.OffsetCommitRequest{GroupID: group, GenerationIDOrMemberEpoch: -1, RetentionTimeMs: -1, Topics: []message.OffsetCommitRequestTopic{{
		Name: t.name, TopicID: t.id, Partitions: []message.OffsetCommitRequestPartition{{
			PartitionIndex: p, CommittedOffset: offset, CommittedLeaderEpoch: -1, CommitTimestamp: -1, CommittedMetadata: &metadata}}}}}
}

// fetchOffsets returns a request for the committed offsets of some partitions of a topic.
func fetchOffsets(group string, t topic, partitions ...wire.Partition) *message.OffsetFetchRequest {
	m := &message.OffsetFetchRequest{GroupID: group, Groups: []message.OffsetFetchRequestGroup{{GroupID: group, MemberEpoch: -1}}}
	m.Topics = []message.OffsetFetchRequestTopic{{Name: t.name, PartitionIndexes: partitions}}
	m.Groups[0].Topics = []message.OffsetFetchRequestGroupTopic{{Name: t.name, TopicID: t.id, PartitionIndexes: partitions}}
	return m
}

// fetchAllOffsets returns a request for a group's offsets of all topics. Such a request names no
// topic. In version 1, the response to it has no offsets.
func fetchAllOffsets(group string) *message.OffsetFetchRequest {
	return &message.OffsetFetchRequest{GroupID: group, Groups: []message.OffsetFetchRequestGroup{{GroupID: group, MemberEpoch: -1}}}
}

func deleteOffsets(group string, t topic, partitions ...wire.Partition) *message.OffsetDeleteRequest {
	m := &message.OffsetDeleteRequest{GroupID: group, Topics: []message.OffsetDeleteRequestTopic{{Name: t.name}}}
	for _, p := range partitions {
		m.Topics[0].Partitions = append(m.Topics[0].Partitions, message.OffsetDeleteRequestPartition{PartitionIndex: p})
	}
	return m
}

// commitCase returns a case that commits an offset of a new group, after f has changed the request,
// and then fetches the group's offsets.
func commitCase(name string, f func(e *env, m *message.OffsetCommitRequest, p *message.OffsetCommitRequestPartition)) testcase {
	return testcase{"commit-" + name, func(e *env) {
		t := e.createTopic("t", 2)
		g := e.newGroupID("g")
		m := commit(g, t, 0, 42, "note")
		f(e, m, &m.Topics[0].Partitions[0])
		e.do(m)
		e.do(fetchOffsets(g, t, 0, 1))
	}}
}

// memberCommitCase returns a case in which the only member of a stable group commits an offset,
// after f has changed the request.
func memberCommitCase(name string, f func(m *message.OffsetCommitRequest)) testcase {
	return testcase{"commit-member-" + name, func(e *env) {
		g, member := e.createStableGroup("g", nil)
		m := commit(g, e.createTopic("t", 1), 0, 42, "")
		m.MemberID, m.GenerationIDOrMemberEpoch = member, 1
		f(m)
		e.do(m)
	}}
}

// createGroupWithOffset creates a group and a topic with two partitions. The group has committed
// offset 5 of partition 0.
func createGroupWithOffset(e *env) (string, topic) {
	t := e.createTopic("t", 2)
	g := e.newGroupID("g")
	roundTrip[*message.OffsetCommitResponse](e, commit(g, t, 0, 5, "kept"), 8)
	return g, t
}

// deleteSubscribedCase returns a case with two topics: a consumer is subscribed to one of them, and
// not to the other. The case tries to delete the offsets of both. The function f encodes the
// subscription of the consumer. A subscription has these fields:
//
//   - its version, two bytes;
//   - the topics;
//   - the user data, which begins with its length in four bytes, or -1 for null;
//   - from version 1 on, the partitions that the consumer owns. Later versions have more fields.
func deleteSubscribedCase(name string, f func(p *message.JoinGroupRequestProtocol, topics []byte)) testcase {
	return testcase{"delete-subscribed-" + name, func(e *env) {
		mine, other := e.createTopic("mine", 1), e.createTopic("other", 1)
		g := e.newGroupID("g")
		for _, t := range []topic{mine, other} {
			roundTrip[*message.OffsetCommitResponse](e, commit(g, t, 0, 5, ""), 8)
		}
		m := newJoinRequest(g, "")
		m.Protocols = m.Protocols[:1]
		f(&m.Protocols[0], wire.AppendString([]byte{0, 0, 0, 1}, mine.name, false))
		a := roundTrip[*message.JoinGroupResponse](e, m, 3)
		roundTrip[*message.SyncGroupResponse](e, newSyncRequest(g, a.MemberID, a.GenerationID), 3)
		e.do(deleteOffsets(g, mine, 0))
		e.do(deleteOffsets(g, other, 0))
		e.do(fetchOffsets(g, other, 0))
	}}
}

type (
	commitRequest   = message.OffsetCommitRequest
	commitPartition = message.OffsetCommitRequestPartition
)

var commitCases = caseGroup{"commits", []testcase{
	commitCase("good", func(*env, *commitRequest, *commitPartition) {}),
	commitCase("null-metadata", func(_ *env, _ *commitRequest, p *commitPartition) { p.CommittedMetadata = nil }),
	commitCase("metadata-4096", func(_ *env, _ *commitRequest, p *commitPartition) {
		p.CommittedMetadata = ptr(strings.Repeat("x", 4096))
	}),
	commitCase("metadata-4097", func(_ *env, _ *commitRequest, p *commitPartition) {
		p.CommittedMetadata = ptr(strings.Repeat("x", 4097))
	}),
	commitCase("metadata-4096-of-two-bytes", func(_ *env, _ *commitRequest, p *commitPartition) {
		p.CommittedMetadata = ptr(strings.Repeat("\u00e9", 4096))
	}),
	commitCase("metadata-4097-of-two-bytes", func(_ *env, _ *commitRequest, p *commitPartition) {
		p.CommittedMetadata = ptr(strings.Repeat("\u00e9", 4097))
	}),
	commitCase("metadata-2048-of-four-bytes", func(_ *env, _ *commitRequest, p *commitPartition) {
		p.CommittedMetadata = ptr(strings.Repeat("\U0001f600", 2048))
	}),
	commitCase("metadata-2049-of-four-bytes", func(_ *env, _ *commitRequest, p *commitPartition) {
		p.CommittedMetadata = ptr(strings.Repeat("\U0001f600", 2049))
	}),
	commitCase("negative-offset", func(_ *env, _ *commitRequest, p *commitPartition) { p.CommittedOffset = -1 }),
	commitCase("very-negative-offset", func(_ *env, _ *commitRequest, p *commitPartition) { p.CommittedOffset = -7 }),
	commitCase("leader-epoch", func(_ *env, _ *commitRequest, p *commitPartition) { p.CommittedLeaderEpoch = 3 }),
	commitCase("retention", func(_ *env, m *commitRequest, _ *commitPartition) { m.RetentionTimeMs = 1000 }),
	commitCase("unknown-partition", func(_ *env, _ *commitRequest, p *commitPartition) { p.PartitionIndex = 9 }),
	commitCase("negative-partition", func(_ *env, _ *commitRequest, p *commitPartition) { p.PartitionIndex = -1 }),
	commitCase("unknown-topic", func(e *env, m *commitRequest, _ *commitPartition) {
		m.Topics[0].Name, m.Topics[0].TopicID = e.unique("no"), unknownID
	}),
	commitCase("bad-topic", func(_ *env, m *commitRequest, _ *commitPartition) {
		m.Topics[0].Name, m.Topics[0].TopicID = "a b", unknownID
	}),
	commitCase("zero-id", func(_ *env, m *commitRequest, _ *commitPartition) { m.Topics[0].TopicID = wire.TopicID{} }),
	commitCase("empty-group", func(_ *env, m *commitRequest, _ *commitPartition) { m.GroupID = "" }),
	commitCase("generation-without-member", func(_ *env, m *commitRequest, _ *commitPartition) { m.GenerationIDOrMemberEpoch = 1 }),
	commitCase("member-without-generation", func(_ *env, m *commitRequest, _ *commitPartition) { m.MemberID = "nobody" }),
	commitCase("unknown-member", func(_ *env, m *commitRequest, _ *commitPartition) {
		m.MemberID, m.GenerationIDOrMemberEpoch = "nobody", 1
	}),
	commitCase("very-negative-generation", func(_ *env, m *commitRequest, _ *commitPartition) { m.GenerationIDOrMemberEpoch = -7 }),
	commitCase("no-topics", func(_ *env, m *commitRequest, _ *commitPartition) { m.Topics = nil }),
	commitCase("twice", func(_ *env, m *commitRequest, p *commitPartition) {
		q := *p
		q.CommittedOffset = 43
		m.Topics[0].Partitions = append(m.Topics[0].Partitions, q)
	}),
	commitCase("good-and-bad", func(_ *env, m *commitRequest, p *commitPartition) {
		q := *p
		q.PartitionIndex, q.CommittedMetadata = 1, ptr(strings.Repeat("x", 5000))
		m.Topics[0].Partitions = append(m.Topics[0].Partitions, q)
	}),
	memberCommitCase("good", func(*commitRequest) {}),
	memberCommitCase("illegal-generation", func(m *commitRequest) { m.GenerationIDOrMemberEpoch = 2 }),
	memberCommitCase("negative-generation", func(m *commitRequest) { m.GenerationIDOrMemberEpoch = -1 }),
	memberCommitCase("unknown", func(m *commitRequest) { m.MemberID = "nobody" }),
	memberCommitCase("nobody", func(m *commitRequest) { m.MemberID = "" }),                                  // the request names no member
	memberCommitCase("simple", func(m *commitRequest) { m.MemberID, m.GenerationIDOrMemberEpoch = "", -1 }), // as a consumer that is not a member of a group
	{"commit-internal", func(e *env) {
		e.doVersion(commit(e.newGroupID("g"), topic{name: "__consumer_offsets"}, 0, 1, ""), 8)
	}},
	{"commit-in-rebalance", func(e *env) {
		g, member := e.createStableGroup("g", nil)
		t := e.createTopic("t", 1)
		roundTrip[*message.JoinGroupResponse](e, newJoinRequest(g, member), 5)
		m := commit(g, t, 0, 1, "")
		m.MemberID, m.GenerationIDOrMemberEpoch = member, 2
		e.do(m)
		m.GenerationIDOrMemberEpoch = 1
		e.do(m)
	}},
	{"fetch-unknown-group", func(e *env) { e.do(fetchOffsets(e.newGroupID("g"), e.createTopic("t", 1), 0)) }},
	{"fetch-empty-group", func(e *env) { e.do(fetchOffsets("", e.createTopic("t", 1), 0)) }},
	{"fetch-unknown-topic", func(e *env) {
		g, _ := createGroupWithOffset(e)
		e.do(fetchOffsets(g, topic{e.unique("no"), unknownID}, 0))
	}},
	{"fetch-unknown-partition", func(e *env) { g, t := createGroupWithOffset(e); e.do(fetchOffsets(g, t, 0, 7, -1)) }},
	{"fetch-all", func(e *env) { g, _ := createGroupWithOffset(e); e.do(fetchAllOffsets(g)) }},
	{"fetch-all-v2", func(e *env) { g, _ := createGroupWithOffset(e); e.doVersion(fetchAllOffsets(g), 2) }},
	{"fetch-all-unknown-group", func(e *env) { e.do(fetchAllOffsets(e.newGroupID("g"))) }},
	{"fetch-none", func(e *env) { // an empty list of topics; null, as in fetch-all, stands for all topics
		g, _ := createGroupWithOffset(e)
		m := fetchAllOffsets(g)
		m.Topics, m.Groups[0].Topics = []message.OffsetFetchRequestTopic{}, []message.OffsetFetchRequestGroupTopic{}
		e.do(m)
	}},
	{"fetch-stable", func(e *env) {
		g, t := createGroupWithOffset(e)
		m := fetchOffsets(g, t, 0)
		m.RequireStable = true
		e.do(m)
	}},
	{"fetch-two-groups", func(e *env) {
		g, t := createGroupWithOffset(e)
		m := fetchOffsets(g, t, 0)
		m.Groups = append(m.Groups, message.OffsetFetchRequestGroup{GroupID: e.newGroupID("h"), MemberEpoch: -1, Topics: m.Groups[0].Topics})
		e.doVersion(m, 8)
	}},
	{"fetch-same-group-twice", func(e *env) {
		g, t := createGroupWithOffset(e)
		m := fetchOffsets(g, t, 0)
		m.Groups = append(m.Groups, m.Groups[0])
		e.doVersion(m, 8)
	}},
	{"fetch-no-groups", func(e *env) { e.doVersion(&message.OffsetFetchRequest{}, 8) }},
	{"fetch-member-epoch", func(e *env) {
		g, t := createGroupWithOffset(e)
		m := fetchOffsets(g, t, 0)
		m.Groups[0].MemberID, m.Groups[0].MemberEpoch = ptr("nobody"), 3
		e.doVersion(m, 9)
	}},
	{"fetch-every-version", func(e *env) {
		g, t := createGroupWithOffset(e)
		for v := int16(1); v <= 10; v++ {
			e.doVersion(fetchOffsets(g, t, 0, 1), v)
		}
	}},
	{"fetch-after-topic-deleted", func(e *env) {
		g, t := createGroupWithOffset(e)
		roundTrip[*message.DeleteTopicsResponse](e, newDeleteTopicsRequest(t.name), 5)
		repeatUntil(e, metadataOf(t.name), 9, func(a *message.MetadataResponse) bool { return a.Topics[0].ErrorCode != wire.ErrNone })
		repeatUntil(e, fetchOffsets(g, t, 0), 8, func(a *message.OffsetFetchResponse) bool {
			return a.Groups[0].Topics[0].Partitions[0].CommittedOffset < 0
		})
		e.do(fetchOffsets(g, t, 0))
	}},
	{"delete", func(e *env) {
		g, t := createGroupWithOffset(e)
		e.do(deleteOffsets(g, t, 0))
		e.do(fetchOffsets(g, t, 0))
	}},
	{"delete-not-committed", func(e *env) { g, t := createGroupWithOffset(e); e.do(deleteOffsets(g, t, 1)) }},
	{"delete-unknown-partition", func(e *env) { g, t := createGroupWithOffset(e); e.do(deleteOffsets(g, t, 7)) }},
	{"delete-unknown-topic", func(e *env) { g, _ := createGroupWithOffset(e); e.do(deleteOffsets(g, topic{name: e.unique("no")}, 0)) }},
	{"delete-unknown-group", func(e *env) { e.do(deleteOffsets(e.newGroupID("g"), e.createTopic("t", 1), 0)) }},
	{"delete-empty-group", func(e *env) { e.do(deleteOffsets("", e.createTopic("t", 1), 0)) }},
	{"delete-nothing", func(e *env) { g, _ := createGroupWithOffset(e); e.do(&message.OffsetDeleteRequest{GroupID: g}) }},
	{"delete-no-partitions", func(e *env) { g, t := createGroupWithOffset(e); e.do(deleteOffsets(g, t)) }},
	{"delete-of-stable-group", func(e *env) { g, _ := e.createStableGroup("g", nil); e.do(deleteOffsets(g, e.createTopic("t", 1), 0)) }},
	deleteSubscribedCase("v0", func(s *message.JoinGroupRequestProtocol, topics []byte) {
		s.Metadata = append(append([]byte{0, 0}, topics...), 0xff, 0xff, 0xff, 0xff)
	}),
	deleteSubscribedCase("v1-without-owned", func(s *message.JoinGroupRequestProtocol, topics []byte) {
		s.Metadata = append(append([]byte{0, 1}, topics...), 0, 0, 0, 0)
	}),
	deleteSubscribedCase("v3-without-the-rest", func(s *message.JoinGroupRequestProtocol, topics []byte) {
		s.Metadata = append(append([]byte{0, 3}, topics...), 0, 0, 0, 0, 0, 0, 0, 0)
	}),
	deleteSubscribedCase("v9", func(s *message.JoinGroupRequestProtocol, topics []byte) {
		s.Metadata = append(append([]byte{0, 9}, topics...), 0, 0, 0, 0, 1, 2, 3)
	}),
	deleteSubscribedCase("garbage", func(s *message.JoinGroupRequestProtocol, _ []byte) { s.Metadata = []byte("m1") }),
	{"delete-group-with-offsets", func(e *env) {
		g, t := createGroupWithOffset(e)
		e.do(&message.DeleteGroupsRequest{GroupsNames: []string{g}})
		e.do(fetchOffsets(g, t, 0))
	}},
	{"describe-group-with-offsets", func(e *env) {
		g, _ := createGroupWithOffset(e)
		e.do(&message.DescribeGroupsRequest{Groups: []string{g}})
		e.do(&message.ListGroupsRequest{})
	}},
}}
