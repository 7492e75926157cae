package sockets

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/ports"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// This file reads the settings of the listeners for clients, and binds ports.

// Endpoint is a listener for clients: where it is bound, and which address clients get.
type Endpoint struct {
	Name        string // see registeredName
	Bind        string // host:port; without a host: all addresses
	Advertise   string // host:port; without a host: the machine's name; "": the bound address
	isPortFixed bool   // the port comes from a setting or an earlier start; see claims.bind
	Protocol    string // a key of ProtocolIDs
	// Domain and DomainPort are those of DomainSetting; "": the listener has none. With a domain, the
	// binder sets Advertise to an address that leads to any broker.
	Domain     string
	DomainPort uint16
}

// Endpoints returns the listeners that three settings describe: listeners, advertised.listeners and
// listener.security.protocol.map. The parameter remembered has the addresses of an earlier start.
// They are used again unless a setting has others. Listeners of Kafka's controllers are left out,
// since nodes use internal.listener among themselves. If secure is true, the default listener is
// one with TLS and logins.
func Endpoints(settings map[string]string, remembered map[string]string, secure bool) ([]Endpoint, error) {
	text, given := settings["listeners"]
	if !given {
		text, given = rememberedListeners(remembered)
	}
	if !given {
		text = config.Lookup(config.Broker, "listeners").Default
		if secure {
			text = strings.ReplaceAll(text, "PLAINTEXT", "SASL_SSL")
		}
	}
	protocols, err := ListenerProtocols(settings["listener.security.protocol.map"])
	if err != nil {
		return nil, err
	}
	controllers := config.SplitList(strings.ToUpper(settings["controller.listener.names"]))
	advertised := map[string]string{}
	for name, addr := range remembered {
		if name, ok := strings.CutPrefix(name, "advertise."); ok && settings["advertised.listeners"] == "" && settings["listeners"] == "" {
			advertised[strings.ToUpper(name)] = addr
		}
	}
	for _, a := range config.SplitList(settings["advertised.listeners"]) {
		name, addr, err := SplitListener("advertised.listeners", a)
		if err != nil {
			return nil, err
		}
		name = strings.ToUpper(name)
		if slices.Contains(controllers, name) {
			continue
		}
		if host, _, _ := net.SplitHostPort(addr); IsEveryAddress(host) {
			return nil, fmt.Errorf("advertised.listeners: %s stands for every address of the machine, but clients need a single one; give one that they can reach", a)
		}
		advertised[name] = addr
	}
	var out []Endpoint
	var noProtocol error
	for _, l := range config.SplitList(text) {
		written, addr, err := SplitListener("listeners", l)
		if err != nil {
			return nil, err
		}
		name := strings.ToUpper(written)
		if slices.Contains(controllers, name) {
			continue
		}
		if slices.ContainsFunc(out, func(e Endpoint) bool { return strings.EqualFold(e.Name, name) }) {
			return nil, fmt.Errorf("listeners: the name %s is there twice", name)
		}
		protocol, ok := protocols[name]
		if !ok {
			noProtocol = fmt.Errorf("listeners: %s has no protocol; add %s:PROTOCOL to listener.security.protocol.map, where PROTOCOL is SASL_SSL, SSL, SASL_PLAINTEXT or PLAINTEXT", name, name)
			if _, isInSettings := settings["listeners"]; isInSettings {
				return nil, noProtocol
			}
			delete(advertised, name)
			continue // a listener of an earlier start, whose settings had a protocol for it
		}
		if _, ok := ProtocolIDs[protocol]; !ok {
			return nil, fmt.Errorf("listener.security.protocol.map: %s:%s: there is no such protocol; want PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", name, protocol)
		}
		e := Endpoint{Name: registeredName(written, settings["listener.security.protocol.map"]), Bind: addr, Advertise: advertised[name], isPortFixed: given, Protocol: protocol}
		delete(advertised, name)
		out = append(out, e)
	}
	if len(out) == 0 && noProtocol != nil {
		return nil, noProtocol
	}
	if len(out) == 0 {
		return nil, errors.New("listeners: there must be at least one for clients, since every kraftgo node is a broker; the listeners in controller.listener.names do not count")
	}
	if err := setDomains(out, settings, remembered); err != nil {
		return nil, err
	}
	for _, e := range out {
		if host, _, _ := net.SplitHostPort(e.Bind); e.Advertise == "" && e.Domain == "" && IsEveryAddress(host) {
			return nil, fmt.Errorf("listeners: %s listens on every address of the machine (%s), but clients need a single one; give one that they can reach, with --advertise or advertised.listeners", strings.ToUpper(e.Name), e.Bind)
		}
	}
	for name := range advertised {
		return nil, fmt.Errorf("advertised.listeners: there is no listener %s", name)
	}
	return out, nil
}

