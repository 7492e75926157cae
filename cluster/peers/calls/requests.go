package calls

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// Register registers a broker with the controller.
func (c *Client) Register(ctx context.Context, r lifecycle.RegisterRequest) (lifecycle.RegisterResponse, error) {
	return callControllerJSON[lifecycle.RegisterRequest, lifecycle.RegisterResponse](ctx, c, callRegister, r)
}

// Heartbeat sends a heartbeat to the controller.
func (c *Client) Heartbeat(ctx context.Context, r lifecycle.HeartbeatRequest) (lifecycle.HeartbeatResponse, error) {
	return callControllerJSON[lifecycle.HeartbeatRequest, lifecycle.HeartbeatResponse](ctx, c, callHeartbeat, r)
}

// AlterPartition requests changes of ISRs from the controller. It returns after the metadata with
// the changes has taken effect on this node. This metadata also has all settings that the
// controller knew when it changed an ISR. So a partition leader on this node never uses a smaller
// ISR together with older settings.
func (c *Client) AlterPartition(ctx context.Context, r lifecycle.AlterPartitionRequest) (lifecycle.AlterPartitionResponse, error) {
	response, err := callControllerJSON[lifecycle.AlterPartitionRequest, lifecycle.AlterPartitionResponse](ctx, c, callAlterPartition, r)
	if err != nil {
		return response, err
	}
	return response, c.opts.Metadata.WaitPublished(ctx, response.Applied)
}

// alterTimeout bounds how long a leader waits for the controller to change its ISRs.
const alterTimeout = 10 * time.Second

// AlterISRs requests the ISRs that the partition leaders on a broker propose. The parameter epoch
// is the broker epoch that the controller gave the broker when it registered. The results are in
// the order of the list.
func (c *Client) AlterISRs(ctx context.Context, broker wire.BrokerID, epoch wire.BrokerEpoch, list []replica.Alteration) ([]replica.AlterationResult, error) {
	ctx, cancel := context.WithTimeout(ctx, alterTimeout)
	defer cancel()
	request := lifecycle.AlterPartitionRequest{Broker: broker, Epoch: epoch}
	for _, a := range list {
		isr := make([]control.ISRMember, len(a.ISR))
		for i, m := range a.ISR {
			isr[i] = control.ISRMember{Broker: m.Broker, Epoch: m.Epoch}
		}
		q := control.AlterISR{
			Topic: a.Partition.Topic, Partition: a.Partition.Partition, LeaderEpoch: a.LeaderEpoch, PartitionEpoch: a.PartitionEpoch, ISR: isr, Synced: a.Synced,
		}
		if a.Transfer.IsPending {
			q.TransferTo = &a.Transfer.To
		}
		request.Partitions = append(request.Partitions, q)
	}
	response, err := c.AlterPartition(ctx, request)
	if err != nil {
		return nil, err
	}
	out := make([]replica.AlterationResult, len(response.Partitions))
	for i, a := range response.Partitions {
		out[i] = replica.AlterationResult{Code: a.Code, LeaderEpoch: a.LeaderEpoch, PartitionEpoch: a.PartitionEpoch, ISR: a.ISR}
	}
	return out, nil
}

// TakeOffline reports to the controller which replicas this broker cannot use. It returns after the
// metadata without them has taken effect on this node.
func (c *Client) TakeOffline(ctx context.Context, r lifecycle.TakeOfflineRequest) error {
	index, err := callControllerJSON[lifecycle.TakeOfflineRequest, wire.Index](ctx, c, callTakeOffline, r)
	if err != nil {
		return err
	}
	return c.opts.Metadata.WaitPublished(ctx, index)
}

// CreateTopics makes the controller create topics that clients use, and that do not exist yet. It
// returns after the topics exist on this node.
func (c *Client) CreateTopics(ctx context.Context, names ...string) error {
	index, err := callControllerJSON[[]string, wire.Index](ctx, c, callCreateTopics, names)
	if err != nil {
		return err
	}
	return c.opts.Metadata.WaitPublished(ctx, index)
}

// AllocateProducerIDs returns the first of a block of producer ids that the controller has reserved
// for a broker.
func (c *Client) AllocateProducerIDs(ctx context.Context, broker wire.BrokerID) (wire.ProducerID, error) {
	return callControllerJSON[wire.BrokerID, wire.ProducerID](ctx, c, callProducerIDs, broker)
}

// ReplicaStates returns the state of replicas on a broker, in the order of the list. The controller
// calls this method.
func (c *Client) ReplicaStates(ctx context.Context, b *metadata.BrokerInfo, list []wire.TopicIDPartition) (states []control.ReplicaState, err error) {
	return states, c.callBroker(ctx, b, callReplicas, replicasRequest{b.Epoch, list}, &states)
}

// Load returns a broker's report for the balancer, when the metadata up to an index has taken effect
// there.
func (c *Client) Load(ctx context.Context, b *metadata.BrokerInfo, index wire.Index) (r control.LoadReport, err error) {
	err = c.callBroker(ctx, b, callLoad, index, &r)
	return r, err
}

// AwaitMetadata returns after the metadata up to an index has taken effect on a broker.
func (c *Client) AwaitMetadata(ctx context.Context, b *metadata.BrokerInfo, index wire.Index) error {
	var applied wire.Index
	return c.callBroker(ctx, b, callAwaitMetadata, index, &applied)
}

// MetadataIndex returns the index of the newest metadata on which a broker may have acted.
func (c *Client) MetadataIndex(ctx context.Context, b *metadata.BrokerInfo) (index wire.Index, err error) {
	err = c.callBroker(ctx, b, callAwaitMetadata, wire.Index(0), &index)
	return index, err
}

// SecretsOf returns which secrets of the cluster a broker knows.
func (c *Client) SecretsOf(ctx context.Context, b *metadata.BrokerInfo) (s secrets.State, err error) {
	return s, c.callBroker(ctx, b, callSecrets, struct{}{}, &s)
}

// relayGrace is how long a client's request may still wait for the controller after this node has
// begun to stop. An election takes less.
const relayGrace = 3 * time.Second

// Relay sends a client's request to the controller, and returns the frame of the response. With the
// response comes the index of the controller's metadata. Relay returns after the metadata up to
// this index has taken effect on this node. The controller executes a request with the same id only
// once, even if another node becomes the controller meanwhile.
func (c *Client) Relay(ctx context.Context, id metadata.RequestID, caller auth.Caller, clientAddress string, frame []byte) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A node that stops waits until its requests have ended. If no controller is found, this
	// request would never end. So it is cancelled relayGrace after the node has begun to stop.
	defer context.AfterFunc(c.opts.Stopping, func() {
		select {
		case <-time.After(relayGrace):
			cancel()
		case <-ctx.Done():
		}
	})()
	response, err := c.callController(ctx, callRelay, relayRequest{id, caller, clientAddress, frame}.encode())
	if err != nil {
		return nil, err
	}
	r := wire.NewReader(response)
	index, out := wire.Index(r.Int64()), slices.Clone(r.Bytes(true))
	if err := r.Err(); err != nil {
		return nil, fmt.Errorf("the controller's response: %w", err)
	}
	return out, c.opts.Metadata.WaitPublished(ctx, index)
}
