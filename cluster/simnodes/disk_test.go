package simnodes

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/cluster/internal/hooks"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// simDisk is a disk in memory, with the partitions of a simulated node. It outlives the processes
// of the node. When the power fails, it loses what is not synced. Syncs of logs take time, or hang
// until a fault ends, while other reads and writes still work.
//
// A sync is delayed before it begins, and not while it runs. A running sync holds locks of the log,
// and the clock of the simulation stops while a goroutine waits for a lock.
type simDisk struct {
	net *simNet // for its random numbers

	mu           sync.Mutex       // no other lock is taken under it
	files        *vfs.Mem         // the log directories
	offsets      *pebblevfs.MemFS // the store of committed offsets
	boots        int              // how often the machine has started
	maxSyncDelay time.Duration    // the longest delay of a sync
	hung         chan struct{}    // syncs wait until it is closed; nil: they do not wait
	ended        *atomic.Bool     // whether the latest process that uses the disk has ended

	settings map[string]string                                     // of the broker
	onDamage func(*simProcess, wire.TopicIDPartition, disk.Damage) // is called when the broker reports damage

	maintenance sync.WaitGroup // the goroutines of runMaintenance and runCleanerAndScrubber
}

var errProcessEnded = errors.New("the process that writes has ended")

// prepareStart gives the disk to the new process n. It changes the settings and the hooks of n, and
// does not start it. The previous process must have ended.
func (d *simDisk) prepareStart(x *simNode, n *simProcess, h *hooks.Hooks) {
	ended := &atomic.Bool{}
	d.mu.Lock()
	d.ended = ended
	if d.net.randomTime(time.Second) < time.Second/4 { // the store is a cache, which an operator may delete
		d.offsets = pebblevfs.NewCrashableMem()
	}
	files, offsets := d.files, d.offsets
	d.mu.Unlock()
	maps.Copy(n.Config.Settings, d.settings)
	n.Config.Settings["log.dirs"] = x.logDirs()[1]
	h.OpenOffsets = func() (*kv.Store, error) { return kv.OpenFS("/offsets", offsets) }
	h.TuneDisk = func(o *disk.Options) {
		makeDurably(files, o.Dir)
		o.FS = vfs.Inject(files, func(vfs.Op, string) error {
			if ended.Load() {
				return errProcessEnded
			}
			return nil
		})
		o.BootID = d.bootID
		logDamage := o.OnDamage
		o.OnDamage = func(key wire.TopicIDPartition, damage disk.Damage) {
			logDamage(key, damage)
			if !ended.Load() {
				d.onDamage(n, key, damage)
			}
		}
		runSync, all := (*storage.Log).RunSync, vfs.NewAllSyncer(o.FS, o.Dir)
		if x.number == 3 { // only one node, since a sync of everything leaves a power cut less to lose
			runSync = func(l *storage.Log) bool {
				return len(storage.RunFirstSyncs([]*storage.Log{l}, all.SyncAll)) > 0 && l.RunSync()
			}
		}
		o.Schedule, o.RetentionInterval = func(l *storage.Log) { d.sync(l, runSync) }, time.Second
		o.WALBytes, o.WALFileBytes = 256<<10, 16<<10
	}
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

// makeDurably makes a directory and those above it, and syncs them.
func makeDurably(files *vfs.Mem, dir string) {
	if dir == "/" {
		return
	}
	makeDurably(files, path.Dir(dir))
	_ = files.Mkdir(dir)
	_ = files.SyncDir(path.Dir(dir))
}

// bootID returns another id after each loss of power.
func (d *simDisk) bootID() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return fmt.Sprint(d.boots)
}

// sync syncs a log after a random delay, in a goroutine. While syncs hang, it waits for the end of
// that fault.
func (d *simDisk) sync(l *storage.Log, runSync func(*storage.Log) bool) {
	go func() {
		for mustSync := true; mustSync; mustSync = runSync(l) {
			d.mu.Lock()
			maxDelay := d.maxSyncDelay
			d.mu.Unlock()
			<-time.After(d.net.randomTime(maxDelay))
			for hung := d.hungChannel(); hung != nil; hung = d.hungChannel() {
				<-hung
			}
		}
	}()
}

// hungChannel returns the channel that is closed when syncs no longer hang; nil: they do not hang.
func (d *simDisk) hungChannel() chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.hung
}

// detach takes the disk from its process, whose goroutines may still run. What the process has
// written stays, and its later writes fail.
func (d *simDisk) detach() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ended.Store(true)
	d.offsets = d.offsets.CrashClone(pebblevfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(0, 0))})
}

// release ends a hang of syncs, and waits for the maintenance of the process to end.
func (d *simDisk) release() {
	d.mu.Lock()
	hung := d.hung
	d.hung = nil
	d.mu.Unlock()
	if hung != nil {
		close(hung)
	}
	d.maintenance.Wait()
}
