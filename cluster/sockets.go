package cluster

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"reflect"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/admin"
	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/cluster/api"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// sockets has the sockets on which a node listens. They are bound before the node writes meta.json
// and metadata. So if a port is in use, the start fails before it has changed either of them, and
// the next start is not affected by the failed one.
type sockets struct {
	internal  net.Listener
	gossipTCP net.Listener
	gossipUDP net.PacketConn
	clients   []net.Listener // in the order of endpoints; empty after listenForClients, which passes them to [listen.Serve]
	endpoints []endpoint

	internalAddr, gossipAddr string // the addresses that other nodes get
}

// closeGossip closes the sockets of gossip. It must only be called if gossip has not started, since
// gossip closes its sockets itself.
func (s *sockets) closeGossip() error {
	var errs []error
	for _, c := range []io.Closer{s.gossipTCP, s.gossipUDP} {
		if c != nil && !reflect.ValueOf(c).IsNil() {
			errs = append(errs, c.Close())
		}
	}
	return errors.Join(errs...)
}

// bindSockets binds all ports of the node, and opens the admin listener.
func (n *Node) bindSockets() (err error) {
	b := binder{sockets: &n.sockets, settings: n.config.Settings, addresses: n.dir.Addresses, hasSecret: n.HasSecret(), ownHost: ownHost(n.run.ctx, &n.config, n.dir)}
	if n.sockets.endpoints, err = endpoints(b.settings, b.addresses, n.security.authority != nil); err != nil {
		return n.last.withLastFlags(&n.config, err)
	}
	for name, address := range n.dir.Addresses {
		name, isClient := strings.CutPrefix(name, "client.")
		isOpen := slices.ContainsFunc(n.sockets.endpoints, func(e endpoint) bool { return strings.EqualFold(e.name, name) })
		if _, given := b.settings["listeners"]; isClient && !isOpen && !given {
			n.log.Warn("a listener of the last start is not opened, since listener.security.protocol.map has no protocol for it", "listener", name, "address", address)
		}
	}
	adminAddress, _ := b.listenAddress("admin")
	n.security.hosts = ownHosts(n.sockets.endpoints, adminAddress)
	if err := n.security.issueCertificate(); err != nil {
		return err
	}
	if err := n.security.protect(); err != nil {
		return n.last.withLastFlags(&n.config, err)
	}
	if err := n.security.checkFirstLogin(); err != nil {
		return err
	}
	b.addresses = map[string]string{}
	for _, name := range []string{"admin", "internal", "gossip", "told.internal", "told.gossip"} {
		if a, ok := n.dir.Addresses[name]; ok {
			b.addresses[name] = a
		}
	}
	n.dir.Addresses = b.addresses
	defaults := b.defaultAddresses()
	socket, err := b.bind()
	if err != nil {
		return err
	}
	n.metrics = metrics.New(api.Keys())
	n.metrics.AddBuildMetric(n.config.Build.Version, n.config.Build.Commit)
	protection, err := n.security.adminProtection(b.addresses["admin"])
	if err != nil {
		return errors.Join(n.last.withLastFlags(&n.config, err), socket.Close())
	}
	for _, read := range n.security.certificates {
		n.metrics.AddCertificateMetrics(read)
	}
	protection.Hosts = n.security.hosts
	n.admin = admin.Serve(socket, n.metrics.Registry, n.log, protection)
	// 'kraftgo dev' can run several nodes on one machine. All but the first node join the cluster
	// of the first, and always find the default ports taken. So these nodes log no warning.
	if !(n.config.Temporary && n.config.Join) {
		b.logMovedPorts(n.log, defaults)
	}
	return nil
}

// binder binds the ports of a node.
type binder struct {
	sockets  *sockets
	settings map[string]string
	// addresses becomes the field of that name in meta.json. At first it has the addresses of the
	// last start. When a listener is bound, its new address replaces the old one.
	addresses map[string]string
	hasSecret bool
	claims    claims
	ownHost   func() (string, error) // returns the address at which other nodes reach this machine
}

