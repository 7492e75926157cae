package groups

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// An offset has expired, or its topic was deleted. If a new offset is being committed when the
// clean-up runs, the clean-up must not delete it.
func TestAnOffsetThatIsBeingWrittenIsNotCleanedUp(t *testing.T) {
	// The topic "t" has the id 3 when the first offset is committed. The table has the id that the
	// topic has when the clean-up runs.
	for name, id := range map[string]wire.TopicID{
		"expired":                           {3}, // the clean-up of expired offsets runs an hour after the start
		"of a topic that was created again": {4}, // the clean-up for deleted topics runs when TopicsDeleted is called
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &testCoordinator{t: t, log: &shardtest.Log{}}
				r.leadInEpoch1(openStore(t))
				defer r.c.Close()
				r.mustCommit("g", 0, 1)
				<-time.After(time.Hour - time.Second)
				r.log.Lock()
				r.log.CommitDelay = 2 * time.Second
				r.log.Unlock()
				r.presentTopic.Store(&id)
				committed := make(chan wire.ErrorCode, 1)
				go func() { committed <- r.commit("g", 0, 2) }()
				synctest.Wait()
				r.c.TopicsDeleted()
				if code := <-committed; code != wire.ErrNone {
					t.Fatalf("commit: got %s, want no error", code)
				}
				<-time.After(time.Minute)
				if got := r.fetch("g", 0); got != 2 {
					t.Fatalf("offset %d, want 2", got)
				}
			})
		})
	}
}

// The offsets of a deleted topic do not count for a new topic with the same name. They are deleted
// within a minute, even if the coordinator moved when the topic was deleted, or could not write.
func TestATopicThatIsCreatedAgainHasNoOffsets(t *testing.T) {
	move := func(r *testCoordinator, store *kv.Store) {
		r.c.Close()
		r.lead(store, offsetsTopicID, 2)
	}
	setAppendsFail := func(r *testCoordinator, fail bool) {
		r.log.Lock()
		defer r.log.Unlock()
		r.log.AppendsFail = fail
	}
	for name, deleteTopic := range map[string]func(r *testCoordinator, store *kv.Store){
		"while the coordinator served": func(r *testCoordinator, _ *kv.Store) { r.c.TopicsDeleted() },
		"while the coordinator moved":  move,
		"while all appends failed": func(r *testCoordinator, _ *kv.Store) {
			setAppendsFail(r, true)
			r.c.TopicsDeleted()
			<-time.After(time.Minute)
			setAppendsFail(r, false)
		},
	} {
		// With a retention time, the offset is written without the id of its topic.
		for _, retention := range []time.Duration{0, 100 * time.Hour} {
			t.Run(fmt.Sprintf("%s, retention %s", name, retention), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					store := openStore(t)
					r := &testCoordinator{t: t, log: &shardtest.Log{}, retention: retention}
					r.leadInEpoch1(store)
					defer func() { r.c.Close() }()
					r.mustCommit("g", 0, 1)
					r.presentTopic.Store(&wire.TopicID{})
					deleteTopic(r, store)
					if retention == 0 { // the offset has the id of the deleted topic
						r.presentTopic.Store(&wire.TopicID{4})
						if got := r.fetch("g", 0); got != -1 {
							t.Fatalf("fetch for the new topic returned offset %d of the old one, want -1", got)
						}
					}
					<-time.After(time.Minute)
					if v, err := store.Partition(kv.ConsumerOffsets, 0).Get(offsetKey("g", "t", 0)); err != nil || v != nil {
						t.Fatalf("the offset of the deleted topic is still in the store after a minute: %x, error %v", v, err)
					}
				})
			})
		}
	}
}

