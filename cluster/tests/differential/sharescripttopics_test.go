package differential

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
	"github.com/kraftgo/kraftgo/wire/message"
)

// This file has the verbs of shareScript that write, change and read topics.

// produce appends batches with the numbers of records in the option n. Record I of a batch has the
// key kI, the value vI and the header own=hI. The option age is in minutes. With the option txn, the
// one batch begins a transaction.
func (s *shareRun) produce(_ *shareConsumer, o stepOptions) {
	var template batch.Template
	var transactionalID *string
	if o.has("gzip") {
		template.Codec = compress.Gzip
	}
	if o.has("txn") {
		s.beginTransaction()
		transactionalID = &s.transaction.TransactionalID
		template.Transactional, template.Idempotent, template.ProducerID, template.ProducerEpoch = true, true, s.transaction.ProducerID, s.transaction.ProducerEpoch
	}
	at := currentTime() - wire.Timestamp(o.number("age", 0))*60_000
	for _, t := range s.partitions(o.list("of", "t0")) {
		for _, p := range t.partitions {
			for _, n := range o.list("n", "10") {
				q := newProduceRequest(t.topic, p, s.numberedBatch(template, at, s.integer(n)))
				q.TransactionalID = transactionalID
				if code := roundTrip[*message.ProduceResponse](s.env, q, 12).Topics[0].Partitions[0].ErrorCode; code != wire.ErrNone {
					s.Fatalf("produce: %v", code)
				}
			}
		}
	}
}

func (s *shareRun) numberedBatch(template batch.Template, at wire.Timestamp, n int) []byte {
	var b batch.Builder
	template.LeaderEpoch = wire.NoLeaderEpoch
	b.Reset(template)
	for i := range n {
		headers := []batch.RecordHeader{{Key: []byte("own"), Value: fmt.Append(nil, "h", i)}}
		if err := b.Append(at, fmt.Append(nil, "k", i), fmt.Append(nil, "v", i), headers); err != nil {
			s.Fatal(err)
		}
	}
	h, err := b.Finish()
	if err != nil {
		s.Fatal(err)
	}
	return h
}

func (s *shareRun) beginTransaction() {
	id := s.unique(fmt.Sprint("txn", s.transcript.Len()))
	repeatUntil(s.env, &message.FindCoordinatorRequest{KeyType: 1, Key: id}, 3, func(a *message.FindCoordinatorResponse) bool { return a.ErrorCode == wire.ErrNone })
	p := repeatUntil(s.env, &message.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMs: 60_000, ProducerID: -1, ProducerEpoch: -1}, 5,
		func(a *message.InitProducerIDResponse) bool { return a.ErrorCode == wire.ErrNone })
	s.transaction = &message.EndTxnRequest{TransactionalID: id, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch}
}

// endTransaction commits, or with the option abort aborts, and waits until t0 has the marker.
func (s *shareRun) endTransaction(_ *shareConsumer, o stepOptions) {
	q := newListOffsetsRequest(s.topic("t"), 0, -1)
	end := roundTrip[*message.ListOffsetsResponse](s.env, q, 6).Topics[0].Partitions[0].Offset
	s.transaction.Committed = !o.has("abort")
	if code := roundTrip[*message.EndTxnResponse](s.env, s.transaction, 5).ErrorCode; code != wire.ErrNone {
		s.Fatalf("end the transaction: %v", code)
	}
	q.IsolationLevel = 1
	repeatUntil(s.env, q, 6, func(a *message.ListOffsetsResponse) bool { return a.Topics[0].Partitions[0].Offset > end })
}

// trim deletes the records of t0 below an offset.
func (s *shareRun) trim(_ *shareConsumer, o stepOptions) {
	q := newDeleteRecordsRequest(s.topic("t"), 0, wire.Offset(o.number("below", 0)))
	if code := roundTrip[*message.DeleteRecordsResponse](s.env, q, 2).Topics[0].Partitions[0].ErrorCode; code != wire.ErrNone {
		s.Fatalf("delete records: %v", code)
	}
}

