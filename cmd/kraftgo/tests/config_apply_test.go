package tests

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/declare"
)

// applies runs 'kraftgo apply' on a text. It must end with code, and print the texts on either stream.
func applies(t *testing.T, sh *commandtest.Shell, file string, code int, flags []string, texts ...string) {
	t.Helper()
	out, stderr, got := sh.Run(file, append([]string{"apply", "-"}, flags...)...)
	if got != code {
		t.Fatalf("apply %q: exit %d, want %d, for\n%s\nIt printed:\n%s%s", flags, got, code, file, out, stderr)
	}
	commandtest.WantTexts(t, out+stderr, texts...)
}

// staysAsItIs returns a function that checks that the export has not changed since.
func staysAsItIs(t *testing.T, sh *commandtest.Shell) (check func()) {
	before := sh.Must(t, "", "export")
	return func() {
		t.Helper()
		if after := sh.Must(t, "", "export"); after != before {
			t.Errorf("the cluster has changed to\n%s\nwant\n%s", after, before)
		}
	}
}

var (
	withDryRun = []string{"--dry-run"}
	withPrune  = []string{"--prune"}
)

func TestApplyChangesOnlyWhatDiffers(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "orders", "--partitions", "1", "--config", "segment.ms=1h", "--config", "max.message.bytes=5000")
	const file = `
topics:
- {name: orders, partitions: 2, settings: {retention.ms: 30d}, unset: [max.message.bytes]}
- {name: fresh, settings: {preallocate: true}}
quotas: [{user: a, fetch: 1MB}]
`
	check := staysAsItIs(t, sh)
	applies(t, sh, file, 3, withDryRun, "+ topic fresh", "~ topic orders: partitions 1 -> 2", "preallocate is not honored",
		"retention.ms 604800000 (default) -> 2592000000, max.message.bytes 5000 -> default", "4 changes would be made")
	check()
	if plan := commandtest.Parse[declare.Plan](t, sh.Must(t, file, "apply", "-", "--format", "json")); plan.Count(declare.Done) != 4 {
		t.Errorf("the plan is %+v, want 4 changes that are done", plan)
	}
	applies(t, sh, file, 0, []string{"--dry-run", "--prune"}, "nothing to change")
	commandtest.WantTexts(t, sh.Must(t, "", "export"), "name: orders partitions: 2 settings: retention.ms: 2592000000 segment.ms: 3600000")

	check = staysAsItIs(t, sh)
	for wrong, want := range map[string]string{
		"- name: b\n  settings:\n    segment.ms: 1h\n    retention.mss: 1": ":6: create topic b: INVALID_CONFIG",
		"- name: orders\n  settings:\n    compression.type: zip":           ":5: change the settings of topic orders",
		"- name: orders\n  unset: [retention.mss]":                         ":4: there is no setting retention.mss; did you mean retention.ms?",
		"- name: b\n  replicas: 2":                                         ":4: create topic b: INVALID_REPLICATION_FACTOR",
		"- name: orders\n  partitions: 1":                                  ":4: topic orders has 2 partitions, and partitions cannot be removed",
		"- name: orders\n  replicas: 3":                                    "'kraftgo topic alter --replicas 3 orders'",
		"groups:\n- name: g\n  settings:\n    share.isolation.level: all":  ":6: change the settings of group g",
		"quotas:\n- {address: 10.0.0.1, connections: 1.5}":                 ":4: change the quotas of address 10.0.0.1",
		"acls:\n- {user: a, allow: read, topic: a}":                        "the brokers have no ACLs",
	} {
		applies(t, sh, "topics:\n- name: valid\n"+wrong, 2, []string{"--force", "--prune"}, "nothing was changed", want)
	}
	applies(t, sh, "topics:\n- name: valid\n- nmae: b", 1, nil, "standard input:3:")
	check()
}

