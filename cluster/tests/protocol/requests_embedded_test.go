package protocol

import (
	"runtime/debug"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
)

// A node that runs inside another program does not change the memory limit that this program has
// set for the Go runtime.
func TestANodeKeepsTheMemoryLimitOfItsProgram(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	kraftgotest.Start(t, nil)
	if after := debug.SetMemoryLimit(-1); after != before {
		t.Errorf("the memory limit is %d bytes with a node, want %d as before", after, before)
	}
}
