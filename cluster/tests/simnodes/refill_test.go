//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// historyWriter is a transactional producer of a [historyRun]. The model gets all records of a commit that succeeds.
type historyWriter struct {
	*historyRun
	client  *kgo.Client
	records []*kgo.Record
}

// begin opens a transaction with a record in the partitions one:0 and three:0.
func (w *historyWriter) begin() {
	ctx, cancel := contextFor(time.Minute)
	defer cancel()
	w.writes++
	value := fmt.Appendf(nil, "%06d", w.writes)
	w.records = []*kgo.Record{{Topic: "one", Value: value}, {Topic: "three", Value: value}}
	w.must(w.client.BeginTransaction())
	w.must(w.client.ProduceSync(ctx, w.records...).FirstErr())
}

func (w *historyWriter) finishWith(how kgo.TransactionEndTry) error {
	ctx, cancel := contextFor(time.Minute)
	defer cancel()
	err := w.client.EndTransaction(ctx, how)
	if err == nil && how == kgo.TryCommit {
		for _, r := range w.records {
			w.model[wire.TopicPartition{Topic: r.Topic}].records[r.Offset] = "=" + string(r.Value)
		}
	}
	return err
}

// refillUnderTransactions loses the only replica of a partition in which transactions are open.
func refillUnderTransactions(h *historyRun) {
	var clients []*kgo.Client
	defer func() {
		for _, client := range clients {
			client.Close()
		}
	}()
	// Before KIP-890, all transactions of a producer have the same epoch.
	beginBoth := func() (both []*historyWriter) {
		for _, versions := range []*kversion.Versions{kversion.V3_6_0(), kversion.Stable()} {
			w := &historyWriter{historyRun: h}
			w.client = h.newClient(kgo.TransactionalID(fmt.Sprint("refill", h.writes)), kgo.TransactionTimeout(10*time.Minute), kgo.MaxVersions(versions))
			clients = append(clients, w.client)
			w.begin()
			both = append(both, w)
		}
		return both
	}
	early, late, twice := beginBoth(), beginBoth(), beginBoth()
	h.awaitExactPoint()
	h.store.SetFault(simulated.Absent, 1)
	h.pause(2 * time.Second)
	late = append(late, beginBoth()...) // the bucket has nothing of these
	for _, w := range twice {
		h.must(w.finishWith(kgo.TryAbort))
		w.begin()
		// The record in one:0 is lost with the disk, and the aborted one must not take its place.
		w.records = w.records[1:]
	}

	x := h.nodes[h.newest().Topic("one").Partitions[0].Leader-1]
	x.kill()
	h.pause(15 * time.Second)
	for _, w := range append(early, twice...) {
		h.must(w.finishWith(kgo.TryCommit))
	}
	h.replace(x)
	h.troubleBucket()
	h.interrupt(x)
	h.awaitInSync()
	h.await("the partition has its tier", func(context.Context, *kgo.Client) string {
		if h.newest().Topic("one").Partitions[0].AwaitsTier {
			return "it waits"
		}
		return ""
	})
	for _, w := range late {
		h.note("a commit after the refill ends with %v", w.finishWith(kgo.TryCommit))
	}
}

func (h *historyRun) newWriter(id string) *historyWriter {
	return &historyWriter{historyRun: h, client: h.newClient(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))}
}

func TestATopicThatGoesBackInTimeFencesItsWriters(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.found()
		h.write(5)
		p := h.awaitExactPoint()
		w := h.newWriter("later")
		defer w.client.Close()
		w.begin()
		_, err := kadm.NewClient(w.client).DeleteTopic(context.Background(), "one")
		h.must(err)
		_, err = backups.RestoreTopic(context.Background(), operate.NewClient(w.client), "one", backupstatus.TopicOptions{Point: fmt.Sprint(p.Name.Number)})
		h.must(err)
		h.wait(time.Minute, "the topic is back", func() bool { return h.newest().Topic("one") != nil })
		if w.finishWith(kgo.TryCommit) == nil {
			t.Error("the commit succeeds without its record; want it to fail")
		}
	})
}

func TestOnlyALogWithAnOpenTransactionKeepsWaitingForCoordinators(t *testing.T) {
	for _, isOpen := range []bool{false, true} {
		runHistory(t, func(h *historyRun) {
			h.settings["transaction.state.log.replication.factor"] = "1"
			h.found()
			w := h.newWriter("waiting")
			defer w.client.Close()
			w.begin()
			if !isOpen {
				h.must(w.finishWith(kgo.TryCommit))
			}
			one := func() *metadata.PartitionInfo { return &h.newest().Topic("one").Partitions[0] }
			x := h.nodes[one().Leader-1]
			coordinator := h.nodes[x.number%len(h.nodes)]
			move := kadm.AlterPartitionAssignmentsReq{control.TransactionTopic: {0: {int32(coordinator.number)}}}
			_, err := kadm.NewClient(w.client).AlterPartitionAssignments(context.Background(), move)
			h.must(err)
			h.pause(5 * time.Second)
			h.awaitExactPoint()
			x.kill()
			h.store.SetFault("fails", 1)
			h.replace(x)
			h.pause(20 * time.Second) // the replacement gets its vote
			coordinator.stop()
			h.store.SetFault("", 0)
			if isOpen {
				h.awaitHealth("open transactions must be aborted first")
				coordinator.start(asMember)
			}
			h.wait(2*time.Minute, "the partition serves", func() bool { return !one().AwaitsTier })
		})
	}
}
