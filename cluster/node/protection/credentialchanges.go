package protection

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/metadata"
)

// credentialChanges knows which credentials were changed or removed lately. The node ends the
// sessions of clients that logged in with them. Kafka lets these sessions go on until the client
// has to log in again.
type credentialChanges struct {
	last *metadata.Image // only the goroutine that publishes images uses it

	mu      sync.Mutex // no other lock is taken while this one is held
	changed map[userLogin]time.Time
}

// userLogin is a user and the SASL mechanism by which its clients log in.
type userLogin struct{ user, mechanism string }

// tokenLogin returns the login of clients that use a delegation token, by any mechanism.
func tokenLogin(id string) userLogin { return userLogin{id, "delegation token"} }

// maxChangeAge is how long a change is remembered. This must be longer than a login may take,
// because isChanged is called at the end of a login, and has to find the changes since its
// beginning.
const maxChangeAge = time.Minute

// follow returns the logins whose credentials were changed or removed between the last image and
// the image m. The parameter records has all changes between these images; nil: they are not known.
// The node calls follow with all images in order.
func (c *credentialChanges) follow(m *metadata.Image, records []metadata.Record) map[userLogin]time.Time {
	before := c.last
	c.last = m
	if before == nil {
		return nil
	}
	changed := map[userLogin]time.Time{}
	compare := func(user string) {
		for _, old := range before.CredentialsOf(user) {
			if !hasCredential(m, old) {
				// PLAIN accepts the password of either SCRAM credential.
				changed[userLogin{user, scramName(old.Mechanism)}], changed[userLogin{user, sasl.Plain}] = time.Now(), time.Now()
			}
		}
	}
	for _, r := range records {
		switch r := r.(type) {
		case *metadata.Credential:
			compare(r.User)
		case *metadata.RemoveCredential:
			compare(r.User)
		case *metadata.RemoveDelegationToken:
			changed[tokenLogin(r.ID)] = time.Now()
		}
	}
	if records == nil {
		before.Credentials(func(old *metadata.Credential) bool {
			compare(old.User)
			return true
		})
		before.DelegationTokens(func(old *metadata.DelegationToken) bool {
			if m.DelegationToken(old.ID) == nil {
				changed[tokenLogin(old.ID)] = time.Now()
			}
			return true
		})
	}
	if len(changed) > 0 {
		c.remember(changed)
	}
	return changed
}

// hasCredential reports whether an image still has a credential, with the same stored key.
func hasCredential(m *metadata.Image, old *metadata.Credential) bool {
	return slices.ContainsFunc(m.CredentialsOf(old.User), func(c *metadata.Credential) bool {
		return c.Mechanism == old.Mechanism && bytes.Equal(c.StoredKey, old.StoredKey)
	})
}

func scramName(m metadata.ScramMechanism) string {
	if m == metadata.ScramSHA512 {
		return sasl.ScramSHA512
	}
	return sasl.ScramSHA256
}

// remember adds changes for isChanged and latest, and forgets old ones.
func (c *credentialChanges) remember(changed map[userLogin]time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.changed, func(_ userLogin, at time.Time) bool { return time.Since(at) > maxChangeAge })
	if c.changed == nil {
		c.changed = map[userLogin]time.Time{}
	}
	maps.Copy(c.changed, changed)
}

// latest returns the logins whose credentials were changed or removed lately.
func (c *credentialChanges) latest() map[userLogin]time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.changed)
}

// isChanged reports whether the credential of a client was changed or removed after a time.
func (c *credentialChanges) isChanged(id listen.Identity, after time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, ok := c.changed[loginOf(id)]
	return ok && at.After(after)
}

// loginOf returns the login of a client.
func loginOf(id listen.Identity) userLogin {
	if id.UsesDelegationToken {
		return tokenLogin(id.TokenID)
	}
	return userLogin{id.Principal.Name, id.Mechanism}
}

// FollowCredentials ends the sessions whose credentials have changed. The node calls it with all
// images in order; see [credentialChanges.follow].
func (s *Security) FollowCredentials(m *metadata.Image, records []metadata.Record) {
	s.endSessions(s.credentials.follow(m, records))
}

// EndOutdatedSessions ends the sessions whose credentials were changed or removed lately.
func (s *Security) EndOutdatedSessions() { s.endSessions(s.credentials.latest()) }

// endSessions ends the sessions of all clients that have used one of the given logins. It does
// nothing until all listeners are open.
func (s *Security) endSessions(changed map[userLogin]time.Time) {
	if len(changed) == 0 {
		return
	}
	_, listeners := s.opts.Serving()
	for _, l := range listeners {
		configured := s.configuredUsers(l.Name())
		l.EndSessions("its credential was changed or removed", func(id listen.Identity) bool {
			login := loginOf(id)
			_, ok := changed[login]
			return ok && !(login.mechanism == sasl.Plain && configured[login.user])
		})
	}
}

// configuredUsers returns the users whose passwords for PLAIN are in the setting sasl.jaas.config
// of a listener. There, PLAIN does not use the stored credentials of these users.
func (s *Security) configuredUsers(listener string) map[string]bool {
	var names []string
	for _, e := range s.opts.Sockets.Endpoints {
		names = append(names, e.Name)
	}
	// The settings were checked when the node started. A listener without this setting has no such
	// users.
	settings, err := WithCanonicalListenerNames(s.opts.Settings, names)
	if err != nil {
		return nil
	}
	jaas, err := sasl.ParseJAAS(listenerSetting(settings, listener, sasl.Plain, "sasl.jaas.config"))
	if err != nil {
		return nil
	}
	users := map[string]bool{}
	for option, password := range jaas.Options {
		if user, ok := strings.CutPrefix(option, "user_"); ok && password != "" {
			users[user] = true
		}
	}
	return users
}
