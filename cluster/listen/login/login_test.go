package login

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/tests/support/wallclock"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// fakeMechanism accepts a client that sends the name of a user and then "secret".
type fakeMechanism struct {
	name    string
	expires func() time.Time // when the credential expires; nil: never
	groups  *auth.Groups
}

func (m fakeMechanism) Name() string                        { return m.name }
func (m fakeMechanism) Start(context.Context) sasl.Exchange { return &fakeExchange{mechanism: m} }
func (fakeMechanism) Close()                                {}

type fakeExchange struct {
	mechanism fakeMechanism
	user      string
}

func (e *fakeExchange) Next(b []byte) ([]byte, bool, error) {
	switch {
	case e.user == "":
		e.user = string(b)
		return []byte("and?"), false, nil
	case string(b) == "secret":
		return nil, true, nil
	}
	return nil, false, &sasl.Error{Mechanism: e.mechanism.name, User: e.user, Reason: "wrong password"}
}

func (*fakeExchange) Refusal() error { return nil }

func (e *fakeExchange) Identity() sasl.Identity {
	id := sasl.Identity{Principal: auth.User(e.user), Mechanism: e.mechanism.name, Groups: e.mechanism.groups}
	if e.mechanism.expires != nil {
		id.Expires = e.mechanism.expires()
	}
	return id
}

type handlerFunc func(*listen.Request)

func (f handlerFunc) Handle(r *listen.Request) { f(r) }

// client is the client's side of a connection.
type client struct {
	t *testing.T
	net.Conn
}

// start starts a listener with the given mechanisms, by default ONE and TWO, and connects a client
// to it. To show a test which principal the client has, the listener responds to a Heartbeat with a
// number in ThrottleTimeMs: the length of the principal's name.
func start(t *testing.T, o Options, mechanisms ...fakeMechanism) client {
	t.Helper()
	if len(mechanisms) == 0 {
		mechanisms = []fakeMechanism{{name: "ONE"}, {name: "TWO"}}
	}
	others := o.Mechanisms
	o.Mechanisms = func() (list []sasl.Mechanism) {
		if others != nil {
			list = others()
		}
		for _, m := range mechanisms {
			list = append(list, m)
		}
		return list
	}
	if o.MaxSession == nil {
		o.MaxSession = func(string) time.Duration { return 0 }
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	n, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := listen.Serve(n, handlerFunc(func(r *listen.Request) {
		if r.Header.Key == message.KeySASLHandshake {
			r.Reply(&message.SASLHandshakeResponse{ErrorCode: wire.ErrIllegalSASLState})
			return
		}
		r.Reply(&message.HeartbeatResponse{ThrottleTimeMs: int32(len(r.Caller().Principal.Name))})
	}), listen.Options{Authenticate: o.Begin})
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = l.Close(ctx)
	})
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(20 * time.Second))
	return client{t, c}
}

// sendFrame sends bytes after their length, and returns the frame of the response. It returns nil
// if the connection was closed.
func (c client) sendFrame(b []byte) []byte {
	c.t.Helper()
	if _, err := c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...)); err != nil {
		return nil
	}
	head := make([]byte, 4)
	if _, err := io.ReadFull(c, head); err != nil {
		if netErr := net.Error(nil); errors.As(err, &netErr) && netErr.Timeout() {
			c.t.Fatal("the broker neither answers nor closes the connection")
		}
		return nil
	}
	out := make([]byte, binary.BigEndian.Uint32(head))
	if _, err := io.ReadFull(c, out); err != nil {
		c.t.Fatal(err)
	}
	return out
}

// call sends a request and decodes the response. It returns false if the connection was closed.
func (c client) call(m message.Request, version int16, answer message.Response) bool {
	c.t.Helper()
	h := message.RequestHeader{Key: m.APIKey(), Version: version, CorrelationID: 7, ClientID: new(string)}
	b := c.sendFrame(m.AppendTo(h.AppendTo(nil), version))
	if b == nil {
		return false
	}
	if err := answer.Decode(b[message.ResponseHeaderSize(m.APIKey(), version):], version); err != nil {
		c.t.Fatal(err)
	}
	return true
}

