package e2e

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/clientreport"
)

// bearsMetrics has the clients on both sides of the versions from which brokers ask for metrics.
var bearsMetrics = map[string]bool{
	"librdkafka23": false, "librdkafka250": false, "librdkafka28": false, "librdkafka2101": true, "librdkafka": true,
	"java37": false, "java390": true, "java44": true,
}

// Real clients with their defaults write, read and close without an error or a lost connection,
// whether or not the cluster asks for metrics. The log has the time of each close.
func TestClientsWithTheirDefaults(t *testing.T) {
	tier.Second(t)
	seconds, err := strconv.Atoi(os.Getenv("DEFAULTS_SECONDS"))
	if err != nil {
		t.Skip("skipped: DEFAULTS_SECONDS=120 runs it; the first push of metrics can take 45 s")
	}
	commands := map[string][]string{}
	for name := range bearsMetrics {
		dir := requireClient(t, name)
		if strings.HasPrefix(name, "java") {
			commands[name] = []string{"java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(dir, "jars", "*"), clientSource(t, "java", "Defaults.java")}
		} else {
			commands[name] = []string{filepath.Join(dir, "venv", "bin", "python"), clientSource(t, "librdkafka", "defaults.py")}
		}
	}
	t.Run("default", func(t *testing.T) { runWithDefaults(t, startNode(t), commands, seconds, false) })
	t.Run("with metrics", func(t *testing.T) {
		runWithDefaults(t, startNode(t, "--set", "client.metrics.enable=true"), commands, seconds, true)
	})
}

// runWithDefaults runs the clients side by side, and checks which of them have pushed metrics.
func runWithDefaults(t *testing.T, p *process, commands map[string][]string, seconds int, asks bool) {
	client, err := kgo.NewClient(kgo.SeedBrokers(p.clientAddr), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var running sync.WaitGroup
	for name, words := range commands {
		running.Go(func() {
			if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 3, 1, nil, name); err != nil {
				t.Error(err)
				return
			}
			timeout := time.Duration(seconds)*time.Second + 3*time.Minute
			stdout, stderr, err := runCommand(t, timeout, "", words[0], append(words[1:], p.clientAddr, name, strconv.Itoa(seconds))...)
			t.Logf("%s:\n%s", name, stdout)
			// librdkafka reports some lost connections only in its log.
			if err != nil || bytes.Contains(stderr, []byte("|FAIL|")) {
				t.Errorf("%s: %v\n%s", name, err, stderr)
			}
		})
	}
	running.Wait()
	for name, bears := range bearsMetrics {
		for _, id := range []string{name + "-writer", name + "-reader"} {
			list, err := operate.NewClient(client).Clients(t.Context(), clientreport.Query{ClientID: &id})
			if err != nil || len(list.Clients) != 1 {
				t.Fatalf("the list for %s is %+v (%v), want one client", id, list, err)
			}
			if pushed := list.Clients[0].MetricNames(); (len(pushed) > 0) != (asks && bears) {
				t.Errorf("%s has pushed %q; want metrics: %t", id, pushed, asks && bears)
			}
		}
	}
}
