package node

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin"
	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/cluster/broker/clock"
	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/broker/logqueue"
	"github.com/kraftgo/kraftgo/cluster/buildinfo"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/host/memory"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/mirror"
	"github.com/kraftgo/kraftgo/cluster/node/disks"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/node/laststart"
	"github.com/kraftgo/kraftgo/cluster/node/latencyprobe"
	"github.com/kraftgo/kraftgo/cluster/node/protection"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/cluster/peers/gossip"
	"github.com/kraftgo/kraftgo/cluster/peers/seeds"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/cluster/serve/schedules"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

// Node is a running broker. Its fields are in the order in which a start opens them.
type Node struct {
	config    Config
	log       *slog.Logger
	logQueue  *logqueue.Queue // has the lines of log; nil in simulations
	endLog    func()          // waits a moment for the last lines
	testHooks hooks.Hooks
	settings  brokerSettings
	live      liveSettings
	run       *runState
	clock     *clock.Clock
	duties    *background.TaskStatuses
	meter     *latencyprobe.Meter

	seeds     seeds.Seeds
	dir       *datadir.Dir
	last      *laststart.Settings
	migration migration
	inherited map[string]string // see [laststart.WeakNodeError]
	sockets   sockets.Sockets
	security  *protection.Security
	metrics   *metrics.Metrics
	reports   map[*problems.Report]func() any // see publish
	admin     *admin.Server

	metadata     *feed.LocalCopy
	quorum       *quorum.Quorum
	controlPlane controlPlane
	connections  connections
	gossip       atomic.Pointer[gossip.Gossip]
	partitions   partitions
	agent        atomic.Pointer[lifecycle.Agent] // registers the broker, and sends its heartbeats
	coordinators coordinators
	clients      clients
	mirrors      atomic.Pointer[mirror.Service] // nil: the node does not serve clients yet
	shares       shareGroups
	schedules    atomic.Pointer[schedules.Service] // nil: the partitions are not being opened yet
	backups      backups
	registry     schemaRegistry
}

const (
	// clusterTimeout bounds the wait for the quorum when this node founds a cluster.
	clusterTimeout = 60 * time.Second
	// abortTimeout bounds how long a start that has failed waits for its parts to close.
	abortTimeout = 10 * time.Second
)

// Start implements cluster.Start.
func Start(ctx context.Context, c Config) (*Node, error) {
	n, err := start(ctx, c, nil)
	// Most settings are read before the node has the metadata, so it inherits them by starting again.
	if weak, ok := errors.AsType[*laststart.WeakNodeError](err); ok && len(weak.Inheritable) > 0 {
		return start(ctx, c, weak.Inheritable)
	}
	return n, err
}

// start starts a node once. inherited has settings that c omits.
func start(ctx context.Context, c Config, inherited map[string]string) (*Node, error) {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Build == (buildinfo.Build{}) {
		c.Build = buildinfo.Current()
	}
	testHooks := hooks.From(ctx)
	if testHooks.IsStepwise {
		return newNode(c, testHooks), nil
	}
	notes, err := CheckSettings(c.Settings)
	if err != nil {
		return nil, err
	}
	log, logQueue, endLog := logqueue.Protect(ctx, c.Log)
	c.Log = log
	defer logQueue.Flush() // what the caller prints next follows the lines of the start
	for _, note := range notes {
		c.Log.Info("settings without effect", "settings", note)
	}
	c.Settings = config.CanonicalSettings(c.Settings)
	if c.Found || c.Join {
		if err := disks.CheckNew(c.Data, c.Settings); err != nil {
			return nil, err
		}
	}
	n := newNode(c, testHooks)
	n.logQueue, n.endLog, n.inherited = logQueue, endLog, inherited
	defer context.AfterFunc(ctx, n.run.cancel)()
	n.run.starting.Store(true)
	for _, step := range []func() error{n.openDirectory, n.checkLevel, n.bindSockets, n.openMetadata, n.joinGossip, n.awaitLevel, n.openStorage, n.register, n.openPartitions, n.serve, n.openConsole} {
		if err := step(); err != nil {
			ctx, cancel := context.WithTimeout(context.Background(), abortTimeout)
			defer cancel()
			return nil, errors.Join(n.run.reasonFor(err), n.Stop(ctx))
		}
	}
	n.run.starting.Store(false)
	return n, nil
}

// newNode returns a node that has opened nothing yet.
func newNode(c Config, testHooks hooks.Hooks) *Node {
	n := &Node{config: c, log: c.Log, endLog: func() {}, testHooks: testHooks, run: newRunState(c.Log), clock: clock.New(testHooks.ClockError)}
	n.duties = background.NewTaskStatuses()
	n.meter = latencyprobe.NewMeter()
	n.reports = map[*problems.Report]func() any{}
	n.controlPlane.opened = make(chan struct{})
	n.clients.sessions = replica.NewSessions(0, maxSessionPartitions(memory.Limit()), time.Now) // see applySettings
	n.partitions.rooms = disks.NewRooms(c.Temporary, testHooks.MeasureRoom)
	n.partitions.deletions = disks.NewDeletionLog(c.Log)
	n.clients.limits = listen.NewLimiter(listen.Limits{})
	n.connections.brokerID.Store(int32(wire.NoBroker))
	return n
}

// Failed implements cluster.Node.Failed.
func (n *Node) Failed() <-chan error { return n.run.failed }

// Address is converted to cluster.Address, which describes the fields.
type Address struct {
	Cluster, Client, Internal, Gossip, Admin string
	Broker                                   wire.BrokerID
	Console                                  string
	Registry, RegistryURL                    string
}

// Address implements cluster.Node.Address.
func (n *Node) Address() Address {
	a := Address{Cluster: n.dir.ClusterID(), Broker: n.dir.Broker, Client: n.sockets.Endpoints[0].Advertise, Internal: n.sockets.InternalAddr, Gossip: n.sockets.GossipAddr, Registry: n.sockets.RegistryAddr}
	if a.Registry != "" {
		a.RegistryURL = strings.TrimSuffix(consoleURL(a.Registry, n.security.RegistryUsesTLS()), "/")
	}
	if n.admin != nil {
		a.Admin = n.admin.Addr()
	}
	if n.admin != nil && n.admin.HasConsole() && wantsConsole(n.settings.Settings, n.metadata.Image()) {
		a.Console = consoleURL(a.Admin, n.config.Settings["admin.security.protocol"] == "SASL_SSL")
	}
	return a
}

// HasSecret implements cluster.Node.HasSecret.
func (n *Node) HasSecret() bool { return len(n.config.Secret) > 0 }
