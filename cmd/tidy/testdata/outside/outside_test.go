package outside

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
)

func TestRoundTrip(t *testing.T) {
	node := kraftgotest.Start(t, map[string]string{"auto.create.topics.enable": "true"})
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Client()), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("tea")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	fetches := client.PollFetches(t.Context())
	if records := fetches.Records(); len(records) != 1 || string(records[0].Value) != "tea" {
		t.Fatalf("read %v (%v), want the record that was written", records, fetches.Err())
	}
}
