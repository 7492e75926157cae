package protocol

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// The metric kraftgo_fetched_bytes_total counts what consumers fetch, and not what followers fetch.
// One node of the cluster reports that it is the controller.
func TestMetricsOfConsumersAndController(t *testing.T) {
	t.Parallel()
	first := kraftgotest.Start(t, nil)
	nodes := []*kraftgotest.Node{first, first.Join(nil)}
	c := nodetest.ManualClient(t, []string{first.Client()}, kgo.AllowAutoTopicCreation())
	if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 1000)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	// countNodes returns how many nodes have a line in their metrics.
	countNodes := func(line string) (n int) {
		for _, node := range nodes {
			if metrics, _ := nodetest.GetAdmin(t, node, "/metrics"); strings.Contains(metrics, "\n"+line+"\n") {
				n++
			}
		}
		return n
	}
	if n := countNodes("kraftgo_fetched_bytes_total 0"); n != 2 {
		t.Errorf("before a consumer fetches, %d nodes report 0 fetched bytes, want 2", n)
	}
	consumer := nodetest.ManualClient(t, []string{first.Client()}, kgo.ConsumeTopics("t"))
	if f := consumer.PollFetches(t.Context()); f.Err() != nil || f.NumRecords() != 1 {
		t.Fatalf("the consumer got %d records and error %v, want 1 record", f.NumRecords(), f.Err())
	}
	if n := countNodes("kraftgo_fetched_bytes_total 0"); n != 1 {
		t.Errorf("after a consumer has fetched, %d nodes report 0 fetched bytes, want 1", n)
	}
	if n := countNodes(`kraftgo_topic_records_out_total{topic="t"} 1`); n != 1 {
		t.Errorf("after a consumer has fetched one record of t, %d nodes report that, want 1", n)
	}
	if n := countNodes("kafka_controller_kafkacontroller_activecontrollercount 1"); n != 1 {
		t.Errorf("%d nodes report that they are the controller, want 1", n)
	}
}

func TestMetricsOfAThrottledProducer(t *testing.T) {
	t.Parallel()
	node := kraftgotest.Start(t, nil)
	nodetest.CreateTopic(t, node, "t", 1, nil)
	c := nodetest.Client(t, node, kgo.ClientID("shop"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err := access.SetQuotas(t.Context(), operate.NewClient(c), access.QuotaEntity{"client-id": nil}, map[string]float64{"producer_byte_rate": 1000}); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the metrics have the producer's rate and wait", func() bool {
		if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 1100)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		const labels = `{client_id="shop",user=""}`
		series := scrapeSeries(t, node)
		return series["kafka_server_produce_byte_rate"+labels] > 0 && series["kafka_server_produce_throttle_time"+labels] > 0
	})
}
