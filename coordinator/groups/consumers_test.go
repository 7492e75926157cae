package groups

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// testTopics has the topic "t", with four partitions.
type testTopics struct{}

func (testTopics) Version() int64           { return 1 }
func (testTopics) Name(wire.TopicID) string { return "t" }
func (testTopics) Names() iter.Seq[string]  { return slices.Values([]string{"t"}) }
func (testTopics) Topic(name string) (assignor.Topic, bool) {
	if name != "t" {
		return assignor.Topic{}, false
	}
	return assignor.Topic{ID: wire.TopicID{3}, Partitions: 4}, true
}

var testConsumerConfig = ConsumerConfig{SessionTimeout: 45 * time.Second, RegexRefresh: time.Hour, MaxSize: 3, Assignors: []string{"uniform"}, MayUpgrade: true, MayDowngrade: true}

// beat sends a full heartbeat of a member that owns nothing.
func (r *testCoordinator) beat(member string, epoch int32, change ...func(*message.ConsumerGroupHeartbeatRequest)) *message.ConsumerGroupHeartbeatResponse {
	q := &message.ConsumerGroupHeartbeatRequest{
		GroupID: "g", MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMs: 60_000, SubscribedTopicNames: []string{"t"}, TopicPartitions: []message.ConsumerGroupHeartbeatRequestTopicPartition{},
	}
	for _, f := range change {
		f(q)
	}
	answer := make(chan *message.ConsumerGroupHeartbeatResponse, 1)
	r.c.ConsumerHeartbeat(Caller{Version: 1, Software: "kgo"}, q, func(a *message.ConsumerGroupHeartbeatResponse) { answer <- a })
	return <-answer
}

func (r *testCoordinator) describeConsumers() message.ConsumerGroupDescribeResponseGroup {
	answer := make(chan message.ConsumerGroupDescribeResponseGroup, 1)
	r.c.DescribeConsumers(Caller{}, &message.ConsumerGroupDescribeRequest{GroupIDs: []string{"g"}}, func(a *message.ConsumerGroupDescribeResponse) { answer <- a.Groups[0] })
	g := <-answer
	for i := range g.Members {
		g.Members[i].SubscribedTopicNames = append([]string{}, g.Members[i].SubscribedTopicNames...)
	}
	return g
}

// joinAsClassic sends the JoinGroup request of a static classic member, and does not wait for others.
func (r *testCoordinator) joinAsClassic() {
	subscription := record.Append(nil, &record.ConsumerProtocolSubscription{Topics: []string{"t"}}, 0)
	r.c.Join(Caller{Version: 9}, &message.JoinGroupRequest{
		GroupID: "g", GroupInstanceID: new("old"), SessionTimeoutMs: 60_000, RebalanceTimeoutMs: 60_000, ProtocolType: "consumer",
		Protocols: []message.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription}},
	}, func(*message.JoinGroupResponse) {})
}

// compactedCopy returns a log that lacks those of the first n records for which there is a later one
// among them, and the tombstones among them.
func compactedCopy(t *testing.T, log *shardtest.Log, n int) *shardtest.Log {
	var all []batch.Record
	for _, b := range log.Batches {
		h := batch.Header(b)
		for it, r := h.Iterate(h.Records()), (batch.Record{}); it.Next(&r); {
			all = append(all, r)
		}
	}
	out := &shardtest.Log{End: log.End, BatchesPerRead: 1000}
	for i, r := range all {
		if i < n && (r.Value == nil && i < len(all)-1 || slices.ContainsFunc(all[i+1:n], func(later batch.Record) bool { return slices.Equal(later.Key, r.Key) })) {
			continue
		}
		var b batch.Builder
		b.Reset(batch.Template{ProducerID: wire.NoProducerID, ProducerEpoch: -1, BaseSequence: -1})
		err := b.Append(1, r.Key, r.Value, nil)
		h, finishErr := b.Finish()
		if err != nil || finishErr != nil {
			t.Fatal(err, finishErr)
		}
		h.SetBaseOffset(wire.Offset(i))
		h.SetLeaderEpoch(1)
		out.Batches = append(out.Batches, h)
	}
	return out
}

