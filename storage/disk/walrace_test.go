package disk

import (
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal/waltest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// logWriter appends batches to one log, and truncates it now and then: see the method work. It
// keeps the numbers of the batches that it has appended, without those that it has truncated.
type logWriter struct {
	mu           sync.Mutex
	truncatingTo wire.Offset // new log end of the truncation in progress; -1: there is none
	// A truncation that began after the last call of snapshotDurable has removed no record below
	// lowestTruncation.
	lowestTruncation wire.Offset
	numbers          []int // number of the batch at each offset
}

// snapshotDurable returns an offset. The records below it are durable and are not being truncated,
// so they must survive a crash from now on. They may only be missing if they are truncated later:
// see lowestTruncation. The second result has the numbers of the batches below the offset.
func (w *logWriter) snapshotDurable(l *storage.Log) (wire.Offset, []int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	end := min(l.Durable(), wire.Offset(len(w.numbers)))
	w.lowestTruncation = end
	if w.truncatingTo >= 0 {
		end = min(end, w.truncatingTo)
	}
	return end, append([]int(nil), w.numbers[:end]...)
}

// work appends a batch, or now and then truncates the log or writes a checkpoint. All logs share
// the counter lastNumber, which is the number of the newest batch.
func (w *logWriter) work(t *testing.T, l *storage.Log, random *rand.Rand, lastNumber *atomic.Int64) {
	switch n := random.IntN(20); {
	case n == 0:
		w.mu.Lock()
		to := wire.Offset(random.IntN(len(w.numbers) + 1))
		w.truncatingTo, w.lowestTruncation = to, min(w.lowestTruncation, to)
		w.mu.Unlock()
		_, err := l.Truncate(to)
		w.mu.Lock()
		w.numbers, w.truncatingTo = w.numbers[:to], -1
		w.mu.Unlock()
		if err != nil {
			t.Error(err)
		}
	case n == 1:
		if _, err := l.Checkpoint(); err != nil {
			t.Error(err)
		}
	case n < 5:
		if l.Durable() > l.End() {
			t.Error("Durable is above End, want it at End or below")
		}
		runtime.Gosched()
	default:
		size := random.IntN(400)
		if random.IntN(30) == 0 {
			size = 40_000
		}
		number := int(lastNumber.Add(1))
		b := numberedBatch(number, size)
		w.mu.Lock()
		// The number is added before the append, because the batch may be durable before
		// AppendAsLeader returns.
		w.numbers = append(w.numbers, number)
		w.mu.Unlock()
		if _, code, err := l.AppendAsLeader(storage.Append{Batches: b}); code != 0 || err != nil {
			t.Errorf("AppendAsLeader returned %v, %v; want success", code, err)
		}
	}
}

// Several logs are appended to and truncated at the same time. Whenever the power is cut,
// everything is there that was durable.
func TestWALUnderConcurrentWork(t *testing.T) {
	for round := range uint64(12) {
		m := newFS(t)
		o := walOptions(vfs.Inject(m, func(op vfs.Op, name string) error {
			if op == vfs.OpSync && isWAL(name) && round%2 == 1 {
				<-time.After(time.Millisecond) // only the writes of a slow disk overlap
			}
			return nil
		}))
		o.LogOptions = func(Replica) storage.Options { return storage.Options{SegmentBytes: 100_000} }
		o.MayCompressWAL, o.CompressesWALAlways = func() bool { return true }, round%4 >= 2
		d, _ := mustOpen(t, o)
		var lastNumber atomic.Int64
		var running sync.WaitGroup
		stop := make(chan struct{})
		logs := map[Replica]*logWriter{}
		for i := range 6 {
			r := Replica{wire.TopicID{5}, "busy", wire.Partition(i)}
			logs[r] = &logWriter{truncatingTo: -1}
			if err := d.Add(r); err != nil {
				t.Fatal(err)
			}
			w, l := logs[r], d.Log(r.Key())
			random := rand.New(rand.NewPCG(round, uint64(i)))
			running.Go(func() {
				for {
					select {
					case <-stop:
						return
					default:
						w.work(t, l, random, &lastNumber)
					}
				}
			})
		}
		hasCompressed := false
		for cut := range uint64(4) {
			deadline := wait.NewDeadline(t)
			for target := lastNumber.Load() + 500; lastNumber.Load() < target && !t.Failed(); {
				deadline.Check("%d batches were appended, want %d", lastNumber.Load(), target)
				runtime.Gosched()
			}
			hasCompressed = hasCompressed || waltest.HasCompressedGroup(m, "/d")
			checkAfterPowerCut(t, m, d, logs, round*100+cut)
		}
		close(stop)
		running.Wait()
		if o.CompressesWALAlways && !hasCompressed {
			t.Errorf("round %d: no power cut has met a compressed group, want some", round)
		}
		for r := range logs {
			waitDurable(t, d.Log(r.Key()))
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// checkAfterPowerCut opens a copy of the file system as a power cut would leave it now. Each log
// must have the records that were durable before.
func checkAfterPowerCut(t *testing.T, m *vfs.Mem, d *Disk, logs map[Replica]*logWriter, seed uint64) {
	t.Helper()
	ends, numbers := map[Replica]wire.Offset{}, map[Replica][]int{}
	for r, w := range logs {
		ends[r], numbers[r] = w.snapshotDurable(d.Log(r.Key()))
	}
	lowestTruncations := map[Replica]wire.Offset{}
	after := powerCut(m, seed)
	// A log that was truncated after the call of snapshotDurable may have fewer records.
	for r, w := range logs {
		w.mu.Lock()
		lowestTruncations[r] = w.lowestTruncation
		w.mu.Unlock()
	}
	o := walOptions(after)
	d2, _ := mustOpen(t, o)
	for r, end := range ends {
		l := d2.Log(r.Key())
		end = min(end, lowestTruncations[r])
		if l.End() < end {
			t.Errorf("seed %d: %v ends at %d, want at least %d, which was durable (suspect: %s)", seed, r, l.End(), end, l.Suspect())
			continue
		}
		for o := l.Start(); o < end; o++ {
			s, code, err := l.Read(o, 1, l.End(), true)
			if err != nil || code != 0 {
				t.Fatalf("seed %d: read of %v from offset %d returned %v, %v; want a batch", seed, r, o, code, err)
			}
			b := make([]byte, s.Len())
			_, err = s.ReadInto(b)
			s.Release()
			if got := batch.Header(b).MaxTimestamp(); err != nil || got != wire.Timestamp(numbers[r][o]) {
				t.Errorf("seed %d: %v has batch %d at offset %d, want %d (error: %v)", seed, r, got, o, numbers[r][o], err)
				break
			}
		}
	}
	if err := d2.Close(); err != nil {
		t.Error(err)
	}
}
