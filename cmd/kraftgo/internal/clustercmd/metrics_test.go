package clustercmd

import (
	"regexp"
	"strings"
	"testing"
	"text/template"

	"github.com/kraftgo/kraftgo/cluster/admin/dashboards"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest/texttest"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// The address of a target has a host that Prometheus can reach, if the broker has such a host. If
// admin.listener is only for the broker's own machine, localListener has its value, so that the
// user learns that it must be changed.
func TestScrapeTargets(t *testing.T) {
	t.Parallel()
	const remote = "10.0.0.7"
	for _, c := range []struct{ host, listener, address, localListener string }{
		{"127.0.0.1", "127.0.0.1:9644", "127.0.0.1:9644", ""},
		{remote, "0.0.0.0:9644", remote + ":9644", ""},
		{remote, ":9644", remote + ":9644", ""},
		{"kafka-1", "[::]:9644", "kafka-1:9644", ""},
		{remote, "10.1.0.7:9644", "10.1.0.7:9644", ""},
		{remote, "127.0.0.1:9644", remote + ":9644", "127.0.0.1:9644"},
		{remote, "localhost:9644", remote + ":9644", "localhost:9644"},
	} {
		got, err := newScrapeTarget(&operate.Broker{ID: 1, Host: c.host}, c.listener, "PLAINTEXT")
		if err != nil || got.address != c.address || got.localListener != c.localListener {
			t.Errorf("broker at %s with admin.listener=%s: got %+v, error %v; want address %s, local %q", c.host, c.listener, got, err, c.address, c.localListener)
		}
	}
	if _, err := newScrapeTarget(&operate.Broker{ID: 1, Host: remote}, "9644", "PLAINTEXT"); err == nil {
		t.Error("admin.listener=9644 was accepted; want an error, since there is no colon before the port")
	}
	var b strings.Builder
	secure, open := scrapeTarget{broker: 1, address: "a:1", isSecure: true}, scrapeTarget{broker: 2, address: "b:1"}
	if err := writeScrapeConfig(&b, "kraftgo", []scrapeTarget{secure, open}); err == nil || b.Len() > 0 {
		t.Errorf("want an error and no configuration, since Prometheus would send a password to broker 2 in clear text; got error %v and\n%s", err, b.String())
	}
	if err := writeScrapeConfig(&b, "kraftgo", []scrapeTarget{secure, {broker: 2}}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"scheme: https", "password_file:", "ca_file:", "- 'a:1' # broker 1", "Broker 2 is down"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("the configuration lacks %q:\n%s", want, b.String())
		}
	}
}

func TestAlertsSuggestOnlyPlainNames(t *testing.T) {
	t.Parallel()
	functions := template.FuncMap{"match": regexp.MatchString} // as Prometheus defines it
	for name, isPlain := range map[string]bool{"billing-1.eu": true, "a;touch x": false, "--yes": false, escape.Name(texttest.HostileName): false} {
		for _, a := range dashboards.Alerts() {
			if !strings.Contains(a.Advice, "$labels.topic") && !strings.Contains(a.Advice, "$labels.consumergroup") {
				continue
			}
			var out strings.Builder
			advice := template.Must(template.New(a.Name).Funcs(functions).Parse("{{ $labels := . }}" + a.Advice))
			if err := advice.Execute(&out, map[string]string{"topic": name, "consumergroup": name}); err != nil || strings.Contains(out.String(), name) != isPlain {
				t.Errorf("%s for %q: got %q, %v; want the name in the command only if it is plain", a.Name, name, out.String(), err)
			}
		}
	}
}
