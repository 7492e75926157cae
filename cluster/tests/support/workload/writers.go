package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// writer is a producer that makes one step after the other. After an error it goes on with a new
// client.
type writer struct {
	*Workload
	name            string
	isTransactional bool
	isQuick         bool // its transactions do not stay open
	step            func(x *writer, ctx context.Context) error
	meanPauseMs     int

	random          *rand.Rand
	producer        *kgo.Client
	transactionalID string // of the producer
	sent            int    // records
	begun           int    // transactions
}

// newWriters returns all writers. Most of them keep to one partition, so that they go on while
// another partition takes no writes.
func newWriters(w *Workload) (all []*writer) {
	for number := range int32(tablePartitions) {
		table := partitionName{CompactedTopic, number}
		all = append(all,
			&writer{Workload: w, name: fmt.Sprint("plain", number), meanPauseMs: 120, step: func(x *writer, ctx context.Context) error { return x.produce(ctx, nil, table) }},
			&writer{Workload: w, name: fmt.Sprint("table", number), meanPauseMs: 250, isTransactional: true, step: func(x *writer, ctx context.Context) error {
				return x.transact(ctx, false, table)
			}})
	}
	// Short transactions in quick succession meet the moments in which a leader changes.
	for number := range 2 {
		all = append(all, &writer{Workload: w, name: fmt.Sprint("quick", number), meanPauseMs: 60, isTransactional: true, isQuick: true, step: func(x *writer, ctx context.Context) error {
			return x.transact(ctx, false, eventsPartition, pick(x.random, x.model.names(anyPartition)))
		}})
	}
	return append(all,
		&writer{Workload: w, name: "events", meanPauseMs: 250, step: func(x *writer, ctx context.Context) error { return x.produce(ctx, nil, eventsPartition) }},
		&writer{Workload: w, name: "wide", meanPauseMs: 300, isTransactional: true, step: (*writer).transactWidely},
		&writer{Workload: w, name: "founder", meanPauseMs: 900, isTransactional: true, step: (*writer).useNewTopic})
}

// transactionTimeout is the time after which the coordinator aborts an abandoned transaction.
const transactionTimeout = 4 * time.Second

// run makes steps until ctx ends.
func (x *writer) run(ctx context.Context, random *rand.Rand) {
	x.random = random
	for generation := 0; backoff.Sleep(ctx, 100*time.Millisecond); {
		options := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.StopProducerOnDataLossDetected()}
		if random.IntN(4) > 0 {
			options = append(options, kgo.ProducerBatchCompression(kgo.NoCompression()))
		}
		if x.isTransactional {
			// With the same transactional id, the new client ends the transaction of the old one.
			// With another id, only the timeout does.
			if random.IntN(3) == 0 {
				generation++
			}
			x.transactionalID = fmt.Sprint(x.name, "-", generation)
			if random.IntN(4) == 0 { // the client adds its partitions itself, and keeps its epoch
				options = append(options, kgo.MaxVersions(kversion.V3_5_0()))
			}
			options = append(options, kgo.TransactionalID(x.transactionalID), kgo.TransactionTimeout(transactionTimeout))
		}
		var err error
		if x.producer, err = x.newClient(options...); err != nil {
			x.report(ruleRecovers, x.name, "could not create a client: %v", err)
			return
		}
		for err == nil && backoff.Sleep(ctx, milliseconds(random, 0, 2*x.meanPauseMs)) {
			err = x.runStep()
		}
		x.producer.Close()
	}
}

func (x *writer) runStep() error {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, x.producer.Close)() // a record that was sent does not fail when ctx ends
	err := x.step(x, ctx)
	if err == nil {
		x.count("steps of " + x.name)
	}
	return errors.Join(err, ctx.Err())
}

