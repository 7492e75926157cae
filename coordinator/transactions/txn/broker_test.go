package txn_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/coordinator/transactions"
	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// The transaction coordinator of a broker gives the same answers as package txn, and writes the
// same records. Both do what Kafka 4.4 does, except for the differences in
// testdata/differences.txt.
func TestBrokerAnswersAreTheSameAsInKafka(t *testing.T) {
	txn.CompareWithKafka(t, func(name string, version int16, play func(c txn.CoordinatorFuncs, now int64)) {
		synctest.Test(t, func(t *testing.T) { playOnBroker(t, name, version, play) })
	})
}

// playOnBroker makes the transaction coordinator of a broker, and calls play with it. The function
// play sends the requests of one script to this coordinator. The parameter name is the
// transactional id of the script, and version is the transaction.version.
func playOnBroker(t *testing.T, name string, version int16, play func(c txn.CoordinatorFuncs, now int64)) {
	log, topic := &shardtest.Log{}, wire.TopicIDPartition{Topic: wire.TopicID{1}}
	store, err := kv.OpenFS("store", vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	newID := wire.ProducerID(5000)
	c := transactions.New(transactions.Options{
		Journal: log, Store: store, Partitions: func() int { return 1 }, ExpiryCheck: 500 * time.Millisecond, MaxWait: time.Millisecond,
		Config: func() txn.Config {
			return txn.Config{MaxTimeout: 15 * time.Minute, Expiration: 7 * 24 * time.Hour, Version: version}
		},
		ProducerID: func(context.Context) (wire.ProducerID, error) {
			newID++
			return newID, nil
		},
		GroupPartition: func(string) (wire.TopicPartition, bool) { return txn.GroupPartition, true },
		Leader: func(p wire.TopicPartition) (wire.BrokerID, bool) {
			if p.Topic == "held" { // the scripts use this topic for partitions that get no markers
				return wire.NoBroker, true
			}
			return 1, true
		},
		WriteMarkers: confirmAllMarkers,
	})
	started, seedEnd := false, wire.Offset(0)
	start := func() {
		if !started {
			started = true
			c.StartLeading(topic, 1)
		}
	}
	serve := func(m message.Request, version int16) message.Response {
		start()
		a := serveOnBroker(c, m, version)
		<-time.After(10 * time.Millisecond) // the markers are written after the response
		return a
	}
	play(txn.CoordinatorFuncs{
		Serve: serve,
		Seed: func(v *record.TransactionLogValue) error {
			var b batch.Builder
			b.Reset(batch.Template{})
			if err := b.Append(1, record.AppendKey(nil, &record.TransactionLogKey{TransactionalID: name}), record.Append(nil, v, 1), nil); err != nil {
				return err
			}
			raw, err := b.Finish()
			log.Append(topic, 1, shard.Batch{Bytes: raw}, func(wire.Offset, wire.ErrorCode) {})
			seedEnd = log.End
			return err
		},
		Await: func(want string) (state string) {
			for range 100 {
				a := serve(&message.DescribeTransactionsRequest{TransactionalIDs: []string{name}}, 0).(*message.DescribeTransactionsResponse).TransactionStates[0]
				if state = a.TransactionState; a.ErrorCode == wire.ErrTransactionalIDNotFound {
					state = "none"
				}
				if state == want {
					break
				}
				<-time.After(50 * time.Millisecond)
			}
			return state
		},
		Records: func() []*record.TransactionLogValue { return recordsOf(t, log, seedEnd) },
	}, time.Now().UnixMilli())
	c.Close()
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}

// confirmAllMarkers responds as if each partition had written its markers.
func confirmAllMarkers(_ context.Context, _ wire.BrokerID, r *message.WriteTxnMarkersRequest) (*message.WriteTxnMarkersResponse, error) {
	a := &message.WriteTxnMarkersResponse{}
	for _, m := range r.Markers {
		out := message.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			topic := message.WriteTxnMarkersResponseTopic{Name: t.Name}
			for _, p := range t.PartitionIndexes {
				topic.Partitions = append(topic.Partitions, message.WriteTxnMarkersResponsePartition{PartitionIndex: p})
			}
			out.Topics = append(out.Topics, topic)
		}
		a.Markers = append(a.Markers, out)
	}
	return a, nil
}

// answerOf calls send, and returns the response that send passes to reply.
func answerOf[R any](send func(reply func(*R))) *R {
	answer := make(chan *R, 1)
	send(func(a *R) { answer <- a })
	return <-answer
}

func serveOnBroker(c *transactions.Coordinator, m message.Request, version int16) message.Response {
	switch m := m.(type) {
	case *message.InitProducerIDRequest:
		return answerOf(func(reply func(*message.InitProducerIDResponse)) { c.InitProducerID(version, m, reply) })
	case *message.AddPartitionsToTxnRequest:
		return answerOf(func(reply func(*message.AddPartitionsToTxnResponse)) { c.AddPartitions(version, m, reply) })
	case *message.AddOffsetsToTxnRequest:
		return answerOf(func(reply func(*message.AddOffsetsToTxnResponse)) { c.AddOffsets(version, m, reply) })
	case *message.EndTxnRequest:
		return answerOf(func(reply func(*message.EndTxnResponse)) { c.EndTxn(version, m, reply) })
	case *message.DescribeTransactionsRequest:
		return answerOf(func(reply func(*message.DescribeTransactionsResponse)) { c.Describe(m, reply) })
	case *message.ListTransactionsRequest:
		return answerOf(func(reply func(*message.ListTransactionsResponse)) {
			c.List(m, func(string) bool { return true }, reply)
		})
	}
	panic("unknown request " + message.Name(m.APIKey()))
}

// recordsOf returns the records in the log from an offset on.
func recordsOf(t *testing.T, log *shardtest.Log, from wire.Offset) (out []*record.TransactionLogValue) {
	log.Lock()
	defer log.Unlock()
	for _, raw := range log.Batches {
		h, _, err := batch.Next(raw)
		if err != nil {
			t.Fatal(err)
		}
		it, r := h.Iterate(h.Records()), batch.Record{}
		for it.Next(&r) {
			if r.Offset < from {
				continue
			}
			var v *record.TransactionLogValue
			if r.Value != nil {
				v = &record.TransactionLogValue{}
				_, err = record.Decode(v, r.Value)
			}
			if err := errors.Join(err, it.Err()); err != nil {
				t.Fatal(err)
			}
			out = append(out, v)
		}
	}
	return out
}
