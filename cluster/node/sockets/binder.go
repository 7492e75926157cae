package sockets

import (
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// binder binds the ports of a node.
type binder struct {
	sockets  *Sockets
	settings map[string]string
	// Addresses becomes the field of that name in meta.json. At first it has the addresses of the
	// last start. When a listener is bound, its new address replaces the old one.
	Addresses map[string]string
	hasSecret bool
	claims    claims
	ownHost   func() (string, error) // returns the address at which other nodes reach this machine
}

// NewBinder returns a binder that sets the sockets in s, whose endpoints are known. last has the
// addresses of the last start. OwnHost returns the address at which other nodes reach this machine.
func NewBinder(s *Sockets, settings, last map[string]string, hasSecret bool, ownHost func() (string, error)) *binder {
	b := &binder{sockets: s, settings: settings, Addresses: map[string]string{}, hasSecret: hasSecret, ownHost: ownHost}
	for _, name := range []string{"admin", "internal", "gossip", "told.internal", "told.gossip", givenRegistry, chosenRegistry} {
		if a, ok := last[name]; ok {
			b.Addresses[name] = a
		}
	}
	return b
}

// Bind binds all ports, and returns the socket of the admin listener.
func (b *binder) Bind() (admin net.Listener, err error) {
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
	if err := b.bindRegistry(); err != nil {
		return nil, err
	}
	address, isFixed := b.ListenAddress("admin")
	if admin, err = b.claims.bind("admin", address, isFixed); err != nil {
		return nil, err
	}
	b.Addresses["admin"] = boundAddress(address, admin.Addr().String())
	return admin, nil
}

// collectClaims returns the ports that a setting asks for, or that an earlier start used. It binds
// none of them. If another process has taken such a port, the node does not start.
func (b *binder) collectClaims() (claims, error) {
	out := claims{}
	for _, listener := range []string{"internal", "gossip", "admin", givenRegistry} {
		if address, isFixed := b.ListenAddress(listener); isFixed && !(listener == givenRegistry && isNone(address)) {
			if err := out.add(listener, address); err != nil {
				return nil, err
			}
		}
	}
	for _, e := range b.sockets.Endpoints {
		if e.isPortFixed {
			if err := out.add("client "+e.Name, e.Bind); err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}

// bindInternal binds the internal listener.
func (b *binder) bindInternal() (err error) {
	address, isFixed := b.ListenAddress("internal")
	if b.sockets.Internal, err = b.claims.bind("internal", address, isFixed); err != nil {
		return err
	}
	b.Addresses["internal"] = boundAddress(address, b.sockets.Internal.Addr().String())
	b.sockets.InternalAddr, err = b.advertised("internal")
	return err
}

// bindGossip binds the TCP and the UDP port of gossip.
func (b *binder) bindGossip() (err error) {
	s := b.sockets
	address, isFixed := b.ListenAddress("gossip")
	if s.GossipTCP, s.GossipUDP, err = b.claims.bindBoth("gossip", address, isFixed); err != nil {
		return err
	}
	b.Addresses["gossip"] = boundAddress(address, s.GossipTCP.Addr().String())
	if s.GossipAddr, err = b.advertised("gossip"); err == nil && s.GossipAddr != b.Addresses["gossip"] {
		// [ReadToken] puts this address into the token for new nodes. The address told.gossip is
		// not enough for that, since it is missing if no setting gave an address.
		b.Addresses["advertise-gossip"] = s.GossipAddr
	}
	return err
}

// bindClients binds the listeners for clients, and sets the addresses that clients get.
func (b *binder) bindClients() error {
	for i := range b.sockets.Endpoints {
		e := &b.sockets.Endpoints[i]
		l, err := b.claims.bind("client "+e.Name, e.Bind, e.isPortFixed)
		if err != nil {
			return err
		}
		if tcp, ok := l.(*net.TCPListener); ok {
			l = resetUntilReady(tcp)
		}
		b.sockets.Clients = append(b.sockets.Clients, l)
		bound := boundAddress(e.Bind, l.Addr().String())
		b.Addresses["client."+e.Name] = bound
		if e.Advertise != "" {
			b.Addresses["advertise."+e.Name] = e.Advertise
		}
		if e.Domain != "" {
			b.Addresses[rememberedDomain+e.Name], e.Advertise = e.domainAddress(""), e.domainAddress("bootstrap.")
		}
		if e.Advertise, err = e.advertisedAddress(bound, HostName); err != nil {
			return err
		}
	}
	return nil
}

// DefaultAddresses returns the addresses of the listeners that use a default port, by their names
// in meta.json. If such a port is taken, the node listens on another one.
func (b *binder) DefaultAddresses() map[string]string {
	out := map[string]string{}
	for _, listener := range []string{"internal", "gossip", "admin"} {
		if address, isFixed := b.ListenAddress(listener); !isFixed {
			out[listener] = address
		}
	}
	for _, e := range b.sockets.Endpoints {
		if !e.isPortFixed {
			out["client."+e.Name] = e.Bind
		}
	}
	return out
}

// LogMovedPorts logs which default ports were taken by other processes. The log line is for an
// operator who has forgotten that another node runs on this machine.
func (b *binder) LogMovedPorts(log *slog.Logger, defaults map[string]string) {
	var moved []string
	for _, listener := range slices.Sorted(maps.Keys(defaults)) {
		if now := b.Addresses[listener]; now != defaults[listener] {
			name, _, _ := strings.Cut(listener, ".")
			moved = append(moved, fmt.Sprintf("%s %s instead of %s", name, now, defaults[listener]))
		}
	}
	if len(moved) > 0 {
		log.Warn("default ports are taken by another process, so this node listens on others", "listeners", strings.Join(moved, ", "))
	}
}

// ListenAddress returns the address to which a listener is bound. isFixed is true if a setting or
// an earlier start determines the address, and false for the default. Only a default port is
// replaced if it is taken.
func (b *binder) ListenAddress(listener string) (address string, isFixed bool) {
	if address, ok := b.settings[listener+".listener"]; ok {
		return address, true
	}
	if address, ok := b.Addresses[listener]; ok {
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
	bound := b.Addresses[listener]
	host, port, err := net.SplitHostPort(bound)
	if err != nil {
		return "", fmt.Errorf("%s address: %w", listener, err)
	}
	if !b.hasSecret && !IsLoopback(host) {
		return "", fmt.Errorf("other machines can reach the %s listener at %s, and the cluster has no secret: any program that reaches it could join the cluster and take its data. Give all nodes --secret-file FILE or KRAFTGO_CLUSTER_SECRET, or listen on 127.0.0.1", listener, bound)
	}
	if a, ok := b.settings[listener+".advertised.listener"]; ok && a != "" {
		givenHost, givenPort, err := net.SplitHostPort(a)
		if err != nil {
			return "", fmt.Errorf("%s.advertised.listener: %w", listener, err)
		}
		if givenHost == "" || IsEveryAddress(givenHost) { // with this address, other nodes would connect to themselves
			if own, err := b.reachableHost(host); err == nil {
				a = net.JoinHostPort(own, givenPort)
			}
		}
		b.Addresses["told."+listener] = a
		return a, nil
	}
	if _, given := b.settings[listener+".listener"]; given {
		// The advertised address of an earlier start belonged to another listen address.
		delete(b.Addresses, "told."+listener)
	} else if a := b.Addresses["told."+listener]; a != "" {
		return a, nil
	}
	own, err := b.reachableHost(host)
	if err != nil {
		return "", fmt.Errorf("%s listens on every address (%s), and it is not clear which one other nodes can reach: %w; give --set %s.advertised.listener=HOST:%s, or the variable KRAFTGO_%s_ADVERTISED_LISTENER", listener, bound, err, listener, port, strings.ToUpper(listener))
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
	if host != "" && !IsEveryAddress(host) {
		return host, nil
	}
	return b.ownHost()
}

// IsLoopback reports whether only this machine can reach a listener at a host.
func IsLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
