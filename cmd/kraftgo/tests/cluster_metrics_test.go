package tests

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/admin/dashboards"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

var (
	metricInQuery  = regexp.MustCompile(`\b(?:kafka|kraftgo|process|go)_[a-zA-Z0-9_]+`)
	metricExported = regexp.MustCompile(`(?m)^[a-zA-Z0-9_]+`)
)

// Each metric that the dashboard and the alerts ask for is exported by a broker that clients have
// used.
func TestQueriesNameMetricsThatBrokersExport(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, withExpiringCertificate(t, sh))
	sh.Must(t, "", "topic", "create", "t")
	sh.Must(t, "a\nb\n", "produce", "t")
	sh.Must(t, "c\n", "produce", "t", "--transactional-id", "x")
	sh.Must(t, "", "consume", "t", "--from", "start", "--until", "end", "--group", "g")
	sh.Must(t, "", "consume", "t", "--from", "start", "--count", "1", "--share", "workers")
	member, err := kgo.NewClient(kgo.SeedBrokers(node.Client()), kgo.ConsumerGroup("live"), kgo.ConsumeTopics("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	member.PollRecords(t.Context(), 1)
	source := kraftgotest.Start(t, nil)
	sh.Must(t, "", "topic", "create", "mirrored", "-b", source.Client())
	sh.Must(t, "", "mirror", "create", "m", "--from", source.Client())
	response, err := http.Get("http://" + node.Admin() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	exported := map[string]bool{}
	for _, name := range metricExported.FindAllString(string(text), -1) {
		exported[name] = true
	}
	queries := dashboards.Queries()
	named := 0
	for _, q := range queries {
		for _, name := range metricInQuery.FindAllString(q, -1) {
			if named++; !exported[name] {
				t.Errorf("no broker exports %s, which is in the query %s", name, q)
			}
		}
	}
	if named < len(queries) {
		t.Errorf("found %d metrics in %d queries, want at least one in each; if there are more, the test does not recognise them", named, len(queries))
	}
}

// 'metrics scrape' prints the admin addresses that the brokers report, or a template if no broker
// answers.
func TestScrapeConfig(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	out, stderr, code := sh.Run("", "metrics", "scrape", "-b", port.Reserve(t))
	if code != 2 || !strings.Contains(out, "- '127.0.0.1:9644'") || !strings.Contains(stderr, "This is a template") {
		t.Errorf("without a cluster: exit %d, %s\n%s\nwant a template and code 2", code, stderr, out)
	}
	node := sh.StartBroker(t, nil)
	out = sh.Must(t, "", "metrics", "scrape", "--job", "kraftgo-test")
	for _, want := range []string{"job_name: 'kraftgo-test'", "- '" + node.Admin() + "' # broker 1"} {
		if !strings.Contains(out, want) {
			t.Errorf("the configuration lacks %q:\n%s", want, out)
		}
	}
	if strings.Contains(out, "https") {
		t.Errorf("the admin listener has no TLS, but the configuration uses https:\n%s", out)
	}
	sh.Fails(t, 1, "--job is empty", "metrics", "scrape", "--job", "")
	sh.Fails(t, 1, `"x" is left over`, "metrics", "scrape", "x")
	sh.Fails(t, 1, "--jobs (", "metrics", "alerts", "--jobs", "(")
}
