package clean

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// kafkaCleaning is a cleaning that Kafka made. testdata/KafkaCleaner.java.txt says what is
// recorded.
type kafkaCleaning struct {
	before, after []batch.Header
	// beforeAborted and afterAborted have the entries of the .txnindex files.
	beforeAborted, afterAborted []AbortedTransaction
	from, limit                 wire.Offset
	// end depends on how the cleaning was recorded. For the random logs of
	// TestCleansRandomLogsLikeKafka, the cleaner of Kafka ran once, and end is the end of the
	// cleaned range. For the data sets in testdata/kafka, a complete Kafka broker cleaned the log,
	// and end is 0. If its map was full, the broker cleaned again at once, until all records below
	// the offset `limit` were cleaned.
	end       wire.Offset
	mapBytes  int // memory of Kafka's offset map
	options   Options
	producers map[wire.ProducerID]ProducerBatch
}

// kafkaDedupeBytes is log.cleaner.dedupe.buffer.size of the broker that made the data sets. It is
// the smallest value that Kafka accepts: 1 MiB and one byte.
const kafkaDedupeBytes = 1<<20 | 1

// TestCleansLikeKafka compares the results with recorded ones of Apache Kafka 4.4. With the flag
// -rewrite and KRAFTGO_KAFKA_JARS (see TestCleansRandomLogsLikeKafka), it records them anew, which
// takes a minute.
func TestCleansLikeKafka(t *testing.T) {
	if jars := os.Getenv("KRAFTGO_KAFKA_JARS"); jars != "" && flag.Lookup("rewrite").Value.String() == "true" {
		runKafkaCleaner(t, jars, "record", "testdata/kafka")
	}
	names, err := filepath.Glob("testdata/kafka/*.zip")
	if err != nil || len(names) < 12 {
		t.Fatalf("found %d data sets, %v; want at least 12", len(names), err)
	}
	for _, name := range names {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".zip"), func(t *testing.T) {
			for i, c := range readCleanings(t, name) {
				t.Run(strconv.Itoa(i+1), c.compare)
			}
		})
	}
}

// compare cleans the batches that Kafka has cleaned, and compares the results.
func (c *kafkaCleaning) compare(t *testing.T) {
	l := newTestLog(t)
	l.batches, l.aborted, l.dirty = c.before, c.beforeAborted, c.from
	m := NewOffsetMap(c.mapBytes, Seed{1, 2})
	c.options.LastBatch = func(id wire.ProducerID) (ProducerBatch, bool) {
		p, ok := c.producers[id]
		return p, ok
	}
	for l.dirty < c.limit {
		before := l.dirty
		l.clean(m, c.limit, c.options)
		if l.dirty <= before {
			t.Fatalf("cleaning from offset %d on made no progress", before)
		}
		if c.end > 0 {
			break
		}
	}
	if c.end > 0 && l.dirty != c.end {
		t.Fatalf("cleaned range ends at %d; Kafka's at %d", l.dirty, c.end)
	}
	ours, theirs := c.cleaned(l.batches, l.dirty), c.cleaned(c.after, l.dirty)
	for i := range max(len(ours), len(theirs)) {
		err := fmt.Errorf("got %d batches, want %d", len(ours), len(theirs))
		if i < len(ours) && i < len(theirs) {
			err = compareBatches(t, ours[i], theirs[i], ours[i].LastOffset() >= l.dirty)
		}
		if err != nil {
			t.Fatalf("batch %d: %v\nbefore, cleaned from %d to %d:\n%s\nafter:\n%s\nKafka:\n%s", i, err, c.from, l.dirty,
				&testLog{t: t, batches: c.before}, l, &testLog{t: t, batches: c.after})
		}
	}
	isPastEnd := func(a AbortedTransaction) bool { return a.Last >= l.dirty }
	if a, b := slices.DeleteFunc(l.aborted, isPastEnd), slices.DeleteFunc(c.afterAborted, isPastEnd); !slices.Equal(a, b) {
		t.Errorf("index of aborted transactions has %+v; Kafka's has %+v\n%s", a, b, l)
	}
}

// cleaned returns the batches that begin below the offset `end`, which is the end of the cleaned
// range. The later batches are not compared, since Kafka may change them, and a [Filter] does not.
// If the map was full, Kafka removes aborted records there too. It also gives tombstones there a
// delete horizon, although older records with their keys may still be in the log.
func (c *kafkaCleaning) cleaned(batches []batch.Header, end wire.Offset) []batch.Header {
	i := slices.IndexFunc(batches, func(h batch.Header) bool { return h.BaseOffset() >= end })
	if i < 0 {
		return batches
	}
	return batches[:i]
}