// nextKey returns the key of the next record. Hot keys are overwritten all the time, so that
// compaction removes whole batches. The other keys are used for a short time only, so that their
// last value or tombstone must last.
func (x *writer) nextKey(isHot bool) (key string, isTombstone bool) {
	x.sent++
	if isHot {
		return fmt.Sprint(x.name, "/hot", x.random.IntN(2)), false
	}
	return fmt.Sprint(x.name, "/", x.sent/10+x.random.IntN(10)), x.random.IntN(2) == 0
}

const idHeader = "id"

// valueOf returns the value of a record that is no tombstone.
func valueOf(id int) []byte { return fmt.Append(nil, "value ", id) }

// recordID returns the id that a record has in the model.
func recordID(r *kgo.Record) (id int, ok bool) {
	if len(r.Headers) != 1 || r.Headers[0].Key != idHeader {
		return 0, false
	}
	id, err := strconv.Atoi(string(r.Headers[0].Value))
	return id, err == nil && id >= 0
}

// produce writes one or two records to each of the partitions, and waits for the responses. The
// parameter t is the open transaction, or nil.
func (x *writer) produce(ctx context.Context, t *transaction, names ...partitionName) error {
	var records []*kgo.Record
	modelled := map[*kgo.Record]*record{}
	for _, name := range names {
		isHot := x.random.IntN(5) < 3
		for range 1 + x.random.IntN(2) {
			key, isTombstone := x.nextKey(isHot)
			r := x.model.send(name, key, isTombstone, t)
			if r == nil {
				return fmt.Errorf("the topic of %s was deleted", name)
			}
			out := &kgo.Record{Topic: name.topic, Partition: name.number, Key: []byte(key), Headers: []kgo.RecordHeader{{Key: idHeader, Value: fmt.Append(nil, r.id)}}}
			if !isTombstone {
				out.Value = valueOf(r.id)
			}
			records, modelled[out] = append(records, out), r
		}
	}
	results := x.producer.ProduceSync(ctx, records...)
	for _, result := range results {
		if result.Err != nil {
			continue
		}
		x.count("records")
		r := modelled[result.Record]
		if found := x.model.acknowledge(r, result.Record.Offset); found != nil {
			x.report(found.rule, r.partition.name, "by the response to the producer, %s%s", found.text, x.model.trace(r.partition.name))
		}
	}
	return results.FirstErr()
}

var errAbandoned = errors.New("the writer abandons its transaction")

// transact writes to partitions in a transaction. It commits most transactions, aborts some, and
// abandons a few. If hasOffset is true, the transaction also commits an offset of a group.
func (x *writer) transact(ctx context.Context, hasOffset bool, names ...partitionName) error {
	if err := x.producer.BeginTransaction(); err != nil {
		return err
	}
	x.begun++
	t := &transaction{name: fmt.Sprint(x.name, "#", x.begun), state: open}
	err := x.produce(ctx, t, names...)
	if err == nil && hasOffset {
		err = x.commitInTransaction(ctx, t)
	}
	// A transaction that stays open for a while spans segments, and other writers' records.
	if err == nil && !x.isQuick && x.random.IntN(3) == 0 && backoff.Sleep(ctx, milliseconds(x.random, 0, 700)) {
		err = x.produce(ctx, t, pick(x.random, names))
	}
	if err == nil && !x.isQuick && x.random.IntN(60) == 0 {
		err = errAbandoned
	}
	if err != nil {
		x.model.setState(t, aborted)
		return err
	}
	before, end, after := committing, kgo.TryCommit, committed
	if x.random.IntN(5) < 2 {
		before, end, after = aborted, kgo.TryAbort, aborted
	}
	x.model.setState(t, before)
	if err := x.producer.EndTransaction(ctx, end); err != nil {
		return err
	}
	x.model.setState(t, after)
	x.count("transactions " + string(after))
	return nil
}

// transactWidely makes a transaction over several topics, with an offset in half of the cases.
func (x *writer) transactWidely(ctx context.Context) error {
	return x.transact(ctx, x.random.IntN(2) == 0, eventsPartition, pick(x.random, x.model.names(anyPartition)))
}
