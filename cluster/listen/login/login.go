// Package login authenticates the clients of a listener with SASL. It serves SaslHandshake and
// SaslAuthenticate. Besides these, a client may send only ApiVersions until it is authenticated.
//
//	new connection -> (ApiVersions) -> SaslHandshake -> SaslAuthenticate, once or more -> any request
//
// After a SaslHandshake of version 0, the client sends the messages of the mechanism without a
// request header.
//
// The session of a client that has authenticated with a token ends when the token expires. If
// connections.max.reauth.ms is set, every session ends after that time at the latest. The last
// response of the authentication says how long the session lasts. Before the session ends, the
// client authenticates anew on the same connection (KIP-368). If it does not, its next request
// after the end closes the connection. If the token has given groups to the client, the connection
// closes when the token expires, so that no waiting request outlasts the membership.
//
// Package listen does the TLS handshake first, with the keys of package tlskeys. With mTLS, the
// certificate gives the principal. Package sasl has the mechanisms, whose SCRAM credentials and
// delegation tokens come from the broker's metadata image. For each later request, package api
// authorizes the principal with package auth, and package quota says how long the client must wait.
//
// # What if
//
//   - a client sends any other request before it is authenticated: the connection closes, with a
//     log line;
//   - a client requests a mechanism that is not enabled: the response lists the enabled mechanisms,
//     and the connection closes;
//   - a client's credential is refused: after a delay that makes guessing slow, the client gets an
//     error without the reason, and the connection closes. A client that has sent a SaslHandshake
//     of version 0 gets no error: the connection only closes. The reason is logged;
//   - the credential of a client is changed or removed: its session ends, and its connection
//     closes. With the new credential the client can connect again;
//   - a client authenticates anew as another user, or with another mechanism: the client gets an
//     error, and the connection closes.
package login

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// minReauthInterval is the least time between the handshakes of two authentications on a
// connection.
const minReauthInterval = time.Second

// Options say how the clients of a listener authenticate.
type Options struct {
	// Mechanisms returns the mechanisms that are enabled now, in the order in which responses list
	// them.
	Mechanisms func() []sasl.Mechanism
	// MaxSession returns connections.max.reauth.ms for a mechanism. 0: a session lasts as long as
	// its credential.
	MaxSession func(mechanism string) time.Duration
	// FailureDelay is the time before the response to a failed authentication
	// (connection.failed.authentication.delay.ms).
	FailureDelay time.Duration
	// IsChanged reports whether the credential of a client was changed or removed after the given
	// time. It is called at the end of a login, with the time at which the login began. If it
	// returns true, the session ends at once. If IsChanged is nil, no credential is ever changed.
	IsChanged func(id listen.Identity, after time.Time) bool
	Log       *slog.Logger
	Now       func() time.Time // nil: time.Now
}

// Begin returns the authentication of a new connection, for [listen.Options].
func (o *Options) Begin(c *listen.Conn) listen.Authentication {
	return &authentication{opts: o, conn: c, log: o.Log.With("listener", c.Listener(), "peer", c.RemoteAddr())}
}

// authentication authenticates the client of one connection. Only the connection's reader goroutine
// uses it.
type authentication struct {
	opts        *Options
	conn        *listen.Conn
	log         *slog.Logger
	exchange    sasl.Exchange // of the authentication in progress; nil: there is none
	headerless  bool          // the client's messages of the exchange have no request header
	handshakeAt time.Time     // when the last exchange began
	// identity is the result of the last authentication that succeeded. Its Mechanism is "" if the
	// client has never been authenticated.
	identity sasl.Identity
	endsAt   time.Time   // of the session; zero: it does not end
	expiry   *time.Timer // ends the session of a client with groups; nil: there is none
}

func (s *authentication) now() time.Time {
	if s.opts.Now != nil {
		return s.opts.Now()
	}
	return time.Now()
}