// handshake sends SaslHandshake, and returns the error code of the response.
func (c client) handshake(mechanism string, version int16) wire.ErrorCode {
	c.t.Helper()
	a := &message.SASLHandshakeResponse{}
	if !c.call(&message.SASLHandshakeRequest{Mechanism: mechanism}, version, a) {
		c.t.Fatal("the handshake closed the connection")
	}
	if a.ErrorCode != wire.ErrIllegalSASLState && !slices.Contains(a.Mechanisms, "ONE") {
		c.t.Errorf("the response to the handshake has mechanisms %v, want ONE among them", a.Mechanisms)
	}
	return a.ErrorCode
}

// authenticate sends a message of the mechanism with SaslAuthenticate. It returns nil if the
// connection was closed.
func (c client) authenticate(s string) *message.SASLAuthenticateResponse {
	c.t.Helper()
	a := &message.SASLAuthenticateResponse{}
	if !c.call(&message.SASLAuthenticateRequest{AuthBytes: []byte(s)}, 2, a) {
		return nil
	}
	return a
}

// login authenticates the client as a user, and returns the last response.
func (c client) login(user string) *message.SASLAuthenticateResponse {
	c.t.Helper()
	if code := c.handshake("ONE", 1); code != wire.ErrNone {
		c.t.Fatalf("handshake: got error code %v, want none", code)
	}
	if a := c.authenticate(user); a == nil || string(a.AuthBytes) != "and?" {
		c.t.Fatalf("response to the first message of the exchange: got %+v, want \"and?\"", a)
	}
	return c.authenticate("secret")
}

// heartbeat sends a Heartbeat, and returns the length of the name of the client's principal. It
// returns -1 if the connection is closed.
func (c client) heartbeat() int {
	c.t.Helper()
	a := &message.HeartbeatResponse{}
	if !c.call(&message.HeartbeatRequest{GroupID: "g"}, 1, a) {
		return -1
	}
	return int(a.ThrottleTimeMs)
}

func TestAClientThatAuthenticatesIsServed(t *testing.T) {
	c := start(t, Options{})
	if a := c.login("alice"); a == nil || a.ErrorCode != wire.ErrNone || a.SessionLifetimeMs != 0 {
		t.Fatalf("login: got %+v, want success without a lifetime", a)
	}
	if got := c.heartbeat(); got != len("alice") {
		t.Errorf("after the login, the handler saw a name of %d letters, want alice's", got)
	}
	if code := c.handshake("ONE", 1); code != wire.ErrIllegalSASLState {
		t.Errorf("a second handshake in a session without an end: got %v, want ILLEGAL_SASL_STATE", code)
	}
}

// Clients older than Kafka 1.0 send the messages of the mechanism without a request header.
func TestAnOldClientAuthenticatesWithBareMessages(t *testing.T) {
	c := start(t, Options{})
	if code := c.handshake("ONE", 0); code != wire.ErrNone {
		t.Fatalf("handshake: got error code %v, want none", code)
	}
	if b := c.sendFrame([]byte("alice")); string(b) != "and?" {
		t.Fatalf("got response %q, want \"and?\"", b)
	}
	if b := c.sendFrame([]byte("secret")); b == nil || len(b) != 0 {
		t.Fatalf("got response %q, want an empty one", b)
	}
	if got := c.heartbeat(); got != len("alice") {
		t.Errorf("after the login, the handler saw a name of %d letters, want alice's", got)
	}
}

func TestClientsThatDoNotAuthenticateAreRefused(t *testing.T) {
	for name, isRefused := range map[string]func(c client) bool{
		"a request before the handshake": func(c client) bool { return c.heartbeat() == -1 },
		"a request within the exchange": func(c client) bool {
			return c.handshake("ONE", 1) == wire.ErrNone && c.authenticate("alice") != nil && c.heartbeat() == -1
		},
		"an unknown mechanism": func(c client) bool {
			return c.handshake("THREE", 1) == wire.ErrUnsupportedSASLMechanism && c.heartbeat() == -1
		},
		"a wrong password": func(c client) bool {
			c.handshake("ONE", 1)
			c.authenticate("alice")
			a := c.authenticate("guess")
			return a != nil && a.ErrorCode == wire.ErrSASLAuthenticationFailed && a.ErrorMessage != nil && c.heartbeat() == -1
		},
		"a wrong password, sent without a request header": func(c client) bool {
			c.handshake("ONE", 0)
			c.sendFrame([]byte("alice"))
			return c.sendFrame([]byte("guess")) == nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			if !isRefused(start(t, Options{FailureDelay: time.Millisecond})) {
				t.Error("want the client refused, and its connection closed")
			}
		})
	}
}

