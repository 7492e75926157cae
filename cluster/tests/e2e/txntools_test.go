package e2e

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/transactions"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// command runs the kraftgo command against the cluster. It returns what the command has printed on
// standard output and on standard error, and an error if the command has failed.
func (c *txnCluster) command(args ...string) (stdout, stderr string, err error) {
	c.t.Helper()
	out, errOutput, err := runCommand(c.t, time.Minute, "", binary(c.t), append(args, "-b", c.servers)...)
	return string(out), string(errOutput), err
}

// mustCommand is like command, but fails the test if the command fails.
func (c *txnCluster) mustCommand(args ...string) string {
	c.t.Helper()
	stdout, stderr, err := c.command(args...)
	if err != nil {
		c.t.Fatalf("kraftgo %s: %v: %s", strings.Join(args, " "), err, stderr)
	}
	return stdout
}

// beginTransaction begins a transaction, and produces one record in it. It returns the client that
// can end the transaction.
func (c *txnCluster) beginTransaction(id, topic string, partition int32) *kgo.Client {
	c.t.Helper()
	client := c.client(kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.TransactionTimeout(5*time.Minute))
	c.t.Cleanup(client.Close)
	if err := client.BeginTransaction(); err != nil {
		c.t.Fatal(err)
	}
	if err := client.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Partition: partition, Value: []byte(id)}).FirstErr(); err != nil {
		c.t.Fatalf("%s: %v", id, err)
	}
	return client
}

// beginHangingTransaction sends a record of a transaction that no coordinator knows. A slow
// producer does the same if its record arrives after the coordinator has ended the transaction. The
// broker accepts such a record only if transaction.partition.verification.enable is false.
func (c *txnCluster) beginHangingTransaction(admin *kadm.Client, topic string, partition int32, producerID int64) {
	c.t.Helper()
	var b batch.Builder
	b.Reset(batch.Template{Transactional: true, Idempotent: true, ProducerID: wire.ProducerID(producerID), LeaderEpoch: wire.NoLeaderEpoch})
	if err := b.Append(wire.Timestamp(time.Now().UnixMilli()), nil, []byte("hanging"), nil); err != nil {
		c.t.Fatal(err)
	}
	records, err := b.Finish()
	if err != nil {
		c.t.Fatal(err)
	}
	leader := waitUntilInSync(c.t, admin, topic)[partition].Leader
	// This client sends an old version of Produce. From version 12 on, the broker itself asks the
	// coordinator to add the partition to the transaction. It would then refuse the record, since
	// the coordinator does not know the transaction.
	client := c.client(kgo.MaxVersions(kversion.V3_7_0()))
	defer client.Close()
	request := kmsg.NewPtrProduceRequest()
	request.TransactionID, request.Acks, request.TimeoutMillis = kmsg.StringPtr("unknown"), -1, 5000
	p := kmsg.NewProduceRequestTopicPartition()
	p.Partition, p.Records = partition, records
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{p}}}
	response, err := client.Broker(int(leader)).Request(c.t.Context(), request)
	if err != nil {
		c.t.Fatal(err)
	}
	if err := kerr.ErrorForCode(response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode); err != nil {
		c.t.Fatalf("produce without a transaction: %v", err)
	}
}

// committedEnd returns the offset up to which a consumer can read a partition with the isolation
// level read_committed.
func committedEnd(t *testing.T, admin *kadm.Client, topic string, partition int32) int64 {
	t.Helper()
	ends, err := admin.ListCommittedOffsets(t.Context(), topic)
	if err != nil {
		t.Fatal(err)
	}
	return ends[topic][partition].Offset
}

// parseJSON decodes the JSON that a command has printed.
func parseJSON[T any](t *testing.T, text string) (out T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &out); err != nil {
		t.Fatalf("%v in:\n%s", err, text)
	}
	return out
}