// randomGroupStep makes a member of either protocol do something, or deletes the group.
func (r *testCoordinator) randomGroupStep(random *rand.Rand, epochs map[string]int32) {
	member := fmt.Sprint("m", random.IntN(3))
	switch random.IntN(10) {
	case 0, 1:
		r.beat(member, -1)
		epochs[member] = 0
	case 2:
		r.joinAsClassic()
	case 3:
		r.c.Leave(Caller{Version: 5}, &message.LeaveGroupRequest{GroupID: "g", Members: []message.LeaveGroupRequestMember{{GroupInstanceID: new("old")}}}, func(*message.LeaveGroupResponse) {})
	case 4:
		r.c.Delete(Caller{}, &message.DeleteGroupsRequest{GroupsNames: []string{"g"}}, func(*message.DeleteGroupsResponse) {})
	default:
		epochs[member] = r.beat(member, epochs[member], func(q *message.ConsumerGroupHeartbeatRequest) {
			if random.IntN(3) == 0 {
				q.SubscribedTopicNames, q.SubscribedTopicRegex = []string{}, new([]string{"t.*", "u", ""}[random.IntN(3)])
			}
		}).MemberEpoch
	}
	synctest.Wait()
}

// Members of both protocols come and go, and in half of the runs writes fail or time out. A new
// coordinator then has the same group, whichever prefix of the log was compacted.
func TestReplayGivesTheLiveConsumerGroup(t *testing.T) {
	withMembers := 0
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			random, epochs := rand.New(rand.NewPCG(seed, 0)), map[string]int32{}
			r := &testCoordinator{t: t, log: &shardtest.Log{Rand: rand.New(rand.NewPCG(seed, 1)), FailsRandomly: seed%2 == 1}}
			r.leadInEpoch1(openStore(t))
			for range 25 {
				r.randomGroupStep(random, epochs)
			}
			r.log.Lock()
			r.log.FailsRandomly = false
			r.log.Unlock()
			<-time.After(3 * time.Second) // a state that was lost is loaded again
			live := r.describeConsumers()
			r.c.Close()
			withMembers += min(len(live.Members), 1)
			for n := 0; n <= int(r.log.End); n += 1 + random.IntN(2+int(seed)) {
				next := &testCoordinator{t: t, log: compactedCopy(t, r.log, n)}
				next.lead(openStore(t), offsetsTopicID, 2)
				got := next.describeConsumers()
				next.c.Close()
				// An empty classic group may never have been written, so the texts of the errors may differ.
				if got.ErrorMessage = live.ErrorMessage; !reflect.DeepEqual(got, live) {
					t.Fatalf("seed %d, %d records compacted: replay gives\n%+v, want\n%+v", seed, n, got, live)
				}
			}
		})
	}
	if withMembers < 15 {
		t.Errorf("only %d runs end with a consumer group that has members", withMembers)
	}
}

func TestLimitsAndSessionsOfAConsumerGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		defer r.c.Close()
		for _, member := range []string{"a", "b", "c"} {
			r.beat(member, 0)
		}
		before := r.describeConsumers()
		tooLarge := r.beat("a", 0, func(q *message.ConsumerGroupHeartbeatRequest) {
			q.SubscribedTopicNames = slices.Repeat([]string{"a-topic-with-a-long-name"}, 30_000)
		})
		if full := r.beat("d", 0); full.ErrorCode != wire.ErrGroupMaxSizeReached || tooLarge.ErrorCode != wire.ErrUnknownServerError || !reflect.DeepEqual(r.describeConsumers(), before) {
			t.Errorf("a fourth member gets %v, and a huge subscription %v; want two refusals that change nothing", full.ErrorCode, tooLarge.ErrorCode)
		}
		<-time.After(30 * time.Second)
		waiting := r.beat("c", 0)
		<-time.After(30 * time.Second)
		last := r.beat("c", waiting.MemberEpoch)
		if g := r.describeConsumers(); len(g.Members) != 1 || len(last.Assignment.TopicPartitions[0].Partitions) != 4 || last.HeartbeatIntervalMs != 200 {
			t.Errorf("after two sessions have ended: %+v, and the response %+v; want one member with 4 partitions, and an interval of 200 ms", g, last)
		}
		if next := r.beat("d", 0); next.HeartbeatIntervalMs != 20 {
			t.Errorf("a member that waits for partitions gets an interval of %d ms, want 20", next.HeartbeatIntervalMs)
		}
	})
}

