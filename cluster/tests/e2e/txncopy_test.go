package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/transactions"
)

// copyPartitions is the number of partitions of the topics that are copied.
const copyPartitions = 6

// Records are copied from one topic to others in transactions, by Kafka's
// TransactionalMessageCopier and by a program with franz-go, two processes each. Meanwhile brokers
// and copiers are killed, suspended and cut off. Consumers of committed records then get all
// records once, and in their order. A minute after the copiers have ended, no transaction is open.
func TestTransactionsCopyRecords(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	c := startTxnCluster(t)
	client := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("in"))
	defer client.Close()
	admin := kadm.NewClient(client)
	if r, err := admin.CreateTopics(t.Context(), copyPartitions, 3, nil, "in", "go", "java"); err != nil || r.Error() != nil {
		t.Fatal(err, r.Error())
	}
	var copiers []*supervised
	outputs := []string{"go"}
	hasTools := findMissing(clientsHome(t), "tools", "java") == ""
	if hasTools {
		outputs = append(outputs, "java")
	} else {
		t.Log("Kafka's copier is not installed; 'just scenario clients' installs it")
	}
	for i := range 2 {
		id := fmt.Sprint("go", i+1)
		// The last three arguments are the consumer group, and the topics to read and to write.
		copiers = append(copiers, supervise(t, id, goCopier(t, id, c.servers, "go", "in", "go")))
		if hasTools {
			id := fmt.Sprint("java", i+1)
			copiers = append(copiers, supervise(t, id, kafkaToolCommand(t, "org.apache.kafka.tools.TransactionalMessageCopier", "--broker-list", c.servers, "--input-topic", "in", "--input-partition", "-1", "--output-topic", "java",
				"--consumer-group", "java", "--transactional-id", id, "--transaction-size", "100", "--transaction-timeout", fmt.Sprint(copierTimeout.Milliseconds()), "--group-mode", "--use-group-metadata", "--enable-random-aborts")))
		}
	}
	input := startInput(t, client)
	pauseFor(t, 5*time.Second) // for the first transactions
	c.disturb(func(n int) { disturbProgram(copiers, n) })
	input.stop()

	for _, output := range outputs {
		if committed, err := admin.FetchOffsets(t.Context(), output); err == nil {
			copied := int64(0)
			committed.Each(func(o kadm.OffsetResponse) { copied += o.At })
			t.Logf("%s: %d of %d records were copied when the faults ended", output, copied, input.written.Load())
		}
		c.waitUntilCaughtUp(admin, output)
	}
	want := c.readCommitted("in")
	for _, output := range outputs {
		compareCopies(t, output, c.readCommitted(output), want)
	}
	for _, p := range copiers {
		p.stop()
	}
	c.checkNothingOpen(admin)
}

// inputWriter writes numbered records to all partitions of a topic.
type inputWriter struct {
	written atomic.Int64 // acknowledged records
	cancel  func()
	stopped chan struct{}
}

// startInput writes 50 records a second to each partition, until stop is called.
func startInput(t *testing.T, client *kgo.Client) *inputWriter {
	ctx, cancel := context.WithCancel(t.Context())
	w := &inputWriter{cancel: cancel, stopped: make(chan struct{})}
	go func() {
		defer close(w.stopped)
		for n := 0; ctx.Err() == nil; n++ {
			for p := range int32(copyPartitions) {
				// The record must not fail when the writer is stopped, so it does not get ctx.
				client.Produce(context.WithoutCancel(ctx), &kgo.Record{Partition: p, Value: strconv.AppendInt(nil, int64(n), 10)}, func(_ *kgo.Record, err error) {
					if err != nil {
						t.Errorf("write the input: %v", err)
					}
					w.written.Add(1)
				})
			}
			select {
			case <-time.After(20 * time.Millisecond):
			case <-ctx.Done():
			}
		}
		if err := client.Flush(context.WithoutCancel(ctx)); err != nil {
			t.Errorf("write the input: %v", err)
		}
	}()
	return w
}

// stop returns when all records are acknowledged.
func (w *inputWriter) stop() {
	w.cancel()
	<-w.stopped
}

