package listen

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/wire"
)

// Identity is the client of a connection, as it was authenticated.
type Identity struct {
	Principal           auth.Principal
	Mechanism           string       // a SASL mechanism, or "SSL" for a client certificate
	UsesDelegationToken bool         // the client authenticated with a delegation token
	TokenID             string       // of that token
	Groups              *auth.Groups // see [auth.Caller]
}

// Authentication authenticates the client of one connection. The reader goroutine calls it.
type Authentication interface {
	// Handle returns true if it completes the request itself: because the request is part of the
	// authentication, or because the client may not send it yet. If Handle returns false, the
	// request is passed to the [Handler].
	Handle(r *Request) bool
}

// anonymous is the client of a connection that was not authenticated.
var anonymous = &Identity{Principal: auth.Anonymous}

// setupError is the reason why a connection ended before its client was known.
type setupError struct{ reason string }

func (e *setupError) Error() string { return e.reason }

// SetIdentity sets the identity of the client. It may be called again, when a client authenticates
// anew.
func (c *Conn) SetIdentity(id Identity) { c.identity.Store(&id) }

// IsAuthenticated reports whether SetIdentity was called.
func (c *Conn) IsAuthenticated() bool { return c.identity.Load() != nil }

// isKnown reports whether the client is authenticated, or need not be.
func (c *Conn) isKnown() bool { return c.authentication == nil || c.IsAuthenticated() }

// CloseAfterResponses closes the connection once all requests that were read have their responses.
func (c *Conn) CloseAfterResponses() { c.closeAfterResponses() }

// sessionEndTimeout is how long requests that were read may take after the end of a session.
// Without it, a JoinGroup request that waits for other members could keep the connection open for
// minutes.
const sessionEndTimeout = 5 * time.Second

// EndSession ends the connection of a client that may not use it any more. Requests that were read
// are completed, and no others are read. [Conn.Session] is cancelled at once, so that the handler
// can complete those that wait.
func (c *Conn) EndSession(reason string) {
	c.listener.opts.Log.Info("session of a client ended", "listener", c.Listener(), "peer", c.RemoteAddr(), "reason", reason)
	c.endSession()
	c.closeAfterResponses()
	time.AfterFunc(sessionEndTimeout, c.close)
}

// Session is cancelled when the client may not use the connection any more, or the connection is
// closed.
func (c *Conn) Session() context.Context { return c.session }

// EndSessions calls the function hasEnded with the identity of each authenticated client. If the
// function returns true, EndSessions calls [Conn.EndSession] for that client.
func (s *Listener) EndSessions(reason string, hasEnded func(Identity) bool) {
	for _, c := range s.openConns() {
		if id := c.identity.Load(); id != nil && hasEnded(*id) {
			c.EndSession(reason)
		}
	}
}

// ExpectSASLMessage makes the reader treat the next frame as a bare message of a SASL mechanism,
// without a request header. Clients send such frames after a SaslHandshake request of version 0.
// The resulting request has the message as its Body, and is answered by [Request.ReplySASLMessage].
func (c *Conn) ExpectSASLMessage() { c.expectsSASLMessage = true }

// Caller returns the client that sent the request.
func (r *Request) Caller() auth.Caller {
	if r.relayed != nil {
		return r.relayed.caller
	}
	id := r.Conn.identity.Load()
	if id == nil {
		id = anonymous
	}
	caller := auth.Caller{Principal: id.Principal, Host: r.RemoteIP(), Listener: r.Listener(), Mechanism: id.Mechanism, UsesDelegationToken: id.UsesDelegationToken}
	caller.Groups = id.Groups
	if r.Header.ClientID != nil {
		caller.ClientID = *r.Header.ClientID
	}
	return caller
}

// IsSASLMessage reports whether the request is a bare message of a SASL mechanism. See
// [Conn.ExpectSASLMessage].
func (r *Request) IsSASLMessage() bool { return r.isSASLMessage }

// ReplySASLMessage completes the request with a bare message of a SASL mechanism.
func (r *Request) ReplySASLMessage(b []byte) {
	r.out = GetBuffer(4 + len(b))
	r.out.B = append(wire.AppendInt32(r.out.B, int32(len(b))), b...)
	r.pieces = append(r.pieces[:0], Piece{Bytes: r.out.B})
	r.finishReply()
}
