package batch

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// kafkaTime is the time of the records that testdata/KafkaBatches.java.txt writes, and
// kafkaAppendTime the log append time in its files v1-stamped.bin and v2-stamped.bin.
const (
	kafkaTime       wire.Timestamp = 1_600_000_000_000
	kafkaAppendTime                = kafkaTime + 77
)

// kafkaRecords returns the records that testdata/KafkaBatches.java.txt writes to the files in
// testdata. Format 0 and 1 have no headers, and format 0 has no timestamps. With a codec, the last
// record is larger. base is the offset of the first record.
func kafkaRecords(magic int, codec compress.Codec, base wire.Offset) []decodedRecord {
	size := 140000
	if codec == compress.None {
		size = 300
	}
	big := make([]byte, size)
	for i := range big {
		big[i] = byte(i*7 + i>>8)
	}
	records := []decodedRecord{
		{0, kafkaTime, []byte("key-0"), []byte("value-0"), []RecordHeader{{[]byte("h"), []byte("x")}, {[]byte("n"), nil}}},
		{1, kafkaTime - 10, nil, []byte{}, nil},
		{2, kafkaTime + 5, []byte{}, nil, nil},
		{3, kafkaTime + 1, []byte("key-3"), big, nil},
	}
	for i := range records {
		records[i].Offset += base
		if magic < 2 {
			records[i].Headers = nil
		}
		if magic == 0 {
			records[i].Timestamp = wire.NoTimestamp
		}
	}
	return records
}

