package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/placement"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// sampleLogDirs are the log directories in the settings files that come with Apache Kafka, and its
// default. Logs there would be gone after a restart of the machine. Many people start kraftgo with
// such a file, so these directories are not used.
var sampleLogDirs = []string{"/tmp/kafka-logs", "/tmp/kraft-combined-logs", "/tmp/kraft-broker-logs", "/tmp/kraft-controller-logs"}

// moreLogDirs returns the log directories that the settings name beside the one in the data
// directory. Like Kafka, it reads log.dir only if log.dirs is not set.
func moreLogDirs(settings map[string]string, first string) ([]string, error) {
	value := settings["log.dirs"]
	if strings.TrimSpace(value) == "" {
		value = settings["log.dir"]
	}
	var list []string
	for _, path := range config.SplitList(value) {
		path, err := filepath.Abs(path)
		if err != nil {
			return nil, fmt.Errorf("log.dirs: %w", err)
		}
		if path != first && !slices.Contains(sampleLogDirs, path) && !slices.Contains(list, path) {
			list = append(list, path)
		}
	}
	return list, nil
}

// checkNewLogDirs returns an error if a new node cannot use a log directory that its settings name.
// A node that has run before is not checked here, since older versions accepted any value. It
// starts without the directories that it cannot use.
func checkNewLogDirs(c *Config) error {
	first, err := filepath.Abs(filepath.Join(c.Data, "logs"))
	if err != nil {
		return fmt.Errorf("the log directory: %w", err)
	}
	if _, err := os.Stat(first); err == nil {
		return nil // the node was founded or joined before, and may have used the directories since
	}
	more, err := moreLogDirs(c.Settings, first)
	if err != nil {
		return err
	}
	for _, path := range more {
		if err := logdirs.CheckNew(path); err != nil {
			return fmt.Errorf("log.dirs: %w", err)
		}
	}
	return nil
}

// logDirectories connects the log directories with the rest of the node: it makes their options,
// and handles what they report.
type logDirectories struct {
	config       *Config
	settings     *brokerSettings
	log          *slog.Logger
	run          *runState
	dir          *datadir.Dir
	metadata     *feed.LocalCopy
	metrics      *metrics.Metrics
	connections  *connections
	agent        *atomic.Pointer[lifecycle.Agent]
	partitions   *partitions
	coordinators *coordinators
	onDiskHang   func(waited time.Duration)
	tuneDisk     func(*disk.Options) // see testHooks
}

// directoryOptions returns how the log directories are opened. The first one is in the data
// directory.
func (d *logDirectories) directoryOptions(first string) (logdirs.Options, error) {
	more, err := moreLogDirs(d.config.Settings, first)
	if err != nil {
		return logdirs.Options{}, err
	}
	// Each directory has one set of options, however often it is opened, since making the options
	// starts a goroutine that watches the disk.
	others := map[string]disk.Options{}
	for _, path := range more {
		others[path] = d.otherDiskOptions(path, 1+len(more))
	}
	return logdirs.Options{
		First: d.firstDiskOptions(first, 1+len(more)), More: more, DiskOptions: func(path string) disk.Options { return others[path] }, MayPlace: d.mayPlaceIn,
		OnFailure: func(path string, err error) {
			d.log.Error("a log directory has failed: its replicas are offline until it works again", "directory", path, "error", err)
		},
		OnOffline: d.onDirectoryOffline,
		OnReturn: func(path string, _ disk.Report) {
			d.log.Info("a log directory works again", "directory", path)
			d.partitions.fullDisks.forget(path)
			if p := d.partitions.placement.Load(); p != nil {
				p.DirectoryReturned()
			}
		},
		Exchange: func(r disk.Replica, finish func() error) error {
			p := d.partitions.placement.Load()
			if p == nil {
				return errors.New("the node is starting")
			}
			return p.Exchange(r.Key(), finish)
		},
		OnMoved: func(r disk.Replica, path string, err error) {
			if err != nil {
				d.log.Error("a replica could not be moved to another log directory, and stays where it is", "replica", r.DirName(), "directory", path, "error", err)
				return
			}
			d.log.Info("a replica was moved to another log directory", "replica", r.DirName(), "directory", path)
		},
		OnRefused: func(path string, why error) {
			if (d.config.Found || d.config.Join) && !d.dir.ClusterExists {
				d.run.failStart(fmt.Errorf("log.dirs: %w", why))
				return
			}
			d.log.Warn("a directory that log.dirs names is not used", "directory", path, "reason", why)
		},
	}, nil
}

