package clean

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

const testPlainLimit = 32 << 20

// tester is what the helpers need of a *testing.T or a *rapid.T.
type tester interface {
	Helper()
	Fatal(...any)
	Fatalf(string, ...any)
}

// testLog is a log in memory, with what a broker knows of its producers and transactions.
type testLog struct {
	t         tester
	batches   []batch.Header
	aborted   []AbortedTransaction
	end       wire.Offset
	dirty     wire.Offset // the first dirty offset
	producers map[wire.ProducerID]*testProducer
	builder   batch.Builder
}

type testProducer struct {
	ProducerBatch
	next        wire.Sequence
	transaction wire.Offset // the first offset of the open transaction, or -1
}

func newTestLog(t tester) *testLog {
	return &testLog{t: t, producers: map[wire.ProducerID]*testProducer{}}
}

// testRecord is a record to append. A nil key or value is null.
type testRecord struct {
	time       wire.Timestamp
	key, value []byte
	headers    []batch.RecordHeader
}

func (l *testLog) producer(id wire.ProducerID) *testProducer {
	p := l.producers[id]
	if p == nil {
		p = &testProducer{ProducerBatch: ProducerBatch{LastOffset: -1}, transaction: -1}
		l.producers[id] = p
	}
	return p
}

// append appends a batch of data. If the template is idempotent, append sets its epoch and
// sequence.
func (l *testLog) append(t batch.Template, records ...testRecord) {
	l.t.Helper()
	t.BaseOffset = l.end
	if t.Idempotent {
		p := l.producer(t.ProducerID)
		t.ProducerEpoch, t.BaseSequence = p.Epoch, p.next
		p.next += wire.Sequence(len(records))
		p.LastOffset = l.end + wire.Offset(len(records)) - 1
		if t.Transactional && p.transaction < 0 {
			p.transaction = l.end
		}
	}
	l.builder.Reset(t)
	for _, r := range records {
		if err := l.builder.Append(r.time, r.key, r.value, r.headers); err != nil {
			l.t.Fatal(err)
		}
	}
	h, err := l.builder.Finish()
	if err != nil {
		l.t.Fatal(err)
	}
	l.add(h)
}

func (l *testLog) add(h batch.Header) {
	h = bytes.Clone(h)
	h.SetBaseOffset(l.end)
	l.batches = append(l.batches, h)
	l.end = h.NextOffset()
}

// endTransaction appends the marker of a producer's transaction.
func (l *testLog) endTransaction(id wire.ProducerID, commit bool, now wire.Timestamp) {
	l.t.Helper()
	p := l.producer(id)
	first := p.transaction
	p.transaction = -1
	h, err := batch.BuildMarker(&l.builder, batch.Marker{Commit: commit, ProducerID: id, ProducerEpoch: p.Epoch}, now, 0)
	if err != nil {
		l.t.Fatal(err)
	}
	l.add(h)
	if !commit && first >= 0 {
		l.aborted = append(l.aborted, AbortedTransaction{ProducerID: id, First: first, Last: l.end - 1, LastStable: l.lastStable()})
	}
}

// lastStable returns the first offset of the oldest open transaction, or the end of the log.
func (l *testLog) lastStable() wire.Offset {
	stable := l.end
	for _, p := range l.producers {
		if p.transaction >= 0 {
			stable = min(stable, p.transaction)
		}
	}
	return stable
}

// lastBatch is Options.LastBatch.
func (l *testLog) lastBatch(id wire.ProducerID) (ProducerBatch, bool) {
	if p := l.producers[id]; p != nil {
		return p.ProducerBatch, true
	}
	return ProducerBatch{}, false
}

// clean cleans the log up to the offset upTo, or as far as the map has room, and returns the
// report.
func (l *testLog) clean(m *OffsetMap, upTo wire.Offset, o Options) Report {
	l.t.Helper()
	o.MaxPlainBytes = testPlainLimit
	s := NewScanner(m, l.dirty, o.MaxPlainBytes)
	isFull := false
	for _, h := range l.batches {
		// The same transactions are added before each batch, to test that this is allowed.
		s.AddAborted(l.aborted)
		if h.LastOffset() < l.dirty || h.BaseOffset() >= upTo || l.dirty >= upTo || isFull {
			continue
		}
		var err error
		if isFull, err = s.ScanBatch(h); err != nil {
			l.t.Fatal(err)
		}
	}
	if !isFull {
		s.SkipTo(upTo)
	}
	o.End = s.End()
	f := NewFilter(m, o)
	var remaining []batch.Header
	for _, h := range l.batches {
		f.AddAborted(l.aborted)
		before := bytes.Clone(h)
		kept, err := f.FilterBatch(h)
		if err != nil {
			l.t.Fatal(err)
		}
		if !bytes.Equal(before, h) {
			l.t.Fatalf("FilterBatch has changed its input, the batch at offset %d", h.BaseOffset())
		}
		if kept != nil {
			remaining = append(remaining, bytes.Clone(kept))
		}
	}
	r := f.EndSegment()
	l.batches, l.aborted, l.dirty = remaining, r.Aborted, o.End
	return r
}

// String returns a line for each batch: its offsets, the fields of its header that are set, and its
// records as offset:key=value.
func (l *testLog) String() string {
	var b strings.Builder
	for _, h := range l.batches {
		fmt.Fprintf(&b, "%d-%d", h.BaseOffset(), h.LastOffset())
		if h.ProducerID() != wire.NoProducerID {
			fmt.Fprintf(&b, " producer=%d/%d", h.ProducerID(), h.ProducerEpoch())
		}
		if h.BaseSequence() != wire.NoSequence {
			fmt.Fprintf(&b, " sequence=%d", h.BaseSequence())
		}
		if h.Codec() != compress.None {
			fmt.Fprintf(&b, " %s", h.Codec())
		}
		if h.Transactional() && !h.Control() {
			b.WriteString(" transactional")
		}
		if t, ok := h.DeleteHorizon(); ok {
			fmt.Fprintf(&b, " horizon=%d", t)
		}
		b.WriteString(":")
		if m, err := batch.ParseMarker(h); err == nil {
			b.WriteString(map[bool]string{true: " commit\n", false: " abort\n"}[m.Commit])
			continue
		}
		for i, r := range records(l.t, h) {
			if i == 20 {
				fmt.Fprintf(&b, " and %d more", int(h.Count())-i)
				break
			}
			fmt.Fprintf(&b, " %d:%s", r.Offset, r.key)
			if r.value != nil {
				fmt.Fprintf(&b, "=%s", r.value)
			}
		}
		if h.Count() == 0 {
			b.WriteString(" empty")
		}
		b.WriteString("\n")
	}
	return b.String()
}

// storedRecord is a record that was read from a batch.
type storedRecord struct {
	Offset wire.Offset
	testRecord
}

// records returns the records of a batch.
func records(t tester, h batch.Header) (out []storedRecord) {
	t.Helper()
	if err := h.CheckCRC(); err != nil {
		t.Fatal(err)
	}
	plain, err := h.Plain(nil, testPlainLimit)
	if err != nil {
		t.Fatal(err)
	}
	var r batch.Record
	it := h.Iterate(plain)
	for it.Next(&r) {
		out = append(out, storedRecord{r.Offset, testRecord{r.Timestamp, bytes.Clone(r.Key), bytes.Clone(r.Value), r.Headers(nil)}})
	}
	if err := it.Err(); err != nil {
		t.Fatal(err)
	}
	return slices.Clip(out)
}