func TestApplyDeletesRecordsOnlyWithItsFlags(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, map[string]string{"log.retention.hours": "24"})
	applies(t, sh, "topics: [{name: long, settings: {retention.ms: 2d}}, {name: short, settings: {retention.ms: 1h}}, {name: plain}]", 0, nil)
	check := staysAsItIs(t, sh)
	for _, topic := range []string{
		"{name: long, settings: {retention.ms: 1d}}", "{name: long, unset: retention.ms}", "{name: plain, settings: {retention.ms: 23h}}",
		"{name: plain, settings: {retention.bytes: 1GB}}", "{name: plain, settings: {cleanup.policy: compact}}",
	} {
		file := "topics: [{name: fresh}, " + topic + "]"
		applies(t, sh, file, 2, withPrune, "(deletes records)", "standard input:1:", "--force allows it")
		applies(t, sh, file, 3, withDryRun, "--force allows it")
	}
	applies(t, sh, "topics: [{name: long}]", 0, []string{"--prune", "--force"}, "nothing to change")
	applies(t, sh, "topics: [{name: long, delete: true}]", 0, []string{"--force"}, "topic long is kept: only --prune deletes it")
	check()
	applies(t, sh, "topics: [{name: short, unset: retention.ms}]", 0, nil, "made 1 change")
	applies(t, sh, "topics: [{name: long, unset: retention.ms}]", 0, []string{"--force"}, "made 1 change")
	applies(t, sh, "topics: [{name: long, delete: true}]", 0, withPrune, "- topic long (deletes records)")
	applies(t, sh, "topics: [{name: long, delete: true}]", 0, withPrune, "nothing to change")
	if got := sh.Must(t, "", "export"); strings.Contains(got, "long") || strings.Contains(got, "retention") || !strings.Contains(got, "plain") {
		t.Errorf("the export is\n%s\nwant the other topics, without settings", got)
	}
}

func TestTheDefaultOfEachBrokerCounts(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	first := sh.StartBroker(t, map[string]string{"cluster.voters": "1"})
	second := first.Join(nil)
	sh.WaitForOutput(t, second.Client(), "node", "list")
	applies(t, sh, "topics: [{name: a, settings: {retention.ms: 2d}}]", 0, nil)
	sh.WaitForOutput(t, "172800000", "config", "get", "topic", "a")
	id := fmt.Sprint(second.Broker())
	sh.Must(t, "", "config", "set", "broker", id, "log.retention.ms=1h")
	sh.WaitForOutput(t, "3600000", "config", "get", "broker", id, "log.retention.ms")
	applies(t, sh, "topics: [{name: a, unset: retention.ms}]", 2, nil, "to the default, 3600000,")
}

func TestApplySetsAPasswordOnlyIfItDoesNotWork(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartSecureBroker(t)
	const file = "users: [{name: app, passwordVariable: TEST_PASSWORD}]"
	sh.Setenv("TEST_PASSWORD", "the first one")
	applies(t, sh, file, 0, nil, "+ user app: new password for SCRAM-SHA-256 and SCRAM-SHA-512")
	applies(t, sh, file, 0, nil, "nothing to change")
	applies(t, sh, strings.Replace(file, "}", ", iterations: 8192}", 1), 0, nil, "keeps 4096 iterations", "nothing to change")

	// This is how a run leaves a user if it ends between two mechanisms.
	sh.Must(t, "the second one", "user", "passwd", "app", "--mechanism", "scram-sha-256", "--keep-other")
	sh.Setenv("TEST_PASSWORD", "the second one")
	applies(t, sh, file, 0, nil, "~ user app: new password for SCRAM-SHA-512")
	applies(t, sh, file, 0, withDryRun, "nothing to change")

	const only512 = "users: [{name: app, mechanisms: scram-sha-512}]"
	applies(t, sh, only512, 0, nil, "keeps its password for SCRAM-SHA-256", "nothing to change")
	applies(t, sh, only512, 0, withPrune, "- user app: password for SCRAM-SHA-256", "kept user admin")

	applies(t, sh, strings.Replace(file, "app", "admin", 1), 2, []string{"--force"}, "another password would lock it out")
	sh.Setenv("TEST_PASSWORD", "short")
	applies(t, sh, file, 2, nil, "too weak")
}

