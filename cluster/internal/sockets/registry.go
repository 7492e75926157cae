package sockets

import (
	"net"
	"strings"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// The keys in meta.json of the address that was given for the schema registry, and of the one that the node chose at first.
const (
	givenRegistry  = "registry"
	chosenRegistry = "default.registry"
)

func isNone(address string) bool {
	return strings.EqualFold(address, config.NoRegistry) || address == ""
}

// bindRegistry binds the listener of the schema registry if a setting of this start or of an earlier one gives its address.
func (b *binder) bindRegistry() (err error) {
	address, isFixed := b.ListenAddress(givenRegistry)
	if !isFixed {
		return nil
	}
	if isNone(address) {
		b.Addresses[givenRegistry] = config.NoRegistry
		return nil
	}
	if b.sockets.Registry, err = b.claims.bind(givenRegistry, address, true); err == nil {
		b.Addresses[givenRegistry] = boundAddress(address, b.sockets.Registry.Addr().String())
		b.sockets.RegistryAddr = b.Addresses[givenRegistry]
	}
	return err
}

// BindDefaultRegistry binds the listener of the schema registry on loopback, unless its address was given. addresses is the
// field of meta.json. The port moves at every start that finds it taken: the operator has not asked for it, and must not
// lose a broker by it. A node whose admin listener is to take any port does so here too.
func (s *Sockets) BindDefaultRegistry(settings, addresses map[string]string) (hasMoved bool, err error) {
	if _, isGiven := addresses[givenRegistry]; isGiven {
		return false, nil
	}
	address, isKnown := addresses[chosenRegistry]
	if _, port, _ := net.SplitHostPort(settings["admin.listener"]); !isKnown && port == "0" {
		address = "127.0.0.1:0"
	} else if !isKnown {
		address = config.Lookup(config.Broker, config.RegistryListener).Default
	}
	if s.Registry, err = (claims{}).bind(givenRegistry, address, false); err != nil {
		return false, err
	}
	s.RegistryAddr = s.Registry.Addr().String()
	if !isKnown {
		addresses[chosenRegistry] = s.RegistryAddr
	}
	return s.RegistryAddr != address && !strings.HasSuffix(address, ":0"), nil
}