// bind binds all ports, and returns the socket of the admin listener.
func (b *binder) bind() (admin net.Listener, err error) {
	if b.claims, err = b.collectClaims(); err != nil {
		return nil, err
	}
	if err := b.bindInternal(); err != nil {
		return nil, err
	}
	if err := b.bindGossip(); err != nil {
		return nil, err
	}
	if err := b.bindClients(); err != nil {
		return nil, err
	}
	address, isFixed := b.listenAddress("admin")
	if admin, err = b.claims.bind("admin", address, isFixed); err != nil {
		return nil, err
	}
	b.addresses["admin"] = boundAddress(address, admin.Addr().String())
	return admin, nil
}

// collectClaims returns the ports that a setting asks for, or that an earlier start used. It binds
// none of them. If another process has taken such a port, the node does not start.
func (b *binder) collectClaims() (claims, error) {
	out := claims{}
	for _, listener := range []string{"internal", "gossip", "admin"} {
		if address, isFixed := b.listenAddress(listener); isFixed {
			if err := out.add(listener, address); err != nil {
				return nil, err
			}
		}
	}
	for _, e := range b.sockets.endpoints {
		if e.isPortFixed {
			if err := out.add("client "+e.name, e.bind); err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}

// bindInternal binds the internal listener.
func (b *binder) bindInternal() (err error) {
	address, isFixed := b.listenAddress("internal")
	if b.sockets.internal, err = b.claims.bind("internal", address, isFixed); err != nil {
		return err
	}
	b.addresses["internal"] = boundAddress(address, b.sockets.internal.Addr().String())
	b.sockets.internalAddr, err = b.advertised("internal")
	return err
}

// bindGossip binds the TCP and the UDP port of gossip.
func (b *binder) bindGossip() (err error) {
	s := b.sockets
	address, isFixed := b.listenAddress("gossip")
	if s.gossipTCP, s.gossipUDP, err = b.claims.bindBoth("gossip", address, isFixed); err != nil {
		return err
	}
	b.addresses["gossip"] = boundAddress(address, s.gossipTCP.Addr().String())
	if s.gossipAddr, err = b.advertised("gossip"); err == nil && s.gossipAddr != b.addresses["gossip"] {
		// [ReadToken] puts this address into the token for new nodes. The address told.gossip is
		// not enough for that, since it is missing if no setting gave an address.
		b.addresses["advertise-gossip"] = s.gossipAddr
	}
	return err
}

// bindClients binds the listeners for clients, and sets the addresses that clients get.
func (b *binder) bindClients() error {
	for i := range b.sockets.endpoints {
		e := &b.sockets.endpoints[i]
		l, err := b.claims.bind("client "+e.name, e.bind, e.isPortFixed)
		if err != nil {
			return err
		}
		if tcp, ok := l.(*net.TCPListener); ok {
			l = resetUntilReady(tcp)
		}
		b.sockets.clients = append(b.sockets.clients, l)
		bound := boundAddress(e.bind, l.Addr().String())
		b.addresses["client."+e.name] = bound
		if e.advertise != "" {
			b.addresses["advertise."+e.name] = e.advertise
		}
		if e.advertise, err = e.advertisedAddress(bound, hostName); err != nil {
			return err
		}
	}
	return nil
}

// defaultAddresses returns the addresses of the listeners that use a default port, by their names
// in meta.json. If such a port is taken, the node listens on another one.
func (b *binder) defaultAddresses() map[string]string {
	out := map[string]string{}
	for _, listener := range []string{"internal", "gossip", "admin"} {
		if address, isFixed := b.listenAddress(listener); !isFixed {
			out[listener] = address
		}
	}
	for _, e := range b.sockets.endpoints {
		if !e.isPortFixed {
			out["client."+e.name] = e.bind
		}
	}
	return out
}

// logMovedPorts logs which default ports were taken by other processes. The log line is for an
// operator who has forgotten that another node runs on this machine.
func (b *binder) logMovedPorts(log *slog.Logger, defaults map[string]string) {
	var moved []string
	for _, listener := range slices.Sorted(maps.Keys(defaults)) {
		if now := b.addresses[listener]; now != defaults[listener] {
			name, _, _ := strings.Cut(listener, ".")
			moved = append(moved, fmt.Sprintf("%s %s instead of %s", name, now, defaults[listener]))
		}
	}
	if len(moved) > 0 {
		log.Warn("default ports are taken by another process, so this node listens on others", "listeners", strings.Join(moved, ", "))
	}
}

// listenAddress returns the address to which a listener is bound. isFixed is true if a setting or
// an earlier start determines the address, and false for the default. Only a default port is
// replaced if it is taken.
func (b *binder) listenAddress(listener string) (address string, isFixed bool) {
	if address, ok := b.settings[listener+".listener"]; ok {
		return address, true
	}
	if address, ok := b.addresses[listener]; ok {
		return address, true
	}
	return config.Lookup(config.Broker, listener+".listener").Default, false
}

// advertised returns the address that other nodes get for a listener. If the cluster has no secret,
// it returns an error for a listener that other machines can reach.
//
// In meta.json, told.internal and told.gossip are the advertised addresses that a setting gave at
// an earlier start.
func (b *binder) advertised(listener string) (string, error) {
	bound := b.addresses[listener]
	host, port, err := net.SplitHostPort(bound)
	if err != nil {
		return "", fmt.Errorf("%s address: %w", listener, err)
	}
	if !b.hasSecret && !isLoopback(host) {
		return "", fmt.Errorf("other machines can reach the %s listener at %s, and the cluster has no secret: any program that reaches it could join the cluster and take its data. Give all nodes --secret-file FILE, or listen on 127.0.0.1", listener, bound)
	}
	if a, ok := b.settings[listener+".advertised.listener"]; ok && a != "" {
		givenHost, givenPort, err := net.SplitHostPort(a)
		if err != nil {
			return "", fmt.Errorf("%s.advertised.listener: %w", listener, err)
		}
		if givenHost == "" || isEveryAddress(givenHost) { // with this address, other nodes would connect to themselves
			if own, err := b.reachableHost(host); err == nil {
				a = net.JoinHostPort(own, givenPort)
			}
		}
		b.addresses["told."+listener] = a
		return a, nil
	}
	if _, given := b.settings[listener+".listener"]; given {
		// The advertised address of an earlier start belonged to another listen address.
		delete(b.addresses, "told."+listener)
	} else if a := b.addresses["told."+listener]; a != "" {
		return a, nil
	}
	own, err := b.reachableHost(host)
	if err != nil {
		return "", fmt.Errorf("%s listens on every address (%s), and it is not clear which one other nodes can reach: %w; give --set %s.advertised.listener=HOST:%s", listener, bound, err, listener, port)
	}
	return net.JoinHostPort(own, port), nil
}

// boundAddress returns the address of a listener. The host comes from the parameter asked, and may
// be a name. The port comes from the parameter bound, and may be another one than was asked for.
func boundAddress(asked, bound string) string {
	host, _, err1 := net.SplitHostPort(asked)
	_, port, err2 := net.SplitHostPort(bound)
	if err1 != nil || err2 != nil {
		return bound
	}
	return net.JoinHostPort(host, port)
}

// reachableHost returns the host with which other nodes connect to a listener. The parameter host
// is the one to which the listener is bound.
func (b *binder) reachableHost(host string) (string, error) {
	if host != "" && !isEveryAddress(host) {
		return host, nil
	}
	return b.ownHost()
}

// isLoopback reports whether only this machine can reach a listener at a host.
func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
