package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/cluster/operate/connect"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/wire"
)

// The console is a Kafka client of its cluster. Its connections go to the internal listeners, and
// name a listener for clients and a browser's address. The broker serves such a connection as if the
// browser had opened it at that listener, with the listener's login.

// openConsole accepts the connections of all consoles, and serves this node's own.
func (n *Node) openConsole() error {
	streams := n.connections.listener.Streams(rpc.KindConsole)
	context.AfterFunc(n.run.ctx, func() { _ = streams.Close() }) // returns no error
	n.run.background.Go(func() { n.security.AdmitConsoles(streams) })
	setting := n.settings.StaticText
	if setting("console.enable") != "true" {
		n.serveConsolePeers(nil)
		return nil
	}
	dialer := consoleDialer{self: n.dir.Broker, options: n.connectionOptions(), image: n.metadata.Image}
	o := console.Options{
		Log: n.log, Hosts: slices.Concat(n.security.Hosts, config.SplitList(setting("console.hosts"))),
		IsReadOnly: setting("console.read.only") == "true", ForbidsExport: setting("console.export.enable") != "true",
		AllowsRemoteAnonymous: setting("console.remote.anonymous.enable") == "true",
		NeedsLogin:            setting("admin.security.protocol") == "SASL_SSL",
		Unavailable:           func() error { return checkConsole(n.settings.Settings, n.metadata.Image()) },
	}
	if o.NeedsLogin && o.AllowsRemoteAnonymous {
		n.log.Warn("console.remote.anonymous.enable has no effect, since the admin listener needs a login (admin.security.protocol=SASL_SSL)")
	}
	o.Name, o.Color = setting("console.cluster.name"), setting("console.cluster.color")
	if urls := config.SplitList(n.config.Settings["console.connect.url"]); len(urls) > 0 {
		var err error
		if o.Connect, err = connect.New(urls); err != nil {
			return fmt.Errorf("console.connect.url: %w", err)
		}
		context.AfterFunc(n.run.ctx, o.Connect.Close)
		o.ConnectAudit = n.clients.handlers.Audit.OfConnectors()
	}
	if urls := config.SplitList(n.config.Settings["console.schema.registry.url"]); len(urls) > 0 {
		o.Registry = &schemas.Options{URLs: urls}
	}
	if text := setting("console.url"); text != "" {
		var err error
		if o.URL, err = console.ParseURL(text); err != nil {
			return fmt.Errorf("console.url: %w", err)
		}
	}
	for i, e := range n.sockets.Endpoints {
		if n.security.OfEndpoint(i).NeedsCertificate() {
			continue
		}
		entrance := console.Endpoint{Connect: dialer.clientOptions(e), CommandFlags: "-b " + escape.Word(e.Advertise)}
		if e.Protocol != "PLAINTEXT" {
			entrance.CommandFlags += " --command-config client.properties"
		}
		for _, m := range n.security.OfEndpoint(i).Mechanisms {
			entrance.Mechanisms = append(entrance.Mechanisms, m.Name())
		}
		if !slices.Equal(entrance.Mechanisms, []string{sasl.GSSAPI}) {
			o.Entrances = append(o.Entrances, entrance)
		}
	}
	provider, err := consoleSignOn(setting, o)
	if err != nil {
		return err
	}
	o.SignOn, o.UserClaim = provider, setting("sasl.oauthbearer.sub.claim.name")
	o.Peers = &console.Peers{Self: int32(dialer.self), Dial: dialer.dialPeer}
	c, err := console.New(o)
	if err != nil {
		return fmt.Errorf("console.schema.registry.url: %w", err)
	}
	n.admin.SetConsole(c)
	n.serveConsolePeers(c)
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
	return founded != "false"
}

// checkConsole returns why the console serves no pages now, or nil.
func checkConsole(s control.Settings, m *metadata.Image) error {
	if !wantsConsole(s, m) {
		return errors.New("this cluster is older than the console, and gets it on request: start this node with console.enable=true. Until then, 'kraftgo console' serves it on your machine")
	}
	return nil
}

// consoleDialer opens the connections of this node's console.
type consoleDialer struct {
	self    wire.BrokerID
	options rpc.Options
	image   func() *metadata.Image
}

// clientOptions returns [console.Endpoint.Connect] for a listener.
func (d consoleDialer) clientOptions(own sockets.Endpoint) func(browser string) []kgo.Opt {
	return func(browser string) []kgo.Opt {
		return []kgo.Opt{kgo.SeedBrokers(advertisedAddress(own, d.self)), kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			b := d.brokerAt(own.Name, address)
			if b == nil {
				return nil, fmt.Errorf("no broker has the address %s", address)
			}
			return rpc.DialForBrowser(ctx, d.options, b.Internal, b.Directory, own.Name, browser)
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
	if host, port, _ := net.SplitHostPort(address); sockets.IsEveryAddress(host) {
		address = net.JoinHostPort("127.0.0.1", port)
	}
	if usesTLS {
		return "https://" + address + "/"
	}
	return "http://" + address + "/"
}
