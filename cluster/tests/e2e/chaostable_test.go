package e2e

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// tableWriter writes to a compacted topic whose logs are cleaned all the time. The topic is used as
// a table: it has a fixed set of keys, and only the newest value of each key counts. The value of
// each key is a number that only rises.
type tableWriter struct {
	t       *testing.T
	client  *kgo.Client
	options []kgo.Opt
	stop    context.CancelFunc
	running sync.WaitGroup
	keys    [tableKeys]tableKey // each belongs to one goroutine until the writers have ended
}

const (
	tableTopic      = "table"
	tableKeys       = 64
	tablePartitions = 4
)

// tableKey has the last value that was sent for a key, and the last one that was acknowledged.
type tableKey struct{ sent, acked int }

// startTable creates the topic of the table, and begins to write to it.
func startTable(t *testing.T, admin *kadm.Client, options []kgo.Opt) *tableWriter {
	t.Helper()
	settings := map[string]*string{
		"cleanup.policy": new("compact"), "segment.bytes": new("1048576"), "min.cleanable.dirty.ratio": new("0.01"), "min.insync.replicas": new("2"),
	}
	if _, err := admin.CreateTopic(t.Context(), tablePartitions, 3, settings, tableTopic); err != nil {
		t.Fatal(err)
	}
	c, err := kgo.NewClient(append(options, kgo.DefaultProduceTopic(tableTopic), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	if err != nil {
		t.Fatal(err)
	}
	w := &tableWriter{t: t, client: c, options: options}
	ctx, cancel := context.WithCancel(context.Background())
	w.stop = cancel
	t.Cleanup(func() { cancel(); c.Close(); w.running.Wait() })
	for i := range w.keys {
		w.running.Go(func() { w.write(ctx, i) })
	}
	return w
}

// write writes rising numbers for key i until ctx ends. Before it sends a number, it waits for the
// result of the previous one.
func (w *tableWriter) write(ctx context.Context, i int) {
	padding := make([]byte, 2000)
	k := &w.keys[i]
	for ctx.Err() == nil {
		k.sent++
		r := &kgo.Record{Key: fmt.Append(nil, i), Value: append(fmt.Appendf(nil, "%d ", k.sent), padding...)}
		if w.client.ProduceSync(ctx, r).FirstErr() == nil {
			k.acked = k.sent
		}
		select {
		case <-ctx.Done():
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// stopAndCheck fails the test unless the topic has the newest value of each key.
func (w *tableWriter) stopAndCheck() {
	w.t.Helper()
	w.stop()
	w.running.Wait()
	c, err := kgo.NewClient(append(w.options, kgo.ConsumeTopics(tableTopic))...)
	if err != nil {
		w.t.Fatal(err)
	}
	defer c.Close()
	ends, err := kadm.NewClient(c).ListEndOffsets(w.t.Context(), tableTopic)
	if err != nil || ends.Error() != nil {
		w.t.Fatal(err, ends.Error())
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	values, records, at := map[string]int{}, 0, map[int32]int64{}
	isDone := func() bool {
		for p := range int32(tablePartitions) {
			if end, _ := ends.Lookup(tableTopic, p); at[p] < end.Offset {
				return false
			}
		}
		return true
	}
	for !isDone() {
		f := c.PollFetches(ctx)
		if err := f.Err(); err != nil {
			w.t.Fatalf("read the table up to %v: %v", at, err)
		}
		f.EachRecord(func(r *kgo.Record) {
			records++
			at[r.Partition] = r.Offset + 1
			n, err := strconv.Atoi(string(r.Value[:len(r.Value)-2001]))
			if err != nil || n <= values[string(r.Key)] {
				w.t.Errorf("key %s: value %d (%v) at offset %d comes after %d, want rising numbers", r.Key, n, err, r.Offset, values[string(r.Key)])
			}
			values[string(r.Key)] = n
		})
	}
	written := 0
	for i, k := range w.keys {
		written += k.acked
		if got := values[strconv.Itoa(i)]; got < k.acked || got > k.sent {
			w.t.Errorf("key %d has the value %d; want at least %d, the last acknowledged value, and at most %d, the last sent one", i, got, k.acked, k.sent)
		}
	}
	w.t.Logf("the compacted topic has %d records of about %d that were written", records, written)
	if written > 20_000 && records > written/2 {
		w.t.Errorf("the compacted topic still has %d of %d records, want less than half after so many cleanings", records, written)
	}
}
