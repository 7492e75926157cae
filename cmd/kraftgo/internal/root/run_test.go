package root

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
)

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
		{"nothing such --as this", "nothing"},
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
	sh := commandtest.NewShell(t)
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", "127.0.0.1:1")
	for _, c := range []struct{ args, text string }{
		{"nothing", `no command "nothing"`},
		{"topic nothing", `no command "nothing"`},
		{"topic create", "which topic?"},
		{"topic create a --partitions 0", "--partitions 0"},
		{"topic create a --partitions many", "many"},
		{"topic create a --config k", "want KEY=VALUE"},
		{"topic create a --nothing", "nothing"},
		{"group list a", "left over"},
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
		sh.Fails(t, 1, c.text, strings.Fields(c.args)...)
	}
}

func TestUnreachableBrokerIsExitCode2(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	address := port.Reserve(t)
	for _, args := range []string{"topic list", "topic create a", "produce a", "consume a", "group list", "cluster info"} {
		sh.Fails(t, 2, "no broker answers at "+address, append(strings.Fields(args), "-b", address)...)
	}
}

// The --help of each command has an example.
func TestEveryCommandHelpsWithAnExample(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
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
			help := sh.Must(t, "", append(path, "--help")...)
			if !strings.Contains(help, "Example:") || !strings.Contains(help, "kraftgo "+strings.Join(path, " ")) {
				t.Errorf("kraftgo %s --help shows no example:\n%s", strings.Join(path, " "), help)
			}
		}
	}
}
