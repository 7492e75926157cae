package groups

import (
	"testing"
	"testing/synctest"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

var sharedPartition = wire.TopicIDPartition{Topic: wire.TopicID{3}}

func (r *testCoordinator) resetShares(group string) wire.ErrorCode {
	done := make(chan consumer.Refusal, 1)
	r.c.ResetShares(Caller{}, group, map[wire.TopicIDPartition]ShareStart{sharedPartition: {Offset: 7}}, func(a consumer.Refusal) { done <- a })
	return (<-done).Code
}

func TestOnlyTheLastLeaderStoresAShareState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		defer func() { r.c.Close() }()
		store := func(what string, state ShareState, want wire.ErrorCode) ShareState {
			t.Helper()
			states, done := []ShareState{state}, make(chan []wire.ErrorCode, 1)
			r.c.StoreShares("g", states, func(codes []wire.ErrorCode) { done <- codes })
			if code := (<-done)[0]; code != want {
				t.Fatalf("%s gets %s, want %s", what, code, want)
			}
			return states[0]
		}
		opening := func(epoch wire.LeaderEpoch, opener int64) (s ShareState) {
			s.Partition, s.LeaderEpoch, s.Opener = sharedPartition, epoch, opener
			return s
		}
		next := func(s ShareState) ShareState { s.Sequence, s.End = s.Sequence+1, s.End+1; return s }

		store("a group without state", opening(1, 11), wire.ErrGroupIDNotFound)
		r.resetShares("g")
		first := next(store("the first leader", opening(1, 11), wire.ErrNone))
		store("its second state", next(first), wire.ErrNone)
		store("its first state, which is late", first, wire.ErrNone)
		if again := store("a late copy of its opening", opening(1, 11), wire.ErrNone); again.Token != first.Token || again.End != 9 {
			t.Fatalf("the state is %+v, want the first leader's token, and the end 9", again)
		}
		second := store("the second leader", opening(2, 22), wire.ErrNone)
		r.c.Close()
		r.lead(openStore(t), offsetsTopicID, 2)
		store("a state of the first leader", next(next(first)), wire.ErrFencedLeaderEpoch)
		store("another opening of the first leader", opening(1, 33), wire.ErrFencedLeaderEpoch)
		store("a state of the second leader, at another coordinator", next(second), wire.ErrNone)
		r.resetShares("g")
		store("a late copy of its opening, after a reset", opening(2, 22), wire.ErrNone)
		store("its state after the reset", next(next(second)), wire.ErrFencedStateEpoch)
	})
}

func TestShareGroupsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.start(openStore(t))
		defer r.c.Close()
		r.c.opts.MaxShareStates = 4
		r.c.StartLeading(wire.TopicIDPartition{Topic: offsetsTopicID}, 1)
		for i, group := range []string{"a", "b", "c", "a"} {
			if code := r.resetShares(group); (code == wire.ErrGroupMaxSizeReached) != (i == 2) {
				t.Errorf("group %s gets %s, want a refusal only for the third", group, code)
			}
		}
		deleted := make(chan struct{})
		r.c.Delete(Caller{}, &message.DeleteGroupsRequest{GroupsNames: []string{"a"}}, func(*message.DeleteGroupsResponse) { close(deleted) })
		<-deleted
		if code := r.resetShares("c"); code != wire.ErrNone {
			t.Errorf("after a deletion, a new group gets %s", code)
		}
	})
}
