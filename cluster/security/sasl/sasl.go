// Package sasl is the server's side of Kafka's SASL authentication: it takes a client's messages,
// returns the responses, and at the end the client's identity. It knows nothing of connections,
// frames and requests.
//
// A [Mechanism] is made once for a listener, from the listener's settings, by [New]. Every
// authentication of a client is an [Exchange] of its own:
//
//	mechanism, err := sasl.New("SCRAM-SHA-256", settings, sources)
//	exchange := mechanism.Start(ctx)
//	response, done, err := exchange.Next(message) // for each request, until done or err
//	exchange.Identity()                           // after done
//
// # Mechanisms
//
//	PLAIN          a password, against sasl.jaas.config and the stored SCRAM credentials
//	SCRAM-SHA-256  a proof of a password, against the stored credentials or delegation tokens
//	SCRAM-SHA-512  the same
//	OAUTHBEARER    a signed JWT, against the public keys of its issuer
//	GSSAPI         a ticket of Kerberos, against the broker's key in a keytab
//
// # Who may call what
//
// A Mechanism may be used by any number of goroutines, an Exchange by one at a time. Next does no
// network I/O. For GSSAPI it may read the keytab. For PLAIN it may derive keys from a password,
// which takes milliseconds of CPU. Only a few derivations run at one time, and Next waits for its
// turn. That wait ends after 10 s, or with the client's connection.
//
// # What if
//
//   - a message is malformed, repeated or out of order: Next returns an [*Error], and the exchange
//     is over;
//   - a client names a user that does not exist: the client is refused as with a wrong password.
//     With SCRAM it gets a made-up salt, and is refused after its proof;
//   - a SCRAM credential is changed: exchanges that have begun still use the former credential;
//   - the public keys of a token issuer cannot be fetched: the last keys stay in use, and Next does
//     not wait. The failure is reported to [Sources.Warn];
//   - the claim with the groups of a token cannot be read completely: the token is refused;
//   - a keytab is replaced: tickets are checked with the new keytab after a few seconds. If it
//     cannot be used, the last keytab stays in use, and the failure is reported to Sources.Warn.
//
// No password, key or token is ever part of an error, or of what fmt prints of these types.
package sasl