// Handle implements [listen.Authentication].
func (s *authentication) Handle(r *listen.Request) bool {
	if r.IsSASLMessage() {
		s.answerMessage(r, r.Body)
		return true
	}
	switch r.Header.Key {
	case message.KeySASLHandshake:
		if s.exchange == nil && s.mayBegin() {
			s.handshake(r)
			return true
		}
	case message.KeySASLAuthenticate:
		if s.exchange != nil {
			m := &message.SASLAuthenticateRequest{}
			if err := m.Decode(r.Body, r.Header.Version); err != nil {
				r.Abort(err.Error())
				return true
			}
			s.answerMessage(r, m.AuthBytes)
			return true
		}
	case message.KeyAPIVersions:
		if s.exchange == nil {
			return false // clients request the supported versions before the handshake
		}
	}
	switch {
	case s.exchange != nil || s.identity.Mechanism == "":
		r.Abort("the client is not authenticated, and sent " + message.Name(r.Header.Key) + ": set security.protocol and sasl.mechanism on the client")
		return true
	case s.hasEnded():
		r.Abort("the session of the client has ended, and it did not authenticate again")
		return true
	}
	return false
}

// hasEnded reports whether the session is over. Its lifetime is measured by the monotonic clock,
// which stands still during a suspend. So the expiry of a token is also compared with the wall
// clock.
func (s *authentication) hasEnded() bool {
	if s.endsAt.IsZero() {
		return false
	}
	now := s.now()
	return now.After(s.endsAt) || !s.identity.Expires.IsZero() && now.Round(0).After(s.identity.Expires)
}

// mayBegin reports whether a handshake may begin an authentication now. If not, Handle passes the
// SaslHandshake request on like any other request, and the broker responds with ILLEGAL_SASL_STATE.
func (s *authentication) mayBegin() bool {
	return s.identity.Mechanism == "" || !s.endsAt.IsZero() && s.now().Sub(s.handshakeAt) >= minReauthInterval
}

// handshake serves SaslHandshake, and begins an exchange with the mechanism that the client names.
func (s *authentication) handshake(r *listen.Request) {
	m := &message.SASLHandshakeRequest{}
	if err := m.Decode(r.Body, r.Header.Version); err != nil {
		r.Abort(err.Error())
		return
	}
	answer := &message.SASLHandshakeResponse{Mechanisms: []string{}}
	mechanisms := s.opts.Mechanisms()
	for _, mechanism := range mechanisms {
		answer.Mechanisms = append(answer.Mechanisms, mechanism.Name())
	}
	i := slices.Index(answer.Mechanisms, m.Mechanism)
	if i < 0 || s.identity.Mechanism != "" && s.identity.Mechanism != m.Mechanism {
		s.log.Warn("client refused: its SASL mechanism is not enabled, or not the one that it used before", "mechanism", shorten(m.Mechanism), "enabled", answer.Mechanisms)
		answer.ErrorCode = wire.ErrUnsupportedSASLMechanism
		r.Reply(answer)
		s.conn.CloseAfterResponses()
		return
	}
	s.handshakeAt = s.now()
	s.exchange, s.headerless = mechanisms[i].Start(s.conn.Context()), r.Header.Version == 0
	if s.headerless {
		s.conn.ExpectSASLMessage()
	}
	r.Reply(answer)
}

// answerMessage passes a SASL message of the client to the exchange, and sends the response.
func (s *authentication) answerMessage(r *listen.Request, clientMessage []byte) {
	r.BeginWait() // exchange.Next may wait for its turn to derive keys from a password
	isLogged := s.exchange.Refusal() != nil
	response, done, err := s.exchange.Next(clientMessage)
	// Many clients close the connection instead of confirming a refusal, so it is logged at once.
	if refusal := s.exchange.Refusal(); refusal != nil {
		s.logRefusal(refusal)
	}
	if err == nil && done && s.identity.Mechanism != "" && s.exchange.Identity().Principal != s.identity.Principal {
		err = &principalChangeError{s.identity, s.exchange.Identity()}
	}
	if err != nil {
		if !isLogged {
			s.logRefusal(err)
		}
		s.refuse(r, err)
		return
	}
	answer := &message.SASLAuthenticateResponse{AuthBytes: response}
	if answer.AuthBytes == nil {
		answer.AuthBytes = []byte{}
	}
	if done {
		s.finish(answer)
	}
	if !s.headerless {
		r.Reply(answer)
		return
	}
	if !done {
		s.conn.ExpectSASLMessage()
	}
	r.ReplySASLMessage(response)
}

