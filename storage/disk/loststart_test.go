package disk

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// crashWithoutFirstSegment returns a log that was opened after a crash and the removal of its first segment.
func crashWithoutFirstSegment(t *testing.T, position format.MetadataPosition) *storage.Log {
	t.Helper()
	fs := newFS(t)
	o := options(fs)
	o.LogOptions = func(Replica) storage.Options { return storage.Options{SegmentBytes: 1024} }
	d, _ := mustOpen(t, o)
	d.TrackPosition(func() format.MetadataPosition { return position })
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	l := appendTo(t, d, firstReplica, 40)
	o.FS = fs.Crash(rand.New(rand.NewPCG(1, 1)))
	if err := errors.Join(d.Close(), o.FS.Remove(storage.SegmentFile(l.Dir(), 0))); err != nil {
		t.Fatal(err)
	}
	d, _ = mustOpen(t, o)
	t.Cleanup(func() { d.Close() })
	return d.Log(firstReplica.Key())
}

// Without a position, the directory may come from a version whose retention did not store the start.
func TestRetentionOfAKilledOlderVersionIsNoLoss(t *testing.T) {
	for position, wantSuspect := range map[format.MetadataPosition]bool{{}: false, {Branch: wire.UUID{1}, Index: 1}: true} {
		if l := crashWithoutFirstSegment(t, position); l.PresentStart() == 0 || (l.Suspect() != "") != wantSuspect {
			t.Errorf("with the position %v, the log starts at %d, and is suspect for %q", position, l.PresentStart(), l.Suspect())
		}
	}
}

func TestMissingRecordsAreAwaitedAcrossRestarts(t *testing.T) {
	o := options(newFS(t))
	o.LogOptions = func(Replica) storage.Options { return storage.Options{SegmentBytes: 1024, KeepOld: true} }
	o.Schedule = func(*storage.Log) {}
	o.CopyMissing = func(context.Context, wire.TopicIDPartition, storage.Wanted) (storage.Copied, error) {
		return storage.Copied{}, errors.New("broker 2 is down")
	}
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	l := appendTo(t, d, firstReplica, 40)
	if err := errors.Join(d.Close(), o.FS.Remove(storage.SegmentFile(l.Dir(), 0))); err != nil {
		t.Fatal(err)
	}
	for start := range 2 {
		d, _ = mustOpen(t, o)
		l = d.Log(firstReplica.Key())
		d.RepairNow()
		if damages := d.Damages()[firstReplica.Key()]; l.Start() != 0 || len(damages) != 1 || !errors.Is(damages[0].Err, storage.ErrMissing) {
			t.Errorf("start %d: the log starts at %d, and has the damages %+v; want 0, and missing records", start, l.Start(), damages)
		}
		if err := errors.Join(l.Accept(), d.CheckpointNow(), d.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestALogThatIsCopiedAgainLacksMoreThanItsStart(t *testing.T) {
	l := crashWithoutFirstSegment(t, format.MetadataPosition{Branch: wire.UUID{1}, Index: 1})
	if err := l.TruncateFullyAndStartAt(0); err != nil {
		t.Fatal(err)
	}
	if l.Suspect() == "" || (storage.Deleter{Log: l}).HasOnlyLostStart() {
		t.Errorf("the emptied log is suspect for %q, and so could lead without an operator", l.Suspect())
	}
}

func TestAWideGapAtTheStartOfACompactedCopyIsNoLoss(t *testing.T) {
	o := options(newFS(t))
	o.LogOptions = func(Replica) storage.Options { return storage.Options{Compaction: &storage.Compaction{}} }
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	first := oneBatch()
	binary.BigEndian.PutUint64(first, 3<<30)
	_, code, err := d.Log(firstReplica.Key()).AppendAsFollower(first)
	if err := errors.Join(err, d.Close()); err != nil || code != wire.ErrNone {
		t.Fatal(code, err)
	}
	d, report := mustOpen(t, o)
	defer d.Close()
	if why := report.Replicas[firstReplica.Key()].Suspect; why != "" {
		t.Errorf("the log is suspect: %s", why)
	}
	slice, code, err := d.Log(firstReplica.Key()).Read(5, 1<<20, 4<<30, true)
	defer slice.Release()
	if code != wire.ErrNone || err != nil || slice.Len() != len(first) {
		t.Errorf("a read within the gap gets %d bytes, %v and %v; want the batch after it", slice.Len(), code, err)
	}
}