// The last offset of a group has expired, and its deletion cannot be written. The next clean-up
// deletes it.
func TestAFailedCleanUpIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := openStore(t)
		r := &testCoordinator{t: t, log: &shardtest.Log{}, retention: 30 * time.Minute}
		r.leadInEpoch1(store)
		defer r.c.Close()
		r.mustCommit("g", 0, 1)
		stored := func() bool {
			v, err := store.Partition(kv.ConsumerOffsets, 0).Get(offsetKey("g", "t", 0))
			if err != nil {
				t.Fatal(err)
			}
			return v != nil
		}
		for _, fails := range []bool{true, false} {
			r.log.Lock()
			r.log.AppendsFail = fails
			r.log.Unlock()
			<-time.After(time.Hour + time.Minute) // a clean-up runs once an hour
			if isStored := stored(); isStored != fails {
				t.Errorf("after a clean-up during which appends fail (%t), the offset is in the store: %t; want %t", fails, isStored, fails)
			}
		}
	})
}

// If offsets of a group are being committed when its deletion is requested, they are deleted too.
func TestADeletedGroupHasNoOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		defer r.c.Close()
		r.log.DelayCommits()
		go r.commit("g", 0, 1)
		synctest.Wait()
		deleted := make(chan wire.ErrorCode, 1)
		r.c.Delete(Caller{Version: 2}, &message.DeleteGroupsRequest{GroupsNames: []string{"g"}}, func(a *message.DeleteGroupsResponse) { deleted <- a.Results[0].ErrorCode })
		go r.commit("g", 1, 1) // while the deletion waits for the first commit
		if code := <-deleted; code != wire.ErrNone {
			t.Fatalf("delete the group: got %s, want no error", code)
		}
		for partition := range wire.Partition(2) {
			if got := r.fetch("g", partition); got != -1 {
				t.Errorf("fetch of a deleted group returned offset %d for partition %d, want -1", got, partition)
			}
		}
	})
}

// The deletions of a group's offsets may need more than one batch. If the coordinator fails after
// some of these batches, the group still exists, and another request deletes the rest.
func TestAGroupWithManyOffsetsIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 200
		r := &testCoordinator{t: t, log: &shardtest.Log{MaxBatchBytes: 2000}}
		r.leadInEpoch1(openStore(t))
		synctest.Wait() // until it has read the log
		for p := range wire.Partition(partitions) {
			r.mustCommit("g", p, 1)
		}
		before := len(r.log.Batches)
		remove := func() wire.ErrorCode {
			deleted := make(chan wire.ErrorCode, 1)
			r.c.Delete(Caller{Version: 2}, &message.DeleteGroupsRequest{GroupsNames: []string{"g"}}, func(a *message.DeleteGroupsResponse) { deleted <- a.Results[0].ErrorCode })
			return <-deleted
		}
		offsetsLeft := func() (n int) {
			for p := range wire.Partition(partitions) {
				if r.fetch("g", p) != -1 {
					n++
				}
			}
			return n
		}
		if code := remove(); code != wire.ErrNone || offsetsLeft() != 0 {
			t.Errorf("delete the group: %s, and %d offsets are left; want no error and none", code, offsetsLeft())
		}
		if code := remove(); code != wire.ErrGroupIDNotFound {
			t.Errorf("delete it again: %s, want GROUP_ID_NOT_FOUND", code)
		}
		r.c.Close()
		if len(r.log.Batches) < before+3 {
			t.Fatalf("the deletion has %d batches, want at least 3", len(r.log.Batches)-before)
		}
		r.log.Cut(before + 2)
		r.leadInEpoch1(openStore(t))
		synctest.Wait() // until it has read the log
		defer r.c.Close()
		if n := offsetsLeft(); n == 0 || n == partitions {
			t.Fatalf("%d of %d offsets are left after a crash during the deletion, want some, but not all", n, partitions)
		}
		if code := remove(); code != wire.ErrNone || offsetsLeft() != 0 {
			t.Errorf("delete the group after the crash: %s, and %d offsets are left; want no error and none", code, offsetsLeft())
		}
	})
}

