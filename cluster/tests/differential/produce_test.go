package differential

import (
	"encoding/binary"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
	"github.com/kraftgo/kraftgo/wire/message"
)

// buildBatch returns a batch with the given values, which all have the same timestamp.
func buildBatch(t batch.Template, at wire.Timestamp, values ...string) []byte {
	var b batch.Builder
	t.LeaderEpoch = wire.NoLeaderEpoch
	b.Reset(t)
	for _, v := range values {
		if err := b.Append(at, nil, []byte(v), nil); err != nil {
			panic(err)
		}
	}
	h, err := b.Finish()
	if err != nil {
		panic(err)
	}
	return append([]byte(nil), h...)
}

func currentTime() wire.Timestamp { return wire.Timestamp(time.Now().UnixMilli()) }

// plainBatch returns an uncompressed batch with the given values and the present time.
func plainBatch(values ...string) []byte {
	return buildBatch(batch.Template{}, currentTime(), values...)
}

// keyedBatch returns a batch of one record with a key.
func keyedBatch(key, value string) []byte {
	var b batch.Builder
	b.Reset(batch.Template{LeaderEpoch: -1})
	if err := b.Append(currentTime(), []byte(key), []byte(value), nil); err != nil {
		panic(err)
	}
	h, err := b.Finish()
	if err != nil {
		panic(err)
	}
	return h
}

// patchBatch changes a batch with f, and then updates its checksum.
func patchBatch(b []byte, f func([]byte)) []byte {
	f(b)
	batch.Header(b).SetCRC()
	return b
}

// newProduceRequest returns a produce request with acks=all for one partition.
func newProduceRequest(t topic, p wire.Partition, records []byte) *message.ProduceRequest {
	return &message.ProduceRequest{Acks: -1, TimeoutMs: 5000, Topics: []message.ProduceRequestTopic{{
		Name: t.name, TopicID: t.id, Partitions: []message.ProduceRequestPartition{{Index: p, Records: records}}}}}
}

// produceCase returns a case that creates a topic with the given settings, and sends one Produce
// request for the topic. The request has the records that f returns.
func produceCase(name string, f func() []byte, settings ...string) testcase {
	return testcase{name, func(e *env) {
		e.do(newProduceRequest(e.createTopic("t", 1, settings...), 0, f()))
	}}
}

// The positions of fields in Kafka's batch format.
const (
	baseOffsetAt   = 0
	lengthAt       = 8
	magicAt        = 16
	crcAt          = 17
	attributesAt   = 21
	lastDeltaAt    = 23 // the last record's offset minus the base offset
	maxTimestampAt = 35
	countAt        = 57 // number of records
)

// attributeSetter returns a function for patchBatch that sets bits in the attributes of the batch.
func attributeSetter(bits uint16) func([]byte) {
	return func(b []byte) {
		binary.BigEndian.PutUint16(b[attributesAt:], binary.BigEndian.Uint16(b[attributesAt:])|bits)
	}
}

// int32Setter returns a function that writes v into the bytes [at:at+4] of a batch.
func int32Setter(at int, v int32) func([]byte) {
	return func(b []byte) { binary.BigEndian.PutUint32(b[at:], uint32(v)) }
}

// int64Setter is like int32Setter, for eight bytes.
func int64Setter(at int, v int64) func([]byte) {
	return func(b []byte) { binary.BigEndian.PutUint64(b[at:], uint64(v)) }
}

const hour = 3_600_000 // in milliseconds

