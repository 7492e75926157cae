package protection

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cluster/serve/api"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

// Options has what the protection needs of its node.
type Options struct {
	Data string // the data directory
	// Found, Join and Secure say how the node starts. Authority is from the token with which it joins.
	Found, Join, Secure bool
	Authority           []byte
	RequireSecure       bool              // the node serves only in a secure cluster
	AdminPassword       string            // "": the founder draws one
	Secret              []byte            // of the cluster; nil: none
	Settings            map[string]string // that the node was started with

	Log        *slog.Logger
	Context    context.Context // ends when the node begins to stop
	Background *sync.WaitGroup // gets the goroutines that end with Context
	Sockets    *sockets.Sockets
	Image      func() *metadata.Image // is not called before the metadata is open
	Now        func() time.Time       // by which the tokens of logins expire; nil: time.Now
	// Serving returns the handlers and the listeners for clients; nil until all listeners are open.
	Serving func() (*api.Broker, []*listen.Listener)

	Duties *background.TaskStatuses // may be nil
}

// Security has the keys, certificates and logins with which a node protects its listeners.
type Security struct {
	opts Options

	// authority issues the certificates that nodes show to clients; nil: the cluster is not a
	// secure one.
	authority    *tlskeys.Authority
	Hosts        []string                         // see OwnHosts
	issuedAt     time.Time                        // of the node's certificate; after the start, only RenewCertificate uses it
	Certificates []func() measure.Certificate     // see watchKeys
	Keys         map[string]*tlskeys.ListenerKeys // by the name of the listener
	protections  []protection                     // in the order of the endpoints
	// credentials knows which credentials were changed, so that the node can end the sessions that
	// began with them.
	credentials credentialChanges
}

// New returns a protection that has read no keys yet.
func New(o Options) *Security { return &Security{opts: o} }

// IsSecure reports whether the cluster was founded as a secure one.
func (s *Security) IsSecure() bool { return s.authority != nil }

// OfEndpoint returns the protection of a listener for clients, by its index in the endpoints.
func (s *Security) OfEndpoint(i int) *protection {
	if i >= len(s.protections) { // a test has replaced the sockets
		return &protection{}
	}
	return &s.protections[i]
}

// Close closes the mechanisms of all listeners.
func (s *Security) Close() {
	for i := range s.protections {
		s.protections[i].close()
	}
}
