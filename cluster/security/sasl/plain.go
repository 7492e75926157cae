package sasl

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
)

// plain is the PLAIN mechanism (RFC 4616).
type plain struct {
	users  map[string][sha256.Size]byte // hashes of the passwords in sasl.jaas.config, by user
	stored *passwords
}

func newPlain(settings Settings, sources Sources) (*plain, error) {
	if class := settings("sasl.server.callback.handler.class"); class != "" && !isClass(class, "PlainServerCallbackHandler") {
		return nil, fmt.Errorf("sasl.server.callback.handler.class=%s: the only handler for PLAIN is PlainServerCallbackHandler; remove the setting", class)
	}
	p := &plain{users: map[string][sha256.Size]byte{}, stored: newPasswords(sources)}
	config := settings("sasl.jaas.config")
	if config == "" {
		return p, nil // users can have stored credentials
	}
	login, err := ParseJAAS(config)
	if err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: %w", err)
	}
	if !isClass(login.Module, "PlainLoginModule") {
		return nil, fmt.Errorf("sasl.jaas.config: %s is not the login module for PLAIN; want PlainLoginModule", login.Module)
	}
	for name, password := range login.Options {
		if user, ok := strings.CutPrefix(name, "user_"); ok && user != "" && password != "" {
			p.users[user] = sha256.Sum256([]byte(password))
		}
	}
	return p, nil
}

// isClass reports whether a Java class has the given name. The package of the class does not count.
func isClass(class, name string) bool { return class[strings.LastIndexByte(class, '.')+1:] == name }

// String returns only the mechanism's name, so that no password gets into logs.
func (p *plain) String() string { return Plain }

// GoString does the same for %#v.
func (p *plain) GoString() string { return Plain }

// Name implements [Mechanism].
func (p *plain) Name() string { return Plain }

// Close implements [Mechanism].
func (p *plain) Close() {}

// Start implements [Mechanism].
func (p *plain) Start(ctx context.Context) Exchange {
	return &exchange{mechanism: Plain, next: func(message []byte) ([]byte, step, *Identity, *Error) {
		return p.authenticate(ctx, message)
	}}
}

// authenticate handles the client's only message: an authorization id, which may be empty, the user
// and the password, separated by NUL.
func (p *plain) authenticate(ctx context.Context, message []byte) ([]byte, step, *Identity, *Error) {
	parts := strings.SplitN(string(message), "\x00", 4)
	if len(parts) != 3 {
		text := fmt.Sprintf("Invalid SASL/PLAIN response: expected 3 tokens, got %d", len(parts))
		return nil, nil, nil, failure("", text, text)
	}
	authorizationID, user, password := parts[0], parts[1], parts[2]
	refuse := func(clientText, reason string) ([]byte, step, *Identity, *Error) {
		return nil, nil, nil, failure(user, "Authentication failed: "+clientText, reason)
	}
	switch {
	case user == "":
		return refuse("username not specified", "there is no user in the message")
	case password == "":
		return refuse("password not specified", "there is no password in the message")
	}
	isRight, err := p.checkPassword(ctx, user, password)
	switch {
	case err != nil:
		return refuse("the broker has too many logins at once, try again", err.Error())
	case !isRight:
		return refuse("Invalid username or password", "there is no such user, or the password is wrong")
	case authorizationID != "" && authorizationID != user:
		return refuse("Client requested an authorization id that is different from username", "the client wants to act as another user")
	}
	return []byte{}, nil, &Identity{Principal: auth.User(user)}, nil
}

// checkPassword reports whether a password is that of the user. It returns [errNoTurn] if the
// password could not be checked in time. For a user in sasl.jaas.config, only the password in that
// setting is accepted, and no stored credential.
func (p *plain) checkPassword(ctx context.Context, user, password string) (bool, error) {
	want, configured := p.users[user]
	if !configured {
		return p.stored.checkPassword(ctx, user, password)
	}
	got := sha256.Sum256([]byte(password))
	if subtle.ConstantTimeCompare(got[:], want[:]) == 1 {
		return true, nil
	}
	// Without this call, a wrong password would be refused sooner than an unknown user, and a
	// client could find out which users exist.
	return false, p.stored.checkUnknown(ctx, user, password)
}