// compareBatches compares a batch with Kafka's. Uncompressed batches must be equal to the byte. In
// compressed ones, the length and the checksum may differ. If recordsOnly is set, the headers may
// differ too.
func compareBatches(t *testing.T, ours, theirs batch.Header, recordsOnly bool) error {
	if bytes.Equal(ours, theirs) {
		return nil
	}
	if ours.Codec() == compress.None && !recordsOnly {
		return fmt.Errorf("got  % x\nwant % x", ours, theirs)
	}
	withoutSize := func(h batch.Header) []byte {
		const lengthAt, leaderEpochAt, crcAt, attributesAt = 8, 12, 17, 21
		return slices.Concat(h[:lengthAt], h[leaderEpochAt:crcAt], h[attributesAt:batch.HeaderSize])
	}
	if !recordsOnly && !bytes.Equal(withoutSize(ours), withoutSize(theirs)) {
		return fmt.Errorf("header % x\nKafka  % x", ours[:batch.HeaderSize], theirs[:batch.HeaderSize])
	}
	if a, b := records(t, ours), records(t, theirs); !reflect.DeepEqual(a, b) {
		return fmt.Errorf("records %v\nKafka   %v", a, b)
	}
	return nil
}

// readCleanings reads a data set.
func readCleanings(t *testing.T, name string) (cleanings []*kafkaCleaning) {
	t.Helper()
	z, err := zip.OpenReader(name)
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	for i := 1; ; i++ {
		read := func(file string) []byte {
			f, err := z.Open(fmt.Sprintf("%d/%s", i, file))
			if err != nil {
				return nil
			}
			defer f.Close()
			b, err := io.ReadAll(f)
			if err != nil {
				t.Fatal(err)
			}
			return b
		}
		properties := read("cleaning")
		if properties == nil {
			break
		}
		c := &kafkaCleaning{
			before: splitBatches(t, read("before.log")), after: splitBatches(t, read("after.log")),
			beforeAborted: decodeAborted(read("before.txnindex")), afterAborted: decodeAborted(read("after.txnindex")),
		}
		c.parse(t, string(properties)+string(read("end")))
		cleanings = append(cleanings, c)
	}
	if len(cleanings) == 0 {
		t.Fatalf("%s has no cleaning", name)
	}
	return cleanings
}

// parse reads the properties of a cleaning.
func (c *kafkaCleaning) parse(t *testing.T, properties string) {
	t.Helper()
	c.producers, c.mapBytes = map[wire.ProducerID]ProducerBatch{}, kafkaDedupeBytes
	for line := range strings.Lines(properties) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		var v [3]int64
		for i, s := range strings.Split(value, ",") {
			var err error
			if v[i], err = strconv.ParseInt(s, 10, 64); err != nil {
				t.Fatal(err)
			}
		}
		switch name {
		case "now":
			c.options.Now = wire.Timestamp(v[0])
		case "retention":
			c.options.DeleteRetentionMs = v[0]
		case "from":
			c.from = wire.Offset(v[0])
		case "limit":
			c.limit = wire.Offset(v[0])
		case "end":
			c.end = wire.Offset(v[0])
		case "map":
			c.mapBytes = int(v[0])
		case "watermark":
			c.options.HighWatermark = wire.Offset(v[0])
		case "producer":
			c.producers[wire.ProducerID(v[0])] = ProducerBatch{LastOffset: wire.Offset(v[2]), Epoch: wire.ProducerEpoch(v[1])}
		default:
			t.Fatalf("unknown property %q", name)
		}
	}
}

func splitBatches(t *testing.T, b []byte) (batches []batch.Header) {
	t.Helper()
	for len(b) > 0 {
		h, rest, err := batch.Next(b)
		if err != nil {
			t.Fatal(err)
		}
		batches, b = append(batches, h), rest
	}
	return batches
}

// decodeAborted decodes the entries of .txnindex files.
func decodeAborted(b []byte) (list []AbortedTransaction) {
	const entrySize = 34
	for ; len(b) >= entrySize; b = b[entrySize:] {
		field := func(at int) int64 { return int64(binary.BigEndian.Uint64(b[at:])) }
		list = append(list, AbortedTransaction{
			ProducerID: wire.ProducerID(field(2)), First: wire.Offset(field(10)), Last: wire.Offset(field(18)), LastStable: wire.Offset(field(26)),
		})
	}
	return list
}
