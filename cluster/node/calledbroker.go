package node

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/broker/placement"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/serve/api"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// calledBroker returns the part of this node that executes the calls of other brokers; nil before
// this node serves clients.
func (n *Node) calledBroker() calls.Broker {
	if b := n.clients.serving.Load(); b != nil {
		return calledBroker{handlers: b, epoch: n.agent.Load().Epoch, log: n.log}
	}
	return nil
}

// calledBroker is this broker in its role as the one that other brokers call. It executes those of
// their calls that need the handlers of client requests. It implements [calls.Broker].
type calledBroker struct {
	handlers *api.Broker
	epoch    func() wire.BrokerEpoch // returns the epoch of the present registration
	log      *slog.Logger
}

// CreateTopics implements [calls.Broker].
func (b calledBroker) CreateTopics(ctx context.Context, names []string) error {
	return b.handlers.AutoCreateTopics(ctx, names...)
}

// Relay implements [calls.Broker].
func (b calledBroker) Relay(ctx context.Context, id metadata.RequestID, caller auth.Caller, clientAddress string, frame []byte) ([]byte, error) {
	return listen.ServeRelayed(ctx, b.handlers, listen.Options{Log: b.log, Observer: b.handlers.Metrics.RequestObserver()}, id, caller, clientAddress, frame)
}

// ReplicaStates implements [calls.Broker].
func (b calledBroker) ReplicaStates(epoch wire.BrokerEpoch, list []wire.TopicIDPartition) ([]control.ReplicaState, error) {
	if b.epoch() != epoch {
		return nil, fmt.Errorf("this broker is not registered with epoch %d", epoch)
	}
	states := placement.ReplicaStates(b.handlers.Disk, list)
	// The nodes of the simulation of the metadata open no partitions.
	if b.handlers.Partitions != nil {
		placement.AddCommitted(states, b.handlers.Partitions, list)
	}
	placement.AddTrims(states, b.handlers.Disk, b.handlers.Controller.Image(), list)
	return states, nil
}

// Load implements [calls.Broker].
func (b calledBroker) Load() control.LoadReport {
	report := placement.Load(b.handlers.Disk, b.handlers.Controller.Image(), b.handlers.ID)
	if b.handlers.Partitions != nil {
		report.Yielding = b.handlers.Partitions.YieldingBytes()
	}
	return report
}

// Serve implements [calls.Broker].
func (b calledBroker) Serve(ctx context.Context, r message.Request, version int16) (message.Response, error) {
	return b.handlers.ServeBroker(ctx, r, version)
}

// Nudge implements [calls.Broker].
func (b calledBroker) Nudge(session, epoch int32) { b.handlers.Followers.Nudge(session, epoch) }
