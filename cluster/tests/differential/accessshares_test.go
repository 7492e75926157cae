package differential

import (
	"github.com/kraftgo/kraftgo/wire/message"
)

var shareAccessCases = []accessCase{
	{message.KeyShareGroupHeartbeat, "", onShareGroup(opRead, opDescribe), accessShareScript("a join group=other; a join topics=t,u; a join topics=missing; a join")},
	{message.KeyShareGroupDescribe, "", onShareGroup(opDescribe, opDescribe), accessShareDescribe},
	{message.KeyShareFetch, "", onShareGroup(opRead, opRead), accessShareScript("admin reset of=t0,u0; a fetch group=other; a fetch; b poll of=u0; a poll of=t0,u0 acks=0:accept")},
	{message.KeyShareFetch, "topic-described", onShareGroup(opRead, opDescribe), accessShareScript("admin reset; a poll")},
	{message.KeyShareAcknowledge, "", onShareGroup(opRead, opRead), accessShareScript("admin reset of=t0,u0; a fetch; a ack epoch=1 group=other; a ack epoch=1 of=t0,u0 acks=0:accept")},
	{
		message.KeyDescribeShareGroupOffsets, "", onShareGroup(opDescribe, opDescribe),
		accessShareScript("admin reset of=t0,u0; a offsets group=other; a offsets of=t0,u0,missing0; a offsets of=null"),
	},
	{message.KeyAlterShareGroupOffsets, "", onShareGroup(opRead, opRead), accessShareScript("admin reset of=t0,u0; a reset group=other; a reset to=1 of=t0,u0,missing0; admin offsets of=null")},
	{message.KeyAlterShareGroupOffsets, "alter", onShareGroup(opAlter, opRead), accessShareScript("a reset")},
	{message.KeyAlterShareGroupOffsets, "topic-described", onShareGroup(opRead, opDescribe), accessShareScript("a reset")},
	{
		message.KeyDeleteShareGroupOffsets, "", onShareGroup(opRemove, opRead),
		accessShareScript("admin reset of=t0,u0; a forget group=other; a forget topics=t,u,missing; admin offsets of=null"),
	},
	{message.KeyDeleteShareGroupOffsets, "topic-described", onShareGroup(opRemove, opDescribe), accessShareScript("admin reset; a forget; admin offsets of=null")},
}

// onShareGroup is for accessCase.needs. The case needs one operation on its share group, and one on
// x.testedTopic. The share group is not x.testedGroup, which has offsets and so is a classic group.
func onShareGroup(groupOp, topicOp int8) func(*accessEnv) []grant {
	return func(x *accessEnv) []grant {
		return []grant{{aclGroup, x.unique("shared"), groupOp}, {aclTopic, x.testedTopic.name, topicOp}}
	}
}

// newShareRun returns the state of a script whose topics t and u are x.testedTopic and x.otherTopic.
func (x *accessEnv) newShareRun() *shareRun {
	topics := map[string]topic{"t": x.testedTopic, "u": x.otherTopic}
	x.ids[x.testedTopic.id], x.ids[x.otherTopic.id] = "t", "u"
	run := &scriptRun{env: x.env, group: x.admin.newGroupID("shared"), topics: topics, members: map[string]*scriptMember{}}
	return &shareRun{scriptRun: run, consumers: map[string]*shareConsumer{}}
}

// accessShareScript returns a function that runs steps as shareScript does. The steps of "admin" are
// sent by the administrator.
func accessShareScript(steps string) func(*accessEnv) {
	return func(x *accessEnv) {
		s := x.newShareRun()
		s.runSteps(steps, func(who, verb string, o stepOptions) {
			if who == "admin" {
				s.env = x.admin
			}
			shareVerbs[verb](s, s.consumer(who), o)
			s.env = x.env
			x.transcript.WriteString(x.admin.transcript.String())
			x.admin.transcript.Reset()
		})
	}
}

// accessShareDescribe describes a group whose members have the tested topic, and then also the other.
func accessShareDescribe(x *accessEnv) {
	s := x.newShareRun()
	s.env = x.admin
	s.use(nil, stepOptions{"share.assignment.interval.ms": "0"})
	for _, name := range []string{"t", "u"} {
		s.start(s.consumer(name), stepOptions{"topics": name, "n": "1"})
		q := &message.ShareGroupDescribeRequest{GroupIDs: []string{x.otherGroup, s.group}, IncludeAuthorizedOperations: true}
		for _, g := range roundTrip[*message.ShareGroupDescribeResponse](x.env, q, 1).Groups {
			x.note("%s: %v, %d members, operations %d", x.maskText(g.GroupID), g.ErrorCode, len(g.Members), g.AuthorizedOperations)
		}
	}
}
