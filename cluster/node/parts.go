package node

import (
	"context"
	"net"
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin"
	"github.com/kraftgo/kraftgo/cluster/admin/lag"
	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/broker/placement"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/node/disks"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/peers/gossip"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/cluster/serve/api"
	"github.com/kraftgo/kraftgo/coordinator/transactions"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

// Parts returns the parts of the node, for tests.
func (n *Node) Parts() hooks.Parts { return parts{n} }

// parts implements [hooks.Parts], through which tests reach into a node.
type parts struct{ n *Node }

func (p parts) Context() context.Context                { return p.n.run.ctx }
func (p parts) HasPartitions() bool                     { return p.n.partitions.placementBegun.Load() }
func (p parts) IsServing() bool                         { return p.n.clients.serving.Load() != nil }
func (p parts) Dir() *datadir.Dir                       { return p.n.dir }
func (p parts) Settings() control.Settings              { return p.n.settings.Settings }
func (p parts) SettingsInForce() map[string]string      { return p.n.staticInForce() }
func (p parts) Secrets() *secrets.Ring                  { return p.n.connections.secrets }
func (p parts) InternalAddress() string                 { return p.n.sockets.InternalAddr }
func (p parts) Metadata() *feed.LocalCopy               { return p.n.metadata }
func (p parts) Quorum() *quorum.Quorum                  { return p.n.quorum }
func (p parts) Controller() *lifecycle.Controller       { return p.n.controlPlane.controller }
func (p parts) Supervisor() *lifecycle.Supervisor       { return p.n.controlPlane.supervisor }
func (p parts) Calls() *calls.Client                    { return p.n.connections.client }
func (p parts) Gossip() *gossip.Gossip                  { return p.n.gossip.Load() }
func (p parts) Agent() *lifecycle.Agent                 { return p.n.agent.Load() }
func (p parts) Directories() *disks.Directories         { return p.n.partitions.directories }
func (p parts) Storage() *replica.Storage               { return p.n.partitions.storage }
func (p parts) Partitions() *replica.Manager            { return p.n.partitions.manager }
func (p parts) Placement() *placement.Placement         { return p.n.partitions.placement.Load() }
func (p parts) Transactions() *transactions.Coordinator { return p.n.coordinators.transactions }

func (p parts) HasMetadata() bool {
	select {
	case <-p.n.controlPlane.opened:
		return true
	default:
		return false
	}
}

func (p parts) Duties() *background.TaskStatuses { return p.n.duties }

func (p parts) HasAgreedOnTime() bool { return p.n.clock.Read().WasAgreed }

func (p parts) CatchUpMetadata(ctx context.Context) error { return p.n.catchUpMetadata(ctx) }

func (p parts) WaitsForCoordinator(id wire.BrokerID) bool {
	known, _ := p.n.coordinators.knownTopics.lookup(id, p.n.metadata.Image(), nil)
	return len(known.waiting) > 0
}

func (p parts) MeasureLags(ctx context.Context) ([]lag.Lag, error) {
	return p.n.newLagMonitor().Measure(ctx)
}

func (p parts) Steps() hooks.Steps {
	n := p.n
	return hooks.Steps{
		OpenDirectory: n.openDirectory, UseSockets: p.useSockets, OpenMetadata: n.openMetadata, JoinGossip: n.joinGossip,
		OpenStorage: n.openStorage, UseStorage: func(s *replica.Storage) { n.partitions.storage = s },
		Register: n.register, OpenPartitions: n.openPartitions, Serve: n.serve, ServeMetadata: p.serveMetadata,
		Cancel: n.run.cancel, HandOver: func(ctx context.Context) { n.handOver(ctx, false) }, Close: n.close,
	}
}

func (p parts) useSockets(s sockets.Sockets, adminSocket net.Listener) {
	n := p.n
	n.sockets = s
	n.dir.Addresses = map[string]string{"internal": s.InternalAddr, "gossip": s.GossipAddr}
	n.metrics = metrics.New(api.Keys())
	n.publishListeners()
	n.admin = admin.Serve(adminSocket, n.metrics.Registry, n.log, admin.Protection{})
}

func (p parts) serveMetadata() error {
	n := p.n
	n.clients.handlers = &api.Broker{
		ID: n.dir.Broker, Log: n.log, Controller: n.controlPlane.controller, Supervisor: n.controlPlane.supervisor, Cluster: n.clusterView(), Alive: n.agent.Load().Alive, MayServeReads: n.agent.Load().MayServeReads,
		Settings: n.settings.Settings, Disk: n.partitions.storage.Set, Metrics: n.metrics, Faults: api.NewFaults(n.log, time.Now), Quotas: api.NewQuotas(), Now: time.Now,
	}
	n.clients.serving.Store(n.clients.handlers)
	return awaitUnfencing(n.run.ctx, n.agent.Load(), n.metadata)
}
