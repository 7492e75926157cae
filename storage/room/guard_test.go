package room

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/storage/vfs"
)

const (
	mib = 1 << 20
	gib = 1 << 30
)

func TestTheSizeOfTheReserve(t *testing.T) {
	for capacity, want := range map[int64][2]int64{
		0: {0, 0}, 64 * mib: {4 * mib, 3 * mib}, 10 * gib: {128 * mib, 64 * mib}, 50 * gib: {512 * mib, 64 * mib}, 1 << 50: {gib, 64 * mib},
	} {
		b := balance{Space: Space{Capacity: capacity}, sizing: sizing{maxReserve: MaxReserve, recordBytes: capacity}}
		if got := [2]int64{b.reserve(), b.toHold()}; got != want {
			t.Errorf("a disk of %d bytes reserves and holds %v, want %v", capacity, got, want)
		}
	}
}

func TestThresholdsFollowTheRecordsOrTheSetting(t *testing.T) {
	for name, c := range map[string]struct {
		capacity, records, setting int64
		want                       Thresholds
	}{
		"no records":       {100 * gib, 0, 0, Thresholds{128 * mib, 256 * mib}},
		"many records":     {100 * gib, 50 * gib, 0, Thresholds{512 * mib, 2560 * mib}},
		"a small setting":  {100 * gib, 0, 1, Thresholds{mib, 256 * mib}},
		"a large setting":  {100 * gib, 0, 10 * gib, Thresholds{10 * gib, 10*gib + 128*mib}},
		"above the disk":   {64 * mib, 0, gib, Thresholds{16 * mib, 20 * mib}},
		"no size is known": {0, gib, gib, Thresholds{}},
	} {
		g := NewGuard("", MaxReserve, nil)
		g.Resize(c.records, c.setting)
		if got := g.Thresholds(c.capacity); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestWhenADiskIsFull(t *testing.T) {
	for name, c := range map[string]struct {
		Space
		held      int64
		was, want state
	}{
		"a laptop at 98 %":         {Space{Capacity: 250 * gib, Free: 5 * gib}, 0, roomy, roomy},
		"900 MB and no records":    {Space{Capacity: 100 * gib, Free: 900e6}, 0, roomy, roomy},
		"no size":                  {Space{}, 0, full, roomy},
		"the held bytes count":     {Space{Capacity: 64 * mib, Free: mib}, 3 * mib, roomy, roomy},
		"a byte less":              {Space{Capacity: 64 * mib, Free: mib - 1}, 3 * mib, roomy, full},
		"no margin":                {Space{Capacity: 64 * mib, Free: mib}, 3 * mib, full, full},
		"a margin":                 {Space{Capacity: 64 * mib, Free: 2 * mib}, 3 * mib, full, roomy},
		"few inodes":               {Space{64 * mib, 60 * mib, 1600, 99}, 3 * mib, roomy, full},
		"the last inodes":          {Space{64 * mib, 60 * mib, 1600, 21}, 3 * mib, full, exhausted},
		"the rest is for deleting": {Space{Capacity: 64 * mib}, mib / 4, full, exhausted},
	} {
		if got := (balance{c.Space, c.held, 10, sizing{maxReserve: MaxReserve}, 0}).next(c.was); got != c.want {
			t.Errorf("%s: state %d, want %d", name, got, c.want)
		}
	}
}

// smallDisk has 64 MiB, of which another program has some.
type smallDisk struct {
	*Guard
	t       *testing.T
	mem     *vfs.Mem
	files   vfs.FS
	foreign int64
}

func newSmallDisk(t *testing.T) *smallDisk {
	d := &smallDisk{t: t, mem: vfs.NewMem(), foreign: 56 * mib}
	if err := d.mem.Mkdir("/d"); err != nil {
		t.Fatal(err)
	}
	d.Guard = NewGuard("/d", MaxReserve, func(string) (Space, error) { return Space{Capacity: 64 * mib, Free: d.free()}, nil })
	d.UseFS(d.mem)
	d.files = vfs.WithRoom(vfs.Inject(d.mem, func(op vfs.Op, _ string) error {
		if d.free() == 0 && (op == vfs.OpWrite || op == vfs.OpSync) {
			return syscall.ENOSPC
		}
		return nil
	}), d.Guard)
	d.tend()
	return d
}

func (d *smallDisk) free() int64 { return max(64*mib-d.foreign-d.mem.UsedBytes("/d"), 0) }

func (d *smallDisk) tend() {
	if err := d.Tend(); err != nil {
		d.t.Fatal(err)
	}
}

// writeWhile writes to a new file until a write fails, or goesOn returns false.
func (d *smallDisk) writeWhile(name string, goesOn func() bool) (written int64, err error) {
	f, err := d.files.Create("/d/" + name)
	for block := make([]byte, 4096); err == nil && goesOn(); written += int64(len(block)) {
		_, err = f.WriteAt(block, written)
	}
	return written, err
}

func always() bool { return true }

func TestAFastWriterIsStoppedBeforeTheReserveIsUsed(t *testing.T) {
	d := newSmallDisk(t)
	written, err := d.writeWhile("0.log", func() bool { return !d.IsFull() })
	if s := d.Status(); err != nil || written < 4*mib || s.Held != 3*mib || d.free() < mib/2 {
		t.Errorf("after %d bytes: error %v, %+v, %d free; want a whole reserve", written, err, s, d.free())
	}
}

func TestADiskIsLowEarlierWhileItFillsFast(t *testing.T) {
	d := newSmallDisk(t)
	d.foreign = 0
	d.tend()
	written, err := d.writeWhile("0.log", func() bool { return !d.IsLow() })
	if err != nil || written == 0 || written > 16*mib {
		t.Errorf("low after %d bytes within a second, error %v; want that within a quarter of the disk", written, err)
	}
	d.tend()
	d.tend()
	if d.IsLow() {
		t.Errorf("the idle disk is low with %+v, want the usual delays again", d.Status())
	}
}

func TestAGreedyProgramLeavesTheReserveToOurWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newSmallDisk(t)
		for range 100 {
			d.tend()
			d.foreign += d.free()
		}
		if err := vfs.WriteFile(d.files, "/d/manifest", []byte("x")); err != nil || !d.IsFull() || d.IsExhausted() {
			t.Fatalf("error %v with %+v; want a write to a disk that is only full", err, d.Status())
		}
		if written, err := d.writeWhile("0.log", always); !errors.Is(err, syscall.ENOSPC) || written < mib || !d.IsExhausted() {
			t.Fatalf("error %v after %d bytes; want that of a full disk, after the rest of the reserve", err, written)
		}
		d.foreign = 0
		time.Sleep(failureLasts)
		if d.tend(); d.IsFull() || d.Status().Held != 3*mib {
			t.Errorf("with room again: full %t, %+v; want a whole reserve", d.IsFull(), d.Status())
		}
	})
}

