package disks

import (
	"testing"
	"time"
)

// When producers have been refused for 4 seconds (maxFullTime), fullDisk reports that the node must
// give up the disk. It reports that once. If more than 10 seconds (roomAfter) pass between two
// refusals, the 4 seconds begin again.
func TestFullDiskReportsOnceThatTheNodeMustStop(t *testing.T) {
	t.Parallel()
	var full fullDisk
	// The pause from 3000 to 13500 is longer than roomAfter. So the time without room begins again.
	for i, step := range []struct {
		atMillis int // when a producer is refused
		giveUp   bool
	}{{1000, false}, {3000, false}, {13500, false}, {17499, false}, {17500, true}, {26000, false}} {
		if _, giveUp := full.noteRefusal(time.Duration(step.atMillis) * time.Millisecond); giveUp != step.giveUp {
			t.Errorf("refusal %d, at %d ms: got giveUp=%t, want %t", i, step.atMillis, giveUp, step.giveUp)
		}
	}
}
