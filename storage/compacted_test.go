package storage

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/storage/vfs"
)

// A cleaned offset that is too high says that an open transaction is committed. No flipped bit in
// the files that store it may make the records of that transaction visible after its abort.
func TestADamagedCleanedOffsetCommitsNoTransaction(t *testing.T) {
	for _, c := range []struct {
		isShared bool // false: the log was cleaned by kraftgo 0.2, which wrote no removedFile
		file     string
	}{{false, cleanedFile}, {true, cleanedFile}, {true, removedFile}} {
		for bit, bits := 0, 1; bit < bits; bit++ {
			p, r, _, _ := scriptedPartition(t)
			for i := range 12 {
				p.put(r, 0, false, fmt.Sprint("key", i), 1)
			}
			p.cleanAll(r)
			p.put(r, 0, true, "aborted", 1)
			p.must(r.Sync())
			if !c.isShared {
				p.must(r.fs.Remove(r.Dir() + "/" + removedFile))
			}
			name := r.Dir() + "/" + c.file
			text, err := vfs.ReadFile(r.fs, name, 100)
			p.must(err)
			bits = 8 * len(text)
			flipBit(t, r.fs, name, bit)
			r.Abandon()
			p.open(r)
			p.mark(r, "abort")
			if _, isVisible := readCommittedValues(t, r.Log, 1000)["aborted"]; isVisible || c.isShared && r.CleanedTo() != 12 {
				t.Fatalf("%+v, bit %d: the aborted record is visible: %v, and the log is cleaned up to %d; want false and 12", c, bit, isVisible, r.CleanedTo())
			}
		}
	}
}

// No cleaner would bring such a log up to the offset, and no repair could be made from it.
func TestALogThatIsNotCompactedAnyMoreKeepsItsRemovalOffset(t *testing.T) {
	l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{})
	if l.AllowRemovalBelow(7); l.Compacted().RemovedBelow != 0 {
		t.Errorf("the log has %+v, want that nothing may be removed", l.Compacted())
	}
}