func TestCompactionNeitherFillsADiskNorGetsItsReserve(t *testing.T) {
	for _, isFull := range []bool{false, true} {
		d := newSmallDisk(t)
		if isFull {
			d.foreign += d.free() - mib + 1
			d.tend()
		}
		written, err := d.writeWhile("0.log.cleaned", always)
		if d.tend(); !errors.Is(err, ErrReserved) || written < mib/2 || d.IsFull() != isFull || d.Status().Held != 3*mib {
			t.Errorf("full before: %t. Error %v after %d bytes, full: %t, %+v", isFull, err, written, d.IsFull(), d.Status())
		}
	}
}

func TestAWriteThatTheReserveCannotHelpEndsSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newSmallDisk(t)
		for attempts := 0; d.MakeRoom(syscall.ENOSPC); attempts++ {
			if d.tend(); attempts > 20 {
				t.Fatalf("the write is still repeated: %+v", d.Status())
			}
		}
	})
}

func TestAFailedSyncIsNotRepeated(t *testing.T) {
	d := newSmallDisk(t)
	f, err := d.files.Create("/d/0.log")
	if err != nil {
		t.Fatal(err)
	}
	d.foreign += d.free()
	if err := f.Sync(); !vfs.IsSyncError(err) {
		t.Errorf("got %v, want the error of the sync", err)
	}
}

func TestFollowersKeepAShareForLeadersThatWait(t *testing.T) {
	d := newSmallDisk(t)
	copyAll := func(leaderWaits bool) (sum int64) {
		for ; sum < gib && d.MayCopy(1024, leaderWaits); sum += 1024 {
		}
		return sum
	}
	if early, late := copyAll(false), copyAll(true); early == 0 || late < early || early+late != 2*mib {
		t.Errorf("followers copy %d bytes and then %d, want half of the reserve in all", early, late)
	}
}

func TestAReserveHasAFile(t *testing.T) {
	dir := t.TempDir()
	g := NewGuard(dir, 4*mib, Measure)
	var s syscall.Stat_t
	if err := errors.Join(g.Tend(), syscall.Stat(dir+"/"+ReserveFile, &s)); err != nil || s.Size != 3*mib {
		t.Errorf("error %v and %d bytes, want 3 MiB", err, s.Size)
	}
}
