package node

import (
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
)

// These are the bytes of an idle connection, with the stack of its reader.
const plainConnectionBytes, tlsConnectionBytes = 8 << 10, 32 << 10

// httpConnectionBytes is the same for HTTP, whose connections keep their buffers. That takes 19 KiB
// without TLS.
const httpConnectionBytes = 32 << 10

// fitConnections returns the limits on connections for a node with some bytes of memory. Unless an
// operator has set max.connections, the connections of a listener get a third of them. A cluster
// without bounds on its memory only warns.
func fitConnections(s *settings.Broker, endpoints []sockets.Endpoint, memoryBytes int64) listen.Limits {
	limits := connectionLimits(&s.Clients)
	fitHTTPConnections(&limits, s, memoryBytes)
	each := int64(plainConnectionBytes)
	if slices.ContainsFunc(endpoints, func(e sockets.Endpoint) bool { return strings.HasSuffix(e.Protocol, "SSL") }) {
		each = tlsConnectionBytes
	}
	fitting := int(memoryBytes / 3 / each)
	if s.Clients.IsMaxConnectionsSet || fitting == 0 || fitting >= limits.Connections {
		return limits
	}
	limits.InMemory = fitting
	if s.Memory.Percent > 0 {
		limits.Connections = fitting
	}
	return limits
}

// fitHTTPConnections gives the registry and the admin listener a sixth of the memory each, on the
// same conditions.
func fitHTTPConnections(limits *listen.Limits, s *settings.Broker, memoryBytes int64) {
	fitting := int(memoryBytes / 6 / httpConnectionBytes)
	if s.Clients.IsMaxConnectionsSet || fitting >= listen.MaxHTTPConnections {
		return
	}
	limits.HTTPInMemory = fitting
	if s.Memory.Percent > 0 {
		limits.HTTP = fitting
	}
}