func TestAPasswordThatCannotBeCheckedStays(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login := sh.StartWithACLs(t)
	const file = "users: [{name: app, passwordVariable: TEST_PASSWORD}]"
	sh.Setenv("TEST_PASSWORD", "secret of app")
	applies(t, sh, file, 0, nil, "made 1 change")
	sh.Setenv("TEST_PASSWORD", "another secret")
	applies(t, sh, file, 0, nil, "cannot be checked", "nothing to change")
	sh.Must(t, "", append([]string{"topic", "list"}, commandtest.LoginFlags(t, login, "app")...)...)
}

func TestPruneLocksNoAdministratorOut(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login := sh.StartWithACLs(t)
	users := []string{"ops", "other-admin", "remote", "kraftgo-mirror-a", "kraftgo-metrics", "gone", "app"}
	applies(t, sh, `
topics: [{name: old}]
users: [{name: ops}, {name: other-admin}, {name: remote}, {name: kraftgo-mirror-a}, {name: kraftgo-metrics}, {name: gone}, {name: app}]
acls:
- {user: ops, allow: [alter, alter-configs], cluster: true}
- {user: ops, allow: [create, describe], topic: "*"}
- {user: other-admin, allow: all, cluster: true}
- {user: other-admin, allow: read, topic: a}
- {user: remote, allow: describe, cluster: true}
- {user: remote, allow: read, topic: "*"}
- {user: kraftgo-mirror-a, allow: read, topic: a}
- {user: kraftgo-metrics, allow: describe, cluster: true}
- {user: "*", deny: read, topic: salaries}
- {user: gone, allow: read, topic: a}
- {user: app, allow: [read, write], topic: a}
quotas: [{user: app, produce: 1MB, fetch: 1MB}, {user: gone, fetch: 1MB}]
`, 0, []string{"--password-dir", commandtest.PasswordDir(t, users...)})
	const file = "users: [{name: app}]\nacls: [{user: app, allow: read, topic: a}]\nquotas: [{user: app, fetch: 1MB}]\n"
	ops := commandtest.LoginFlags(t, login, "ops")
	pruning := slices.Concat(ops, withPrune)

	check := staysAsItIs(t, sh)
	applies(t, sh, file, 0, ops, "nothing to change")
	applies(t, sh, "topics: []", 0, pruning, "nothing to change")
	applies(t, sh, "users: [{name: ops, delete: true}]", 2, pruning, "this command runs as User:ops")
	applies(t, sh, "users: [{name: other-admin, delete: true}]", 2, pruning, "may administer the cluster")
	applies(t, sh, "acls:\n- {user: '*', deny: all, cluster: true}", 2, append(ops, "--force"), "standard input:2: these ACLs could lock this command out")
	applies(t, sh, "acls: [{user: a, allow: read, topic: a, host: example.com}]", 2, ops, "brokers know no names of hosts")
	applies(t, sh, "acls: [{user: a, allow: read, topic: a}]", 2, commandtest.LoginFlags(t, login, "remote"), "nothing was changed", "kraftgo acl grant remote alter cluster")
	check()

	// Brokers cannot validate a deletion, so this run fails half way.
	const topics = "topics: [{name: fresh}, {name: old, delete: true}]"
	applies(t, sh, file+topics, 2, pruning, "made 2 of 7 changes", "standard input:4: delete topic old")
	sh.Must(t, "", "acl", "grant", "ops", "delete", "topic", "old")
	applies(t, sh, file+topics, 2, pruning, "made 5 changes", "- topic old", "- acl User:gone may read topic a", "- acl User:app may write topic a",
		"- quota user app: produce=1MB", "- quota user gone", "kept user ops", "kept user other-admin", "kept user remote", "kept user kraftgo-mirror-a")
	applies(t, sh, file, 3, append(pruning, "--dry-run"), "User:remote is kept on a guess", `{name: "remote", delete: true}`, "salaries': it limits User:remote")
	applies(t, sh, file+"---\nusers: [{name: remote, delete: true}]", 0, pruning, "- user remote", "- acl User:* may not read topic salaries", "kept user kraftgo-metrics")
	applies(t, sh, file+topics, 0, pruning, "nothing to change", "kept 5 ACLs: this command runs as User:ops")
}

