package batch

import (
	"bytes"
	"encoding/binary"
	"math"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// changedBatch builds a valid batch, changes it with f, and then computes its checksum again.
func changedBatch(t *testing.T, codec compress.Codec, f func(h Header)) Header {
	h := build(t, Template{Codec: codec}, kafkaRecords(2, compress.None, 0))
	f(h)
	h.SetCRC()
	return h
}

// testdata/verdicts.txt has no lines for the refusals of this test. Most of them come from checks
// that Kafka makes outside of its class LogValidator, or from checks that only this package makes.
func TestRefusals(t *testing.T) {
	none := func(Header) {}
	for _, c := range []struct {
		name          string
		batch         []byte
		changeOptions func(o *Options) // nil: clientOptions are used unchanged
		wantCode      wire.ErrorCode
		wantText      string // part of the message
	}{
		{"no bytes", nil, nil, wire.ErrInvalidRecord, "must have at least one record batch"},
		{"batch cut short", changedBatch(t, compress.None, none)[:100], nil, wire.ErrInvalidRecord, "must have at least one record batch"},
		{"bytes after the batch", append(changedBatch(t, compress.None, none), 0), nil, wire.ErrInvalidRecord, "exactly one record batch"},
		{"negative length", changedBatch(t, compress.None, func(h Header) { h[lengthAt] = 0xff }), nil, wire.ErrCorruptMessage, "impossible length"},
		{"base offset above 0", changedBatch(t, compress.None, func(h Header) { h.SetBaseOffset(7) }), nil, wire.ErrInvalidRecord, "should be 0, but it is 7"},
		{"one byte larger than max.message.bytes", changedBatch(t, compress.None, none), func(o *Options) { o.MaxMessageBytes = 414 }, wire.ErrMessageTooLarge, "is 415 bytes which exceeds the maximum configured value of 414. That is the topic's max.message.bytes"},
		{"unknown codec", changedBatch(t, compress.None, func(h Header) { h[attributesAt+1] |= 5 }), nil, wire.ErrUnsupportedCompressionType, "type id: 5"},
		{"negative producer epoch", changedBatch(t, compress.None, func(h Header) {
			binary.BigEndian.PutUint64(h[producerIDAt:], 7)
			binary.BigEndian.PutUint32(h[baseSequenceAt:], 0)
		}), nil, wire.ErrInvalidRecord, "producer epoch -1"},
		{"transaction without a producer", changedBatch(t, compress.None, func(h Header) { h[attributesAt+1] |= transactionalBit }), nil,
			wire.ErrInvalidRecord, "without a producerId"},
		{"largest time in the header is 5 ms after Now", changedBatch(t, compress.LZ4, none), func(o *Options) { o.TimestampAfterMax = 3 }, wire.ErrInvalidTimestamp, "invalid timestamp"},
		{"corrupt gzip", changedBatch(t, compress.Gzip, func(h Header) { h[HeaderSize] = 0 }), func(o *Options) { o.DeepCompressed = true },
			wire.ErrInvalidRecord, "corrupt compressed data"},
		{"expands beyond the limit", changedBatch(t, compress.Gzip, none), func(o *Options) { o.DeepCompressed, o.MaxPlainBytes = true, 100 },
			wire.ErrMessageTooLarge, "limit 100 bytes"},
		{"too large without its compression", build(t, Template{Codec: compress.Gzip}, []decodedRecord{{0, kafkaTime, nil, make([]byte, 2000), nil}}), func(o *Options) {
			o.Recompress, o.MaxMessageBytes = true, 1000
		}, wire.ErrMessageTooLarge, "Message batch size is "},
		{"unknown format", append([]byte{magicAt: 9}, make([]byte, 80)...), func(o *Options) { o.ProduceVersion = 2 }, wire.ErrCorruptMessage, "Invalid magic"},
		{"message set cut short", golden(t, "v1-none.bin")[:200], func(o *Options) { o.ProduceVersion = 2 }, wire.ErrInvalidRecord, "cut short"},
		{"message set with two compressed messages", append(golden(t, "v1-gzip.bin"), golden(t, "v1-gzip.bin")...), func(o *Options) { o.ProduceVersion = 2 },
			wire.ErrInvalidRecord, "more than one batch"},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := clientOptions()
			o.Now = kafkaTime
			if c.changeOptions != nil {
				c.changeOptions(&o)
			}
			_, refusal := Validate(c.batch, &o)
			if refusal == nil {
				t.Fatal("batch was accepted, want a refusal")
			}
			if refusal.Code != c.wantCode || !strings.Contains(refusal.Message, c.wantText) {
				t.Errorf("refused with %s: %s; want %s: ...%s...", refusal.Code, refusal.Message, c.wantCode, c.wantText)
			}
		})
	}
}

