package main

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
)

// asCommand is an environment variable. If it is set, the test binary runs as the command, in a
// process that can get signals.
const asCommand = "TEST_AS_KRAFTGO"

// asBlockedNode is an environment variable. If it is set, the test binary runs as a node that never
// finishes its shutdown.
const asBlockedNode = "TEST_AS_BLOCKED_NODE"

// TestMain runs the command instead of the tests if asCommand is set, and a node that does not stop
// if asBlockedNode is set.
func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		main()
	}
	if os.Getenv(asBlockedNode) != "" {
		ctx, _ := handleStopSignals(slog.New(slog.NewTextHandler(os.Stderr, nil)))
		fmt.Println("ready")
		<-ctx.Done()
		select {}
	}
	os.Exit(m.Run())
}

// lockedBuffer is a buffer for standard error. The goroutines of client libraries can write to it
// too.
type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// command runs one command line in this process, with stdin as its standard input. It returns what
// the command printed, and its exit code.
func (sh *shell) command(stdin string, args ...string) (stdout, stderr string, code int) {
	var out bytes.Buffer
	var errs lockedBuffer
	code = sh.runWith(context.Background(), strings.NewReader(stdin), &out, &errs, args...)
	return out.String(), errs.String(), code
}

// must runs a command that has to succeed, and returns its standard output.
func (sh *shell) must(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	out, stderr, code := sh.command(stdin, args...)
	if code != 0 {
		t.Fatalf("kraftgo %q: exit %d, %s", args, code, stderr)
	}
	return out
}

// fails runs a command that has to end with the given exit code, and with one line on standard
// error that contains the parameter text.
func (sh *shell) fails(t *testing.T, code int, text string, args ...string) {
	t.Helper()
	out, stderr, got := sh.command("", args...)
	if got != code || !strings.Contains(stderr, text) || !strings.HasPrefix(stderr, "kraftgo: ") || strings.Count(stderr, "\n") != 1 {
		t.Errorf("kraftgo %q: exit %d, want %d, with one line about %q; standard error:\n%s\nstandard output:\n%s", args, got, code, text, stderr, out)
	}
}

// Flags may stand after the arguments of a command, but not after "--".
func TestFlagsAreMovedFirst(t *testing.T) {
	t.Parallel()
	app := newApp(environ.Env{})
	for _, c := range []struct{ in, want string }{
		{"topic create orders --partitions 6", "topic create --partitions 6 -- orders"},
		{"topic create --partitions=6 orders -b x:1", "topic create --partitions=6 -b x:1 -- orders"},
		{"topic create orders --if-not-exists more", "topic create --if-not-exists -- orders more"},
		{"topic ls --internal", "topic ls --internal"},
		{"consume a --from -10m b", "consume --from -10m -- a b"},
		{"produce a -- --partition 3", "produce -- a --partition 3"},
		{"topic create a --config x=y --config z=--", "topic create --config x=y --config z=-- -- a"},
		{"nothing such --as this", "--as -- nothing such this"},
		{"config reference", "config reference"},
	} {
		got, err := moveFlagsFirst(app, append([]string{"kraftgo"}, strings.Fields(c.in)...))
		if err != nil {
			t.Errorf("%s: %v", c.in, err)
			continue
		}
		if text := strings.Join(got[1:], " "); text != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", c.in, text, c.want)
		}
	}
	if _, err := moveFlagsFirst(app, []string{"kraftgo", "topic", "create", "a", "--partitions"}); err == nil {
		t.Error("a flag without its value was accepted, want an error")
	}
}

// Wrong use of a command is found before the command sends a request, and has exit code 1.
func TestWrongUsageIsExitCode1(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.setenv("KRAFTGO_BOOTSTRAP_SERVER", "127.0.0.1:1")
	for _, c := range []struct{ args, text string }{
		{"nothing", `no command "nothing"`},
		{"topic nothing", `no command "nothing"`},
		{"topic create", "which topic?"},
		{"topic create a --partitions 0", "--partitions 0"},
		{"topic create a --partitions many", "many"},
		{"topic create a --config k", "want KEY=VALUE"},
		{"topic create a --nothing", "nothing"},
		{"topic list a", "left over"},
		{"topic list --format xml", "want table or json"},
		{"topic alter a", "nothing to alter"},
		{"topic alter a b --partitions 3", "left over"},
		{"topic delete", "which topic?"},
		{"produce", "which topic?"},
		{"produce a --acks 2", "--acks 2"},
		{"produce a --compression brotli", "--compression brotli"},
		{"produce a --rate 0", "--rate"},
		{"produce a --input xml", "--input xml"},
		{"produce a --input json --key-separator :", "--key-separator"},
		{"produce a --partition -1", "--partition -1"},
		{"produce a --header h", "want KEY=VALUE"},
		{"produce a --max-line-bytes 0", "--max-line-bytes"},
		{"produce a --file /nothing/such", "/nothing/such"},
		{"consume", "which topic?"},
		{"consume a --from nowhere", "nowhere"},
		{"consume a --format %q", "%q"},
		{"consume a --format jsn", "jsn"},
		{"consume a --until start", "--until start"},
		{"consume a --count 0", "--count 0"},
		{"consume a --isolation serializable", "--isolation"},
		{"consume a --group g --partition 0", "--partition does not go"},
		{"consume ( --regex", "topic ("},
		{"group describe", "which group?"},
		{"group reset g --to start", "which topic?"},
		{"group reset g --topic t", "where to?"},
		{"group reset g --topic t --to x", "--to"},
		{"cluster info extra", "left over"},
		{"completion tcsh", "tcsh"},
		{"topic list -b host:port:more", "want HOST:PORT"},
		{"topic list --command-config /nothing/such", "--command-config"},
	} {
		sh.fails(t, 1, c.text, strings.Fields(c.args)...)
	}
}

func TestUnreachableBrokerIsExitCode2(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	address := port.Reserve(t)
	for _, args := range []string{"topic list", "topic create a", "produce a", "consume a", "group list", "cluster info"} {
		sh.fails(t, 2, "no broker answers at "+address, append(strings.Fields(args), "-b", address)...)
	}
}

// The --help of each command has an example.
func TestEveryCommandHelpsWithAnExample(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	for _, c := range newApp(environ.Env{}).Commands {
		if c.Hidden {
			continue
		}
		lists := [][]string{{c.Name}}
		if len(c.Subcommands) > 0 {
			lists = nil
			for _, sub := range c.Subcommands {
				lists = append(lists, []string{c.Name, sub.Name})
			}
		}
		for _, path := range lists {
			help := sh.must(t, "", append(path, "--help")...)
			if !strings.Contains(help, "Example:") || !strings.Contains(help, "kraftgo "+strings.Join(path, " ")) {
				t.Errorf("kraftgo %s --help shows no example:\n%s", strings.Join(path, " "), help)
			}
		}
	}
}
