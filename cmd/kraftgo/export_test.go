package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// passwordDir returns a directory with the password of each user, which is its name after "secret of ".
func passwordDir(t *testing.T, users ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, user := range users {
		if err := os.WriteFile(filepath.Join(dir, user), []byte("secret of "+user+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// loginFlags returns the flags with which a command logs in at an address, with a password of passwordDir.
func loginFlags(t *testing.T, address, user string) []string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "client.properties")
	text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n" + javaLogin(nil, false, user, "secret of "+user)
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"-b", address, "--command-config", name}
}

func TestAnAppliedExportGivesAnEqualExport(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	const sample = "../../cluster/operate/declare/testdata/cluster.yaml"
	want, err := os.ReadFile(sample)
	if err != nil {
		t.Fatal(err)
	}
	passwords := passwordDir(t, "alice", "bob", "carol")
	sh.startWithACLs(t)
	sh.must(t, "", "apply", sample, "--password-dir", passwords)
	sh.must(t, "", "group", "reset", "billing", "--topic", "orders", "--to", "start", "--yes") // makes an internal topic
	sh.must(t, "", "config", "set", "topic", "orders", "leader.replication.throttled.replicas=0:1")
	if got := sh.must(t, "", "export"); got != string(want) {
		t.Fatalf("the export is\n%s\nwant\n%s", got, want)
	}
	sh.must(t, "", "apply", sample, "--dry-run", "--prune")
	asJSON := sh.must(t, "", "export", "--format", "json")

	sh.startWithACLs(t)
	applies(t, sh, asJSON, 2, nil, "user alice needs a password")
	sh.must(t, asJSON, "apply", "-", "--password-dir", passwords)
	out := filepath.Join(t.TempDir(), "cluster.yaml")
	sh.must(t, "", "export", "--out", out)
	if got, err := os.ReadFile(out); err != nil || string(got) != string(want) {
		t.Errorf("the export of the second cluster is\n%s\n(%v), want\n%s", got, err, want)
	}
	sh.fails(t, 1, "--only topic: want some of", "export", "--only", "topic")
	sh.fails(t, 1, "want yaml or json", "export", "--format", "table")
}

func TestHiddenTopicsAreNotTakenForMissing(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	login := sh.startWithACLs(t)
	sh.must(t, `
topics: [{name: team-a}, {name: secret}]
users: [{name: team}, {name: auditor}]
acls:
- {user: team, allow: all, topic: team-*}
- {user: auditor, allow: [describe, describe-configs], cluster: true}
- {user: auditor, allow: [describe, describe-configs], topic: "*"}
- {user: auditor, deny: describe, topic: secret}
`, "apply", "-", "--password-dir", passwordDir(t, "team", "auditor"))
	team := loginFlags(t, login, "team")
	for want, flags := range map[string][]string{"may be missing": team, "are missing: secret": loginFlags(t, login, "auditor")} {
		out, stderr, code := sh.command("", append([]string{"export", "--only", "topics"}, flags...)...)
		if code != 0 || !strings.Contains(stderr, want) || !strings.HasPrefix(out, "# Incomplete") || !strings.Contains(out, "name: team-a") {
			t.Errorf("exit %d, %s%s; want topic team-a, and a warning with %q", code, stderr, out, want)
		}
	}
	sh.fails(t, 2, "kraftgo acl grant team describe,describe-configs cluster", append([]string{"export"}, team...)...)
	applies(t, sh, "topics:\n- name: team-b\n- name: secret", 2, team, "standard input:3: look up topic secret: TOPIC_AUTHORIZATION_FAILED", "kraftgo acl grant team")
	applies(t, sh, "topics: [{name: team-b}, {name: team-a, settings: {retention.ms: 30d}}]", 0, team, "made 2 changes")
}