// A batch with any flipped bit is refused. Only the leader epoch may have any value, because the
// broker sets it.
func TestEveryFlippedBitIsRefused(t *testing.T) {
	valid := build(t, Template{}, kafkaRecords(2, compress.None, 0))
	o := clientOptions()
	o.Now = kafkaTime
	for i := range len(valid) * 8 {
		if at := i / 8; at >= leaderEpochAt && at < magicAt {
			continue
		}
		b := bytes.Clone(valid)
		b[i/8] ^= 1 << (i % 8)
		if _, refusal := Validate(b, &o); refusal == nil {
			t.Errorf("batch with bit %d of byte %d flipped was accepted", i%8, i/8)
		}
	}
}

func TestLogAppendTimeIsStamped(t *testing.T) {
	for _, codec := range everyCodec {
		h := build(t, Template{Codec: codec}, kafkaRecords(2, compress.None, 0))
		o := clientOptions()
		o.TimestampType = LogAppendTime
		got, refusal := Validate(h, &o)
		if refusal != nil || got.Rewritten {
			t.Fatalf("%s: refusal is %+v, rewritten %v; want neither", codec, refusal, got.Rewritten)
		}
		if err := got.Batch.CheckCRC(); err != nil || got.Batch.MaxTimestamp() != o.Now {
			t.Errorf("%s: checksum error is %v, largest timestamp %d; want none, and the time of the broker", codec, err, got.Batch.MaxTimestamp())
		}
		for _, r := range unpack(t, got.Batch) {
			if r.Timestamp != o.Now {
				t.Errorf("%s: a record has the time %d, want that of the broker", codec, r.Timestamp)
			}
		}
	}
}

// Some clients write a wrong largest timestamp, or none. Validate corrects it, because lookups by
// time need it.
func TestMaxTimestampIsRepaired(t *testing.T) {
	for _, codec := range []compress.Codec{compress.None, compress.LZ4} {
		h := changedBatch(t, codec, func(h Header) { h.setMaxTimestamp(-1) })
		o := clientOptions()
		got, refusal := Validate(h, &o)
		if refusal != nil || got.Batch.MaxTimestamp() != kafkaTime+5 || got.Batch.CheckCRC() != nil {
			t.Errorf("%s: Validate returned the refusal %v, and a batch with the largest timestamp %d; want no refusal, and 1600000000005", codec, refusal, got.Batch.MaxTimestamp())
		}
	}
}

func TestRecordsAreRenumbered(t *testing.T) {
	want := kafkaRecords(2, compress.None, 0)
	want = append(want, make([]decodedRecord, 200)...) // so that some offset deltas take two bytes
	for i := range want {
		want[i].Offset = wire.Offset(i)
	}
	for _, codec := range everyCodec {
		h := build(t, Template{}, want)
		r := cursor{b: h.Records()}
		// Swap the offset deltas 0 and 1, 2 and 3, and so on. Old versions of librdkafka and others
		// have written wrong deltas too.
		for range h.Count() {
			size := r.varint()
			body := cursor{b: r.b[:size]}
			body.byte()
			body.varlong()
			// In the zig-zag encoding, the lowest bit of the byte is the sign. So this flips the
			// lowest bit of the number itself.
			body.b[0] ^= 2
			r.b = r.b[size:]
		}
		h.SetCRC()
		o := clientOptions()
		o.Recompress, o.Codec = codec != compress.None, codec
		got, refusal := Validate(h, &o)
		if refusal != nil || !got.Rewritten {
			t.Fatalf("%s: refusal is %+v, rewritten %v; want a rewritten batch", codec, refusal, got.Rewritten)
		}
		if err := compareRecords(want, unpack(t, got.Batch)); err != nil || got.Batch.CheckCRC() != nil {
			t.Errorf("%s: records: %v, checksum: %v; want the original records, and no error", codec, err, got.Batch.CheckCRC())
		}
	}
}

