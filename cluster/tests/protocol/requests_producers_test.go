package protocol

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// countProducers returns how many active producers a broker reports for its replica of partition 0.
func countProducers(t *testing.T, c *kgo.Client, broker int32, topic string) (count int, err error) {
	t.Helper()
	q := kmsg.NewPtrDescribeProducersRequest()
	q.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	a, err := c.Broker(int(broker)).Request(nodetest.Context(t), q)
	if err != nil {
		t.Fatal(err)
	}
	p := a.(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0]
	return len(p.ActiveProducers), kerr.ErrorForCode(p.ErrorCode)
}

// As in Kafka, followers respond to DescribeProducers, too. With the option --broker-id of
// kafka-transactions.sh, operators request the producers that a certain replica knows, to find a
// hanging producer or to compare replicas.
func TestFollowersDescribeProducers(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	nodetest.CreateReplicated(t, nodes[0], "t", 1, nil)
	c := nodetest.Client(t, nodes[0])
	nodetest.ProduceNumbered(t, c, "t", 0, 1)
	for _, n := range nodes {
		var count int
		var err error
		wait.Until(t, "the replica knows the producer", func() bool {
			count, err = countProducers(t, c, n.Broker(), "t")
			return count == 1 || err != nil
		})
		if err != nil {
			t.Errorf("describe producers on broker %d: %v, want no error", n.Broker(), err)
		}
	}
}

// A producer's first batch may wait at a leader that was replaced, while later ones reach the new leader.
func TestALaterBatchDoesNotShutOutTheFirst(t *testing.T) {
	t.Parallel()
	c := nodetest.Client(t, kraftgotest.Start(t, nil), kgo.MaxVersions(kversion.V3_7_0()))
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	nodetest.ProduceNumbered(t, c, "t", 0, 1)
	const again = wire.ErrNotEnoughReplicas
	for i, step := range []struct {
		producer wire.ProducerID
		sequence wire.Sequence
		want     wire.ErrorCode
	}{
		{77, 1, again}, {77, 2, again}, {77, 0, wire.ErrNone}, {77, 1, wire.ErrNone}, {77, 2, wire.ErrNone},
		{78, 40, again}, {78, 41, again}, {78, 40, wire.ErrNone}, {78, 41, wire.ErrNone}, // the partition has forgotten this one
	} {
		var b batch.Builder
		b.Reset(batch.Template{Idempotent: true, ProducerID: step.producer, BaseSequence: step.sequence, LeaderEpoch: wire.NoLeaderEpoch})
		err := b.Append(wire.Timestamp(time.Now().UnixMilli()), nil, nil, nil)
		records, finishErr := b.Finish()
		request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}}
		response, requestErr := request.RequestWith(t.Context(), c.Broker(1))
		if err = errors.Join(err, finishErr, requestErr); err != nil {
			t.Fatal(err)
		}
		if got := wire.ErrorCode(response.Topics[0].Partitions[0].ErrorCode); got != step.want {
			t.Errorf("step %d: got %v, want %v", i, got, step.want)
		}
	}
}
