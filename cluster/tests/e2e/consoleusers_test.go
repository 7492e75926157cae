package e2e

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/security/sso/ssotest"
)

// TestManyUsersOfTheConsole logs the memory of a node at which many users have signed on.
func TestManyUsersOfTheConsole(t *testing.T) {
	const activeUsers, refreshInterval = 50, 5 * time.Second
	count, _ := strconv.Atoi(os.Getenv("CONSOLE_USERS"))
	if count < activeUsers {
		t.Skip("needs CONSOLE_USERS of 50 or more; 'just scenario console-users' sets it")
	}
	provider, admin := ssotest.Start(t), port.Reserve(t)
	w := newSignOnWorld(t, admin, provider.URL)
	w.console = "http://" + admin
	const keys = "sasl.oauthbearer.jwks.endpoint.url"
	node := w.startNode(nil, admin, keys+"="+provider.BrokerSettings()[keys], "console.oidc.client.secret="+ssotest.ClientSecret)
	w.command(true, "topic", "create", "orders", "--partitions", "100", "-b", node.clientAddr)
	w.command(true, "acl", "grant", "Group:staff", "read", "topic", "orders", "-b", node.clientAddr)
	w.logMemory("without users")

	users := make([]*formBrowser, count)
	for i := range users {
		// Such a token has about 1.6 KB, like those of real providers.
		provider.Behave(ssotest.Behavior{Groups: []string{"staff"}, AccessClaims: map[string]any{"sub": fmt.Sprint("user", i), "more": strings.Repeat("x", 1000)}})
		users[i] = w.newBrowser()
		users[i].open(w.console + "/login/start?next=/topics")
	}
	load := func(users []*formBrowser) {
		for _, b := range users {
			b.open(b.at.String())
			b.want(http.StatusOK, "/topics/orders")
			b.want(http.StatusOK, "Log out")
		}
	}
	w.logMemory(fmt.Sprintf("right after %d logins", count))
	for range 16 { // until the others are idle
		load(users[:activeUsers])
		pauseFor(t, refreshInterval)
	}
	w.logMemory(fmt.Sprintf("with %d users, %d of them active", count, activeUsers))
	begin := time.Now()
	load(users)
	t.Logf("a page for each user, of whom most were idle, takes %s on average", time.Since(begin)/time.Duration(count))
}

func (w *signOnWorld) logMemory(when string) {
	b := w.newBrowser()
	b.open(w.console + "/debug/pprof/heap?gc=1") // pools are empty only after two collections
	b.open(w.console + "/debug/pprof/heap?gc=1&debug=1")
	megabytes := func(name string) float64 {
		bytes, err := strconv.ParseFloat(regexp.MustCompile(`# ` + name + ` = (\d+)`).FindStringSubmatch(b.page)[1], 64)
		w.check(err)
		return bytes / 1e6
	}
	w.Logf("%s: %.1f MB of heap, %.1f MB of stacks", when, megabytes("HeapAlloc"), megabytes("Stack"))
}