func TestOnlyJavaGetsNoAssignmentTwiceOnAConnection(t *testing.T) {
	for software, isRepeated := range map[string]bool{"apache-kafka-java": false, "librdkafka": true} {
		synctest.Test(t, func(t *testing.T) {
			r := &testCoordinator{t: t, log: &shardtest.Log{}}
			r.leadInEpoch1(openStore(t))
			defer r.c.Close()
			var epoch int32
			check := func(step string, connection uint64, isFull, want bool) {
				q := &message.ConsumerGroupHeartbeatRequest{GroupID: "g", MemberID: "a", MemberEpoch: epoch, RebalanceTimeoutMs: -1}
				if isFull {
					q.RebalanceTimeoutMs, q.SubscribedTopicNames, q.TopicPartitions = 60_000, []string{"t"}, []message.ConsumerGroupHeartbeatRequestTopicPartition{}
				}
				answer := make(chan *message.ConsumerGroupHeartbeatResponse, 1)
				r.c.ConsumerHeartbeat(Caller{Version: 1, Software: software, Connection: connection}, q, func(a *message.ConsumerGroupHeartbeatResponse) { answer <- a })
				a := <-answer
				if epoch = a.MemberEpoch; a.ErrorCode != wire.ErrNone || (a.Assignment != nil) != want {
					t.Errorf("%s, %s: got %+v; want an assignment: %t", software, step, a, want)
				}
			}
			check("the join", 1, true, true)
			check("the next heartbeat", 1, false, isRepeated)
			check("one with all fields", 1, true, true)
			check("one on a new connection", 2, false, true)
			check("the second there", 2, false, isRepeated)
			r.beat("b", 0)
			check("the first after a change", 2, false, true)
			check("the second after it", 2, false, isRepeated)
		})
	}
}

func TestTheIntervalGrowsWithTheMembersAndWithTheWait(t *testing.T) {
	for _, c := range []struct {
		members            int64
		isWaiting          bool
		unchangedFor, want time.Duration
	}{
		{100, false, 0, 200 * time.Millisecond}, {10_000, false, 0, 2500 * time.Millisecond}, {1_000_000, false, 0, 5 * time.Second},
		{100, true, 0, 20 * time.Millisecond}, {100, true, time.Second, 100 * time.Millisecond}, {100, true, time.Hour, 200 * time.Millisecond},
	} {
		if got := chooseInterval(c.members, c.isWaiting, c.unchangedFor); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestOnlyKnownLibrariesGetShortIntervals(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		software                 string
		roundTrip, session, want time.Duration
	}{
		{"kgo", 0, time.Minute, 20 * ms}, {"kraftgo", ms, time.Minute, 20 * ms}, {"apache-kafka-java", 250 * ms, time.Minute, 500 * ms},
		{"apache-kafka-java", time.Hour, time.Minute, 5000 * ms}, {"apache-kafka-java", time.Second, 3 * time.Second, time.Second},
		{"librdkafka", 0, time.Minute, 5000 * ms}, {"confluent-kafka-python", 0, time.Minute, 5000 * ms}, {"", 0, time.Minute, 5000 * ms},
		{"librdkafka", 0, 6 * time.Second, 2000 * ms},
	} {
		if got := fitInterval(20*ms, &Caller{Software: c.software, RoundTrip: c.roundTrip}, c.session); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
