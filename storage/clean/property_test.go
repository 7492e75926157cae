package clean

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

const testRetentionMs = 100

// randomLog is the state of a test with random actions: a log to which batches are appended, and
// which is cleaned at random times, and the consumers that read it.
type randomLog struct {
	*testLog
	now        wire.Timestamp
	offsets    *OffsetMap
	allAborted []AbortedTransaction // also those that the log's index does not need any more
	readers    []*reader
}

// reader is a read_committed consumer that builds a table of the newest values while the log is
// cleaned. If it has read the whole log within delete.retention.ms, the table must be right.
type reader struct {
	table    map[string]string
	position wire.Offset
	started  wire.Timestamp
}

func newRandomLog(t tester) *randomLog { return &randomLog{testLog: newTestLog(t), now: 1000} }

// appendData appends a batch of a random producer, with few keys, so that most records are replaced
// at some time.
func (m *randomLog) appendData(t *rapid.T) {
	template := batch.Template{Codec: compress.Codec(rapid.IntRange(0, 4).Draw(t, "codec"))}
	if rapid.IntRange(0, 9).Draw(t, "log append time") == 0 {
		template.TimestampType, template.LogAppendTime = batch.LogAppendTime, m.now
	}
	if id := wire.ProducerID(rapid.IntRange(-1, 4).Draw(t, "producer")); id >= 0 {
		// The producers 2 to 4 are transactional.
		template.Idempotent, template.ProducerID, template.Transactional = true, id, id >= 2
	}
	count := rapid.IntRange(1, 5).Draw(t, "records")
	if rapid.IntRange(0, 19).Draw(t, "many") == 0 {
		count *= 40
	}
	list := make([]testRecord, count)
	for i := range list {
		list[i] = testRecord{time: m.now - wire.Timestamp(i%3), value: strconv.AppendInt(nil, int64(m.end)+int64(i), 10)}
		key := rapid.IntRange(-1, 24).Draw(t, "key")
		if key >= 0 {
			list[i].key = strconv.AppendInt(nil, int64(key), 10)
		}
		if key >= 0 && rapid.IntRange(0, 3).Draw(t, "tombstone") == 0 {
			list[i].value = nil
		}
		if key > 20 {
			list[i].headers = []batch.RecordHeader{{Key: []byte("h"), Value: list[i].value}, {Key: []byte{}}}
		}
	}
	m.append(template, list...)
}

// endTransactions appends the markers of some open transactions.
func (m *randomLog) endTransactions(t *rapid.T) {
	for _, id := range slices.Sorted(maps.Keys(m.producers)) {
		if m.producers[id].transaction < 0 || !rapid.Bool().Draw(t, "end") {
			continue
		}
		// From version 2 of transactions on, a marker has a new epoch. The producer's sequence
		// numbers then start again.
		if p := m.producers[id]; rapid.Bool().Draw(t, "new epoch") {
			p.Epoch++
			p.LastOffset, p.next = -1, 0
		}
		known := len(m.aborted)
		m.endTransaction(id, rapid.Bool().Draw(t, "commit"), m.now)
		m.allAborted = append(m.allAborted, m.aborted[known:]...)
	}
}

// forgetProducer makes the broker forget a producer that has no open transaction.
func (m *randomLog) forgetProducer(t *rapid.T) {
	id := wire.ProducerID(rapid.IntRange(0, 4).Draw(t, "producer"))
	if p := m.producers[id]; p != nil && p.transaction < 0 {
		// As soon as this producer writes again, the broker knows its epoch again. In this test,
		// the producer then begins with epoch 0 and sequence number 0.
		m.producers[id] = nil
		delete(m.producers, id)
	}
}

func (m *randomLog) wait(t *rapid.T) {
	m.now += wire.Timestamp(rapid.IntRange(0, testRetentionMs/2).Draw(t, "ms"))
}

// startReader starts a consumer at the beginning of the log.
func (m *randomLog) startReader(*rapid.T) {
	m.readers = append(m.readers, &reader{table: map[string]string{}, started: m.now})
}

