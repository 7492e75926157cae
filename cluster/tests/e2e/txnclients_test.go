package e2e

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// Clients commit and abort transactions, and a second producer with the same id fences the first.
// Consumers with the isolation level read_committed get all committed records, and no others.
//
// The test uses two versions of the Java client, because the protocol of transactions has changed
// between them. In version 2.8, the client itself adds partitions to a transaction. In version 4.4,
// the broker adds them.
func TestTransactionsOfClients(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	c := startTxnCluster(t)
	client := c.client()
	defer client.Close()
	newTopic := func(t *testing.T, name string) {
		t.Helper()
		if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 3, nil, name); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"java28", "java44"} {
		t.Run(name, func(t *testing.T) {
			path := compileJava(t, name, "Matrix.java", "consume-2.4/Consume.java", map[string]string{"java28": "admin-0.11", "java44": "admin-3.1"}[name]+"/Topics.java", "Transactions.java")
			newTopic(t, name)
			runChecks(t, 3*time.Minute, "java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", path, "Transactions", c.servers, name)
		})
	}
	t.Run("librdkafka", func(t *testing.T) {
		python := filepath.Join(requireClient(t, "librdkafka"), "venv", "bin", "python")
		newTopic(t, "librdkafka")
		runChecks(t, 3*time.Minute, python, clientSource(t, "librdkafka", "transactions.py"), c.servers, "librdkafka")
	})
	t.Run("kgo", func(t *testing.T) {
		newTopic(t, "kgo")
		c.checkKgo(t)
	})
}

// checkKgo makes the same checks with franz-go as the programs of the other clients make.
func (c *txnCluster) checkKgo(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	begin := func(p *kgo.Client, values ...string) {
		t.Helper()
		if err := p.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		for _, v := range values {
			if err := p.ProduceSync(ctx, kgo.StringRecord(v)).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	end := func(p *kgo.Client, how kgo.TransactionEndTry) {
		t.Helper()
		if err := p.EndTransaction(ctx, how); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(isolation, want string) {
		t.Helper()
		// A commit returns a moment before consumers get the records.
		for until := time.Now().Add(5 * time.Second); ; {
			got := strings.Join(strings.Fields(c.mustCommand("consume", "kgo", "--until", "end", "--isolation", isolation)), " ")
			if got == want {
				return
			}
			if time.Now().After(until) {
				t.Fatalf("%s gets %q, want %q", isolation, got, want)
			}
		}
	}
	options := []kgo.Opt{kgo.TransactionalID("kgo"), kgo.DefaultProduceTopic("kgo")}
	first := c.client(options...)
	defer first.Close()
	begin(first, "one", "two")
	expect("read_committed", "")
	end(first, kgo.TryCommit)
	begin(first, "aborted")
	end(first, kgo.TryAbort)
	begin(first, "three")
	end(first, kgo.TryCommit)
	expect("read_committed", "one two three")
	begin(first, "zombie")
	second := c.client(options...)
	defer second.Close()
	begin(second, "four")
	err := first.ProduceSync(ctx, kgo.StringRecord("late")).FirstErr()
	if !errors.Is(err, kerr.ProducerFenced) && !errors.Is(err, kerr.InvalidProducerEpoch) {
		t.Errorf("the old producer got %v, want that it is fenced", err)
	}
	if err := first.EndTransaction(ctx, kgo.TryCommit); err == nil {
		t.Error("the old producer has committed, want an error")
	}
	end(second, kgo.TryCommit)
	expect("read_committed", "one two three four")
	expect("read_uncommitted", "one two aborted three zombie four")
}
