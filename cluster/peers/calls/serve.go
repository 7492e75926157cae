package calls

import (
	"context"
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Send sends a request in the form of Kafka's protocol to a broker, which may be this one, and
// returns the response. Brokers use it for transactions: see [Broker].Serve.
func (c *Client) Send(ctx context.Context, b *metadata.BrokerInfo, r message.Request, version int16) (message.Response, error) {
	if b.Directory == c.opts.Addresses.Self {
		return c.local.serveRequest(ctx, r, version)
	}
	connection, err := c.connectionTo(connectionKey{Target: Target{b.Directory, b.Internal}, apiKey: r.APIKey()})
	if err != nil {
		return nil, err
	}
	body := wire.AppendInt16(wire.AppendInt16(make([]byte, 0, 4+r.Size(version)), int16(r.APIKey())), version)
	out, err := connection.Call(ctx, callSend, r.AppendTo(body, version))
	if err != nil {
		return nil, fmt.Errorf("broker %d at %s: %w", b.Broker, b.Internal, err)
	}
	response := r.NewResponse()
	if err := response.Decode(out, version); err != nil {
		return nil, fmt.Errorf("broker %d's response: %w", b.Broker, err)
	}
	return response, nil
}

// serveSend serves a call of [Client.Send].
func (s *Server) serveSend(ctx context.Context, body []byte) ([]byte, error) {
	r := wire.NewReader(body)
	key, version := wire.APIKey(r.Int16()), r.Int16()
	if err := r.Err(); err != nil {
		return nil, err
	}
	info, ok := message.Lookup(key)
	if !ok || version < info.MinVersion || version > info.MaxVersion {
		return nil, fmt.Errorf("this broker does not know version %d of the request with API key %d: upgrade this broker", version, key)
	}
	request := message.NewRequest(key)
	if err := request.Decode(r.Raw(r.Remaining()), version); err != nil {
		return nil, err
	}
	response, err := s.serveRequest(ctx, request, version)
	if err != nil {
		return nil, err
	}
	return response.AppendTo(make([]byte, 0, response.Size(version)), version), nil
}

func (s *Server) serveRequest(ctx context.Context, r message.Request, version int16) (message.Response, error) {
	b := s.opts.Broker()
	if b == nil {
		return nil, errors.New("this broker does not serve clients yet")
	}
	return b.Serve(ctx, r, version)
}

// Mirror sends a request of package mirror to a broker, which may be this one, and returns the response.
func (c *Client) Mirror(ctx context.Context, b *metadata.BrokerInfo, request []byte) ([]byte, error) {
	if b.Directory == c.opts.Addresses.Self {
		return c.local.opts.Mirror(ctx, request)
	}
	connection, err := c.connectionTo(connectionKey{Target: Target{b.Directory, b.Internal}, longCalls: true})
	if err != nil {
		return nil, err
	}
	return connection.Call(ctx, callMirror, request)
}

// Backup sends a request of package backup to a broker, which may be this one, and returns the response.
func (c *Client) Backup(ctx context.Context, b *metadata.BrokerInfo, request []byte) ([]byte, error) {
	if b.Directory == c.opts.Addresses.Self {
		return c.local.opts.Backup(ctx, request)
	}
	connection, err := c.connectionTo(connectionKey{Target: Target{b.Directory, b.Internal}, longCalls: true})
	if err != nil {
		return nil, err
	}
	return connection.Call(ctx, callBackup, request)
}

// Registry sends a request of package registry to another broker, and returns the response.
func (c *Client) Registry(ctx context.Context, b *metadata.BrokerInfo, request []byte) ([]byte, error) {
	connection, err := c.connectionTo(connectionKey{Target: Target{b.Directory, b.Internal}, apiKey: message.KeyDescribeCluster})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", rpc.ErrNotSent, err)
	}
	return connection.Call(ctx, callRegistry, request)
}

// ReserveSchemaIDs returns the first id of a new block, which lies above an id.
func (c *Client) ReserveSchemaIDs(ctx context.Context, above int32) (int32, error) {
	return callControllerJSON[int32, int32](ctx, c, callSchemaIDs, above)
}

// Shares sends a request of package shares to another broker, and returns the response.
func (c *Client) Shares(ctx context.Context, b *metadata.BrokerInfo, request []byte) ([]byte, error) {
	connection, err := c.connectionTo(connectionKey{Target: Target{b.Directory, b.Internal}, apiKey: message.KeyShareFetch})
	if err != nil {
		return nil, err
	}
	return connection.Call(ctx, callShares, request)
}

// Deliver sends due timers to the leader of their target, and returns the response. Package schedules defines both.
func (c *Client) Deliver(ctx context.Context, b *metadata.BrokerInfo, request []byte) ([]byte, error) {
	connection, err := c.connectionTo(connectionKey{Target: Target{b.Directory, b.Internal}, lane: deliveryLane})
	if err != nil {
		return nil, err
	}
	return connection.Call(ctx, callDeliver, request)
}
