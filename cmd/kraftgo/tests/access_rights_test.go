package tests

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/rights"
)

// An empty list says that ACLs may be the reason, but not to a super user.
func TestEmptyListsNameTheRightThatMayBeMissing(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login, properties := sh.StartWithACLs(t), filepath.Join(t.TempDir(), "client.properties")
	sh.Must(t, "", "user", "add", "u", "--generate", "--out", properties)
	asUser := func(line string) (stdout, stderr string, code int) {
		return sh.Run("", append(strings.Fields(line), "-b", login, "--command-config", properties)...)
	}
	lists := map[string]string{
		"topic list": "describe topic TOPIC", "group list": "describe group GROUP", "txn list": "describe transactional-id ID", "txn hanging": "read topic TOPIC",
	}
	for line, grant := range lists {
		if _, stderr, code := sh.Run("", strings.Fields(line)...); code != 0 || strings.Contains(stderr, "acl grant") {
			t.Errorf("%s as a super user: got exit %d and %q, want 0 and no hint", line, code, stderr)
		}
		if _, stderr, code := asUser(line); code != 0 || !strings.Contains(stderr, "kraftgo acl grant u "+grant) {
			t.Errorf("%s without rights: got exit %d and %q, want 0 and the grant %s", line, code, stderr, grant)
		}
	}
	sh.Must(t, "", "topic", "create", "orders")
	sh.Must(t, "", "acl", "grant", "u", "describe", "topic", "orders")
	if stdout, stderr, _ := asUser("topic list"); !strings.Contains(stdout, "orders") || strings.Contains(stderr, "acl grant") {
		t.Errorf("topic list after the grant: got %q and %q, want the topic and no hint", stdout, stderr)
	}
}

