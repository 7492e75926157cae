package simulated

import (
	"path"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/node/latencyprobe"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// Forever is the time of a sync on a disk that hangs.
const Forever = 1000 * time.Hour

// sickness is a delay of syncs that the node can measure, unlike that of [Disk.HangSyncs]. The syncs
// of logs hold locks, and must not wait. So each is preceded by a sync of standInName, which waits.
type sickness struct {
	syncTime time.Duration
	cured    chan struct{}
	cure     func()
}

const standInName = "stand-in"

// SlowSyncs makes each sync take a time, until undo or [Disk.EndHang] is called.
func (d *Disk) SlowSyncs(syncTime time.Duration) (undo func()) {
	s := &sickness{syncTime: syncTime, cured: make(chan struct{})}
	s.cure = sync.OnceFunc(func() {
		d.sick.CompareAndSwap(s, nil)
		close(s.cured)
	})
	d.sick.Store(s)
	return s.cure
}

// AwaitSlowSync makes the sync that stands in for one of a log, through the file system that the
// node watches.
func (d *Disk) AwaitSlowSync(watched vfs.FS, dir string) {
	if d.sick.Load() != nil {
		_ = watched.SyncDir(path.Join(dir, standInName)) // there is no such directory
	}
}

// delayIfSick is called before each operation on the log directories.
func (d *Disk) delayIfSick(op vfs.Op, name string) {
	s := d.sick.Load()
	if s == nil || path.Base(name) != standInName && (path.Base(name) != latencyprobe.ProbeFile || op != vfs.OpSync) {
		return
	}
	select {
	case <-s.cured:
	case <-time.After(s.syncTime):
	}
}

// LosePackets loses a share of what a host sends and receives on its connections, until undo is called.
func (n *Net) LosePackets(host string, share float64) (undo func()) {
	n.lossyHosts.Store(host, share)
	return func() { n.lossyHosts.Delete(host) }
}

// retransmissions returns for how long the losses delay a message. As in TCP, the timeout begins at
// 200 ms, and doubles.
func (n *Net) retransmissions(from, to string) (delay time.Duration) {
	for _, host := range []string{from, to} {
		share, isLossy := n.lossyHosts.Load(host)
		for timeout := 200 * time.Millisecond; isLossy && n.RandomTime(time.Second).Seconds() < share.(float64); timeout *= 2 {
			delay += timeout
		}
	}
	return delay
}
