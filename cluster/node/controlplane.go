package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/wire"
)

// controlPlane has the parts of this node that change the cluster's metadata while this node is the
// controller. It also has the part that fetches the metadata while another node is the controller.
type controlPlane struct {
	controller *lifecycle.Controller // changes the metadata
	supervisor *lifecycle.Supervisor // does the work that only the controller does
	puller     *feed.Puller          // fetches metadata while this node is not the raft leader
	failovers  *lifecycle.Failovers
	changeLog  changeLog
	// hasDiffered is set once this node has had other metadata than a controller.
	hasDiffered atomic.Bool
	// opened is a channel that openMetadata closes as soon as the fields above and Node.quorum are
	// set. Raft may call the node before that.
	opened chan struct{}
}

// openMetadata opens this node's copy of the metadata, the quorum, the internal listener, and the
// puller.
func (n *Node) openMetadata() (err error) {
	if err := n.backups.prepare(n); err != nil {
		return err
	}
	// The secrets of a new node are written first. If the node stopped before they were in its data
	// directory, its next start would have none. They are known to be right: either a seed has
	// accepted them, or this node makes a new cluster.
	if n.config.Found || n.config.Join {
		if err := n.keepSecrets(); err != nil {
			return err
		}
	}
	if err := n.dir.Write(); err != nil {
		return err
	}
	if err := n.last.RememberStart(n.sockets.Endpoints, nil); err != nil {
		return err
	}
	dir := filepath.Join(n.config.Data, "metadata")
	absences := &lifecycle.Absences{} // the time at which each absent broker went away
	deletions := lifecycle.NewDeletions(n.dir.ID,
		func(ctx context.Context, index wire.Index) error { return n.metadata.WaitPublished(ctx, index) },
		func(ctx context.Context, b *metadata.BrokerInfo, index wire.Index) error {
			return n.connections.client.AwaitMetadata(ctx, b, index)
		})
	n.controlPlane.changeLog.log = n.log
	n.metadata = feed.NewLocalCopy(feed.Options{Fatal: n.run.failMetadata, Listener: func(image *metadata.Image, records []metadata.Record) {
		n.coordinators.groupTopics.update(image, records)
		absences.Follow(time.Now(), image, records)
		deletions.Follow(image, records)
		n.security.FollowCredentials(image, records)
		n.controlPlane.changeLog.logChanges(image, records)
		if n.testHooks.Applied != nil {
			n.testHooks.Applied(image)
		}
		if p := n.partitions.placement.Load(); p != nil {
			n.backups.place(image, records, func() { p.Apply(image, records) })
		}
		if s := n.mirrors.Load(); s != nil {
			s.MetadataChanged()
		}
		if s := n.shares.Load(); s != nil {
			s.MetadataChanged()
		}
		if s := n.schedules.Load(); s != nil {
			s.MetadataChanged()
		}
	}})
	store, damage, err := feed.OpenStore(dir, n.metadata)
	if err != nil {
		return err
	}
	if damage != nil {
		n.log.Warn("metadata that was fetched from other nodes is corrupt, and is fetched again", "reason", damage)
	}
	addresses := &calls.Addresses{Self: n.dir.ID, Image: n.metadata.Image, Members: n.members, Seeds: n.seeds.Members}
	n.connections.listener = rpc.Listen(n.sockets.Internal, n.connectionOptions())
	if err := n.openQuorum(dir, addresses); err != nil {
		return errors.Join(err, store.Close())
	}
	n.logAwaitedRecovery()
	n.openController(addresses, absences, deletions)
	n.controlPlane.puller = feed.StartPuller(feed.PullerOptions{
		Copy: n.metadata, Store: store, Log: n.log, Sources: n.connections.client.Sources,
		Needed: func() bool { return !n.quorum.Leads() }, OnDifference: n.reportDifference,
	})
	n.controlPlane.failovers = &lifecycle.Failovers{
		Self: n.dir.ID, Running: n.run.ctx, Image: n.metadata.Image, WaitPublished: n.metadata.WaitPublished, Call: n.connections.client.MetadataIndex,
	}
	n.exposeMetadataHash()
	close(n.controlPlane.opened)
	if n.config.Found {
		return n.foundCluster()
	}
	if id := n.metadata.Image().ClusterID(); id != "" && id != n.dir.ClusterID() {
		return fmt.Errorf("data directory %s says cluster %s in meta.json and cluster %s in its metadata: these are different clusters. Restore meta.json or the metadata, so that both are of one cluster", n.config.Data, n.dir.Cluster, id)
	}
	return n.forkDetector().Check(n.run.ctx)
}

// openQuorum opens raft. Its log and its snapshots are in the directory dir.
func (n *Node) openQuorum(dir string, addresses *calls.Addresses) (err error) {
	if err := n.dir.CheckHistory(n.metadata.Image()); err != nil {
		return err
	}
	o := quorum.Options{
		Dir: dir, ID: n.dir.ID, Address: n.sockets.InternalAddr, Bootstrap: n.config.Found, Metadata: n.metadata,
		Streams: raftStreams{n}, Resolve: addresses.Resolve, OnLeadership: n.onLeadership, OnFollowing: n.controlPlane.onFollowing, Fatal: n.run.failStart, Logger: n.log,
		MakeRoom: n.partitions.firstRoom.MakeRoom,
	}
	if n.testHooks.TuneQuorum != nil {
		n.testHooks.TuneQuorum(&o)
	}
	if n.quorum, err = quorum.Open(o); err != nil {
		return err
	}
	return n.dir.CheckHistory(n.metadata.Image()) // raft may have restored a snapshot
}

