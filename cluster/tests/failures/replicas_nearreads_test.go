package failures

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// fetchedBytes counts the bytes of records that a client got from each broker. It is a hook of
// franz-go.
type fetchedBytes struct {
	mu    sync.Mutex
	bytes map[int32]int
}

func (f *fetchedBytes) OnFetchBatchRead(b kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.bytes == nil {
		f.bytes = map[int32]int{}
	}
	f.bytes[b.NodeID] += m.UncompressedBytes
}

// takeBytes returns the bytes since its last call, by broker id.
func (f *fetchedBytes) takeBytes() map[int32]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := f.bytes
	f.bytes = nil
	return out
}

// A consumer with a rack reads from the follower in that rack, or from the leader while that
// follower is down. It gets records as soon as they are committed, once and in order. A consumer
// without a rack, or in a rack without a broker, reads from the leader.
func TestConsumersReadNearby(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	settings := func(rack string) map[string]string {
		return map[string]string{
			"broker.rack": rack, "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector", "min.insync.replicas": "2",
			// A fetch of a follower waits at the leader for up to 20 s. The test must notice a
			// broker that sends new records to consumers only when such a fetch ends, and not as
			// soon as the records are committed. With a short wait, the test would not notice this.
			"replica.fetch.wait.max.ms": "20000",
		}
	}
	a := kraftgotest.Start(t, settings("r1"))
	nodes := []*kraftgotest.Node{a, a.Join(settings("r2")), a.Join(settings("r3"))}
	nodetest.CreateReplicated(t, a, "t", 1, nil)
	writer := nodetest.Client(t, a)
	leaderID := nodetest.Partitions(t, writer, "t")[0].Leader
	near := nodes[leaderID%3] // the follower with the broker id after the leader's
	racks := []string{fmt.Sprint("r", leaderID%3+1), "", "r9"}
	fetched := make([]*fetchedBytes, len(racks))
	readers := make([]*kgo.Client, len(racks))
	for i, rack := range racks {
		fetched[i] = &fetchedBytes{}
		// If a follower is down, franz-go returns to the leader only after the interval that is set
		// here. Java's client does so at once.
		readers[i] = nodetest.Client(t, nodes[leaderID-1], kgo.ConsumeTopics("t"), kgo.Rack(rack), kgo.WithHooks(fetched[i]), kgo.RecheckPreferredReplicaInterval(time.Second), kgo.MetadataMinAge(100*time.Millisecond))
	}
	next := 0
	// produceAndRead produces 100 records. It checks that readers[i] gets them all, in order, and
	// only from the broker from[i].
	produceAndRead := func(what string, from ...int32) {
		t.Helper()
		nodetest.ProduceNumbered(t, writer, "t", next, 100)
		next += 100
		for i, c := range readers {
			got := 0
			for got < 100 {
				fetches := c.PollFetches(nodetest.Context(t))
				if err := fetches.Err(); err != nil {
					t.Fatalf("%s: reader %d got %d of 100 records, then error %v; bytes by broker: %v", what, i, got, err, fetched[i].takeBytes())
				}
				fetches.EachRecord(func(r *kgo.Record) {
					if want := fmt.Sprint("v", next-100+got); string(r.Value) != want {
						t.Fatalf("%s: reader %d got %s, want %s", what, i, r.Value, want)
					}
					got++
				})
			}
			if byBroker := fetched[i].takeBytes(); len(byBroker) != 1 || byBroker[from[i]] == 0 {
				t.Errorf("%s: reader %d, of rack %q, got bytes by broker %v, want all from broker %d", what, i, racks[i], byBroker, from[i])
			}
		}
	}
	wait.Until(t, "the metadata has the follower in sync", func() bool { return len(nodetest.Partitions(t, writer, "t")[0].ISR) == 3 })
	produceAndRead("all are up", near.Broker(), leaderID, leaderID)
	produceAndRead("all are still up", near.Broker(), leaderID, leaderID)
	near.Stop()
	produceAndRead("the follower is down", leaderID, leaderID, leaderID)
	near.Restart()
	wait.Until(t, "the follower is in sync again", func() bool { return slices.Contains(nodetest.Partitions(t, writer, "t")[0].ISR, near.Broker()) })
}

// As in Kafka, every replica returns its offsets to debugging tools, which use the replica id -2. A
// consumer, which uses -1, gets offsets from the leader only.
func TestFollowersReturnOffsetsToDebuggingTools(t *testing.T) {
	t.Parallel()
	a := kraftgotest.Start(t, nil)
	nodes := []*kraftgotest.Node{a, a.Join(nil), a.Join(nil)}
	nodetest.CreateReplicated(t, a, "t", 1, nil)
	c := nodetest.Client(t, a)
	if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	leader := nodetest.Partitions(t, c, "t")[0].Leader
	endOffset := func(n *kraftgotest.Node, replica int32) (int64, error) {
		m := kmsg.NewPtrListOffsetsRequest()
		m.ReplicaID = replica
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp = -1
		m.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
		r, err := c.Broker(int(n.Broker())).RetriableRequest(t.Context(), m)
		if err != nil {
			t.Fatal(err)
		}
		answer := r.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		return answer.Offset, kerr.ErrorForCode(answer.ErrorCode)
	}
	for _, n := range nodes {
		nodetest.AwaitNoProblem(t, "a debugging tool gets end offset 2 from every broker", func() string {
			if end, err := endOffset(n, -2); end != 2 || err != nil {
				return fmt.Sprintf("broker %d returns end offset %d and error %v", n.Broker(), end, err)
			}
			return ""
		})
		if _, err := endOffset(n, -1); (err == nil) != (int32(n.Broker()) == leader) {
			t.Errorf("broker %d returns error %[3]v to a consumer; want an error only if it is not the leader, %[2]d", n.Broker(), leader, err)
		}
	}
}
