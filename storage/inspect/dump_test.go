package inspect

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// kafkaDump has what Kafka's DumpLogSegments prints for the files of kafkaClean, with the options
// --print-data-log, --offsets-decoder or --transaction-log-decoder.
const kafkaDump = "testdata/kafka-4.4/clean.dump.txt.gz"

// readKafkaDump returns the lines of kafkaDump by the name of the file that they are about.
func readKafkaDump(t *testing.T) map[string][]string {
	t.Helper()
	f, err := os.Open(kafkaDump)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	r, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]string{}
	name := ""
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSuffix(line, "\n")
		if next, ok := strings.CutPrefix(line, "Dumping "); ok {
			name = next
			files[name] = nil
		} else if !strings.HasPrefix(line, "Log starting offset") && !strings.HasSuffix(line, " is empty.") {
			files[name] = append(files[name], line)
		}
	}
	return files
}

// inKafkasForm returns an item as DumpLogSegments prints it.
func inKafkasForm(t *testing.T, item Item) string {
	t.Helper()
	optional := func(o wire.Offset) string {
		if o < 0 {
			return "OptionalLong.empty"
		}
		return fmt.Sprintf("OptionalLong[%d]", o)
	}
	switch i := item.(type) {
	case *Batch:
		horizon := "OptionalLong.empty"
		if i.DeleteHorizon != nil {
			horizon = fmt.Sprintf("OptionalLong[%d]", *i.DeleteHorizon)
		}
		return fmt.Sprintf("baseOffset: %d lastOffset: %d count: %d baseSequence: %d lastSequence: %d producerId: %d producerEpoch: %d partitionLeaderEpoch: %d isTransactional: %t isControl: %t deleteHorizonMs: %s position: %d %s: %d size: %d magic: %d compresscodec: %s crc: %d isvalid: %t",
			i.BaseOffset, i.LastOffset, i.Count, i.BaseSequence, i.LastSequence, i.ProducerID, i.ProducerEpoch, i.LeaderEpoch, i.Transactional, i.Control, horizon,
			i.Position, i.TimestampType, i.MaxTimestamp, i.Size, i.Magic, i.Codec, i.CRC, i.Valid)
	case *Record:
		return recordInKafkasForm(i)
	case *OffsetEntry:
		return fmt.Sprintf("offset: %d position: %d", i.Offset, i.Position)
	case *TimeEntry:
		return fmt.Sprintf("timestamp: %d offset: %d", i.Timestamp, i.Offset)
	case *AbortedTransaction:
		return fmt.Sprintf("version: %d producerId: %d firstOffset: %d lastOffset: %d lastStableOffset: %d", i.Version, i.ProducerID, i.First, i.Last, i.LastStable)
	case *Producer:
		line := fmt.Sprintf("producerId: %d producerEpoch: %d coordinatorEpoch: %d currentTxnFirstOffset: %s lastTimestamp: %d", i.ID, i.Epoch, i.CoordinatorEpoch, optional(i.TransactionStart), i.LastTimestamp)
		for _, b := range i.Batches {
			line += fmt.Sprintf(" firstSequence: %d lastSequence: %d lastOffset: %d offsetDelta: %d timestamp: %d", b.FirstSequence, b.LastSequence, b.LastOffset, b.OffsetDelta, b.Timestamp)
		}
		return line
	}
	t.Fatalf("an item of type %s is not expected", item.Type())
	return ""
}

func recordInKafkasForm(r *Record) string {
	size := func(b []byte) int {
		if b == nil {
			return -1
		}
		return len(b)
	}
	var headers []string
	for _, h := range r.Headers {
		headers = append(headers, string(h.Key))
	}
	line := fmt.Sprintf("| offset: %d CreateTime: %d keySize: %d valueSize: %d sequence: %d headerKeys: [%s]", r.Offset, r.Timestamp, size(r.Key), size(r.Value), r.Sequence, strings.Join(headers, ","))
	text := func(b []byte) string { return string([]rune(string(b))) } // replaces what is not UTF-8, as Java does
	if r.Decoded == nil {
		if r.Key != nil {
			line += " key: " + text(r.Key)
		}
		if r.Value != nil {
			line += " payload: " + text(r.Value)
		}
		return line
	}
	if r.Decoded.Name == "EndTxnMarker" {
		kind := map[string]string{`{"type":0}`: "ABORT", `{"type":1}`: "COMMIT"}[string(r.Decoded.Key)]
		epoch := strings.Trim(string(r.Decoded.Value), `{}`)[len(`"coordinatorEpoch":`):]
		return line + fmt.Sprintf(" endTxnMarker: %s coordinatorEpoch: %s", kind, epoch)
	}
	line += fmt.Sprintf(` key: {"type":"%d","data":%s}`, r.Key[1], r.Decoded.Key)
	if r.Value == nil {
		return line + " payload: <DELETE>"
	}
	return line + fmt.Sprintf(` payload: {"version":"%d","data":%s}`, r.Decoded.Version, r.Decoded.Value)
}

// payload splits the line of a decoded record before its value.
var payload = regexp.MustCompile(`^(.* payload: )(\{"version":"\d+","data":)(.*)\}$`)