// A command that is refused for lack of a right names ACLs. With exactly these, it succeeds.
func TestRefusedCommandsNameTheRightsTheyNeed(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	node, login := sh.StartNodeWithACLs(t, map[string]string{"cluster.bucket.url": b.Dir, "cluster.bucket.key.file": b.Key})
	sh.Fails(t, 2, "with --command-config FILE", "topic", "list", "-b", login)
	lines := []string{
		"produce TOPIC", "produce TOPIC --transactional-id ID",
		"consume TOPIC --from start --until end", "consume TOPIC --from start --count 1 --group TARGET",
		"bench produce --records 10", "bench produce TOPIC --records 10",
		"bench consume --records 10", "bench consume TOPIC --records 1",
		"bench latency --records 10", "bench latency TOPIC --records 10",
		"topic create TARGET", "topic describe TOPIC", "topic alter TOPIC --partitions 2 --config retention.ms=100000",
		"topic trim TOPIC --until end --execute", "topic delete TOPIC --yes", "topic elect TOPIC",
		"bucket mark TARGET", "bucket unmark MARK", "topic restore TOPIC --point MARK --as TARGET", "topic undelete TOPIC", "topic undelete --format json",
		"topic timers TOPIC", "topic timers TOPIC --key k --timer-id i --cancel",
		"topic compare TOPIC", "topic analyze TOPIC", "topic copy SOURCE TARGET", "topic copy SOURCE TARGET --group GROUP",
		"group describe GROUP", "group export GROUP", "group reset GROUP --topic TOPIC --to start --execute", "group delete GROUP", "group delete GROUP --topic TOPIC:0",
		"consume TOPIC --from start --count 1 --share TARGET", "group dead-letters GROUP", "group resend GROUP --to-topic TARGET --yes",
		"group skip GROUP TOPIC:0 --yes", "txn describe ID", "client list", "client describe kraftgo",
		"config get topic TOPIC", "config get brokers", "config diff topic TOPIC topic TOPIC",
		"config set topic TOPIC retention.ms=100000", "config set brokers log.retention.ms=100000000", "config unset topic TOPIC retention.ms",
		"mirror create TARGET --from FROM --topics none", "mirror list --format json", "mirror status MIRROR", "mirror alter MIRROR --rate 1MB", "mirror pause MIRROR", "mirror resume MIRROR",
		"mirror verify MIRROR", "mirror cutover MIRROR --quiet 10ms --accept-defaults", "mirror failover MIRROR --yes", "mirror delete MIRROR",
		"topic alter TOPIC --replicas 1", "group kick GROUP --all", "txn abort ID", "metrics scrape", "cluster quorum",
		"cluster balance status", "cluster balance pause", "cluster balance resume", "node uncordon 1",
		"reassign plan --spread", "reassign apply PLAN --throttle 1MB", "reassign status", "reassign cancel --all", "reassign unthrottle",
		"node drain OTHER", "node decommission OTHER --watch", "node remove OTHER",
		"export", "apply YAML",
		"node cordon 1", // no topic can be created afterwards
	}
	source := kraftgotest.Start(t, nil).Client()
	for name := range rights.Needed {
		if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line+" ", name+" ") }) {
			t.Errorf("no line tests the permissions of %q", name)
		}
	}
	for i, line := range lines {
		t.Run(line, func(t *testing.T) {
			// The user, a topic, a group and a transactional id have this name, and exist.
			name := fmt.Sprint("n", i)
			properties := filepath.Join(t.TempDir(), "client.properties")
			sh.Must(t, "", "user", "add", name, "--generate", "--out", properties)
			sh.Must(t, "", "topic", "create", name, "--partitions", "1")
			sh.Must(t, "a\n", "produce", name, "--transactional-id", name)
			sh.Must(t, "", "group", "reset", name, "--topic", name, "--to", "end", "--execute")
			names := []string{"USER", name, "TOPIC", name, "SOURCE", name, "GROUP", name, "ID", name, "TARGET", name + "-new", "'", "", `"`, "", "MIRROR", name, "FROM", source}
			if strings.Contains(line, "MARK") {
				sh.Must(t, "", "bucket", "mark", name)
				names = append(names, "MARK", name)
			}
			if strings.HasPrefix(line, "group skip") {
				sh.Must(t, "poison\n", "produce", name)
			}
			if strings.HasPrefix(line, "topic timers") {
				sh.Must(t, "", "topic", "create", name+"-new", "--partitions", "1")
				sh.Must(t, "", "topic", "create", "schedule."+name, "--config", "kraftgo.schedule.target="+name+"-new")
				sh.Must(t, "a\n", "produce", "schedule."+name, "--key", "k", "--timer-id", "i", "--deliver-after", "1d")
				names = append([]string{"TOPIC", "schedule." + name}, names...)
			}
			if line == "topic undelete TOPIC" {
				sh.Must(t, "", "topic", "delete", name)
			}
			if strings.Contains(line, "MIRROR") {
				sh.Must(t, "", "topic", "create", name+"-copy", "-b", source)
				sh.Must(t, "", "mirror", "create", name, "--from", source, "--topics", name+"-copy")
			}
			if strings.HasPrefix(line, "group dead-letters") || strings.HasPrefix(line, "group resend") {
				q := &commandtest.Queue{T: t, Shell: sh, Topic: name, Group: name + "-share", Letters: "dlq." + name}
				q.Must("topic create TOPIC-new")
				q.Must("group reset GROUP --share --topic TOPIC --to start --yes")
				q.UseDeadLetters("false")
				q.WriteLetter("null", "TOPIC", 0)
				names = append([]string{"GROUP", q.Group, "LETTERS", q.Letters, "ORIGIN", name}, names...)
			}
			switch {
			case strings.Contains(line, "PLAN"):
				plan := filepath.Join(t.TempDir(), "plan.json")
				if err := os.WriteFile(plan, fmt.Appendf(nil, `{"version":1,"partitions":[{"topic":%q,"partition":0,"replicas":[1]}]}`, name), 0o600); err != nil {
					t.Fatal(err)
				}
				names = append(names, "PLAN", plan)
			case strings.Contains(line, "YAML"):
				file := filepath.Join(t.TempDir(), "cluster.yaml")
				const text = "topics: [{name: %[1]s, partitions: 2, settings: {segment.ms: 1h}}]\ngroups: [{name: %[1]s, settings: {share.auto.offset.reset: earliest}}]"
				if err := os.WriteFile(file, fmt.Appendf(nil, text, name), 0o600); err != nil {
					t.Fatal(err)
				}
				names = append(names, "YAML", file, "NAME", name)
			case strings.Contains(line, "OTHER"):
				names = append(names, "OTHER", joinAndStop(t, sh, node))
			case strings.HasPrefix(line, "txn abort"):
				producer, err := kgo.NewClient(kgo.SeedBrokers(node.Client()), kgo.TransactionalID(name))
				if err != nil {
					t.Fatal(err)
				}
				defer producer.Close()
				if err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), &kgo.Record{Topic: name}).FirstErr()); err != nil {
					t.Fatal(err)
				}
			}
			if strings.HasPrefix(line, "mirror delete") {
				sh.Must(t, "", "mirror", "failover", name, "--yes")
			}
			// In these lines, the argument that the grant calls TOPIC or GROUP does not exist yet.
			if strings.HasPrefix(line, "topic create") {
				names = append([]string{"TOPIC", name + "-new"}, names...)
			} else if strings.Contains(line, "--group TARGET") || strings.Contains(line, "--share TARGET") {
				names = append([]string{"GROUP", name + "-new"}, names...)
			}
			words := func(text string) []string { return strings.Fields(strings.NewReplacer(names...).Replace(text)) }
			args := append(words(line), "-b", login, "--command-config", properties)

			_, stderr, code := sh.Run("b\n", args...)
			_, advice, ok := strings.Cut(stderr, "A super user allows this command as follows")
			_, grants, _ := strings.Cut(advice, ": ")
			for _, word := range []string{"USER", "TOPIC", "GROUP", "ID", "SOURCE", "TARGET"} {
				if strings.Contains(grants, word) && (word == "USER" || strings.Contains(line, word)) {
					t.Errorf("the advice has %s, whose name is known: %s", word, grants)
				}
			}
			if strings.Contains(advice, "in capitals") != regexp.MustCompile(`[A-Z]{2}`).MatchString(grants) {
				t.Errorf("want a hint at words in capitals exactly if there are some: %s", advice)
			}
			if _, quoted, found := strings.Cut(stderr, "A super user allows it with "); found && strings.HasPrefix(line, "node remove") {
				grants, ok = quoted+"; kraftgo acl grant USER alter cluster", true // it stops at the hidden topics
			}
			if code != 2 || !ok {
				t.Fatalf("without rights: exit %d, want 2 and the grants that are needed; got %s", code, stderr)
			}
			for grant := range strings.SplitSeq(grants, ";") {
				sh.Must(t, "", words(grant)[1:]...)
			}
			if _, stderr, code := sh.Run("b\n", args...); code != 0 {
				t.Errorf("after %sthe exit code is %d, want 0: %s", grants, code, stderr)
			}
		})
	}
}

