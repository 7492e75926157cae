package node

import (
	"context"
	"fmt"
	"net"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/wire"
)

// serveConsolePeers gives c the requests that the consoles of other nodes relay. If c is nil, their
// connections are closed, since they would otherwise wait at the internal listener for ever.
func (n *Node) serveConsolePeers(c *console.Console) {
	streams := n.connections.listener.Streams(rpc.KindConsoleRelay)
	context.AfterFunc(n.run.ctx, func() { _ = streams.Close() }) // returns no error
	if c != nil {
		n.run.background.Go(func() { c.ServePeers(streams) })
		return
	}
	n.run.background.Go(func() {
		for stream, err := streams.Accept(); err == nil; stream, err = streams.Accept() {
			_ = stream.Close() // nothing was written
		}
	})
}

// dialPeer is [console.Peers.Dial].
func (d consoleDialer) dialPeer(ctx context.Context, node int32) (net.Conn, error) {
	b := d.image().Broker(wire.BrokerID(node))
	if b == nil || b.Fenced {
		return nil, fmt.Errorf("broker %d is unknown or fenced", node)
	}
	stream, err := rpc.Dial(ctx, d.options, b.Internal, rpc.KindConsoleRelay, b.Directory)
	if err != nil {
		return nil, err
	}
	return stream, nil
}
