package differential

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	grouprecord "github.com/kraftgo/kraftgo/wire/record"
)

// script returns a case for one group, from steps that are separated by semicolons. A step is
// "WHO VERB [OPTION=VALUE...]". WHO is the name of a member, or "admin". The verbs are the keys of
// scriptVerbs. The topics t and u have 4 and 2 partitions, and are created at their first use.
//
// The transcript shows how many partitions an assignment has, but not which ones, and it leaves out
// the heartbeat interval. The run "lowest" sends version 0 of the two requests of KIP-848.
func script(name, steps string) testcase {
	return testcase{name, func(e *env) {
		s := newScriptRun(e)
		s.setOnGroup("consumer.assignment.interval.ms", "0") // or Kafka's answers depend on the time
		s.runSteps(steps, func(who, verb string, o stepOptions) { scriptVerbs[verb](s, s.member(who), o) })
	}}
}

func newScriptRun(e *env) *scriptRun {
	return &scriptRun{env: e, group: e.newGroupID("g"), topics: map[string]topic{}, members: map[string]*scriptMember{}}
}

// runSteps writes each step to the transcript, and calls run for it.
func (s *scriptRun) runSteps(steps string, run func(who, verb string, o stepOptions)) {
	for step := range strings.SplitSeq(steps, ";") {
		words := strings.Fields(step)
		o := stepOptions{}
		for _, w := range words[2:] {
			key, value, _ := strings.Cut(w, "=")
			o[key] = value
		}
		s.note("%s", strings.Join(words, " "))
		run(words[0], words[1], o)
	}
}

func (s *scriptRun) member(name string) *scriptMember {
	if s.members[name] == nil {
		s.members[name] = &scriptMember{id: name}
	}
	return s.members[name]
}

type scriptRun struct {
	*env
	group   string
	topics  map[string]topic
	members map[string]*scriptMember
}

// scriptMember has what a member was told.
type scriptMember struct {
	id              string
	instance        *string
	epoch           int32
	assigned, prior []wire.TopicIDPartition // by the last assignment, and by the one before it
}

type stepOptions map[string]string

// text returns an option, or else a default. The value "null" stands for nil.
func (o stepOptions) text(name string, otherwise *string) *string {
	switch value, ok := o[name]; {
	case !ok:
		return otherwise
	case value == "null":
		return nil
	default:
		return &value
	}
}

// number returns an option, or else a default. A number after "~" is added to the default.
func (o stepOptions) number(name string, otherwise int32) int32 {
	value, isRelative := strings.CutPrefix(o[name], "~")
	n, err := strconv.Atoi(value)
	if isRelative || err != nil {
		return otherwise + int32(n)
	}
	return int32(n)
}

