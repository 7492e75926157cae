package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// All of a node but its metadata relies on [metadata.MinLevel]. Three rules ensure that level: a member opens its logs
// only when it has seen it, a controller migrates before it does anything else, and no broker registers below it.

// migrationPollInterval is how often a starting node looks whether its cluster has reached that level.
const migrationPollInterval = 20 * time.Millisecond

// isLevelInDoubt reports whether this node has data, and no proof that its cluster has [metadata.MinLevel].
func (n *Node) isLevelInDoubt() bool {
	return !n.config.Found && !n.config.Join && n.dir.Level < metadata.MinLevel
}

// checkLevel refuses to start a node whose cluster needs a migration that may not begin. It comes before the first
// write to the data directory.
func (n *Node) checkLevel() error {
	if !n.isLevelInDoubt() {
		return nil
	}
	stored, err := n.dir.StoredMetadata()
	if err != nil || !stored.NeedsMigration() {
		return nil // openMetadata reports what cannot be read
	}
	peers := n.peerLevels(n.run.ctx, stored)
	if slices.ContainsFunc(peers, func(p calls.PeerLevel) bool { return p.Level >= metadata.MinLevel }) {
		return nil // this node was away, and gets the new level from the others
	}
	return n.migrationRefusal(stored, peers)
}

// checkMigration returns why this node, as the controller, may not migrate the metadata m now.
func (n *Node) checkMigration(ctx context.Context, m *metadata.Image) error {
	return n.migrationRefusal(m, n.peerLevels(ctx, m))
}

// migrationRefusal returns nil if a migration of m is wanted, and no node of an older release runs.
func (n *Node) migrationRefusal(m *metadata.Image, peers []calls.PeerLevel) error {
	if !n.mayMigrate {
		return oldClusterError(m)
	}
	var older []string
	for _, p := range peers {
		if p.IsOlder {
			older = append(older, p.Address)
		}
	}
	if len(older) == 0 {
		return nil
	}
	slices.Sort(older)
	return fmt.Errorf("the cluster cannot be migrated while an older release runs at %s: stop all nodes, and only then start them with --migrate", strings.Join(older, ", "))
}

// oldClusterError names the two ways to a level that this release supports.
func oldClusterError(m *metadata.Image) error {
	return fmt.Errorf("the cluster is at level %d of %s, that of release %s, and this release needs level %d. Either upgrade it node by node to release %s and run "+
		"'kraftgo cluster upgrade finalize' there, or stop all nodes and start each with --migrate (%s=true). Neither can be undone: see 'kraftgo manual upgrading'",
		m.Level(), metadata.VersionFeature, metadata.Release(m.Level()), metadata.MinLevel, metadata.Release(metadata.MinLevel), config.Migrate)
}

// peerLevels asks the brokers of m, and the nodes that the seeds or gossip know.
func (n *Node) peerLevels(ctx context.Context, m *metadata.Image) []calls.PeerLevel {
	self := calls.Identify(n.dir, wire.BrokerID(n.connections.brokerID.Load()))
	o := rpc.Options{Self: func() rpc.Identity { return self }, Secrets: n.connections.secrets, Dial: n.testHooks.Dial}
	return calls.PeerLevels(ctx, o, &calls.Addresses{Self: n.dir.ID, Image: func() *metadata.Image { return m }, Members: n.members, Seeds: n.seeds.Members})
}

// awaitLevel waits until the cluster has [metadata.MinLevel], unless that is known.
func (n *Node) awaitLevel() error {
	logged := time.Now()
	for n.isLevelInDoubt() && n.metadata.Image().Level() < metadata.MinLevel {
		if time.Since(logged) > catchUpLogInterval {
			n.log.Info("waiting for a controller, which needs a majority of the voters, before the logs are opened")
			logged = time.Now()
		}
		if !backoff.Sleep(n.run.ctx, migrationPollInterval) {
			return fmt.Errorf("wait for the controller: %w", n.run.ctx.Err())
		}
	}
	return nil
}
