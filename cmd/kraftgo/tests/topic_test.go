package tests

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestTopicCommands(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	if got := sh.Must(t, "", "topic", "create", "orders", "--partitions", "6", "--config", "cleanup.policy=compact,delete"); got != "created topic orders\n" {
		t.Errorf("got %q, want 'created topic orders'", got)
	}
	sh.Must(t, "", "topic", "create", "b", "c", "--replicas", "1")
	if got := sh.Must(t, "", "topic", "create", "orders", "--if-not-exists"); got != "topic orders exists\n" {
		t.Errorf("got %q, want 'topic orders exists'", got)
	}
	sh.Fails(t, 2, "TOPIC_ALREADY_EXISTS", "topic", "create", "orders")
	sh.Fails(t, 2, "create topic bad name", "topic", "create", "bad name")
	sh.Fails(t, 2, "nothing.such", "topic", "create", "d", "--config", "nothing.such=1")
	sh.Fails(t, 2, "create topic d", "topic", "create", "d", "--replicas", "3")
	want := "TOPIC   PARTITIONS  REPLICAS\nb       1           1\nc       1           1\norders  6           1\n"
	if got := sh.Must(t, "", "topic", "list"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	rows := commandtest.Parse[[]operate.TopicSummary](t, sh.Must(t, "", "topic", "ls", "--format", "json"))
	if len(rows) != 3 || rows[2] != (operate.TopicSummary{Topic: "orders", Partitions: 6, Replicas: 1}) {
		t.Errorf("got %+v, want the topics b, c and orders, with 6 partitions in orders", rows)
	}

	sh.Must(t, "", "topic", "alter", "orders", "--partitions", "8", "--config", "retention.ms=5000ms", "--delete-config", "cleanup.policy")
	sh.Fails(t, 2, "add partitions", "topic", "alter", "orders", "--partitions", "2")
	sh.Fails(t, 2, "alter topic orders", "topic", "alter", "orders", "--config", "retention.ms=long")
	sh.Fails(t, 2, "topic none does not exist", "topic", "alter", "none", "--partitions", "2")
	detail := commandtest.Parse[[]operate.TopicDescription](t, sh.Must(t, "", "topic", "describe", "orders", "--format", "json"))[0]
	if detail.Topic != "orders" || len(detail.ID) != 22 || len(detail.Partitions) != 8 || !reflect.DeepEqual(detail.Configs, map[string]string{"retention.ms": "5000"}) {
		t.Errorf("got %+v, want topic orders with 8 partitions, and with retention.ms=5000 as its only setting", detail)
	}
	for i, p := range detail.Partitions {
		if p.Partition != int32(i) || p.Leader != p.Replicas[0] || !reflect.DeepEqual(p.Replicas, p.InSync) || len(p.Offline) != 0 {
			t.Errorf("partition %d: got %+v, want the first replica as leader, and all replicas in sync", i, p)
		}
	}
	table := regexp.MustCompile(`(?m)^topic +b\nid +\S{22}\n\nPARTITION +LEADER +EPOCH +REPLICAS +ISR +OFFLINE\n0 +1 +\d+ +1 +1 +-\n$`)
	if got := sh.Must(t, "", "topic", "describe", "b"); !table.MatchString(got) {
		t.Errorf("got the table\n%s\nwant topic b with one partition on broker 1", got)
	}
	sh.Fails(t, 2, "topic none does not exist", "topic", "describe", "none")

	for _, words := range []string{"topic describe o", "topic copy o", "bench consume o"} {
		if got := sh.Must(t, "", append([]string{"__complete", "--"}, strings.Fields(words)...)...); got != "orders\n" {
			t.Errorf("%q completes to %q, want orders", words, got)
		}
	}
	if got := sh.Must(t, "", "topic", "delete", "b", "c"); got != "deleted topic b\ndeleted topic c\n" {
		t.Errorf("got %q, want topics b and c deleted", got)
	}
	sh.Fails(t, 2, "delete topic b: it does not exist", "topic", "delete", "b")
	sh.Must(t, "", "topic", "delete", "b", "--if-exists")
}

// 'topic trim' deletes the records before the position that --until gives, such as an offset or a
// time. Without --execute it deletes nothing.
func TestTopicTrim(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "2")
	sh.Must(t, "a\nb\nc\n", "produce", "t", "--partition", "0")
	sh.Must(t, "d\ne\n", "produce", "t", "--partition", "1")
	for _, c := range []struct {
		args      []string
		remaining string
	}{
		{[]string{"--until", "end"}, "a\nb\nc\nd\ne\n"},
		{[]string{"--until", "offset:1", "--partition", "0", "--execute"}, "b\nc\nd\ne\n"},
		{[]string{"--until", "-1h", "--execute"}, "b\nc\nd\ne\n"},
		{[]string{"--until", "offset:1", "--execute"}, "b\nc\ne\n"},
		{[]string{"--until", "end", "--execute"}, ""},
	} {
		sh.Must(t, "", append([]string{"topic", "trim", "t"}, c.args...)...)
		if got := sh.Must(t, "", "consume", "t", "--until", "end"); commandtest.Sorted(got) != commandtest.Sorted(c.remaining) {
			t.Errorf("topic trim t %v leaves %q, want %q", c.args, got, c.remaining)
		}
	}
	sh.Fails(t, 2, "no partition 7", "topic", "trim", "t", "--until", "end", "--partition", "7")
	sh.Fails(t, 1, "--until", "topic", "trim", "t")
	sh.Must(t, "a\n", "produce", "t", "--transactional-id", "x") // makes __transaction_state
	sh.Fails(t, 2, "brokers keep their own data", "topic", "trim", "__transaction_state", "--until", "end")
	sh.Must(t, "", "topic", "create", "table", "--config", "cleanup.policy=compact")
	sh.Must(t, "k:v\n", "produce", "table", "--key-separator", ":")
	sh.Fails(t, 2, "cleanup.policy", "topic", "trim", "table", "--until", "end", "--execute")
}

