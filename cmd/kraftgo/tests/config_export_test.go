package tests

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// oneReplica keeps the topics of a single node from growing, so that an export has their replicas.
var oneReplica = map[string]string{"default.replication.factor": "1"}

func TestAnAppliedExportGivesAnEqualExport(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	const sample = "../internal/declare/testdata/cluster.yaml"
	want, err := os.ReadFile(sample)
	if err != nil {
		t.Fatal(err)
	}
	passwords := commandtest.PasswordDir(t, "alice", "bob", "carol")
	sh.StartNodeWithACLs(t, oneReplica)
	sh.Must(t, "", "apply", sample, "--password-dir", passwords)
	sh.Must(t, "", "group", "reset", "billing", "--topic", "orders", "--to", "start", "--yes") // makes an internal topic
	sh.Must(t, "", "config", "set", "topic", "orders", "leader.replication.throttled.replicas=0:1")
	if got := sh.Must(t, "", "export"); got != string(want) {
		t.Fatalf("the export is\n%s\nwant\n%s", got, want)
	}
	sh.Must(t, "", "apply", sample, "--dry-run", "--prune")
	asJSON := sh.Must(t, "", "export", "--format", "json")

	sh.StartNodeWithACLs(t, oneReplica)
	applies(t, sh, asJSON, 2, nil, "user alice needs a password")
	sh.Must(t, asJSON, "apply", "-", "--password-dir", passwords)
	out := filepath.Join(t.TempDir(), "cluster.yaml")
	sh.Must(t, "", "export", "--out", out)
	if got, err := os.ReadFile(out); err != nil || string(got) != string(want) {
		t.Errorf("the export of the second cluster is\n%s\n(%v), want\n%s", got, err, want)
	}
	sh.Fails(t, 1, "--only topic: want some of", "export", "--only", "topic")
	sh.Fails(t, 1, "want yaml or json", "export", "--format", "table")
}

func TestHiddenTopicsAreNotTakenForMissing(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login := sh.StartWithACLs(t)
	sh.Must(t, `
topics: [{name: team-a}, {name: secret}]
users: [{name: team}, {name: auditor}]
acls:
- {user: team, allow: all, topic: team-*}
- {user: auditor, allow: [describe, describe-configs], cluster: true}
- {user: auditor, allow: [describe, describe-configs], topic: "*"}
- {user: auditor, deny: describe, topic: secret}
`, "apply", "-", "--password-dir", commandtest.PasswordDir(t, "team", "auditor"))
	team := commandtest.LoginFlags(t, login, "team")
	for want, flags := range map[string][]string{"may be missing": team, "are missing: secret": commandtest.LoginFlags(t, login, "auditor")} {
		out, stderr, code := sh.Run("", append([]string{"export", "--only", "topics"}, flags...)...)
		if code != 0 || !strings.Contains(stderr, want) || !strings.HasPrefix(out, "# Incomplete") || !strings.Contains(out, "name: team-a") {
			t.Errorf("exit %d, %s%s; want topic team-a, and a warning with %q", code, stderr, out, want)
		}
	}
	sh.Fails(t, 2, "kraftgo acl grant team describe,describe-configs cluster", append([]string{"export"}, team...)...)
	applies(t, sh, "topics:\n- name: team-b\n- name: secret", 2, team, "standard input:3: look up topic secret: TOPIC_AUTHORIZATION_FAILED", "kraftgo acl grant team")
	applies(t, sh, "topics: [{name: team-b}, {name: team-a, settings: {retention.ms: 30d}}]", 0, team, "made 2 changes")
}

func TestATopicFromOneNodeStillGrows(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login := sh.StartWithACLs(t)
	small := sh.Getenv("KRAFTGO_BOOTSTRAP_SERVER")
	sh.Must(t, "{topics: [{name: exported}], users: [{name: team}], acls: [{user: team, allow: all, topic: '*'}]}", "apply", "-", "--password-dir", commandtest.PasswordDir(t, "team"))
	export := sh.Must(t, "", "export", "--only", "topics")
	if ofTeam := sh.Must(t, "", append([]string{"export", "--only", "topics"}, commandtest.LoginFlags(t, login, "team")...)...); strings.Contains(ofTeam, "replicas") {
		t.Errorf("a user who may not read the brokers' settings exports\n%s\nwant no number of replicas", ofTeam)
	}

	sh.StartThreeBrokers(t, nil)
	sh.Ends(t, 0, export, "apply -")
	sh.Ends(t, 0, "", "topic copy exported copied -b "+small+" --to-server "+sh.Getenv("KRAFTGO_BOOTSTRAP_SERVER"), "and 3 replicas")
	sh.WaitForTopic(t, "exported")
	sh.WaitForTopic(t, "copied")
	if got := sh.Must(t, "", "export", "--only", "topics"); strings.Count(got, "replicas: 3") != 2 {
		t.Errorf("three brokers export\n%s\nwant 3 replicas for both topics", got)
	}

	sh.StartBroker(t, oneReplica)
	sh.Ends(t, 0, "", "topic create pinned")
	sh.Ends(t, 0, "", "export --only topics", "replicas: 1")
}
