package clean

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// TestRules runs the scripts in testdata/rules. Each script has a log of its own, and these
// commands:
//
//	append [time=5] [codec=zstd] [producer=1] [transactional]
//	              append a batch. Each line of the input is a record: key=value, or key for a
//	              tombstone, or =value for a record without a key
//	commit|abort producer=1 [time=5]
//	              append the marker of the producer's transaction
//	forget producer=1
//	              the broker forgets the producer
//	clean [now=100] [retention=1000] [keys=2] [up-to=4] [watermark=5] [keep-expired]
//	              clean the log up to an offset, by default up to the last stable offset. The
//	              argument keys is the capacity of the offset map. The default of watermark is -1
//
// The command append has no output. The output of the other commands is the log: a line for each
// batch, with its first and last offset, the fields of its header, and its records as
// offset:key=value. Before the log, the command clean prints a line about the cleaning, with these
// fields:
//
//	end=10 records=3/8
//	              the end of the cleaned range, and the numbers of records that were kept and read
//	latest=11@3 keyless=1 due=1100
//	              the fields MaxTimestamp@MaxTimestampAt, KeylessRecords and FirstDeleteHorizon of
//	              the [Report]
//	aborted=2:2-5
//	              an entry of Report.Aborted: the producer id, and the offsets First and Last
func TestRules(t *testing.T) {
	datadriven.Walk(t, "testdata/rules", func(t *testing.T, path string) {
		l := newTestLog(t)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			l.t = t
			return runCommand(t, l, d)
		})
	})
}

func runCommand(t *testing.T, l *testLog, d *datadriven.TestData) string {
	var id, now int64 = -1, 0
	d.MaybeScanArgs(t, "producer", &id)
	switch d.Cmd {
	case "append":
		d.MaybeScanArgs(t, "time", &now)
		template := batch.Template{Idempotent: id >= 0, ProducerID: wire.ProducerID(id), Transactional: d.HasArg("transactional")}
		codec := "none"
		d.MaybeScanArgs(t, "codec", &codec)
		template.Codec = parseCodec(t, codec)
		var records []testRecord
		for line := range strings.Lines(d.Input) {
			records = append(records, parseRecord(strings.TrimSpace(line), wire.Timestamp(now)))
		}
		l.append(template, records...)
		return ""
	case "commit", "abort":
		d.MaybeScanArgs(t, "time", &now)
		l.endTransaction(wire.ProducerID(id), d.Cmd == "commit", wire.Timestamp(now))
	case "forget":
		delete(l.producers, wire.ProducerID(id))
	case "clean":
		return cleanCommand(t, l, d) + l.String()
	default:
		t.Fatalf("unknown command %q", d.Cmd)
	}
	return l.String()
}

func cleanCommand(t *testing.T, l *testLog, d *datadriven.TestData) string {
	now, retention, keys, upTo, watermark := int64(100), int64(1000), 1000, int64(l.lastStable()), int64(-1)
	d.MaybeScanArgs(t, "now", &now)
	d.MaybeScanArgs(t, "retention", &retention)
	d.MaybeScanArgs(t, "keys", &keys)
	d.MaybeScanArgs(t, "up-to", &upTo)
	d.MaybeScanArgs(t, "watermark", &watermark)
	m := NewOffsetMap((keys*10+8)/9*slotBytes, Seed{})
	if m.Limit() != keys {
		t.Fatalf("map has room for %d keys; want %d", m.Limit(), keys)
	}
	r := l.clean(m, wire.Offset(upTo), Options{
		Now: wire.Timestamp(now), DeleteRetentionMs: retention, HighWatermark: wire.Offset(watermark), LastBatch: l.lastBatch,
		KeepExpired: d.HasArg("keep-expired"),
	})
	out := fmt.Sprintf("end=%d records=%d/%d", l.dirty, r.RecordsKept, r.RecordsRead)
	if r.MaxTimestamp > 0 {
		out += fmt.Sprintf(" latest=%d@%d", r.MaxTimestamp, r.MaxTimestampAt)
	}
	if r.KeylessRecords > 0 {
		out += fmt.Sprintf(" keyless=%d", r.KeylessRecords)
	}
	if r.FirstDeleteHorizon != wire.NoTimestamp {
		out += fmt.Sprintf(" due=%d", r.FirstDeleteHorizon)
	}
	for _, a := range r.Aborted {
		out += fmt.Sprintf(" aborted=%d:%d-%d", a.ProducerID, a.First, a.Last)
	}
	return out + "\n"
}

func parseCodec(t *testing.T, name string) compress.Codec {
	for c := compress.None; c.Known(); c++ {
		if c.String() == name {
			return c
		}
	}
	t.Fatalf("unknown codec %q", name)
	return 0
}

// parseRecord parses key=value, key, or =value.
func parseRecord(line string, now wire.Timestamp) testRecord {
	key, value, hasValue := strings.Cut(line, "=")
	r := testRecord{time: now}
	if key != "" {
		r.key = []byte(key)
	}
	if hasValue {
		r.value = []byte(value)
	}
	return r
}
