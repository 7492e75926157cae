package sasl

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
)

// checkExchange sends messages to a new exchange. For any messages, Next must return an *Error or a
// response that is not much longer than the message, and only an accepted client may have an
// identity. checkExchange returns the identity, and whether the client was accepted.
func checkExchange(t *testing.T, m Mechanism, messages ...[]byte) (Identity, bool) {
	x := m.Start(context.Background())
	for _, message := range messages {
		answer, done, err := x.Next(message)
		var failed *Error
		switch {
		case err != nil && (!errors.As(err, &failed) || done || answer != nil || failed.Reason == "" || failed.ClientMessage(false) == ""):
			t.Fatalf("%q: got answer %q, done %v, error %v; want only an *Error with texts", message, answer, done, err)
		case len(answer) > len(message)+1000:
			t.Fatalf("%q: the answer has %d bytes, want at most 1000 more than the message", message, len(answer))
		case done && (x.Identity().Principal.Name == "" || x.Identity().Mechanism != m.Name()):
			t.Fatalf("%q: the identity is %+v, want one with a name and mechanism %s", message, x.Identity(), m.Name())
		case done:
			return x.Identity(), true
		}
		if err != nil {
			break
		}
	}
	if x.Identity() != (Identity{}) {
		t.Fatalf("%q: the client is not accepted, and has the identity %+v; want none", messages, x.Identity())
	}
	return Identity{}, false
}

// addSeeds calls add with the client's first two messages of each case. The second is nil if there
// is none.
func addSeeds(mechanisms map[string]Mechanism, cases []kafkaCase, add func(first, second []byte)) {
	for _, c := range cases {
		var messages [2][]byte
		x, last := mechanisms[c.mechanism].Start(context.Background()), ""
		for i := range messages {
			if messages[i] = c.client(last); messages[i] == nil {
				break
			}
			answer, _, _ := x.Next(messages[i])
			last = string(answer)
		}
		add(messages[0], messages[1])
	}
}

func FuzzPlain(f *testing.F) {
	mechanisms := newMechanisms(f, time.Now)
	addSeeds(mechanisms, plainCases(), func(message, _ []byte) { f.Add(message) })
	f.Fuzz(func(t *testing.T, message []byte) {
		id, ok := checkExchange(t, mechanisms[Plain], message)
		text := string(message)
		want := text == "\x00alice\x00alice-secret" || text == "alice\x00alice\x00alice-secret"
		if ok != want || ok && id.Principal != auth.User("alice") {
			t.Errorf("%q: got accepted %v and identity %+v, want accepted %v, and no other user than alice", message, ok, id, want)
		}
	})
}

func FuzzScram(f *testing.F) {
	mechanisms := newMechanisms(f, time.Now)
	addSeeds(mechanisms, scramCases(), func(first, second []byte) { f.Add(first, second) })
	f.Fuzz(func(t *testing.T, first, second []byte) {
		// The second message was made before the server chose its nonce, so it cannot be right.
		for _, name := range []string{ScramSHA256, ScramSHA512} {
			if id, ok := checkExchange(t, mechanisms[name], first, second); ok {
				t.Errorf("%q, %q: accepted as %+v, want it refused", first, second, id)
			}
		}
	})
}

func FuzzBearer(f *testing.F) {
	now := time.Unix(1_800_000_000, 0)
	mechanisms := newMechanisms(f, func() time.Time { return now })
	addSeeds(mechanisms, append(bearerCases(now), unsecuredCases(now)...), func(first, second []byte) { f.Add(first, second) })
	f.Fuzz(func(t *testing.T, first, second []byte) {
		if id, ok := checkExchange(t, mechanisms[OAuthBearer], first, second); ok {
			// The fuzzer cannot sign tokens. So an accepted token comes from the seeds, and all of
			// those are alice's. Each token begins with eyJ, which is {" in base64. A token is
			// accepted until 30 s after it has expired, since clocks may differ.
			if !strings.Contains(string(first), "eyJ") || id.Principal != auth.User("alice") || !id.Expires.After(now.Add(-30*time.Second)) {
				t.Errorf("%q: accepted as %+v, want alice with a token that has not expired", first, id)
			}
		}
		checkExchange(t, mechanisms["unsecured"], first, second)
	})
}