// 'kraftgo txn' lists, describes and aborts transactions in every state, and finds and aborts
// hanging ones. Kafka's own tool reports the same, if it is installed.
func TestTransactionCommands(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	c := startTxnCluster(t, "transaction.partition.verification.enable=false", "broker.session.timeout.ms=300000", "replica.lag.time.max.ms=2000")
	client := c.client()
	defer client.Close()
	admin, ctx := kadm.NewClient(client), t.Context()
	if _, err := admin.CreateTopic(ctx, 3, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	// Create one transactional id in each state, except for the states that end within a moment.
	c.beginTransaction("ongoing", "t", 0)
	for id, how := range map[string]kgo.TransactionEndTry{"committed": kgo.TryCommit, "aborted": kgo.TryAbort} {
		if err := c.beginTransaction(id, "t", 1).EndTransaction(ctx, how); err != nil {
			t.Fatal(err)
		}
	}
	empty := kmsg.NewPtrInitProducerIDRequest()
	empty.TransactionalID, empty.TransactionTimeoutMillis, empty.ProducerID, empty.ProducerEpoch = kmsg.StringPtr("empty"), 60_000, -1, -1
	if response, err := empty.RequestWith(ctx, client); err != nil || response.ErrorCode != 0 {
		t.Fatal(err, response)
	}
	want := map[string]transactions.TransactionState{
		"ongoing": transactions.TransactionOngoing, "committed": transactions.TransactionCompleteCommit, "aborted": transactions.TransactionCompleteAbort,
		"empty": transactions.TransactionEmpty,
	}
	eventually(t, "'txn list' shows all ids with their states", func() error {
		stdout, stderr, err := c.command("txn", "list", "--format", "json")
		if err != nil {
			return fmt.Errorf("%w: %s", err, stderr)
		}
		list := parseJSON[[]transactions.Transaction](t, stdout)
		for _, txn := range list {
			if want[txn.ID] != txn.State || (txn.OpenMillis != nil) != txn.State.IsOpen() {
				return fmt.Errorf("got %+v, want state %s", txn, want[txn.ID])
			}
		}
		if len(list) != len(want) {
			return fmt.Errorf("got %s", stdout)
		}
		return nil
	})
	for _, f := range []struct {
		flags []string
		want  string
	}{
		{[]string{"--state", "ongoing"}, "ongoing"},
		{[]string{"--state", "Empty", "--state", "completeabort"}, "aborted empty"},
		{[]string{"--match", ".*i.*"}, "committed ongoing"},
		{[]string{"--match", "empt"}, ""},
		{[]string{"--open-longer", "10ms"}, "ongoing"},
		{[]string{"--open-longer", "10h"}, ""},
		{[]string{"--open-longer", "10ms", "--state", "empty"}, ""},
	} {
		var ids []string
		for _, txn := range parseJSON[[]transactions.Transaction](t, c.mustCommand(append([]string{"txn", "list", "--format", "json"}, f.flags...)...)) {
			ids = append(ids, txn.ID)
		}
		if got := strings.Join(ids, " "); got != f.want {
			t.Errorf("txn list %s: got %q, want %q", strings.Join(f.flags, " "), got, f.want)
		}
	}
	c.compareWithKafkaTool(want)
	for _, f := range []struct{ id, want string }{{"committed", "none is open"}, {"nobody", "nobody does not exist"}} {
		if _, stderr, err := c.command("txn", "abort", f.id); err == nil || !strings.Contains(stderr, f.want) {
			t.Errorf("txn abort %s: got %v, %q; want an error with %q", f.id, err, stderr, f.want)
		}
	}

	// The open transaction is not reported as a hanging one. When it is aborted, its producer is
	// fenced.
	if stdout := c.mustCommand("txn", "hanging", "--format", "json"); strings.TrimSpace(stdout) != "[]" {
		t.Errorf("txn hanging: got %s, want nothing", stdout)
	}
	if _, stderr, err := c.command("txn", "abort", "--topic", "t", "--partition", "0", "--start-offset", "0"); err == nil || !strings.Contains(stderr, "'kraftgo txn abort ongoing'") {
		t.Errorf("txn abort with the start offset of a transaction that does not hang: got %v, %q; want an error that names its id", err, stderr)
	}
	if end := committedEnd(t, admin, "t", 0); end != 0 {
		t.Errorf("with an open transaction at offset 0, committed records end at %d, want 0", end)
	}
	c.mustCommand("txn", "abort", "ongoing")
	if end := committedEnd(t, admin, "t", 0); end != 2 { // after the record and the marker
		t.Errorf("after the transaction was aborted, committed records end at %d, want 2", end)
	}
	c.checkHanging(admin)
	c.checkPreparing(admin)
}

// checkPreparing commits a transaction while the leader of one of its partitions does not answer.
// Meanwhile 'kraftgo txn' can describe the transaction, but cannot abort it. When the leader
// answers, the transaction is complete.
func (c *txnCluster) checkPreparing(admin *kadm.Client) {
	t, ctx := c.t, c.t.Context()
	t.Helper()
	client := c.beginTransaction("preparing", "t", 0)
	describe := func() (transactions.TransactionDescription, error) {
		stdout, stderr, err := c.command("txn", "describe", "preparing", "--format", "json")
		if err != nil {
			return transactions.TransactionDescription{}, fmt.Errorf("%w: %s", err, stderr)
		}
		return parseJSON[[]transactions.TransactionDescription](t, stdout)[0], nil
	}
	d, err := describe()
	if err != nil {
		t.Fatal(err)
	}
	partitions := waitUntilInSync(t, admin, "t")
	quorum := parseJSON[operate.Quorum](t, c.mustCommand("cluster", "quorum", "--format", "json"))
	partition := int32(slices.IndexFunc(partitions.Sorted(), func(p kadm.PartitionDetail) bool { return p.Leader != d.Coordinator && p.Leader != quorum.Leader }))
	if partition < 0 {
		t.Fatalf("coordinator %d and controller %d lead all partitions of t, want one with another leader: %+v", d.Coordinator, quorum.Leader, partitions)
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: partition, Value: []byte("x")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	resume := c.faults["SIGSTOP"](int(partitions[partition].Leader) - 1)
	c.servers = c.addresses[d.Coordinator-1] // the suspended broker would take the command's connection, and not answer
	start := time.Now()
	if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	t.Logf("commit while a leader does not answer: %s", time.Since(start).Round(time.Millisecond))
	// A command may ask the suspended broker for the coordinator, and get no answer.
	eventually(t, "the transaction is described", func() error {
		d, err := describe()
		if err == nil && (d.State != transactions.TransactionPrepareCommit || !slices.Contains(d.Partitions["t"], partition) || d.OpenMillis == nil || d.TimeoutMillis != 300_000) {
			err = fmt.Errorf("got %+v; want state PrepareCommit, partition %d among its partitions, and a timeout of 5 minutes", d, partition)
		}
		return err
	})
	eventually(t, "a transaction that is being committed cannot be aborted", func() error {
		if _, stderr, err := c.command("txn", "abort", "preparing"); err == nil || !strings.Contains(stderr, "cannot be undone") {
			return fmt.Errorf("got %v, %q; want an error that this cannot be undone", err, stderr)
		}
		return nil
	})
	resume()
	eventually(t, "the transaction is complete after the leader has answered", func() error {
		d, err := describe()
		if err == nil && (d.State != transactions.TransactionCompleteCommit || d.OpenMillis != nil || len(d.Partitions) > 0) {
			err = fmt.Errorf("got %+v", d)
		}
		return err
	})
}

// checkHanging creates a hanging transaction, finds it and aborts it.
func (c *txnCluster) checkHanging(admin *kadm.Client) {
	t := c.t
	t.Helper()
	const producer = 4_000_000_000
	before := committedEnd(t, admin, "t", 2)
	c.beginHangingTransaction(admin, "t", 2, producer)
	for _, words := range [][]string{{}, {"t"}, {"t:2"}} {
		found := parseJSON[[]transactions.HangingTransaction](t, c.mustCommand(append([]string{"txn", "hanging", "--format", "json"}, words...)...))
		if len(found) != 1 || found[0].Topic != "t" || found[0].Partition != 2 || found[0].ProducerID != producer || found[0].StartOffset != before {
			t.Errorf("txn hanging %v: got %+v, want the transaction of producer %d at offset %d of t:2", words, found, int64(producer), before)
		}
	}
	if stdout := c.mustCommand("txn", "hanging", "t:1", "--format", "json"); strings.TrimSpace(stdout) != "[]" {
		t.Errorf("txn hanging t:1: got %s, want nothing", stdout)
	}
	if findMissing(clientsHome(t), "tools", "java") == "" {
		// The tool lists only transactions that are older than --max-transaction-timeout. This
		// option is a number of minutes.
		kafkaTools(t).run("", "TransactionsCommand", []string{"--bootstrap-server", c.servers, "find-hanging", "--topic", "t", "--max-transaction-timeout", "0"}, []string{`(?m)^t\s+2\s+4000000000\s`})
	}
	start := fmt.Sprint(before)
	if _, stderr, err := c.command("txn", "abort", "--topic", "t", "--partition", "2", "--start-offset", "77"); err == nil || !strings.Contains(stderr, "no open transaction begins at offset 77 of t:2") {
		t.Errorf("abort at a wrong offset: got %v, %q; want an error that no transaction begins there", err, stderr)
	}
	c.mustCommand("txn", "abort", "--topic", "t", "--partition", "2", "--start-offset", start)
	if end := committedEnd(t, admin, "t", 2); end != before+2 {
		t.Errorf("after the hanging transaction was aborted, committed records end at %d, want %d", end, before+2)
	}
	if stdout := c.mustCommand("txn", "hanging", "--format", "json"); strings.TrimSpace(stdout) != "[]" {
		t.Errorf("txn hanging after the abort: got %s, want nothing", stdout)
	}
}

// compareWithKafkaTool checks that Kafka's tool, if it is installed, reports the same states,
// producers and partitions.
func (c *txnCluster) compareWithKafkaTool(ids map[string]transactions.TransactionState) {
	t := c.t
	t.Helper()
	if findMissing(clientsHome(t), "tools", "java") != "" {
		t.Log("Kafka's tools are not installed; 'just scenario clients' installs them")
		return
	}
	k := kafkaTools(t)
	list := k.run("", "TransactionsCommand", []string{"--bootstrap-server", c.servers, "list"}, nil)
	for id, state := range ids {
		d := parseJSON[[]transactions.TransactionDescription](t, c.mustCommand("txn", "describe", id, "--format", "json"))[0]
		if row := fmt.Sprintf(`(?m)^%s\s+%d\s+%d\s+%s\s*$`, id, d.Coordinator, d.ProducerID, state); !regexp.MustCompile(row).MatchString(list) {
			t.Errorf("Kafka's tool lists\n%s\nwant a line that matches %s", list, row)
		}
		row := fmt.Sprintf(`(?m)^%d\s+%s\s+%d\s+%d\s+%s\s+%d\s`, d.Coordinator, id, d.ProducerID, d.ProducerEpoch, state, d.TimeoutMillis)
		if state.IsOpen() {
			row += fmt.Sprintf(`+%d\s+\d+\s+`, *d.StartTimestamp)
			for topic, partitions := range d.Partitions {
				row += fmt.Sprintf("%s-%d", topic, partitions[0])
			}
		}
		k.run("", "TransactionsCommand", []string{"--bootstrap-server", c.servers, "describe", "--transactional-id", id}, []string{row})
	}
}