var scriptVerbs = map[string]func(s *scriptRun, m *scriptMember, o stepOptions){
	"join":  heartbeatWith(stepOptions{"epoch": "0", "topics": "t", "timeout": "60000", "owns": "none"}),
	"beat":  heartbeatWith(nil),
	"ack":   heartbeatWith(stepOptions{"owns": "assigned"}),
	"full":  heartbeatWith(stepOptions{"topics": "t", "timeout": "60000", "owns": "assigned"}),
	"leave": heartbeatWith(stepOptions{"epoch": "-1"}),
	"await": (*scriptRun).await, "commit": (*scriptRun).commit, "fetch": (*scriptRun).fetch, "describe": (*scriptRun).describe,
	"JoinGroup": (*scriptRun).joinClassic, "SyncGroup": (*scriptRun).syncClassic,
	"Heartbeat": func(s *scriptRun, m *scriptMember, o stepOptions) {
		s.doHighest(&message.HeartbeatRequest{GroupID: s.group, MemberID: m.id, GroupInstanceID: m.instance, GenerationID: o.number("epoch", m.epoch)})
	},
	"LeaveGroup": func(s *scriptRun, m *scriptMember, o stepOptions) {
		s.doHighest(&message.LeaveGroupRequest{GroupID: s.group, Members: []message.LeaveGroupRequestMember{{MemberID: *o.text("id", &m.id), GroupInstanceID: o.text("instance", nil)}}})
	},
	"DescribeGroups": func(s *scriptRun, _ *scriptMember, o stepOptions) {
		g := roundTrip[*message.DescribeGroupsResponse](s.env, &message.DescribeGroupsRequest{Groups: []string{s.group}}, int16(o.number("v", 6))).Groups[0]
		s.writeResult(g.ErrorCode, g.ErrorMessage, "%s %q, %d members", g.GroupState, g.ProtocolType, len(g.Members))
	},
	"list": func(s *scriptRun, _ *scriptMember, o stepOptions) {
		s.doHighest(&message.ListGroupsRequest{TypesFilter: strings.Fields(o["type"]), StatesFilter: strings.Fields(o["state"])})
	},
	"delete": func(s *scriptRun, _ *scriptMember, _ stepOptions) {
		s.doHighest(&message.DeleteGroupsRequest{GroupsNames: []string{s.group}})
	},
	"delete-offset": func(s *scriptRun, _ *scriptMember, o stepOptions) {
		s.do(deleteOffsets(s.group, s.topic(o["topic"]), 0))
	},
	"create": func(s *scriptRun, _ *scriptMember, o stepOptions) { s.topic(o["topic"]) },
	"grow": func(s *scriptRun, _ *scriptMember, _ stepOptions) {
		q := &message.CreatePartitionsRequest{TimeoutMs: 10_000, Topics: []message.CreatePartitionsRequestTopic{{Name: s.topic("t").name, Count: 6}}}
		roundTrip[*message.CreatePartitionsResponse](s.env, q, 3)
	},
	"drop": func(s *scriptRun, _ *scriptMember, o stepOptions) {
		roundTrip[*message.DeleteTopicsResponse](s.env, &message.DeleteTopicsRequest{TimeoutMs: 10_000, TopicNames: []string{s.topic(o["topic"]).name}}, 5)
	},
	"set": func(s *scriptRun, _ *scriptMember, o stepOptions) {
		q := alter(resourceGroup, s.group)
		for name := range o {
			op := alterOp{Name: name, Value: o.text(name, nil)}
			if op.Value == nil {
				op.ConfigOperation = configOpDelete
			}
			q.Resources[0].Configs = append(q.Resources[0].Configs, op)
		}
		s.doHighest(q)
	},
	"get": func(s *scriptRun, _ *scriptMember, o stepOptions) {
		for name, value := range o {
			s.awaitSetting(name, value)
			s.doHighest(describe(resourceGroup, s.group, name))
		}
	},
}

func (s *scriptRun) setOnGroup(name, value string) {
	roundTrip[*message.IncrementalAlterConfigsResponse](s.env, alter(resourceGroup, s.group, alterOp{Name: name, Value: &value}), 1)
	s.awaitSetting(name, value)
}

func (s *scriptRun) awaitSetting(name, value string) {
	repeatUntil(s.env, describe(resourceGroup, s.group, name), 4, func(a *message.DescribeConfigsResponse) bool {
		return len(a.Results[0].Configs) == 1 && *a.Results[0].Configs[0].Value == value
	})
}

// topic returns a topic, which is created if it is new. The topic "missing" is not created.
func (s *scriptRun) topic(name string) topic {
	if name == "missing" {
		return topic{s.unique("later"), unknownID}
	}
	if _, exists := s.topics[name]; !exists {
		s.topics[name] = s.createTopic(name, cmp.Or(map[string]int32{"t": 4}[name], 2))
		s.awaitAtCoordinator(s.topics[name])
	}
	return s.topics[name]
}

// awaitAtCoordinator waits until the coordinator assigns the partitions of a new topic.
func (s *scriptRun) awaitAtCoordinator(t topic) {
	repeatUntil(s.env, newConsumerJoin("probe."+t.name, "probe", t.name), 1, hasPartitions)
}

func newConsumerJoin(group, member string, topics ...string) *message.ConsumerGroupHeartbeatRequest {
	return &message.ConsumerGroupHeartbeatRequest{
		GroupID: group, MemberID: member, RebalanceTimeoutMs: 60_000, SubscribedTopicNames: topics, TopicPartitions: []message.ConsumerGroupHeartbeatRequestTopicPartition{},
	}
}

func hasPartitions(a *message.ConsumerGroupHeartbeatResponse) bool {
	return a.Assignment != nil && len(a.Assignment.TopicPartitions) > 0
}

func (s *scriptRun) topicNames(list string) []string {
	names := []string{}
	for name := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		names = append(names, s.topic(name).name)
	}
	return names
}

// writeResult writes an error, or else the text.
func (s *scriptRun) writeResult(code wire.ErrorCode, errorMessage *string, format string, args ...any) {
	if code != wire.ErrNone {
		format, args = "%d %v", []any{int16(code), code}
	}
	fmt.Fprintf(&s.transcript, "  %s\n", s.maskText(fmt.Sprintf(format, args...)))
	if errorMessage != nil {
		fmt.Fprintf(&s.transcript, "  ErrorMessage: %q\n", s.maskText(*errorMessage))
	}
}

