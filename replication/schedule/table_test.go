package schedule

import (
	"encoding/hex"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// partition is a table with a leader, whose log is committed at once.
type partition struct {
	t      *testing.T
	table  *Table
	sender *Sender
	end    wire.Offset
}

func newPartition(t *testing.T, delayMs int64) *partition {
	table := must(LoadTable(newMemoryStore(), delayMs))
	p := &partition{t: t, table: table, sender: NewSender(table, 0)}
	p.sender.SetProducer(1)
	return p
}

func (p *partition) apply(h batch.Header) {
	h.SetBaseOffset(p.end)
	if err := p.table.Apply(h, p.end); err != nil {
		p.t.Fatal(err)
	}
	p.end = h.NextOffset()
}

func (p *partition) produce(at wire.Timestamp, key, value []byte, headers ...string) {
	var b batch.Builder
	b.Reset(batch.Template{TimestampType: batch.LogAppendTime, LogAppendTime: at})
	if err := b.Append(at, key, value, headersOf(headers...)); err != nil {
		p.t.Fatal(err)
	}
	p.apply(must(b.Finish()))
}

// deliver returns the batches that are due.
func (p *partition) deliver(now wire.Timestamp, maxBytes int) (batches [][]batch.Record) {
	for {
		c := Conditions{Applied: p.end, Now: now, Target: wire.TopicID{1}, MaxBytes: maxBytes}
		switch a := must(p.sender.Next(c)); {
		case a.Step != nil:
			p.apply(must(a.Step.Batch()))
		case a.NeedsDelivery:
			h := must(p.sender.Delivery(new(batch.Builder), c)).Batch
			if h.Count() > 1 && len(h) > maxBytes {
				p.t.Errorf("a batch of %d records has %d bytes, want at most %d", h.Count(), len(h), maxBytes)
			}
			batches = append(batches, recordsOf(p.t, h))
			p.sender.Sent(0, now)
		default:
			return batches
		}
	}
}

func TestADeliveryKeepsTheRecordButNotItsInstructions(t *testing.T) {
	p := newPartition(t, NoDelay)
	p.produce(start, []byte{}, nil, "a", "1", HeaderAfter, "5", HeaderScheduledFor, "old", HeaderID, "x", HeaderScheduledID, "old", "a", "")
	got := p.deliver(start+9, 1<<20)[0][0]
	want := headersOf("a", "1", "a", "", HeaderScheduledFor, fmt.Sprint(int64(start+5)), HeaderScheduledID, "x")
	if got.Key == nil || len(got.Key) > 0 || got.Value != nil || got.Timestamp != start+9 || !reflect.DeepEqual(got.Headers(nil), want) {
		t.Errorf("got the key %#v, the value %#v, the time %d and the headers %q; want an empty key, a null value, the present time and %q",
			got.Key, got.Value, got.Timestamp, got.Headers(nil), want)
	}
}

func TestAnIDBelongsToItsKey(t *testing.T) {
	p := newPartition(t, 10)
	p.produce(start, []byte("a"), nil, HeaderID, "bc")
	p.produce(start, []byte("ab"), nil, HeaderID, "c", HeaderCancel, "")
	p.produce(start, []byte("b"), nil, HeaderID, "bc", HeaderCancel, "true")
	if got := p.deliver(start+10, 1<<20); len(got) != 1 {
		t.Errorf("got %d deliveries, want the timer that only other keys have canceled", len(got))
	}
}

func TestAFixedDelayKeepsTheOrderWhenTheClockStepsBack(t *testing.T) {
	const hour = 3_600_000
	p := newPartition(t, 100)
	p.produce(start+hour, nil, []byte("by a wrong clock"))
	p.produce(start, nil, []byte("first"))
	p.produce(start-2000, nil, []byte("second"))
	var got []string
	for _, r := range slices.Concat(p.deliver(start+100, 1<<20)...) {
		got = append(got, string(r.Value))
	}
	if want := []string{"first", "second"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestABacklogLeavesInFullBatchesWithoutAPause(t *testing.T) {
	p := newPartition(t, 0)
	p.produce(start, nil, make([]byte, 9000))
	for range 100 {
		p.produce(start, nil, make([]byte, 300))
	}
	batches := p.deliver(start, 4000)
	if n := len(slices.Concat(batches...)); n != 101 || len(batches[0]) != 1 || len(batches) > 13 {
		t.Errorf("got %d records in %d batches, want 101 in up to 13, of which the first has only the large one", n, len(batches))
	}
}

func TestATransactionMayExceedAPortion(t *testing.T) {
	p := newPartition(t, 0)
	var b batch.Builder
	b.Reset(batch.Template{TimestampType: batch.LogAppendTime, LogAppendTime: start, Idempotent: true, Transactional: true, ProducerID: 7})
	for range 25 {
		if err := b.Append(start, nil, make([]byte, maxEndedBytes/10), nil); err != nil {
			t.Fatal(err)
		}
	}
	p.apply(must(b.Finish()))
	p.apply(must(batch.BuildMarker(&b, batch.Marker{Commit: true, ProducerID: 7}, start, 0)))
	if n := len(slices.Concat(p.deliver(start, 1<<20)...)); n != 25 {
		t.Errorf("got %d records, want 25", n)
	}
}

func TestAListContinuesWhereItStopped(t *testing.T) {
	p := newPartition(t, NoDelay)
	for i := range 10 {
		p.produce(start, fmt.Append(nil, i%2), nil, HeaderAfter, fmt.Sprint(100-i))
	}
	var got []wire.Offset
	q := Query{Key: []byte("1"), Before: start + 99}
	for next := (&Position{}); next != nil; {
		q.From = *next
		room := 3
		next = must(p.table.List(q, func(timer *Timer) bool {
			if room--; room >= 0 {
				got = append(got, timer.Offset)
			}
			return room >= 0
		}))
	}
	if want := []wire.Offset{9, 7, 5, 3}; !slices.Equal(got, want) {
		t.Errorf("got the offsets %v, want %v", got, want)
	}
}

// Logs keep their steps, so each later release must read this one.
func TestTheFormOfAStep(t *testing.T) {
	step := Step{Time: 1000, Delivered: NoOffset, Target: wire.TopicID{0: 1, 15: 2}, Producer: 3, Sequence: 4, Timers: []wire.Offset{70, 68}}
	const stored = "0000" + "d00f" + "01" + "01000000000000000000000000000002" + "06" + "08" + "04" + "8c01" + "03"
	kind, value, err := batch.ParseControl(must(step.Batch()))
	if err != nil || kind != 10_000 || hex.EncodeToString(value) != stored {
		t.Errorf("got the type %d with %x and the error %v, want 10000 with %s", kind, value, err, stored)
	}
	if got, err := ParseStep(must(hex.DecodeString(stored))); err != nil || !reflect.DeepEqual(got, step) {
		t.Errorf("got %+v and %v, want %+v", got, err, step)
	}
}

func FuzzStep(f *testing.F) {
	f.Add((&Step{Timers: []wire.Offset{5, 3}}).encode())
	f.Fuzz(func(t *testing.T, value []byte) {
		if step, err := ParseStep(value); err == nil && !reflect.DeepEqual(must(ParseStep(step.encode())), step) {
			t.Errorf("%+v changes when it is written and read", step)
		}
	})
}