// read lets each consumer read some batches.
func (m *randomLog) read(t *rapid.T) {
	stable := m.lastStable()
	for _, r := range m.readers {
		batchesToRead := rapid.IntRange(0, len(m.batches)).Draw(t, "batches")
		for _, h := range m.batches {
			if h.LastOffset() < r.position {
				continue
			}
			if batchesToRead == 0 || h.BaseOffset() >= stable {
				break
			}
			batchesToRead--
			if !h.Control() && !isAborted(h, m.aborted) {
				applyTo(r.table, records(t, h))
			}
			r.position = h.NextOffset()
		}
		if want := m.table(m.aborted, stable); r.position >= stable && m.now <= r.started+testRetentionMs && !maps.Equal(r.table, want) {
			t.Fatalf("consumer that began at time %d has this table at time %d:\n%v\nwant\n%v\nlog:\n%s", r.started, m.now, r.table, want, m)
		}
	}
	m.readers = slices.DeleteFunc(m.readers, func(r *reader) bool { return m.now > r.started+testRetentionMs })
}

// isAborted reports whether a batch belongs to one of the aborted transactions.
func isAborted(h batch.Header, aborted []AbortedTransaction) bool {
	return h.Transactional() && slices.ContainsFunc(aborted, func(a AbortedTransaction) bool {
		return a.ProducerID == h.ProducerID() && a.First <= h.BaseOffset() && h.BaseOffset() <= a.Last
	})
}

func applyTo(table map[string]string, records []storedRecord) {
	for _, r := range records {
		if r.value != nil {
			table[string(r.key)] = string(r.value)
		} else {
			delete(table, string(r.key))
		}
	}
	delete(table, "") // records without a key
}

// table returns the newest value of each key below the offset upTo, without aborted transactions.
func (m *randomLog) table(aborted []AbortedTransaction, upTo wire.Offset) map[string]string {
	table := map[string]string{}
	for _, h := range m.batches {
		if h.BaseOffset() < upTo && !h.Control() && !isAborted(h, aborted) {
			applyTo(table, records(m.t, h))
		}
	}
	return table
}

// cleanLog cleans a random part of the log with a map of random size. It checks that the newest
// values, the offsets and the producers' last sequence numbers are still there, and that another
// cleaning changes no data.
func (m *randomLog) cleanLog(t *rapid.T) {
	stable := m.lastStable()
	upTo := stable
	if len(m.batches) > 0 && rapid.Bool().Draw(t, "in part") {
		upTo = max(m.dirty, min(stable, rapid.SampledFrom(m.batches).Draw(t, "batch").NextOffset()))
	}
	keys := rapid.SampledFrom([]int{1, 3, 10, 100}).Draw(t, "keys")
	options := Options{Now: m.now, DeleteRetentionMs: testRetentionMs, HighWatermark: m.end, LastBatch: m.lastBatch}
	if m.offsets == nil || m.offsets.Limit() != keys {
		m.offsets = NewOffsetMap((keys*10+8)/9*slotBytes, Seed{uint64(keys), 1})
	}
	before := slices.Clone(m.batches)
	from := m.dirty
	description := m.String()
	// committed is what read_committed consumers see before the cleaning. uncommitted is what other
	// consumers see, but without the aborted transactions that begin below upTo: the cleaning may
	// remove records of these transactions, even if their markers are past upTo.
	committed, uncommitted := m.table(m.aborted, stable), m.table(abortedBelow(m.aborted, upTo), m.end)
	m.clean(m.offsets, upTo, options)
	if m.dirty < upTo && m.dirty <= from {
		t.Fatalf("cleaning of %d to %d with a map for %d keys made no progress\n%s", from, upTo, keys, description)
	}
	if err := m.checkRecords(before); err != nil {
		t.Fatalf("%v\nbefore, cleaned from %d to %d with a map for %d keys:\n%s\nafter:\n%s", err, from, m.dirty, keys, description, m)
	}
	// The same transactions are left out after the cleaning. They are taken from allAborted, since
	// the log's index may not have them any more.
	uncommittedAfter := m.table(abortedBelow(m.allAborted, upTo), m.end)
	if got := m.table(m.aborted, stable); !maps.Equal(got, committed) || !maps.Equal(uncommittedAfter, uncommitted) {
		t.Fatalf("read_committed consumers see %v, want %v; others see %v, want %v\nbefore, cleaned from %d to %d:\n%s\nafter:\n%s",
			got, committed, uncommittedAfter, uncommitted, from, m.dirty, description, m)
	}
	m.checkProducers()
	m.checkRepeated(options)
}