func TestListTakesPatterns(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "a", "a.b", "axb", "ba")
	for patterns, want := range map[string]string{"a": "a", "a*": "a a.b axb", "a.* ?a": "a.b ba", "--regex a.b|b": "a.b axb"} {
		var names []string
		for _, topic := range commandtest.Parse[[]operate.TopicSummary](t, sh.Must(t, "", strings.Fields("topic list --format json "+patterns)...)) {
			names = append(names, topic.Topic)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s: got %q, want %q", patterns, got, want)
		}
	}
	sh.Ends(t, 0, "", "topic list b --details --format json", "[]", "no topic matches")
	sh.Ends(t, 1, "", "topic list --regex (", "missing closing")
}

func TestGrowingACompactedTopicWithRecordsNeedsForce(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	q := sh.NewQueue(t)
	if _, stderr, _ := sh.Run("", q.Words("topic alter TOPIC --partitions 2")...); stderr != "" {
		t.Errorf("got %q, want no warning for a topic that is not compacted", stderr)
	}
	q.Must("topic alter TOPIC --config cleanup.policy=compact,delete")
	q.Must("topic alter TOPIC --partitions 3")
	sh.Must(t, "key:value\n", q.Words("produce TOPIC --key-separator :")...)
	q.Want("topic alter TOPIC --partitions 4", 2, "topic TOPIC is compacted", "kraftgo topic copy", "--force")
	q.Must("topic alter TOPIC --partitions 4 --force")

	file := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(file, []byte(strings.Replace(q.Must("export"), "partitions: 4", "partitions: 5", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	q.Want("apply "+file, 2, "topic TOPIC is compacted", "--force")
	q.Must("apply --force " + file)
}

func TestTheDryRunOfATrimRefusesACompactedTopic(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--config", "cleanup.policy=compact")
	sh.Must(t, "v\n", "produce", "t", "--key", "k")
	for _, flag := range []string{"--dry-run", "--yes"} {
		sh.Fails(t, 2, "topic t cannot be trimmed: it is only compacted", "topic", "trim", "t", "--until", "end", flag)
	}
}