// More offsets than fit into a batch can be deleted in one request.
func TestManyOffsetsAreDeletedInOneRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{MaxBatchBytes: 2000}}
		r.leadInEpoch1(openStore(t))
		synctest.Wait() // until it has read the log
		defer r.c.Close()
		r.mustCommit("g", 150, 1)
		m := &message.OffsetDeleteRequest{GroupID: "g", Topics: []message.OffsetDeleteRequestTopic{{Name: "t"}}}
		for p := range wire.Partition(200) {
			m.Topics[0].Partitions = append(m.Topics[0].Partitions, message.OffsetDeleteRequestPartition{PartitionIndex: p})
		}
		answer := make(chan wire.ErrorCode, 1)
		r.c.DeleteOffsets(Caller{}, m, func(a *message.OffsetDeleteResponse) { answer <- a.ErrorCode })
		if code := <-answer; code != wire.ErrNone || r.fetch("g", 150) != -1 {
			t.Errorf("delete 200 offsets: %s, and then a fetch returned offset %d; want no error and offset -1", code, r.fetch("g", 150))
		}
	})
}

// A group that has no members, and never committed an offset, is deleted by the next clean-up. It
// is not kept for the retention time of offsets, which is a week by default. Otherwise, if a tool
// creates a group for each run, the list of groups would have the groups of a whole week.
func TestAnEmptyGroupWithoutOffsetsIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		store := openStore(t)
		r.leadInEpoch1(store)
		defer r.c.Close()
		r.mustCommit("kept", 0, 1)
		joined := make(chan *message.JoinGroupResponse, 1)
		join := func(version int16, group string) *message.JoinGroupResponse {
			r.c.Join(Caller{Version: version}, &message.JoinGroupRequest{GroupID: group, SessionTimeoutMs: 60_000, RebalanceTimeoutMs: 1000, ProtocolType: "consumer",
				Protocols: []message.JoinGroupRequestProtocol{{Name: "range"}}}, func(a *message.JoinGroupResponse) { joined <- a })
			return <-joined
		}
		<-time.After(30 * time.Minute)
		left := make(chan *message.LeaveGroupResponse, 1)
		r.c.Leave(Caller{}, &message.LeaveGroupRequest{GroupID: "left", MemberID: join(0, "left").MemberID}, func(a *message.LeaveGroupResponse) { left <- a })
		if code := (<-left).ErrorCode; code != wire.ErrNone {
			t.Fatalf("leave the group: got %s, want no error", code)
		}
		<-time.After(30*time.Minute - 10*time.Second)
		r.mustCommit("kept", 0, 2) // the first offset expires an hour after its commit
		// The client is refused, and gets a member id, with which it may still join.
		join(5, "awaited")
		<-time.After(20 * time.Second) // the clean-up runs an hour after the start
		listed := make(chan *message.ListGroupsResponse, 1)
		r.c.List(Caller{}, &message.ListGroupsRequest{}, func(a *message.ListGroupsResponse) { listed <- a })
		var names []string
		for _, g := range (<-listed).Groups {
			names = append(names, g.GroupID)
		}
		if !slices.Equal(names, []string{"awaited", "kept"}) {
			t.Errorf("listed groups are %q, want [\"awaited\" \"kept\"]", names)
		}
		if err := store.Partition(kv.ConsumerOffsets, 0).Scan(prefixOf(groupType), func(key, _ []byte) error {
			t.Errorf("group %q is still in the store", groupOf(key))
			return nil
		}); err != nil {
			t.Error(err)
		}
	})
}

// If there are many offsets, a clean-up runs in several steps. Together they delete all offsets of
// a deleted topic.
func TestManyOffsetsAreCleanedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		defer r.c.Close()
		const groups = 3*maxOffsetsPerStep + 7
		for i := range groups {
			r.mustCommit(fmt.Sprintf("g%d", i), 0, 1)
		}
		newID := wire.TopicID{4}
		r.presentTopic.Store(&newID) // the topic was deleted, and created again
		r.c.TopicsDeleted()
		synctest.Wait()
		<-time.After(time.Minute)
		for i := range groups {
			if got := r.fetch(fmt.Sprintf("g%d", i), 0); got != -1 {
				t.Fatalf("group %d has offset %d of a deleted topic, want none", i, got)
			}
		}
	})
}