func TestRecompress(t *testing.T) {
	want := kafkaRecords(2, compress.None, 0)
	for _, from := range everyCodec {
		for _, to := range everyCodec {
			template := Template{
				Codec: from, Idempotent: true, ProducerID: 5, ProducerEpoch: 6, BaseSequence: math.MaxInt32, Transactional: true,
			}
			o := clientOptions()
			o.Recompress, o.Codec = true, to
			got, refusal := Validate(build(t, template, want), &o)
			if refusal != nil || got.Rewritten != (from != to) {
				t.Fatalf("%s to %s: refusal is %+v, rewritten %v; want a batch that is rewritten only if the codec changes", from, to, refusal, got.Rewritten)
			}
			b := got.Batch
			if b.Codec() != to || b.ProducerID() != 5 || b.ProducerEpoch() != 6 || b.LastSequence() != 2 || !b.Transactional() {
				t.Errorf("%s to %s: header is %x; want the new codec, and all else as before", from, to, []byte(b[:HeaderSize]))
			}
			if err := compareRecords(want, unpack(t, b)); err != nil || b.CheckCRC() != nil || b.Size() != len(b) {
				t.Errorf("%s to %s: records: %v, checksum: %v, size %d of %d bytes; want the original records, and a header that matches",
					from, to, err, b.CheckCRC(), b.Size(), len(b))
			}
		}
	}
}

func TestLegacyProduceIsConverted(t *testing.T) {
	for _, name := range []string{"v0-none", "v0-gzip", "v0-snappy", "v0-lz4", "v1-none", "v1-gzip", "v1-snappy", "v1-lz4"} {
		for _, timestampType := range []TimestampType{CreateTime, LogAppendTime} {
			o := clientOptions()
			o.ProduceVersion, o.TimestampType = 2, timestampType
			o.Recompress, o.Codec = name == "v0-none", compress.Zstd
			got, refusal := Validate(golden(t, name+".bin"), &o)
			if refusal != nil || !got.Rewritten {
				t.Fatalf("%s: refusal is %+v, rewritten %v; want a rewritten batch", name, refusal, got.Rewritten)
			}
			codec := name[len("v0-"):]
			if o.Recompress {
				codec = "zstd"
			}
			if b := got.Batch; b.Codec().String() != codec || b.CheckCRC() != nil || b.BaseOffset() != 0 || b.Count() != 4 {
				t.Errorf("%s: converted batch has the codec %s, or a wrong header; want codec %s and 4 records from offset 0", name, b.Codec(), codec)
			}
			if timestampType == LogAppendTime && got.Batch.MaxTimestamp() != o.Now {
				t.Errorf("%s: largest timestamp is %d, want %d, the time of the broker", name, got.Batch.MaxTimestamp(), o.Now)
			}
		}
	}
}

func TestInternalMarkersPass(t *testing.T) {
	var b Builder
	h, err := BuildMarker(&b, Marker{ProducerID: 1}, kafkaTime, 0)
	if err != nil {
		t.Fatal(err)
	}
	o := clientOptions()
	o.Internal, o.Compacted, o.Recompress, o.Codec = true, true, true, compress.Gzip
	got, refusal := Validate(h, &o)
	if refusal != nil || got.Rewritten {
		t.Errorf("marker was refused or rewritten: %+v", refusal)
	}
}

func TestValidateAllocatesNothing(t *testing.T) {
	for _, codec := range everyCodec {
		h := build(t, Template{Codec: codec}, kafkaRecords(2, compress.None, 0))
		o := clientOptions()
		if n := testing.AllocsPerRun(100, func() {
			if _, refusal := Validate(h, &o); refusal != nil {
				t.Fatal(refusal)
			}
		}); n > 0 {
			t.Errorf("%s: Validate made %v allocations, want none", codec, n)
		}
	}
}

