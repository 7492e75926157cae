package sockets

import (
	"errors"
	"io"
	"net"
	"reflect"
)

// Sockets has the sockets on which a node listens. They are bound before the node writes meta.json
// and metadata. So if a port is in use, the start fails before it has changed either of them, and
// the next start is not affected by the failed one.
type Sockets struct {
	Internal  net.Listener
	GossipTCP net.Listener
	GossipUDP net.PacketConn
	Clients   []net.Listener // in the order of endpoints; empty after listenForClients, which passes them to [listen.Serve]
	Endpoints []Endpoint
	Registry  net.Listener // of the schema registry; nil: there is none, or it is being served

	InternalAddr, GossipAddr string // the addresses that other nodes get
	RegistryAddr             string // "": there is no such listener
}

// CloseGossip closes the sockets of gossip. It must only be called if gossip has not started, since
// gossip closes its sockets itself.
func (s *Sockets) CloseGossip() error {
	var errs []error
	for _, c := range []io.Closer{s.GossipTCP, s.GossipUDP} {
		if c != nil && !reflect.ValueOf(c).IsNil() {
			errs = append(errs, c.Close())
		}
	}
	return errors.Join(errs...)
}
