package inspect

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

var errKilled = errors.New("killed")

// Whenever a repair is interrupted, a node can start with the log, and can read all valid records.
// Another repair then has the same result as one that was not interrupted. All old files are still
// there.
func TestInterruptedRepairLosesNothing(t *testing.T) {
	for _, cut := range []bool{false, true} {
		for seed := range uint64(2) {
			t.Run(fmt.Sprintf("cut %v, seed %d", cut, seed), func(t *testing.T) { interruptRepair(t, cut, seed) })
		}
	}
}

// powerCutAfter returns a file system for a repair that is interrupted by a power cut. The
// parameter operations is how many operations that change files are allowed before the power cut.
// The next one sets *afterCrash to what is on the disk after the power cut. That operation and all
// later ones fail with errKilled.
func powerCutAfter(operations int, fsys *vfs.Mem, seed uint64, afterCrash **vfs.Mem) vfs.FS {
	done := 0
	return vfs.Inject(fsys, func(op vfs.Op, _ string) error {
		if op == vfs.OpOpen || op == vfs.OpRead || op == vfs.OpStat || op == vfs.OpList || op == vfs.OpLock {
			return nil
		}
		if done++; done <= operations {
			return nil
		}
		if *afterCrash == nil {
			*afterCrash = fsys.Crash(rand.New(rand.NewPCG(seed, uint64(operations))))
		}
		return errKilled
	})
}

func interruptRepair(t *testing.T, cut bool, seed uint64) {
	whole, size := uniformLog(t, 15, true)
	all := consume(t, whole, false)
	damaged := whole.Copy()
	overwrite(t, damaged, segment0, 3*size+80, 0xee)
	overwrite(t, damaged, segment1, size+80, 0xee)
	want := without(all, []LostRange{{From: 3, To: 4}, {From: 12, To: 13}})
	end := wire.Offset(15)
	if cut {
		want, end = without(all, []LostRange{{From: 3, To: 15}}), 3
	}
	damagedSegment, err := vfs.ReadFile(damaged, segment0, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	for operations, isDone := 0, false; !isDone; operations++ {
		fsys := damaged.Copy()
		var afterCrash *vfs.Mem
		r := openTestRepair(t, powerCutAfter(operations, fsys, seed, &afterCrash))
		plans, _, err := r.Plan(nil, CheckOptions{})
		if err != nil {
			t.Fatal(err)
		}
		err = r.Run(plans, cut, func(Repaired) {})
		r.Close()
		if isDone = afterCrash == nil; isDone {
			if err != nil {
				t.Fatal(err)
			}
			afterCrash = fsys.Crash(rand.New(rand.NewPCG(seed, 0)))
		} else if !errors.Is(err, errKilled) {
			t.Fatalf("after %d operations, Run returned %v; want the error of the file system", operations, err)
		}
		if !hasCopy(t, afterCrash, damagedSegment) {
			t.Fatalf("after %d operations, no file has the bytes of the corrupt segment any more", operations)
		}
		if !cut {
			mustReadEach(t, afterCrash, want, operations)
		}
		repairAll(t, afterCrash, cut)
		mustBeRepaired(t, afterCrash, end)
		if got := consume(t, afterCrash, false); !maps.Equal(got, want) {
			t.Fatalf("after %d operations and another repair, consumers get %v; want %v", operations, got, want)
		}
	}
}

// hasCopy reports whether a file below /d has these bytes.
func hasCopy(t *testing.T, fsys *vfs.Mem, want []byte) bool {
	t.Helper()
	dirs, err := fsys.List("/d")
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range dirs {
		names, _ := fsys.List("/d/" + dir)
		for _, name := range names {
			if b, err := vfs.ReadFile(fsys, "/d/"+dir+"/"+name, 1<<20); err == nil && bytes.Equal(b, want) {
				return true
			}
		}
	}
	return false
}

// mustReadEach starts a node, and reads each of the records by its offset.
func mustReadEach(t *testing.T, fsys *vfs.Mem, want map[wire.Offset]string, operations int) {
	t.Helper()
	n := &node{fs: fsys.Copy()}
	n.now.Store(5000)
	n.start(t)
	defer n.stop(t)
	for o := range want {
		s, _, err := n.log.Read(o, 1, n.log.End(), true)
		b := make([]byte, s.Len())
		if _, rerr := s.ReadInto(b); err != nil || rerr != nil || len(b) == 0 || batch.Header(b).BaseOffset() != o {
			t.Fatalf("after %d operations, a node reads %d bytes at offset %d, %v, %v; want its record", operations, len(b), o, err, rerr)
		}
		s.Release()
	}
}
