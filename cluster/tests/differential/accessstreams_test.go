package differential

import (
	"strings"

	"github.com/kraftgo/kraftgo/wire/message"
)

// The scripts have the topics t, for which the client may have ACLs, and u, for which it has none.
var streamsAccessCases = []accessCase{
	{
		message.KeyStreamsGroupHeartbeat, "", onShareGroup(opRead, opDescribe),
		accessStreamsScript("a join group=other; a join topology=t,u; a join topology=t,?missing; a join topology=t,+c; a join topology=t,>r; a join topology=?'a/b; a join; a ack; a leave"),
	},
	{message.KeyStreamsGroupHeartbeat, "group-only", onStreamsGroup(opRead), accessStreamsScript("admin join; admin ack; a join; a ack id=admin epoch=2")},
	{message.KeyStreamsGroupHeartbeat, "create", withInternalTopics(onNamedTopics(opCreate, "c", "d")), accessStreamsScript(createsTopics)},
	{message.KeyStreamsGroupHeartbeat, "create-on-cluster", withInternalTopics(onCluster(opCreate)), accessStreamsScript(createsTopics)},
	{message.KeyStreamsGroupHeartbeat, "create-one-of-two", withInternalTopics(onNamedTopics(opCreate, "c")), accessStreamsScript(createsTopics)},
	{message.KeyStreamsGroupHeartbeat, "create-none", withInternalTopics(onNamedTopics(opCreate)), accessStreamsScript(createsTopics)},
	{
		message.KeyStreamsGroupDescribe, "", onShareGroup(opDescribe, opDescribe),
		accessStreamsScript("admin join; a describe group=other; a describe operations full=members"),
	},
	{message.KeyStreamsGroupDescribe, "other-source", onShareGroup(opDescribe, opDescribe), accessStreamsScript("admin join topology=t,u; a describe full=members")},
	{message.KeyStreamsGroupDescribe, "changelog", onShareGroup(opDescribe, opDescribe), accessStreamsScript("admin join topology=t,+other; a describe full=members")},
	{message.KeyStreamsGroupTopologyDescriptionUpdate, "", onStreamsGroup(opRead), accessStreamsScript("a push group=other; a push")},
}

const createsTopics = "a join topology=t,+c,+d; a await n=1 detail=Unauthorized; admin topics of=c,d"

// onStreamsGroup is like onShareGroup, without a grant for a topic.
func onStreamsGroup(op int8) func(*accessEnv) []grant {
	return func(x *accessEnv) []grant { return []grant{{aclGroup, x.unique("shared"), op}} }
}

func onNamedTopics(op int8, names ...string) func(*accessEnv) []grant {
	return func(x *accessEnv) (out []grant) {
		for _, name := range names {
			out = append(out, grant{aclTopic, x.unique(name), op})
		}
		return out
	}
}

// withInternalTopics adds the grants that a member needs to join with the changelog topics c and d.
func withInternalTopics(more func(*accessEnv) []grant) func(*accessEnv) []grant {
	return bothGrants(bothGrants(onShareGroup(opRead, opDescribe), onNamedTopics(opDescribe, "c", "d")), more)
}

// accessStreamsScript is like accessShareScript, with the steps of streamsScript.
func accessStreamsScript(steps string) func(*accessEnv) {
	return func(x *accessEnv) {
		s := newStreamsRun(x.newShareRun().scriptRun)
		s.env = x.admin
		s.removeDelays()
		s.env = x.env
		s.runSteps(steps, func(who, verb string, o stepOptions) {
			if who == "admin" {
				s.env = x.admin
			}
			s.step(who, verb, o)
			s.env = x.env
			x.transcript.WriteString(x.admin.transcript.String())
			x.admin.transcript.Reset()
		})
		// TestAccess leaves out the details of statuses, but these say which right is missing.
		text := strings.ReplaceAll(x.transcript.String(), "StatusDetail: ", "detail ")
		x.transcript.Reset()
		x.transcript.WriteString(text)
	}
}