// registeredName returns the name of a listener in the metadata. The parameter written is the name
// in the setting listeners. As in Kafka, the result is this name in capital letters.
//
// There is one exception, for clusters that still have brokers of the first release. These brokers
// accept a name in small letters if listener.security.protocol.map has it in small letters too.
// They also distinguish small and capital letters. So this broker does not change such a name: in
// capital letters, it would be another listener to them, and their clients would not find this
// broker.
func registeredName(written, protocols string) string {
	for _, pair := range config.SplitList(protocols) {
		if name, _, _ := strings.Cut(pair, ":"); name == written {
			return written
		}
	}
	return strings.ToUpper(written)
}

// IsEveryAddress reports whether a host stands for all addresses of the machine. It returns false
// for an empty host: this also binds a port on all addresses, but clients get the machine's name.
func IsEveryAddress(host string) bool { return host == "0" || net.ParseIP(host).IsUnspecified() }

// ListenerProtocols parses a value of listener.security.protocol.map. It returns the protocols by
// the name of the listener. If the value is "", the name of a listener is its protocol.
func ListenerProtocols(text string) (map[string]string, error) {
	protocols := map[string]string{"PLAINTEXT": "PLAINTEXT"}
	if text == "" {
		for _, protocol := range []string{"SSL", "SASL_PLAINTEXT", "SASL_SSL"} {
			protocols[protocol] = protocol
		}
	}
	for _, pair := range config.SplitList(strings.ToUpper(text)) {
		name, protocol, ok := strings.Cut(pair, ":")
		if !ok {
			return nil, fmt.Errorf("listener.security.protocol.map: %q is not of the form NAME:PROTOCOL", pair)
		}
		protocols[strings.TrimSpace(name)] = strings.TrimSpace(protocol)
	}
	return protocols, nil
}

// rememberedListeners returns the listeners of an earlier start, written as a value of the setting
// "listeners". It returns false if there are none.
func rememberedListeners(remembered map[string]string) (text string, ok bool) {
	var list []string
	for name, addr := range remembered {
		if name, ok := strings.CutPrefix(name, "client."); ok {
			list = append(list, name+"://"+addr)
		}
	}
	slices.Sort(list)
	return strings.Join(list, ","), len(list) > 0
}

