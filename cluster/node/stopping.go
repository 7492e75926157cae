package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/cluster/node/disks"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/kv"
)

// This file stops a node: because the caller asks for it, or because the disk hangs or is full.

// CanStartAgain implements cluster.CanStartAgain.
func CanStartAgain(ended error) (canRestart, diskWasFull bool) {
	if errors.Is(ended, syscall.EIO) || errors.Is(ended, syscall.EROFS) {
		return false, false
	}
	diskWasFull = storage.IsFull(ended)
	return diskWasFull || errors.Is(ended, disks.ErrHangs) || errors.Is(ended, quorum.ErrRestartNeeded) || errors.Is(ended, kv.ErrDamaged) || errors.Is(ended, replica.ErrDamagedLate), diskWasFull
}

// Stop implements cluster.Node.Stop.
func (n *Node) Stop(ctx context.Context) error {
	defer n.endLog()
	if n.admin != nil {
		n.admin.SetUnready()
		n.metrics.SetBrokerState(metrics.BrokerPendingShutdown)
	}
	n.run.cancel()
	// If the disk hung or was full, the node has called handOver already. A second call would wait
	// again for those leaderships that no other node could take over.
	if !n.run.handedOver.Load() {
		n.handOver(ctx, false)
	}
	if n.admin != nil {
		n.metrics.SetBrokerState(metrics.BrokerShuttingDown)
	}
	return n.close(ctx)
}

// handOver hands over the leaderships of this node's partitions, and then that of the quorum. In
// this order, brokers learn the new partition leaders from a controller that they know. Otherwise
// they would first have to find the new controller.
//
// If quorumFirst is true, the leadership of the quorum goes first. The caller sets it if the disk
// of this node hangs or is full: as the leader of the quorum, this node could then commit nothing.
func (n *Node) handOver(ctx context.Context, quorumFirst bool) {
	agent := n.agent.Load()
	if agent == nil || n.clients.handlers == nil {
		return
	}
	bounded, cancel := context.WithTimeout(ctx, n.settingsNow().Membership.ShutdownTimeout)
	defer cancel()
	if quorumFirst {
		n.transferQuorum()
	}
	failure := ""
	if err := n.run.failure.Load(); err != nil {
		failure = (*err).Error()
	}
	if deadline, _ := bounded.Deadline(); failure == "" {
		agent.AllowRecall(time.Until(deadline) / 5 * 2) // the rest is for the leaderships
	}
	hasAcksOne := failure == "" && n.hasAcksOneToTransfer()
	if err := agent.Shutdown(bounded, failure, hasAcksOne); err != nil && hasAcksOne {
		n.log.Warn("could not transfer all leaderships; the broker stops anyway, and records with acks=1 may be lost", "error", err)
	} else if err != nil {
		n.log.Info("the controller could not move all leaderships off this broker, which stops anyway", "error", err)
	}
	if !quorumFirst {
		n.transferQuorum()
	}
}

// hasAcksOneToTransfer reports whether a stop without leader transfers could lose acknowledged records.
func (n *Node) hasAcksOneToTransfer() bool {
	partitions := n.partitions.opened()
	return partitions != nil && slices.ContainsFunc(partitions.All(), (*replica.Partition).GainsByTransfer)
}

// transferQuorum hands the leadership of the quorum over to another voter, if this node is the
// leader.
func (n *Node) transferQuorum() {
	if n.controlPlane.supervisor.StepDown(control.StepDown{Why: "this node stops"}) {
		return
	}
	// A voter whose broker has no session yet is still better than an election timeout.
	if status, err := n.quorum.Status(); err == nil && status.SelfLeads && len(status.Members) > 1 {
		if err := n.quorum.Transfer(); err != nil {
			n.log.Info("could not transfer the leadership of the quorum", "error", err)
		}
	}
}