// openController makes the parts that work while this node is the controller. It also makes the
// client that calls the controller while another node is.
func (n *Node) openController(addresses *calls.Addresses, absences *lifecycle.Absences, deletions *lifecycle.Deletions) {
	client := calls.NewClient(calls.ClientOptions{
		Addresses: addresses, Connection: n.connectionOptions(), Quorum: n.quorum, Metadata: n.metadata, Stopping: n.run.ctx, OnNewController: n.controlPlane.onFollowing,
	})
	controller := lifecycle.NewController(n.quorum, deletions)
	supervisor := lifecycle.NewSupervisor(lifecycle.SupervisorOptions{
		Controller: controller, Quorum: n.quorum, Self: n.dir.ID, SessionTimeout: n.settings.atStart.Membership.SessionTimeout, UsesLeases: n.settings.atStart.Membership.UsesLeases,
		Probe: client.Probe, Reach: client.Reach, ReplicaStates: client.ReplicaStates, AwaitMetadata: client.AwaitMetadata, Load: client.Load,
		Vitals: client.Vitals, CheckDisks: client.CheckDisks, CheckMigration: n.checkMigration,
		Absences: absences, Settings: n.settings.Settings, Log: n.log, Now: time.Now, AgreedTime: n.clock.Now, Duties: n.duties,
	})
	n.controlPlane.controller, n.controlPlane.supervisor = controller, supervisor
	n.connections.client = client
	n.connections.server = calls.NewServer(calls.ServerOptions{
		Client: client, Metadata: n.metadata, Controller: supervisor, ProducerIDs: controller.AllocateProducerIDs, Broker: n.calledBroker, Partitions: n.partitions.opened, Secrets: n.connections.secrets.State,
		StartSettings: controller.NoteStartSettings, Meter: n.meter, Fullness: n.partitions.rooms.Fullness, FullDirectories: n.partitions.rooms.FullDirectories,

		BucketAccess: n.backups.access,

		Level:     func() int16 { return max(n.migration.knownLevel, n.metadata.Image().Level()) },
		MaxVoters: n.settings.atStart.Controller.Voters,
		Mirror:    n.serveMirrorCall,
		Shares:    n.shares.serveCall,
		Deliver:   n.serveDelivery,
		Backup:    n.backups.serveCall,
		Registry:  n.registry.serveCall,
		SchemaIDs: controller.ReserveSchemaIDs,
		CheckLog:  func(key wire.TopicIDPartition, at wire.Offset) { n.partitions.storage.CheckLog(key, at) },
	})
}

// foundCluster writes the first records of a new cluster.
func (n *Node) foundCluster() error {
	ctx, cancel := context.WithTimeout(n.run.ctx, clusterTimeout)
	defer cancel()
	if err := n.quorum.WaitUntilLeader(ctx); err != nil {
		return err
	}
	administrator, err := n.security.CreateAdministrator()
	if err != nil {
		return err
	}
	var users []metadata.Record
	for _, u := range n.config.Users {
		records, err := n.security.CreateUser(u.Name, u.Password, u.Mechanism)
		if err != nil {
			return fmt.Errorf("create user %q: %w", u.Name, err)
		}
		users = append(users, records...)
	}
	err = n.controlPlane.controller.Change(ctx, func(*metadata.Image) []metadata.Record {
		return slices.Concat(control.CreateCluster(n.dir.ClusterID(), n.dir.Broker), control.FoundedDefaults(), n.backups.firstRecords, users, administrator)
	})
	if err != nil {
		return fmt.Errorf("write the first records of the new cluster: %w", err)
	}
	n.dir.ClusterExists = true
	return n.dir.Write()
}

// onLeadership is called with the new term when this node becomes the controller, and with 0 when
// it is not the controller any more.
func (n *Node) onLeadership(term wire.Term) {
	c := &n.controlPlane
	if !c.awaitOpened(n.run.ctx) {
		return
	}
	c.supervisor.SetTerm(term)
	// The controller does not fetch metadata from other nodes. When this node stops being the
	// controller, the puller must begin to fetch.
	c.puller.Wake()
	if lastTerm := wire.Term(c.changeLog.term.Swap(int64(term))); term != 0 {
		n.log.Info("this node is the controller", "term", term)
	} else if lastTerm != 0 {
		n.log.Info("this node is not the controller any more", "term", lastTerm, "reason", n.leadershipLossReason(lastTerm))
	}
	if g := n.gossip.Load(); g != nil {
		if err := g.Update(n.setMemberFields); err != nil {
			n.log.Debug("could not gossip whether this node is the controller", "error", err)
		}
	}
	if a := n.agent.Load(); a != nil {
		a.HeartbeatNow()
	}
}

// awaitOpened reports whether the control plane was opened before the node began to stop. A start
// can fail after raft has begun, and raft cannot be closed while it waits here.
func (c *controlPlane) awaitOpened(running context.Context) bool {
	select {
	case <-c.opened:
	case <-running.Done():
	}
	select {
	case <-c.opened:
		return true
	default:
		return false
	}
}

// onFollowing is called when another node has become the controller. The puller then fetches from
// that node, which has new metadata first.
func (c *controlPlane) onFollowing() {
	select {
	case <-c.opened:
		c.puller.Wake()
	default: // the puller has not started
	}
}

// suspect is called when the process of another node may have died. If this node is the controller,
// it then probes that process.
func (c *controlPlane) suspect(directory wire.UUID) {
	select {
	case <-c.opened:
		c.supervisor.ProbeSoon(directory)
		c.failovers.Doubt(directory)
	default: // this node is starting, and cannot be the controller yet
	}
}
