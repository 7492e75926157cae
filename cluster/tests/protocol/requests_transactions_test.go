package protocol

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/coordinator/transactions"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// A client writes records in transactions, and aborts each third transaction. A consumer of
// committed records gets the records of the other transactions, in their order. The coordinators
// count the committed and the aborted transactions.
func TestTransactions(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := nodetest.StartNodesWithHooks(t, make([]nodetest.Hooks, 3))
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	nodetest.CreateAtController(t, ctx, nodes[0], control.NewTopic{Name: "out", ID: wire.UUID{1}, Partitions: 3, Replicas: 3})
	nodetest.CreateAtController(t, ctx, nodes[0], control.NewTopic{Name: "in", ID: wire.UUID{2}, Partitions: 1, Replicas: 3})
	seeds := kgo.SeedBrokers(nodes[0].Address().Client, nodes[1].Address().Client)
	producer, err := kgo.NewClient(seeds, kgo.TransactionalID("copier"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	want := map[int32][]string{}
	for i := range 9 {
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		commit := i%3 != 2
		for p := range int32(3) {
			value := fmt.Sprintf("transaction %d", i)
			if err := producer.ProduceSync(ctx, &kgo.Record{Topic: "out", Partition: p, Value: []byte(value)}).FirstErr(); err != nil {
				t.Fatalf("transaction %d, partition %d: %v", i, p, err)
			}
			if commit {
				want[p] = append(want[p], value)
			}
		}
		if err := producer.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil {
			t.Fatalf("end transaction %d: %v", i, err)
		}
	}
	consumer, err := kgo.NewClient(seeds, kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	got, count := map[int32][]string{}, 0
	for count < 18 {
		fetches := consumer.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("got %v, want %v", got, want)
		}
		fetches.EachRecord(func(r *kgo.Record) { got[r.Partition] = append(got[r.Partition], string(r.Value)); count++ })
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("committed records are %v, want %v", got, want)
	}
	for {
		described, err := kadm.NewClient(producer).DescribeTransactions(ctx, "copier")
		if err != nil {
			t.Fatal(err)
		}
		if s := described["copier"].State; s == "CompleteAbort" {
			break
		} else if s != "PrepareAbort" {
			t.Fatalf("the state after an aborted transaction is %q, want CompleteAbort", s)
		}
	}
	var sum transactions.Stats
	for _, n := range nodes {
		s := n.Transactions().Stats()
		sum.Committed, sum.Aborted, sum.IDs, sum.Ongoing = sum.Committed+s.Committed, sum.Aborted+s.Aborted, sum.IDs+s.IDs, sum.Ongoing+s.Ongoing
	}
	if sum != (transactions.Stats{Committed: 6, Aborted: 3, IDs: 1}) {
		t.Errorf("the coordinators count %+v, want 6 committed and 3 aborted transactions of one id", sum)
	}
}