func heartbeatWith(defaults stepOptions) func(*scriptRun, *scriptMember, stepOptions) {
	return func(s *scriptRun, m *scriptMember, o stepOptions) {
		for name, value := range defaults {
			o[name] = *cmp.Or(o.text(name, &value), ptr("null"))
		}
		q := s.heartbeat(m, o)
		a := roundTrip[*message.ConsumerGroupHeartbeatResponse](s.env, q, int16(o.number("v", int32(s.version(q.APIKey())))))
		m.take(q, a)
		text := fmt.Sprintf("epoch %d", a.MemberEpoch)
		if a.Assignment != nil {
			text += fmt.Sprintf(", %d partitions", len(m.assigned))
		}
		if _, showsInterval := o["interval"]; showsInterval {
			text += fmt.Sprintf(", interval %d", a.HeartbeatIntervalMs)
		}
		if a.MemberID == nil || *a.MemberID == "" {
			text += ", no member id"
		}
		s.writeResult(a.ErrorCode, a.ErrorMessage, "%s", text)
	}
}

func (s *scriptRun) heartbeat(m *scriptMember, o stepOptions) *message.ConsumerGroupHeartbeatRequest {
	q := &message.ConsumerGroupHeartbeatRequest{
		GroupID: *o.text("group", &s.group), MemberID: *o.text("id", &m.id), MemberEpoch: o.number("epoch", m.epoch), InstanceID: o.text("instance", m.instance),
		RackID: o.text("rack", nil), RebalanceTimeoutMs: o.number("timeout", -1), ServerAssignor: o.text("assignor", nil), SubscribedTopicRegex: o.text("regex", nil),
	}
	if q.SubscribedTopicRegex != nil { // only version 1 has it; <> enclose the topic's part of a name
		o["v"] = "1"
		q.SubscribedTopicRegex = ptr(strings.NewReplacer("<", s.name+".", ">", s.nonce).Replace(*q.SubscribedTopicRegex))
	}
	if list := o.text("topics", nil); list != nil {
		q.SubscribedTopicNames = s.topicNames(*list)
	}
	if owns := o.text("owns", nil); owns != nil {
		q.TopicPartitions = []message.ConsumerGroupHeartbeatRequestTopicPartition{}
		for _, p := range s.choose(m, *owns) {
			q.TopicPartitions = append(q.TopicPartitions, message.ConsumerGroupHeartbeatRequestTopicPartition{TopicID: p.Topic, Partitions: []wire.Partition{p.Partition}})
		}
	}
	return q
}

// choose returns the partitions that a word stands for.
func (s *scriptRun) choose(m *scriptMember, which string) []wire.TopicIDPartition {
	without := func(list, others []wire.TopicIDPartition) []wire.TopicIDPartition {
		return slices.DeleteFunc(slices.Clone(list), func(p wire.TopicIDPartition) bool { return slices.Contains(others, p) })
	}
	switch which {
	case "none":
		return nil
	case "assigned":
		return m.assigned
	case "prior":
		return m.prior
	case "lost":
		return without(m.prior, m.assigned)
	case "gained":
		return without(m.assigned, m.prior)
	}
	return []wire.TopicIDPartition{{Topic: s.topic(which).id}}
}

// take notes a response.
func (m *scriptMember) take(q *message.ConsumerGroupHeartbeatRequest, a *message.ConsumerGroupHeartbeatResponse) {
	if a.ErrorCode != wire.ErrNone {
		return
	}
	m.id, m.epoch, m.instance = *cmp.Or(a.MemberID, &m.id), a.MemberEpoch, q.InstanceID
	if a.Assignment != nil {
		m.prior, m.assigned = m.assigned, nil
		for _, t := range a.Assignment.TopicPartitions {
			for _, p := range t.Partitions {
				m.assigned = append(m.assigned, wire.TopicIDPartition{Topic: t.TopicID, Partition: p})
			}
		}
	}
}

// await sends heartbeats until the member has the number of partitions in the option n, or gets an
// error.
func (s *scriptRun) await(m *scriptMember, o stepOptions) {
	q := s.heartbeat(m, o)
	a := repeatUntil(s.env, q, 1, func(a *message.ConsumerGroupHeartbeatResponse) bool {
		m.take(q, a)
		q.MemberEpoch = m.epoch
		return a.ErrorCode != wire.ErrNone || len(m.assigned) == int(o.number("n", -1))
	})
	s.writeResult(a.ErrorCode, a.ErrorMessage, "epoch %d", a.MemberEpoch)
}