// SplitListener parses NAME://host:port, or host:port for the name PLAINTEXT. As in Kafka, an IPv6
// address may be without brackets. The parameter setting is the name of the setting, for errors.
func SplitListener(setting, s string) (name, addr string, err error) {
	name, addr, ok := strings.Cut(s, "://")
	if !ok {
		name, addr = "PLAINTEXT", s
	}
	host, port, err := net.SplitHostPort(addr)
	if at := strings.LastIndexByte(addr, ':'); err != nil && at > 0 && net.ParseIP(addr[:at]) != nil {
		host, port, err = addr[:at], addr[at+1:], nil
	}
	if err != nil {
		return "", "", fmt.Errorf("%s: %q is not of the form NAME://host:port: %w", setting, s, err)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || setting == "advertised.listeners" && n == 0 {
		return "", "", fmt.Errorf("%s: %q has no valid port", setting, s)
	}
	return strings.TrimSpace(name), net.JoinHostPort(host, port), nil
}

// advertisedAddress returns the address that clients get for a listener. The parameter bound is the
// address to which the listener is bound. If clients get the machine's name, it calls HostName.
func (e *Endpoint) advertisedAddress(bound string, hostName func() (string, error)) (string, error) {
	address := e.Advertise
	if address == "" {
		address = bound
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil || host != "" {
		return address, err
	}
	if host, err = hostName(); err != nil {
		return "", fmt.Errorf("listener %s has no host that clients can connect to, and the machine has no name: %w; give advertised.listeners", e.Name, err)
	}
	return net.JoinHostPort(host, port), nil
}

// HostName returns the machine's name as other machines can resolve it. This is the name to which
// the machine's address resolves, or else the name that the system has.
func HostName() (string, error) {
	name, err := os.Hostname()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	addresses, err := net.DefaultResolver.LookupHost(ctx, name)
	if err != nil {
		return "", err
	}
	names, err := net.DefaultResolver.LookupAddr(ctx, addresses[0])
	// On many machines, the machine's name resolves to a loopback address. The name of that
	// address, localhost, is of no use to other machines.
	if err != nil || len(names) == 0 || strings.HasPrefix(names[0], "localhost") {
		return name, nil
	}
	return strings.TrimSuffix(names[0], "."), nil
}

// claims are the ports that come from settings or an earlier start, each with the listeners that
// get it. No other listener of the node may take such a port by default.
type claims map[string][]claim

// claim is a listener that gets a port, such as "client SASL_SSL", and the host in its address.
type claim struct{ listener, host string }

// add claims the port of an address for a listener. It returns an error if another listener of this
// node has the same address.
func (c claims) add(listener, addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || port == "0" {
		return nil // bind returns the error; for port 0, the system chooses a free port
	}
	for _, other := range c[port] {
		if overlap(host, other.host) {
			return fmt.Errorf("port %s is wanted for two listeners of this node, %s (%s) and %s (%s): give one of them another port, or port 0 for any free one",
				port, other.listener, net.JoinHostPort(other.host, port), listener, addr)
		}
	}
	c[port] = append(c[port], claim{listener, host})
	return nil
}

// overlap reports whether two hosts have an address in common, so that a port cannot be bound on
// both. It returns false if a host has no address, since bind returns that error.
func overlap(a, b string) bool {
	if a == b || a == "" || b == "" || IsEveryAddress(a) || IsEveryAddress(b) {
		return true
	}
	addressA, errA := net.ResolveIPAddr("ip", a)
	addressB, errB := net.ResolveIPAddr("ip", b)
	return errA == nil && errB == nil && addressA.IP.Equal(addressB.IP)
}

// bind listens on an address. If a default port is taken, or claimed for another listener, bind
// tries the port ten above it, and so on. If isFixed is true, the port comes from a setting or an
// earlier start, and bind returns an error instead.
func (c claims) bind(listener, addr string, isFixed bool) (net.Listener, error) {
	for try := 0; ; try++ {
		host, port, splitErr := net.SplitHostPort(addr)
		var l net.Listener
		err := error(syscall.EADDRINUSE)
		if isFixed || len(c[port]) == 0 {
			l, err = awaitPort(isFixed, func() (net.Listener, error) { return ports.Listen(addr) })
		}
		if err == nil {
			return l, nil
		}
		n, _ := strconv.Atoi(port)
		if isFixed || splitErr != nil || !errors.Is(err, syscall.EADDRINUSE) || try == 100 || n > 65_500 {
			if errors.Is(err, syscall.EADDRINUSE) {
				return nil, fmt.Errorf("%s address %s is taken by another process; choose another port, or 0 for any", listener, addr)
			}
			return nil, fmt.Errorf("listen on %s address %s: %w", listener, addr, err)
		}
		addr = net.JoinHostPort(host, strconv.Itoa(n+10))
	}
}

// bindBoth does the same as bind, for TCP and UDP on the same port.
func (c claims) bindBoth(listener, addr string, isFixed bool) (net.Listener, net.PacketConn, error) {
	for try := 0; ; try++ {
		l, err := c.bind(listener, addr, isFixed)
		if err != nil {
			return nil, nil, err
		}
		host, port, splitErr := net.SplitHostPort(addr)
		n, _ := strconv.Atoi(port)
		isOnlyChoice := isFixed && n != 0
		p, err := awaitPort(isOnlyChoice, func() (net.PacketConn, error) {
			return net.ListenPacket("udp", boundAddress(addr, l.Addr().String()))
		})
		if err == nil {
			return l, p, nil
		}
		if closeErr := l.Close(); closeErr != nil {
			return nil, nil, closeErr
		}
		if splitErr != nil || isOnlyChoice || !errors.Is(err, syscall.EADDRINUSE) || try == 100 {
			return nil, nil, fmt.Errorf("listen on %s address %s, udp: %w", listener, addr, err)
		}
		if n != 0 { // for port 0, the system chooses another port at the next try
			addr = net.JoinHostPort(host, strconv.Itoa(n+10))
		}
	}
}

const (
	portPatience = time.Second // how long a start waits for a port that it cannot replace
	portPause    = 5 * time.Millisecond
)

// awaitPort calls bind, and repeats that for a moment if the only possible port is in use. The port of
// a node that has just stopped in this process may be: a child process has copies of all sockets
// between its fork and its exec.
func awaitPort[Socket any](isOnlyChoice bool, bind func() (Socket, error)) (Socket, error) {
	for began := time.Now(); ; time.Sleep(portPause) {
		s, err := bind()
		if !isOnlyChoice || !errors.Is(err, syscall.EADDRINUSE) || time.Since(began) >= portPatience {
			return s, err
		}
	}
}

// ProtocolIDs are Kafka's security protocols, as brokers register them with an endpoint.
var ProtocolIDs = map[string]int16{"PLAINTEXT": 0, "SSL": 1, "SASL_PLAINTEXT": 2, "SASL_SSL": 3}

// NameAddresses returns a list of listeners in which those without a name have the given one.
func NameAddresses(text, name string) string {
	list := config.SplitList(text)
	if !slices.ContainsFunc(list, func(l string) bool { return !strings.Contains(l, "://") }) {
		return text
	}
	for i, l := range list {
		if !strings.Contains(l, "://") {
			list[i] = name + "://" + l
		}
	}
	return strings.Join(list, ",")
}