// firstDiskOptions returns the options of the first log directory. If this directory fails, or its
// disk hangs, the node ends. To notice a hang, firstDiskOptions starts a goroutine that watches the
// disk. The parameter directories is the number of log directories that the node has.
func (d *logDirectories) firstDiskOptions(dir string, directories int) disk.Options {
	o := d.diskOptions(dir, directories)
	o.OnOffline = func(err error) { d.run.fail(fmt.Errorf("the log directory failed: %w", err)) }
	if d.tuneDisk != nil {
		d.tuneDisk(&o)
	}
	go d.useWatchedFS(&o).WatchForHang(d.partitions.stopWatching, time.Second, d.settings.atStart.Storage.HangTimeout, d.onDiskHang)
	return o
}

// otherDiskOptions returns the options of a log directory that is not the first one. It starts a
// goroutine that takes the directory offline each time its disk hangs, until the node stops.
func (d *logDirectories) otherDiskOptions(dir string, directories int) disk.Options {
	o := d.diskOptions(dir, directories)
	if d.tuneDisk != nil {
		d.tuneDisk(&o)
	}
	watched, stop := d.useWatchedFS(&o), d.partitions.stopWatching
	go func() {
		for {
			select {
			case <-stop:
				return
			default:
			}
			watched.WatchForHang(stop, time.Second, d.settings.atStart.Storage.HangTimeout, func(waited time.Duration) { d.onOtherDiskHang(dir, waited) })
		}
	}()
	return o
}

// onOtherDiskHang is called when the disk of a log directory that is not the first one hangs. It
// takes that directory offline.
//
// This is not enough while a replica is being opened or removed on that disk. Until the disk
// answers, no new metadata can take effect on this node, and all partitions of the node would have
// to wait. If this node is the controller, the whole cluster would wait. So in this case the node
// hands over its leaderships, and stops.
func (d *logDirectories) onOtherDiskHang(dir string, waited time.Duration) {
	if d.partitions.placement.Load() == nil { // partitions.storage may not be set yet
		d.log.Error("the disk of a log directory hangs, and the start of the node may wait for it", "directory", dir, "waited", waited)
		return
	}
	// Fail also writes to the disk, so it may block until the disk answers.
	go d.partitions.storage.Fail(dir, fmt.Errorf("%w: no operation has ended for %s", errDiskHangs, waited))
	if patience := d.settings.atStart.Storage.HangTimeout; !d.partitions.placement.Load().RespondsWithin(patience) {
		d.onDiskHang(waited + patience)
	}
}

// useWatchedFS replaces the file system of a log directory by one that measures its syncs, and can
// find out whether its disk hangs. To use this, the caller calls WatchForHang on the result.
func (d *logDirectories) useWatchedFS(o *disk.Options) *vfs.Watched {
	watched := vfs.Watch(o.FS)
	watched.OnSync = d.metrics.ObserveSync
	o.FS = watched
	return watched
}

// mayPlaceIn reports whether a log directory may get new replicas.
func (d *logDirectories) mayPlaceIn(path string) bool {
	m := d.metadata.Image()
	if m.Level() < metadata.LevelOfDirectories && path != d.partitions.storage.Dir() {
		return false
	}
	self := m.Broker(d.dir.Broker)
	return self == nil || !control.CordonedDirectory(m, self, path)
}

// onDirectoryOffline is called when a log directory has failed. It reports the replicas there to
// the controller, which then elects other leaders. After that it closes their partitions, which
// refuse requests already.
//
// While the node starts, onDirectoryOffline returns an error. Package logdirs then does not open
// the directory yet, and calls onDirectoryOffline again later. This matters if the directory was
// missing when the broker registered, because the registration could not report whether records
// were lost there. So [placement.Placement.Begin] must report the directory's replicas as missing
// before the directory is opened.
func (d *logDirectories) onDirectoryOffline(ctx context.Context, replicas []wire.TopicIDPartition) error {
	if !d.partitions.placementBegun.Load() {
		return errors.New("the node is starting")
	}
	m := d.metadata.Image()
	electable := slices.DeleteFunc(slices.Clone(replicas), func(key wire.TopicIDPartition) bool { return !mayLead(m, d.dir.Broker, key) })
	if len(electable) > 0 {
		if err := d.reportOffline(ctx, electable); err != nil {
			if ctx.Err() == nil {
				d.log.Warn("could not report the replicas of a failed log directory to the controller; trying again", "error", err)
			}
			return err
		}
	}
	// This comes last, since it waits for changes of partitions, which may wait for the failed
	// disk.
	d.partitions.placement.Load().DirectoryFailed(replicas)
	return nil
}

