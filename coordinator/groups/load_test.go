package groups

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// This broker loses the leadership of the partition, and gets it back while the first shard still
// reads the log. Without a wait, this could happen:
//
//	first shard:  reads a batch with offset 1
//	second shard: loads, writes a commit of offset 2, and acknowledges it
//	first shard:  applies its batch
//
// Then the store would have the older offset. So the second shard begins only when the first one
// has ended.
func TestAShardBeginsWhenThePreviousOneHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		r.mustCommit("g", 0, 1)
		r.c.Close()

		readMayEnd := make(chan struct{})
		var first atomic.Bool
		r.log.OnRead = func() {
			if first.CompareAndSwap(false, true) {
				<-readMayEnd
			}
		}
		r.lead(openStore(t), offsetsTopicID, 2)
		defer r.c.Close()
		synctest.Wait() // the first shard reads
		r.c.StopLeading(wire.TopicIDPartition{Topic: offsetsTopicID})
		r.c.StartLeading(wire.TopicIDPartition{Topic: offsetsTopicID}, 3)
		committed := make(chan wire.ErrorCode, 1)
		go func() { committed <- r.commit("g", 0, 2) }()
		synctest.Wait() // the second shard waits for the first
		close(readMayEnd)
		if code := <-committed; code != wire.ErrNone {
			t.Fatalf("commit to the second shard: got %s, want no error", code)
		}
		synctest.Wait()
		if got := r.fetch("g", 0); got != 2 {
			t.Fatalf("offset %d, want 2", got)
		}
	})
}

// sendAll sends one request of every kind for a group. It returns a channel for each, which gets
// the error code of the response.
func (r *testCoordinator) sendAll(group string) map[string]chan wire.ErrorCode {
	caller, consumer := Caller{Version: 5}, "consumer"
	topics := []message.OffsetCommitRequestTopic{{Name: "t", Partitions: []message.OffsetCommitRequestPartition{{}}}}
	codes := map[string]chan wire.ErrorCode{}
	for kind, send := range map[string]func(reply func(wire.ErrorCode)){
		"JoinGroup": func(reply func(wire.ErrorCode)) {
			r.c.Join(caller, &message.JoinGroupRequest{GroupID: group, MemberID: "m"}, func(a *message.JoinGroupResponse) { reply(a.ErrorCode) })
		},
		"SyncGroup": func(reply func(wire.ErrorCode)) {
			r.c.Sync(caller, &message.SyncGroupRequest{GroupID: group, ProtocolType: &consumer, ProtocolName: &consumer}, func(a *message.SyncGroupResponse) { reply(a.ErrorCode) })
		},
		"Heartbeat": func(reply func(wire.ErrorCode)) {
			r.c.Heartbeat(caller, &message.HeartbeatRequest{GroupID: group, MemberID: "m"}, func(a *message.HeartbeatResponse) { reply(a.ErrorCode) })
		},
		"LeaveGroup": func(reply func(wire.ErrorCode)) {
			r.c.Leave(caller, &message.LeaveGroupRequest{GroupID: group}, func(a *message.LeaveGroupResponse) { reply(a.ErrorCode) })
		},
		"OffsetCommit": func(reply func(wire.ErrorCode)) {
			r.c.CommitOffsets(caller, &message.OffsetCommitRequest{GroupID: group, GenerationIDOrMemberEpoch: -1, RetentionTimeMs: -1, Topics: topics},
				func(a *message.OffsetCommitResponse) { reply(a.Topics[0].Partitions[0].ErrorCode) })
		},
		"OffsetFetch": func(reply func(wire.ErrorCode)) {
			r.c.FetchOffsets(caller, &message.OffsetFetchRequest{GroupID: group}, func(a *message.OffsetFetchResponse) { reply(a.ErrorCode) })
		},
		"OffsetDelete": func(reply func(wire.ErrorCode)) {
			r.c.DeleteOffsets(caller, &message.OffsetDeleteRequest{GroupID: group}, func(a *message.OffsetDeleteResponse) { reply(a.ErrorCode) })
		},
		"DescribeGroups": func(reply func(wire.ErrorCode)) {
			r.c.Describe(caller, &message.DescribeGroupsRequest{Groups: []string{group}}, func(a *message.DescribeGroupsResponse) { reply(a.Groups[0].ErrorCode) })
		},
		"ListGroups": func(reply func(wire.ErrorCode)) {
			r.c.List(caller, &message.ListGroupsRequest{}, func(a *message.ListGroupsResponse) { reply(a.ErrorCode) })
		},
		"DeleteGroups": func(reply func(wire.ErrorCode)) {
			r.c.Delete(caller, &message.DeleteGroupsRequest{GroupsNames: []string{group}}, func(a *message.DeleteGroupsResponse) { reply(a.Results[0].ErrorCode) })
		},
	} {
		code := make(chan wire.ErrorCode, 1)
		codes[kind] = code
		send(func(c wire.ErrorCode) { code <- c })
	}
	return codes
}

