package groups

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/streams"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/wire/message"
)

// beatWithTasks sends the heartbeat that follows a response, or a join if there is none. The member reports
// its whole assignment. The parameter subtopology names the only subtopology of a joining member.
func (r *testCoordinator) beatWithTasks(member, subtopology string, last *streams.Response) *streams.Response {
	type reported = message.StreamsGroupHeartbeatRequestTaskIDs
	q := &message.StreamsGroupHeartbeatRequest{GroupID: "g", MemberID: member, RebalanceTimeoutMs: 60_000, ActiveTasks: []reported{}, StandbyTasks: []reported{}, WarmupTasks: []reported{}}
	if last == nil || last.ErrorCode != 0 {
		q.ProcessID, q.TaskOffsets = &member, []message.StreamsGroupHeartbeatRequestTaskOffset{}
		q.Topology = &message.StreamsGroupHeartbeatRequestTopology{Subtopologies: []message.StreamsGroupHeartbeatRequestSubtopology{
			{SubtopologyID: subtopology, SourceTopics: []string{"t"}, StateChangelogTopics: []message.StreamsGroupHeartbeatRequestTopicInfo{{Name: "t"}}},
		}}
	} else if q.MemberEpoch = last.MemberEpoch; last.ActiveTasks == nil {
		q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = nil, nil, nil
	} else {
		report := func(list []message.StreamsGroupHeartbeatResponseTaskIDs) []reported {
			out := []reported{}
			for _, tasks := range list {
				out = append(out, reported(tasks))
			}
			return out
		}
		q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = report(last.ActiveTasks), report(last.StandbyTasks), report(last.WarmupTasks)
	}
	answer := make(chan *streams.Response, 1)
	r.c.StreamsHeartbeat(Caller{}, q, func(a *streams.Response) { answer <- a })
	return <-answer
}

func (r *testCoordinator) describeStreams() message.StreamsGroupDescribeResponseGroup {
	answer := make(chan message.StreamsGroupDescribeResponseGroup, 1)
	r.c.DescribeStreams(Caller{}, &message.StreamsGroupDescribeRequest{GroupIDs: []string{"g"}}, func(a *message.StreamsGroupDescribeResponse) { answer <- a.Groups[0] })
	return <-answer
}

// Members of a streams group come and go with two topologies. When the group is empty, it is deleted at times, or
// members of the other protocols take it over. In half of the runs writes fail or time out. A new coordinator then
// has the same group, whichever prefix of the log was compacted.
func TestReplayGivesTheLiveStreamsGroup(t *testing.T) {
	withMembers, withWarmups := 0, 0
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			random, last, epochs := rand.New(rand.NewPCG(seed, 0)), map[string]*streams.Response{}, map[string]int32{}
			r := &testCoordinator{t: t, log: &shardtest.Log{Rand: rand.New(rand.NewPCG(seed, 1)), FailsRandomly: seed%2 == 1}}
			r.leadInEpoch1(openStore(t))
			for range 40 {
				switch member := fmt.Sprint("s", random.IntN(3)); random.IntN(16) {
				case 0:
					<-time.After(2 * time.Minute) // all sessions end
					r.randomGroupStep(random, epochs)
				case 1, 2:
					r.c.StreamsHeartbeat(Caller{}, &message.StreamsGroupHeartbeatRequest{GroupID: "g", MemberID: member, MemberEpoch: -1}, func(*streams.Response) {})
					delete(last, member)
				case 3:
					<-time.After(2 * time.Minute)
				default:
					last[member] = r.beatWithTasks(member, []string{"0", "0", "0", "1"}[random.IntN(4)], last[member])
				}
				synctest.Wait()
			}
			r.log.Lock()
			r.log.FailsRandomly = false
			r.log.Unlock()
			<-time.After(3 * time.Second) // a state that was lost is loaded again
			live, liveConsumers := r.describeStreams(), r.describeConsumers()
			r.c.Close()
			withMembers += min(len(live.Members), 1)
			for _, m := range live.Members {
				withWarmups += len(m.TargetAssignment.WarmupTasks)
			}
			for n := 0; n <= int(r.log.End); n += 1 + random.IntN(2+int(seed)) {
				next := &testCoordinator{t: t, log: compactedCopy(t, r.log, n)}
				next.lead(openStore(t), offsetsTopicID, 2)
				got, gotConsumers := next.describeStreams(), next.describeConsumers()
				next.c.Close()
				// An empty classic group may never have been written, so the texts of the errors may differ.
				got.ErrorMessage, gotConsumers.ErrorMessage = live.ErrorMessage, liveConsumers.ErrorMessage
				if !reflect.DeepEqual(got, live) || !reflect.DeepEqual(gotConsumers, liveConsumers) {
					t.Fatalf("seed %d, %d records compacted: replay gives\n%+v\n%+v, want\n%+v\n%+v", seed, n, got, gotConsumers, live, liveConsumers)
				}
			}
		})
	}
	if withMembers < 15 || withWarmups < 3 {
		t.Errorf("only %d runs end with a streams group that has members, and %d members with warm-up tasks", withMembers, withWarmups)
	}
}
