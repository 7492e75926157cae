package sso

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/security/sso/ssotest"
)

// The provider accepts each refresh token once.
func TestCommandsAtTheSameTimeRenewALoginOnce(t *testing.T) {
	fake := ssotest.Start(t)
	o := Options{Issuer: fake.URL, ClientID: ssotest.PublicClientID, RedirectURL: fake.URL + "/back"}
	p, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	old, err := logIn(t, p)
	if err != nil {
		t.Fatal(err)
	}
	old.RenewAt = time.Now()
	file := File(filepath.Join(t.TempDir(), "logins", "prod.token"))
	if err := file.Write(t.Context(), Login{Profile: "prod", Client: o, Tokens: old}); err != nil {
		t.Fatal(err)
	}
	var commands sync.WaitGroup
	for range 8 {
		commands.Go(func() {
			token, err := file.AccessToken(t.Context(), nil)
			if stored, _ := os.ReadFile(string(file)); err != nil || token == old.Access || len(stored) == 0 {
				t.Errorf("got the error %v, and the old token: %t; want a new token", err, token == old.Access)
			}
		})
	}
	commands.Wait()
	stored, _ := os.ReadFile(string(file))
	if l, err := file.Read(); err != nil || l.Tokens.Access != string(stored) || l.Tokens.Access == old.Access {
		t.Errorf("the file for Kafka's clients lacks the new token (%v)", err)
	}
}

func TestADeviceLoginSaysWhyItFails(t *testing.T) {
	for want, b := range map[string]ssotest.Behavior{
		"does not offer the device flow": {Configuration: map[string]any{"device_authorization_endpoint": ""}},
		"verification_uri":               {Response: map[string]any{"verification_uri": "file:///etc/passwd"}},
		"not confirmed in time":          {Refusal: "expired_token"},
		"; the scopes are ":              {Refusal: "invalid_scope"},
		"access_denied not for [hidden]": {Refusal: "access_denied"},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			fake := ssotest.Start(t)
			fake.Behave(b)
			if _, err := newProvider(t, fake).LogInDevice(t.Context(), func(string, string) {}); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got the error %v, want one with %q", err, want)
			}
		})
	}
}