var produceCases = caseGroup{"produce", []testcase{
	produceCase("one-record", func() []byte { return plainBatch("a") }),
	produceCase("three-records", func() []byte { return plainBatch("a", "b", "c") }),
	produceCase("gzip", func() []byte { return buildBatch(batch.Template{Codec: compress.Gzip}, currentTime(), "a", "b") }),
	produceCase("snappy", func() []byte { return buildBatch(batch.Template{Codec: compress.Snappy}, currentTime(), "a", "b") }),
	produceCase("lz4", func() []byte { return buildBatch(batch.Template{Codec: compress.LZ4}, currentTime(), "a", "b") }),
	produceCase("zstd", func() []byte { return buildBatch(batch.Template{Codec: compress.Zstd}, currentTime(), "a", "b") }),
	produceCase("codec-5", func() []byte { return patchBatch(plainBatch("a"), attributeSetter(5)) }),
	produceCase("codec-7", func() []byte { return patchBatch(plainBatch("a"), attributeSetter(7)) }),
	produceCase("codec-says-gzip-is-plain", func() []byte { return patchBatch(plainBatch("a"), attributeSetter(1)) }),
	produceCase("codec-says-zstd-is-plain", func() []byte { return patchBatch(plainBatch("a"), attributeSetter(4)) }),
	produceCase("corrupt-crc", func() []byte { b := plainBatch("a"); b[crcAt] ^= 1; return b }),
	produceCase("corrupt-value", func() []byte { b := plainBatch("abc"); b[len(b)-2] ^= 1; return b }),
	produceCase("magic-3", func() []byte { b := plainBatch("a"); b[magicAt] = 3; return b }),
	produceCase("magic-minus-1", func() []byte { b := plainBatch("a"); b[magicAt] = 0xff; return b }),
	produceCase("magic-1", func() []byte { b := plainBatch("a"); b[magicAt] = 1; return b }),
	produceCase("magic-0", func() []byte { b := plainBatch("a"); b[magicAt] = 0; return b }),
	produceCase("two-batches", func() []byte { return append(plainBatch("a"), plainBatch("b")...) }),
	produceCase("cut-batch", func() []byte { b := plainBatch("abcdef"); return b[:len(b)-3] }),
	produceCase("cut-header", func() []byte { return plainBatch("a")[:30] }),
	produceCase("bytes-after-batch", func() []byte { return append(plainBatch("a"), 1, 2, 3) }),
	produceCase("null-records", func() []byte { return nil }),
	produceCase("empty-records", func() []byte { return []byte{} }),
	produceCase("length-negative", func() []byte { b := plainBatch("a"); int32Setter(lengthAt, -1)(b); return b }),
	produceCase("length-small", func() []byte { b := plainBatch("a"); int32Setter(lengthAt, 20)(b); return b }),
	produceCase("control-batch", func() []byte { return patchBatch(plainBatch("a"), attributeSetter(0x20)) }),
	produceCase("transactional-unknown", func() []byte {
		return buildBatch(batch.Template{Transactional: true, Idempotent: true, ProducerID: 2_000_000_000, BaseSequence: 0}, currentTime(), "a")
	}),
	produceCase("count-too-large", func() []byte { return patchBatch(plainBatch("a"), int32Setter(countAt, 2)) }),
	produceCase("count-too-small", func() []byte { return patchBatch(plainBatch("a", "b"), int32Setter(countAt, 1)) }),
	produceCase("count-negative", func() []byte { return patchBatch(plainBatch("a"), int32Setter(countAt, -1)) }),
	produceCase("count-0", func() []byte { return patchBatch(plainBatch("a"), int32Setter(countAt, 0)) }),
	produceCase("empty-batch", func() []byte { return buildBatch(batch.Template{}, currentTime()) }),
	produceCase("last-delta-too-large", func() []byte { return patchBatch(plainBatch("a"), int32Setter(lastDeltaAt, 5)) }),
	produceCase("last-delta-negative", func() []byte { return patchBatch(plainBatch("a"), int32Setter(lastDeltaAt, -1)) }),
	produceCase("base-offset-7", func() []byte { b := plainBatch("a", "b"); int64Setter(baseOffsetAt, 7)(b); return b }),
	produceCase("attributes-unused-bits", func() []byte { return patchBatch(plainBatch("a"), attributeSetter(0x80)) }),
	produceCase("log-append-time-from-client", func() []byte { return patchBatch(plainBatch("a"), attributeSetter(8)) }),
	produceCase("log-append-time-topic", func() []byte { return plainBatch("a") }, "message.timestamp.type=LogAppendTime"),
	produceCase("log-append-time-topic-gzip", func() []byte { return buildBatch(batch.Template{Codec: compress.Gzip}, 1, "a", "b") }, "message.timestamp.type=LogAppendTime"),
	produceCase("timestamp-too-old", func() []byte { return buildBatch(batch.Template{}, currentTime()-10*hour, "a", "b") }, "message.timestamp.before.max.ms=1000"),
	produceCase("timestamp-future", func() []byte { return buildBatch(batch.Template{}, currentTime()+10*hour, "a") }),
	produceCase("timestamp-future-allowed", func() []byte { return buildBatch(batch.Template{}, currentTime()+10*hour, "a") }, "message.timestamp.after.max.ms=99999999"),
	produceCase("timestamp-none", func() []byte { return buildBatch(batch.Template{}, -1, "a") }),
	produceCase("timestamp-negative", func() []byte { return buildBatch(batch.Template{}, -5, "a") }),
	produceCase("timestamp-too-old-append-time", func() []byte { return buildBatch(batch.Template{}, 5, "a") }, "message.timestamp.before.max.ms=1000", "message.timestamp.type=LogAppendTime"),
	produceCase("max-timestamp-wrong", func() []byte { return patchBatch(plainBatch("a"), int64Setter(maxTimestampAt, 5)) }),
	produceCase("too-large", func() []byte { return plainBatch(strings.Repeat("x", 2000)) }, "max.message.bytes=1000"),
	produceCase("too-large-default", func() []byte { return plainBatch(strings.Repeat("x", 1_048_600)) }),
	produceCase("compact-without-key", func() []byte { return plainBatch("a") }, "cleanup.policy=compact"),
	produceCase("compact-with-key", func() []byte { return keyedBatch("k", "a") }, "cleanup.policy=compact"),
	produceCase("compact-second-without-key", func() []byte { return plainBatch("a", "b") }, "cleanup.policy=compact,delete"),
	produceCase("recompress-to-zstd", func() []byte { return plainBatch(strings.Repeat("a", 100)) }, "compression.type=zstd"),
	produceCase("recompress-to-none", func() []byte { return buildBatch(batch.Template{Codec: compress.Gzip}, currentTime(), "a") }, "compression.type=uncompressed"),
	{"unknown-topic", func(e *env) { e.do(newProduceRequest(topic{e.unique("no"), unknownID}, 0, plainBatch("a"))) }},
	{"unknown-partition", func(e *env) { e.do(newProduceRequest(e.createTopic("t", 1), 9, plainBatch("a"))) }},
	{"negative-partition", func(e *env) { e.do(newProduceRequest(e.createTopic("t", 1), -1, plainBatch("a"))) }},
	{"bad-topic-name", func(e *env) { e.do(newProduceRequest(topic{name: "a b" + e.nonce}, 0, plainBatch("a"))) }},
	{"empty-topic-name", func(e *env) { e.do(newProduceRequest(topic{}, 0, plainBatch("a"))) }},
	{"no-topics", func(e *env) { e.do(&message.ProduceRequest{Acks: -1, TimeoutMs: 1000}) }},
	{"no-partitions", func(e *env) {
		t := e.createTopic("t", 1)
		m := newProduceRequest(t, 0, nil)
		m.Topics[0].Partitions = nil
		e.do(m)
	}},
	{"internal-topic", func(e *env) { e.doVersion(newProduceRequest(topic{name: "__consumer_offsets"}, 0, plainBatch("a")), 9) }},
	{"acks-2", func(e *env) { m := newProduceRequest(e.createTopic("t", 1), 0, plainBatch("a")); m.Acks = 2; e.do(m) }},
	{"acks-minus-2", func(e *env) { m := newProduceRequest(e.createTopic("t", 1), 0, plainBatch("a")); m.Acks = -2; e.do(m) }},
	{"acks-1", func(e *env) { m := newProduceRequest(e.createTopic("t", 1), 0, plainBatch("a")); m.Acks = 1; e.do(m) }},
	{"acks-0", func(e *env) {
		m := newProduceRequest(e.createTopic("t", 1), 0, plainBatch("a"))
		m.Acks = 0
		e.send(m, e.version(message.KeyProduce)) // gets no response, so the end offset shows the result
		e.do(newListOffsetsRequest(topic{m.Topics[0].Name, m.Topics[0].TopicID}, 0, -1))
	}},
	{"acks-0-unknown-topic", func(e *env) {
		m := newProduceRequest(topic{e.unique("no"), unknownID}, 0, plainBatch("a"))
		m.Acks = 0
		e.send(m, e.version(message.KeyProduce))
		e.do(newListOffsetsRequest(topic{name: e.unique("no"), id: unknownID}, 0, -1))
	}},
	{"not-enough-replicas", func(e *env) {
		e.do(newProduceRequest(e.createTopic("t", 1, "min.insync.replicas=2"), 0, plainBatch("a")))
	}},
	{"not-enough-replicas-acks-1", func(e *env) {
		m := newProduceRequest(e.createTopic("t", 1, "min.insync.replicas=2"), 0, plainBatch("a"))
		m.Acks = 1
		e.do(m)
	}},
	{"one-good-one-bad", func(e *env) {
		t := e.createTopic("t", 2)
		m := newProduceRequest(t, 0, plainBatch("a"))
		bad := plainBatch("b")
		bad[crcAt] ^= 1
		m.Topics[0].Partitions = append(m.Topics[0].Partitions, message.ProduceRequestPartition{Index: 1, Records: bad})
		e.do(m)
	}},
	{"partition-twice", func(e *env) {
		m := newProduceRequest(e.createTopic("t", 1), 0, plainBatch("a"))
		m.Topics[0].Partitions = append(m.Topics[0].Partitions, message.ProduceRequestPartition{Index: 0, Records: plainBatch("b")})
		e.do(m)
	}},
	{"transactional-id-unknown", func(e *env) {
		m := newProduceRequest(e.createTopic("t", 1), 0, plainBatch("a"))
		m.TransactionalID = ptr(e.unique("txn"))
		e.do(m)
	}},
	{"second-offset", func(e *env) {
		t := e.createTopic("t", 1)
		e.do(newProduceRequest(t, 0, plainBatch("a", "b")))
		e.do(newProduceRequest(t, 0, plainBatch("c")))
	}},
}}

