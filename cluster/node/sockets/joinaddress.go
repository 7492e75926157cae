package sockets

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/node/address"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// JoinAddresses returns the settings that a joining node gets in addition to the given ones. own is
// the address with which it reaches its cluster; "": the cluster is on this machine.
func JoinAddresses(given map[string]string, own string, isSecure bool) (map[string]string, error) {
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

// AddressTowards returns the IP address from which this machine reaches a peer, or "" if the peer is
// on this machine or there is no route. It sends nothing.
func AddressTowards(peer string) string {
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

// OwnHost returns a function that finds, once, the address at which other nodes reach this machine.
// last has the addresses of the last start, and peers returns those of other nodes.
func OwnHost(ctx context.Context, settings, last map[string]string, names []string, peers func() []string, log *slog.Logger) func() (string, error) {
	hints := address.Hints{Own: []string{last["advertise-gossip"]}, Names: names}
	for _, name := range []string{"internal.advertised.listener", "internal.listener", "gossip.advertised.listener", "gossip.listener"} {
		hints.Own = append(hints.Own, settings[name])
	}
	return sync.OnceValues(func() (string, error) {
		hints.Peers = peers()
		machine, err := address.ThisMachine()
		if err != nil {
			return "", err
		}
		ip, by, err := machine.Choose(ctx, hints)
		if err != nil {
			return "", err
		}
		log.Info("chose the address of this machine that other nodes get", "address", ip, "by", by)
		return ip.String(), nil
	})
}