// waitUntilCaughtUp waits until a group has committed the end offsets of all partitions of the
// topic "in". After long faults the group may have much to read. So waitUntilCaughtUp fails the
// test only after two minutes without progress.
func (c *txnCluster) waitUntilCaughtUp(admin *kadm.Client, group string) {
	c.t.Helper()
	most := int64(-1)
	for isBehind := true; isBehind; {
		eventually(c.t, "the group "+group+" reads on in the input", func() error {
			ends, err := admin.ListEndOffsets(c.t.Context(), "in")
			if err := errors.Join(err, ends.Error()); err != nil {
				return err
			}
			committed, err := admin.FetchOffsets(c.t.Context(), group)
			if err != nil {
				return err
			}
			read, left := int64(0), int64(0)
			ends.Each(func(end kadm.ListedOffset) {
				o, _ := committed.Lookup("in", end.Partition)
				read, left = read+o.At, left+end.Offset-o.At
			})
			if isBehind = left > 0; isBehind && read <= most {
				return fmt.Errorf("the group has read %d records, and still has to read %d", read, left)
			}
			most = read
			return nil
		})
	}
}

// readCommitted returns the committed records of a topic, by partition.
func (c *txnCluster) readCommitted(topic string) map[string][]string {
	c.t.Helper()
	out := map[string][]string{}
	for line := range strings.Lines(c.mustCommand("consume", topic, "--until", "end", "--isolation", "read_committed", "--format", `%p %v\n`)) {
		partition, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		out[partition] = append(out[partition], value)
	}
	return out
}

// compareCopies checks that a copy has the same records as the original, in the same order.
func compareCopies(t *testing.T, name string, got, want map[string][]string) {
	t.Helper()
	if len(want) != copyPartitions {
		t.Errorf("the input has records in %d partitions, want %d", len(want), copyPartitions)
	}
	for partition, records := range want {
		copied := got[partition]
		if slices.Equal(copied, records) {
			continue
		}
		i := 0
		for i < min(len(copied), len(records)) && copied[i] == records[i] {
			i++
		}
		around := func(list []string) []string { return list[min(max(0, i-2), len(list)):min(i+5, len(list))] }
		t.Errorf("partition %s of %s has %d records, want %d; they differ from record %d on: got %v, want %v", partition, name, len(copied), len(records), i, around(copied), around(records))
	}
}

// checkNothingOpen waits until no transaction is open, neither in a coordinator nor in a partition.
// It fails the test if this takes more than a minute.
func (c *txnCluster) checkNothingOpen(admin *kadm.Client) {
	c.t.Helper()
	client := c.client()
	defer client.Close()
	cluster, start := operate.NewClient(client), time.Now()
	for {
		err := func() error {
			open, err := transactions.List(c.t.Context(), cluster, transactions.TransactionFilter{OpenLongerThan: 1})
			if err != nil || len(open) > 0 {
				return fmt.Errorf("open transactions %+v (%v)", open, err)
			}
			all, err := admin.ListEndOffsets(c.t.Context())
			if err != nil {
				return err
			}
			committed, err := admin.ListCommittedOffsets(c.t.Context())
			if err != nil {
				return err
			}
			all.Each(func(end kadm.ListedOffset) {
				if o, _ := committed.Lookup(end.Topic, end.Partition); o.Offset != end.Offset {
					err = errors.Join(err, fmt.Errorf("the end offset of %s-%d is %d, and its last stable offset is %d, want the same", end.Topic, end.Partition, end.Offset, o.Offset))
				}
			})
			return err
		}()
		if err == nil {
			c.t.Logf("no transaction was open %s after the end", time.Since(start).Round(time.Millisecond))
			return
		}
		if time.Since(start) > time.Minute {
			hanging, herr := transactions.FindHanging(c.t.Context(), cluster, nil, operate.NoBroker)
			c.t.Errorf("a minute after the end: %v; hanging: %+v (%v)", err, hanging, herr)
			return
		}
		pauseFor(c.t, 500*time.Millisecond)
	}
}
