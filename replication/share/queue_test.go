package share

import (
	"fmt"
	"math"
	"reflect"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

func batchesOf(count, size int) (batches []Batch) {
	for i := range count {
		batches = append(batches, Batch{First: wire.Offset(i * size), Last: wire.Offset((i+1)*size - 1)})
	}
	return batches
}

func deliver(q *Queue, now wire.Timestamp, c *Config, batches []Batch) Grant {
	q.Advance(now, c, 0)
	g := q.Acquire(c, Request{Member: "m", MaxRecords: 500, BatchSize: 500}, &testLog{batches: batches, room: math.MaxInt})
	q.Confirm(now, c, g)
	return g
}

func answer(t *testing.T, q *Queue, c *Config, first, last wire.Offset, action Action) {
	t.Helper()
	if refusal := q.Acknowledge(1, c, "m", []Acknowledgement{{first, last, []Action{action}}}); refusal.Code != wire.ErrNone {
		t.Fatal(refusal)
	}
}

// The sizes are those of Kafka 4.4.
func TestRecordsThatKeepFailingComeInSmallerSets(t *testing.T) {
	for _, test := range []struct {
		limit   int16
		records int
		want    string
	}{{5, 7, "[7 7 7 3 1]"}, {10, 32, "[32 32 32 32 32 16 8 4 2 1]"}, {3, 10, "[10 10 1]"}, {2, 10, "[10 10]"}} {
		c := &Config{LockDuration: 1000, MaxDeliveries: test.limit, MaxLocks: 100, MaxRanges: 100}
		q, sizes := New(1, c, Progress{}), []int64{}
		for range test.limit {
			sizes = append(sizes, deliver(q, 1, c, batchesOf(1, test.records)).Records)
			q.Release(1, c, "m")
		}
		if fmt.Sprint(sizes) != test.want {
			t.Errorf("with a limit of %d the sets have %v records, want %s", test.limit, sizes, test.want)
		}
	}
}

func TestOneHeldRecordStopsNothing(t *testing.T) {
	c := &Config{LockDuration: 1000, MaxDeliveries: 5, MaxLocks: 100, MaxRanges: 10}
	q, batches := New(1, c, Progress{}), batchesOf(1000, 10)
	for g := deliver(q, 1, c, batches); g.Records > 0; g = deliver(q, 1, c, batches) {
		answer(t, q, c, max(g.Deliveries[0].First, 1), g.Deliveries[0].Last, Accept)
	}
	if got, want := q.Progress(), (Progress{End: 10_000, Ranges: []Range{{State: Acquired, Deliveries: 1}}}); !reflect.DeepEqual(got, want) {
		t.Errorf("the progress is %+v, want %+v", got, want)
	}
}

func TestFullQueueWaitsForItsFirstRecords(t *testing.T) {
	c := &Config{LockDuration: 1000, MaxDeliveries: 5, MaxLocks: 10, MaxRanges: 20, RetryDelay: 500}
	q, batches := New(1, c, Progress{}), batchesOf(1000, 2)
	for g := deliver(q, 1, c, batches); g.Records > 0; g = deliver(q, 1, c, batches) {
		for o := g.Deliveries[0].First; o <= g.Deliveries[0].Last; o++ {
			answer(t, q, c, o, o, []Action{Release, Accept}[o%2])
		}
	}
	if p := q.Progress(); !q.IsFull(c) || p.End != 40 || q.NextDue(c) != 501 {
		t.Fatalf("the queue stops at %d, and is due at %d; want a full one at 40, due at 501", p.End, q.NextDue(c))
	}
	g := deliver(q, 501, c, batches)
	if g.Records != 5 {
		t.Fatalf("a full queue delivers %+v, want the five records among its first ten offsets", g.Deliveries)
	}
	answer(t, q, c, 0, 0, Accept)
	if q.IsFull(c) {
		t.Error("the queue is still full with 19 ranges")
	}
}

func TestCut(t *testing.T) {
	p := Progress{End: 30, Ranges: []Range{{First: 2, Last: 4}, {First: 8, Last: 14}, {First: 20, Last: 20}}}
	if p.Cut(10); !reflect.DeepEqual(p, Progress{End: 10, Ranges: []Range{{First: 2, Last: 4}, {First: 8, Last: 9}}}) {
		t.Errorf("cut at 10: %+v", p)
	}
	if p.Cut(2); p.Start() != 2 || len(p.Ranges) > 0 {
		t.Errorf("cut at 2: %+v", p)
	}
}

func TestCount(t *testing.T) {
	p := Progress{End: 50, Dead: 9, Lost: 100, Ranges: []Range{
		{First: 0, Last: 1, State: Rejected, IsGone: true}, {First: 2, Last: 4, State: Exhausted}, {First: 5, Last: 8, State: Acquired}, {First: 9, Last: 18, Due: 2}, {First: 30, Last: 34},
	}}
	if got, want := p.Count(1, 12, 60), (Counts{Waiting: 22, InFlight: 4, Delayed: 7, Dead: 9, DeadPending: 5, Lost: 106}); got != want {
		t.Errorf("the counts are %+v, want %+v", got, want)
	}
	if got := p.Count(2, 55, 60); got.Waiting != 5 || got.Lost != 123 {
		t.Errorf("with a log that starts after the end, the counts are %+v, want 5 waiting and 123 lost", got)
	}
}

func TestExtremeOffsetsAreRefused(t *testing.T) {
	c := &Config{LockDuration: 1000, MaxDeliveries: 5, MaxLocks: 100, MaxRanges: 10}
	q := New(1, c, Progress{})
	deliver(q, 1, c, batchesOf(1, 5))
	for _, a := range []Acknowledgement{{0, math.MaxInt64, []Action{Accept}}, {math.MinInt64, 2, []Action{Accept, Accept}}, {-1, math.MaxInt64, []Action{Accept, Accept}}} {
		if list := []Acknowledgement{a}; AreValid(list, false) && q.Acknowledge(1, c, "m", list).Code == wire.ErrNone {
			t.Errorf("%+v is accepted", a)
		}
	}
}

func FuzzDecodeRanges(f *testing.F) {
	f.Add(AppendRanges(nil, []Range{{First: 3, Last: 9, State: Rejected, IsGone: true, Deliveries: 2}, {First: 10, Last: 10, Due: 1 << 40}}), int64(11))
	f.Fuzz(func(t *testing.T, b []byte, end int64) {
		ranges, err := DecodeRanges(b, wire.Offset(end))
		next := wire.Offset(0)
		for _, r := range ranges {
			if r.First < next || r.Last < r.First || int64(r.Last) >= end {
				t.Fatalf("%+v are not ascending and below %d", ranges, end)
			}
			next = r.Last + 1
		}
		if again, _ := DecodeRanges(AppendRanges(nil, ranges), wire.Offset(end)); err == nil && !reflect.DeepEqual(again, ranges) {
			t.Fatalf("%+v become %+v", ranges, again)
		}
	})
}
