package protocol

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// A login is one of doorSecrets, together with one of doorCertificates. The users sha256 and sha512 have a
// stored password for that kind of SCRAM, and jaas is in sasl.jaas.config. The listener ONE trusts the
// authority a, and TWO trusts b.
var (
	doorSecrets      = []string{"none", "sha256", "sha512", "jaas", "wrong", "token", "expired"}
	doorCertificates = []string{"none", "a", "b"}
)

// endpointCase is a node, and all logins that its doors take. "token" stands for a token with any certificate
// or none, "token+a" for a token with the certificate of a, and "*" for every login.
type endpointCase struct {
	name      string
	listeners []endpointListener
	settings  map[string]string // the admin listener has SASL_SSL, unless they say otherwise

	kafka, registry, console string
	admin                    string // "": storedPasswords
}

type endpointListener struct{ protocol, mechanisms, clientAuth string }

const (
	storedPasswords = "sha256 sha512"
	allPasswords    = storedPasswords + " jaas"
)

var (
	withoutHTTPS  = map[string]string{"admin.security.protocol": "PLAINTEXT"}
	withPasswords = map[string]string{config.RegistryPasswords: "true"}
)

var doorCases = []endpointCase{
	{name: "a certificate and a login", listeners: []endpointListener{{"SASL_SSL", "PLAIN,OAUTHBEARER", "required"}},
		kafka: "sha256+a sha512+a jaas+a token+a", registry: "sha256+a sha512+a jaas+a token+a"},
	{name: "PLAIN", listeners: []endpointListener{{"SASL_SSL", "PLAIN", ""}},
		kafka: allPasswords, registry: allPasswords, console: allPasswords, admin: allPasswords},
	{name: "no login", listeners: []endpointListener{{"PLAINTEXT", "", ""}}, settings: withoutHTTPS,
		kafka: "none", registry: "*", console: "*", admin: "*"},
	{name: "no login, but HTTPS", listeners: []endpointListener{{"SSL", "", ""}},
		kafka: "none", registry: storedPasswords},
	{name: "one kind of SCRAM", listeners: []endpointListener{{"SASL_SSL", "SCRAM-SHA-512", ""}},
		kafka: "sha512", registry: "sha512", console: "sha512"},
	{name: "SCRAM in clear", listeners: []endpointListener{{"SASL_PLAINTEXT", "SCRAM-SHA-256", ""}}, settings: withoutHTTPS,
		kafka: "sha256", registry: "sha256", console: "sha256", admin: "*"},
	{name: "tokens", listeners: []endpointListener{{"SASL_SSL", "OAUTHBEARER", ""}},
		kafka: "token", registry: "token", console: "token", admin: storedPasswords + " token"},
	{name: "an optional certificate", listeners: []endpointListener{{"SSL", "", "requested"}},
		kafka: "none+none none+a", registry: "none+a"},
	{name: "certificates of two authorities", listeners: []endpointListener{{"SSL", "", "required"}, {"SSL", "", "required"}},
		kafka: "none+a none+b", registry: "none+a none+b"},
	{name: "a certificate, without HTTPS", listeners: []endpointListener{{"SSL", "", "required"}}, settings: withoutHTTPS,
		kafka: "none+a", admin: "*"},
	{name: "halves of two listeners", listeners: []endpointListener{{"SASL_SSL", "SCRAM-SHA-512", "required"}, {"SASL_SSL", "OAUTHBEARER", "required"}},
		kafka: "sha512+a token+b", registry: "sha512+a token+b"},
	{name: "the setting for passwords", listeners: []endpointListener{{"SASL_SSL", "PLAIN,OAUTHBEARER", "required"}}, settings: withPasswords,
		kafka: "sha256+a sha512+a jaas+a token+a", registry: allPasswords + " token+a"},
	{name: "Kerberos alone", listeners: []endpointListener{{"SASL_SSL", "GSSAPI", ""}},
		registry: storedPasswords},
	{name: "Kerberos and a certificate", listeners: []endpointListener{{"SASL_SSL", "GSSAPI", "required"}},
		registry: "sha256+a sha512+a"},
	{name: "Kerberos or tokens", listeners: []endpointListener{{"SASL_SSL", "GSSAPI,OAUTHBEARER", ""}},
		kafka: "token", registry: "token", console: "token", admin: storedPasswords + " token"},
}

