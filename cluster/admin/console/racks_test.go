package console_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheBrokersPageShowsTheBytesThatCrossRacks(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, false, map[string]string{"broker.rack": "a"})
	for _, rack := range []string{"a", "b"} {
		w.nodes = append(w.nodes, w.nodes[0].Join(map[string]string{"broker.rack": rack}))
	}
	w.awaitMetadata()
	w.createTopic("t", 1, 3)
	const size = 100_000
	w.check(w.client(kgo.ProducerBatchCompression(kgo.NoCompression())).ProduceSync(w.ctx, &kgo.Record{Topic: "t", Value: make([]byte, size)}).FirstErr())
	for _, rack := range []string{"a", "b", ""} { // one of them is known to be in another rack than the leader
		w.check(w.client(kgo.Rack(rack), kgo.ConsumeTopics("t")).PollFetches(w.ctx).Err())
	}
	survey, err := w.cluster.Survey(w.ctx)
	w.check(err)
	copies := map[string]int64{"a": 1, "b": 2}[survey.Broker(survey.Topics["t"].Partitions[0].Leader).Rack]
	w.eventually("each copy that leaves the rack counts", func() error {
		if got, _ := w.cluster.RackTraffic(w.ctx, survey.Brokers); got.Replication/size != copies || got.Consumers/size != 1 || got.Bucket != 0 {
			return fmt.Errorf("got %+v, want %d for followers and one for consumers", got, copies)
		}
		return nil
	})
	w.newUser(w.url).want("/brokers", "Replication across racks", "Consumers across racks")
}
