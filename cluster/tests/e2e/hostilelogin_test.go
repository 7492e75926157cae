package e2e

import (
	"crypto/tls"
	"encoding/base64"
	bigendian "encoding/binary" // this package has a function with the name binary
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Clients without a password misbehave at listeners with SASL, in the TLS handshake and in the
// login.
func TestHostileClientsBeforeLogin(t *testing.T) {
	tier.Second(t)
	l := newHostileLoad(t)
	s := l.startSecured(t)
	l.actions = map[string]func(*rand.Rand){}
	for name, send := range handshakeBytes(t) {
		l.actions[name] = func(r *rand.Rand) { sendHostile(dialHostile(s.addresses["SASL_SSL"], hostileWait), send(r)) }
	}
	l.actions["TLS, then nothing"] = func(*rand.Rand) { sendHostile(s.dialHostile("SASL_SSL", 3*time.Second), nil) }
	l.actions["closes at once"] = func(r *rand.Rand) {
		if c := dialHostile(s.addresses[anyListener(r)], hostileWait); c != nil {
			c.Close()
		}
	}
	for _, frames := range []map[string]func(*rand.Rand) []byte{hostileFrames, framesBeforeLogin} {
		for name, frame := range frames {
			l.actions[name] = func(r *rand.Rand) { sendHostile(s.dialHostile(anyListener(r), hostileWait), frame(r)) }
		}
	}
	for _, mechanism := range allMechanisms {
		for name, text := range saslMessages {
			l.actions[mechanism+" "+name] = func(r *rand.Rand) { s.loginWith(r, mechanism, text(r)) }
		}
	}
	for _, mechanism := range []string{mechanism256, mechanism512} {
		l.actions[mechanism+" wrong proof"] = s.wrongProofSender(mechanism)
	}
	l.run(t, 64<<10) // 64 MiB
}

// startSecured starts a node with TLS and SASL. The good client is alice. Now and then she logs in
// on a new connection.
func (l *hostileLoad) startSecured(t *testing.T, args ...string) *securedNode {
	t.Helper()
	s := startSecuredNodeWithPrefix(t, l.commandPrefix, append(args, hostileSettings...)...)
	l.node = s.process
	alice := s.configFor("SASL_SSL", mechanism512)
	options := kgoOptions(t, alice)
	serve, served := goodClient(l.ctx, t, "sasl-good", options...), 0
	l.good = func() {
		serve()
		if served++; served%50 != 0 {
			return
		}
		c, err := kgo.NewClient(options...)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := c.Ping(l.ctx); err != nil {
			t.Fatalf("the good client cannot log in anew: %v", err)
		}
	}
	return s
}

// anyListener returns the name of a listener with SASL.
func anyListener(r *rand.Rand) string {
	return []string{"SASL_PLAINTEXT", "SASL_SSL"}[r.IntN(2)]
}

// dialHostile connects to a listener, like the function dialHostile. If the listener has TLS, it
// makes the handshake.
func (s *securedNode) dialHostile(listener string, usable time.Duration) net.Conn {
	c := dialHostile(s.addresses[listener], usable)
	if c == nil || !strings.HasSuffix(listener, "SSL") {
		return c
	}
	secured := tls.Client(c, &tls.Config{InsecureSkipVerify: true})
	if secured.Handshake() != nil {
		c.Close()
		return nil
	}
	return secured
}

// handshakeBytes returns functions that return the first bytes for a listener with TLS. None of
// them lead to a complete handshake.
func handshakeBytes(t *testing.T) map[string]func(*rand.Rand) []byte {
	t.Helper()
	hello := clientHello(t)
	return map[string]func(*rand.Rand) []byte{
		"no TLS handshake":         func(*rand.Rand) []byte { return nil },
		"plain request":            func(*rand.Rand) []byte { return completeFrame(message.KeyAPIVersions, 0, nil) },
		"plain random bytes":       hostileFrames["random bytes"],
		"first part of a hello":    func(r *rand.Rand) []byte { return hello[:r.IntN(len(hello))] },
		"hello, then random bytes": func(r *rand.Rand) []byte { return append(hello[:len(hello):len(hello)], randomBytes(r, 5000)...) },
		"changed hello": func(r *rand.Rand) []byte {
			b := append([]byte(nil), hello...)
			for range 1 + r.IntN(5) {
				b[5+r.IntN(len(b)-5)] = byte(r.Uint32())
			}
			return b
		},
		"hello of 16 MiB": func(r *rand.Rand) []byte {
			// A ClientHello that claims 2^24-1 bytes, in records of 16 KiB.
			var b []byte
			for range 20 {
				b = append(append(b, 22, 3, 1, 0x40, 0), randomBytes(r, 16<<10)...)
			}
			copy(b[5:], []byte{1, 0xff, 0xff, 0xff})
			return b
		},
	}
}

// clientHello returns the first message of a TLS handshake.
func clientHello(t *testing.T) []byte {
	t.Helper()
	client, server := net.Pipe()
	defer server.Close()
	go func() {
		defer client.Close()
		_ = tls.Client(client, &tls.Config{InsecureSkipVerify: true}).Handshake() // fails when server is closed
	}()
	b := make([]byte, 5)
	if _, err := io.ReadFull(server, b); err != nil {
		t.Fatal(err)
	}
	b = append(b, make([]byte, bigendian.BigEndian.Uint16(b[3:]))...)
	if _, err := io.ReadFull(server, b[5:]); err != nil {
		t.Fatal(err)
	}
	return b
}

// framesBeforeLogin has requests that a client must not send before its login, and bad requests of
// the login.
var framesBeforeLogin = map[string]func(r *rand.Rand) []byte{
	"metadata":       func(*rand.Rand) []byte { return requestFrame(&message.MetadataRequest{}, 9) },
	"4 MiB produced": func(*rand.Rand) []byte { return completeFrame(message.KeyProduce, 8, make([]byte, 4<<20)) },
	"60 KiB produced": func(*rand.Rand) []byte {
		return completeFrame(message.KeyProduce, 8, make([]byte, 60<<10))
	},
	"handshake claims 100 MiB": func(*rand.Rand) []byte {
		return append(frameStart(100<<20, message.KeySASLHandshake, 1), make([]byte, 200<<10)...)
	},
	"handshake with a long name": func(*rand.Rand) []byte {
		return requestFrame(&message.SASLHandshakeRequest{Mechanism: strings.Repeat("x", 30_000)}, 1)
	},
	"torn handshake": func(r *rand.Rand) []byte {
		b := requestFrame(&message.SASLHandshakeRequest{Mechanism: mechanismPlain}, 1)
		return b[:r.IntN(len(b))]
	},
	"authenticates without a handshake": func(r *rand.Rand) []byte {
		return requestFrame(&message.SASLAuthenticateRequest{AuthBytes: randomBytes(r, 60_000)}, 2)
	},
	"torn authenticate": func(r *rand.Rand) []byte {
		b := requestFrame(&message.SASLHandshakeRequest{Mechanism: mechanism512}, 1)
		return append(b, append(frameStart(65<<10, message.KeySASLAuthenticate, 2), randomBytes(r, 64<<10)...)...)
	},
	// In the next two items, the SaslHandshake request has version 0. After such a handshake, the
	// client sends the messages of the mechanism with their length, but without the header of a
	// request.
	"message without a header claims 2 GiB": func(*rand.Rand) []byte {
		return wire.AppendInt32(requestFrame(&message.SASLHandshakeRequest{Mechanism: mechanism512}, 0), 1<<31-1)
	},
	"torn message without a header": func(r *rand.Rand) []byte {
		b := wire.AppendInt32(requestFrame(&message.SASLHandshakeRequest{Mechanism: mechanism512}, 0), 66<<10)
		return append(b, randomBytes(r, 65<<10)...)
	},
}

// saslMessages has messages that begin a login. None of these logins succeeds.
var saslMessages = map[string]func(r *rand.Rand) string{
	"random bytes":   func(r *rand.Rand) string { return string(randomBytes(r, 1000)) },
	"60 KiB":         func(r *rand.Rand) string { return "n,,n=alice,r=" + strings.Repeat("x", 60<<10) },
	"nothing":        func(*rand.Rand) string { return "" },
	"wrong password": func(r *rand.Rand) string { return fmt.Sprintf("\x00alice\x00guess%d", r.Uint64()) },
	"unknown user":   func(r *rand.Rand) string { return fmt.Sprintf("\x00user%d\x00guess", r.Uint64()) },
	"bad token": func(r *rand.Rand) string {
		part := base64.RawURLEncoding.EncodeToString
		return "n,,\x01auth=Bearer " + part([]byte(`{"alg":"ES256","kid":"k"}`)) + "." + part([]byte(`{"sub":"alice"}`)) + "." + part(randomBytes(r, 64)) + "\x01\x01"
	},
}

// loginWith begins a login, and sends the first message of the mechanism. It waits until the node
// closes the connection.
func (s *securedNode) loginWith(r *rand.Rand, mechanism, text string) {
	c := s.dialHostile(anyListener(r), 2*time.Second)
	if c == nil {
		return
	}
	if roundTrip(c, &message.SASLHandshakeRequest{Mechanism: mechanism}, 1, &message.SASLHandshakeResponse{}) != nil {
		c.Close()
		return
	}
	sendHostile(c, requestFrame(&message.SASLAuthenticateRequest{AuthBytes: []byte(text)}, 2))
}

// wrongProofSender returns a function that begins a login as alice with SCRAM. It then sends random
// bytes as the proof that it knows her password.
func (s *securedNode) wrongProofSender(mechanism string) func(r *rand.Rand) {
	return func(r *rand.Rand) {
		c := s.dialHostile(anyListener(r), 2*time.Second)
		if c == nil {
			return
		}
		defer c.Close()
		if roundTrip(c, &message.SASLHandshakeRequest{Mechanism: mechanism}, 1, &message.SASLHandshakeResponse{}) != nil {
			return
		}
		first := &message.SASLAuthenticateResponse{}
		if roundTrip(c, &message.SASLAuthenticateRequest{AuthBytes: fmt.Appendf(nil, "n,,n=alice,r=%d", r.Uint64())}, 2, first) != nil {
			return
		}
		nonce, _, _ := strings.Cut(string(first.AuthBytes), ",")
		size := map[string]int{mechanism256: 32, mechanism512: 64}[mechanism]
		final := "c=biws," + nonce + ",p=" + base64.StdEncoding.EncodeToString(randomBytes(r, size))
		sendHostile(c, requestFrame(&message.SASLAuthenticateRequest{AuthBytes: []byte(final)}, 2))
	}
}

// requestFrame returns the bytes of a valid request, with its length and its header.
func requestFrame(m message.Request, version int16) []byte {
	h := message.RequestHeader{Key: m.APIKey(), Version: version, CorrelationID: 7}
	b := m.AppendTo(h.AppendTo(make([]byte, 4)), version)
	bigendian.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

// roundTrip sends a request, and reads the response.
func roundTrip(c net.Conn, m message.Request, version int16, response message.Response) error {
	if _, err := c.Write(requestFrame(m, version)); err != nil {
		return err
	}
	var length [4]byte
	if _, err := io.ReadFull(c, length[:]); err != nil {
		return err
	}
	frame := make([]byte, bigendian.BigEndian.Uint32(length[:]))
	if _, err := io.ReadFull(c, frame); err != nil {
		return err
	}
	_, body, err := message.SplitResponse(frame, m.APIKey(), version)
	if err != nil {
		return err
	}
	return response.Decode(body, version)
}
