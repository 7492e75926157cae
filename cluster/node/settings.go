package node

import (
	"cmp"
	"maps"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/node/protection"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// brokerSettings are the settings of this broker.
type brokerSettings struct {
	control.Settings // finds the value of any setting in an image of the metadata
	// atStart has the settings with which the node was started, in parsed form. They do not depend
	// on the metadata, since the node needs them before it has the metadata.
	atStart *settings.Broker
}

// newBrokerSettings returns the settings of a broker. The parameter static has those that were
// given at the start.
func newBrokerSettings(id wire.BrokerID, static map[string]string) brokerSettings {
	s := control.Settings{Broker: id, Static: static}
	return brokerSettings{Settings: s, atStart: settings.Of(s, metadata.NewState().Image())}
}

// staticInForce returns the settings that were given at the start, those that the node has chosen
// itself (its id, its addresses and its directories), and those with which the cluster was founded.
func (n *Node) staticInForce() map[string]string {
	out := maps.Clone(n.config.Settings)
	if out == nil {
		out = map[string]string{}
	}
	for _, name := range []string{control.ACLsSetting, control.SuperUsersSetting} {
		if value, ok := control.Founded(n.metadata.Image(), name); ok && out[name] == "" {
			out[name] = value
		}
	}
	if n.security.IsSecure() && out[control.SuperUsersSetting] == "" { // see hasLostProtection
		out[control.SuperUsersSetting] = protection.FoundedSuperUsers
	}
	chosen := map[string]string{
		"broker.id": strconv.Itoa(int(n.dir.Broker)), "node.id": strconv.Itoa(int(n.dir.Broker)), "data.dir": n.config.Data, "log.dirs": strings.Join(n.partitions.storage.Paths(), ","),
		"internal.listener": n.dir.Addresses["internal"], "internal.advertised.listener": n.sockets.InternalAddr,
		"gossip.listener": n.dir.Addresses["gossip"], "gossip.advertised.listener": n.sockets.GossipAddr, "admin.listener": n.dir.Addresses["admin"],
	}
	chosen[config.RegistryListener] = cmp.Or(n.sockets.RegistryAddr, config.NoRegistry)
	if n.dir.Rack != nil {
		chosen["broker.rack"] = *n.dir.Rack
	}
	var bound, advertised []string
	for _, e := range n.sockets.Endpoints {
		bound = append(bound, e.Name+"://"+n.dir.Addresses["client."+e.Name])
		advertised = append(advertised, e.Name+"://"+advertisedAddress(e, n.dir.Broker))
	}
	chosen["listeners"], chosen["advertised.listeners"] = strings.Join(bound, ","), strings.Join(advertised, ",")
	// A value that the node has chosen is left out if it is equal to the default, unless the
	// setting was given at the start.
	for name, value := range chosen {
		k := config.Lookup(config.Broker, name)
		if _, given := out[name]; given || k.NullDefault || value != k.Default {
			out[name] = value
		}
	}
	return out
}

// connectionLimits returns the limits for the connections of clients.
func connectionLimits(c *settings.Clients) listen.Limits {
	return listen.Limits{Connections: c.MaxConnections, PerIP: c.MaxConnectionsPerIP, PerIPOverrides: c.MaxConnectionsOfIP, Rate: c.MaxConnectionRate}
}

// groupConfig returns the settings of the coordinator of groups.
func groupConfig(g *settings.Groups) groups.Config {
	c, t := &g.Consumers, &g.Streams
	return groups.Config{
		InitialRebalanceDelay: g.InitialRebalanceDelay, MinSessionTimeout: g.MinSessionTimeout, MaxSessionTimeout: g.MaxSessionTimeout,
		MaxSize: g.MaxSize, MaxMetadataBytes: g.MaxMetadataBytes, OffsetsRetention: g.OffsetsRetention, OffsetsRetentionCheck: g.OffsetsRetentionCheck,
		Shares: groups.ShareConfig{
			SessionTimeout: g.Shares.SessionTimeout, HeartbeatInterval: g.Shares.HeartbeatInterval, AssignmentInterval: g.Shares.AssignmentInterval, MaxSize: g.Shares.MaxSize,
		},
		Streams: groups.StreamsConfig{
			SessionTimeout: t.SessionTimeout, HeartbeatInterval: t.HeartbeatInterval, AssignmentInterval: t.AssignmentInterval, TaskOffsetInterval: t.TaskOffsetInterval,
			InitialDelay: t.InitialDelay, IsInitialDelaySet: t.IsInitialDelaySet, MaxSize: t.MaxSize, Standbys: t.Standbys, RackTags: t.RackTags,
			Warmups: t.Warmups, AcceptableLag: t.AcceptableLag, WarmupTimeout: t.WarmupTimeout,
		},
		Consumers: groups.ConsumerConfig{
			SessionTimeout: c.SessionTimeout, HeartbeatInterval: c.HeartbeatInterval, AssignmentInterval: c.AssignmentInterval, RegexRefresh: c.RegexRefresh,
			MaxSize: c.MaxSize, Assignors: config.KnownAssignors(c.Assignors),
			MayUpgrade: c.MigrationPolicy != "downgrade" && c.MigrationPolicy != "disabled", MayDowngrade: c.MigrationPolicy != "upgrade" && c.MigrationPolicy != "disabled",
		},
	}
}

// requestBudget returns the default of queued.max.request.bytes. The parameter limit is the memory
// that the process may use. The default is a sixteenth of limit, but at least 16 MiB, and at most
// 256 MiB. If limit is 0, it is not known, and the default is 64 MiB. A larger part of the memory
// would be too much, since a request takes several times its own bytes: it is decoded, and leaves
// garbage.
func requestBudget(limit int64) int64 {
	if limit == 0 {
		return 64 << 20
	}
	return min(max(limit/16, 16<<20), 256<<20)
}

// maxSessionPartitions returns how many partitions the fetch sessions of all consumers may have
// together. Without this limit, every client could open a session, and name partitions in it that
// do not exist. A partition takes about 400 bytes, so the sessions take at most a sixteenth of
// limit, and at most 80 MB. The parameter limit is the memory that the process may use; 0: not
// known.
func maxSessionPartitions(limit int64) int {
	const most = 200_000
	if limit == 0 {
		return most
	}
	return int(min(limit/16/400, most))
}

// groupMemory returns how many bytes the members of all groups may take: a sixteenth of the memory
// that the process may use. The parameter limit is that memory. If it is 0, it is not known, and
// the members may take 64 MiB.
func groupMemory(limit int64) int64 {
	if limit == 0 {
		return 64 << 20
	}
	return limit / 16
}

// maxShareStates returns how many partitions the share groups of a coordinator may have. With its queue on a leader
// and its place in a session, an idle one takes about 5 KB of the process's memory. So they take at most half of limit.
func maxShareStates(limit int64) int {
	if limit == 0 {
		return maxSessionPartitions(limit)
	}
	return min(int(limit/2/5000), maxSessionPartitions(limit))
}
