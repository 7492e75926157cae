package disk

import (
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// clockDisk is a directory with a clock of its own. Only the method `advance` moves the clock, and
// runs the background work.
type clockDisk struct {
	*Disk
	t   *testing.T
	now time.Time
	fs  *vfs.Mem
}

func newClockDisk(t *testing.T, logOptions storage.Options, change func(*Options)) *clockDisk {
	k := &clockDisk{t: t, now: time.UnixMilli(1000), fs: newFS(t)}
	o := options(k.fs)
	o.Now = func() time.Time { return k.now }
	o.Schedule = func(*storage.Log) {}
	o.LogOptions = func(Replica) storage.Options { return logOptions }
	change(&o)
	k.Disk, _ = mustOpen(t, o)
	if err := k.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := k.Close(); err != nil {
			t.Error(err)
		}
	})
	return k
}

// advance advances the clock by d, and runs the background work every second.
func (k *clockDisk) advance(d time.Duration) {
	k.t.Helper()
	for end := k.now.Add(d); k.now.Before(end); {
		k.now = k.now.Add(time.Second)
		k.RunMaintenance()
	}
	if err := k.Err(); err != nil {
		k.t.Fatal(err)
	}
}

// When an operator lowers the retention of an idle topic, its old records are deleted soon, and not
// only after the former retention time.
func TestALoweredRetentionReachesAnIdleLog(t *testing.T) {
	for name, lowered := range map[string]storage.Options{
		"age":    {SegmentBytes: 1024, RetentionAge: time.Second},
		"size":   {SegmentBytes: 1024, RetentionBytes: 1},
		"policy": {SegmentBytes: 1024, RetentionAge: time.Hour},
	} {
		k := newClockDisk(t, storage.Options{SegmentBytes: 1024, KeepOld: name == "policy"}, func(o *Options) { o.RetentionInterval = 5 * time.Minute })
		l := appendTo(t, k.Disk, firstReplica, 40)
		k.advance(2 * time.Hour)
		if l.Start() != 0 {
			t.Fatalf("%s: log start is %d before the retention is lowered, want 0", name, l.Start())
		}
		if err := l.SetOptions(lowered); err != nil {
			t.Fatal(err)
		}
		k.advance(time.Minute)
		if l.Start() == 0 {
			t.Errorf("%s: log start is 0 a minute after the retention was lowered, want a later one", name)
		}
		k.advance(time.Minute + time.Second) // file.delete.delay.ms
		names, err := k.fs.List("/d/one-0")
		if err != nil || slices.ContainsFunc(names, func(n string) bool { return strings.HasSuffix(n, ".deleted") }) {
			t.Errorf("%s: after file.delete.delay.ms, the log has the files %v (%v); want none that ends in .deleted", name, names, err)
		}
	}
}

// Retention is checked as often as configured, also if checkpoints are less frequent.
func TestRetentionIsCheckedAsOftenAsConfigured(t *testing.T) {
	k := newClockDisk(t, storage.Options{RetentionAge: 2 * time.Second}, func(o *Options) { o.RetentionInterval = time.Second })
	l := appendTo(t, k.Disk, firstReplica, 3)
	k.advance(time.Second)
	if l.Start() != 0 {
		t.Fatalf("log start is %d after one second; want 0, because the retention time is two seconds", l.Start())
	}
	k.advance(2 * time.Second)
	if l.Start() != 3 {
		t.Errorf("log start is %d after three seconds; want 3, because all records are older than the retention time of two seconds", l.Start())
	}

	k = newClockDisk(t, storage.Options{SegmentBytes: 1024, RetentionBytes: 1024}, func(o *Options) { o.RetentionInterval = time.Second })
	l = appendTo(t, k.Disk, firstReplica, 1)
	k.advance(2 * time.Second)
	appendTo(t, k.Disk, firstReplica, 100)
	k.advance(time.Second)
	if l.Size() > 2048 {
		t.Errorf("%d bytes a second after the append; want 2048 at most", l.Size())
	}
}

// A producer expires when it has been idle for producer.id.expiration.ms, also if nothing is
// written to the partition any more and none of its records is ever deleted.
func TestIdleProducersOfAnIdleLogExpire(t *testing.T) {
	k := newClockDisk(t, storage.Options{KeepOld: true, ProducerIDExpiration: 3 * time.Hour}, func(o *Options) { o.RetentionInterval = 5 * time.Minute })
	b := oneBatch()
	binary.BigEndian.PutUint64(b[43:], 7) // the producer id
	batch.Header(b).SetCRC()
	l := k.Log(firstReplica.Key())
	if _, code, err := l.AppendAsLeader(storage.Append{Batches: b}); code != 0 || err != nil {
		t.Fatalf("AppendAsLeader returned %v, %v; want success", code, err)
	}
	k.advance(3*time.Hour - time.Minute)
	if n := len(l.ActiveProducers()); n != 1 {
		t.Fatalf("%d producers before the time is over, want 1", n)
	}
	k.advance(10 * time.Minute)
	if n := len(l.ActiveProducers()); n != 0 {
		t.Errorf("%d producers are known after they were idle for 3 hours, want none", n)
	}
}

