package disk

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// smallSegments returns the options of a directory whose logs have segments of 1 KiB, and whose
// background work the test starts itself.
func smallSegments(fs vfs.FS) Options {
	o := options(fs)
	o.LogOptions = func(Replica) storage.Options {
		return storage.Options{SegmentBytes: 1024, RetentionAge: storage.Unlimited}
	}
	o.HighWatermark = nil
	o.Schedule = func(*storage.Log) {}
	return o
}

// damageSegment flips a bit in the first record of a segment.
func damageSegment(t *testing.T, fs vfs.FS, r Replica, base wire.Offset) {
	t.Helper()
	f, err := fs.Open(storage.SegmentFile("/d/"+r.DirName(), base))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte{1}, batch.HeaderSize+2); err != nil {
		t.Fatal(err)
	}
}

// copyFrom returns a function for [Options.CopyRecords] that reads all of a range from another log.
func copyFrom(l *storage.Log) func(context.Context, wire.TopicIDPartition, storage.Wanted) (storage.Copied, error) {
	return func(_ context.Context, _ wire.TopicIDPartition, q storage.Wanted) (storage.Copied, error) {
		return storage.Source{Log: l}.Copy(q, l.End())
	}
}

// Damage is found, repaired with the records of another replica, and reported once.
func TestDamageIsFoundAndRepaired(t *testing.T) {
	source, _ := mustOpen(t, smallSegments(newFS(t)))
	if err := source.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	other := appendTo(t, source, firstReplica, 60)
	fs := newFS(t)
	o := smallSegments(fs)
	var reported []Damage
	o.OnDamage = func(_ wire.TopicIDPartition, d Damage) { reported = append(reported, d) }
	o.CopyRecords = copyFrom(other)
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica, secondReplica); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, firstReplica, 60)
	appendTo(t, d, secondReplica, 60)
	if err := d.CheckpointNow(); err != nil {
		t.Fatal(err)
	}
	damageSegment(t, fs, firstReplica, 14)
	d.ScrubNow()
	if got, want := d.Scrubbed(), (Scrubbed{Bytes: 2 * 60 * (batch.HeaderSize + 10), Found: 1, Repaired: 1}); got != want {
		t.Errorf("the counters are %+v, want %+v", got, want)
	}
	if len(reported) != 1 || !reported[0].IsRepaired || reported[0].From != 14 || reported[0].To != 15 {
		t.Errorf("reported %+v, want the repaired offset 14", reported)
	}
	d.ScrubNow()
	if got := d.Scrubbed(); got.Found != 1 || len(d.Damages()) != 0 {
		t.Errorf("after the repair, the counters are %+v, and damages %v; want no new corruption", got, d.Damages())
	}
	if err := errors.Join(d.Close(), source.Close()); err != nil {
		t.Fatal(err)
	}
}

// If the active segment is damaged, it is repaired soon, and not only after the next regular
// checkpoint. Readers of the damaged records get errors until then.
func TestTheLastSegmentIsRepairedSoon(t *testing.T) {
	source, _ := mustOpen(t, smallSegments(newFS(t)))
	if err := source.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	fs := newFS(t)
	o := smallSegments(fs)
	now := time.UnixMilli(5000)
	o.Now = func() time.Time { return now }
	o.CopyRecords = copyFrom(appendTo(t, source, firstReplica, 5))
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	appendTo(t, d, firstReplica, 5)
	damageSegment(t, fs, firstReplica, 0)
	d.CheckLog(firstReplica.Key(), 0)
	d.mender.mendDue()
	d.RunMaintenance()
	now = now.Add(notSealedRetryPause)
	d.mender.mendDue()
	if got := d.Scrubbed(); got.Found != 1 || got.Repaired != 1 {
		t.Errorf("%v after the corruption was found, the counters are %+v; want it repaired", notSealedRetryPause, got)
	}
	if err := errors.Join(d.Close(), source.Close()); err != nil {
		t.Fatal(err)
	}
}

