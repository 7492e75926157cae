package batch

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

var everyCodec = []compress.Codec{compress.None, compress.Gzip, compress.Snappy, compress.LZ4, compress.Zstd}

// legacyCodecs are the codecs of message formats 0 and 1, which do not have zstd.
var legacyCodecs = everyCodec[:4]

// plainLimit is the limit on uncompressed bytes in tests that do not need a lower one.
const plainLimit = 64 << 20

// clientOptions returns the options of Validate that most tests use: for a batch of a client, a
// topic with default settings, and the latest produce version.
func clientOptions() Options {
	return Options{
		TopicPartition: wire.TopicPartition{Topic: "orders", Partition: 3}, ProduceVersion: 11,
		Now: 1_700_000_000_000, TimestampBeforeMax: math.MaxInt64, TimestampAfterMax: 3_600_000,
		MaxMessageBytes: 1 << 20, MaxPlainBytes: plainLimit,
	}
}

// decodedRecord is a record in a form that tests can compare: all its headers are decoded.
type decodedRecord struct {
	Offset     wire.Offset
	Timestamp  wire.Timestamp
	Key, Value []byte
	Headers    []RecordHeader
}

// build returns a whole batch, with the given records and the header fields of template. Its type
// is [Header], which has all bytes of the batch.
func build(t testing.TB, template Template, records []decodedRecord) Header {
	t.Helper()
	var b Builder
	b.Reset(template)
	for _, r := range records {
		want := b.SizeWith(r.Timestamp, r.Key, r.Value, r.Headers)
		if err := b.Append(r.Timestamp, r.Key, r.Value, r.Headers); err != nil {
			t.Fatal(err)
		}
		if b.Size() != want {
			t.Fatalf("SizeWith returned %d, but then the batch has %d bytes", want, b.Size())
		}
	}
	h, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	if template.Codec == compress.None && len(h) != b.Size() {
		t.Fatalf("Size returned %d, but the finished batch has %d bytes", b.Size(), len(h))
	}
	return h
}

// unpack returns the records of a batch.
func unpack(t testing.TB, h Header) []decodedRecord {
	t.Helper()
	plain, err := h.Plain(nil, plainLimit)
	if err != nil {
		t.Fatal(err)
	}
	var out []decodedRecord
	var r Record
	it := h.Iterate(plain)
	for it.Next(&r) {
		out = append(out, decodedRecord{r.Offset, r.Timestamp, r.Key, r.Value, r.Headers(nil)})
	}
	if err := it.Err(); err != nil {
		t.Fatal(err)
	}
	return out
}

// compareRecords returns an error unless a and b have equal records. Null differs from empty.
func compareRecords(a, b []decodedRecord) error {
	if len(a) != len(b) {
		return fmt.Errorf("lists have %d and %d records, want the same", len(a), len(b))
	}
	for i := range a {
		if !a[i].equal(b[i]) {
			return fmt.Errorf("record %d differs: %+v and %+v", i, a[i], b[i])
		}
	}
	return nil
}

func (r decodedRecord) equal(o decodedRecord) bool {
	equal := r.Offset == o.Offset && r.Timestamp == o.Timestamp && sameBytes(r.Key, o.Key) && sameBytes(r.Value, o.Value) &&
		len(r.Headers) == len(o.Headers)
	for i := 0; equal && i < len(r.Headers); i++ {
		equal = sameBytes(r.Headers[i].Key, o.Headers[i].Key) && sameBytes(r.Headers[i].Value, o.Headers[i].Value)
	}
	return equal
}

func sameBytes(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

func TestValidateReturnsAValidBatchUnchanged(t *testing.T) {
	records := []decodedRecord{
		{0, 1_699_999_999_000, []byte("k"), []byte("v"), nil},
		{1, 1_699_999_998_000, nil, []byte{}, []RecordHeader{{[]byte("h"), nil}, {[]byte{}, []byte("x")}}},
		{2, 1_699_999_999_500, []byte{}, nil, nil},
		{3, -1, bytes.Repeat([]byte("key"), 100), bytes.Repeat([]byte("value"), 20000), nil},
	}
	for _, codec := range everyCodec {
		for _, deep := range []bool{false, true} {
			h := build(t, Template{Codec: codec}, records)
			o := clientOptions()
			o.DeepCompressed = deep
			before := bytes.Clone(h)
			got, refusal := Validate(h, &o)
			if refusal != nil {
				t.Fatalf("%s: %+v", codec, refusal)
			}
			if got.Rewritten || !bytes.Equal(before, got.Batch) || &got.Batch[0] != &h[0] {
				t.Errorf("%s: Validate changed or copied a batch that needs no change", codec)
			}
			if err := compareRecords(records, unpack(t, got.Batch)); err != nil {
				t.Errorf("%s: %v", codec, err)
			}
			if got.Batch.MaxTimestamp() != 1_699_999_999_500 {
				t.Errorf("%s: largest timestamp is %d, want 1699999999500", codec, got.Batch.MaxTimestamp())
			}
		}
	}
}

func TestCheckLevelAcceptsTheDefaultLevel(t *testing.T) {
	for _, codec := range everyCodec {
		if err := compress.CheckLevel(codec, compress.DefaultLevel); err != nil {
			t.Error(err)
		}
	}
}
