package listen

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net/netip"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/wire"
)

// Options configure a listener. A field that is zero takes the default in brackets.
type Options struct {
	Name            string         // of the listener, as brokers advertise it ["PLAINTEXT"]
	Limits          *RequestLimits // replaces two of the following options while the listener runs [none]
	MaxProduceFrame int            // bytes of a Produce request [100 MiB]
	MaxOtherFrame   int            // bytes of any other request [8 MiB]
	MaxPipelined    int            // requests of one connection in work [64]
	Limiter         *Limiter       // of connections [one with the defaults of Limits]
	IdleTimeout     time.Duration  // without a request in work, and without a byte read or written [10 min]
	WriteTimeout    time.Duration  // for the write of a batch of responses; see minProgressBytes [30 s]
	BudgetWait      time.Duration  // for a frame that waits until bytes of Budget are free [10 s]
	PartialTimeout  time.Duration  // from the first byte of a frame to its last; see minProgressBytes [30 s]
	Budget          *Budget        // limits the bytes of requests in work; listeners may share it [64 MiB]
	// SetupBudget takes the place of Budget for clients that are not authenticated yet. So they
	// cannot hold the memory that other clients need [a sixteenth of Budget, at least 1 MiB].
	SetupBudget *Budget
	Log         *slog.Logger // [discard]
	ProduceKey  wire.APIKey  // the key that MaxProduceFrame applies to [0]
	SmallFrame  int          // Produce requests up to this size take nothing from Budget [16 KiB]
	// MayOverlap reports whether a request may be handled while the previous one, and all that this
	// one overlaps, await their responses [never].
	MayOverlap func(previous, key wire.APIKey) bool
	// ObserveConnection is called with the number of open connections when it has changed.
	ObserveConnection func(open int)
	// Observer is notified of requests and responses [none].
	Observer Observer
	// TLS returns the TLS configuration for a new connection. If the function is nil, the listener
	// does not use TLS.
	TLS func() *tls.Config
	// Proxies are the peers that begin each connection with a header of the PROXY protocol [none].
	Proxies []netip.Prefix
	// Route is called with the server name of each new connection, which needs TLS [all are served here].
	Route Route
	// Authenticate begins the authentication of a new connection. If the function is nil, the
	// listener serves any client.
	Authenticate func(c *Conn) Authentication
	// SetupTimeout is how long a connection may take for the TLS handshake and its authentication
	// together. The default is the longest that librdkafka and the Java client wait for a connection [30 s].
	SetupTimeout time.Duration
	// CertificatePrincipal returns the principal of a client certificate. If the function is nil,
	// the principal's name is the certificate's whole distinguished name. With Authenticate,
	// clients get no principal from their certificate.
	CertificatePrincipal func(c *x509.Certificate) (auth.Principal, error)
}

func (o Options) withDefaults() Options {
	setDefault(&o.Name, "PLAINTEXT")
	setDefault(&o.MaxProduceFrame, 100<<20)
	setDefault(&o.MaxOtherFrame, 8<<20)
	setDefault(&o.MaxPipelined, 64)
	setDefault(&o.IdleTimeout, 10*time.Minute)
	setDefault(&o.WriteTimeout, 30*time.Second)
	setDefault(&o.BudgetWait, 10*time.Second)
	setDefault(&o.PartialTimeout, 30*time.Second)
	setDefault(&o.SmallFrame, 16<<10)
	setDefault(&o.SetupTimeout, 30*time.Second)
	if o.MayOverlap == nil {
		o.MayOverlap = func(_, _ wire.APIKey) bool { return false }
	}
	if o.Budget == nil {
		o.Budget = NewBudget(64 << 20)
	}
	if o.SetupBudget == nil {
		o.SetupBudget = NewBudget(max(o.Budget.total/16, 1<<20))
	}
	if o.Limiter == nil {
		o.Limiter = NewLimiter(Limits{})
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return o
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