// mayLead reports whether the replica of a broker leads, or may lead without a loss of records.
func mayLead(m *metadata.Image, broker wire.BrokerID, key wire.TopicIDPartition) bool {
	t := m.TopicByID(key.Topic)
	if t == nil || int(key.Partition) >= len(t.Partitions) {
		return false
	}
	p := &t.Partitions[key.Partition]
	return p.Leader == broker || slices.Contains(p.ISR, broker) || slices.Contains(p.ELR, broker)
}

// reportTimeout bounds one attempt to report replicas to the controller.
const reportTimeout = 10 * time.Second

// reportOffline reports to the controller which replicas this broker cannot use.
func (d *logDirectories) reportOffline(ctx context.Context, replicas []wire.TopicIDPartition) error {
	agent := d.agent.Load()
	if agent == nil || agent.Epoch() == 0 {
		return fmt.Errorf("the broker is not registered yet")
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	return d.connections.client.TakeOffline(ctx, lifecycle.TakeOfflineRequest{Broker: d.dir.Broker, Epoch: agent.Epoch(), Replicas: replicas})
}

// reportMissing is called while the node starts. It reports to the controller which replicas this
// broker does not have any more, and tries again until the controller has answered.
func (d *logDirectories) reportMissing(replicas []wire.TopicIDPartition) error {
	for {
		err := d.reportOffline(d.run.ctx, replicas)
		if err == nil || d.run.ctx.Err() != nil {
			return err
		}
		d.log.Warn("could not report missing replicas to the controller; trying again", "error", err)
		select {
		case <-time.After(time.Second):
		case <-d.run.ctx.Done():
		}
	}
}

// topicName returns the name of a topic, or "" if the metadata does not have it.
func (d *logDirectories) topicName(id wire.TopicID) string {
	if t := d.metadata.Image().TopicByID(id); t != nil {
		return t.Name
	}
	return ""
}

// allInSync reports whether all replicas of a partition are in sync. It returns false while this
// broker has no session with the controller, because its metadata may be outdated then.
func (d *logDirectories) allInSync(id wire.TopicIDPartition) bool {
	if agent := d.agent.Load(); agent == nil || !agent.Alive() {
		return false
	}
	t := d.metadata.Image().TopicByID(id.Topic)
	if t == nil || int(id.Partition) >= len(t.Partitions) {
		return false
	}
	p := &t.Partitions[id.Partition]
	return len(p.ISR) == len(p.Replicas)
}

// diskOptions returns the options of the log directory dir that are the same for all log
// directories. Some options of the first log directory differ from those of the others: the callers
// of diskOptions add them. The parameter directories is the number of log directories that the node
// has.
func (d *logDirectories) diskOptions(dir string, directories int) disk.Options {
	return disk.Options{
		Dir: dir, FS: vfs.OS,
		LogOptions: func(r disk.Replica) storage.Options {
			return placement.TopicSettings(d.settings.Settings, d.metadata.Image(), r.Topic).Log
		},
		CopyRecords: d.copyRecords, OnDamage: d.logDamage, AllInSync: d.allInSync,
		OnUncleanable: func(id wire.TopicIDPartition, err error) {
			d.log.Error("compacted log cannot be cleaned, and grows from now on; the node tries again when a full disk has room, after damage in the log was repaired, and every ten minutes", "topic", d.topicName(id.Topic), "partition", id.Partition, "error", err)
		},
		BeforeClean: func(id wire.TopicIDPartition) (wire.Offset, error) {
			if m := d.partitions.opened(); m != nil {
				if p := m.Partition(id); p != nil {
					p.AdvanceRemoval()
				}
			}
			if c := d.coordinators.coordinatorOf(d.topicName(id.Topic)); c != nil {
				return c.BeforeClean(id)
			}
			return math.MaxInt64, nil
		},
		OnSetAside: func(dir, keptAs string, reason error) {
			d.log.Warn("a directory that does not belong to this broker had the name of a new replica: it was renamed", "directory", dir, "kept_as", keptAs, "reason", reason)
		},
		CheckpointInterval: d.settings.atStart.Storage.CheckpointInterval,
		RetentionInterval:  d.settings.atStart.Storage.RetentionCheckInterval,
		WALBytes:           d.settings.atStart.Storage.WALBytes,
		OpenFiles:          logFileLimit(directories),
	}
}