// isSameLine compares a line with one of Kafka. In the value of a decoded record, Kafka leaves out
// the tagged fields that have their default value, and writes null for an array that is null. Dump
// writes such an array as an empty one.
func isSameLine(t *testing.T, got, want string) bool {
	t.Helper()
	a, b := payload.FindStringSubmatch(got), payload.FindStringSubmatch(want)
	if a == nil || b == nil {
		return got == want
	}
	var x, y any
	if err := json.Unmarshal([]byte(a[3]), &x); err != nil {
		t.Fatalf("%v in %s", err, a[3])
	}
	if err := json.Unmarshal([]byte(b[3]), &y); err != nil {
		t.Fatalf("%v in %s", err, b[3])
	}
	return a[1] == b[1] && a[2] == b[2] && isSameValue(x, y)
}

// isSameValue reports whether the JSON value x of Dump is the same as the value y of Kafka. An
// object in x may have more fields than the one in y, if these fields have default values. An empty
// array in x is the same as null in y.
func isSameValue(x, y any) bool {
	switch want := y.(type) {
	case map[string]any:
		got, ok := x.(map[string]any)
		for name, v := range got {
			if w, has := want[name]; has && !isSameValue(v, w) || !has && !isDefault(v) {
				return false
			}
		}
		return ok && len(got) >= len(want)
	case []any:
		got, ok := x.([]any)
		if !ok || len(got) != len(want) {
			return false
		}
		for i := range got {
			if !isSameValue(got[i], want[i]) {
				return false
			}
		}
		return true
	}
	empty, _ := x.([]any)
	return reflect.DeepEqual(x, y) || y == nil && empty != nil && len(empty) == 0
}

func isDefault(v any) bool {
	switch v {
	case nil, false, 0.0, -1.0, wire.UUID{}.String():
		return true
	}
	return false
}

// Dump shows the same as Kafka's DumpLogSegments, field by field.
func TestDumpAgreesWithKafka(t *testing.T) {
	want := readKafkaDump(t)
	s, err := openPlace(osFS, place{logDirectory: kafkaClean})
	if err != nil {
		t.Fatal(err)
	}
	name, line, comparedLines := "", 0, 0
	endFile := func() {
		if lines, ok := want[name]; ok && line != len(lines) {
			t.Errorf("%s has %d items, want %d", name, line, len(lines))
		}
		delete(want, name)
	}
	if err := s.Dump(DumpOptions{Records: true}, func(item Item) error {
		if f, ok := item.(*File); ok {
			endFile()
			name, line = strings.TrimPrefix(f.Path, kafkaClean+"/"), 0
			return nil
		}
		if list, ok := want[name]; ok && line < len(list) {
			if got := inKafkasForm(t, item); !isSameLine(t, got, list[line]) {
				t.Errorf("%s\ngot  %s\nwant %s", name, got, list[line])
			}
			line++
			comparedLines++
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	endFile()
	if len(want) > 0 || comparedLines < 300 {
		t.Errorf("%d lines were compared, and %v were not shown; want 300 or more, and all files", comparedLines, want)
	}
}

// outline returns what Dump shows, in a short form: "3" is a batch with the base offset 3, "3!" one
// with a wrong checksum, "[8,16)" are invalid bytes, and "i3" is an index entry for offset 3. "3w"
// is a batch that is not whole in the segment's file: the rest is in the write-ahead log.
func outline(t *testing.T, fsys vfs.FS, path string, o DumpOptions) string {
	t.Helper()
	p, err := locate(fsys, path)
	if err != nil {
		t.Fatal(err)
	}
	s, err := openPlace(fsys, p)
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	if err := s.Dump(o, func(item Item) error {
		switch i := item.(type) {
		case *Batch:
			text := fmt.Sprint(i.BaseOffset)
			if !i.Valid {
				text += "!"
			}
			if i.Restored {
				text += "w"
			}
			out = append(out, text)
		case *Invalid:
			out = append(out, fmt.Sprintf("[%d,%d)", i.From, i.To))
		case *OffsetEntry:
			out = append(out, fmt.Sprintf("i%d", i.Offset))
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return strings.Join(out, " ")
}

// Dump begins at an offset, ends after a number of batches in each file, and continues after
// damage.
func TestDumpOfADamagedLog(t *testing.T) {
	fsys, size := uniformLog(t, 15, true)
	for _, c := range []struct {
		path    string
		options DumpOptions
		want    string
	}{
		{segment0, DumpOptions{}, "0 1 2 3 4 5 6 7 8 9 10"},
		{segment0, DumpOptions{From: 8}, "8 9 10"},
		{"/d/orders-0", DumpOptions{From: 8, Count: 2}, "8 9 i8 11 12"},
		{"/d", DumpOptions{From: 12}, "12 13 14"},
	} {
		if got := outline(t, fsys, c.path, c.options); got != c.want {
			t.Errorf("%s with %+v: got %s, want %s", c.path, c.options, got, c.want)
		}
	}
	overwrite(t, fsys, segment0, 3*size+80, 0xee)   // in a record
	overwrite(t, fsys, segment0, 5*size+11, 0xee)   // the length
	overwrite(t, fsys, segment0, 8*size+magicAt, 9) // the format
	want := fmt.Sprintf("0 1 2 3! 4 5! [%d,%d) 6 7 [%d,%d) 9 10", 5*size, 6*size, 8*size, 9*size)
	if got := outline(t, fsys, segment0, DumpOptions{Records: true}); got != want {
		t.Errorf("with three corrupt batches, got %s; want %s", got, want)
	}
}