// recreate deletes t and creates it again. The deleted topic is then called "old".
func (s *shareRun) recreate(_ *shareConsumer, _ stepOptions) {
	old := s.topic("t")
	roundTrip[*message.DeleteTopicsResponse](s.env, &message.DeleteTopicsRequest{TimeoutMs: 10_000, TopicNames: []string{old.name}}, 5)
	repeatUntil(s.env, metadataOf(old.name), 12, func(a *message.MetadataResponse) bool { return a.Topics[0].ErrorCode != wire.ErrNone })
	s.topics["old"], s.ids[old.id] = old, "old"
	delete(s.topics, "t")
	s.topic("t")
}

// deadLetterTopic returns the name of the topic for dead letters.
func (s *shareRun) deadLetterTopic(o stepOptions) string {
	return *o.text("prefix", ptr("dlq.")) + s.unique("letters")
}

// createDeadLetterTopic creates that topic with 2 partitions. If it exists, it only changes whether
// the topic takes dead letters.
func (s *shareRun) createDeadLetterTopic(_ *shareConsumer, o stepOptions) {
	const setting = "errors.deadletterqueue.group.enable"
	enable := cmp.Or(o["enable"], "true")
	if t, exists := s.topics["letters"]; exists {
		roundTrip[*message.IncrementalAlterConfigsResponse](s.env, alter(resourceTopic, t.name, alterOp{Name: setting, Value: &enable}), 1)
		repeatUntil(s.env, describe(resourceTopic, t.name, setting), 4, func(a *message.DescribeConfigsResponse) bool { return *a.Results[0].Configs[0].Value == enable })
		return
	}
	s.topics["letters"] = s.createNamedTopic(s.deadLetterTopic(o), "letters", 2, setting+"="+enable)
}

func (s *shareRun) useDeadLetterTopic(_ *shareConsumer, o stepOptions) {
	s.use(nil, stepOptions{"errors.deadletterqueue.topic.name": s.deadLetterTopic(o), "errors.deadletterqueue.copy.record.enable": fmt.Sprint(o.has("copy"))})
}

// readDeadLetters shows the dead letters, sorted, once there are n. Since Kafka drops some, it does
// not fail if they do not come, but shows those that are there.
func (s *shareRun) readDeadLetters(_ *shareConsumer, o stepOptions) {
	q := newFetchRequest(s.topics["letters"], 0, 0)
	q.Topics[0].Partitions = append(q.Topics[0].Partitions, newFetchRequest(s.topics["letters"], 1, 0).Topics[0].Partitions...)
	deadline := time.Now().Add(15 * time.Second)
	var lines []string
	repeatUntil(s.env, q, 12, func(a *message.FetchResponse) bool {
		lines = nil
		for _, p := range a.Topics[0].Partitions {
			lines = append(lines, s.describeLetters(p.PartitionIndex, p.Records)...)
		}
		return len(lines) >= int(o.number("n", 1)) || time.Now().After(deadline)
	})
	s.writeSorted(lines)
}

func (s *shareRun) describeLetters(p wire.Partition, records []byte) (lines []string) {
	quote := func(b []byte) string {
		if b == nil {
			return "null"
		}
		return fmt.Sprintf("%q", strings.ReplaceAll(string(b), s.nonce, ""))
	}
	for h, rest, err := batch.Next(records); err == nil; h, rest, err = batch.Next(rest) {
		plain, err := h.Plain(nil, 1<<20)
		if err != nil {
			s.Fatal(err)
		}
		var r batch.Record
		for it := h.Iterate(plain); it.Next(&r); {
			line := fmt.Sprintf("  in partition %d: key %s, value %s, %d hours old\n", p, quote(r.Key), quote(r.Value), (currentTime()-r.Timestamp)/3_600_000)
			for _, header := range r.Headers(nil) {
				line += fmt.Sprintf("    %s: %s\n", header.Key, quote(header.Value))
			}
			lines = append(lines, line)
		}
	}
	return lines
}
