package cluster

import (
	"context"
	"net"

	"github.com/kraftgo/kraftgo/cluster/admin/lag"
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// Relay relays a client's request to the controller, as a broker does, and returns the response.
// The parameter frame is the request with its header, without the length. The controller recognises
// a repeated request by its id.
func (n *Node) Relay(ctx context.Context, id wire.UUID, frame []byte) ([]byte, error) {
	return n.RelayFor(ctx, id, auth.Caller{Principal: auth.Anonymous, Listener: "PLAINTEXT"}, frame)
}

// RelayFor does what Relay does. The parameter caller describes the client, for example an
// authenticated one.
func (n *Node) RelayFor(ctx context.Context, id wire.UUID, caller auth.Caller, frame []byte) ([]byte, error) {
	return n.connections.client.Relay(ctx, id, caller, "127.0.0.1:1", frame) // an invented address of the client
}

// StoredResponse returns the response that was stored in the metadata together with the effects of
// the request with this id. If the request is repeated, the controller returns this response again.
func (n *Node) StoredResponse(id wire.UUID) ([]byte, bool) { return n.quorum.Reply(id) }

// MeasureLags measures the lags of the groups that this broker coordinates.
func (n *Node) MeasureLags(ctx context.Context) ([]lag.Lag, error) {
	return n.newLagMonitor().Measure(ctx)
}

// StartObserved is [Start] for a node that opens its connections with dial, and calls applied with
// every new image of the metadata.
func StartObserved(ctx context.Context, c Config, dial func(context.Context, string) (net.Conn, error), applied func(*metadata.Image)) (*Node, error) {
	return startWithHooks(ctx, c, testHooks{dial: dial, applied: applied})
}
