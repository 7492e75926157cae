package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/kraftgo/kraftgo/cluster/remote/backup"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// These pace a new node while it waits for the controller's metadata.
const (
	catchUpBackoff     = 20 * time.Millisecond
	catchUpMaxBackoff  = 500 * time.Millisecond
	catchUpLogInterval = 3 * time.Second
	catchUpPatience    = 3 * time.Second // until the controller is asked again
)

// checkSafeguards returns an error if this node is new to its cluster, and would weaken it. It is called before the
// registration, so the node has no replica and no vote.
func (n *Node) checkSafeguards() error {
	// A member must start without a controller, since it may be needed to elect one. After a restart its copy of the
	// metadata may still be empty, so raft's log counts too.
	wasMember := n.config.Found || n.quorum.IndexAtOpen() > 0 || n.metadata.Image().BrokerByDirectory(n.dir.ID) != nil
	if wasMember && !n.config.Readmit {
		return nil
	}
	m, err := n.awaitSafeguards()
	if err != nil || m.BrokerByDirectory(n.dir.ID) != nil {
		return err
	}
	if m.RemovedBrokerDirectory(n.dir.ID) != nil && !n.config.Readmit && !n.config.Rejoin {
		return nil // the controller refuses it, and says why
	}

	// No operator reads the refusal of a node that is started to replace a lost one, and the cluster would stay short of it.
	isBrokerDown := false
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		isBrokerDown = b.Fenced
		return !isBrokerDown
	})
	if err := n.findWeakness(m, n.config.Unattended && isBrokerDown); err != nil {
		isFirstStart := n.config.Join || n.dir.Generation == 1 // a refused start is not counted
		return errors.Join(err, n.dir.WithdrawStart(isFirstStart))
	}
	return nil
}

// findWeakness returns why this node would weaken the cluster. With isUrgent, it may lack a working backup.
func (n *Node) findWeakness(m *metadata.Image, isUrgent bool) error {
	err := n.last.CheckNewNode(m, n.sockets.Endpoints, isUrgent)
	switch {
	case err != nil && control.WasFoundedSecure(m):
		return fmt.Errorf("%w. The cluster was created with --secure, so a token of 'kraftgo cluster token' has all that the node needs to log clients in", err)
	case err != nil || isUrgent || !m.IsOpen(metadata.GateSafeguards):
		return err
	}
	if err := backup.CheckKey(n.run.ctx, backupNode(n)); err != nil {
		return fmt.Errorf("this node has not joined, since it could not back up its partitions without the --bucket-key-file of the other nodes: %w", err)
	}
	return nil
}

// awaitSafeguards returns an image that is as new as the controller's, and has the report of the cluster's first node.
func (n *Node) awaitSafeguards() (*metadata.Image, error) {
	logged := time.Now()
	for delay := catchUpBackoff; ; delay = backoff.Next(delay, catchUpBackoff, catchUpMaxBackoff) {
		err := catchUp(n.run.ctx, n.connections.client.ControllerIndex, n.metadata.WaitPublished)
		if m := n.metadata.Image(); err == nil && !awaitsFirstReport(m) {
			return m, nil
		}
		if err != nil && time.Since(logged) > catchUpLogInterval {
			n.log.Info("could not reach the controller; retrying", "error", err)
			logged = time.Now()
		}
		if !backoff.Sleep(n.run.ctx, delay) {
			return nil, fmt.Errorf("wait for the controller: %w", n.run.ctx.Err())
		}
	}
}

// awaitsFirstReport reports whether the first node of a cluster is still starting. A broker reports before it is unfenced.
func awaitsFirstReport(m *metadata.Image) bool {
	return m.Level() == 0 || m.IsOpen(metadata.GateSafeguards) && len(m.Unfenced()) == 0 && len(control.ReportedSafeguards(m)) == 0
}

// catchUp waits for the controller's index. It asks again meanwhile, since a stale copy of the only voter may have
// named an index that the cluster does not reach. The lowest answer counts, so that a busy cluster does not outrun the wait.
func catchUp(ctx context.Context, ask func(context.Context) (wire.Index, error), await func(context.Context, wire.Index) error) error {
	for wanted := wire.Index(math.MaxInt64); ; {
		index, err := ask(ctx)
		if err != nil {
			return err
		}
		wanted = min(wanted, index)
		bounded, cancel := context.WithTimeout(ctx, catchUpPatience)
		err = await(bounded, wanted)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			return err
		}
	}
}
