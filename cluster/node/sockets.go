package node

import (
	"errors"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/admin"
	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/node/protection"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/cluster/serve/api"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// bindSockets binds all ports of the node, and opens the admin listener.
func (n *Node) bindSockets() (err error) {
	c := &n.config
	if n.sockets.Endpoints, err = sockets.Endpoints(c.Settings, n.dir.Addresses, n.security.IsSecure()); err != nil {
		return n.last.WithLastFlags(err)
	}
	for name, address := range n.dir.Addresses {
		name, isClient := strings.CutPrefix(name, "client.")
		isOpen := slices.ContainsFunc(n.sockets.Endpoints, func(e sockets.Endpoint) bool { return strings.EqualFold(e.Name, name) })
		if _, given := c.Settings["listeners"]; isClient && !isOpen && !given {
			n.log.Warn("a listener of the last start is not opened, since listener.security.protocol.map has no protocol for it", "listener", name, "address", address)
		}
	}
	peers := func() []string { return slices.Concat(c.Seeds, datadir.KnownPeers(c.Data)) }
	b := sockets.NewBinder(&n.sockets, c.Settings, n.dir.Addresses, n.HasSecret(), sockets.OwnHost(n.run.ctx, c.Settings, n.dir.Addresses, c.OwnNames, peers, n.log))
	adminAddress, _ := b.ListenAddress("admin")
	n.security.Hosts = append(protection.OwnHosts(n.sockets.Endpoints, adminAddress), config.SplitList(c.Settings["cluster.certificate.hosts"])...)
	if err := n.security.IssueCertificate(); err != nil {
		return err
	}
	if err := n.security.Protect(); err != nil {
		return n.last.WithLastFlags(err)
	}
	if err := n.security.CheckFirstLogin(); err != nil {
		return err
	}
	n.dir.Addresses = b.Addresses
	defaults := b.DefaultAddresses()
	socket, err := b.Bind()
	if err != nil {
		return err
	}
	if err := n.security.WriteGivenLogin(); err != nil {
		return errors.Join(err, socket.Close())
	}
	n.metrics = metrics.New(api.Keys())
	n.run.background.Go(func() { n.metrics.AgeQuantiles(n.run.ctx) })
	n.metrics.AddBuildMetric(n.config.Build.Version, n.config.Build.Commit)
	adminLogin, err := n.security.AdminProtection(b.Addresses["admin"])
	if err != nil {
		return errors.Join(n.last.WithLastFlags(err), socket.Close())
	}
	n.publishListeners()
	adminLogin.Hosts = n.security.Hosts
	n.shareDescriptors()
	n.admin = admin.Serve(n.clients.limits.LimitHTTP("admin", socket), n.metrics.Registry, n.log, adminLogin)
	// 'kraftgo dev' can run several nodes on one machine. All but the first node join the cluster
	// of the first, and always find the default ports taken. So these nodes log no warning.
	if !(n.config.Temporary && n.config.Join) {
		b.LogMovedPorts(n.log, defaults)
	}
	return nil
}

// chooseJoinAddresses gives a joining node addresses that its cluster can reach, if that cluster is
// on other machines. The defaults are on loopback, where the other nodes would call themselves.
func (n *Node) chooseJoinAddresses() error {
	if len(n.seeds.Members) == 0 || n.testHooks.Dial != nil {
		return nil
	}
	own := sockets.AddressTowards(n.seeds.Members[0].Gossip)
	chosen, err := sockets.JoinAddresses(n.config.Settings, own, n.config.Authority != nil || n.config.RequireSecure)
	for name, value := range chosen {
		n.log.Info("the cluster is on other machines, so this node listens on an address that they reach", "setting", name, "address", value)
		n.config.Settings[name] = value
	}
	return err
}
