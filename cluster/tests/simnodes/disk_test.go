package simnodes

import (
	"maps"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal/waltest"
	"github.com/kraftgo/kraftgo/wire"
)

// simDisk is the disk of a node with partitions, and the periodic work on it.
type simDisk struct {
	*simulated.Disk
	settings map[string]string                                     // of the broker
	onDamage func(*simProcess, wire.TopicIDPartition, disk.Damage) // is called when the broker reports damage
	// The writes of the write-ahead log cannot be delayed. So only without it, all syncs can be slow.
	lacksWAL bool
	// hasCompressed says that a write-ahead log on this disk has had a compressed group.
	hasCompressed atomic.Bool
	// stampLag is the duration by which the time of the logs is behind, while a run writes its past.
	stampLag atomic.Int64

	maintenance sync.WaitGroup // the goroutines of runMaintenance and runCleanerAndScrubber
}

// prepareStart gives the disk to the new process n. It changes the settings and the hooks of n, and
// does not start it. The previous process must have ended.
func (d *simDisk) prepareStart(x *simNode, n *simProcess, h *hooks.Hooks) {
	mount := d.Attach()
	maps.Copy(n.Config.Settings, d.settings)
	n.Config.Settings["log.dirs"] = x.logDirs()[1]
	h.OpenOffsets = mount.OpenOffsets
	h.OpenTimers = mount.OpenTimers
	h.MeasureRoom = mount.Measure
	h.TuneDisk = func(o *disk.Options) {
		o.FS = mount.LogDirectory(o.Dir)
		// A simulated write takes no time, so the disk is never the limit. One node stays as it is.
		if x.number != 2 {
			o.FS, o.CompressesWALAlways = d.watchCompression(o.FS, o.Dir), true
		}
		o.BootID = d.BootID
		agreedTime := o.AgreedTime
		o.AgreedTime = func() (time.Time, bool) {
			now, isAgreed := agreedTime()
			return now.Add(-time.Duration(d.stampLag.Load())), isAgreed
		}
		logDamage := o.OnDamage
		o.OnDamage = func(key wire.TopicIDPartition, damage disk.Damage) {
			logDamage(key, damage)
			if !mount.HasEnded() {
				d.onDamage(n, key, damage)
			}
		}
		runSync, all := (*storage.Log).RunSync, vfs.NewAllSyncer(o.FS, o.Dir)
		if x.number == 3 { // only one node, since a sync of everything leaves a power cut less to lose
			runSync = func(l *storage.Log) bool {
				return len(storage.RunFirstSyncs([]*storage.Log{l}, all.SyncAll)) > 0 && l.RunSync()
			}
		}
		runSlowSync := func(l *storage.Log) bool {
			d.AwaitSlowSync(o.FS, o.Dir) // by now, the node has replaced o.FS with the one that it watches
			return runSync(l)
		}
		o.Schedule, o.RetentionInterval = func(l *storage.Log) { d.Sync(l, runSlowSync) }, time.Second
		o.WALBytes, o.WALFileBytes = 256<<10, 16<<10
		if d.lacksWAL {
			o.WALBytes = 0
		}
	}
}

// watchCompression returns a file system that sets hasCompressed.
func (d *simDisk) watchCompression(files vfs.FS, dir string) vfs.FS {
	return vfs.Inject(files, func(op vfs.Op, name string) error {
		isWALSync := op == vfs.OpSync && strings.HasPrefix(filepath.Base(name), format.WALPrefix)
		if isWALSync && !d.hasCompressed.Load() && waltest.HasCompressedGroup(d.CurrentFiles(), dir) {
			d.hasCompressed.Store(true)
		}
		return nil
	})
}

// startMaintenance is the step of a start that begins the periodic work of the log directories.
func (d *simDisk) startMaintenance(x *simNode, n *simProcess) error {
	if x.sim.isLarge { // these loops poll, which a real node does not
		return nil
	}
	d.maintenance.Go(func() { d.runMaintenance(n) })
	d.maintenance.Go(func() { d.runCleanerAndScrubber(n) })
	return nil
}

// logDirs returns the paths of the two log directories of a node with a simDisk.
func (x *simNode) logDirs() []string { return logDirsIn(x.dir) }

func logDirsIn(dataDir string) []string {
	return []string{filepath.Join(dataDir, "logs"), filepath.Join(filepath.Dir(dataDir), "disk2")}
}

// release ends a hang of syncs, and waits for the maintenance of the process to end.
func (d *simDisk) release() {
	d.EndHang()
	d.maintenance.Wait()
}
