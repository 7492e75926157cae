package storage

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// keyedProducer is what a test knows of a producer. Producers with an odd id use transactions.
type keyedProducer struct {
	sequence        wire.Sequence
	isInTransaction bool
}

// appendMixed appends a batch of a random producer or of none, or a marker. Some records have no
// key, and some are tombstones.
func (c *compactedLog) appendMixed(producers []keyedProducer) {
	c.t.Helper()
	var template batch.Template
	count := 1 + c.random.IntN(3)
	if id := c.random.IntN(2 * len(producers)); id < len(producers) {
		p := &producers[id]
		if p.isInTransaction && c.random.IntN(2) == 0 {
			c.endTransaction(producers, id)
			return
		}
		p.isInTransaction = id%2 == 1
		template = batch.Template{Idempotent: true, ProducerID: wire.ProducerID(id), BaseSequence: p.sequence, Transactional: p.isInTransaction}
		p.sequence += wire.Sequence(count)
	}
	var b batch.Builder
	b.Reset(template)
	for range count {
		key, value := fmt.Append(nil, "key", c.random.IntN(8)), fmt.Append(nil, c.random.Uint64())
		switch c.random.IntN(10) {
		case 0:
			key = nil
		case 1:
			value = nil
		}
		if err := b.Append(wire.Timestamp(c.now.UnixMilli()), key, value, nil); err != nil {
			c.t.Fatal(err)
		}
	}
	h, err := b.Finish()
	if err != nil {
		c.t.Fatal(err)
	}
	if _, code, err := c.log.AppendAsLeader(Append{Batches: h, LeaderEpoch: 1}); code != 0 || err != nil {
		c.t.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
	}
}

func (c *compactedLog) endTransaction(producers []keyedProducer, id int) {
	c.t.Helper()
	result := []string{"commit", "abort"}[c.random.IntN(2)]
	mustAppend(c.t, c.log, testBatch{idPlusOne: wire.ProducerID(id + 1), marker: result, timestamp: wire.Timestamp(c.now.UnixMilli())})
	producers[id].isInTransaction = false
}

// batches returns the batches of the log below an offset.
func (c *compactedLog) batches(upTo wire.Offset) (all []batch.Header) {
	for rest := readAll(c.t, c.log, c.log.Start(), upTo, 1<<20); len(rest) > 0; {
		size := batch.Header(rest).Size()
		all, rest = append(all, rest[:size]), rest[size:]
	}
	return all
}

// cleanEveryBatch returns what stays of the log if the filter gets every batch. It changes nothing.
func (c *compactedLog) cleanEveryBatch(keys *clean.OffsetMap) (kept []batch.Header, report clean.Report) {
	c.t.Helper()
	plan, err := compactor{c.log}.plan(c.log.End(), false)
	if err != nil {
		c.t.Fatal(err)
	}
	aborted, err := compactor{c.log}.allAborted()
	if err != nil {
		c.t.Fatal(err)
	}
	scanner := clean.NewScanner(keys, plan.firstDirty, 1<<20)
	scanner.AddAborted(aborted)
	for _, h := range c.batches(plan.end()) {
		if h.NextOffset() <= plan.firstDirty {
			continue
		}
		if isFull, err := scanner.ScanBatch(h); err != nil {
			c.t.Fatal(err)
		} else if isFull {
			break
		}
	}
	lastBatches := compactor{c.log}.lastBatches()
	filter := clean.NewFilter(keys, clean.Options{
		End: scanner.End(), Now: wire.Timestamp(c.now.UnixMilli()), DeleteRetentionMs: time.Minute.Milliseconds(), HighWatermark: noOffset, MaxPlainBytes: 1 << 20,
		LastBatch: func(id wire.ProducerID) (clean.ProducerBatch, bool) { b, ok := lastBatches[id]; return b, ok },
	})
	filter.AddAborted(aborted)
	for _, h := range c.batches(c.log.End()) {
		h, err := filter.FilterBatch(h)
		if err != nil {
			c.t.Fatal(err)
		}
		if h != nil {
			kept = append(kept, bytes.Clone(h))
		}
	}
	return kept, filter.EndSegment()
}

