package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/node/protection"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// register registers the broker with the controller. It returns after this node has the metadata up
// to the registration. The broker stays fenced until it can serve.
func (n *Node) register() error {
	r, err := n.registration()
	if err != nil {
		return err
	}
	preferred, err := podBrokerID(n.config.Settings)
	if err != nil {
		return err
	}
	if r.Broker >= 0 {
		preferred = nil
	}
	if err := n.confirmMetadata(); err != nil {
		return err
	}
	if err := n.checkSafeguards(); err != nil {
		return err
	}
	client := n.connections.client
	agent := lifecycle.StartAgent(lifecycle.AgentOptions{
		Cluster: n.dir.ClusterID(), Registration: r, Readmit: n.config.Readmit, Replace: n.config.Replace, ReplicaDamage: n.partitions.damage, Register: n.requestRegistration, Heartbeat: timekeeper{n}.heartbeat,
		Applied: n.metadata.Published, State: n.stateHash, LogEnd: n.quorum.LastIndex, Log: n.log, OnGiveUp: n.onRefused, ReplaceIfCopied: n.config.ReplaceIfCopied,
		HeartbeatInterval: n.settings.atStart.Membership.HeartbeatInterval, SessionTimeout: n.settings.atStart.Membership.SessionTimeout, UsesLeases: n.settings.atStart.Membership.UsesLeases,
		Rejoin: n.config.Rejoin, PreferredID: preferred, SettleDifference: n.settleDifference,
	})
	n.agent.Store(agent)
	registered, err := agent.AwaitRegistration(n.run.ctx)
	var refusal *control.Refusal
	if errors.As(err, &refusal) {
		// The start that the controller has refused must not count in meta.json. Otherwise a copy
		// of the data directory that is started several times would seem newer than the original.
		if err := n.dir.WithdrawStart(n.config.Join); err != nil {
			return errors.Join(refusal, err)
		}
	}
	if m := n.metadata.Image(); refusal != nil && refusal.Code == wire.ErrUnsupportedVersion && m.NeedsMigration() {
		return fmt.Errorf("the cluster is %s. Give this node the release of the others, or first %s", levelGap(m), waysToMinLevel)
	}
	if refusal != nil && refusal.Code == wire.ErrInconsistentClusterID {
		return fmt.Errorf("meta.json in data directory %s names cluster %s, but the controller belongs to another cluster. The controller says: %s", n.config.Data, n.dir.Cluster, refusal.Message)
	}
	if err != nil {
		return err
	}
	if err := n.noteRegistration(registered.Broker); err != nil {
		return err
	}
	if n.HasSecret() {
		r := protection.SecretReplacer{
			Data: n.config.Data, File: n.config.Settings["cluster.secret.file"], Log: n.log, Context: n.run.ctx, Dir: n.dir, Metadata: n.metadata, Gossip: n.gossip.Load(),
			Secrets: n.connections.secrets, Client: client, Listener: n.connections.listener, Duties: n.duties,
		}
		n.run.background.Go(r.ReplaceSecrets)
	}
	if n.security.IsSecure() {
		n.run.background.Go(n.security.RenewCertificate)
	}
	if err := n.gossip.Load().Update(n.setMemberFields); err != nil {
		return err
	}
	// Tests can switch on a deliberate mistake here: the node returns before it has the metadata up
	// to its registration. It then deletes replicas that its older metadata does not have. With
	// this mistake, the tests prove that they would notice it.
	if mutant.DeleteOrphans.On() {
		return nil
	}
	if err := n.metadata.WaitPublished(n.run.ctx, wire.Index(registered.Epoch)); err != nil {
		return err
	}
	// Metadata of another history may be past that index without the registration.
	if b := n.metadata.Image().Broker(registered.Broker); b == nil || b.Nonce != r.Nonce {
		return fmt.Errorf("the metadata of broker %d is not that of the controller: it lacks the registration at index %d. %s", registered.Broker, registered.Epoch, lifecycle.OlderCopyHint)
	}
	if err := n.confirmMetadata(); err != nil {
		return err
	}
	logReplacement(&n.config, n.metadata.Image(), n.dir.Broker)
	if err := n.security.CheckClusterIsSecure(n.dir.Broker); err != nil {
		return err
	}
	n.reportStartSettings(registered.Epoch)
	return nil
}

// logReplacement logs which broker this node takes the place of, and what only that broker had.
func logReplacement(c *Config, m *metadata.Image, self wire.BrokerID) {
	if c.Replace && c.Join {
		if sole := control.SoleCopies(m, self); len(sole) > 0 {
			c.Log.Warn("no other broker had all records of these partitions of the replaced broker; what only it had is lost", "count", len(sole), "partitions", control.NamePartitions(sole))
			if control.HasBackup(m) {
				c.Log.Warn(control.BackupAdvice)
			}
		}
	}
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		if s := control.SuccessorOf(m, b); s == nil || s.Broker != self {
			return true
		}
		c.Log.Info("this node has the address of another broker, and takes over its replicas and its vote unless it returns", "predecessor", b.Broker)
		if sole := control.SoleCopies(m, b.Broker); len(sole) > 0 && b.Fenced {
			c.Log.Warn("only that broker has all records of these partitions; they wait for its directory", "predecessor", b.Broker, "count", len(sole), "partitions", control.NamePartitions(sole))
		}
		return true
	})
}

