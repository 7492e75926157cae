package cluster

import (
	"log/slog"
	"time"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/metadata"
)

// security has the keys, certificates and logins with which a node protects its listeners.
type security struct {
	config   *Config
	settings *brokerSettings
	log      *slog.Logger
	run      *runState
	sockets  *sockets
	clients  *clients
	image    func() *metadata.Image // must not be called before the metadata is open

	// authority issues the certificates that nodes show to clients; nil: the cluster is not a
	// secure one.
	authority    *tlskeys.Authority
	hosts        []string                     // see ownHosts
	issuedAt     time.Time                    // of the node's certificate; after the start, only renewCertificate uses it
	certificates []func() measure.Certificate // see watchKeys
	// credentials knows which credentials were changed, so that the node can end the sessions that
	// began with them.
	credentials credentialChanges
}
