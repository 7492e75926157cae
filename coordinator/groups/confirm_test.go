package groups

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// responseOf returns the response that a request passes to its reply.
func responseOf[Q, A any](request func(Caller, *Q, func(*A)), version int16, q *Q) *A {
	response := make(chan *A, 1)
	request(Caller{Version: version}, q, func(a *A) { response <- a })
	return <-response
}

// A coordinator without a proof of its leadership confirms no member of any kind of group, gives no
// offset, and calls no member or group unknown. The members stay in their groups meanwhile.
func TestACoordinatorThatIsCutOffAnswersNothingFromMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var proofAge atomic.Int64
		r := &testCoordinator{t: t, log: &shardtest.Log{}, confirm: func(_ wire.TopicIDPartition, _ wire.LeaderEpoch, maxAge time.Duration, done func(bool)) {
			done(time.Duration(proofAge.Load()) <= maxAge)
		}}
		r.leadInEpoch1(openStore(t))
		defer r.c.Close()
		r.mustCommit("offsets", 0, 5)
		epoch := r.beat("m", 0).MemberEpoch
		shareEpoch := responseOf(r.c.ShareHeartbeat, 1, &message.ShareGroupHeartbeatRequest{GroupID: "share", MemberID: "m", SubscribedTopicNames: []string{"none"}}).MemberEpoch
		join := func(member string) *message.JoinGroupResponse {
			return responseOf(r.c.Join, 3, &message.JoinGroupRequest{
				GroupID: "classic", MemberID: member, SessionTimeoutMs: 45_000, RebalanceTimeoutMs: 45_000, ProtocolType: "other", Protocols: []message.JoinGroupRequestProtocol{{Name: "p"}},
			})
		}
		joined := join("")
		sync := func() wire.ErrorCode {
			return responseOf(r.c.Sync, 3, &message.SyncGroupRequest{GroupID: "classic", MemberID: joined.MemberID, GenerationID: joined.GenerationID}).ErrorCode
		}
		sync()
		classicBeat := func(member string) wire.ErrorCode {
			return responseOf(r.c.Heartbeat, 3, &message.HeartbeatRequest{GroupID: "classic", MemberID: member, GenerationID: joined.GenerationID}).ErrorCode
		}
		shareBeat := func(member string) wire.ErrorCode {
			return responseOf(r.c.ShareHeartbeat, 1, &message.ShareGroupHeartbeatRequest{GroupID: "share", MemberID: member, MemberEpoch: shareEpoch}).ErrorCode
		}
		fetch := func(stable bool, q message.OffsetFetchRequestGroup) wire.ErrorCode {
			return responseOf(r.c.FetchOffsets, 9, &message.OffsetFetchRequest{RequireStable: stable, Groups: []message.OffsetFetchRequestGroup{q}}).Groups[0].ErrorCode
		}
		commit := func(group string) wire.ErrorCode {
			topics := []message.OffsetCommitRequestTopic{{Name: "t", Partitions: make([]message.OffsetCommitRequestPartition, 1)}}
			return responseOf(r.c.CommitOffsets, 9, &message.OffsetCommitRequest{GroupID: group, MemberID: "x", GenerationIDOrMemberEpoch: 1, Topics: topics}).Topics[0].Partitions[0].ErrorCode
		}
		type request struct {
			send     func() wire.ErrorCode
			want     wire.ErrorCode
			isMember bool // a recent proof is enough
		}
		requests := map[string]request{
			"classic heartbeat":      {func() wire.ErrorCode { return classicBeat(joined.MemberID) }, wire.ErrNone, true},
			"sync":                   {sync, wire.ErrNone, true},
			"consumer heartbeat":     {func() wire.ErrorCode { return r.beat("m", epoch).ErrorCode }, wire.ErrNone, true},
			"share heartbeat":        {func() wire.ErrorCode { return shareBeat("m") }, wire.ErrNone, true},
			"unknown classic member": {func() wire.ErrorCode { return classicBeat("x") }, wire.ErrUnknownMemberID, false},
			"join of an unknown one": {func() wire.ErrorCode { return join("x").ErrorCode }, wire.ErrUnknownMemberID, false},
			"newer epoch":            {func() wire.ErrorCode { return r.beat("m", epoch+1).ErrorCode }, wire.ErrFencedMemberEpoch, false},
			"unknown share member":   {func() wire.ErrorCode { return shareBeat("x") }, wire.ErrUnknownMemberID, false},
			"offsets":                {func() wire.ErrorCode { return fetch(false, message.OffsetFetchRequestGroup{GroupID: "offsets"}) }, wire.ErrNone, false},
			"stable offsets":         {func() wire.ErrorCode { return fetch(true, message.OffsetFetchRequestGroup{GroupID: "offsets"}) }, wire.ErrNone, false},
			"offsets for a stranger": {func() wire.ErrorCode {
				return fetch(true, message.OffsetFetchRequestGroup{GroupID: "g", MemberID: new("x")})
			}, wire.ErrUnknownMemberID, false},
			"commit of a stranger":    {func() wire.ErrorCode { return commit("g") }, wire.ErrUnknownMemberID, false},
			"commit in unknown group": {func() wire.ErrorCode { return commit("x") }, wire.ErrGroupIDNotFound, false},
			"deletion of an unknown group": {func() wire.ErrorCode {
				return responseOf(r.c.Delete, 2, &message.DeleteGroupsRequest{GroupsNames: []string{"x"}}).Results[0].ErrorCode
			}, wire.ErrGroupIDNotFound, false},
			"share offsets": {func() wire.ErrorCode {
				code := make(chan wire.ErrorCode, 1)
				r.c.ShareStates("share", func(_ []ShareState, c wire.ErrorCode) { code <- c })
				return <-code
			}, wire.ErrNone, false},
		}
		// The time without a proof is longer than the sessions.
		for _, age := range []time.Duration{0, memberProofAge, time.Hour, time.Hour, time.Hour, 0} {
			proofAge.Store(int64(age))
			for name, q := range requests {
				if age > memberProofAge || age > 0 && !q.isMember {
					q.want = wire.ErrNotCoordinator
				}
				if got := q.send(); got != q.want {
					t.Errorf("%s, with a proof that is %v old: got %v, want %v", name, age, got, q.want)
				}
			}
			<-time.After(20 * time.Second)
		}
	})
}