// close closes everything that is open, also after a start that failed. When ctx ends, it does not
// wait for the requests of clients any more.
func (n *Node) close(ctx context.Context) error {
	defer n.partitions.deletions.Close()
	var errs []error
	add := func(err error) { errs = append(errs, err) }
	for _, l := range n.clients.listeners {
		add(l.StopAccepting())
	}
	if n.clients.handlers != nil && n.partitions.manager != nil {
		n.clients.handlers.StopWaiting()
	}
	if s := n.shares.Load(); s != nil {
		s.Close()
	}
	if s := n.schedules.Load(); s != nil {
		add(s.Close())
	}
	add(n.registry.close(ctx, n))
	if n.coordinators.schemas != nil {
		n.coordinators.schemas.Close()
	}
	if n.coordinators.transactions != nil {
		n.coordinators.transactions.Close()
	}
	if n.coordinators.groups != nil {
		// Requests of group members can wait for other members. Close completes these requests, so
		// that the connections of the members can close.
		n.coordinators.groups.Close()
	}
	if n.coordinators.confirmer != nil {
		n.coordinators.confirmer.Close()
	}
	for _, l := range n.clients.listeners {
		add(l.Close(ctx))
	}
	if n.security != nil {
		n.security.Close()
	}
	for _, s := range n.sockets.Clients {
		add(s.Close())
	}
	if n.partitions.manager != nil {
		n.partitions.manager.Close()
	}
	add(n.closeQuorumAndConnections(ctx))
	if n.coordinators.store != nil {
		add(n.coordinators.store.Close())
	}
	if n.partitions.directories != nil {
		n.partitions.directories.EndWatching()
	}
	n.meter.Close()
	if p := n.partitions.placement.Load(); p != nil {
		p.End()
	}
	if n.partitions.storage != nil {
		add(n.partitions.storage.Close())
	}
	if n.admin != nil {
		add(n.admin.Close(ctx))
	}
	if n.dir != nil {
		add(n.dir.Close())
	}
	return errors.Join(errs...)
}

// closeQuorumAndConnections closes this node's connections with the other nodes, its part of the
// quorum, and its metadata.
func (n *Node) closeQuorumAndConnections(ctx context.Context) error {
	var errs []error
	add := func(err error) { errs = append(errs, err) }
	if a := n.agent.Load(); a != nil {
		a.Close()
	}
	n.run.background.Wait()
	if g := n.gossip.Load(); g != nil {
		add(g.Leave(ctx))
		add(g.Close())
	} else {
		add(n.sockets.CloseGossip())
	}
	if n.controlPlane.puller != nil {
		add(n.controlPlane.puller.Close())
	}
	if n.quorum != nil {
		add(n.quorum.Close())
	}
	if n.connections.client != nil {
		add(n.connections.client.Close())
	}
	switch {
	case n.connections.listener != nil:
		add(n.connections.listener.Close())
	case n.sockets.Internal != nil:
		add(n.sockets.Internal.Close())
	}
	if n.metadata != nil {
		n.metadata.Close()
	}
	return errors.Join(errs...)
}

// onDiskHang is called when the disk of the logs hangs, and those of another node work.
// While the disk hangs, no write of this node ends. So other nodes take over the leaderships of
// this node at once, and clients are disconnected. The process itself can end only when the disk
// has completed its pending writes.
func (n *Node) onDiskHang(waited time.Duration) {
	n.log.Error("the disk of the logs hangs: giving up all leaderships, and stopping", "waited", waited)
	n.giveUp(fmt.Errorf("%w: no sync has ended for %s", disks.ErrHangs, waited.Round(time.Second)))
}

// giveUp hands over all leaderships, disconnects clients, and ends the node.
func (n *Node) giveUp(reason error) {
	ctx, cancel := context.WithTimeout(context.Background(), n.settings.atStart.Membership.SessionTimeout)
	defer cancel()
	registered := n.agent.Load() != nil // false: there was nothing to hand over
	n.run.failure.CompareAndSwap(nil, &reason)
	n.handOver(ctx, true)
	n.run.handedOver.Store(registered)
	for _, l := range n.clients.listeners {
		if err := l.Abort(); err != nil {
			n.log.Warn("could not close a listener", "error", err)
		}
	}
	n.run.fail(reason)
}
