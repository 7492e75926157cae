package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/internal/peers/rpc"
	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// The console is a Kafka client of its cluster. Its connections go to the internal listeners, and
// name a listener for clients and a browser's address. The broker serves such a connection as if the
// browser had opened it at that listener, with the listener's login.

// openConsole accepts the connections of all consoles, and serves this node's own.
func (n *Node) openConsole() error {
	streams := n.connections.listener.Streams(rpc.KindConsole)
	context.AfterFunc(n.run.ctx, func() { _ = streams.Close() }) // returns no error
	n.run.background.Go(func() { n.security.admitConsoles(streams) })
	setting := n.settings.StaticText
	if setting("console.enable") != "true" {
		return nil
	}
	dialer := consoleDialer{options: n.connectionOptions(), image: n.metadata.Image}
	o := console.Options{
		Log: n.log, Hosts: slices.Concat(n.security.hosts, config.SplitList(setting("console.hosts"))),
		IsReadOnly: setting("console.read.only") == "true", ForbidsExport: setting("console.export.enable") != "true",
		AllowsRemoteAnonymous: setting("console.remote.anonymous.enable") == "true",
		NeedsLogin:            setting("admin.security.protocol") == "SASL_SSL",
		Unavailable:           func() error { return checkConsole(n.settings.Settings, n.metadata.Image()) },
	}
	if o.NeedsLogin && o.AllowsRemoteAnonymous {
		n.log.Warn("console.remote.anonymous.enable has no effect, since the admin listener needs a login (admin.security.protocol=SASL_SSL)")
	}
	if urls := config.SplitList(n.config.Settings["console.schema.registry.url"]); len(urls) > 0 {
		o.Registry = &schemas.Options{URLs: urls}
	}
	for _, e := range n.sockets.endpoints {
		if e.protection.needsCertificate() {
			continue
		}
		entrance := console.Entrance{Connect: dialer.clientOptions(e), CommandFlags: "-b " + escape.Word(e.advertise)}
		if e.protocol != "PLAINTEXT" {
			entrance.CommandFlags += " --command-config client.properties"
		}
		for _, m := range e.protection.mechanisms {
			entrance.Mechanisms = append(entrance.Mechanisms, m.Name())
		}
		if !slices.Equal(entrance.Mechanisms, []string{sasl.GSSAPI}) {
			o.Entrances = append(o.Entrances, entrance)
		}
	}
	c, err := console.New(o)
	if err != nil {
		return fmt.Errorf("console.schema.registry.url: %w", err)
	}
	n.admin.SetConsole(c)
	n.run.background.Go(func() { n.metrics.RecordHistory(n.run.ctx) })
	n.run.background.Go(func() {
		<-n.run.ctx.Done()
		c.Close()
	})
	return nil
}

// wantsConsole reports whether a node was started with the console, or has it by its cluster's
// default. A cluster that is older than the console has it only on request.
func wantsConsole(s control.Settings, m *metadata.Image) bool {
	if _, isGiven := s.Static[control.ConsoleSetting]; isGiven {
		return s.StaticText(control.ConsoleSetting) == "true"
	}
	founded, _ := control.Founded(m, control.ConsoleSetting)
	return m.Level() >= metadata.LevelOfConsole && founded != "false"
}

// checkConsole returns why the console serves no pages now, or nil.
func checkConsole(s control.Settings, m *metadata.Image) error {
	const instead = "Until then, 'kraftgo console' serves it on your machine"
	switch level := m.Level(); {
	case level < metadata.LevelOfConsole:
		return fmt.Errorf("%w, and start this node with console.enable=true. %s", &metadata.LevelTooLowError{Needs: metadata.LevelOfConsole, Finalized: level}, instead)
	case !wantsConsole(s, m):
		return fmt.Errorf("this cluster is older than the console, and gets it on request: start this node with console.enable=true. %s", instead)
	}
	return nil
}

// needsCertificate reports whether clients must show a certificate, which a console cannot do for them.
func (p *protection) needsCertificate() bool {
	return p.keys != nil && slices.Contains([]tls.ClientAuthType{tls.RequireAnyClientCert, tls.RequireAndVerifyClientCert}, p.keys.Config().ClientAuth)
}

// admitConsoles passes the connections of consoles to the listeners for clients, until streams is closed.
func (s *security) admitConsoles(streams net.Listener) {
	for {
		stream, err := streams.Accept()
		if err != nil {
			return
		}
		s.run.background.Go(func() {
			name, c, err := rpc.ReadBrowser(s.run.ctx, stream)
			i := slices.IndexFunc(s.sockets.endpoints, func(e endpoint) bool { return strings.EqualFold(e.name, name) })
			if err != nil || i < 0 || s.sockets.endpoints[i].protection.needsCertificate() {
				s.log.Debug("connection of a console refused", "listener", name, "peer", stream.RemoteAddr(), "reason", cmp.Or(err, errors.New("the listener is missing, or needs a certificate")))
				_ = stream.Close() // nothing was written
				return
			}
			s.clients.listeners[i].AdmitEncrypted(c)
		})
	}
}

// consoleDialer opens the connections of this node's console.
type consoleDialer struct {
	options rpc.Options
	image   func() *metadata.Image
}

// clientOptions returns [console.Entrance.Connect] for a listener.
func (d consoleDialer) clientOptions(own endpoint) func(browser string) []kgo.Opt {
	return func(browser string) []kgo.Opt {
		return []kgo.Opt{kgo.SeedBrokers(own.advertise), kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			b := d.brokerAt(own.name, address)
			if b == nil {
				return nil, fmt.Errorf("no broker has the address %s", address)
			}
			return rpc.DialForBrowser(ctx, d.options, b.Internal, b.Directory, own.name, browser)
		})}
	}
}

// brokerAt returns the broker whose listener has an address, or nil. A fenced broker may have left its
// address to another one.
func (d consoleDialer) brokerAt(listener, address string) (found *metadata.BrokerInfo) {
	d.image().Brokers(func(b *metadata.BrokerInfo) bool {
		for _, e := range b.Endpoints {
			if strings.EqualFold(e.Listener, listener) && net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) == address {
				found = b
			}
		}
		return found == nil || found.Fenced
	})
	return found
}

// consoleURL returns where a browser on this machine finds the console of an admin listener.
func consoleURL(address string, usesTLS bool) string {
	if host, port, _ := net.SplitHostPort(address); isEveryAddress(host) {
		address = net.JoinHostPort("127.0.0.1", port)
	}
	if usesTLS {
		return "https://" + address + "/"
	}
	return "http://" + address + "/"
}
