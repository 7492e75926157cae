package simulated

import (
	"path"
	"runtime"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// heldWrite is a write of the write-ahead log that does not become durable before `released` is closed.
type heldWrite struct{ begun, released chan struct{} }

// overtakingYields is how often a held write lets other goroutines run. It cannot sleep, because a log
// may wait for it with its lock held, and that would stop the clock.
const overtakingYields = 100

// HoldWrite waits up to a limit for a write of the write-ahead log, and lets later ones overtake it.
// A power cut then leaves a hole. No simulated time may pass until release is called.
func (d *Disk) HoldWrite(limit time.Duration) (release func()) {
	w := &heldWrite{make(chan struct{}), make(chan struct{})}
	d.nextHeld.Store(w)
	select {
	case <-w.begun:
	case <-time.After(limit):
	}
	return func() {
		d.nextHeld.Store(nil)
		close(w.released)
	}
}

// reorderWrites is called before each operation on the log directories.
func (d *Disk) reorderWrites(op vfs.Op, name string) {
	if op != vfs.OpSync || !strings.HasPrefix(path.Base(name), format.WALPrefix) {
		return
	}
	runtime.Gosched()
	if w := d.nextHeld.Swap(nil); w != nil {
		for range overtakingYields {
			runtime.Gosched()
		}
		close(w.begun)
		<-w.released
	}
}
