package disk

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// compactedOptions returns the options of a directory whose logs are compacted, and have small
// segments.
func compactedOptions(fs vfs.FS) Options {
	o := options(fs)
	o.WALBytes, o.WALFileBytes = 1<<20, 256<<10
	o.CheckpointInterval, o.RetentionInterval = time.Hour, time.Hour
	o.LogOptions = func(Replica) storage.Options {
		return storage.Options{SegmentBytes: 2048, Compaction: &storage.Compaction{MaxLag: time.Hour}}
	}
	return o
}

// appendKeyed appends records with few keys, and waits until they are durable. It stores the newest
// value of each key in the map newest.
func appendKeyed(t *testing.T, l *storage.Log, newest map[string]string, records int) {
	t.Helper()
	var b batch.Builder
	for range records {
		key, value := fmt.Sprint("key", l.End()%7), fmt.Sprint("value ", l.End())
		b.Reset(batch.Template{})
		if err := b.Append(1000, []byte(key), []byte(value), nil); err != nil {
			t.Fatal(err)
		}
		h, err := b.Finish()
		if err != nil {
			t.Fatal(err)
		}
		if _, code, err := l.AppendAsLeader(storage.Append{Batches: h}); code != 0 || err != nil {
			t.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
		}
		newest[key] = value
		for deadline := wait.NewDeadline(t); l.Durable() < l.End(); runtime.Gosched() {
			deadline.Check("the log is durable up to %d, want %d", l.Durable(), l.End())
		}
	}
}

// readKeyed returns the newest value of each key in a log, and the number of records.
func readKeyed(t *testing.T, l *storage.Log) (newest map[string]string, records int) {
	t.Helper()
	newest = map[string]string{}
	for from := l.Start(); from < l.End(); {
		s, code, err := l.Read(from, 1<<20, l.End(), true)
		if code != 0 || err != nil {
			t.Fatalf("Read from offset %d returned %v, %v; want records", from, code, err)
		}
		b := make([]byte, s.Len())
		_, err = s.ReadInto(b)
		if s.Release(); err != nil {
			t.Fatal(err)
		}
		if len(b) == 0 {
			break
		}
		for len(b) > 0 {
			h, rest, err := batch.Next(b)
			if err == nil {
				err = h.CheckCRC()
			}
			if err != nil {
				t.Fatalf("after offset %d: %v", from, err)
			}
			it := h.Iterate(h.Records())
			for r := (batch.Record{}); it.Next(&r); records++ {
				newest[string(r.Key)] = string(r.Value)
			}
			b, from = rest, h.NextOffset()
		}
	}
	return newest, records
}