// joinAndStop returns the id of a new broker that is down.
func joinAndStop(t *testing.T, sh *commandtest.Shell, node *kraftgotest.Node) string {
	t.Helper()
	other := node.Join(map[string]string{"cluster.voters": "1", "cluster.acls": "enforced", "super.users": "User:ANONYMOUS", "listeners": "PLAINTEXT://" + port.Reserve(t) + ",SASL_PLAINTEXT://" + port.Reserve(t),
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512"})
	id := fmt.Sprint(other.Node().Address().Broker)
	other.Stop()
	wait.Until(t, "the broker is fenced", func() bool { return strings.Contains(sh.Must(t, "", "node", "describe", id), "fenced") })
	return id
}

// To a user who may not describe its topics, a broker looks empty.
func TestABrokerWithHiddenTopicsIsNotTakenOut(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node, login := sh.StartNodeWithACLs(t)
	properties := filepath.Join(t.TempDir(), "client.properties")
	sh.Must(t, "", "topic", "create", "hidden")
	sh.Must(t, "", "user", "add", "u", "--generate", "--out", properties)
	sh.Must(t, "", "acl", "grant", "u", "alter,alter-configs", "cluster")
	down := joinAndStop(t, sh, node)
	for _, line := range []string{"drain 1", "decommission 1 --watch", "decommission " + down + " --watch", "remove " + down} {
		sh.Fails(t, 2, `'kraftgo acl grant u describe topic "*"'`, append(strings.Fields("node "+line), "-b", login, "--command-config", properties)...)
	}
}

func TestAUserWithOnlyTopicPermissionsIsToldWhatIsUnknown(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login := " " + strings.Join(commandtest.LoginFlags(t, sh.StartWithACLs(t), "u"), " ")
	sh.Ends(t, 0, "secret of u", "user add u")
	sh.Ends(t, 0, "", "topic create orders own hidden --config retention.ms=7000000")
	sh.Ends(t, 0, "a", "produce orders")
	sh.Ends(t, 0, "", "acl grant u produce topic orders")
	sh.Ends(t, 0, "", "acl grant u all topic own")

	sh.Ends(t, 0, "", "topic describe orders own"+login, "settings unknown PARTITION", "retention.ms=7000000", "kraftgo acl grant u describe-configs topic orders")
	sh.Ends(t, 0, "", "topic describe orders --details --format json"+login, `"configs": null`, `"settings": null`, `"records": 1`, "the bytes and the disks")
	sh.Ends(t, 0, "", "topic list --details"+login, "the bytes and the disks")
	sh.Ends(t, 2, "", "topic describe orders hidden"+login, "TOPIC_AUTHORIZATION_FAILED")

	sh.Ends(t, 2, "", "cluster health"+login, "the rest is unknown UNKNOWN", "the health of the cluster is unknown", "kraftgo acl grant u describe cluster")
	sh.Ends(t, 2, "", "cluster health --format json"+login, `"healthy": false`, `"kind": "quorum-unknown"`)
	sh.Ends(t, 0, "", "acl grant u describe cluster")
	sh.Ends(t, 0, "", "cluster health --wait 1m"+login, "warning: not everything was checked")
}
