package node

import (
	"math"
	"net"
	"sync/atomic"
	"time"

	tracking "github.com/kraftgo/kraftgo/cluster/admin/clients"
	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/host/memory"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/node/protection"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/cluster/security/quota"
	"github.com/kraftgo/kraftgo/cluster/serve/api"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
)

// clients are the listeners for clients, and the handlers of their requests.
type clients struct {
	limits    *listen.Limiter            // bounds the connections of clients
	requests  listen.RequestLimits       // bounds their requests and idle times
	sessions  *replica.Sessions          // of the fetches of consumers
	handlers  *api.Broker                // set just before the first listener opens; nil until then
	serving   atomic.Pointer[api.Broker] // the same handlers, set when all listeners are open; nil until then
	listeners []*listen.Listener

	bounds atomic.Pointer[bounds.Ledger] // of what they make the node keep; nil until there are handlers
}

// opened returns the handlers and the listeners; nil until all listeners are open.
func (c *clients) opened() (*api.Broker, []*listen.Listener) {
	if handlers := c.serving.Load(); handlers != nil {
		return handlers, c.listeners
	}
	return nil, nil
}

// maxFollowerConnections bounds the connections on which the brokers at one IP address fetch as
// followers.
const maxFollowerConnections = 10_000

// serve opens the listeners for clients and followers, and returns when the controller has unfenced
// the broker.
func (n *Node) serve() error {
	port := openSharedPort(n)
	if err := n.registry.bindDefault(n); err != nil {
		return err
	}
	n.clients.handlers = n.newHandlers()
	// The settings of the handlers include those with which a secure cluster was founded.
	if err := protection.CheckIDTokens(n.clients.handlers.Settings); err != nil {
		return n.last.WithLastFlags(err)
	}
	audit, err := api.NewAuditLog(n.clients.handlers.Settings, n.log)
	if err != nil {
		return err
	}
	n.clients.handlers.Audit = audit
	n.clients.handlers.LogQueue = n.logQueue
	publish(n, problems.LogOutput, n.clients.handlers.LogOutput)
	publish(n, problems.Notes, n.clients.handlers.ReportNotes)
	n.metrics.AddQuotaMetrics(n.clients.handlers.QuotaUsage)
	n.metrics.AddRackMetrics(n.clients.handlers.RackTraffic.Replication.Load, n.clients.handlers.RackTraffic.Consumers.Load)
	authorizer, err := api.NewAuthorizer(n.clients.handlers.Settings, n.metadata.Image(), audit)
	if err != nil {
		return n.last.WithLastFlags(err)
	}
	n.clients.handlers.Authorizer = authorizer
	if err := n.last.RememberStart(n.sockets.Endpoints, n.metadata.Image()); err != nil {
		return err
	}
	if n.security.IsSecure() {
		n.clients.handlers.HasLostProtection = func() bool { return authorizer == nil && n.config.Settings[control.ACLsSetting] == "" }
		n.run.background.Go(func() { n.security.RestoreProtection(n.controlPlane.controller, n.clients.handlers.Settings) })
	}
	n.metrics.AddHealthMetrics(func() int { return len(allNotes.Unreadable(n.metadata.Image())) }, n.clients.handlers.HasLostProtection)
	n.clients.handlers.Clients = tracking.NewTracker(time.Now)
	n.run.background.Go(func() { n.clients.handlers.Clients.Run(n.run.ctx) })
	n.openBounds(n.clients.handlers)
	n.registry.open(n, n.clients.handlers)
	n.shares.open(n, n.clients.handlers)
	n.clients.handlers.Schedules = n.schedules.Load()
	n.metrics.AddTimerMetrics(n.timerStats)
	n.openMirrors(n.clients.handlers)
	n.backups.open(n, n.clients.handlers)
	n.clients.listenForClients(&n.sockets, n.security, port, n.connections.listener.Streams(rpc.KindFetch), n.settings.atStart.Clients.QueuedMaxBytes, n.run)
	n.clients.serving.Store(n.clients.handlers)
	// While serving was nil, no session was ended. Meanwhile some clients may have logged in on
	// the first listeners, with credentials that were changed since. So their sessions are ended
	// now.
	n.security.EndOutdatedSessions()
	// The listeners are open before the broker is unfenced, because clients find an unfenced broker
	// in the metadata, and connect to it.
	if err := awaitUnfencing(n.run.ctx, n.agent.Load(), n.metadata); err != nil {
		return err
	}
	if err := n.registry.listen(n); err != nil {
		return err
	}
	image, self := n.metadata.Image(), n.dir.Broker
	// A broker that was removed from the cluster is cordoned when it comes back.
	if b := image.Broker(self); b != nil && control.Cordoned(image, b) {
		n.log.Warn("this broker is cordoned, and is given no new replicas, until it is uncordoned ('kraftgo node uncordon')", "broker", self)
	}
	ready := readiness{self: self, metadata: n.metadata, quorum: n.quorum, cluster: n.clusterView(), calls: n.connections.client, agent: n.agent.Load(), partitions: &n.partitions, handlers: n.clients.handlers}
	n.metrics.SetBrokerState(metrics.BrokerRunning)
	n.admin.SetReady(ready.checkRestart, ready.checkServing, ready.newSyncedCheck(), ready.checkAside)
	return nil
}

