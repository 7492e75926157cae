package disks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// ErrHangs is the reason for which a node gives up a disk that hangs.
var ErrHangs = errors.New("the disk of the logs does not answer")

// A node gives up a disk that hangs only if another node can do better. If all nodes share the storage
// that stalls, or if there is no other node, a stop would only make the outage longer.

const (
	hangCheckInterval = time.Second
	peerCheckTimeout  = 1500 * time.Millisecond
	// Shared storage does not resume for all nodes at the same instant, so one check is not enough.
	peerChecks = 2
)

// watchFirstDisk ends the node when the disk of its first log directory hangs.
func (d *Directories) watchFirstDisk(dir string, files *vfs.Watched) {
	if waited, ok := d.awaitHang(dir, files, d.hasSounderPeer); ok {
		d.opts.OnHang(waited)
	}
}

// watchOtherDisk takes another log directory offline each time its disk hangs, until the node stops.
func (d *Directories) watchOtherDisk(dir string, files *vfs.Watched) {
	// A sole node goes on with its other disks.
	isOwnTrouble := func() bool { return len(d.peers()) == 0 || d.hasSounderPeer() }
	for {
		waited, ok := d.awaitHang(dir, files, isOwnTrouble)
		if !ok {
			return
		}
		d.onOtherDiskHang(dir, waited)
	}
}

// awaitHang waits until a disk has hung for its timeout, and isOwnTrouble has said that giving it up
// helps. It returns false if the node stops before.
func (d *Directories) awaitHang(dir string, files *vfs.Watched, isOwnTrouble func() bool) (time.Duration, bool) {
	defer d.hangs.Delete(dir)
	timeout, checks := d.opts.Storage.HangTimeout, 0
	for waited := range files.Hangs(d.stopWatching, hangCheckInterval) {
		// The checks begin early, so that they do not add to the timeout.
		isDue := waited > 0 && waited > timeout-(peerChecks+1)*hangCheckInterval
		if waited >= timeout && checks >= peerChecks {
			return waited, true
		}
		if isDue && isOwnTrouble() {
			checks++
		} else {
			checks = 0
		}
		if waited < timeout {
			d.hangs.Delete(dir)
		} else if _, isKnown := d.hangs.Swap(dir, waited); !isKnown && checks == 0 {
			d.opts.Log.Error("the disk of a log directory hangs; the node waits for it, since no other node is known to do better", "directory", dir, "waited", waited)
		}
	}
	return 0, false
}

// Hangs returns for how long the disks have hung for which this node waits, by log directory.
func (d *Directories) Hangs() map[string]time.Duration {
	out := map[string]time.Duration{}
	for dir, waited := range d.hangs.Range {
		out[dir.(string)] = waited.(time.Duration)
	}
	return out
}

// peers returns the other live brokers.
func (d *Directories) peers() []*metadata.BrokerInfo {
	return slices.DeleteFunc(d.opts.Metadata.Image().Live(), func(b *metadata.BrokerInfo) bool { return b.Directory == d.opts.Dir.ID })
}

// hasSounderPeer reports whether the disks of another broker work now.
func (d *Directories) hasSounderPeer() bool {
	peers := d.peers()
	ctx, cancel := context.WithTimeout(d.opts.Context, peerCheckTimeout)
	defer cancel()
	results := make(chan error, len(peers))
	for _, b := range peers {
		go func() { results <- d.opts.Client.CheckDisks(ctx, b) }() // ends with ctx
	}
	for range peers {
		if <-results == nil {
			return true
		}
	}
	return false
}

// onOtherDiskHang is called when the disk of a log directory that is not the first one hangs. It
// takes that directory offline.
//
// This is not enough while a replica is being opened or removed on that disk. Until the disk
// answers, no new metadata can take effect on this node, and all partitions of the node would have
// to wait. If this node is the controller, the whole cluster would wait. So in this case the node
// hands over its leaderships, and stops.
func (d *Directories) onOtherDiskHang(dir string, waited time.Duration) {
	if d.opts.Placement() == nil { // d.storage may not be set yet
		d.opts.Log.Error("the disk of a log directory hangs, and the start of the node may wait for it", "directory", dir, "waited", waited)
		return
	}
	// Fail also writes to the disk, so it may block until the disk answers.
	go d.storage.Fail(dir, fmt.Errorf("%w: no sync has ended for %s", ErrHangs, waited.Round(time.Second)))
	if patience := d.opts.Storage.HangTimeout; !d.opts.Placement().RespondsWithin(patience) && d.hasSounderPeer() {
		d.opts.OnHang(waited + patience)
	}
}
