package login

import (
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
)

// The client sends nothing after its login, so only the expiry can close the connection.
func TestAConnectionWithGroupsEndsWithItsLastToken(t *testing.T) {
	for name, lifetimes := range map[string][]time.Duration{"one token": {50 * time.Millisecond}, "a second token": {time.Hour, 50 * time.Millisecond}} {
		var logins atomic.Int64
		now := func() time.Time { return time.Now().Add(time.Duration(logins.Load()) * 2 * minReauthInterval) }
		expires := func() time.Time { return now().Add(lifetimes[logins.Load()]) }
		c := start(t, Options{Now: now}, fakeMechanism{name: "ONE", expires: expires, groups: auth.NewGroups("staff")})
		for i := range lifetimes {
			logins.Store(int64(i))
			if a := c.login("alice"); a == nil || a.ErrorCode != 0 {
				t.Fatalf("%s: the login gets %+v, want no error", name, a)
			}
		}
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("%s: a read ends with %v, want that the broker closes the connection", name, err)
		}
	}
}
