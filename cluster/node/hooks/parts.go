package hooks

import (
	"context"
	"net"

	"github.com/kraftgo/kraftgo/cluster/admin/lag"
	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/broker/placement"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/node/disks"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/peers/gossip"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/coordinator/transactions"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

// PartsOf returns the parts of a *cluster.Node. Package cluster sets it, since it imports this one.
var PartsOf func(node any) Parts

// Parts are the parts of a node. While the node starts, only Context, HasMetadata, HasPartitions,
// IsServing, Gossip, Agent and Placement may be called; the last three return nil at first.
type Parts interface {
	Context() context.Context // ends when the node begins to stop
	HasMetadata() bool        // the metadata, the quorum and the calls of other nodes are open
	HasPartitions() bool      // each partition is open, or was reported as missing
	IsServing() bool          // all listeners for clients are open

	Dir() *datadir.Dir
	Settings() control.Settings
	SettingsInForce() map[string]string // those of the start, and those that the node has chosen
	Secrets() *secrets.Ring
	InternalAddress() string
	Metadata() *feed.LocalCopy
	Quorum() *quorum.Quorum
	Controller() *lifecycle.Controller
	Supervisor() *lifecycle.Supervisor
	Calls() *calls.Client
	Gossip() *gossip.Gossip
	Agent() *lifecycle.Agent
	Directories() *disks.Directories
	Storage() *replica.Storage
	Partitions() *replica.Manager
	Placement() *placement.Placement
	Transactions() *transactions.Coordinator
	Duties() *background.TaskStatuses

	// HasAgreedOnTime reports whether the node has got a time from a majority. It may be called during the start.
	HasAgreedOnTime() bool
	// CatchUpMetadata returns when the node has all metadata that was committed before.
	CatchUpMetadata(context.Context) error
	// WaitsForCoordinator reports whether a request waits until a coordinator of transactions knows its topic.
	WaitsForCoordinator(wire.BrokerID) bool
	// MeasureLags measures the lags of the groups that this broker coordinates.
	MeasureLags(context.Context) ([]lag.Lag, error)

	Steps() Steps
}

// Steps are the steps of a node's start and end, in their order. A test with [Hooks.IsStepwise] takes them itself.
type Steps struct {
	OpenDirectory func() error
	// UseSockets takes the place of the step that binds the ports.
	UseSockets               func(s sockets.Sockets, admin net.Listener)
	OpenMetadata, JoinGossip func() error
	OpenStorage              func() error
	// UseStorage takes the place of OpenStorage in a node without partitions.
	UseStorage            func(*replica.Storage)
	Register              func() error
	OpenPartitions, Serve func() error
	// ServeMetadata takes the place of OpenPartitions and Serve in a node without partitions. It waits
	// until the broker is unfenced.
	ServeMetadata func() error

	Cancel   func() // ends the context of the node
	HandOver func(context.Context)
	Close    func(context.Context) error
}