// finish records the client's identity and when its session ends. It puts the session's lifetime
// into the response.
func (s *authentication) finish(answer *message.SASLAuthenticateResponse) {
	s.identity, s.exchange = s.exchange.Identity(), nil
	id := listen.Identity{Principal: s.identity.Principal, Mechanism: s.identity.Mechanism, UsesDelegationToken: s.identity.UsesDelegationToken, TokenID: s.identity.TokenID}
	id.Groups = s.identity.Groups
	s.conn.SetIdentity(id)
	if s.opts.IsChanged != nil && s.opts.IsChanged(id, s.handshakeAt) {
		s.conn.EndSession("the credential was changed during the login")
	}
	now := s.now()
	if id.Groups != nil {
		s.endSessionAfter(s.identity.Expires.Sub(now))
	}
	lifetime := s.opts.MaxSession(s.identity.Mechanism)
	if !s.identity.Expires.IsZero() {
		if untilExpiry := max(s.identity.Expires.Sub(now), 0); lifetime <= 0 || untilExpiry < lifetime {
			lifetime = untilExpiry
		}
	} else if lifetime <= 0 {
		s.endsAt = time.Time{}
		return
	}
	s.endsAt = now.Add(lifetime)
	answer.SessionLifetimeMs = lifetime.Milliseconds()
}

// endSessionAfter ends the session after some time, unless it is called again before.
func (s *authentication) endSessionAfter(d time.Duration) {
	if s.expiry != nil {
		s.expiry.Reset(d)
		return
	}
	timer := time.AfterFunc(d, func() { s.conn.EndSession("its token has expired") })
	context.AfterFunc(s.conn.Context(), func() { timer.Stop() })
	s.expiry = timer
}

func (s *authentication) logRefusal(reason error) {
	s.log.Warn("client refused: authentication failed", "reason", reason)
}

// refuse sends an error after a delay that makes guessing slow, and closes the connection. If the
// exchange has no request headers, it only closes the connection.
func (s *authentication) refuse(r *listen.Request, err error) {
	delay := time.NewTimer(s.opts.FailureDelay)
	defer delay.Stop()
	select {
	case <-delay.C:
	case <-s.conn.Done():
	}
	if s.headerless {
		r.Abort("authentication failed")
		return
	}
	text := "Authentication failed"
	if e, ok := err.(interface{ ClientMessage(isReauth bool) string }); ok {
		text = e.ClientMessage(s.identity.Mechanism != "")
	}
	r.Reply(&message.SASLAuthenticateResponse{ErrorCode: wire.ErrSASLAuthenticationFailed, ErrorMessage: &text, AuthBytes: []byte{}})
	s.conn.CloseAfterResponses()
}

// principalChangeError is the error for a client that authenticates anew as another principal.
type principalChangeError struct{ before, now sasl.Identity }

func (e *principalChangeError) Error() string {
	return fmt.Sprintf("%s authenticated again as %s", e.before.Principal, e.now.Principal)
}

// ClientMessage returns the text for the client, in Kafka's words.
func (e *principalChangeError) ClientMessage(bool) string {
	return fmt.Sprintf("Cannot change principals during re-authentication from %s.%s: %s.%s",
		e.before.Principal.Type, e.before.Principal.Name, e.now.Principal.Type, e.now.Principal.Name)
}

// shorten returns the first 64 bytes of a text from a client, so that log lines stay short.
func shorten(s string) string { return s[:min(len(s), 64)] }
