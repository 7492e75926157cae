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

// BindDefaultRegistry binds the listener of the schema registry, unless its address was given. addresses is the
// field of meta.json. The port moves at every start that finds it taken: the operator has not asked for it, and must not
// lose a broker by it.
func (s *Sockets) BindDefaultRegistry(settings, addresses map[string]string, isOnAllAddresses bool) (hasMoved bool, err error) {
	if _, isGiven := addresses[givenRegistry]; isGiven {
		return false, nil
	}
	address := defaultRegistryAddress(settings, addresses, isOnAllAddresses)
	if s.Registry, err = (claims{}).bind(givenRegistry, address, false); err != nil {
		return false, err
	}
	s.RegistryAddr = boundAddress(address, s.Registry.Addr().String())
	if _, isKnown := addresses[chosenRegistry]; !isKnown {
		addresses[chosenRegistry] = s.RegistryAddr
	}
	return s.RegistryAddr != address && !strings.HasSuffix(address, ":0"), nil
}

// defaultRegistryAddress returns the address that the node chose at its first start, or else chooses one. A node whose
// admin listener is to take any port does so here too.
func defaultRegistryAddress(settings, addresses map[string]string, isOnAllAddresses bool) string {
	if address, isKnown := addresses[chosenRegistry]; isKnown {
		return address
	}
	if _, port, _ := net.SplitHostPort(settings["admin.listener"]); port == "0" {
		return "127.0.0.1:0"
	}
	address := config.Lookup(config.Broker, config.RegistryListener).Default
	if isOnAllAddresses {
		return address[strings.LastIndexByte(address, ':'):]
	}
	return address
}
