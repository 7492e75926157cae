package protocol

import (
	"bytes"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// throttleTime is the sum of the throttle times in the responses that a client got.
type throttleTime struct{ total atomic.Int64 }

func (h *throttleTime) OnBrokerThrottle(_ kgo.BrokerMetadata, d time.Duration, _ bool) {
	h.total.Add(int64(d))
}

// A client that exceeds its quota is throttled until the quota has allowed the excess bytes. If the
// quota is 20,000 bytes a second, and the excess is 10,000 bytes, this takes half a second. This
// holds for producers and for consumers. A client without a quota is not throttled.
func TestClientQuotasAreEnforced(t *testing.T) {
	node := kraftgotest.Start(t, nil)
	nodetest.CreateTopic(t, node, "t", 1, nil)
	name := "app"
	// The constant rate is the quota in bytes a second. The constant used is the size of the record
	// that each client writes, and then reads. A client may use the bytes of one second at once.
	const rate, used = 20_000, 30_000
	set, err := kadm.NewClient(nodetest.Client(t, node)).AlterClientQuotas(nodetest.Context(t), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &name}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: rate}, {Key: "consumer_byte_rate", Value: rate}},
	}})
	if err != nil || set[0].Err != nil {
		t.Fatalf("set quotas: %v, %+v", err, set)
	}
	for _, c := range []struct {
		id   string
		want time.Duration
	}{{"app", (used - rate) * time.Second / rate}, {"other", 0}} {
		var asProducer, asConsumer throttleTime
		record := &kgo.Record{Topic: "t", Value: bytes.Repeat([]byte{1}, used)}
		if err := nodetest.Client(t, node, kgo.ClientID(c.id), kgo.WithHooks(&asProducer), kgo.ProducerBatchCompression(kgo.NoCompression())).ProduceSync(nodetest.Context(t), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
		consumer := nodetest.Client(t, node, kgo.ClientID(c.id), kgo.WithHooks(&asConsumer), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().At(record.Offset)))
		if got := consumer.PollRecords(nodetest.Context(t), 1); len(got.Records()) != 1 {
			t.Fatalf("got %d records and errors %v, want 1 record", len(got.Records()), got.Errors())
		}
		for role, got := range map[string]time.Duration{"producer": time.Duration(asProducer.total.Load()), "consumer": time.Duration(asConsumer.total.Load())} {
			if got < c.want*9/10 || got > c.want*11/10 {
				t.Errorf("client %s, as a %s, is throttled for %s, want about %s", c.id, role, got, c.want)
			}
		}
	}
}

// A quota for creating partitions holds for the whole cluster: the controller counts the new
// partitions, whichever broker the client asks. The first topic is created although it exceeds the
// quota, because the client has used nothing of the quota before. Now the client has to wait, so
// the second topic is refused.
func TestPartitionsAreLimitedInTheWholeCluster(t *testing.T) {
	first := kraftgotest.Start(t, nil)
	nodes := []*kraftgotest.Node{first, first.Join(nil)}
	name := "app"
	set, err := kadm.NewClient(nodetest.Client(t, first)).AlterClientQuotas(nodetest.Context(t), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &name}}, Ops: []kadm.AlterClientQuotaOp{{Key: "controller_mutation_rate", Value: 0.001}},
	}})
	if err != nil || set[0].Err != nil {
		t.Fatalf("set a quota: %v, %+v", err, set)
	}
	for i, node := range nodes {
		var throttled throttleTime
		c := nodetest.ManualClient(t, []string{node.Client()}, kgo.ClientID(name), kgo.WithHooks(&throttled))
		m := kmsg.NewPtrCreateTopicsRequest()
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = fmt.Sprint("t", i), 3, 1
		m.Topics = append(m.Topics, topic)
		response, err := c.Broker(i+1).Request(nodetest.Context(t), m)
		if err != nil {
			t.Fatal(err)
		}
		got := kerr.ErrorForCode(response.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
		if want := []error{nil, kerr.ThrottlingQuotaExceeded}[i]; !errors.Is(got, want) {
			t.Errorf("create a topic through broker %d: got %v, want %v", i+1, got, want)
		}
		if isThrottled := throttled.total.Load() > 0; isThrottled != (i == 1) {
			t.Errorf("the client of broker %d is throttled: %v, want %v", i+1, isThrottled, i == 1)
		}
	}
}
