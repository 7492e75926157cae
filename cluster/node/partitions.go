package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/placement"
	"github.com/kraftgo/kraftgo/cluster/host/memory"
	"github.com/kraftgo/kraftgo/cluster/node/disks"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/remote/backup"
	"github.com/kraftgo/kraftgo/cluster/remote/bucketlink"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/wire"
)

// partitions has the replicas of this broker, and the disk with their logs.
type partitions struct {
	directories    *disks.Directories
	rooms          *disks.Rooms
	firstRoom      *room.Guard // of the disk that also has the metadata
	deletions      *disks.DeletionLog
	storage        *replica.Storage
	manager        *replica.Manager
	bucket         *bucketlink.Transport
	placement      atomic.Pointer[placement.Placement] // nil: the partitions are not open yet
	placementBegun atomic.Bool                         // true after [placement.Placement.Begin]: each partition is open, or was reported as missing
	// lossy is true if records were lost before this start (see [disk.Report]), and the controller
	// has not been notified yet.
	lossy atomic.Bool
}

// opened returns the partitions of this broker; nil before they are open.
func (p *partitions) opened() *replica.Manager {
	if p.placement.Load() == nil {
		return nil
	}
	return p.manager
}

// openReserve makes the reserve of the data directory's disk available, before the first write of a start.
func (p *partitions) openReserve(data string) {
	if dir, err := filepath.Abs(filepath.Join(data, "logs")); err == nil { // otherwise openStorage fails
		p.firstRoom = p.rooms.Guard(dir)
		p.firstRoom.PrepareStart()
	}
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
	n.run.background.Go(func() { n.partitions.deletions.Run(n.run.ctx) })
	n.partitions.directories = disks.New(disks.Options{
		IsNewNode: n.config.Found || n.config.Join, Settings: &n.settings.Settings, Storage: n.settings.atStart.Storage, Log: n.log, Context: n.run.ctx,
		Dir: n.dir, Metadata: n.metadata, Client: n.connections.client, Agent: n.agent.Load, Placement: n.partitions.placement.Load, HasBegun: n.partitions.placementBegun.Load,
		BeforeClean: func(topic string, id wire.TopicIDPartition) (wire.Offset, error) {
			return n.partitions.beforeClean(id, &n.coordinators, topic)
		},
		OnSync: n.metrics.ObserveSync, Fail: n.run.fail, FailStart: n.run.failStart, OnHang: n.onDiskHang, Tune: n.testHooks.TuneDisk,
		AgreedTime: n.clock.Now, OnDeletion: n.partitions.deletions.Add, Duties: n.duties, Meter: n.meter, Rooms: n.partitions.rooms,
	})
	s, report, err := n.partitions.directories.Open(dir)
	if errors.Is(err, storage.ErrCorrupt) {
		return fmt.Errorf("%w: 'kraftgo storage check %s' finds the corruption, and 'kraftgo storage repair' fixes it", err, escape.Argument(n.config.Data))
	}
	if err != nil {
		return err
	}
	n.partitions.storage = s
	n.partitions.lossy.Store(report.Lossy)
	for _, damage := range report.WALDamage {
		n.log.Error("the write-ahead log was corrupt: check the disk, and see 'Power loss' in 'kraftgo manual repair'", "file", damage.File, "from", damage.From, "to", damage.To)
	}
	for _, file := range report.DamagedFiles {
		n.log.Error("a file was corrupt, and is rebuilt; check the disk, and repeat a trim from just before a crash", "file", file)
	}
	if report.Restored > 0 {
		n.log.Info("records restored from the write-ahead log", "bytes", report.Restored)
	}
	for id, r := range report.Replicas {
		if r.BytesCut > 0 || r.Suspect != "" {
			n.log.Warn("log recovered", "topic", id.Topic, "partition", id.Partition, "cut_bytes", r.BytesCut, "end", logEnd(s, id), "suspect", r.Suspect)
		}
	}
	return nil
}

// logEnd returns the end of a replica's log, or -1 if it is not open.
func logEnd(s *replica.Storage, id wire.TopicIDPartition) wire.Offset {
	if log := s.Log(id); log != nil {
		return log.End()
	}
	return -1
}

// beforeClean is called before a log is compacted. It returns the offset up to which that may be done.
func (p *partitions) beforeClean(id wire.TopicIDPartition, coordinators *coordinators, topic string) (wire.Offset, error) {
	if m := p.opened(); m != nil {
		if partition := m.Partition(id); partition != nil {
			partition.AdvanceRemoval()
		}
	}
	if c := coordinators.coordinatorOf(topic); c != nil {
		return c.BeforeClean(id)
	}
	return math.MaxInt64, nil
}