// After a power cut, the write-ahead log still has the records of segments that were cleaned. These
// records must not be written into the cleaned segments again.
func TestPowerCutAfterACleaning(t *testing.T) {
	restored := int64(0)
	for seed := range uint64(10) {
		fs := newFS(t)
		d, _ := mustOpen(t, compactedOptions(fs))
		r := Replica{TopicID: wire.TopicID{1}, Topic: "t"}
		if err := d.Add(r); err != nil {
			t.Fatal(err)
		}
		want := map[string]string{}
		appendKeyed(t, d.Log(r.Key()), want, 100)
		if err := d.CheckpointNow(); err != nil {
			t.Fatal(err)
		}
		appendKeyed(t, d.Log(r.Key()), want, 20)
		before := d.Log(r.Key()).Size()
		d.CleanNow()
		if got, records := readKeyed(t, d.Log(r.Key())); fmt.Sprint(got) != fmt.Sprint(want) || records > 60 || d.Log(r.Key()).Size() > before/2 {
			t.Fatalf("after the cleaning: %d records, %v; want at most 60 with %v", records, got, want)
		}
		appendKeyed(t, d.Log(r.Key()), want, 20)
		crashed := fs.Crash(rand.New(rand.NewPCG(seed, 0)))
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		o := compactedOptions(crashed)
		o.BootID = func() string { return "boot-2" }
		d, report := mustOpen(t, o)
		if got, records := readKeyed(t, d.Log(r.Key())); fmt.Sprint(got) != fmt.Sprint(want) || records > 80 {
			t.Errorf("seed %d: after the power cut: %d records, %v; want at most 80 with %v", seed, records, got, want)
		}
		restored += report.Restored
		if s := report.Replicas[r.Key()].Suspect; s != "" {
			t.Errorf("seed %d: after the power cut the log is suspect (%s); want it not suspect", seed, s)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if restored == 0 {
		t.Error("nothing was restored from the write-ahead log, want some records")
	}
}

// The cleaner's own goroutines clean a log that is due. A log that cannot be read is excluded from
// cleaning, and the others are cleaned nevertheless.
func TestADamagedLogIsNotCleaned(t *testing.T) {
	fs := newFS(t)
	damaged := atomic.Bool{}
	o := compactedOptions(vfs.Inject(fs, func(op vfs.Op, name string) error {
		if op == vfs.OpRead && damaged.Load() && strings.Contains(name, "bad-0") {
			return errors.New("bad sector")
		}
		return nil
	}))
	reported := make(chan error, 10)
	o.OnUncleanable = func(id wire.TopicIDPartition, err error) { reported <- err }
	d, _ := mustOpen(t, o)
	bad, good := Replica{TopicID: wire.TopicID{1}, Topic: "bad"}, Replica{TopicID: wire.TopicID{2}, Topic: "good"}
	if err := d.Add(bad, good); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{}
	appendKeyed(t, d.Log(bad.Key()), map[string]string{}, 100)
	appendKeyed(t, d.Log(good.Key()), want, 100)
	if err := d.CheckpointNow(); err != nil {
		t.Fatal(err)
	}
	// The log has dirty bytes, so the cleaner will try to clean it. The damage comes after this
	// check, because Dirt reads the log too.
	if dirt, err := d.Log(bad.Key()).Dirt(100); err != nil || dirt.DirtyBytes == 0 {
		t.Fatalf("Dirt returned %+v, %v; want dirty bytes", dirt, err)
	}
	before := d.Log(good.Key()).Size()
	damaged.Store(true)
	d.SetCleaner(CleanerOptions{Threads: 2, MapBytes: 1 << 20, Backoff: time.Millisecond})
	wait.Until(t, "the intact log is cleaned", func() bool { return d.Log(good.Key()).Size() != before })
	if err := <-reported; err == nil || len(d.Uncleanable()) != 1 {
		t.Errorf("OnUncleanable got %v, and Uncleanable returned %v; want the corrupt log", err, d.Uncleanable())
	}
	if got, _ := readKeyed(t, d.Log(good.Key())); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the good log has %v, want %v", got, want)
	}
	damaged.Store(false)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// If BeforeClean does not allow a log to be cleaned yet, the cleaner does not try the same log
// again and again, even if the log grows meanwhile.
func TestALogThatMayNotBeCleanedYetIsTriedOnce(t *testing.T) {
	o := compactedOptions(newFS(t))
	attempts := 0
	o.Schedule = func(l *storage.Log) {}
	var l *storage.Log
	appendOne := func() {
		if _, code, err := l.AppendAsLeader(storage.Append{Batches: oneBatch()}); code != 0 || err != nil {
			t.Fatal(code, err)
		}
	}
	o.BeforeClean = func(wire.TopicIDPartition) (wire.Offset, error) {
		if attempts++; attempts < 10 {
			appendOne()
		}
		return 0, nil
	}
	d, _ := mustOpen(t, o)
	r := Replica{TopicID: wire.TopicID{1}, Topic: "t"}
	if err := d.Add(r); err != nil {
		t.Fatal(err)
	}
	for l = d.Log(r.Key()); l.Size() < 10_000; {
		appendOne()
	}
	if err := d.CheckpointNow(); err != nil {
		t.Fatal(err)
	}
	if d.CleanNow(); attempts != 1 {
		t.Errorf("%d attempts, want 1", attempts)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// The recovery point is written soon after a checkpoint has begun, however long the interval is.
func TestACheckpointOfFewLogsIsQuick(t *testing.T) {
	o := options(newFS(t))
	o.CheckpointInterval, o.CheckpointBytes = time.Hour, 1
	d, _ := mustOpen(t, o)
	r := Replica{TopicID: wire.TopicID{1}, Topic: "t"}
	if err := d.Add(r); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, r, 2) // a checkpoint begins at once, since CheckpointBytes is 1
	wait.Until(t, "the recovery point is above 0", func() bool {
		d.mu.RLock()
		defer d.mu.RUnlock()
		return d.mu.replicas[r.Key()].recoveryPoint != 0
	})
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// No further record comes that would seal the segment, and the node may have restarted since the last one.
func TestAnIdleLogIsCompactedAfterTheMaximumLag(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		now := time.UnixMilli(1000)
		o := compactedOptions(newFS(t))
		o.Now, o.Schedule, o.WALBytes = func() time.Time { return now }, func(l *storage.Log) {}, 0
		d, _ := mustOpen(t, o)
		if err := d.Add(firstReplica); err != nil {
			t.Fatal(err)
		}
		var b batch.Builder
		for _, value := range []string{"old", "new"} {
			b.Reset(batch.Template{})
			err := b.Append(1000, []byte("key"), []byte(value), nil)
			h, finishErr := b.Finish()
			_, _, appendErr := d.Log(firstReplica.Key()).AppendAsLeader(storage.Append{Batches: h})
			if err := errors.Join(err, finishErr, appendErr, d.CheckpointNow()); err != nil {
				t.Fatal(err)
			}
		}
		if restarts {
			if err := d.Close(); err != nil {
				t.Fatal(err)
			}
			d, _ = mustOpen(t, o)
		}
		for _, want := range []int{2, 1} { // the lag is an hour
			now = now.Add(40 * time.Minute)
			d.CleanNow()
			if _, records := readKeyed(t, d.Log(firstReplica.Key())); records != want {
				t.Errorf("restarted: %t: %d records after %s, want %d", restarts, records, now.Sub(time.UnixMilli(1000)), want)
			}
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