import (
	"context"
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

// The names of the mechanisms, as clients send them.
const (
	Plain       = "PLAIN"
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
	OAuthBearer = "OAUTHBEARER"
	GSSAPI      = "GSSAPI"
)

// Mechanisms are the names of all mechanisms.
var Mechanisms = []string{Plain, ScramSHA256, ScramSHA512, OAuthBearer, GSSAPI}

// maxMessageBytes limits the size of a client's message. The largest messages have a token in them,
// such as a JWT. Common HTTP servers accept tokens of up to 8 KiB. The limit here is eight times as
// large.
const maxMessageBytes = 64 << 10

// Mechanism authenticates clients in one way.
type Mechanism interface {
	// Name returns the mechanism's name, such as "PLAIN".
	Name() string
	// Start begins the authentication of one client. The context ends with the client's connection.
	Start(ctx context.Context) Exchange
	// Close ends the mechanism's goroutines, if it has any, and waits for their end.
	Close()
}

// Exchange is the server's side of one authentication.
type Exchange interface {
	// Next handles a message of the client, and returns the server's response. If done is true, the
	// client is authenticated, and Identity returns its identity. An error is always an [*Error].
	// After an error, and after done, Next returns an error for every further message.
	Next(message []byte) (response []byte, done bool, err error)
	// Identity returns the authenticated client. Until Next has returned true for done, it returns
	// the zero value.
	Identity() Identity
	// Refusal returns why the client is refused, if the last response of Next has told it so, and
	// the exchange only waits for its confirmation. Otherwise it returns nil.
	Refusal() error
}

// Identity is an authenticated client.
type Identity struct {
	Principal auth.Principal
	Mechanism string
	Expires   time.Time // when the client's JWT or delegation token expires; zero: it has neither
	// UsesDelegationToken is true if the client authenticated with a delegation token. Such a
	// client may not create further delegation tokens.
	UsesDelegationToken bool
	TokenID             string // of that delegation token
	// Groups is nil unless the mechanism is OAUTHBEARER and has [Sources.GroupsClaim].
	Groups *auth.Groups
}

// Sources has what a mechanism needs besides its settings. Its functions must be safe for
// concurrent use.
type Sources struct {
	// Credential returns a user's stored SCRAM credential, or nil if there is none. PLAIN checks
	// passwords against it too.
	Credential func(user string, mechanism metadata.ScramMechanism) *metadata.Credential
	// Token returns the delegation token with an id, together with its credential for the given
	// mechanism. It returns nil if there is no such token. If the function is nil, there are no
	// delegation tokens.
	Token func(id string, mechanism metadata.ScramMechanism) *Token
	// Secret is the key with which the salts for unknown users are computed. It must be the same on
	// all brokers of a cluster, and known to them alone. Otherwise a client could compute these
	// salts, or compare the salts of two brokers, and so find out which users exist. Nil: a random
	// key.
	Secret []byte
	// GroupsClaim is the claim of a JWT that has the groups of its user.
	GroupsClaim GroupsClaim
	// Now returns the current time. It decides whether a token has expired. Nil: time.Now.
	Now func() time.Time
	// Warn is called with errors that do not end the mechanism. For example, the keys of a token
	// issuer or a changed keytab could not be read. Nil: these errors are ignored.
	Warn func(error)
	// Duties gets the results of the reloads of an issuer's keys and of a keytab. It may be nil.
	Duties *background.TaskStatuses
}

// Token is a delegation token. Clients authenticate with its id as the user and its HMAC as the
// password.
type Token struct {
	Owner      auth.Principal
	Credential *metadata.Credential // its password is the HMAC in base64
	Expires    time.Time
}

// Error is the error of a failed authentication. Its text is for the operator.
// [Error.ClientMessage] returns the text for the client, which does not say what was wrong with the
// credential.
type Error struct {
	Mechanism  string
	User       string // the user that the client claims to be: at most 255 bytes, unchecked
	Reason     string // for the operator's log
	clientText string // the text for the client; "" stands for Kafka's general text
}

// Error returns the reason. It is for the operator, never for the client.
func (e *Error) Error() string {
	if e.User == "" {
		return e.Mechanism + ": " + e.Reason
	}
	return fmt.Sprintf("%s: user %q: %s", e.Mechanism, e.User, e.Reason)
}

// ClientMessage returns the text for the client, in Kafka's words. The parameter isReauth is true
// if the client was authenticated before on the same connection (KIP-368).
func (e *Error) ClientMessage(isReauth bool) string {
	switch {
	case e.clientText != "":
		return e.clientText
	case isReauth:
		return "Authentication failed during re-authentication due to invalid credentials with SASL mechanism " + e.Mechanism
	}
	return "Authentication failed during authentication due to invalid credentials with SASL mechanism " + e.Mechanism
}

// failure returns an Error without its mechanism, which [exchange.Next] adds.
func failure(user, clientText, reason string) *Error {
	return &Error{User: user[:min(len(user), 255)], clientText: clientText, Reason: reason}
}

// step handles the message that an exchange waits for. It returns the response and either the next
// step or the client's identity, or an error. If it returns an error and a next step, the response
// has the refusal, and that step handles the client's confirmation.
type step func(message []byte) (response []byte, next step, id *Identity, err *Error)

// exchange runs the steps of a mechanism one after the other. Each step handles one message and
// returns the next step. A message that is repeated or out of order is therefore passed to the
// wrong step, which returns an error.
type exchange struct {
	mechanism string
	next      step // nil: the exchange is over
	identity  Identity
	refusal   error // see [Exchange.Refusal]
}

// Next implements [Exchange].
func (x *exchange) Next(message []byte) (response []byte, done bool, err error) {
	step := x.next
	x.next, x.refusal = nil, nil
	var failed *Error
	var id *Identity
	switch {
	case step == nil:
		failed = failure("", "", "a message came after the end of the exchange")
	case len(message) > maxMessageBytes:
		failed = failure("", "", fmt.Sprintf("a message has %d bytes, and the limit is %d", len(message), maxMessageBytes))
	default:
		response, x.next, id, failed = step(message)
	}
	if failed != nil {
		failed.Mechanism = x.mechanism
		if x.next == nil {
			return nil, false, failed
		}
		x.refusal = failed
	}
	if id != nil {
		x.identity = *id
		x.identity.Mechanism = x.mechanism
	}
	return response, id != nil, nil
}

// Identity implements [Exchange].
func (x *exchange) Identity() Identity { return x.identity }

// Refusal implements [Exchange].
func (x *exchange) Refusal() error { return x.refusal }

// Settings returns the value that one of Kafka's settings, such as sasl.jaas.config, has for the
// mechanism and its listener. The setting may be given as
// listener.name.{listener}.{mechanism}.{name}, listener.name.{listener}.{name} or {name}. The first
// of these that is given has effect. If none is given, the default has effect. The function returns
// "" if the default is null.
type Settings func(name string) string

// New makes a mechanism from its settings. Errors name the setting that is wrong. The caller must
// close the mechanism at the end.
func New(mechanism string, settings Settings, sources Sources) (Mechanism, error) {
	if sources.Now == nil {
		sources.Now = time.Now
	}
	if sources.Warn == nil {
		sources.Warn = func(error) {}
	}
	if sources.Credential == nil {
		sources.Credential = func(string, metadata.ScramMechanism) *metadata.Credential { return nil }
	}
	var m Mechanism
	var err error
	switch mechanism {
	case Plain:
		m, err = newPlain(settings, sources)
	case ScramSHA256:
		m = newScram(mechanism, metadata.ScramSHA256, sources)
	case ScramSHA512:
		m = newScram(mechanism, metadata.ScramSHA512, sources)
	case OAuthBearer:
		m, err = newBearer(settings, sources)
	case GSSAPI:
		m, err = newKerberos(settings, sources)
	default:
		err = fmt.Errorf("sasl.enabled.mechanisms: there is no mechanism %s; want some of %v", mechanism, Mechanisms)
	}
	if err != nil {
		return nil, err // not m, which may be a typed nil
	}
	return m, nil
}
