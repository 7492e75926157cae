package storage

import (
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// While the cleaner replaces a segment, the name of its file belongs to the new segment before the
// log does. A check that runs then must not take the other content for damage.
func TestASegmentThatIsBeingReplacedIsNotDamaged(t *testing.T) {
	var c *compactedLog
	var checker sync.WaitGroup
	var found Verified
	hasBegun := false
	c = newCompactedLog(t, vfs.Inject(testFS(t), func(op vfs.Op, name string) error {
		if op == vfs.OpRename && strings.Contains(name, segment.IndexSuffix) && !hasBegun {
			hasBegun = true
			checker.Go(func() { found, _, _ = c.log.VerifySegment(0, nil) })
			for range 1000 { // the check runs until it ends, or waits for the replacement
				runtime.Gosched()
			}
		}
		return nil
	}), 1)
	for len(c.log.currentSegments()) < 3 {
		c.append()
	}
	c.checkpoint()
	if _, err := c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(4096, clean.Seed{})}); err != nil {
		t.Fatal(err)
	}
	if checker.Wait(); found.Damage != nil || !hasBegun {
		t.Errorf("the check ran: %v, and found %+v; want that it ran and found no corruption", hasBegun, found.Damage)
	}
}
