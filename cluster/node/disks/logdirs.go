package disks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/broker/placement"
	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/node/latencyprobe"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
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

// CheckNew returns an error if a new node cannot use a log directory that its settings name.
// A node that has run before is not checked here, since older versions accepted any value. It
// starts without the directories that it cannot use.
func CheckNew(data string, settings map[string]string) error {
	first, err := filepath.Abs(filepath.Join(data, "logs"))
	if err != nil {
		return fmt.Errorf("the log directory: %w", err)
	}
	if _, err := os.Stat(first); err == nil {
		return nil // the node was founded or joined before, and may have used the directories since
	}
	more, err := moreLogDirs(settings, first)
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

// Options has what the log directories need of their node.
type Options struct {
	IsNewNode bool              // the node founds or joins a cluster
	Settings  *control.Settings // a new node sets its broker id in them later
	Storage   settings.Storage
	Log       *slog.Logger
	Context   context.Context // ends when the node begins to stop
	Dir       *datadir.Dir
	Metadata  *feed.LocalCopy
	Client    *calls.Client
	Meter     *latencyprobe.Meter
	Rooms     *Rooms

	Agent     func() *lifecycle.Agent     // returns nil before the broker registers
	Placement func() *placement.Placement // returns nil before the partitions are open
	HasBegun  func() bool                 // reports whether each partition is open, or was reported as missing
	// BeforeClean is [disk.Options.BeforeClean], with the name of the topic.
	BeforeClean func(topic string, id wire.TopicIDPartition) (wire.Offset, error)

	OnSync          func(time.Duration)
	Fail, FailStart func(error)                // report that the node cannot go on; the second also ends a start that waits
	OnHang          func(waited time.Duration) // the disk of the first directory hangs
	Tune            func(*disk.Options)        // for tests; may be nil
	OnDeletion      func(disk.Replica, storage.Deletion)
	// AgreedTime is that of [storage.Config].
	AgreedTime func() (now time.Time, isAgreed bool)

	Duties *background.TaskStatuses // may be nil
}

// Directories connects the log directories with the rest of the node: it makes their options,
// and handles what they report.
type Directories struct {
	opts         Options
	storage      *replica.Storage
	hangs        sync.Map      // by directory: for how long its disk has hung, if that is past the timeout
	stopWatching chan struct{} // closed when the node stops watching its disks
}

// New returns log directories that are not open yet. The caller calls EndWatching.
func New(o Options) *Directories {
	return &Directories{opts: o, stopWatching: make(chan struct{})}
}

// Open opens the log directories. The first one is in the data directory.
func (d *Directories) Open(first string) (_ *replica.Storage, report disk.Report, _ error) {
	o, err := d.directoryOptions(first)
	if err != nil {
		return nil, report, err
	}
	if reason := control.CheckCordonedLogDirs(d.opts.Settings.StaticText(config.CordonedLogDirs), append([]string{first}, o.More...)); reason != "" {
		return nil, report, errors.New(reason)
	}
	d.storage, report, err = replica.OpenDirectories(o)
	if err == nil {
		d.opts.Rooms.set.Store(d.storage.Set)
	}
	return d.storage, report, err
}

// EndWatching ends the goroutines that watch the disks for a hang.
func (d *Directories) EndWatching() { close(d.stopWatching) }

// WatchingEnded returns a channel that EndWatching closes.
func (d *Directories) WatchingEnded() <-chan struct{} { return d.stopWatching }

// directoryOptions returns how the log directories are opened. The first one is in the data
// directory.
func (d *Directories) directoryOptions(first string) (logdirs.Options, error) {
	more, err := moreLogDirs(d.opts.Settings.Static, first)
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
		KeepsMissing: d.opts.Settings.Static[config.PodName] != "",
		OnFailure: func(path string, err error) {
			d.opts.Log.Error("a log directory has failed: its replicas are offline until it works again", "directory", path, "error", err)
		},
		OnOffline: d.onDirectoryOffline,
		OnReturn: func(path string, _ disk.Report) {
			d.opts.Log.Info("a log directory works again", "directory", path)
			if p := d.opts.Placement(); p != nil {
				p.DirectoryReturned()
			}
		},
		Exchange: func(r disk.Replica, finish func() error) error {
			p := d.opts.Placement()
			if p == nil {
				return errors.New("the node is starting")
			}
			return p.Exchange(r.Key(), finish)
		},
		OnMoved: func(r disk.Replica, path string, err error) {
			if err != nil {
				d.opts.Log.Error("a replica could not be moved to another log directory, and stays where it is", "replica", r.DirName(), "directory", path, "error", err)
				return
			}
			d.opts.Log.Info("a replica was moved to another log directory", "replica", r.DirName(), "directory", path)
		},
		OnRefused: func(path string, why error) {
			if d.opts.IsNewNode && !d.opts.Dir.ClusterExists {
				d.opts.FailStart(fmt.Errorf("log.dirs: %w", why))
				return
			}
			d.opts.Log.Warn("a directory that log.dirs names is not used", "directory", path, "reason", why)
		},
	}, nil
}

// firstDiskOptions returns the options of the first log directory. If this directory fails, or its
// disk hangs while those of another node work, the node ends. To notice a hang, firstDiskOptions starts
// a goroutine that watches the disk. The parameter directories is the number of log directories that
// the node has.
func (d *Directories) firstDiskOptions(dir string, directories int) disk.Options {
	o := d.diskOptions(dir, directories)
	o.OnOffline = func(err error) { d.opts.Fail(fmt.Errorf("the log directory failed: %w", err)) }
	if d.opts.Tune != nil {
		d.opts.Tune(&o)
	}
	go d.watchFirstDisk(dir, d.useWatchedFS(&o))
	return o
}

