package console

import (
	"context"
	"fmt"
	"net"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// newSessions returns a function that begins a session, in a console without a cluster.
func newSessions(t *testing.T) func(user string) *session {
	c, _ := New(Options{}) // only a registry can be wrong
	t.Cleanup(c.Close)
	entrance := Endpoint{Connect: func(string) []kgo.Opt {
		return []kgo.Opt{kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed })}
	}}
	return func(user string) *session {
		s, err := c.newSession(httptest.NewRequest("GET", "/", nil), entrance)
		if err == nil {
			s.id, s.user, s.hasLogin = user, user, true
			_, err = c.addSession(s)
		}
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
}

func wantState(t *testing.T, s *session, want string) {
	t.Helper()
	s.console.sessions.mu.Lock()
	defer s.console.sessions.mu.Unlock()
	got := "active"
	if s.ctx.Err() != nil {
		got = "ended"
	} else if s.active == nil {
		got = "idle"
	}
	if got != want {
		t.Errorf("the session of %s is %s, want %s", s.user, got, want)
	}
}

func TestUnusedSessionsBecomeIdleAndEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := newSessions(t)
		unused, planning, returning := begin("unused"), begin("planning"), begin("returning")
		planning.plans.add(&change{}, 1)
		time.Sleep(2 * activeTimeout)
		wantState(t, unused, "idle")
		wantState(t, planning, "active")
		if unused.kafka.Context().Err() == nil {
			t.Error("the client of an idle session is open, want it closed")
		}
		time.Sleep(recentLifetime)
		wantState(t, planning, "idle")
		for time.Since(returning.began) < maxSessionAge {
			if returning.console.findSession(returning.id, returning.browser) == nil {
				t.Fatalf("a session in use has ended after %s", time.Since(returning.began))
			}
			time.Sleep(idleTimeout * 3 / 4)
			wantState(t, unused, "ended")
		}
		wantState(t, returning, "ended")
	})
}

func TestAFullConsoleLetsTheNextUserIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := newSessions(t)
		planning, loading, oldest := begin("planning"), begin("loading"), begin("oldest")
		planning.plans.add(&change{}, 1)
		if _, err := loading.activate(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for i := range maxActiveSessions {
			begin(fmt.Sprint("user", i))
		}
		wantState(t, oldest, "idle")
		all := &oldest.console.sessions
		all.mu.Lock()
		for len(all.list) < maxSessions {
			all.list = append(all.list, &sessionCore{ctx: t.Context(), lastUsed: time.Now()})
		}
		all.mu.Unlock()
		wantState(t, begin("admin"), "active")
		wantState(t, oldest, "ended")
		wantState(t, planning, "active")
		wantState(t, loading, "active")
	})
}
