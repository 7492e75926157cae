package tests

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// When a broker dies, 'cluster health' reports the problems that follow from this, and what to do.
// --wait ends with exit code 2 and the same report while the broker is away, and with 0 when it is
// back. --watch prints a report for each change.
func TestHealthWhenABrokerDies(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, nil)
	two := one.Join(nil)
	one.Join(nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "3", "--replicas", "3", "--config", "min.insync.replicas=3")
	sh.WaitForTopic(t, "t")
	sh.Must(t, "", "cluster", "health", "--wait", "60s")
	watch := sh.Start(t, "cluster", "health", "--watch")
	watch.ReadUntil(t, "the cluster is healthy")
	two.Stop()
	watch.ReadUntil(t, "PROBLEM  writes with acks=all are refused")
	out, stderr, code := sh.Run("", "cluster", "health", "--wait=3s", "--format", "json")
	report := commandtest.Parse[healthReport](t, out)
	if code != 2 || report.Healthy || !strings.Contains(stderr, "the cluster is unhealthy") || !strings.Contains(stderr, "waiting, because ") {
		t.Errorf("exit %d, %s%s; want 2, and the problems that are left", code, out, stderr)
	}
	kinds := map[string]problemReport{}
	for _, p := range report.Details {
		kinds[string(p.Kind)] = p
	}
	if p := kinds["broker-fenced"]; p.Broker == nil || *p.Broker != 2 || !strings.Contains(p.Next, "'kraftgo node drain 2'") {
		t.Errorf("got %+v, want broker 2 reported as fenced, with the next step", p)
	}
	if p := kinds["partitions-under-min-isr"]; len(p.Partitions) != 3 || p.Partitions[0] != "t:0" || !strings.Contains(p.Why, "broker 2 (down, 3 replicas)") {
		t.Errorf("got %+v, want the three partitions of t, and broker 2 as the cause", p)
	}
	if len(report.Details) != len(report.Problems)+len(report.Notes) {
		t.Errorf("%d details, %d problems and %d notes; want a detail for each", len(report.Details), len(report.Problems), len(report.Notes))
	}
	two.Start()
	if out := sh.Must(t, "", "cluster", "health", "--wait"); !strings.Contains(out, "the cluster is healthy") {
		t.Errorf("--wait has printed %s", out)
	}
}

// If a client has no permission to describe a topic, brokers leave this topic out of their list of
// all topics. 'cluster health' finds such topics in the log directories of the brokers. It prints a
// note that they are not checked, so that the user does not take them for healthy.
func TestHealthNamesTopicsThatItMayNotSee(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := kraftgotest.Start(t, nil, func(c *cluster.Config) { c.Secure = true })
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", node.Client())
	admin, bob := filepath.Join(node.Dir(), "admin.properties"), filepath.Join(t.TempDir(), "bob.properties")
	sh.Must(t, "", "topic", "create", "orders", "--command-config", admin)
	sh.Must(t, "", "user", "add", "bob", "--generate", "--out", bob, "--command-config", admin)
	out, _, code := sh.Run("", "cluster", "health", "--command-config", bob)
	if code != 2 || !strings.Contains(out, "'kraftgo acl grant bob describe cluster' allows it") {
		t.Errorf("exit %d, %s; want 2, and the permission that is missing", code, out)
	}
	sh.Must(t, "", "acl", "grant", "bob", "describe", "cluster", "--command-config", admin)
	if out := sh.Must(t, "", "cluster", "health", "--command-config", bob); !strings.Contains(out, "1 topic is not checked") || !strings.Contains(out, "orders") {
		t.Errorf("want a note about topic orders, got %s", out)
	}
	if out := sh.Must(t, "", "cluster", "health", "--command-config", admin); strings.Contains(out, "not checked") {
		t.Errorf("the administrator may see all topics, but got a note that some are not checked: %s", out)
	}
}

func TestHealthRefusesWrongUse(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.Fails(t, 1, "--wait x: want a time with its unit, as in 30s, or the flag alone", "cluster", "health", "--wait=x")
	sh.Fails(t, 1, "x: want a time with its unit", "cluster", "health", "--wait", "x")
	sh.Fails(t, 1, `"2s" is left over`, "cluster", "health", "--wait", "1s", "2s")
	sh.Fails(t, 1, `"2s" is left over`, "cluster", "health", "2s")
	sh.Fails(t, 1, "either --watch or --wait", "cluster", "health", "--wait", "--watch")
	out, _, code := sh.Run("", "cluster", "health", "-b", "127.0.0.1:1", "--wait", "1s")
	if code != 2 || !strings.Contains(out, "PROBLEM  no broker answers at 127.0.0.1:1") {
		t.Errorf("exit %d, %s; want 2, and that no broker answers", code, out)
	}
}

func TestHealthNamesDeadLettersThatCannotBeWritten(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	q := sh.NewQueue(t)
	q.Fill("a")
	q.Must("cluster health")
	q.Must("config set group GROUP errors.deadletterqueue.topic.name=LETTERS")
	q.Reject(1)
	sh.WaitForOutput(t, "PROBLEM", "cluster", "health")
	stdout, _, code := sh.Run("", "cluster", "health", "--format", "json")
	if p := commandtest.Parse[healthReport](t, stdout).Details[0]; code != 2 || p.Kind != operate.ShareGroupBlocked || !strings.Contains(p.Text, q.Group) ||
		!strings.Contains(p.Why, q.Letters) || !slices.Equal(p.Partitions, []string{q.Topic + ":0"}) {
		t.Errorf("got exit %d and %+v, want 2 and a problem with the group, the partition and the missing topic", code, p)
	}
	q.Want("group describe GROUP", 0, "dead-pending 1", "PROBLEM: share group GROUP cannot finish records in TOPIC-0: ")
	q.UseDeadLetters("false")
	q.AwaitLetters(1)
	wait.Until(t, "the cluster is healthy", func() bool { _, _, code := sh.Run("", "cluster", "health"); return code == 0 })
}
