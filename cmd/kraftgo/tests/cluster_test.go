package tests

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestClusterCommands(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, map[string]string{"broker.rack": "r1"})
	sh.Must(t, "", "topic", "create", "t", "--partitions", "4")
	info := commandtest.Parse[operate.Summary](t, sh.Must(t, "", "cluster", "info", "--format", "json"))
	if len(info.Cluster) != 22 || info.Topics != 1 || info.Partitions != 4 || len(info.Brokers) != 1 {
		t.Fatalf("got %+v, want one broker, and one topic with 4 partitions", info)
	}
	b := info.Brokers[0]
	if b.Rack != "r1" || fmt.Sprintf("%s:%d", b.Host, b.Port) != node.Client() || info.Controller != b.ID {
		t.Errorf("got %+v, want one broker in rack r1 that is the controller", info)
	}
	table := regexp.MustCompile(`^cluster +` + info.Cluster + `\ncontroller +1\ntopics +1\npartitions +4\n\nBROKER +ADDRESS +RACK\n1 +` + node.Client() + ` +r1\n$`)
	if got := sh.Must(t, "", "cluster", "info"); !table.MatchString(got) {
		t.Errorf("got the table\n%s\nwant the cluster, its controller, its topics and its broker", got)
	}
	quorum := commandtest.Parse[operate.Quorum](t, sh.Must(t, "", "cluster", "quorum", "--format", "json"))
	if quorum.Leader != b.ID || len(quorum.Replicas) != 1 || quorum.Replicas[0].Role != "leader" {
		t.Errorf("got %+v, want one replica, which leads", quorum)
	}
	sh.Must(t, "", "node", "cordon", "1")
	report := commandtest.Parse[healthReport](t, sh.Must(t, "", "cluster", "health", "--format", "json"))
	if !report.Healthy || !slices.ContainsFunc(report.Notes, func(n string) bool { return strings.Contains(n, "broker 1 is cordoned") }) {
		t.Errorf("got %+v, want a healthy cluster with a note that broker 1 is cordoned", report)
	}
}

// A cordoned broker gets no new replicas until it is uncordoned. 'node list' shows that it is
// cordoned.
func TestNodeCordon(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, nil)
	other := node.Join(nil)
	id := fmt.Sprint(other.Broker())
	// Any broker may answer 'node list', also one that does not know the latest change yet. So
	// waitForNodes waits until the function done returns true for the list.
	waitForNodes := func(what string, done func(one, two *operate.Broker) bool) {
		t.Helper()
		for end := time.Now().Add(20 * time.Second); ; {
			nodes := commandtest.Parse[[]*operate.Broker](t, sh.Must(t, "", "node", "list", "--format", "json"))
			if len(nodes) == 2 && done(nodes[0], nodes[1]) {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("after 20 s, 'node list' has %+v; want the replicas %s", nodes, what)
			}
		}
	}
	sh.Must(t, "", "node", "cordon", id)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "4", "--replicas", "1")
	waitForNodes("all on broker 1", func(one, two *operate.Broker) bool {
		return !one.Cordoned && two.Cordoned && one.ReplicaCount == 4 && two.ReplicaCount == 0
	})
	sh.Fails(t, 2, "only 1 broker(s) are registered and not cordoned", "topic", "create", "two", "--replicas", "2")
	if got := sh.Must(t, "", "node", "list"); !strings.Contains(got, "alive, cordoned") {
		t.Errorf("want broker 2 shown as cordoned, got\n%s", got)
	}
	sh.Must(t, "", "node", "uncordon", id)
	sh.Must(t, "", "topic", "create", "u", "--partitions", "4", "--replicas", "1")
	// The first broker has the four replicas of t. Each broker has two of u.
	waitForNodes("of topic u on both brokers", func(one, two *operate.Broker) bool {
		return !two.Cordoned && one.ReplicaCount == 6 && two.ReplicaCount == 2
	})
	sh.Fails(t, 2, "broker 9 is not registered", "node", "cordon", "9")
	if got := commandtest.Parse[cordonResult](t, sh.Must(t, "", "node", "uncordon", id, "--format", "json")); got.Cordoned || fmt.Sprint(got.Broker) != id {
		t.Errorf("got %+v, want the broker uncordoned", got)
	}
	other.Stop()
	sh.Must(t, "", "node", "cordon", id) // a broker can be cordoned while it is down
	if got := commandtest.Parse[removeResult](t, sh.Must(t, "", "node", "remove", id, "--force", "--format", "json")); !got.Removed || fmt.Sprint(got.Broker) != id {
		t.Errorf("got %+v, want the broker removed", got)
	}
}

// A new cluster has finalized the highest level of kraftgo.version. A broker that is down is
// reported as one that did not answer.
func TestClusterUpgrade(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, nil)
	report := commandtest.Parse[operate.Features](t, sh.Must(t, "", "cluster", "upgrade", "status", "--format", "json"))
	f := report.Feature(operate.LevelFeature)
	if f == nil || f.Finalized < 1 || f.Finalized != f.Max || f.Pending || len(report.Unresponsive)+len(report.Behind) > 0 {
		t.Fatalf("got the feature %+v of %+v, want the highest level finalized, and all brokers to support it", f, report)
	}
	if got := sh.Must(t, "", "cluster", "upgrade", "status"); !regexp.MustCompile(`kraftgo.version +8 +7-8\n`).MatchString(got) {
		t.Errorf("want kraftgo.version finalized at 8, got\n%s", got)
	}
	_, stderr, code := sh.Run("", "cluster", "upgrade", "finalize", "--dry-run")
	if code != 0 || !strings.Contains(stderr, "the highest level that all brokers support") {
		t.Errorf("exit %d, want 0; got %s, want that the highest level is finalized already", code, stderr)
	}
	if got := commandtest.Parse[operate.FinalizeResult](t, sh.Must(t, "", "cluster", "upgrade", "finalize", "--dry-run", "--format", "json")); got.Level != f.Finalized || !got.DryRun {
		t.Errorf("got %+v, want the finalized level and a dry run", got)
	}
	sh.Fails(t, 1, "see 'kraftgo cluster upgrade --help'", "cluster", "upgrade", "bogus")
	sh.Fails(t, 1, "HOST:PORT", "cluster", "token", "--data", node.Dir(), "--seed", "nonsense")
	other := node.Join(nil)
	other.Stop()
	report = commandtest.Parse[operate.Features](t, sh.Must(t, "", "cluster", "upgrade", "status", "--format", "json"))
	if !reflect.DeepEqual(report.Unresponsive, []int32{2}) {
		t.Errorf("got %+v, want that broker 2 did not answer", report)
	}
}