// golden returns the content of a file in testdata.
func golden(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// legacyRecords returns the records of a message set, with their absolute offsets.
func legacyRecords(t testing.TB, set []byte) []decodedRecord {
	t.Helper()
	var out []decodedRecord
	for rest := set; len(rest) > 0; {
		entry, following, err := splitEntry(rest)
		if err != nil {
			t.Fatal(err)
		}
		rest = following
		m, err := parseMessage(entry)
		if err != nil {
			t.Fatal(err)
		}
		if err := m.checkCRC(); err != nil {
			t.Fatal(err)
		}
		buffer := borrowScratch()
		defer buffer.release()
		err = visitMessages(&m, buffer, plainLimit, func(r *Record) error {
			// The bytes of a compressed message are invalid when visitMessages returns.
			out = append(out, decodedRecord{r.Offset, r.Timestamp, bytes.Clone(r.Key), bytes.Clone(r.Value), nil})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return out
}

func TestReadsBatchesWrittenByKafka(t *testing.T) {
	for _, codec := range everyCodec {
		h, rest, err := Next(golden(t, fmt.Sprintf("v2-%s.bin", codec)))
		if err != nil || len(rest) > 0 {
			t.Fatalf("%s: Next returned the error %v, and %d bytes after the batch; want none", codec, err, len(rest))
		}
		if err := h.CheckCRC(); err != nil {
			t.Error(codec, err)
		}
		if err := compareRecords(kafkaRecords(2, codec, 100), unpack(t, h)); err != nil {
			t.Errorf("%s: %v", codec, err)
		}
		if h.Codec() != codec || h.MaxTimestamp() != kafkaTime+5 {
			t.Errorf("%s: header has codec %s and largest timestamp %d; want that codec, and 1600000000005", codec, h.Codec(), h.MaxTimestamp())
		}
	}
	stamped := Header(golden(t, "v2-stamped.bin"))
	for _, r := range unpack(t, stamped) {
		if r.Timestamp != kafkaAppendTime {
			t.Errorf("record %d of a batch with log append time has time %d, want %d", r.Offset, r.Timestamp, kafkaAppendTime)
		}
	}
}

func TestReadsMessageSetsWrittenByKafka(t *testing.T) {
	for magic := range 2 {
		for _, codec := range legacyCodecs {
			set := golden(t, fmt.Sprintf("v%d-%s.bin", magic, codec))
			want := kafkaRecords(magic, codec, 100)
			if err := compareRecords(want, legacyRecords(t, set)); err != nil {
				t.Errorf("format %d, %s: %v", magic, codec, err)
			}
			var b Builder
			h, err := FromLegacy(&b, set, plainLimit)
			if err != nil {
				t.Fatalf("format %d, %s: %v", magic, codec, err)
			}
			if err := h.CheckCRC(); err != nil || h.Codec() != codec || h.BaseOffset() != 0 || h.Count() != 4 {
				t.Errorf("format %d, %s: converted batch has codec %s, base offset %d, %d records and the checksum error %v; want the same codec, base offset 0, 4 records and no checksum error",
					magic, codec, h.Codec(), h.BaseOffset(), h.Count(), err)
			}
			if err := compareRecords(kafkaRecords(magic, codec, 0), unpack(t, h)); err != nil {
				t.Errorf("format %d, %s, converted: %v", magic, codec, err)
			}
		}
	}
	var b Builder
	h, err := FromLegacy(&b, golden(t, "v1-stamped.bin"), plainLimit)
	if err != nil {
		t.Fatal(err)
	}
	if h.TimestampType() != LogAppendTime || h.MaxTimestamp() != kafkaAppendTime {
		t.Errorf("set with log append time was converted to type %d and time %d; want type %d and time %d",
			h.TimestampType(), h.MaxTimestamp(), LogAppendTime, kafkaAppendTime)
	}
}

// Without a codec, there is only one way to write a batch: Kafka's bytes and ours must be equal.
func TestWritesWhatKafkaWrites(t *testing.T) {
	ours := build(t, Template{BaseOffset: 100, LeaderEpoch: -1}, kafkaRecords(2, compress.None, 100))
	if theirs := golden(t, "v2-none.bin"); !bytes.Equal(ours, theirs) {
		t.Errorf("got  % x\nwant % x", ours, theirs)
	}
	ours = build(t, Template{Idempotent: true, ProducerID: 4711, ProducerEpoch: 3, BaseSequence: 40, Transactional: true},
		kafkaRecords(2, compress.None, 0))
	if theirs := golden(t, "v2-producer.bin"); !bytes.Equal(ours, theirs) {
		t.Errorf("with a producer: got  % x\nwant % x", ours, theirs)
	}
	for magic := range int8(2) {
		for _, codec := range legacyCodecs {
			theirs := golden(t, fmt.Sprintf("v%d-%s.bin", magic, codec))
			ours, err := ToLegacy(nil, golden(t, fmt.Sprintf("v2-%s.bin", codec)), magic, 0, plainLimit)
			if err != nil {
				t.Fatal(err)
			}
			if codec == compress.None && !bytes.Equal(ours, theirs) {
				t.Errorf("format %d: got  % x\nwant % x", magic, ours, theirs)
			}
			if err := compareRecords(kafkaRecords(int(magic), codec, 100), legacyRecords(t, ours)); err != nil {
				t.Errorf("format %d, %s: %v", magic, codec, err)
			}
			// The two compressed messages must have the same format number, attributes, time (only
			// in format 1) and length of the key, which is null. The compressed bytes after these
			// fields may differ.
			head := messageTimestampAt + 8*int(magic) + 4
			if codec != compress.None && !bytes.Equal(ours[messageMagicAt:head], theirs[messageMagicAt:head]) {
				t.Errorf("format %d, %s: compressed message begins with % x, want % x", magic, codec, ours[:head], theirs[:head])
			}
		}
	}
}

func TestMarkersAreEqualToThoseOfKafka(t *testing.T) {
	for name, commit := range map[string]bool{"marker-commit.bin": true, "marker-abort.bin": false} {
		want := Marker{Commit: commit, ProducerID: 4711, ProducerEpoch: 3, CoordinatorEpoch: 12}
		theirs := golden(t, name)
		var b Builder
		ours, err := BuildMarker(&b, want, kafkaTime, 6)
		if err != nil || !bytes.Equal(ours, theirs) {
			t.Errorf("%s: %v\ngot  % x\nwant % x", name, err, ours, theirs)
		}
		if got, err := ParseMarker(Header(theirs)); err != nil || got != want {
			t.Errorf("%s: ParseMarker returned %+v, %v; want the marker that Kafka wrote", name, got, err)
		}
	}
	if _, err := ParseMarker(Header(golden(t, "v2-none.bin"))); err == nil {
		t.Error("ParseMarker accepted a batch of data, want an error")
	}
}

// verdicts.txt has the results of Kafka's LogValidator for the batches in the files verdict-*.bin.
// Validate must return the same results.
func TestValidateDecidesLikeKafka(t *testing.T) {
	for line := range strings.Lines(string(golden(t, "verdicts.txt"))) {
		// The fields are: name of the case, version of the Produce request, whether the topic is
		// compacted, whether it has log append time, TimestampBeforeMax, TimestampAfterMax, error
		// code, message, and the errors that are about one record each.
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(f) != 9 {
			t.Fatalf("line has %d fields, want 9: %q", len(f), line)
		}
		t.Run(f[0], func(t *testing.T) {
			o := clientOptions()
			o.Now, o.DeepCompressed = kafkaTime, true
			version, err := strconv.Atoi(f[1])
			if err != nil {
				t.Fatal(err)
			}
			o.ProduceVersion, o.Compacted = int16(version), f[2] == "true"
			if f[3] == "true" {
				o.TimestampType = LogAppendTime
			}
			if o.TimestampBeforeMax, err = strconv.ParseInt(f[4], 10, 64); err != nil {
				t.Fatal(err)
			}
			if o.TimestampAfterMax, err = strconv.ParseInt(f[5], 10, 64); err != nil {
				t.Fatal(err)
			}
			got, refusal := Validate(golden(t, "verdict-"+f[0]+".bin"), &o)
			compareVerdict(t, f, got, refusal)
		})
	}
}

// otherMessageThanKafka has the cases in which only the error code must be that of Kafka, and the
// messages may differ. There are two reasons. For all malformed records, this package has the same
// message. And in a set of uncompressed messages of an old format, Kafka gives every record the
// index 0, and stops at the first error, while this package gives each record its own index, and
// goes on.
var otherMessageThanKafka = []string{
	"count-and-records-differ", "more-counted", "header-count",
	"format-0-none-null-key", "format-1-none-null-key", "format-1-none-late",
}

// compareVerdict compares the result of Validate with that of Kafka in f, a line of verdicts.txt.
func compareVerdict(t *testing.T, f []string, got Result, refusal *Refusal) {
	code, message, recordErrors := f[6], f[7], f[8]
	if refusal == nil {
		if code != "NONE" {
			t.Fatalf("batch was accepted; Kafka refuses it with %s: %s", code, message)
		}
		if err := got.Batch.CheckCRC(); err != nil || got.Batch.Count() != 4 {
			t.Errorf("accepted batch has the checksum error %v, and %d records; want no checksum error, and 4 records", err, got.Batch.Count())
		}
		return
	}
	if refusal.Code.String() != code {
		t.Fatalf("batch was refused with %s (%s); Kafka returns %s: %s", refusal.Code, refusal.Message, code, message)
	}
	var ours []string
	for _, r := range refusal.Records {
		ours = append(ours, fmt.Sprintf("%d=%s", r.Index, r.Message))
	}
	if slices.Contains(otherMessageThanKafka, f[0]) {
		return
	}
	if refusal.Message != message {
		t.Errorf("message %q\nKafka's  %q", refusal.Message, message)
	}
	if joined := strings.Join(ours, "|"); joined != recordErrors {
		t.Errorf("records %q\nKafka's  %q", joined, recordErrors)
	}
}
