package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/remote/backup"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/cluster/serve/api"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
	"github.com/kraftgo/kraftgo/storage/tier"
	"github.com/kraftgo/kraftgo/wire"
)

// backups has the backup of this node's cluster, and its restore.
type backups struct {
	firstRecords []metadata.Record // with which this founder begins a restore
	reader       *tier.Reader
	restore      atomic.Pointer[backup.Restore]
	service      atomic.Pointer[backup.Service] // nil: the node does not serve clients yet
}

func backupNode(n *Node) backup.Node {
	b := backup.Node{Log: n.log, Duties: n.duties, Settings: n.settings.Settings, Open: bucket.Open, Now: n.clock.AgreedOrOwn, Groups: n.coordinators.groups, Transactions: n.coordinators.transactions}
	if n.testHooks.BackupClock != nil {
		b.Now = n.testHooks.BackupClock
	}
	if n.testHooks.OpenBucket != nil {
		b.Open = n.testHooks.OpenBucket
	}
	if n.controlPlane.controller != nil {
		b.Controller, b.Call = n.controlPlane.controller, n.connections.client.Backup
		b.Await, b.Disk, b.Epoch = n.metadata.WaitPublished, n.partitions.storage.Set, n.agent.Load().Epoch
	}
	return b
}

func backupStart(n *Node) backup.Start {
	isSecure := n.security.IsSecure()
	return backup.Start{Settings: n.config.Settings, IsSecure: isSecure, CheckProtection: func(original datadir.LastStart) error {
		return n.last.CheckRestore(original, n.sockets.Endpoints, isSecure)
	}}
}

// prepare reads the point that a founder is to restore. It is called before the node writes its identity. A
// wrong address or key stops only a new node, which has no data to serve.
func (b *backups) prepare(n *Node) (err error) {
	for _, setting := range []string{config.BucketURL, config.ReplicationBucketURL} {
		if err := store.CheckKind(n.config.Settings[setting]); err != nil {
			n.log.Error("this node will not be able to use its bucket", "setting", setting, "error", err)
		}
	}
	if n.config.Found || n.config.Join {
		if err := backup.CheckSettings(backupNode(n)); err != nil {
			return err
		}
		if _, err := openReplicationStore(n.config.Settings); err != nil && n.config.Settings[config.ReplicationBucketURL] != "" {
			return err
		}
	}
	if n.config.Found && n.config.Settings[config.RestoreURL] != "" {
		if b.firstRecords, err = backup.PlanRestore(n.run.ctx, backupNode(n), backupStart(n)); err != nil {
			return fmt.Errorf("nothing was restored: %w", err)
		}
	}
	return nil
}

// awaitRestore fills this broker's replicas if its cluster is being restored, and returns when that is done on all brokers.
func (b *backups) awaitRestore(n *Node) error {
	if b.firstRecords = nil; !backup.IsRestoring(n.metadata.Image()) {
		return nil
	}
	r := &backup.Restore{Node: backupNode(n), Start: backupStart(n), DataDir: n.dir.Path}
	b.restore.Store(r)
	return r.Run(n.run.ctx)
}

// open starts the backup, which needs the partitions.
func (b *backups) open(n *Node, handlers *api.Broker) {
	s := backup.New(backupNode(n), n.partitions.manager, n.last.Present())
	handlers.Backup = backupHandlers{s}
	publish(n, problems.Backup, s.Status)
	b.openTiering(n, s)
	b.service.Store(s)
	n.run.background.Go(func() { s.Run(n.run.ctx) })
}

// backupHandlers implements [api.Backup].
type backupHandlers struct{ *backup.Service }

func (h backupHandlers) ServeClient(ctx context.Context, request string, by api.BackupCaller) (string, error) {
	return h.Service.ServeClient(ctx, request, backup.Caller(by))
}

// place calls apply, which makes the partitions follow an image. The logs of restored topics change hands meanwhile.
func (b *backups) place(m *metadata.Image, records []metadata.Record, apply func()) {
	s := b.service.Load()
	if s != nil && (s.BeforePlacement(m) || slices.ContainsFunc(records, backup.EndsSaving)) {
		s.Groups.TopicsDeleted() // groups have kept their positions for a point, or have got some from a restore that was cancelled
	}
	apply()
	if s != nil {
		s.AfterPlacement(m)
	}
}

func (b *backups) keepTail(p *replica.Partition, epoch wire.LeaderEpoch) {
	if s := b.service.Load(); s != nil {
		s.KeepTail(p, epoch)
	}
}

func (b *backups) access() (unknown control.BucketAccess) {
	if s := b.service.Load(); s != nil {
		return s.BucketAccess()
	}
	return unknown
}

// serveCall serves a call of the controller about the backup or the restore.
func (b *backups) serveCall(ctx context.Context, request []byte) ([]byte, error) {
	if s := b.service.Load(); s != nil {
		return s.Serve(ctx, request)
	}
	if r := b.restore.Load(); r != nil {
		return r.Serve(ctx, request)
	}
	return nil, errors.New("this broker does not serve clients yet")
}
