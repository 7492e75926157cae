package node

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// With advertised.domain, one load balancer gives a client's connection to any broker. That broker reads
// the TLS server name, and passes the bytes to the broker of that name, over the internal listener.

// maxDialsToBroker bounds the connections that this broker opens to another one at a time. An internal
// listener takes only so many handshakes at a time, and those of raft and of followers must find room.
const maxDialsToBroker = 4

// sharedPort finds and dials the brokers that clients ask for.
type sharedPort struct {
	self    wire.BrokerID
	image   func() *metadata.Image
	options rpc.Options
	dials   sync.Map // for each broker id, a chan struct{} with an element for each dial that runs
}

// openSharedPort begins to accept the connections of clients that other brokers pass on.
func openSharedPort(n *Node) *sharedPort {
	n.connections.listener.ServeClients(func(name string) rpc.AdmitClient {
		_, listeners := n.clients.opened()
		i := slices.IndexFunc(n.sockets.Endpoints, func(e sockets.Endpoint) bool { return e.Domain != "" && strings.EqualFold(e.Name, name) })
		if listeners == nil || i < 0 {
			return nil
		}
		return listeners[i].AdmitPassed
	})
	return &sharedPort{self: n.dir.Broker, image: n.metadata.Image, options: n.connectionOptions()}
}

// routeOf returns the route of a listener; nil: it has no domain.
func (p *sharedPort) routeOf(own sockets.Endpoint) listen.Route {
	if own.Domain == "" {
		return nil
	}
	return func(ctx context.Context, serverName string, client net.Addr) (net.Conn, error) {
		b, err := p.brokerNamed(own, strings.ToLower(serverName))
		if b == nil {
			return nil, err
		}
		c, err := p.dial(ctx, b, own.Name, client)
		if err != nil {
			// The cause is not wrapped, since the listener would take a reset for one by the client.
			return nil, fmt.Errorf("could not pass the connection to broker %d: %v", b.Broker, err)
		}
		return c, nil
	}
}

// brokerNamed returns the other broker that advertises a name on a listener. It returns nil if this broker
// serves the name, which it does unless the name is that of a broker.
func (p *sharedPort) brokerNamed(own sockets.Endpoint, name string) (*metadata.BrokerInfo, error) {
	id, domain, ok := metadata.ParseBrokerHost(name)
	if !ok || id == p.self {
		return nil, nil
	}
	if b := p.image().Broker(id); b != nil && slices.ContainsFunc(b.Endpoints, func(e metadata.Endpoint) bool { return strings.EqualFold(e.Listener, own.Name) && e.Host == name }) {
		return b, nil
	}
	if domain != own.Domain {
		return nil, nil
	}
	return nil, fmt.Errorf("the client asks for %s, and no broker advertises that name on this listener", name)
}

func (p *sharedPort) dial(ctx context.Context, b *metadata.BrokerInfo, listener string, client net.Addr) (net.Conn, error) {
	value, _ := p.dials.LoadOrStore(b.Broker, make(chan struct{}, maxDialsToBroker))
	running := value.(chan struct{})
	select {
	case running <- struct{}{}:
		defer func() { <-running }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if now := p.image().Broker(b.Broker); now != nil {
		b = now // it may have a new address since the wait began
	}
	return rpc.DialForClient(ctx, p.options, b.Internal, b.Directory, listener, client)
}

// advertisedAddress returns the address of a listener that the metadata has for a broker.
func advertisedAddress(e sockets.Endpoint, id wire.BrokerID) string {
	if e.Domain == "" {
		return e.Advertise
	}
	return net.JoinHostPort(metadata.BrokerHost(id, e.Domain), strconv.Itoa(int(e.DomainPort)))
}
