package failures

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// produceAt produces a record to partition 0 of a topic on a given broker, and returns the
// response. The client sets the acks of the request to those in its options.
func produceAt(t *testing.T, c *kgo.Client, broker int32, topic string, topicID [16]byte) kmsg.ProduceResponseTopicPartition {
	t.Helper()
	var b batch.Builder
	b.Reset(batch.Template{})
	if err := b.Append(1, nil, []byte("v"), nil); err != nil {
		t.Fatal(err)
	}
	records, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	q := kmsg.NewPtrProduceRequest()
	q.TimeoutMillis = 10_000
	qt := kmsg.NewProduceRequestTopic()
	qt.Topic, qt.TopicID = topic, topicID
	qp := kmsg.NewProduceRequestTopicPartition()
	qp.Records = records
	qt.Partitions = append(qt.Partitions, qp)
	q.Topics = append(q.Topics, qt)
	answer, err := c.Broker(int(broker)).RetriableRequest(nodetest.Context(t), q)
	if err != nil {
		t.Fatal(err)
	}
	return answer.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
}

// fetchAt fetches from partition 0 of a topic on a given broker, as a consumer does, and returns
// the error code.
func fetchAt(t *testing.T, c *kgo.Client, broker int32, topicID [16]byte, offset int64) int16 {
	t.Helper()
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.MaxBytes, q.SessionEpoch = 13, 1<<20, -1
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
	q.Topics = []kmsg.FetchRequestTopic{{TopicID: topicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	answer, err := c.Broker(int(broker)).RetriableRequest(nodetest.Context(t), q)
	if err != nil {
		t.Fatal(err)
	}
	return answer.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode
}

// When the session of a partition leader has expired, the controller has possibly fenced it, and
// made another broker the leader. Records that only the old leader has would then be lost. So the
// old leader refuses records with acks=1, and returns the last leader that it knows (KIP-951). It
// still acknowledges records that all in-sync replicas have, and serves committed records, so that
// the cluster works without a controller.
func TestALeaderWithoutASessionOnlyServesWhatTheISRHas(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	settings := map[string]string{"broker.session.timeout.ms": "3000", "broker.heartbeat.interval.ms": "200"}
	nodes := []*kraftgotest.Node{kraftgotest.Start(t, settings)}
	nodes = append(nodes, nodes[0].Join(settings), nodes[0].Join(settings))
	leader := nodes[2]
	leaderAcks := nodetest.Client(t, leader, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	allAcks := nodetest.Client(t, leader, kgo.RequiredAcks(kgo.AllISRAcks()), kgo.DisableIdempotentWrite())
	q := kmsg.NewPtrCreateTopicsRequest()
	qt := kmsg.NewCreateTopicsRequestTopic()
	qt.Topic, qt.NumPartitions, qt.ReplicationFactor = "t", -1, -1
	qt.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Partition: 0, Replicas: []int32{leader.Broker()}}}
	q.Topics = append(q.Topics, qt)
	made, err := q.RequestWith(nodetest.Context(t), leaderAcks)
	if err != nil || made.Topics[0].ErrorCode != 0 {
		t.Fatalf("create a topic: got %+v, %v; want no error", made, err)
	}
	topicID := made.Topics[0].TopicID
	for _, c := range []*kgo.Client{leaderAcks, allAcks} {
		wait.Until(t, "the leader accepts records", func() bool { return produceAt(t, c, leader.Broker(), "t", topicID).ErrorCode == 0 })
	}
	if code := fetchAt(t, allAcks, leader.Broker(), topicID, 1<<40); code != kerr.OffsetOutOfRange.Code {
		t.Errorf("a fetch past the end returns code %d, want OFFSET_OUT_OF_RANGE", code)
	}
	// Without a majority there is no controller that could renew the leader's session.
	nodes[0].Stop()
	nodes[1].Stop()
	var p kmsg.ProduceResponseTopicPartition
	wait.Until(t, "the leader refuses records", func() bool { p = produceAt(t, leaderAcks, leader.Broker(), "t", topicID); return p.ErrorCode != 0 })
	// On a busy machine, the short session may have ended once before, which has raised the epoch.
	epoch := int32(hooks.PartsOf(leader.Node()).Metadata().Image().Topic("t").Partitions[0].LeaderEpoch)
	if p.ErrorCode != kerr.NotLeaderForPartition.Code || p.CurrentLeader.LeaderID != leader.Broker() || p.CurrentLeader.LeaderEpoch != epoch {
		t.Errorf("acks=1: got %+v, want NOT_LEADER_OR_FOLLOWER with this broker as the last known leader", p)
	}
	if p := produceAt(t, allAcks, leader.Broker(), "t", topicID); p.ErrorCode != 0 {
		t.Errorf("acks=all: got %+v, want no error", p)
	}
	// If there is a new leader, it possibly has more records than this old one, and a consumer has
	// read them. If the old leader then returned OFFSET_OUT_OF_RANGE, this consumer would start
	// over at offset 0.
	if code := fetchAt(t, allAcks, leader.Broker(), topicID, 1<<40); code != kerr.NotLeaderForPartition.Code {
		t.Errorf("a fetch past the end of a log that may be outdated returns code %d, want an error after which the client looks for the leader", code)
	}
	if code := fetchAt(t, allAcks, leader.Broker(), topicID, 0); code != 0 {
		t.Errorf("a fetch of committed records returns code %d, want 0", code)
	}
}
