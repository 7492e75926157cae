package failures

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// A consumer gets every record that was produced exactly once, and in order. After a restart of the
// broker, another consumer gets the same records in the same way. This holds for every codec and
// every value of acks.
func TestProducedRecordsAreConsumedAcrossARestart(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	total := 0
	for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		for _, acks := range []kgo.Acks{kgo.AllISRAcks(), kgo.LeaderAck(), kgo.NoAck()} {
			opts := []kgo.Opt{kgo.ProducerBatchCompression(codec), kgo.RequiredAcks(acks)}
			if acks != kgo.AllISRAcks() {
				opts = append(opts, kgo.DisableIdempotentWrite())
			}
			topic := fmt.Sprintf("t%d", i)
			if total == 0 || total%(3*2000) == 0 { // there is one topic for each codec
				nodetest.CreateTopic(t, n, topic, 3, nil)
			}
			nodetest.ProduceNumbered(t, nodetest.Client(t, n, opts...), topic, total, 2000)
			total += 2000
		}
	}
	consume := func() {
		for i := range 5 { // one topic for each codec, with 2000 records for each value of acks
			nodetest.ConsumeFromStart(t, nodetest.Client(t, n, kgo.ConsumeTopics(fmt.Sprintf("t%d", i))), 3*2000)
		}
	}
	consume()
	n.Restart()
	consume()
}

// A group consumes every record once, also when one of its members leaves, and when the broker
// restarts.
func TestAGroupConsumesEachRecordOnce(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	nodetest.CreateTopic(t, n, "t", 6, nil)
	producer := nodetest.Client(t, n)
	nodetest.ProduceNumbered(t, producer, "t", 0, 3000)
	got := map[string]bool{}
	member := func() *kgo.Client {
		return nodetest.Client(t, n, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	}
	// consume polls the members in turn, until the group has got want records. The records of
	// earlier calls count too.
	consume := func(want int, members ...*kgo.Client) {
		t.Helper()
		ctx := nodetest.Context(t)
		for len(got) < want {
			for _, m := range members {
				pollCtx, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
				fetches := m.PollFetches(pollCtx)
				cancel()
				if ctx.Err() != nil {
					t.Fatalf("the group has consumed %d records within a minute, want %d", len(got), want)
				}
				fetches.EachRecord(func(r *kgo.Record) {
					if got[string(r.Value)] {
						t.Fatalf("got value %s twice, want it once", r.Value)
					}
					got[string(r.Value)] = true
				})
				if err := m.CommitUncommittedOffsets(ctx); err != nil {
					t.Fatal(err)
				}
				m.AllowRebalance()
			}
		}
	}
	a, b := member(), member()
	consume(3000, a, b)
	nodetest.ProduceNumbered(t, producer, "t", 3000, 1000)
	consume(4000, a, b)
	b.CloseAllowingRebalance()
	nodetest.ProduceNumbered(t, producer, "t", 4000, 1000)
	consume(5000, a)
	a.CloseAllowingRebalance()
	n.Restart()
	nodetest.ProduceNumbered(t, producer, "t", 5000, 1000)
	consume(6000, member())
	lags, err := kadm.NewClient(nodetest.Client(t, n)).Lag(nodetest.Context(t), "g")
	lag := lags["g"]
	if err != nil || lag.Error() != nil || lag.Lag.Total() != 0 {
		t.Fatalf("the lag is %v (%v, %v), want 0", lag.Lag.Total(), err, lag.Error())
	}
}
