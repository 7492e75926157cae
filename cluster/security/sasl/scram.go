package sasl

import (
	"context"
	"crypto/hmac"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
)

// scram is SCRAM with one hash (RFC 5802, RFC 7677). There is no channel binding, as in Kafka.
type scram struct {
	name      string
	mechanism metadata.ScramMechanism
	sources   Sources
	unknown   unknownUsers
	nonce     func() string // replaced in tests
}

func newScram(name string, number metadata.ScramMechanism, sources Sources) *scram {
	nonce := func() string { return base64.RawStdEncoding.EncodeToString(randomBytes(24)) }
	return &scram{name: name, mechanism: number, sources: sources, unknown: newUnknownUsers(sources.Secret), nonce: nonce}
}

// String returns only the mechanism's name, so that nothing else of it gets into logs.
func (s *scram) String() string { return s.name }

// GoString does the same for %#v.
func (s *scram) GoString() string { return s.name }

// Name implements [Mechanism].
func (s *scram) Name() string { return s.name }

// Close implements [Mechanism].
func (s *scram) Close() {}

// Start implements [Mechanism].
func (s *scram) Start(context.Context) Exchange {
	return &exchange{mechanism: s.name, next: s.handleFirst}
}

// scramUser is the user or delegation token that a client claims to be.
type scramUser struct {
	name          string               // as the client gives it: a user, or a token's id
	credential    *metadata.Credential // made up if there is none
	identity      Identity
	refusalReason string // why the client will be refused even if its proof is right; "": it will not
}

// find looks up a user, or a delegation token if isToken is true. It never returns nil.
func (s *scram) find(name string, isToken bool) *scramUser {
	// This is done for known users too. Otherwise a client could find out from the time which users
	// exist.
	var other *metadata.Credential
	if !isToken {
		other = s.sources.Credential(name, otherMechanism(s.mechanism))
	}
	madeUp := s.unknown.credential(name, s.mechanism, other)
	out := &scramUser{name: name, identity: Identity{Principal: auth.User(name)}}
	switch {
	case !isToken:
		if out.credential = s.sources.Credential(name, s.mechanism); out.credential == nil {
			out.refusalReason = "there is no such user with a credential of this mechanism"
		}
	case s.sources.Token == nil:
		out.refusalReason = "there are no delegation tokens"
	default:
		if t := s.sources.Token(name, s.mechanism); t != nil && t.Credential != nil {
			out.credential, out.identity = t.Credential, Identity{Principal: t.Owner, Expires: t.Expires, UsesDelegationToken: true, TokenID: name}
		} else {
			out.refusalReason = "there is no such delegation token"
		}
	}
	if c := out.credential; c != nil && (c.Iterations < minIterations || c.Iterations > maxIterations) {
		out.refusalReason = fmt.Sprintf("the credential has %d iterations; want %d to %d", c.Iterations, minIterations, maxIterations)
	}
	if out.refusalReason != "" {
		out.credential = madeUp
	}
	return out
}

func otherMechanism(m metadata.ScramMechanism) metadata.ScramMechanism {
	if m == metadata.ScramSHA256 {
		return metadata.ScramSHA512
	}
	return metadata.ScramSHA256
}

// handleFirst handles the client's first message, which has the user's name and a nonce. The
// response has the user's salt.
func (s *scram) handleFirst(message []byte) ([]byte, step, *Identity, *Error) {
	m, err := parseScramFirst(string(message))
	if err != nil {
		return nil, nil, nil, failure("", "", "the client's first message is not understood: "+err.Error())
	}
	if m.authorizationID != "" && m.authorizationID != m.name {
		return nil, nil, nil, failure(m.name, "Authentication failed: Client requested an authorization id that is different from username",
			"the client wants to act as another user")
	}
	user := s.find(m.name, m.isToken)
	nonce := m.nonce + s.nonce()
	answer := fmt.Sprintf("r=%s,s=%s,i=%d", nonce, base64.StdEncoding.EncodeToString(user.credential.Salt), user.credential.Iterations)
	return []byte(answer), func(message []byte) ([]byte, step, *Identity, *Error) {
		return s.handleFinal(user, m, nonce, answer, message)
	}, nil, nil
}

// handleFinal handles the client's last message, which proves that the client knows the password.
// The response has the server's proof.
func (s *scram) handleFinal(user *scramUser, first scramFirst, nonce, answer string, message []byte) ([]byte, step, *Identity, *Error) {
	m, err := parseScramFinal(string(message))
	if err != nil {
		return nil, nil, nil, failure(user.name, "", "the client's final message is not understood: "+err.Error())
	}
	// Some clients send the header "n,," here even if the first message had an authorization id.
	// Kafka does not check the header.
	if m.header != first.header && m.header != "n,," {
		return nil, nil, nil, failure(user.name, "", "the header in the client's final message is not the header of the client's first message")
	}
	// The client must send exactly the nonce that the server has made for this exchange. If the
	// server accepted a nonce with other text around it, a client could replay the messages of
	// another client (CVE-2024-56128).
	if m.nonce != nonce {
		if strings.HasSuffix(m.nonce, nonce) {
			return nil, nil, nil, failure(user.name, "", "the client's final message has the client's nonce twice, as librdkafka before version 2.6.1 sends it: update librdkafka, or use PLAIN over TLS")
		}
		return nil, nil, nil, failure(user.name, "", "the nonce in the client's final message is not the server's")
	}
	signed := []byte(first.bare + "," + answer + "," + m.withoutProof)
	isProofRight := s.verify(user.credential, signed, m.proof)
	switch {
	case user.refusalReason != "": // checked after verify, so that the refusal takes as long as for a wrong password
		return nil, nil, nil, failure(user.name, "", user.refusalReason)
	case !isProofRight:
		return nil, nil, nil, failure(user.name, "", "the password is wrong")
	case !user.identity.Expires.IsZero() && !s.sources.Now().Before(user.identity.Expires):
		return nil, nil, nil, failure(user.name, "", "the delegation token has expired")
	}
	signature := s.mac(user.credential.ServerKey, signed)
	return []byte("v=" + base64.StdEncoding.EncodeToString(signature)), nil, &user.identity, nil
}