func TestLookup(t *testing.T) {
	for _, codec := range everyCodec {
		testLookup(t, codec, plainLimit)
	}
}

// FirstAtOrAfter and MaxTimestampRecord also work on records that are too large to be decompressed
// as a whole. Such batches are accepted, so lookups must find their records.
func TestLookupInPieces(t *testing.T) {
	for _, codec := range everyCodec {
		testLookup(t, codec, 1)
		large := make([]byte, 300<<10)
		h := build(t, Template{Codec: codec}, []decodedRecord{{0, 10, nil, large, nil}, {1, 30, large, nil, nil}, {2, 20, nil, large, nil}})
		if o, at, found, err := FirstAtOrAfter(h, 20, 2, 1000); err != nil || !found || o != 2 || at != 20 {
			t.Errorf("%s: FirstAtOrAfter returned offset %d with time %d, %v, %v; want 2 with 20", codec, o, at, found, err)
		}
		if o, at, found, err := MaxTimestampRecord(h, 1000); err != nil || !found || o != 1 || at != 30 {
			t.Errorf("%s: MaxTimestampRecord returned offset %d with time %d, %v, %v; want 1 with 30", codec, o, at, found, err)
		}
		if codec == compress.None {
			continue
		}
		// This batch has only the first half of the compressed records.
		cut := Header(h[:len(h)-len(h.Records())/2])
		if _, _, found, err := FirstAtOrAfter(cut, 30, 2, 1000); err == nil || found {
			t.Errorf("%s: FirstAtOrAfter of a batch that is cut short returned found = %v, %v; want an error", codec, found, err)
		}
	}
}

func testLookup(t *testing.T, codec compress.Codec, limit int) {
	t.Helper()
	h := build(t, Template{Codec: codec, BaseOffset: 100}, kafkaRecords(2, compress.None, 100))
	for _, c := range []struct {
		timestamp  wire.Timestamp
		minOffset  wire.Offset
		wantOffset wire.Offset
		wantTime   wire.Timestamp
		wantFound  bool
	}{
		{0, 0, 100, kafkaTime, true},
		{0, 101, 101, kafkaTime - 10, true},
		{kafkaTime + 1, 0, 102, kafkaTime + 5, true},
		{kafkaTime + 1, 103, 103, kafkaTime + 1, true},
		{kafkaTime + 5, 103, 0, 0, false},
		{kafkaTime + 6, 0, 0, 0, false},
		{0, 104, 0, 0, false},
	} {
		o, at, found, err := FirstAtOrAfter(h, c.timestamp, c.minOffset, limit)
		if err != nil || o != c.wantOffset || at != c.wantTime || found != c.wantFound {
			t.Errorf("%s: %+v: FirstAtOrAfter returned offset %d with time %d, %v, %v", codec, c, o, at, found, err)
		}
	}
	if o, at, found, err := MaxTimestampRecord(h, limit); err != nil || !found || o != 102 || at != kafkaTime+5 {
		t.Errorf("%s: MaxTimestampRecord returned offset %d with time %d, %v, %v; want 102 with 1600000000005", codec, o, at, found, err)
	}
}

// A request may have the same partition many times, each time with a batch that has
// [MaxRecordErrors] errors. So the number of record errors is limited for each batch, and also for
// the whole request (ErrorsLeft).
func TestRecordErrorsOfARequestAreBounded(t *testing.T) {
	errorsLeft := 5
	reported := 0
	for range 4 {
		o := clientOptions()
		o.Compacted, o.ErrorsLeft = true, &errorsLeft
		_, refusal := Validate(build(t, Template{}, []decodedRecord{{Value: []byte("a")}, {Value: []byte("b")}, {Value: []byte("c")}}), &o)
		if refusal == nil || refusal.Code != wire.ErrInvalidRecord {
			t.Fatalf("refusal is %+v, want INVALID_RECORD", refusal)
		}
		reported += len(refusal.Records)
	}
	if reported != 5 || errorsLeft != 0 {
		t.Errorf("refusals have the errors of %d records, and %d more are allowed; want 5 and 0", reported, errorsLeft)
	}
}