func TestApplyLeavesAMirrorAlone(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartWithACLs(t)
	applies(t, sh, "topics: [{name: orders}]\nacls: [{user: app, allow: read, topic: orders}]\nquotas: [{user: app, fetch: 1MB}]", 0, nil)
	from := sh.Getenv("KRAFTGO_BOOTSTRAP_SERVER")
	sh.StartWithACLs(t)
	sh.Must(t, "secret of app", "user", "add", "app")
	sh.Must(t, "", "mirror", "create", "old", "--from", from, "--acls", "--quotas")
	for _, text := range []string{"name: orders", "allow: [read]", "fetch: 1MB"} {
		sh.WaitForOutput(t, text, "export")
	}
	applies(t, sh, "topics: [{name: orders, delete: true}]\nusers: []\nacls: []\nquotas: []", 0, withPrune, "nothing to change",
		"until the mirror old is cut over", "kept 1 ACL: the mirror old", "kept user app: the mirror old", "kept 1 quota: the mirror old")
}

// A controller takes at most 10,000 records of metadata in one request.
func TestApplySplitsLargeChanges(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartNodeWithACLs(t, oneReplica)
	var file strings.Builder
	file.WriteString("topics:\n")
	for i := range 1001 {
		fmt.Fprintf(&file, "  - name: t%04d\n    partitions: 1\n    replicas: 1\n    settings:\n      segment.ms: %d\n", i, 1e6+i)
	}
	file.WriteString("acls:\n")
	for i := range 5001 {
		fmt.Fprintf(&file, "  - user: a\n    allow: [read, write]\n    topic: t%04d\n", i)
	}
	sh.Must(t, file.String(), "apply", "-")
	if got := sh.Must(t, "", "export", "--only", "topics,acls"); got != file.String() {
		t.Errorf("the export has %d bytes, want the %d of the file", len(got), file.Len())
	}
	applies(t, sh, "topics: [{name: a, partitions: 6000}, {name: b, partitions: 6000}]", 3, withDryRun)
}

func TestApplyWaitsForAQuotaOfTopicChanges(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	applies(t, sh, "quotas: [{defaultClientId: true, topicChanges: 5}]", 0, nil)
	// The quota allows 55 partitions at once, and the validation counts too.
	applies(t, sh, "topics: [{name: a, partitions: 30}, {name: b, partitions: 1}]", 0, nil, "made 2 changes")
}

func TestApplyChangesManyUsersInFewRequests(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartSecureBroker(t)
	sh.Setenv("TEST_PASSWORD", "the first one")
	for _, field := range []string{"passwordVariable: TEST_PASSWORD", "delete: true"} {
		file := "users:\n"
		for _, name := range strings.Fields("app1 app2 app3 app4 app5") {
			file += "- {name: " + name + ", " + field + "}\n"
		}
		out, log, code := sh.Run(file, "apply", "-", "--prune", "--verbose")
		if n := strings.Count(log, "response to AlterUserSCRAMCredentials"); code != 0 || n != 2 || !strings.Contains(out+log, "made 5 changes") {
			t.Errorf("with %s: exit %d after %d requests, want 0 after one for each mechanism:\n%s", field, code, n, out)
		}
		if got := sh.Must(t, "", "user", "list"); strings.Contains(got, "app5") == (field == "delete: true") {
			t.Errorf("with %s, the users are\n%s", field, got)
		}
	}
}