// abortedBelow returns the aborted transactions whose first record is below the offset o.
func abortedBelow(aborted []AbortedTransaction, o wire.Offset) []AbortedTransaction {
	return slices.DeleteFunc(slices.Clone(aborted), func(a AbortedTransaction) bool { return a.First >= o })
}

// checkRecords compares the log with its batches before a cleaning.
func (m *randomLog) checkRecords(before []batch.Header) error {
	old := map[wire.Offset]storedRecord{}
	for _, h := range before {
		for _, r := range records(m.t, h) {
			old[r.Offset] = r
		}
	}
	next := wire.Offset(0)
	keys := map[string]wire.Offset{}
	for _, h := range m.batches {
		i := slices.IndexFunc(before, func(b batch.Header) bool { return b.BaseOffset() == h.BaseOffset() })
		if i < 0 || before[i].LastOffset() != h.LastOffset() || h.BaseOffset() >= m.dirty && !bytes.Equal(before[i], h) {
			return fmt.Errorf("batch %d to %d has other offsets than before, or is past the cleaned range and was changed", h.BaseOffset(), h.LastOffset())
		}
		for _, r := range records(m.t, h) {
			if !reflect.DeepEqual(r, old[r.Offset]) || r.Offset < next {
				return fmt.Errorf("record %+v; want %+v, and at offset %d or later", r, old[r.Offset], next)
			}
			next = r.Offset + 1
			if first, ok := keys[string(r.key)]; ok && !h.Control() && r.Offset < m.dirty {
				return fmt.Errorf("key %s is at the offsets %d and %d; want only the newer one", r.key, first, r.Offset)
			}
			if !h.Control() {
				keys[string(r.key)] = r.Offset
			}
		}
	}
	return nil
}

// checkProducers checks that the log still has the last sequence number of each active producer.
func (m *randomLog) checkProducers() {
	for id, p := range m.producers {
		if p.LastOffset >= 0 && !slices.ContainsFunc(m.batches, func(h batch.Header) bool {
			return h.ProducerID() == id && h.LastOffset() == p.LastOffset && h.LastSequence() == p.next-1
		}) {
			m.t.Fatalf("producer %d has no batch that ends at offset %d with sequence %d\n%s", id, p.LastOffset, p.next-1, m)
		}
	}
}

// checkRepeated cleans a copy of the log three more times, all with the same Options.Now. These
// cleanings must not change any data, and the last one must change nothing at all. The first ones
// may give some markers a delete horizon, since the records of their transactions are gone now.
func (m *randomLog) checkRepeated(o Options) {
	c := *m.testLog
	c.batches, c.aborted = slices.Clone(m.batches), slices.Clone(m.aborted)
	var previous string
	for range 3 {
		previous = c.String()
		c.clean(m.offsets, c.dirty, o)
	}
	if now := c.String(); now != previous {
		m.t.Fatalf("fourth cleaning with the same Now has changed the log:\n%s\nto:\n%s", previous, now)
	}
	if a, b := dataRecords(m.t, c.batches), dataRecords(m.t, m.batches); !reflect.DeepEqual(a, b) {
		m.t.Fatalf("after more cleanings with the same Now, the log has the records %v; want %v\n%s", a, b, m)
	}
}

func dataRecords(t tester, batches []batch.Header) (list []storedRecord) {
	for _, h := range batches {
		if !h.Control() {
			list = append(list, records(t, h)...)
		}
	}
	return list
}

// Random cleanings lose no newest record of a key, no offset and no last sequence number of a
// producer (see cleanLog). Consumers that read meanwhile see the right values (see reader).
func TestNewestRecordsSurviveRandomCleanings(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newRandomLog(t)
		t.Repeat(map[string]func(*rapid.T){
			"append": m.appendData, "append more": m.appendData, "append yet more": m.appendData,
			"end transactions": m.endTransactions, "forget": m.forgetProducer, "wait": m.wait,
			"start a reader": m.startReader, "read": m.read, "clean": m.cleanLog, "clean again": m.cleanLog,
		})
	})
}