// commit commits the offset 7 for the partitions in the option "of". With the option txn, it does so
// in a transaction, which it then commits.
func (s *scriptRun) commit(m *scriptMember, o stepOptions) {
	q := &message.OffsetCommitRequest{GroupID: s.group, MemberID: *o.text("id", &m.id), GenerationIDOrMemberEpoch: o.number("epoch", m.epoch), GroupInstanceID: o.text("instance", nil), RetentionTimeMs: -1}
	list := s.choose(m, *o.text("of", ptr("t")))
	t := s.topic("t")
	if o["of"] == "u" || o["of"] == "missing" {
		t = s.topic(o["of"])
	}
	q.Topics = commit(s.group, t, 0, 7, "").Topics
	one := q.Topics[0].Partitions[0]
	q.Topics[0].Partitions = nil
	for _, p := range list {
		one.PartitionIndex = p.Partition
		q.Topics[0].Partitions = append(q.Topics[0].Partitions, one)
	}
	var codes []wire.ErrorCode
	if _, inTransaction := o["txn"]; inTransaction {
		codes = s.commitInTransaction(q, int16(o.number("v", 6)))
	} else {
		for _, p := range roundTrip[*message.OffsetCommitResponse](s.env, q, int16(o.number("v", 10))).Topics[0].Partitions {
			codes = append(codes, p.ErrorCode)
		}
	}
	s.writeResult(wire.ErrNone, nil, "%v", codes)
}

func (s *scriptRun) commitInTransaction(c *message.OffsetCommitRequest, version int16) (codes []wire.ErrorCode) {
	id := s.unique("txn" + strconv.Itoa(s.transcript.Len()))
	repeatUntil(s.env, &message.FindCoordinatorRequest{KeyType: 1, Key: id}, 3, func(a *message.FindCoordinatorResponse) bool { return a.ErrorCode == wire.ErrNone })
	p := repeatUntil(s.env, &message.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMs: 60_000, ProducerID: -1, ProducerEpoch: -1}, 5,
		func(a *message.InitProducerIDResponse) bool { return a.ErrorCode == wire.ErrNone })
	q := &message.TxnOffsetCommitRequest{
		TransactionalID: id, GroupID: s.group, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, MemberID: c.MemberID, GroupInstanceID: c.GroupInstanceID,
		GenerationIDOrMemberEpoch: c.GenerationIDOrMemberEpoch, Topics: []message.TxnOffsetCommitRequestTopic{{Name: c.Topics[0].Name, TopicID: c.Topics[0].TopicID}},
	}
	for _, p := range c.Topics[0].Partitions {
		q.Topics[0].Partitions = append(q.Topics[0].Partitions, message.TxnOffsetCommitRequestPartition{PartitionIndex: p.PartitionIndex, CommittedOffset: p.CommittedOffset, CommittedLeaderEpoch: -1})
	}
	for _, p := range roundTrip[*message.TxnOffsetCommitResponse](s.env, q, version).Topics[0].Partitions {
		codes = append(codes, p.ErrorCode)
	}
	roundTrip[*message.EndTxnResponse](s.env, &message.EndTxnRequest{TransactionalID: id, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Committed: true}, 5)
	return codes
}

// fetch fetches all offsets of the group, after the transactions with offsets have ended.
func (s *scriptRun) fetch(m *scriptMember, o stepOptions) {
	q := fetchAllOffsets(s.group)
	q.RequireStable, q.Groups[0].MemberID, q.Groups[0].MemberEpoch = true, o.text("id", &m.id), o.number("epoch", m.epoch)
	if m.id == "admin" {
		q.Groups[0].MemberID, q.Groups[0].MemberEpoch = nil, -1
	}
	var offsets []wire.Offset
	a := repeatUntil(s.env, q, 9, func(a *message.OffsetFetchResponse) bool {
		offsets = nil
		for _, t := range a.Groups[0].Topics {
			for _, p := range t.Partitions {
				offsets = append(offsets, p.CommittedOffset)
			}
		}
		return !slices.Contains(offsets, -1) && len(offsets) >= int(o.number("n", 0))
	})
	s.writeResult(a.Groups[0].ErrorCode, nil, "offsets %v", offsets)
}