// producerBatch describes a batch of an idempotent producer: its producer epoch, its first sequence
// number and the number of its records.
type producerBatch struct {
	epoch    wire.ProducerEpoch
	sequence wire.Sequence
	count    int
}

// sequenceCase returns a case in which one idempotent producer sends batches one after the other.
func sequenceCase(name string, steps ...producerBatch) testcase {
	return testcase{name, func(e *env) {
		t := e.createTopic("t", 1)
		a := roundTrip[*message.InitProducerIDResponse](e, &message.InitProducerIDRequest{TransactionTimeoutMs: 60_000, ProducerID: -1, ProducerEpoch: -1}, 4)
		for _, s := range steps {
			e.do(newProduceRequest(t, 0, buildBatch(batch.Template{Idempotent: true, ProducerID: a.ProducerID, ProducerEpoch: s.epoch, BaseSequence: s.sequence},
				currentTime(), strings.Split(strings.Repeat("v", s.count), "")...)))
		}
		e.do(&message.DescribeProducersRequest{Topics: []message.DescribeProducersRequestTopic{{Name: t.name, PartitionIndexes: []wire.Partition{0}}}})
	}}
}

var sequenceCases = caseGroup{"sequence", []testcase{
	sequenceCase("in-order", producerBatch{0, 0, 1}, producerBatch{0, 1, 2}, producerBatch{0, 3, 1}),
	sequenceCase("duplicate", producerBatch{0, 0, 2}, producerBatch{0, 2, 1}, producerBatch{0, 0, 2}, producerBatch{0, 2, 1}),
	sequenceCase("duplicate-older-than-five", producerBatch{0, 0, 1}, producerBatch{0, 1, 1}, producerBatch{0, 2, 1}, producerBatch{0, 3, 1}, producerBatch{0, 4, 1}, producerBatch{0, 5, 1}, producerBatch{0, 0, 1}),
	sequenceCase("gap", producerBatch{0, 0, 1}, producerBatch{0, 5, 1}),
	sequenceCase("first-not-0", producerBatch{0, 7, 1}),
	sequenceCase("overlap", producerBatch{0, 0, 3}, producerBatch{0, 1, 3}),
	sequenceCase("partly-duplicate", producerBatch{0, 0, 3}, producerBatch{0, 0, 2}),
	sequenceCase("new-epoch-from-0", producerBatch{0, 0, 1}, producerBatch{1, 0, 1}),
	sequenceCase("new-epoch-not-from-0", producerBatch{0, 0, 1}, producerBatch{1, 1, 1}),
	sequenceCase("old-epoch", producerBatch{1, 0, 1}, producerBatch{0, 1, 1}),
	sequenceCase("old-epoch-duplicate", producerBatch{0, 0, 1}, producerBatch{1, 0, 1}, producerBatch{0, 0, 1}),
	sequenceCase("epoch-negative", producerBatch{-1, 0, 1}),
	sequenceCase("sequence-negative", producerBatch{0, -1, 1}),
	sequenceCase("sequence-wraps", producerBatch{0, 0, 1}, producerBatch{0, 2147483647, 1}),
	{"unknown-producer", func(e *env) {
		e.do(newProduceRequest(e.createTopic("t", 1), 0, buildBatch(batch.Template{Idempotent: true, ProducerID: 2_000_000_001, BaseSequence: 4}, currentTime(), "a")))
	}},
	{"two-batches", func(e *env) {
		b := buildBatch(batch.Template{Idempotent: true, ProducerID: 2_000_000_002}, currentTime(), "a")
		e.do(newProduceRequest(e.createTopic("t", 1), 0, append(b, buildBatch(batch.Template{Idempotent: true, ProducerID: 2_000_000_002, BaseSequence: 1}, currentTime(), "b")...)))
	}},
	initProducerCase("init", nil, 60_000, -1, -1),
	initProducerCase("init-epoch-without-id", nil, 60_000, -1, 3),
	initProducerCase("init-id-without-epoch", nil, 60_000, 2_000_000_003, -1),
	initProducerCase("init-id-and-epoch", nil, 60_000, 2_000_000_003, 1),
	initProducerCase("init-timeout-0", nil, 0, -1, -1),
	initProducerCase("init-empty-transactional-id", ptr(""), 60_000, -1, -1),
	{"describe-producers-unknown", func(e *env) {
		t := e.createTopic("t", 1)
		e.do(&message.DescribeProducersRequest{Topics: []message.DescribeProducersRequestTopic{
			{Name: t.name, PartitionIndexes: []wire.Partition{0, 5, -1}}, {Name: e.unique("no"), PartitionIndexes: []wire.Partition{0}},
			{Name: "a b", PartitionIndexes: []wire.Partition{0}}, {Name: "", PartitionIndexes: []wire.Partition{0}}}})
	}},
}}

// initProducerCase returns a case that sends one InitProducerId request.
func initProducerCase(name string, txn *string, timeout int32, id wire.ProducerID, epoch wire.ProducerEpoch) testcase {
	return testcase{name, func(e *env) {
		m := &message.InitProducerIDRequest{TransactionalID: txn, TransactionTimeoutMs: timeout, ProducerID: id, ProducerEpoch: epoch}
		e.do(m)
	}}
}
