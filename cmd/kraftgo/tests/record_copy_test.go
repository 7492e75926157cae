package tests

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// 'topic copy' copies keys, values, headers, times and partitions to a topic like the first one,
// here in another cluster.
func TestTopicCopy(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	own := sh.StartBroker(t, nil)
	other := kraftgotest.Start(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "3", "--config", "retention.ms=-1")
	var lines []string
	for i := range 100 {
		lines = append(lines, fmt.Sprintf(`{"key":"k%d","value":"v%d","headers":[{"key":"h","value":"%d"}],"timestamp":%d,"partition":%d}`, i%7, i, i%2, 1_600_000_000_000+i, i%3))
	}
	sh.Must(t, strings.Join(lines, "\n"), "produce", "t", "--input", "json")
	read := func(args ...string) string {
		var all []string
		for p := range 3 {
			all = append(all, sh.Must(t, "", append([]string{"consume", "--until", "end", "--partition", fmt.Sprint(p), "--format", `%p %k %v %h %T\n`}, args...)...))
		}
		return strings.Join(all, "")
	}
	want := read("t")
	sh.Must(t, "", "topic", "copy", "t", "u", "--to-server", other.Client())
	if got := read("u", "-b", other.Client()); got != want {
		t.Errorf("the copy has\n%s\nwant\n%s", got, want)
	}
	if got := sh.Must(t, "", "topic", "describe", "u", "-b", other.Client()); !strings.Contains(got, "retention.ms=-1") {
		t.Errorf("the new topic is\n%s\nwant the settings of the first one", got)
	}
	// A member of a group goes on where the last run ended.
	for i := range 2 {
		sh.Must(t, "", "topic", "copy", "t", "odd", "--header", "h=1", "--group", "g")
		if got := strings.Count(read("odd"), "\n"); got != 50 {
			t.Errorf("after run %d, the filtered copy has %d records, want 50", i+1, got)
		}
	}
	// If the target has another number of partitions, and the keys fit no hash, records are spread as Java's
	// clients do it. With --key and --partitioner, 'consume' reads only the partition to which
	// these clients send the key.
	sh.Must(t, "", "topic", "create", "five", "--partitions", "5", "--config", "retention.ms=-1")
	sh.Must(t, "", "topic", "copy", "t", "five")
	foundInKeyPartition := 0
	for i := range 7 {
		foundInKeyPartition += strings.Count(sh.Must(t, "", "consume", "five", "--until", "end", "--key", fmt.Sprintf("k%d", i), "--partitioner", "murmur2"), "\n")
	}
	if foundInKeyPartition != 100 {
		t.Errorf("%d records are in the partitions of their keys, want 100", foundInKeyPartition)
	}
	// The command finds out that an address is in the cluster of the source, however it is written.
	sh.Fails(t, 1, "copied to itself", "topic", "copy", "t", "t", "--to-server", strings.Replace(own.Client(), "127.0.0.1", "localhost", 1))
	sh.Must(t, "", "topic", "create", "t", "-b", other.Client(), "--config", "retention.ms=-1")
	sh.Must(t, "", "topic", "copy", "t", "t", "--to-server", other.Client())
	sh.Must(t, "", "topic", "create", "small", "--config", "max.message.bytes=1", "--config", "retention.ms=-1")
	for args, want := range map[string]string{
		"t t":                       "copied to itself",
		"t":                         "which topic?",
		"none u":                    "none does not exist",
		"t small":                   "copy to small",
		"t u --to-command-config x": "needs --to-server",
		"t u --to-server x:y":       "kraftgo: --to-server x:y",
		"t u --to-server x --to-command-config none": "kraftgo: --to-command-config: open none",
		"t u --follow --until end":                   "give only one",
		"t u --to-server 127.0.0.1:1":                "no broker answers at 127.0.0.1:1",
	} {
		_, errs, code := sh.Run("", append([]string{"topic", "copy"}, strings.Fields(args)...)...)
		if code == 0 || !strings.Contains(errs, want) {
			t.Errorf("%s: exit code %d, %q; want an error with %q", args, code, errs, want)
		}
	}
}

// The new topic has as many replicas as the source, or the command says why it has fewer.
func TestTopicCopyKeepsTheReplicas(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, map[string]string{"default.replication.factor": "1"}).Join(nil)
	sh.Must(t, "", "topic", "create", "t", "--replicas", "2")
	sh.WaitForTopic(t, "t")
	sh.Must(t, "", "topic", "copy", "t", "u")
	sh.WaitForTopic(t, "u")
	if got := commandtest.Parse[[]operate.TopicDescription](t, sh.Must(t, "", "topic", "describe", "u", "--format", "json")); len(got[0].Partitions[0].Replicas) != 2 {
		t.Errorf("the copy is %+v, want two replicas", got)
	}
	for want, settings := range map[string]map[string]string{"1 replica instead of 2": {"default.replication.factor": "1"}, "1 replica, which grows to 3": nil} {
		if _, stderr, code := sh.Run("", "topic", "copy", "t", "u", "--to-server", kraftgotest.Start(t, settings).Client()); code != 0 || !strings.Contains(stderr, want) {
			t.Errorf("a copy to a single broker: exit %d, %s; want %q", code, stderr, want)
		}
	}
}

func TestTheTargetOfACopyKeepsItsRecords(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login := sh.StartWithACLs(t)
	sh.Ends(t, 0, "", "config set brokers log.cleanup.policy=compact,delete")
	other := sh.Getenv("KRAFTGO_BOOTSTRAP_SERVER")
	sh.Must(t, "{users: [{name: team}], acls: [{user: team, allow: [create, write], topic: '*'}]}", "apply", "-", "--password-dir", commandtest.PasswordDir(t, "team"))
	asTeam := " --to-server " + login + " --to-command-config " + commandtest.LoginFlags(t, login, "team")[3]
	sh.StartBroker(t, map[string]string{"log.retention.ms": "-1", "message.max.bytes": "2000000", "log.message.timestamp.before.max.ms": "3600000"})
	sh.Ends(t, 0, "", "topic create ledger --partitions 1")
	sh.Ends(t, 0, "a\nb\n", "produce ledger --key k")

	sh.Ends(t, 0, "", "topic copy ledger new --to-server "+other)
	sh.Ends(t, 0, "", "topic copy ledger near")
	sh.Ends(t, 0, "", "topic copy ledger blind"+asTeam)
	for line, want := range map[string]string{
		"new -b " + other:   "map[cleanup.policy:delete max.message.bytes:2000000 retention.ms:-1]",
		"near":              "map[]",
		"blind -b " + other: "map[cleanup.policy:delete delete.retention.ms:86400000 min.compaction.lag.ms:0 retention.bytes:-1 retention.ms:-1]",
	} {
		described := commandtest.Parse[[]operate.TopicDescription](t, sh.Must(t, "", strings.Fields("topic describe --format json "+line)...))
		if got := fmt.Sprint(described[0].Configs); got != want {
			t.Errorf("%s has the settings %s, want %s", line, got, want)
		}
	}

	sh.Ends(t, 0, "", "topic create old -b "+other)
	sh.Ends(t, 2, "", "topic copy ledger old --to-server "+other, "Give it cleanup.policy=delete retention.ms=-1", "--force")
	sh.Ends(t, 0, "", "consume old --until end -b "+other, "0 records")
	sh.Ends(t, 0, "", "topic copy ledger old --force --to-server "+other, "2 records")
	sh.Ends(t, 0, "", "topic copy ledger new --to-server "+other, "2 records")
	sh.Ends(t, 0, "", "topic copy ledger blind"+asTeam, "may not describe", "2 records")
}