// If a session has an end, only another login of the same principal prolongs it. Without that
// login, the session ends.
func TestSessionsEnd(t *testing.T) {
	now := time.Now()
	options := Options{Now: func() time.Time { return now }, MaxSession: func(string) time.Duration { return time.Minute }}
	c := start(t, options)
	if a := c.login("alice"); a == nil || a.SessionLifetimeMs != 60_000 {
		t.Fatalf("login: got %+v, want a lifetime of a minute", a)
	}
	now = now.Add(59 * time.Second)
	if a := c.login("alice"); a == nil || a.ErrorCode != wire.ErrNone {
		t.Fatalf("a second login of the same principal: got %+v, want success", a)
	}
	now = now.Add(59 * time.Second)
	if got := c.heartbeat(); got != len("alice") {
		t.Fatalf("in the prolonged session, the handler saw a name of %d letters, want alice's", got)
	}
	if a := c.login("mallory"); a == nil || a.ErrorCode != wire.ErrSASLAuthenticationFailed {
		t.Errorf("a second login of another principal: got %+v, want it refused", a)
	}
	c = start(t, options)
	c.login("alice")
	now = now.Add(61 * time.Second)
	if c.heartbeat() != -1 {
		t.Error("a request was served after the end of the session, want the connection closed")
	}
	c = start(t, options, fakeMechanism{name: "ONE", expires: func() time.Time { return now.Add(10 * time.Second) }})
	if a := c.login("alice"); a == nil || a.SessionLifetimeMs != 10_000 {
		t.Errorf("login with a credential that ends in 10 s: got %+v, want a lifetime of 10 s", a)
	}
}

func TestASessionEndsWithItsTokenAfterASuspend(t *testing.T) {
	now := time.Now()
	expires := now.Round(0).Add(time.Hour)
	c := start(t, Options{Now: func() time.Time { return now }}, fakeMechanism{name: "ONE", expires: func() time.Time { return expires }})
	c.login("alice")
	if c.heartbeat() == -1 {
		t.Fatal("the connection is closed, want it served while the token is valid")
	}
	now = wallclock.Step(now, 2*time.Hour)
	if c.heartbeat() != -1 {
		t.Error("a request was served an hour after the token's expiry, want the connection closed")
	}
}

// logLines passes each line of a log to a channel.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// The log says why a token is refused before the client confirms the refusal, and says it once.
func TestARefusedTokenIsLoggedAtOnce(t *testing.T) {
	bearer, err := sasl.New(sasl.OAuthBearer, func(name string) string {
		return map[string]string{"sasl.server.callback.handler.class": "OAuthBearerUnsecuredValidatorCallbackHandler"}[name]
	}, sasl.Sources{})
	if err != nil {
		t.Fatal(err)
	}
	lines := make(logLines, 10)
	c := start(t, Options{Mechanisms: func() []sasl.Mechanism { return []sasl.Mechanism{bearer} }, Log: slog.New(slog.NewTextHandler(lines, nil))})
	c.handshake(sasl.OAuthBearer, 1)
	c.authenticate("n,,\x01auth=Bearer nonsense\x01\x01")
	if len(lines) != 1 || !strings.Contains(<-lines, "token is malformed") {
		t.Error("the log lacks the reason, want it before the confirmation")
	}
	if a := c.authenticate("\x01"); a == nil || a.ErrorCode != wire.ErrSASLAuthenticationFailed || len(lines) != 0 {
		t.Errorf("the confirmation got %+v and %d more log lines, want a refusal and none", a, len(lines))
	}
}
