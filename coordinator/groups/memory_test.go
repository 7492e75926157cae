package groups

import (
	"testing"
	"testing/synctest"

	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// reservation counts how often it was released.
type reservation struct{ releases int }

func (r *reservation) Release() { r.releases++ }

func TestMemoryStaysReservedForWhatAMemberKeeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		var old, both, names, regex, again reservation
		want := func(when string, releases [5]int) {
			t.Helper()
			synctest.Wait()
			if got := [5]int{old.releases, both.releases, names.releases, regex.releases, again.releases}; got != releases {
				t.Errorf("%s: got the releases %v, want %v", when, got, releases)
			}
		}
		r.c.Join(Caller{Version: 9, Memory: &old}, &message.JoinGroupRequest{
			GroupID: "g", GroupInstanceID: new("old"), SessionTimeoutMs: 60_000, RebalanceTimeoutMs: 60_000, ProtocolType: "consumer",
			Protocols: []message.JoinGroupRequestProtocol{{Name: "range", Metadata: record.Append(nil, &record.ConsumerProtocolSubscription{Topics: []string{"t"}}, 0)}},
		}, func(*message.JoinGroupResponse) {})
		epoch := int32(0)
		beat := func(memory *reservation, names []string, regex *string) {
			q := &message.ConsumerGroupHeartbeatRequest{GroupID: "g", MemberID: "new", MemberEpoch: epoch, RebalanceTimeoutMs: 60_000,
				SubscribedTopicNames: names, SubscribedTopicRegex: regex, TopicPartitions: []message.ConsumerGroupHeartbeatRequestTopicPartition{}}
			r.c.ConsumerHeartbeat(Caller{Version: 1, Memory: memory}, q, func(a *message.ConsumerGroupHeartbeatResponse) {
				if epoch = a.MemberEpoch; a.ErrorCode != wire.ErrNone {
					t.Error(a.ErrorCode)
				}
			})
		}
		beat(&both, []string{"t"}, new("a.*"))
		want("after the upgrade", [5]int{})
		beat(&names, []string{"u"}, nil)
		want("after new names", [5]int{})
		beat(&regex, nil, new("b.*"))
		want("after a new expression", [5]int{0, 1, 0, 0, 0})
		beat(&again, []string{"t"}, new(""))
		want("after a full heartbeat", [5]int{0, 1, 1, 1, 0})
		r.beat("new", -1)
		want("after the downgrade", [5]int{0, 1, 1, 1, 1})
		r.c.Close()
		want("at the end", [5]int{1, 1, 1, 1, 1})
	})
}
