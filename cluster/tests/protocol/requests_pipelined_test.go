package protocol

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The versions are the highest that name topics, and have one group in a request.
const produceVersion, fetchVersion, listVersion, trimVersion, commitVersion, committedVersion = 8, 11, 5, 1, 7, 5

func newProduce(t *testing.T, topic string) *message.ProduceRequest {
	var b batch.Builder
	b.Reset(batch.Template{})
	if err := b.Append(1, nil, []byte("value"), nil); err != nil {
		t.Fatal(err)
	}
	records, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	return &message.ProduceRequest{Acks: -1, TimeoutMs: 30_000, Topics: []message.ProduceRequestTopic{{Name: topic, Partitions: []message.ProduceRequestPartition{{Records: records}}}}}
}

func newListEnd(topic string) *message.ListOffsetsRequest {
	latest := message.ListOffsetsRequestPartition{CurrentLeaderEpoch: wire.NoLeaderEpoch, Timestamp: -1}
	return &message.ListOffsetsRequest{ReplicaID: wire.NoBroker, Topics: []message.ListOffsetsRequestTopic{{Name: topic, Partitions: []message.ListOffsetsRequestPartition{latest}}}}
}

// newFetchFrom returns a fetch that waits for the record at an offset.
func newFetchFrom(topic string, offset wire.Offset, maxWaitMs int32) *message.FetchRequest {
	m := newFetch(topic, 0)
	m.MaxWaitMs = maxWaitMs
	m.Topics[0].Partitions[0].FetchOffset = offset
	return m
}

func readListedEnd(c *nodetest.RawClient) wire.Offset {
	var a message.ListOffsetsResponse
	c.Read(listVersion, &a)
	return a.Topics[0].Partitions[0].Offset
}

func readFetched(c *nodetest.RawClient) message.FetchResponsePartition {
	var a message.FetchResponse
	c.Read(fetchVersion, &a)
	return a.Topics[0].Partitions[0]
}

func readProduced(c *nodetest.RawClient) message.ProduceResponsePartition {
	var a message.ProduceResponse
	c.Read(produceVersion, &a)
	return a.Topics[0].Partitions[0]
}

// Kafka reads the next request of a connection only after it has sent the response to the last one. Each
// case sends requests without waiting, and wants what Kafka would answer. Its topic has one record.
func TestPipelinedRequestsTakeEffectInOrder(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, map[string]string{"log.retention.ms": "-1"})
	const rounds = 50 // for the cases in which the first request waits only for a sync
	for topic, test := range map[string]func(t *testing.T, c *nodetest.RawClient, topic string){
		// Java's consumer keeps the end that it hears last. With a lower one, Streams stalls.
		"fetch-then-list": func(t *testing.T, c *nodetest.RawClient, topic string) {
			c.Send(fetchVersion, newFetchFrom(topic, 1, 30_000))
			c.Send(listVersion, newListEnd(topic))
			nodetest.ProduceNumbered(t, nodetest.Client(t, n), topic, 0, 1)
			if high, end := readFetched(c).HighWatermark, readListedEnd(c); high != 2 || end != 2 {
				t.Errorf("the log ends at %d and then at %d, want 2 twice", high, end)
			}
		},
		"fetch-then-produce": func(t *testing.T, c *nodetest.RawClient, topic string) {
			c.Send(fetchVersion, newFetchFrom(topic, 1, 500))
			c.Send(produceVersion, newProduce(t, topic))
			if high, base := readFetched(c).HighWatermark, readProduced(c).BaseOffset; high != 1 || base != 1 {
				t.Errorf("the fetch sees the end %d, and the later record gets the offset %d; want 1 twice", high, base)
			}
		},
		"fetch-then-trim": func(t *testing.T, c *nodetest.RawClient, topic string) {
			fetch := newFetchFrom(topic, 0, 500)
			fetch.MinBytes = 1 << 20
			c.Send(fetchVersion, fetch)
			c.Send(trimVersion, &message.DeleteRecordsRequest{TimeoutMs: 30_000, Topics: []message.DeleteRecordsRequestTopic{
				{Name: topic, Partitions: []message.DeleteRecordsRequestPartition{{Offset: 1}}},
			}})
			if got := readFetched(c); got.ErrorCode != wire.ErrNone || got.LogStartOffset != 0 || len(got.Records) == 0 {
				t.Errorf("the fetch gets %+v, want the record that is deleted after it", got)
			}
		},
		"produce-then-list": func(t *testing.T, c *nodetest.RawClient, topic string) {
			for range rounds {
				c.Send(produceVersion, newProduce(t, topic), newProduce(t, topic))
				c.Send(listVersion, newListEnd(topic))
				first, second := readProduced(c).BaseOffset, readProduced(c).BaseOffset
				if end := readListedEnd(c); second != first+1 || end != first+2 {
					t.Fatalf("two records get the offsets %d and %d, and then the log ends at %d", first, second, end)
				}
			}
		},
		"commit-then-fetch-offsets": func(t *testing.T, c *nodetest.RawClient, topic string) {
			offsets := kadm.Offsets{}
			offsets.AddOffset(topic, 0, 0, -1)
			if err := kadm.NewClient(nodetest.Client(t, n)).CommitAllOffsets(nodetest.Context(t), "g", offsets); err != nil {
				t.Fatal(err)
			}
			commit := func(offset wire.Offset) message.Request {
				return &message.OffsetCommitRequest{GroupID: "g", GenerationIDOrMemberEpoch: -1, Topics: []message.OffsetCommitRequestTopic{
					{Name: topic, Partitions: []message.OffsetCommitRequestPartition{{CommittedOffset: offset, CommittedLeaderEpoch: wire.NoLeaderEpoch}}},
				}}
			}
			for round := range wire.Offset(rounds) {
				c.Send(commitVersion, commit(1000), commit(round))
				c.Send(committedVersion, &message.OffsetFetchRequest{GroupID: "g", Topics: []message.OffsetFetchRequestTopic{{Name: topic, PartitionIndexes: []wire.Partition{0}}}})
				c.Read(commitVersion, &message.OffsetCommitResponse{})
				c.Read(commitVersion, &message.OffsetCommitResponse{})
				var a message.OffsetFetchResponse
				c.Read(committedVersion, &a)
				if got := a.Topics[0].Partitions[0].CommittedOffset; got != round {
					t.Fatalf("the committed offset is %d, want %d, that of the last commit", got, round)
				}
			}
		},
	} {
		t.Run(topic, func(t *testing.T) {
			t.Parallel()
			nodetest.CreateTopic(t, n, topic, 1, nil)
			c := nodetest.DialRaw(t, n)
			c.Produce(topic, 1, 1)
			test(t, c, topic)
		})
	}
}