// registration returns the record with which this node registers its broker.
func (n *Node) registration() (metadata.RegisterBroker, error) {
	r := metadata.RegisterBroker{
		Broker: n.dir.Broker, Directory: n.dir.ID, Generation: n.dir.Generation, Nonce: n.dir.Nonce, Rack: n.dir.Rack,
		Internal: n.sockets.InternalAddr, Gossip: n.sockets.GossipAddr, Features: control.SupportedFeatures(),
		Cordoned: n.settings.StaticText(config.CordonedLogDirs), MinInSync: int32(n.settings.StaticMinInSync()), Replicated: n.settings.StaticText("log.durability") == "replicated",
	}
	if n.settings.StaticText("replica.selector.class") == config.RackAwareSelector {
		r.Features = append(r.Features, control.FollowerFetching)
	}
	if n.partitions.storage.IgnoresCase() {
		r.Features = append(r.Features, control.IgnoredCase)
	}
	for _, d := range n.partitions.storage.Directories() {
		r.LogDirs, r.LogPaths = append(r.LogDirs, d.ID), append(r.LogPaths, d.Path)
	}
	for _, e := range n.sockets.Endpoints {
		host, port, err := net.SplitHostPort(advertisedAddress(e, n.dir.Broker))
		if err != nil {
			return r, fmt.Errorf("advertised address: %w", err)
		}
		number, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return r, fmt.Errorf("advertised address %s: %w", e.Advertise, err)
		}
		r.Endpoints = append(r.Endpoints, metadata.Endpoint{Listener: e.Name, Host: host, Port: uint16(number), Security: sockets.ProtocolIDs[e.Protocol]})
	}
	return r, nil
}

// noteRegistration is called when the controller has accepted the registration. It stores the
// broker id and the secrets in the data directory. It also removes the mark that records were lost,
// since the registration has reported this to the controller.
func (n *Node) noteRegistration(id wire.BrokerID) error {
	if err := n.keepSecrets(); err != nil {
		return err
	}
	n.partitions.lossy.Store(false)
	if err := n.partitions.storage.ClearLossMarker(); err != nil {
		return err
	}
	n.connections.brokerID.Store(int32(id))
	n.settings.Broker = id
	if n.dir.Broker == id && n.dir.ClusterExists && n.dir.Level == metadata.MinLevel {
		return nil // meta.json has all that already
	}
	n.dir.Broker, n.dir.ClusterExists = id, true
	n.dir.Level = metadata.MinLevel // no controller accepts this release below it
	return n.dir.Write()
}

// ErrDecommissioned is cluster.ErrDecommissioned.
var ErrDecommissioned = errors.New("the node was removed from the cluster, and had no replicas any more")

// IsRemoved implements cluster.IsRemoved.
func IsRemoved(ended error) bool {
	refusal, _ := errors.AsType[*control.Refusal](ended)
	return errors.Is(ended, lifecycle.ErrRemoved) || refusal != nil && refusal.Code == wire.ErrBrokerIDNotRegistered
}

// onRefused is called when the controller refuses the heartbeats of this node for good. It ends the
// node.
func (n *Node) onRefused(err error) {
	if errors.Is(err, lifecycle.ErrRemoved) && !hasReplicas(n.metadata.Image(), n.dir.Broker) {
		n.log.Info("the node was removed from the cluster, and stops", "broker", n.dir.Broker)
		n.run.requestStop(fmt.Errorf("%w: %w", ErrDecommissioned, err))
		return
	}
	n.run.fail(err)
}

// hasReplicas reports whether partitions are assigned to a broker.
func hasReplicas(m *metadata.Image, id wire.BrokerID) (found bool) {
	m.Topics(func(t *metadata.Topic) bool {
		found = slices.ContainsFunc(t.Partitions, func(p metadata.PartitionInfo) bool { return slices.Contains(p.Replicas, id) })
		return !found
	})
	return found
}

// awaitUnfencing waits until the broker is unfenced in its own metadata. Before that, it refuses
// writes, and is missing in the list of brokers that it gives to clients.
func awaitUnfencing(ctx context.Context, agent *lifecycle.Agent, local *feed.LocalCopy) error {
	index, err := agent.AwaitUnfencing(ctx)
	if err != nil {
		return err
	}
	return local.WaitPublished(ctx, index)
}

// requestRegistration registers the broker, unless its directory has turned out to be stale. Such a node finds the
// real controller while it stops. Its registration there would lock out the node with the real directory.
func (n *Node) requestRegistration(ctx context.Context, r lifecycle.RegisterRequest) (lifecycle.RegisterResponse, error) {
	if n.quorum.IsStale() {
		return lifecycle.RegisterResponse{}, errors.New("a node with a stale directory does not register")
	}
	return n.connections.client.Register(ctx, r)
}