// openPartitions opens the partitions that the metadata assigns to this broker. It also opens the
// coordinator of groups, which stores its state in some of them.
func (n *Node) openPartitions() error {
	if err := n.backups.awaitRestore(n); err != nil {
		return err
	}
	if err := backup.CheckStart(n.run.ctx, backupNode(n)); err != nil {
		return err
	}
	n.partitions.bucket = startBucketTransport(n)
	manager := n.partitions.storage.Manage(n.partitionOptions())
	n.partitions.manager = manager
	if err := n.openCoordinators(); err != nil {
		return err
	}
	n.openSchedules()
	recentRecords := n.metadata.RecentRecords
	if n.quorum.MayHaveForgottenReplicas() {
		recentRecords = nil // a replica that they remove may have been assigned again since
	}
	p := placement.New(placement.Options{
		Broker: n.dir.Broker, Settings: n.settings.Settings, Image: n.metadata.Image, Disk: n.partitions.storage.Set, Partitions: manager, ReportOffline: n.partitions.directories.ReportMissing,
		KeepUnknown: n.dir.SetAside, RecentRecords: recentRecords, AfterDiscard: n.dir.ConfirmHistory, OnTopicsDeleted: n.coordinators.groups.TopicsDeleted,
		OnSettings: n.applySettings, MemoryBytes: memory.Limit(),
		Fail: n.run.fail, Log: n.log, Duties: n.duties,
	})
	n.run.background.Go(func() { n.duties.Run(n.run.ctx) })
	n.watchPartitions(p)
	n.removeLeftoverMeasurements()
	// The placement is stored before Begin is called, so that it gets every image that is newer
	// than the one that Begin reads.
	n.partitions.placement.Store(p)
	if err := p.Begin(); err != nil {
		return err
	}
	n.partitions.placementBegun.Store(true)
	for _, d := range n.partitions.storage.Directories() {
		n.run.background.Go(func() { n.partitions.rooms.Tend(n.run.ctx, d.Path, n.log, n.duties) })
	}
	if len(n.partitions.storage.Directories()) > 1 {
		n.run.background.Go(func() { p.EvenOutDirectories(n.run.ctx) })
	}
	return nil
}

// partitionOptions returns how the partitions of this broker replicate.
func (n *Node) partitionOptions() replica.Options {
	agent, client, fetch := n.agent.Load(), n.connections.client, fetchOptions(&n.settings.atStart.Replication)
	fetch.BrokerEpoch = agent.Epoch
	fetch.ViaBucket = n.partitions.bucket.Wrap
	fetch.MayStream = func() bool { return n.metadata.Image().IsOpen(metadata.GateFetchStreams) }
	fetch.FirstSessionEpoch = n.testHooks.FirstSessionEpoch
	return replica.Options{
		Env: n.partitionEnv(), Links: calls.FollowerLinks{Client: client, Broker: n.dir.Broker}, Log: n.log, Observer: leadershipObserver{&n.coordinators, &n.schedules},
		Alter: func(ctx context.Context, list []replica.Alteration) ([]replica.AlterationResult, error) {
			return client.AlterISRs(ctx, n.dir.Broker, agent.Epoch(), list)
		},
		JudgeCuts: func(ctx context.Context, list []replica.Cut) ([]replica.Verdict, error) {
			return client.JudgeCuts(ctx, n.dir.Broker, list)
		},
		Fetch: fetch, OnDelete: n.backups.keepTail,
	}
}

// partitionEnv returns what the partitions need to know of the broker and the cluster.
func (n *Node) partitionEnv() replica.Env {
	start := time.Now()
	return replica.Env{
		OnBadRecords: n.reportBadRecords,
		OnDamaged:    n.run.requestStop,
		Remote:       n.backups.newTierReader(n),
		Broker:       n.dir.Broker, LagMax: n.settings.atStart.Replication.LagMax,
		Now: func() time.Duration { return time.Since(start) },
		Eligible: func(id wire.BrokerID, epoch wire.BrokerEpoch) bool {
			b := n.metadata.Image().Broker(id)
			return b != nil && !b.Fenced && !b.ShuttingDown && (epoch == replication.NoBrokerEpoch || b.Epoch == epoch)
		},
		OnReplicated: func(p *replica.Partition, bytes int) {
			if c := n.coordinators.coordinatorOf(p.Name.Topic); c != nil {
				c.FollowedLogGrew(p.ID, bytes)
			}
			n.schedules.Load().PartitionChanged(p)
		},
	}
}

// watchPartitions adds the partitions and the disk to the metrics, and the partitions to the admin
// listener.
func (n *Node) watchPartitions(p *placement.Placement) {
	n.metrics.AddPartitionMetrics(n.partitions.manager, n.metadata.Image)
	n.metrics.AddCleanerMetrics(n.partitions.storage.Set, n.partitions.manager)
	n.metrics.AddTransactionMetrics(n.coordinators.transactions.Stats, n.partitions.manager, n.lateTransactionAge)
	n.metrics.AddLagMetrics(n.newLagMonitor().LagsWithAge)
	n.metrics.AddGroupMetrics(n.coordinators.groups.Summaries)
	n.metrics.AddScrubberMetrics(n.partitions.storage.Set)
	n.metrics.AddDiskMetrics(n.partitions.storage.Set, func() int { count, _ := n.partitions.storageFaults(n.clients.serving.Load()); return count })
	n.metrics.AddControllerMetric(func() bool {
		status, err := n.quorum.Status()
		return err == nil && status.SelfLeads
	})
	n.metrics.AddQuorumMetrics(selfCheck{n}.quorumState)
	n.metrics.AddElectionMetrics(p.Elections)
	publish(n, problems.Room, n.partitions.rooms.Status)
	publish(n, problems.Duties, n.duties.Statuses)
	publish(n, problems.Clock, timekeeper{n}.status)
	selfCheck{n}.start()
	n.admin.HandleDebug("/debug/replicas", func(*http.Request) (any, error) { return n.partitions.manager.Describe(), nil })
}

// reportBadRecords is called when a partition leader has sent damaged records in the response to a
// fetch. The parameter at is the offset of that fetch. reportBadRecords notifies the leader, which
// then repairs its log.
func (n *Node) reportBadRecords(p *replica.Partition, leader wire.BrokerID, at wire.Offset) {
	b := n.metadata.Image().Broker(leader)
	if b == nil {
		return
	}
	go func() { // ends after the timeout of the call at the latest
		if err := n.connections.client.RequestLogCheck(n.run.ctx, b, p.ID, at); err != nil {
			n.log.Info("could not notify a partition leader of corrupt records", "partition", p.Name, "leader", leader, "error", err)
		}
	}()
}
