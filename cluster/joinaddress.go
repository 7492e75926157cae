package cluster

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/internal/address"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// chooseJoinAddresses gives a joining node addresses that its cluster can reach, if that cluster is
// on other machines. The defaults are on loopback, where the other nodes would call themselves.
func (n *Node) chooseJoinAddresses() error {
	if len(n.seeds.members) == 0 || n.testHooks.dial != nil {
		return nil
	}
	own := addressTowards(n.seeds.members[0].Gossip)
	chosen, err := joinAddresses(n.config.Settings, own, n.config.Authority != nil)
	for name, value := range chosen {
		n.log.Info("the cluster is on other machines, so this node listens on an address that they reach", "setting", name, "address", value)
		n.config.Settings[name] = value
	}
	return err
}

// joinAddresses returns the settings that a joining node gets in addition to the given ones. own is
// the address with which it reaches its cluster; "": the cluster is on this machine.
func joinAddresses(given map[string]string, own string, isSecure bool) (map[string]string, error) {
	chosen := map[string]string{}
	choose := func(setting, advertised string) {
		if _, port, err := net.SplitHostPort(config.Lookup(config.Broker, setting).Default); err == nil && given[setting] == "" && given[advertised] == "" {
			chosen[setting] = net.JoinHostPort(own, port)
		}
	}
	if own == "" {
		return nil, nil
	}
	choose("internal.listener", "internal.advertised.listener")
	choose("gossip.listener", "gossip.advertised.listener")
	if given["listeners"] != "" || given["advertised.listeners"] != "" {
		return chosen, nil
	}
	clients := net.JoinHostPort(own, "9092")
	if isSecure {
		chosen["listeners"] = clients
	} else if len(chosen) > 0 { // a listener without a login is opened to the network only on request
		return nil, fmt.Errorf("the cluster is on other machines, and its clients could not reach this node on 127.0.0.1. Give --client %s; "+
			"--internal and --gossip then have this address too, unless you give them", clients)
	}
	return chosen, nil
}

// addressTowards returns the IP address from which this machine reaches a peer, or "" if the peer is
// on this machine or there is no route. It sends nothing.
func addressTowards(peer string) string {
	c, err := net.Dial("udp", peer)
	if err != nil {
		return ""
	}
	defer c.Close()
	local, remote := c.LocalAddr().(*net.UDPAddr).IP, c.RemoteAddr().(*net.UDPAddr).IP
	own, _ := net.InterfaceAddrs() // without them, local decides
	if remote.IsLoopback() || remote.Equal(local) || slices.ContainsFunc(own, func(a net.Addr) bool { n, ok := a.(*net.IPNet); return ok && n.IP.Equal(remote) }) {
		return ""
	}
	return local.String()
}

// ownHost returns a function that finds, once, the address at which other nodes reach this machine. It
// must be called before the addresses of the last start are replaced.
func ownHost(ctx context.Context, c *Config, dir *datadir.Dir) func() (string, error) {
	hints := address.Hints{Own: []string{dir.Addresses["advertise-gossip"]}}
	for _, name := range []string{"internal.advertised.listener", "internal.listener", "gossip.advertised.listener", "gossip.listener"} {
		hints.Own = append(hints.Own, c.Settings[name])
	}
	return sync.OnceValues(func() (string, error) {
		hints.Peers = slices.Concat(c.Seeds, datadir.KnownPeers(c.Data))
		machine, err := address.ThisMachine()
		if err != nil {
			return "", err
		}
		ip, by, err := machine.Choose(ctx, hints)
		if err != nil {
			return "", err
		}
		c.Log.Info("chose the address of this machine that other nodes get", "address", ip, "by", by)
		return ip.String(), nil
	})
}