// While the groups are being loaded, a request waits at most 100 ms. If they are not loaded then,
// it gets the same code as in Kafka (GroupCoordinatorService). A member that waits for its
// assignment must join again. Only a heartbeat differs: Kafka confirms the member without knowing
// it. Close does not wait until the log is read.
func TestRequestsAreRefusedWhileALongLogIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		for i := range 100 {
			r.mustCommit("g", 0, wire.Offset(i))
		}
		r.c.Close()

		r.log.OnRead = func() { <-time.After(time.Second) }
		start := time.Now()
		r.lead(openStore(t), offsetsTopicID, 2)
		// The first requests wait until shard.MaxLoadWait has passed. Later ones are refused at
		// once.
		for _, maxWait := range []time.Duration{shard.MaxLoadWait, 0} {
			sentAt := time.Now()
			for kind, got := range r.sendAll("g") {
				want := wire.ErrCoordinatorLoadInProgress
				switch kind {
				case "Heartbeat":
					want = wire.ErrNotCoordinator
				case "SyncGroup":
					want = wire.ErrRebalanceInProgress
				}
				if code := <-got; code != want {
					t.Errorf("%s: %s, want %s", kind, code, want)
				}
			}
			if took := time.Since(sentAt); took > maxWait {
				t.Errorf("the responses took %s, want at most %s", took, maxWait)
			}
		}
		r.c.Close()
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("Close returned %s after the start; want at most 2 s", took)
		}
	})
}

// A request waits until the groups are loaded if that takes only a short time. A refusal would cost
// the client 100 ms.
func TestRequestsWaitForAShortLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		r.mustCommit("g", 0, 7)
		r.c.Close()
		r.log.OnRead = func() { <-time.After(20 * time.Millisecond) }
		r.lead(openStore(t), offsetsTopicID, 2)
		defer r.c.Close()
		if got := r.fetch("g", 0); got != 7 {
			t.Fatalf("offset %d, want 7", got)
		}
	})
}

// While the groups are being loaded, the heartbeats of a member do not extend its session. If the
// session had begun before, it could end although the member sends heartbeats. So the session
// begins when the groups are loaded, however long that takes.
func TestSessionsBeginWhenTheGroupsAreLoaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		caller := Caller{Version: 3, ClientID: "c"}
		joined, synced := make(chan *message.JoinGroupResponse, 1), make(chan wire.ErrorCode, 1)
		r.c.Join(caller, &message.JoinGroupRequest{GroupID: "g", SessionTimeoutMs: 10_000, RebalanceTimeoutMs: 60_000, ProtocolType: "consumer",
			Protocols: []message.JoinGroupRequestProtocol{{Name: "range"}}}, func(a *message.JoinGroupResponse) { joined <- a })
		member := <-joined
		r.c.Sync(caller, &message.SyncGroupRequest{GroupID: "g", MemberID: member.MemberID, GenerationID: member.GenerationID}, func(a *message.SyncGroupResponse) { synced <- a.ErrorCode })
		if code := <-synced; code != wire.ErrNone {
			t.Fatalf("sync: got %s, want no error", code)
		}
		r.c.Close()

		r.log.OnRead = func() { <-time.After(30 * time.Second) }
		r.lead(openStore(t), offsetsTopicID, 2)
		defer r.c.Close()
		isLoaded := false
		for i := range 100 { // heartbeats for five minutes, which is longer than the groups take to load
			answered := make(chan wire.ErrorCode, 1)
			r.c.Heartbeat(caller, &message.HeartbeatRequest{GroupID: "g", MemberID: member.MemberID, GenerationID: member.GenerationID}, func(a *message.HeartbeatResponse) { answered <- a.ErrorCode })
			code := <-answered
			if isLoaded = isLoaded || code != wire.ErrNotCoordinator || i == 99; isLoaded && code != wire.ErrNone {
				t.Fatalf("heartbeat: got %s, want no error once the groups are loaded", code)
			}
			<-time.After(3 * time.Second)
		}
	})
}