// The interval for producers counts although the checkpoints and the checks of retention are rarer.
func TestProducersExpireWithinTheirOwnInterval(t *testing.T) {
	k := newClockDisk(t, storage.Options{KeepOld: true, ProducerIDExpiration: 5 * time.Second}, func(o *Options) { o.RetentionInterval, o.ProducersInterval = 5*time.Minute, time.Second })
	l := k.Log(firstReplica.Key())
	for id := range uint64(2) {
		b := oneBatch()
		binary.BigEndian.PutUint64(b[43:], id)
		batch.Header(b).SetCRC()
		if _, code, err := l.AppendAsLeader(storage.Append{Batches: b}); code != 0 || err != nil {
			t.Fatalf("AppendAsLeader returned %v, %v; want success", code, err)
		}
		for second, want := range []int{1, 1, 1, 1, -1, 0, 0} {
			if k.advance(time.Second); want >= 0 && len(l.ActiveProducers()) != want {
				t.Fatalf("%d producers after %d s, want %d", len(l.ActiveProducers()), second+1, want)
			}
		}
	}
}

func TestALoweredExpirationReachesDirtyAndEmptyLogs(t *testing.T) {
	for name, isEmptied := range map[string]bool{"dirty": false, "empty": true} {
		options := storage.Options{RetentionAge: time.Hour, ProducerIDExpiration: 24 * time.Hour}
		k := newClockDisk(t, options, func(o *Options) { o.RetentionInterval, o.ProducersInterval = 5*time.Minute, time.Second })
		l := k.Log(firstReplica.Key())
		b := oneBatch()
		binary.BigEndian.PutUint64(b[43:], 7) // the producer id
		batch.Header(b).SetCRC()
		if _, code, err := l.AppendAsLeader(storage.Append{Batches: b}); code != 0 || err != nil {
			t.Fatalf("AppendAsLeader returned %v, %v; want success", code, err)
		}
		k.advance(5 * time.Second)
		if isEmptied {
			k.advance(2 * time.Hour)
		}
		if (l.Size() == 0) != isEmptied || len(l.ActiveProducers()) != 1 {
			t.Fatalf("%s: the log has %d bytes and %d producers before the change", name, l.Size(), len(l.ActiveProducers()))
		}
		options.ProducerIDExpiration = time.Second
		if err := l.SetOptions(options); err != nil {
			t.Fatal(err)
		}
		k.advance(3 * time.Second)
		if n := len(l.ActiveProducers()); n != 0 {
			t.Errorf("%s: %d producers 3 s after their expiration was lowered to 1 s, want none", name, n)
		}
	}
}

func TestALoweredRetentionReachesADirtyLog(t *testing.T) {
	k := newClockDisk(t, storage.Options{KeepOld: true}, func(o *Options) { o.RetentionInterval = time.Second })
	l := appendTo(t, k.Disk, firstReplica, 3)
	k.advance(5 * time.Second)
	if err := l.SetOptions(storage.Options{RetentionAge: time.Second}); err != nil {
		t.Fatal(err)
	}
	if k.advance(3 * time.Second); l.Start() != 3 {
		t.Errorf("log start is %d three seconds after the retention was lowered to one, want 3", l.Start())
	}
}

// An incomplete copy may have only expired records so far, although its source's segment has newer
// ones. If retention deleted them, the move would begin again and again.
func TestRetentionLeavesACopyAlone(t *testing.T) {
	o := options(newFS(t))
	o.HighWatermark = nil
	o.LogOptions = func(Replica) storage.Options { return storage.Options{RetentionAge: time.Nanosecond} }
	d, _ := mustOpen(t, o)
	defer d.Close()
	if err := errors.Join(d.AddCopy(firstReplica), d.Add(secondReplica)); err != nil {
		t.Fatal(err)
	}
	copied, other := d.Log(firstReplica.Key()), d.Log(secondReplica.Key())
	appendKeyed(t, copied, map[string]string{}, 3)
	appendKeyed(t, other, map[string]string{}, 3)
	if err := d.CheckpointNow(); err != nil || copied.Start() != 0 || other.Start() != 3 {
		t.Errorf("the copy starts at %d, and the other log at %d (%v); want 0 and 3", copied.Start(), other.Start(), err)
	}
}

func TestDeletedSegmentsAreFreedBeforeTheDiskIsFull(t *testing.T) {
	for free, wantFreed := range map[int64]bool{900 << 20: false, 150 << 20: true} {
		guard := room.NewGuard(t.TempDir(), room.MaxReserve, func(string) (room.Space, error) { return room.Space{Capacity: 1 << 30, Free: free}, nil })
		k := newClockDisk(t, storage.Options{SegmentBytes: 1024, RetentionBytes: 2048, FileDeleteDelay: time.Hour}, func(o *Options) {
			o.Room = guard
			o.RetentionInterval = time.Hour
		})
		l := appendTo(t, k.Disk, firstReplica, 200)
		before := k.fs.UsedBytes(l.Dir())
		if err := guard.Tend(); err != nil || guard.IsFull() {
			t.Fatalf("error %v, or the disk is full", err)
		}
		k.advance(time.Second)
		if after := k.fs.UsedBytes(l.Dir()); (after < before/2) != wantFreed || l.Size() < 2048 {
			t.Errorf("with %d bytes free, the files go from %d to %d bytes, and the log has %d; want them freed: %t", free, before, after, l.Size(), wantFreed)
		}
	}
}