// A cleaning that skips outdated batches leaves the same bytes, and counts the same records as
// removed, as one that reads all batches again.
func TestSkippedBatchesChangeNoResult(t *testing.T) {
	for seed := range uint64(100) {
		c := newCompactedLog(t, testFS(t), seed)
		producers := make([]keyedProducer, 1+c.random.IntN(30))
		for round := range 4 {
			for range 100 {
				c.appendMixed(producers)
			}
			for id, p := range producers {
				if p.isInTransaction {
					c.endTransaction(producers, id)
				}
			}
			c.checkpoint()
			mapBytes := []int{200, 1 << 20, 1 << 20}[c.random.IntN(3)]
			c.log.AllowRemovalBelow(c.log.CleanedTo())
			want, report := c.cleanEveryBatch(clean.NewOffsetMap(mapBytes, clean.Seed{}))
			done, err := c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(mapBytes, clean.Seed{})})
			if err != nil {
				t.Fatal(err)
			}
			// Only Clean keeps an empty batch to show where a segment ends.
			endsSegment := func(h batch.Header) bool {
				return h.Count() == 0 && slices.ContainsFunc(c.log.currentSegments(), func(s *logSegment) bool { return s.End() == h.NextOffset() })
			}
			got := slices.Concat(slices.DeleteFunc(c.batches(c.log.End()), endsSegment)...)
			if want := slices.Concat(slices.DeleteFunc(want, endsSegment)...); !bytes.Equal(got, want) {
				t.Fatalf("seed %d, round %d: %d bytes stay, want %d; the first difference is at byte %d", seed, round, len(got), len(want), firstDifference(got, want))
			}
			if got, want := done.RecordsRead-done.RecordsKept, report.RecordsRead-report.RecordsKept; got != want || done.KeylessRecords != report.KeylessRecords {
				t.Fatalf("seed %d, round %d: %d records count as removed, %d of them without a key; want %d and %d", seed, round, got, done.KeylessRecords, want, report.KeylessRecords)
			}
			c.now = c.now.Add(40 * time.Second)
		}
	}
}

// A log in which few keys were written very often is read little more than once.
func TestOutdatedBatchesAreReadOnce(t *testing.T) {
	c := newCompactedLog(t, testFS(t), 1)
	options := compactedOptions
	options.SegmentBytes = 4 << 20
	if err := c.log.SetOptions(options); err != nil {
		t.Fatal(err)
	}
	for c.log.Size() < 10<<20 {
		var b batch.Builder
		b.Reset(batch.Template{})
		if err := b.Append(wire.Timestamp(c.now.UnixMilli()), fmt.Append(nil, c.random.IntN(10)), make([]byte, 300), nil); err != nil {
			t.Fatal(err)
		}
		h, err := b.Finish()
		if err != nil {
			t.Fatal(err)
		}
		if _, code, err := c.log.AppendAsLeader(Append{Batches: h, LeaderEpoch: 1}); code != 0 || err != nil {
			t.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
		}
	}
	if err := c.log.Roll(); err != nil {
		t.Fatal(err)
	}
	c.checkpoint()
	size, readBytes := c.log.Size(), int64(0)
	done, err := c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(1<<20, clean.Seed{}), Pace: func(read, _ int) error {
		readBytes += int64(read)
		return nil
	}})
	if err != nil || done.BytesRead != size || done.RecordsKept != 10 {
		t.Fatalf("Clean returned %+v, %v; want that 10 records stay of %d bytes", done, err, size)
	}
	if readBytes > size*11/10 {
		t.Errorf("%d bytes were read of a log of %d; want at most a tenth more", readBytes, size)
	}
}