// verify reports whether a proof was made with the client key of a credential. The parameter signed
// is the text that the proof is for. The credential has only the hash of the client key, so verify
// computes the key from the proof.
func (s *scram) verify(c *metadata.Credential, signed, proof []byte) bool {
	key := s.mac(c.StoredKey, signed)
	if len(proof) != len(key) {
		return false
	}
	subtle.XORBytes(key, key, proof)
	h := newHash(s.mechanism)()
	h.Write(key)
	return hmac.Equal(h.Sum(nil), c.StoredKey)
}

func (s *scram) mac(key, text []byte) []byte {
	h := hmac.New(newHash(s.mechanism), key)
	h.Write(text)
	return h.Sum(nil)
}

// scramFirst is a client's first message:
//
//	n,[a=NAME],n=NAME,r=NONCE[,KEY=VALUE]...
type scramFirst struct {
	header          string // up to and including the second comma
	authorizationID string // the first NAME; "": not given
	bare            string // what follows the header
	name            string // the second NAME
	nonce           string
	isToken         bool // the extension tokenauth=true was given: name is a delegation token's id
}

// parseScramFirst parses a client's first message. Errors have no part of the message in them.
func parseScramFirst(message string) (m scramFirst, err error) {
	parts := strings.Split(message, ",")
	if len(parts) < 4 || parts[0] != "n" {
		return m, errors.New(`it is too short, or does not begin with "n," (no channel binding)`)
	}
	m.header = "n," + parts[1] + ","
	m.bare = message[len(m.header):]
	ok := true
	if parts[1] != "" {
		if m.authorizationID, ok = parseName(parts[1], "a="); !ok {
			return m, errors.New("the authorization id does not have the form a=NAME")
		}
	}
	if m.name, ok = parseName(parts[2], "n="); !ok {
		return m, errors.New("the user does not have the form n=NAME")
	}
	if m.nonce, ok = strings.CutPrefix(parts[3], "r="); !ok || !consistsOf(m.nonce, isVisible) {
		return m, errors.New("the nonce is not r=NONCE")
	}
	for _, extension := range parts[4:] {
		key, value, ok := strings.Cut(extension, "=")
		if !ok || !consistsOf(key, isLetter) || value == "" {
			return m, errors.New("an extension is not KEY=VALUE")
		}
		if key == "tokenauth" {
			m.isToken = strings.EqualFold(value, "true")
		}
	}
	return m, nil
}

// scramFinal is a client's last message:
//
//	c=HEADER,r=NONCE[,KEY=VALUE]...,p=PROOF
//
// HEADER is the header of the first message in base64.
type scramFinal struct {
	header       string // decoded
	nonce        string
	withoutProof string // the message up to the comma before the proof
	proof        []byte
}

// parseScramFinal parses a client's last message. Errors have no part of the message in them.
func parseScramFinal(message string) (m scramFinal, err error) {
	end := strings.LastIndex(message, ",p=")
	if end < 0 {
		return m, errors.New("the proof is missing")
	}
	m.withoutProof = message[:end]
	if m.proof, err = base64.StdEncoding.DecodeString(message[end+len(",p="):]); err != nil {
		return m, errors.New("the proof is not in base64")
	}
	parts := strings.Split(m.withoutProof, ",")
	coded, ok := strings.CutPrefix(parts[0], "c=")
	header, err := base64.StdEncoding.DecodeString(coded)
	if !ok || err != nil || len(parts) < 2 {
		return m, errors.New("the header is not c=HEADER")
	}
	m.header = string(header)
	if m.nonce, ok = strings.CutPrefix(parts[1], "r="); !ok {
		return m, errors.New("the nonce is not r=NONCE")
	}
	return m, nil
}

// parseName returns the name that follows a prefix. In the text, a comma of the name is written
// =2C, and an equals sign =3D. The second result is false if the text does not have this form.
func parseName(text, prefix string) (string, bool) {
	text, ok := strings.CutPrefix(text, prefix)
	if !ok || text == "" || strings.ContainsAny(text, ",\x00") {
		return "", false
	}
	rest := strings.NewReplacer("=2C", "", "=3D", "").Replace(text)
	return strings.NewReplacer("=2C", ",", "=3D", "=").Replace(text), !strings.Contains(rest, "=")
}

// consistsOf reports whether a text is not empty and isAllowed returns true for all of its bytes.
func consistsOf(text string, isAllowed func(byte) bool) bool {
	for i := range len(text) {
		if !isAllowed(text[i]) {
			return false
		}
	}
	return text != ""
}

func isLetter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' }

func isVisible(c byte) bool { return c > ' ' && c <= '~' }
