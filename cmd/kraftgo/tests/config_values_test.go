package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// Settings of topics and brokers are changed, shown with their sources, compared, and returned to
// their defaults.
func TestConfigValues(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "a", "b")
	sh.Must(t, "", "config", "set", "topic", "a", "retention.ms=3600000", "cleanup.policy=compact,delete")
	sh.Must(t, "", "config", "set", "brokers", "log.cleaner.backoff.ms=20000")
	check := func(want string, args ...string) {
		t.Helper()
		if got := strings.Join(strings.Fields(sh.Must(t, "", append([]string{"config"}, args...)...)), " "); got != want {
			t.Errorf("config %v: got %q, want %q", args, got, want)
		}
	}
	check("SETTING VALUE FROM cleanup.policy compact,delete topic retention.ms 3600000 topic", "get", "topic", "a")
	check("SETTING VALUE FROM segment.bytes 1073741824 default", "get", "topic", "a", "segment.bytes")
	check("SETTING VALUE FROM log.cleaner.backoff.ms 20000 brokers", "get", "Brokers")
	check("SETTING TOPIC A TOPIC B cleanup.policy compact,delete delete retention.ms 3600000 604800000", "diff", "topic", "a", "topic", "b")
	sh.Must(t, "", "config", "unset", "topic", "a", "retention.ms", "cleanup.policy")
	check("SETTING TOPIC A TOPIC B", "diff", "topic", "a", "topic", "b")
	if got := sh.Must(t, "", "config", "get", "broker", "1", "--all"); strings.Count(got, "\n") < 100 || !strings.Contains(got, "log.cleaner.backoff.ms") {
		t.Errorf("all settings of broker 1 are\n%s\nwant more than a hundred", got)
	}
	sh.Fails(t, 2, "does not exist", "config", "set", "topic", "none", "retention.ms=1")
	sh.Fails(t, 2, "topic none does not exist", "config", "get", "topic", "none")
	sh.Fails(t, 2, "broker 9 is not registered", "config", "get", "broker", "9")
	sh.Fails(t, 2, "broker 9 is not registered", "config", "set", "broker", "9", "log.retention.ms=1ms")
	sh.Fails(t, 2, "no setting retention", "config", "get", "topic", "a", "retention")
	sh.Fails(t, 2, "no setting retention.m", "config", "unset", "topic", "a", "retention.m")
	sh.Fails(t, 2, "no setting log.cleaner.backoff", "config", "unset", "brokers", "log.cleaner.backoff")
	sh.Must(t, "", "config", "unset", "brokers", "log.cleaner.backoff.ms", "log.retention.ms")
	sh.Fails(t, 2, "only when it starts", "config", "set", "brokers", "log.wal.bytes=1GB")
	sh.Fails(t, 2, "has no effect in kraftgo", "config", "set", "brokers", "offsets.commit.timeout.ms=9000")
	sh.Fails(t, 2, "retention.ms", "config", "set", "topic", "a", "retention.ms=soon")
	sh.Fails(t, 1, "want topic NAME", "config", "get", "table", "a")
	sh.Fails(t, 1, "want SETTING=VALUE", "config", "set", "topic", "a", "retention.ms")
	sh.Fails(t, 1, "of one kind", "config", "diff", "topic", "a", "broker", "1")
	sh.Fails(t, 1, "of one kind", "config", "diff", "broker", "1", "brokers")
}

// The examples in the help of 'config set' work.
func TestExamplesOfConfigSet(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "orders")
	examples := 0
	for _, line := range strings.Split(sh.Must(t, "", "config", "set", "--help"), "\n") {
		if words := strings.Fields(line); len(words) > 3 && strings.Contains(words[len(words)-1], "=") && words[0] == "kraftgo" {
			sh.Must(t, "", words[1:]...)
			examples++
		}
	}
	if examples < 2 {
		t.Errorf("found %d examples in the help, want at least 2", examples)
	}
}
