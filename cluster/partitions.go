package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/cluster/internal/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/placement"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// partitions has the replicas of this broker, and the disk with their logs.
type partitions struct {
	storage        *replica.Storage
	manager        *replica.Manager
	placement      atomic.Pointer[placement.Placement] // nil: the partitions are not open yet
	placementBegun atomic.Bool                         // true after [placement.Placement.Begin]: each partition is open, or was reported as missing
	// lossy is true if records were lost before this start (see [disk.Report]), and the controller
	// has not been notified yet.
	lossy        atomic.Bool
	fullDisks    fullDisks
	stopWatching chan struct{} // closed when the node stops watching its disks; nil: the node does not watch them yet
}

// opened returns the partitions of this broker; nil before they are open.
func (p *partitions) opened() *replica.Manager {
	if p.placement.Load() == nil {
		return nil
	}
	return p.manager
}

// damage returns which replicas may lack records that they had.
func (p *partitions) damage() control.Damage {
	d := control.Damage{Lossy: p.lossy.Load()}
	for _, r := range p.storage.Replicas() {
		if log := p.storage.Log(r.Key()); log != nil && log.Suspect() != "" {
			d.Suspects = append(d.Suspects, r.Key())
		}
	}
	return d
}

// openStorage opens the log directories. The broker then registers with what is found in them, and
// opens its partitions only after the registration.
func (n *Node) openStorage() error {
	dir, err := filepath.Abs(filepath.Join(n.config.Data, "logs"))
	if err != nil {
		return fmt.Errorf("the log directory: %w", err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("make the log directory: %w", err)
	}
	n.partitions.stopWatching = make(chan struct{})
	o, err := n.directoryOptions(dir)
	if err != nil {
		return err
	}
	if reason := control.CheckCordonedLogDirs(n.settings.StaticText(config.CordonedLogDirs), append([]string{dir}, o.More...)); reason != "" {
		return errors.New(reason)
	}
	s, report, err := replica.OpenDirectories(o)
	if errors.Is(err, storage.ErrCorrupt) {
		return fmt.Errorf("%w: 'kraftgo storage check %s' finds the damage, and 'kraftgo storage repair' mends it", err, escape.Argument(n.config.Data))
	}
	if err != nil {
		return err
	}
	n.partitions.storage = s
	n.partitions.lossy.Store(report.Lossy)
	if report.Restored > 0 {
		n.log.Info("records restored from the write-ahead log", "bytes", report.Restored)
	}
	for id, r := range report.Replicas {
		if r.BytesCut > 0 || r.Suspect != "" {
			n.log.Warn("log recovered", "topic", id.Topic, "partition", id.Partition, "cut_bytes", r.BytesCut, "suspect", r.Suspect)
		}
	}
	return nil
}

// topicName returns the name of a topic, or "" if the metadata does not have it.
func (n *Node) topicName(id wire.TopicID) string {
	if t := n.metadata.Image().TopicByID(id); t != nil {
		return t.Name
	}
	return ""
}

// allInSync reports whether all replicas of a partition are in sync. It returns false while this
// broker has no session with the controller, because its metadata may be outdated then.
func (n *Node) allInSync(id wire.TopicIDPartition) bool {
	if agent := n.agent.Load(); agent == nil || !agent.Alive() {
		return false
	}
	t := n.metadata.Image().TopicByID(id.Topic)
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
func (n *Node) diskOptions(dir string, directories int) disk.Options {
	return disk.Options{
		Dir: dir, FS: vfs.OS,
		LogOptions: func(r disk.Replica) storage.Options {
			return placement.TopicSettings(n.settings.Settings, n.metadata.Image(), r.Topic).Log
		},
		CopyRecords: n.copyRecords, OnDamage: n.logDamage, AllInSync: n.allInSync,
		OnUncleanable: func(id wire.TopicIDPartition, err error) {
			n.log.Error("compacted log cannot be cleaned, and grows from now on; the node tries again when a full disk has room, after damage in the log was repaired, and every ten minutes", "topic", n.topicName(id.Topic), "partition", id.Partition, "error", err)
		},
		BeforeClean: func(id wire.TopicIDPartition) (wire.Offset, error) {
			if m := n.partitions.opened(); m != nil {
				if p := m.Partition(id); p != nil {
					p.AdvanceRemoval()
				}
			}
			if c := n.coordinators.coordinatorOf(n.topicName(id.Topic)); c != nil {
				return c.BeforeClean(id)
			}
			return math.MaxInt64, nil
		},
		OnSetAside: func(dir, keptAs string, reason error) {
			n.log.Warn("a directory that does not belong to this broker had the name of a new replica: it was renamed", "directory", dir, "kept_as", keptAs, "reason", reason)
		},
		CheckpointInterval: n.settings.atStart.Storage.CheckpointInterval,
		RetentionInterval:  n.settings.atStart.Storage.RetentionCheckInterval,
		WALBytes:           n.settings.atStart.Storage.WALBytes,
		OpenFiles:          logFileLimit(directories),
	}
}

// openPartitions opens the partitions that the metadata assigns to this broker. It also opens the
// coordinator of groups, which stores its state in some of them.
func (n *Node) openPartitions() error {
	manager := n.partitions.storage.Manage(n.partitionOptions())
	n.partitions.manager = manager
	if err := n.openCoordinators(); err != nil {
		return err
	}
	p := placement.New(placement.Options{
		Broker: n.dir.Broker, Settings: n.settings.Settings, Image: n.metadata.Image, Disk: n.partitions.storage.Set, Partitions: manager, ReportOffline: n.reportMissing,
		KeepUnknown: n.dir.SetAside, AfterDiscard: n.dir.ConfirmHistory, OnTopicsDeleted: n.coordinators.groups.TopicsDeleted,
		OnSettings: n.applySettings,
		Fail:       n.run.fail, Log: n.log,
	})
	n.watchPartitions(p)
	n.removeLeftoverMeasurements()
	// The placement is stored before Begin is called, so that it gets every image that is newer
	// than the one that Begin reads.
	n.partitions.placement.Store(p)
	if err := p.Begin(); err != nil {
		return err
	}
	n.partitions.placementBegun.Store(true)
	return nil
}

// partitionOptions returns how the partitions of this broker replicate.
func (n *Node) partitionOptions() replica.Options {
	agent, client, fetch := n.agent.Load(), n.connections.client, fetchOptions(&n.settings.atStart.Replication)
	fetch.BrokerEpoch = agent.Epoch
	return replica.Options{
		Env: n.partitionEnv(), Links: calls.FollowerLinks{Client: client, Broker: n.dir.Broker}, Log: n.log, Observer: leadershipObserver{&n.coordinators},
		Alter: func(ctx context.Context, list []replica.Alteration) ([]replica.AlterationResult, error) {
			return client.AlterISRs(ctx, n.dir.Broker, agent.Epoch(), list)
		},
		Fetch: fetch,
	}
}

// partitionEnv returns what the partitions need to know of the broker and the cluster.
func (n *Node) partitionEnv() replica.Env {
	start := time.Now()
	return replica.Env{
		OnBadRecords:  n.reportBadRecords,
		DescribesLogs: func() bool { return n.metadata.Image().Level() >= metadata.LevelOfLogDescriptions },
		Broker:        n.dir.Broker, LagMax: n.settings.atStart.Replication.LagMax,
		Now: func() time.Duration { return time.Since(start) },
		Eligible: func(id wire.BrokerID, epoch wire.BrokerEpoch) bool {
			b := n.metadata.Image().Broker(id)
			return b != nil && !b.Fenced && !b.ShuttingDown && (epoch == replication.NoBrokerEpoch || b.Epoch == epoch)
		},
		OnFull: func(p *replica.Partition) {
			dir := filepath.Dir(p.Log().Dir())
			lasted, giveUp := n.partitions.fullDisks.noteRefusal(dir, time.Since(start))
			if giveUp && dir == n.partitions.storage.Dir() {
				go n.onDiskFull(lasted) // returns when the node has failed
			} else if giveUp {
				go n.partitions.storage.Fail(dir, fmt.Errorf("%w, and has been full for %s; free some space on it: %w", errDiskFull, lasted, syscall.ENOSPC))
			}
		},
		OnReplicated: func(p *replica.Partition, bytes int) {
			if c := n.coordinators.coordinatorOf(p.Name.Topic); c != nil {
				c.FollowedLogGrew(p.ID, bytes)
			}
		},
	}
}

// watchPartitions adds the partitions and the disk to the metrics, and the partitions to the admin
// listener.
func (n *Node) watchPartitions(p *placement.Placement) {
	n.metrics.AddPartitionMetrics(n.partitions.manager, n.metadata.Image)
	n.metrics.AddCleanerMetrics(n.partitions.storage.Set, n.partitions.manager)
	n.metrics.AddTransactionMetrics(n.coordinators.transactions.Stats, n.partitions.manager, n.lateTransactionAge)
	n.metrics.AddLagMetrics(n.newLagMonitor().Lags)
	n.metrics.AddScrubberMetrics(n.partitions.storage.Set)
	n.metrics.AddDiskMetrics(n.partitions.storage.Set, func() int { count, _ := n.storageFaults(); return count })
	n.metrics.AddControllerMetric(func() bool {
		status, err := n.quorum.Status()
		return err == nil && status.SelfLeads
	})
	n.metrics.AddElectionMetrics(p.Elections)
	n.admin.HandleDebug("/debug/replicas", func(*http.Request) (any, error) { return n.partitions.manager.Describe(), nil })
}
