package disks

import (
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
)

// These are the reasons for which a node gives up a disk.
var (
	ErrHangs = errors.New("the disk of the logs does not answer")
	ErrFull  = errors.New("the disk of the logs has no free space")
)

// NoteFull is called when a producer has found no room in a log directory. The parameter now is the
// time since a fixed moment in the start of the node.
func (d *Directories) NoteFull(dir string, now time.Duration) {
	// Below that level the controller does not learn of a full disk. Giving it up is then the only way
	// to let others lead.
	if d.opts.Metadata.Image().Level() >= metadata.LevelOfReserves {
		return
	}
	lasted, giveUp := d.full.noteRefusal(dir, now)
	if giveUp && dir == d.storage.Dir() {
		go d.opts.OnFull(lasted) // returns when the node has failed
	} else if giveUp {
		go d.storage.Fail(dir, fmt.Errorf("%w, and has been full for %s; free some space on it: %w", ErrFull, lasted, syscall.ENOSPC))
	}
}

// fullDisks has a fullDisk for each log directory in which producers have found no room.
type fullDisks struct {
	mu     sync.Mutex
	byPath map[string]*fullDisk
}

// forget is called when a log directory is opened again, after its disk was full.
func (f *fullDisks) forget(dir string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byPath, dir)
}

// noteRefusal is [fullDisk.noteRefusal] for the disk of a log directory.
func (f *fullDisks) noteRefusal(dir string, now time.Duration) (lasted time.Duration, giveUp bool) {
	f.mu.Lock()
	if f.byPath == nil {
		f.byPath = map[string]*fullDisk{}
	}
	d := f.byPath[dir]
	if d == nil {
		d = &fullDisk{}
		f.byPath[dir] = d
	}
	f.mu.Unlock()
	return d.noteRefusal(now)
}

// fullDisk measures for how long producers have found no room on the disk. A refused producer tries
// again soon, and is refused again if there still is no room. So if no producer is refused for the
// time roomAfter, the disk counts as having room again.
//
// Moments, such as fullSince, are given as the time that has passed since a fixed moment in the
// start of the node.
type fullDisk struct {
	mu          sync.Mutex    // no other lock is taken while this one is held
	fullSince   time.Duration // when the present period without room began
	lastRefused time.Duration // when a producer was refused last; 0: never
	gaveUp      bool          // noteRefusal has returned giveUp
}

const (
	// maxFullTime is the time without room after which the node gives up the disk, so that other
	// brokers can lead the partitions on it. The node gives up when a producer is refused and this
	// time has passed since the first refusal:
	//
	//	franz-go tries every 5 s: the node gives up at its second attempt, after 5 s
	//	the Java client tries every second: the node gives up at its fifth attempt, after 4 s
	maxFullTime = 4 * time.Second
	// roomAfter is the time without a refused producer after which the disk counts as having room.
	roomAfter = 10 * time.Second
)

// noteRefusal is called when a producer has found no room on the disk. The parameter now is the
// present moment. The result lasted is the time for which the disk has had no room. The result
// giveUp is true at the first call at which lasted has reached maxFullTime.
func (d *fullDisk) noteRefusal(now time.Duration) (lasted time.Duration, giveUp bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lastRefused == 0 || now-d.lastRefused > roomAfter {
		d.fullSince = now
	}
	d.lastRefused = now
	lasted = now - d.fullSince
	giveUp = lasted >= maxFullTime && !d.gaveUp
	d.gaveUp = d.gaveUp || giveUp
	return lasted, giveUp
}