// newHandlers returns the handlers of client requests. The caller sets their Authorizer.
func (n *Node) newHandlers() *api.Broker {
	agent, id := n.agent.Load(), n.dir.Broker
	followers := api.NewFollowers()
	followers.Sessions.FirstEpoch = n.testHooks.FirstSessionEpoch
	return &api.Broker{
		ID: id, Build: n.config.Build.String(), Log: n.log, Controller: n.controlPlane.controller, Supervisor: n.controlPlane.supervisor, Cluster: n.clusterView(),
		ProducerIDs:   n.coordinators.producerIDs,
		Failovers:     n.controlPlane.failovers,
		Notes:         allNotes,
		Alive:         agent.Alive,
		MayServeReads: agent.MayServeReads,
		CatchUp:       newSharedCatchUp(n.catchUpMetadata).wait,
		Settings:      control.Settings{Broker: n.settings.Broker, Static: n.staticInForce(), Kept: n.settings.Kept},
		Partitions:    n.partitions.manager, Disk: n.partitions.storage.Set, Groups: n.coordinators.groups, Transactions: n.coordinators.transactions,
		Metrics: n.metrics, Faults: api.NewFaults(n.log, time.Now), Quotas: api.NewQuotas(), Now: time.Now, AgreedTime: n.clock.Now, Reports: n.reports,
		Sessions: n.clients.sessions, GroupMemory: listen.NewBudget(groupMemory(memory.Limit())), MaxFetchPartitions: maxSessionPartitions(memory.Limit()) / 4,
		Bucket: n.partitions.bucket, Rack: n.dir.Rack,
		Followers: followers, LogLevel: n.config.LogLevel, Measure: (&nodeMeasurer{node: n}).report, Keys: n.security.Keys,
	}
}

// listenForClients serves the sockets for clients, and the connections on which followers fetch.
func (c *clients) listenForClients(bound *sockets.Sockets, security *protection.Security, port *sharedPort, followers net.Listener, budget int64, run *runState) {
	image, log, metrics := c.handlers.Controller.Image, c.handlers.Log, c.handlers.Metrics
	if budget <= 0 {
		budget = requestBudget(memory.Limit())
	}
	shared := listen.NewBudget(budget)
	run.background.Go(func() { relieveMemory(shared, run.ctx.Done()) })
	addressLimits := quota.NewConnectionLimits()
	c.limits.LimitAddresses(func(now time.Time, ip string) (time.Duration, bool) {
		return addressLimits.Admit(image(), now, ip)
	})
	for i, socket := range bound.Clients {
		name := bound.Endpoints[i].Name
		if l, ok := socket.(*sockets.NotReadyListener); ok {
			socket = l.StopResetting()
		}
		c.listeners = append(c.listeners, listen.Serve(socket, c.handlers, security.OfEndpoint(i).WithProtection(listen.Options{
			Name: name, Limits: &c.requests, Budget: shared, Log: log, Route: port.routeOf(bound.Endpoints[i]), MayOverlap: api.MayOverlap,
			Limiter: c.limits, ObserveConnection: metrics.ConnectionObserver(name), Observer: metrics.RequestObserver(),
		})))
	}
	bound.Clients = nil // the listeners close them
	c.listeners = append(c.listeners, listen.Serve(followers, c.handlers, listen.Options{
		Name: "followers", Log: log, Limiter: listen.NewLimiter(listen.Limits{PerIP: maxFollowerConnections}), Limits: &c.requests, Observer: metrics.RequestObserver(),
		MayOverlap: api.MayOverlapFromFollower,
	}))
}

// idleTimeout returns the time after which an idle connection is closed. If the setting is below 0,
// such a connection is never closed.
func idleTimeout(setting time.Duration) time.Duration {
	if setting >= 0 {
		return setting
	}
	return config.Milliseconds(math.MaxInt64)
}