// otherDiskOptions returns the options of a log directory that is not the first one. It starts a
// goroutine that takes the directory offline each time its disk hangs, until the node stops.
func (d *Directories) otherDiskOptions(dir string, directories int) disk.Options {
	o := d.diskOptions(dir, directories)
	if d.opts.Tune != nil {
		d.opts.Tune(&o)
	}
	go d.watchOtherDisk(dir, d.useWatchedFS(&o))
	return o
}

// useWatchedFS replaces the file system of a log directory by one that measures its syncs, and can
// find out whether its disk hangs.
func (d *Directories) useWatchedFS(o *disk.Options) *vfs.Watched {
	o.Room.UseFS(o.FS)
	watched := vfs.Watch(o.FS)
	watched.OnSync = d.opts.OnSync
	o.FS = watched
	d.opts.Meter.AddDisk(o.Dir, watched)
	return watched
}

// mayPlaceIn reports whether a log directory may get new replicas.
func (d *Directories) mayPlaceIn(path string) bool {
	m := d.opts.Metadata.Image()
	self := m.Broker(d.opts.Dir.Broker)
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
func (d *Directories) onDirectoryOffline(ctx context.Context, replicas []wire.TopicIDPartition) error {
	if !d.opts.HasBegun() {
		return errors.New("the node is starting")
	}
	m := d.opts.Metadata.Image()
	electable := slices.DeleteFunc(slices.Clone(replicas), func(key wire.TopicIDPartition) bool { return !mayLead(m, d.opts.Dir.Broker, key) })
	if len(electable) > 0 {
		if err := d.reportOffline(ctx, electable); err != nil {
			if ctx.Err() == nil {
				d.opts.Log.Warn("could not report the replicas of a failed log directory to the controller; trying again", "error", err)
			}
			return err
		}
	}
	// This comes last, since it waits for changes of partitions, which may wait for the failed
	// disk.
	d.opts.Placement().DirectoryFailed(replicas)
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
func (d *Directories) reportOffline(ctx context.Context, replicas []wire.TopicIDPartition) error {
	agent := d.opts.Agent()
	if agent == nil || agent.Epoch() == 0 {
		return fmt.Errorf("the broker is not registered yet")
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	return d.opts.Client.TakeOffline(ctx, lifecycle.TakeOfflineRequest{Broker: d.opts.Dir.Broker, Epoch: agent.Epoch(), Replicas: replicas})
}

// ReportMissing is called while the node starts. It reports to the controller which replicas this
// broker does not have any more, and tries again until the controller has answered.
func (d *Directories) ReportMissing(replicas []wire.TopicIDPartition) error {
	for {
		err := d.reportOffline(d.opts.Context, replicas)
		if err == nil || d.opts.Context.Err() != nil {
			return err
		}
		d.opts.Log.Warn("could not report missing replicas to the controller; trying again", "error", err)
		backoff.Sleep(d.opts.Context, time.Second)
	}
}

// topicName returns the name of a topic, or "" if the metadata does not have it.
func (d *Directories) topicName(id wire.TopicID) string {
	if t := d.opts.Metadata.Image().TopicByID(id); t != nil {
		return t.Name
	}
	return ""
}

// diskOptions returns the options of the log directory dir that are the same for all log
// directories. Some options of the first log directory differ from those of the others: the callers
// of Options add them. The parameter directories is the number of log directories that the node
// has.
func (d *Directories) diskOptions(dir string, directories int) disk.Options {
	return disk.Options{
		Dir: dir, FS: vfs.OS, Room: d.opts.Rooms.Guard(dir), AgreedTime: d.opts.AgreedTime, OnDeletion: d.opts.OnDeletion, Duties: d.opts.Duties,
		LogOptions: func(r disk.Replica) storage.Options {
			return placement.TopicSettings(*d.opts.Settings, d.opts.Metadata.Image(), r.Topic).Log
		},
		CopyRecords: d.copyRecords, CopyMissing: d.copyMissing, OnDamage: d.logDamage,
		OnUncleanable: func(id wire.TopicIDPartition, err error) {
			d.opts.Log.Error("compacted log cannot be cleaned, and grows from now on; the node tries again when a full disk has free space, after corruption in the log was repaired, and at least every ten minutes", "topic", d.topicName(id.Topic), "partition", id.Partition, "error", err)
		},
		BeforeClean: func(id wire.TopicIDPartition) (wire.Offset, error) {
			return d.opts.BeforeClean(d.topicName(id.Topic), id)
		},
		OnSetAside: func(dir, keptAs string, reason error) {
			d.opts.Log.Warn("a directory that does not belong to this broker had the name of a new replica: it was renamed", "directory", dir, "kept_as", keptAs, "reason", reason)
		},
		CheckpointInterval: d.opts.Storage.CheckpointInterval,
		RetentionInterval:  d.opts.Storage.RetentionCheckInterval,
		ProducersInterval:  d.opts.Storage.ProducerCheckInterval,
		WALBytes:           d.opts.Storage.WALBytes,
		MayCompressWAL:     func() bool { return d.opts.Metadata.Image().IsOpen(metadata.GateCompressedWAL) },
		OpenFiles:          logFileLimit(directories),
	}
}
