package node

import (
	"maps"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
)

func TestWrongSettingsOfSignOnNameTheirCause(t *testing.T) {
	public, tokens := &url.URL{Scheme: "https", Host: "ops.invalid"}, []console.Endpoint{{Mechanisms: []string{"OAUTHBEARER"}}}
	complete := console.Options{URL: public, Entrances: tokens}
	for _, c := range []struct {
		options console.Options
		change  map[string]string
		want    string
	}{
		{console.Options{Entrances: tokens}, nil, "needs console.url"},
		{console.Options{URL: public, Entrances: []console.Endpoint{{}}}, nil, "with OAUTHBEARER in sasl.enabled.mechanisms"},
		{complete, map[string]string{"console.oidc.issuer.url": ""}, "console.oidc.issuer.url is missing"},
		{complete, map[string]string{"console.oidc.client.id": ""}, "client id is missing"},
		{complete, map[string]string{"console.oidc.authority.file": filepath.Join(t.TempDir(), "ca.pem")}, "console.oidc.authority.file"},
	} {
		settings := map[string]string{"console.oidc.issuer.url": "https://login.invalid", "console.oidc.client.id": "console"}
		maps.Copy(settings, c.change)
		if _, err := consoleSignOn(func(name string) string { return settings[name] }, c.options); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got the error %v, want one with %q", err, c.want)
		}
	}
}
