package sasl

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/kraftgo/kraftgo/metadata"
)

// A login that waits for its turn gives up after maxTurnWait, or when its client disconnects.
func TestWaitingLoginsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPasswords(Sources{Credential: credentials("bob", "bob-secret")})
		for range cap(p.deriving) {
			p.deriving <- struct{}{}
		}
		// The client disconnects after 60 s. The first login begins at once, and gives up after
		// maxTurnWait. The second login begins after 59 s, and ends when the client disconnects.
		connected, hangUp := context.WithCancel(t.Context())
		time.AfterFunc(time.Minute, hangUp)
		for _, want := range []time.Duration{maxTurnWait, time.Second} {
			begin := time.Now()
			ok, err := p.checkPassword(connected, "bob", "bob-secret")
			if waited := time.Since(begin); ok || !errors.Is(err, errNoTurn) || waited != want {
				t.Errorf("got accepted %t and error %v after %s, want error %v after %s", ok, err, waited, errNoTurn, want)
			}
			<-time.After(time.Minute - time.Second - maxTurnWait)
		}
		<-p.deriving
		if ok, err := p.checkPassword(t.Context(), "bob", "bob-secret"); !ok || err != nil {
			t.Errorf("the right password, when a derivation may begin at once: got accepted %t and error %v, want it accepted", ok, err)
		}
	})
}

// The salts of existing users are text if Kafka's tools made them, and random bytes if kraftgo did.
// So some unknown users have salts of text, and some have salts of random bytes. But the salts of
// one user have the same form for all mechanisms.
func TestUnknownUsersHaveSaltsOfBothForms(t *testing.T) {
	unknown := newUnknownUsers([]byte("a secret"))
	isText := func(user string, m metadata.ScramMechanism) bool {
		salt := unknown.credential(user, m, nil).Salt
		text := utf8.Valid(salt)
		if !text && len(salt) != SaltBytes || text && (len(salt) < 23 || len(salt) > 26) {
			t.Errorf("the salt %q of user %q has %d bytes; want 23 to 26 of text, or %d random ones", salt, user, len(salt), SaltBytes)
		}
		return text
	}
	texts := 0
	for c := 'a'; c < 'a'+100; c++ {
		user := string(c)
		text := isText(user, metadata.ScramSHA256)
		if text != isText(user, metadata.ScramSHA512) {
			t.Errorf("the salts of %q have two forms", user)
		}
		if text {
			texts++
		}
	}
	if texts < 30 || texts > 70 {
		t.Errorf("%d of 100 salts are text, want about half", texts)
	}
}

// A user has a credential for one mechanism only. The salt that is made up for the other mechanism
// must have the same form. Otherwise it would show that the user exists.
func TestTheSaltsOfAUserHaveOneForm(t *testing.T) {
	for _, salt := range [][]byte{[]byte("1f2zq"), {0xff, 1}} {
		sources := Sources{Secret: []byte("a secret"), Credential: func(user string, m metadata.ScramMechanism) *metadata.Credential {
			if m == metadata.ScramSHA256 {
				return nil
			}
			return &metadata.Credential{User: user, Mechanism: m, Iterations: minIterations, Salt: salt}
		}}
		m := newScram("SCRAM-SHA-256", metadata.ScramSHA256, sources)
		for c := 'a'; c < 'a'+10; c++ {
			if madeUp := m.find(string(c), false).credential.Salt; utf8.Valid(madeUp) != utf8.Valid(salt) {
				t.Errorf("user %c has the salt %q for one mechanism, and %q for the other; want the same form", c, salt, madeUp)
			}
		}
	}
}
