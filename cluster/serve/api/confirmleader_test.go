package api

import (
	"context"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

func TestOnlyAConfirmedLeaderTellsAClientThatItIsAhead(t *testing.T) {
	self, both := []wire.BrokerID{testBrokerID}, []wire.BrokerID{testBrokerID, 2}
	for name, c := range map[string]struct {
		replicas    []wire.BrokerID
		leader      wire.BrokerID // at the controller; NoBroker: the controller does not answer
		elections   int
		isConfirmed bool
	}{
		"still the leader":  {both, testBrokerID, 0, true},
		"replaced":          {both, 2, 1, false},
		"elected again":     {both, testBrokerID, 2, false},
		"no controller":     {both, wire.NoBroker, 0, false},
		"no other replicas": {self, wire.NoBroker, 0, true},
	} {
		t.Run(name, func(t *testing.T) {
			b, id := newTestBroker(t), testTopicID("t")
			b.change(&metadata.TopicRecord{Name: "t", ID: id}, &metadata.PartitionRecord{Topic: id, Replicas: c.replicas, ISR: self, Leader: testBrokerID})
			settings := replica.TopicSettings{}
			settings.Request.MaxMessageBytes = 1 << 20
			assigned := replica.Assignment{Replica: disk.Replica{TopicID: id, Topic: "t"}, Leader: testBrokerID, Assignment: replication.Assignment{Replicas: c.replicas, InSync: self}}
			if err := b.Partitions.Assign([]replica.Assignment{assigned}, func(string) replica.TopicSettings { return settings }); err != nil {
				t.Fatal(err)
			}
			b.CatchUp = func(context.Context) error {
				if c.leader == wire.NoBroker {
					return context.DeadlineExceeded
				}
				for range c.elections {
					b.change(&metadata.PartitionChange{Topic: id, ISR: both, Leader: c.leader, BumpLeaderEpoch: true})
				}
				return nil
			}
			send := func(sequence wire.Sequence) wire.ErrorCode {
				var builder batch.Builder
				builder.Reset(batch.Template{Idempotent: true, ProducerID: 7, BaseSequence: sequence})
				if err := builder.Append(wire.NoTimestamp, nil, []byte("v"), nil); err != nil {
					t.Fatal(err)
				}
				records, err := builder.Finish()
				if err != nil {
					t.Fatal(err)
				}
				m := &message.ProduceRequest{Acks: -1, TimeoutMs: 20_000, Topics: []message.ProduceRequestTopic{{
					TopicID: id, Partitions: []message.ProduceRequestPartition{{Records: records}},
				}}}
				return b.call(m, produceVersion).(*message.ProduceResponse).Topics[0].Partitions[0].ErrorCode
			}
			if code := send(0); code != wire.ErrNone {
				t.Fatalf("the first batch: %v", code)
			}
			check := func(what string, got, ifConfirmed wire.ErrorCode) {
				want := wire.ErrNotLeaderOrFollower
				if c.isConfirmed {
					want = ifConfirmed
				}
				if got != want {
					t.Errorf("%s: got %v, want %v", what, got, want)
				}
			}
			check("a batch after a gap", send(5), wire.ErrOutOfOrderSequenceNumber)
			fetch := fetchOf(0, "t")
			fetch.Topics[0].Partitions[0].FetchOffset, fetch.Topics[0].Partitions[0].LastFetchedEpoch = 5, wire.NoLeaderEpoch
			check("an offset past the end", b.call(fetch, fetchVersion).(*message.FetchResponse).Topics[0].Partitions[0].ErrorCode, wire.ErrOffsetOutOfRange)
			epochs := &message.OffsetForLeaderEpochRequest{ReplicaID: wire.NoBroker, Topics: []message.OffsetForLeaderEpochRequestTopic{{
				Topic: "t", Partitions: []message.OffsetForLeaderEpochRequestPartition{{LeaderEpoch: 1}},
			}}}
			check("a later leader epoch", b.call(epochs, 4).(*message.OffsetForLeaderEpochResponse).Topics[0].Partitions[0].ErrorCode, wire.ErrNone)
		})
	}
}