// In this test, each response leads to the next request, so the shard's inbox is never empty. The
// shard must still end the session of a member that sends no heartbeats.
func TestSessionsEndWhileTheInboxIsNeverEmpty(t *testing.T) {
	var clock atomic.Int64 // milliseconds
	r := &testCoordinator{t: t, log: &shardtest.Log{}, clock: func() time.Time { return time.UnixMilli(clock.Load()) }}
	r.leadInEpoch1(openStore(t))
	defer r.c.Close()
	joined := make(chan *message.JoinGroupResponse, 1)
	r.c.Join(Caller{Version: 3}, &message.JoinGroupRequest{GroupID: "g", SessionTimeoutMs: 6000, RebalanceTimeoutMs: 6000, ProtocolType: "consumer",
		Protocols: []message.JoinGroupRequestProtocol{{Name: "range"}}}, func(a *message.JoinGroupResponse) { joined <- a })
	member := <-joined
	if member.ErrorCode != wire.ErrNone {
		t.Fatalf("join: got %s, want no error", member.ErrorCode)
	}
	synced := make(chan wire.ErrorCode, 1)
	r.c.Sync(Caller{Version: 3}, &message.SyncGroupRequest{GroupID: "g", MemberID: member.MemberID, GenerationID: member.GenerationID},
		func(a *message.SyncGroupResponse) { synced <- a.ErrorCode })
	if code := <-synced; code != wire.ErrNone {
		t.Fatalf("sync: got %s, want no error", code)
	}
	end := clock.Load() + 10_000
	state := make(chan string, 1)
	var next func()
	next = func() {
		if clock.Add(1) < end {
			r.c.Heartbeat(Caller{}, &message.HeartbeatRequest{GroupID: "other"}, func(*message.HeartbeatResponse) { next() })
			return
		}
		r.c.Describe(Caller{Version: 3}, &message.DescribeGroupsRequest{Groups: []string{"g"}}, func(a *message.DescribeGroupsResponse) { state <- a.Groups[0].GroupState })
	}
	next()
	if got := <-state; got != "Empty" {
		t.Errorf("four seconds after the session of its only member has ended, the group is %s, want Empty", got)
	}
}

// After a failed append, the store may lack records of the log. So the coordinator must read the
// log before it reads the store again. If it cannot read the log, it responds to an OffsetFetch
// request with NOT_COORDINATOR. After other errors, Java's consumers before 3.9 fail for good.
func TestNotCoordinatorWhenOffsetsCannotBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		defer r.c.Close()
		r.mustCommit("g", 0, 1)
		r.log.Lock()
		r.log.AppendsFail, r.log.ReadsFail = true, true
		r.log.Unlock()
		if code := r.commit("g", 0, 2); code == wire.ErrNone {
			t.Fatal("a commit succeeded although all appends fail; want an error")
		}
		answer := make(chan wire.ErrorCode, 1)
		r.c.FetchOffsets(Caller{Version: 8}, &message.OffsetFetchRequest{Groups: []message.OffsetFetchRequestGroup{{GroupID: "g"}}},
			func(a *message.OffsetFetchResponse) { answer <- a.Groups[0].ErrorCode })
		if code := <-answer; code != wire.ErrNotCoordinator {
			t.Errorf("fetch while the log cannot be read: got %s, want NOT_COORDINATOR", code)
		}
	})
}