func TestEachDoorTakesOnlyTheLoginsOfItsConfiguration(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	routes := findRoutes(t)
	for i, c := range doorCases {
		t.Run(c.name, func(t *testing.T) {
			if i >= 2 {
				wait.Long(t)
			}
			t.Parallel()
			n := startDoors(t, c)
			wantLogins(t, "the listeners", c.kafka, n.listenersTake)
			if n.sharedPort != "" {
				// Only the first listener has a domain, and it does not trust b.
				ofFirst := slices.DeleteFunc(strings.Fields(c.kafka), func(login string) bool { return strings.HasSuffix(login, "+b") })
				wantLogins(t, "the shared port", strings.Join(ofFirst, " "), n.sharedPortTakes)
			}
			wantLogins(t, "the registry", c.registry, func(l endpointLogin) bool { return n.takes(l, n.Registry()+"/subjects") })
			wantLogins(t, "the console", c.console, n.consoleTakes)
			for _, path := range []string{"/metrics", "/debug/replicas"} {
				wantLogins(t, path, cmp.Or(c.admin, storedPasswords), func(l endpointLogin) bool { return n.takes(l, n.adminURL+path) })
			}
			wantLogins(t, "/healthz", "*", func(l endpointLogin) bool { return n.takes(l, n.adminURL+"/healthz") })
			n.checkRoutes(routes)
			if c.registry != "*" && c.settings[config.RegistryPasswords] == "" {
				if _, text := n.send(endpointLogin{secret: "wrong"}, n.newRequest("GET", n.Registry(), "")); !strings.Contains(text, config.RegistryPasswords) {
					t.Errorf("the refusal of a password is %q; want it to name the setting", text)
				}
			}
		})
	}
}

func wantLogins(t *testing.T, door, want string, takes func(endpointLogin) bool) {
	t.Helper()
	for _, secret := range doorSecrets {
		for _, certificate := range doorCertificates {
			isWanted := slices.ContainsFunc(strings.Fields(want), func(w string) bool { return w == "*" || w == secret || w == secret+"+"+certificate })
			if got := takes(endpointLogin{secret, certificate}); got != isWanted {
				t.Errorf("%s: the login %s+%s is taken: %v, want %v", door, secret, certificate, got, isWanted)
			}
		}
	}
}

// checkRoutes calls each route without a login.
func (n *endpointNode) checkRoutes(routes []endpointRoute) {
	for _, route := range routes {
		request := n.newRequest(route.method, n.adminURL+route.path, "")
		want, takes := http.StatusUnauthorized, n.admin
		switch route.door {
		case "probe":
			request.Host = "balancer.test"
			if response, text := n.send(endpointLogin{}, request); response.StatusCode != http.StatusOK && response.StatusCode != http.StatusServiceUnavailable {
				n.t.Errorf("%v: got %s, %q; want the node's state", route, response.Status, text)
			}
			continue
		case "registry":
			request, takes = n.newRequest(route.method, n.Registry()+route.path, ""), n.registry
		case "console":
			want, takes = http.StatusSeeOther, n.console
		}
		if takes == "*" {
			continue
		}
		response, _ := n.send(endpointLogin{}, request)
		if response.StatusCode != want || want == http.StatusSeeOther && !strings.HasPrefix(response.Header.Get("Location"), "/login") {
			n.t.Errorf("%v without a login: got %s; want it to ask for one", route, response.Status)
		}
	}
}