// Kafka evaluates such a commit after the rebalance, and refuses its generation.
func TestACommitDoesNotWaitForTheRebalanceThatItsMemberHasJoined(t *testing.T) {
	t.Parallel()
	const joinVersion, syncVersion = 3, 1 // from version 4, a new member would have to join twice
	n := kraftgotest.Start(t, map[string]string{"group.initial.rebalance.delay.ms": "0"})
	nodetest.CreateTopic(t, n, "t", 1, nil)
	admin := kadm.NewClient(nodetest.Client(t, n))
	committed := func() int64 {
		offsets, err := admin.FetchOffsets(nodetest.Context(t), "g")
		if err != nil {
			t.Fatal(err)
		}
		o, _ := offsets.Lookup("t", 0)
		return o.At
	}
	committed() // waits for the coordinator
	join := func(member string) *message.JoinGroupRequest {
		return &message.JoinGroupRequest{
			GroupID: "g", MemberID: member, SessionTimeoutMs: 300_000, RebalanceTimeoutMs: 300_000,
			ProtocolType: "test", Protocols: []message.JoinGroupRequestProtocol{{Name: "p"}},
		}
	}
	first, second := nodetest.DialRaw(t, n), nodetest.DialRaw(t, n)
	var leader, follower message.JoinGroupResponse
	first.RoundTrip(joinVersion, join(""), &leader)
	second.Send(joinVersion, join(""))
	wait.Until(t, "the group has both members", func() bool {
		groups, err := admin.DescribeGroups(nodetest.Context(t), "g")
		return err == nil && len(groups["g"].Members) == 2
	})
	first.RoundTrip(joinVersion, join(leader.MemberID), &leader)
	second.Read(joinVersion, &follower)
	first.RoundTrip(syncVersion, &message.SyncGroupRequest{GroupID: "g", GenerationID: leader.GenerationID, MemberID: leader.MemberID}, &message.SyncGroupResponse{})

	first.Send(joinVersion, join(leader.MemberID)) // the leader's join begins a rebalance, which waits for the follower
	first.Send(commitVersion, &message.OffsetCommitRequest{
		GroupID: "g", GenerationIDOrMemberEpoch: leader.GenerationID, MemberID: leader.MemberID, Topics: []message.OffsetCommitRequestTopic{
			{Name: "t", Partitions: []message.OffsetCommitRequestPartition{{CommittedOffset: 7, CommittedLeaderEpoch: wire.NoLeaderEpoch}}},
		},
	})
	wait.Until(t, "the offset is committed", func() bool { return committed() == 7 })
	second.RoundTrip(joinVersion, join(follower.MemberID), &follower)
	first.Read(joinVersion, &leader)
	var a message.OffsetCommitResponse
	first.Read(commitVersion, &a)
	if code := a.Topics[0].Partitions[0].ErrorCode; code != wire.ErrNone || leader.ErrorCode != wire.ErrNone {
		t.Errorf("the join ends with %v, and the commit with %v; want no errors", leader.ErrorCode, code)
	}
}