// Without another replica, damage is reported once, and Damages lists it until the damaged segment
// is deleted. The rest of the log stays in use.
func TestDamageWithoutACopyIsListed(t *testing.T) {
	fs := newFS(t)
	o := smallSegments(fs)
	now := time.UnixMilli(5000)
	o.Now = func() time.Time { return now }
	var reported []Damage
	o.OnDamage = func(_ wire.TopicIDPartition, d Damage) { reported = append(reported, d) }
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	l := appendTo(t, d, firstReplica, 60)
	if err := d.CheckpointNow(); err != nil {
		t.Fatal(err)
	}
	damageSegment(t, fs, firstReplica, 0)
	for range 5 {
		d.ScrubNow()
		now = now.Add(time.Hour)
	}
	d.CheckLog(firstReplica.Key(), 3) // as if a reader had found damage in the same segment
	d.mender.mendDue()
	list := d.Damages()[firstReplica.Key()]
	if len(reported) != 1 || reported[0].IsRepaired || !errors.Is(reported[0].RepairError, ErrNoCopy) || len(list) != 1 || list[0].From != 0 || d.Scrubbed().Found != 1 {
		t.Errorf("reported %+v, listed %+v; want the same corruption once, with ErrNoCopy", reported, list)
	}
	appendTo(t, d, firstReplica, 1)
	if code, err := l.SetLogStart(20); code != 0 || err != nil {
		t.Fatal(code, err)
	}
	now = now.Add(time.Hour)
	d.mender.mendDue()
	if list := d.Damages(); len(list) != 0 || d.Scrubbed().Repaired != 0 {
		t.Errorf("after the segment was deleted, %v are listed, and the counters are %+v; want no corruption and no repair", list, d.Scrubbed())
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// A bit has flipped in the page cache, and the disk is sound. After a reader has noticed it, the
// records come from the disk.
func TestADamagedPageCacheIsDropped(t *testing.T) {
	mem := newFS(t)
	fs := &soundDisk{FS: mem}
	d, _ := mustOpen(t, smallSegments(fs))
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	l := appendTo(t, d, firstReplica, 20)
	if err := d.CheckpointNow(); err != nil {
		t.Fatal(err)
	}
	var err error
	if fs.content, err = vfs.ReadFile(mem, storage.SegmentFile("/d/"+firstReplica.DirName(), 0), 1<<20); err != nil {
		t.Fatal(err)
	}
	damageSegment(t, mem, firstReplica, 0)
	mem.LoseWrites() // only the page cache has the damage
	isSound := func() bool {
		s, _, err := l.Read(0, 1, l.End(), true)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Release()
		b := make([]byte, s.Len())
		if _, err := s.ReadInto(b); err != nil {
			t.Fatal(err)
		}
		return batch.Header(b).CheckCRC() == nil
	}
	if isSound() {
		t.Fatal("the first batch is sound, want it to be corrupt in the page cache")
	}
	d.CheckLog(firstReplica.Key(), 0)
	d.mender.mendDue()
	if got := d.Scrubbed(); !isSound() || got.Found != 0 {
		t.Errorf("after the check, the counters are %+v, and the first batch is sound: %v; want no corruption on the disk, and a sound batch", got, isSound())
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// soundDisk returns the same content for all direct reads: that of the disk, below the page cache.
type soundDisk struct {
	vfs.FS
	content []byte
}

func (d *soundDisk) OpenDirect(name string) (vfs.File, error) {
	f, err := d.FS.OpenDirect(name)
	return soundFile{f, bytes.NewReader(d.content)}, err
}

type soundFile struct {
	vfs.File
	content *bytes.Reader
}

func (f soundFile) ReadAt(b []byte, at int64) (int, error) { return f.content.ReadAt(b, at) }

// In each interval every segment is read once, and the reads are spread over the interval. A
// restart continues where the last process has stopped.
func TestAPassIsSpreadOverTheInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		var reads []time.Time
		o := smallSegments(directOpenHook{newFS(t), func(name string) {
			if strings.HasSuffix(name, ".log") {
				reads = append(reads, time.Now())
			}
		}})
		o.Schedule, o.Now = nil, time.Now
		d, _ := mustOpen(t, o)
		if err := d.Add(firstReplica, secondReplica); err != nil {
			t.Fatal(err)
		}
		appendTo(t, d, firstReplica, 140) // ten segments
		appendTo(t, d, secondReplica, 140)
		d.SetScrubber(ScrubberOptions{Interval: 10 * day})
		<-time.After(5 * day)
		synctest.Wait()
		firstHalf := len(reads)
		if firstHalf < 9 || firstHalf > 13 {
			t.Errorf("after half of the interval, %d segments were read, want about half of the 20", firstHalf)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		d, _ = mustOpen(t, o)
		d.SetScrubber(ScrubberOptions{Interval: 10 * day})
		<-time.After(4*day - time.Hour)
		synctest.Wait()
		if len(reads) < 19 || len(reads) > 22 {
			t.Errorf("at the end of the pass, %d segments were read, want each of the 20 once", len(reads))
		}
		d.SetScrubber(ScrubberOptions{})
		synctest.Wait()
		before := len(reads)
		<-time.After(20 * day)
		if len(reads) != before {
			t.Errorf("%d segments were read after the checks were switched off, want none", len(reads)-before)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	})
}

// directOpenHook calls a function before a file is opened for direct reads.
type directOpenHook struct {
	vfs.FS
	onOpen func(name string)
}

func (c directOpenHook) OpenDirect(name string) (vfs.File, error) {
	c.onOpen(name)
	return c.FS.OpenDirect(name)
}