func (s *scriptRun) describe(_ *scriptMember, o stepOptions) {
	q := &message.ConsumerGroupDescribeRequest{GroupIDs: []string{*o.text("group", &s.group)}, IncludeAuthorizedOperations: o["operations"] != ""}
	a := roundTrip[*message.ConsumerGroupDescribeResponse](s.env, q, s.version(q.APIKey()))
	for i := range a.Groups[0].Members {
		m := &a.Groups[0].Members[i]
		slices.Sort(m.SubscribedTopicNames)
		for j, name := range m.SubscribedTopicNames {
			m.SubscribedTopicNames[j] = s.maskText(name)
		}
		for _, assignment := range []*message.ConsumerGroupDescribeResponseAssignment{&m.Assignment, &m.TargetAssignment} {
			n := 0
			for _, t := range assignment.TopicPartitions {
				n += len(t.Partitions)
			}
			assignment.TopicPartitions = []message.ConsumerGroupDescribeResponseTopicPartitions{{TopicName: fmt.Sprint(n, " partitions")}}
		}
	}
	s.transcript.WriteString(s.render(a))
}

// joinClassic sends JoinGroup, and again if the response has the member id that is required.
func (s *scriptRun) joinClassic(m *scriptMember, o stepOptions) {
	subscription := grouprecord.ConsumerProtocolSubscription{Topics: s.topicNames(*o.text("topics", ptr("t"))), GenerationID: -1}
	if o["owns"] != "" {
		subscription.OwnedPartitions = []grouprecord.ConsumerProtocolSubscriptionOwnedPartition{{Topic: s.topic("t").name}}
		for _, p := range s.choose(m, o["owns"]) {
			subscription.OwnedPartitions[0].Partitions = append(subscription.OwnedPartitions[0].Partitions, p.Partition)
		}
	}
	q := newJoinRequest(s.group, "")
	if m.epoch != 0 {
		q.MemberID = m.id
	}
	q.MemberID, q.GroupInstanceID, q.ProtocolType = *o.text("id", &q.MemberID), o.text("instance", m.instance), *o.text("type", &q.ProtocolType)
	q.SessionTimeoutMs = o.number("session", q.SessionTimeoutMs)
	q.Protocols = []message.JoinGroupRequestProtocol{{Name: *o.text("protocol", ptr("range")), Metadata: []byte(*o.text("metadata", ptr(string(grouprecord.Append(nil, &subscription, 2)))))}}
	a := roundTrip[*message.JoinGroupResponse](s.env, q, int16(o.number("v", 9)))
	if a.ErrorCode == wire.ErrMemberIDRequired {
		s.writeResult(a.ErrorCode, nil, "")
		q.MemberID = a.MemberID
		a = roundTrip[*message.JoinGroupResponse](s.env, q, 9)
	}
	if a.ErrorCode == wire.ErrNone {
		m.id, m.epoch, m.instance = a.MemberID, a.GenerationID, q.GroupInstanceID
	}
	s.writeResult(a.ErrorCode, nil, "generation %d, %s, leader %q, %d members", a.GenerationID, *cmp.Or(a.ProtocolName, ptr("")), a.Leader, len(a.Members))
}

// syncClassic sends SyncGroup. As a leader, the member gives itself all partitions of t.
func (s *scriptRun) syncClassic(m *scriptMember, o stepOptions) {
	all := grouprecord.ConsumerProtocolAssignment{AssignedPartitions: []grouprecord.ConsumerProtocolAssignmentAssignedPartition{{Topic: s.topic("t").name, Partitions: []wire.Partition{0, 1, 2, 3}}}}
	if data, ok := o["userdata"]; ok {
		all.UserData = []byte(data)
	}
	q := newSyncRequest(s.group, m.id, o.number("epoch", m.epoch))
	q.GroupInstanceID, q.ProtocolType, q.ProtocolName = m.instance, o.text("type", q.ProtocolType), o.text("protocol", q.ProtocolName)
	q.Assignments[0].Assignment = grouprecord.Append(nil, &all, 2)
	a := roundTrip[*message.SyncGroupResponse](s.env, q, 5)
	if mine, _, err := grouprecord.DecodeAssignment(a.Assignment); err == nil {
		m.prior, m.assigned = m.assigned, nil
		for _, t := range mine.AssignedPartitions {
			for _, p := range t.Partitions {
				m.assigned = append(m.assigned, wire.TopicIDPartition{Topic: s.topic("t").id, Partition: p})
			}
		}
	}
	s.writeResult(a.ErrorCode, nil, "%d partitions", len(m.assigned))
}
