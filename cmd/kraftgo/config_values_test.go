package main

import (
	"strings"
	"testing"
)

// Settings of topics and brokers are changed, shown with their sources, compared, and returned to
// their defaults.
func TestConfigValues(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "a", "b")
	sh.must(t, "", "config", "set", "topic", "a", "retention.ms=3600000", "cleanup.policy=compact,delete")
	sh.must(t, "", "config", "set", "brokers", "log.cleaner.backoff.ms=20000")
	check := func(want string, args ...string) {
		t.Helper()
		if got := strings.Join(strings.Fields(sh.must(t, "", append([]string{"config"}, args...)...)), " "); got != want {
			t.Errorf("config %v: got %q, want %q", args, got, want)
		}
	}
	check("SETTING VALUE FROM cleanup.policy compact,delete topic retention.ms 3600000 topic", "get", "topic", "a")
	check("SETTING VALUE FROM segment.bytes 1073741824 default", "get", "topic", "a", "segment.bytes")
	check("SETTING VALUE FROM log.cleaner.backoff.ms 20000 brokers", "get", "Brokers")
	check("SETTING TOPIC A TOPIC B cleanup.policy compact,delete delete retention.ms 3600000 604800000", "diff", "topic", "a", "topic", "b")
	sh.must(t, "", "config", "unset", "topic", "a", "retention.ms", "cleanup.policy")
	check("SETTING TOPIC A TOPIC B", "diff", "topic", "a", "topic", "b")
	if got := sh.must(t, "", "config", "get", "broker", "1", "--all"); strings.Count(got, "\n") < 100 || !strings.Contains(got, "log.cleaner.backoff.ms") {
		t.Errorf("all settings of broker 1 are\n%s\nwant more than a hundred", got)
	}
	sh.fails(t, 2, "does not exist", "config", "set", "topic", "none", "retention.ms=1")
	sh.fails(t, 2, "topic none does not exist", "config", "get", "topic", "none")
	sh.fails(t, 2, "broker 9 is not registered", "config", "get", "broker", "9")
	sh.fails(t, 2, "broker 9 is not registered", "config", "set", "broker", "9", "log.retention.ms=1")
	sh.fails(t, 2, "no setting retention", "config", "get", "topic", "a", "retention")
	sh.fails(t, 2, "no setting retention.m", "config", "unset", "topic", "a", "retention.m")
	sh.fails(t, 2, "no setting log.cleaner.backoff", "config", "unset", "brokers", "log.cleaner.backoff")
	sh.must(t, "", "config", "unset", "brokers", "log.cleaner.backoff.ms", "log.retention.ms")
	sh.fails(t, 2, "only when it starts", "config", "set", "brokers", "log.wal.bytes=1GB")
	sh.fails(t, 2, "retention.ms", "config", "set", "topic", "a", "retention.ms=soon")
	sh.fails(t, 1, "want topic NAME", "config", "get", "table", "a")
	sh.fails(t, 1, "want SETTING=VALUE", "config", "set", "topic", "a", "retention.ms")
	sh.fails(t, 1, "of one kind", "config", "diff", "topic", "a", "broker", "1")
	sh.fails(t, 1, "of one kind", "config", "diff", "broker", "1", "brokers")
}

// The examples in the help of 'config set' work.
func TestExamplesOfConfigSet(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "orders")
	examples := 0
	for _, line := range strings.Split(sh.must(t, "", "config", "set", "--help"), "\n") {
		if words := strings.Fields(line); len(words) > 3 && strings.Contains(words[len(words)-1], "=") && words[0] == "kraftgo" {
			sh.must(t, "", words[1:]...)
			examples++
		}
	}
	if examples < 2 {
		t.Errorf("found %d examples in the help, want at least 2", examples)
	}
}

// 'topic trim' deletes the records before the position that --until gives, such as an offset or a
// time. Without --execute it deletes nothing.
func TestTopicTrim(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "t", "--partitions", "2")
	sh.must(t, "a\nb\nc\n", "produce", "t", "--partition", "0")
	sh.must(t, "d\ne\n", "produce", "t", "--partition", "1")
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
		sh.must(t, "", append([]string{"topic", "trim", "t"}, c.args...)...)
		if got := sh.must(t, "", "consume", "t", "--until", "end"); sorted(got) != sorted(c.remaining) {
			t.Errorf("topic trim t %v leaves %q, want %q", c.args, got, c.remaining)
		}
	}
	sh.fails(t, 2, "no partition 7", "topic", "trim", "t", "--until", "end", "--partition", "7")
	sh.fails(t, 1, "--until", "topic", "trim", "t")
	sh.must(t, "a\n", "produce", "t", "--transactional-id", "x") // makes __transaction_state
	sh.fails(t, 2, "brokers keep their own data", "topic", "trim", "__transaction_state", "--until", "end")
	sh.must(t, "", "topic", "create", "table", "--config", "cleanup.policy=compact")
	sh.must(t, "k:v\n", "produce", "table", "--key-separator", ":")
	sh.fails(t, 2, "cleanup.policy", "topic", "trim", "table", "--until", "end", "--execute")
}
