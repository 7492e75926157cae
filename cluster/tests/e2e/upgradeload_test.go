package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// upgradeLoad writes to a cluster while its nodes change their versions, and knows what the topics
// must have. Each topic has two partitions.
//
//   - Transaction i writes i to both partitions of ledger, and sets or deletes a key of table,
//     which is compacted. Every fourth one is aborted.
//   - An idempotent producer writes increasing numbers to partition 0 of events.
type upgradeLoad struct {
	t     *testing.T
	seeds []string

	running      sync.WaitGroup
	isStopping   atomic.Bool
	transactions atomic.Int64 // how many have ended with a known outcome

	// While the writers run, each of these fields belongs to one of them.
	outcomes []upgradeOutcome // by the number of the transaction
	events   int              // how many are acknowledged
}

type upgradeOutcome int

const (
	upgradeAborted upgradeOutcome = iota
	upgradeCommitted
	upgradeInDoubt // the commit has returned an error
)

// upgradeClient returns a client that soon notices a new leader.
func upgradeClient(seeds []string, options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(20*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.RequestRetries(1000), kgo.UnknownTopicRetries(-1),
		kgo.AlwaysRetryEOF())...) // a node may end just after it has accepted a connection
	if err != nil {
		panic(err) // the options are fixed
	}
	return c
}

// tableRecord returns what transaction i writes to table. Most keys are written again and again.
// Every fifth key is written once, so that a lost record is not covered up.
func tableRecord(i int) *kgo.Record {
	r := &kgo.Record{Topic: "table", Partition: int32(i % 23 % 2), Key: fmt.Append(nil, "key ", i%23), Value: fmt.Append(nil, i)}
	switch {
	case i%5 == 0:
		r.Key = fmt.Append(nil, "only ", i)
	case i%7 == 0:
		r.Value = nil
	}
	return r
}

func (l *upgradeLoad) start() {
	l.isStopping.Store(false)
	l.running.Go(l.writeTransactions)
	l.running.Go(l.writeEvents)
}

func (l *upgradeLoad) stop() {
	l.isStopping.Store(true)
	l.running.Wait()
}

// writeTransactions leaves no transaction open when it returns.
func (l *upgradeLoad) writeTransactions() {
	for ctx := l.t.Context(); ctx.Err() == nil; {
		c := upgradeClient(l.seeds, kgo.TransactionalID("load"))
		_, _, err := c.ProducerID(ctx) // ends the transaction that the last client has left
		for err == nil && !l.isStopping.Load() {
			err = l.transact(ctx, c)
		}
		c.Close()
		if err == nil {
			return
		}
		l.t.Logf("transaction %d: %v", len(l.outcomes)-1, err)
	}
}

func (l *upgradeLoad) transact(ctx context.Context, c *kgo.Client) error {
	i := len(l.outcomes)
	l.outcomes = append(l.outcomes, upgradeAborted)
	value := fmt.Append(nil, i)
	if err := c.BeginTransaction(); err != nil {
		return err
	}
	if err := c.ProduceSync(ctx, &kgo.Record{Topic: "ledger", Value: value}, &kgo.Record{Topic: "ledger", Partition: 1, Value: value}, tableRecord(i)).FirstErr(); err != nil {
		return err
	}
	commits := i%4 != 3
	err := c.EndTransaction(ctx, kgo.TransactionEndTry(commits))
	switch {
	case commits && err == nil:
		l.outcomes[i] = upgradeCommitted
	case commits:
		l.outcomes[i] = upgradeInDoubt
	}
	if err == nil {
		l.transactions.Add(1)
	}
	return err
}

func (l *upgradeLoad) writeEvents() {
	c := upgradeClient(l.seeds)
	defer c.Close()
	pace := time.NewTicker(5 * time.Millisecond)
	defer pace.Stop()
	for ; !l.isStopping.Load(); <-pace.C {
		if err := c.ProduceSync(l.t.Context(), &kgo.Record{Topic: "events", Value: fmt.Append(nil, l.events)}).FirstErr(); err != nil {
			if l.t.Context().Err() == nil {
				l.t.Errorf("write event %d: %v", l.events, err)
			}
			return
		}
		l.events++
	}
}

// readCommitted returns, by partition, what a read_committed consumer gets of a topic. To know where
// that ends, it first writes a record with the key "end" to each partition.
func readCommitted(ctx context.Context, seeds []string, topic string) (records [2][]*kgo.Record, err error) {
	c := upgradeClient(seeds, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(50*time.Millisecond))
	defer c.Close()
	ends := []*kgo.Record{{Topic: topic, Key: []byte("end"), Value: []byte{}}, {Topic: topic, Partition: 1, Key: []byte("end"), Value: []byte{}}}
	if err := c.ProduceSync(ctx, ends...).FirstErr(); err != nil {
		return records, fmt.Errorf("write to %s: %w", topic, err)
	}
	for ended := 0; ended < len(ends); {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return records, fmt.Errorf("read %s: %w", topic, err)
		}
		for _, r := range fetches.Records() {
			if r.Offset == ends[r.Partition].Offset {
				ended++
			} else if string(r.Key) != "end" {
				records[r.Partition] = append(records[r.Partition], r)
			}
		}
	}
	return records, nil
}

// applyToTable sets or deletes the key of a record.
func applyToTable(table map[string]string, r *kgo.Record) {
	if r.Value == nil {
		delete(table, string(r.Key))
	} else {
		table[string(r.Key)] = string(r.Value)
	}
}

// check compares the topics with what was written. The writers must be stopped.
func (l *upgradeLoad) check(ctx context.Context) error {
	ledger, err1 := readCommitted(ctx, l.seeds, "ledger")
	table, err2 := readCommitted(ctx, l.seeds, "table")
	events, err3 := readCommitted(ctx, l.seeds, "events")
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	if len(events[0]) != l.events {
		return fmt.Errorf("events has %d records, want %d", len(events[0]), l.events)
	}
	for i, r := range events[0] {
		if string(r.Value) != strconv.Itoa(i) {
			return fmt.Errorf("record %d of events is %s, want %d", i, r.Value, i)
		}
	}
	got, want := map[string]string{}, map[string]string{}
	for i := range l.outcomes {
		for p, rest := range ledger {
			isThere := len(rest) > 0 && string(rest[0].Value) == strconv.Itoa(i)
			if l.outcomes[i] == upgradeInDoubt { // the first reading decides, for all partitions and for good
				l.outcomes[i] = map[bool]upgradeOutcome{true: upgradeCommitted, false: upgradeAborted}[isThere]
			}
			if isThere != (l.outcomes[i] == upgradeCommitted) {
				return fmt.Errorf("ledger-%d has transaction %d: %t, want %t", p, i, isThere, !isThere)
			}
			if isThere {
				ledger[p] = rest[1:]
			}
		}
		if l.outcomes[i] == upgradeCommitted {
			applyToTable(want, tableRecord(i))
		}
	}
	if extra := len(ledger[0]) + len(ledger[1]); extra > 0 {
		return fmt.Errorf("ledger has %d records that no transaction has written", extra)
	}
	for _, r := range append(table[0], table[1]...) {
		applyToTable(got, r)
	}
	if !maps.Equal(got, want) {
		return fmt.Errorf("table is %v, want %v", got, want)
	}
	return nil
}
