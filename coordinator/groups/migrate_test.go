package groups

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

func (r *testCoordinator) listed() message.ListGroupsResponseGroup {
	answer := make(chan message.ListGroupsResponseGroup, 1)
	r.c.List(Caller{}, &message.ListGroupsRequest{}, func(a *message.ListGroupsResponse) { answer <- a.Groups[0] })
	return <-answer
}

// withMixedGroup calls f with a group of the member "new" and a classic one.
func withMixedGroup(t *testing.T, f func(r *testCoordinator)) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		r.beat("new", 0)
		r.joinAsClassic()
		synctest.Wait()
		f(r)
		r.c.Close()
	})
}

// The partitions of the member that has left would stay without an owner otherwise.
func TestTheNextCoordinatorRebalancesADowngradedGroup(t *testing.T) {
	withMixedGroup(t, func(r *testCoordinator) {
		r.beat("new", -1)
		r.c.Close()
		r.lead(openStore(r.t), offsetsTopicID, 2)
		if g := r.listed(); g.GroupType != "classic" || g.GroupState != "PreparingRebalance" {
			r.t.Errorf("got %+v, want a classic group that rebalances", g)
		}
	})
}

// If the downgrade failed and the upgrade did not, the store would have the members of both groups.
func TestAnUpgradeWaitsForTheDowngradeBeforeIt(t *testing.T) {
	withMixedGroup(t, func(r *testCoordinator) {
		r.log.DelayCommits()
		go r.beat("new", -1)
		synctest.Wait()
		_, before, _ := r.log.Bounds(wire.TopicIDPartition{})
		joined := make(chan wire.ErrorCode)
		go func() { joined <- r.beat("next", 0).ErrorCode }()
		synctest.Wait()
		if _, end, _ := r.log.Bounds(wire.TopicIDPartition{}); end != before {
			r.t.Error("the upgrade was written while the downgrade was not committed")
		}
		if code := <-joined; code != wire.ErrNone {
			r.t.Errorf("the join got %v", code)
		}
	})
}

func TestAGroupThatIsTooLargeForOneRecordStaysAConsumerGroup(t *testing.T) {
	withMixedGroup(t, func(r *testCoordinator) {
		r.log.MaxBatchBytes = 100
		if code, g := r.beat("new", -1).ErrorCode, r.describeConsumers(); code != wire.ErrNone || len(g.Members) != 1 {
			r.t.Errorf("the leave got %v, and the group is %+v; want a consumer group with the classic member", code, g)
		}
	})
}

// Their tombstones together are larger than a batch of the topic may be.
func TestMembersThatExpireTogetherAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{MaxBatchBytes: 5000}}
		r.leadInEpoch1(openStore(t))
		defer r.c.Close()
		config := *r.c.config()
		config.Consumers.MaxSize = 1000
		r.c.SetConfig(config)
		for i := range 300 {
			if a := r.beat(fmt.Sprint(i, strings.Repeat("x", 100)), 0); a.ErrorCode != wire.ErrNone {
				t.Fatal(a.ErrorCode)
			}
		}
		<-time.After(time.Minute)
		if g := r.listed(); g.GroupState != "Empty" {
			t.Errorf("the group is %s, want Empty", g.GroupState)
		}
	})
}

func TestACostlyExpressionIsRefused(t *testing.T) {
	withMixedGroup(t, func(r *testCoordinator) {
		for regex, want := range map[string]wire.ErrorCode{
			strings.Repeat("a{1000}", 3000): wire.ErrInvalidRegularExpression, strings.Repeat(`(?i:[B-\x{1e942}])`, 100): wire.ErrInvalidRegularExpression,
			strings.Repeat("orders-eu|", 3000) + `\pL{1,249}`: wire.ErrNone,
		} {
			if got := r.beat("new", 0, func(q *message.ConsumerGroupHeartbeatRequest) { q.SubscribedTopicRegex = &regex }).ErrorCode; got != want {
				r.t.Errorf("%.20s: got %v, want %v", regex, got, want)
			}
		}
	})
}
