package differential

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

func accessConsumerHeartbeat(x *accessEnv) {
	join := func(q *message.ConsumerGroupHeartbeatRequest) wire.ErrorCode {
		code := roundTrip[*message.ConsumerGroupHeartbeatResponse](x.env, q, 1).ErrorCode
		x.note("%s %d topics: %v", x.maskText(q.GroupID), len(q.SubscribedTopicNames), code)
		return code
	}
	join(newConsumerJoin(x.otherGroup, "a", x.testedTopic.name))
	join(newConsumerJoin(x.testedGroup, "a", x.testedTopic.name, x.otherTopic.name))
	join(newConsumerJoin(x.testedGroup, "a", x.missing))
	// The expression matches both topics, but the member may describe only one.
	q := newConsumerJoin(x.testedGroup, "a")
	if q.SubscribedTopicRegex = ptr(x.testedTopic.name + "|" + x.otherTopic.name); join(q) == wire.ErrNone {
		for _, t := range repeatUntil(x.env, q, 1, hasPartitions).Assignment.TopicPartitions {
			x.note("matched %s", x.ids[t.TopicID])
		}
	}
	join(newConsumerJoin(x.testedGroup, "a", x.testedTopic.name))
}

func accessConsumerDescribe(x *accessEnv) {
	describe := func(groups ...string) {
		for _, g := range roundTrip[*message.ConsumerGroupDescribeResponse](x.env, &message.ConsumerGroupDescribeRequest{GroupIDs: groups, IncludeAuthorizedOperations: true}, 1).Groups {
			x.note("%s: %v, %d members, operations %d", x.maskText(g.GroupID), g.ErrorCode, len(g.Members), g.AuthorizedOperations)
		}
	}
	repeatUntil(x.admin, newConsumerJoin(x.testedGroup, "a", x.testedTopic.name), 1, hasPartitions)
	describe(x.otherGroup, x.testedGroup)
	repeatUntil(x.admin, newConsumerJoin(x.testedGroup, "b", x.otherTopic.name), 1, hasPartitions)
	describe(x.testedGroup)
}
