package groups

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/streams"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Kafka Streams commits no offset for a partition without new records. If that offset expired when the
// application stops, the application would process the partition's records a second time.
func TestOffsetsOfAStreamsGroupOutlastAStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, store := &testCoordinator{t: t, log: &shardtest.Log{}}, openStore(t)
		lead := func(epoch wire.LeaderEpoch) {
			r.lead(store, offsetsTopicID, epoch)
			config := *r.c.config() // offsets are kept for an hour
			config.OffsetsRetentionCheck, config.Streams = time.Minute, StreamsConfig{SessionTimeout: 24 * time.Hour, AssignmentInterval: time.Second, MaxSize: 1}
			synctest.Wait()
			r.c.SetConfig(config)
		}
		beat := func(q *message.StreamsGroupHeartbeatRequest) *streams.Response {
			q.GroupID, q.MemberID = "g", "a"
			answer := make(chan *streams.Response, 1)
			r.c.StreamsHeartbeat(Caller{}, q, func(a *streams.Response) { answer <- a })
			return <-answer
		}
		join := func() {
			none := []message.StreamsGroupHeartbeatRequestTaskIDs{}
			topology := &message.StreamsGroupHeartbeatRequestTopology{Subtopologies: []message.StreamsGroupHeartbeatRequestSubtopology{{SubtopologyID: "0", SourceTopics: []string{"t"}}}}
			if a := beat(&message.StreamsGroupHeartbeatRequest{Topology: topology, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none}); len(a.ActiveTasks) == 0 {
				t.Fatalf("the join gets %+v, want tasks at once", a)
			}
		}
		want := func(after time.Duration, offset wire.Offset, when string) {
			t.Helper()
			<-time.After(after) // on the clock of synctest
			answer, topics := make(chan *message.OffsetFetchResponse, 1), []message.OffsetFetchRequestTopic{{Name: "t", PartitionIndexes: []wire.Partition{0}}}
			r.c.FetchOffsets(Caller{Version: 1}, &message.OffsetFetchRequest{GroupID: "g", Topics: topics}, func(a *message.OffsetFetchResponse) { answer <- a })
			if got := (<-answer).Topics[0].Partitions[0]; got.CommittedOffset != offset || got.ErrorCode != wire.ErrNone {
				t.Errorf("%s: got the offset %d and %v, want %d", when, got.CommittedOffset, got.ErrorCode, offset)
			}
		}
		lead(1)
		r.mustCommit("g", 0, 7)
		join()
		want(2*time.Hour, 7, "while the application runs")
		beat(&message.StreamsGroupHeartbeatRequest{MemberEpoch: -1})
		join()
		beat(&message.StreamsGroupHeartbeatRequest{MemberEpoch: -1})
		want(20*time.Minute, 7, "after it has stopped")
		r.c.Close()
		lead(2)
		want(20*time.Minute, 7, "on the next coordinator")
		want(25*time.Minute, -1, "an hour after the stop")
		r.c.Close()
	})
}
