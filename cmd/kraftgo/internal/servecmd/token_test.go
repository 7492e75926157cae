package servecmd

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest/texttest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
)

// removeToken removes a token from the command line and the environment, however it was given.
func TestRemoveToken(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		arguments, environment string
		restArguments, token   string
	}{
		{"k join --token T --data d", "A=1", "k join --data d", "T"},
		{"k join --data d --token=T=", "A=1", "k join --data d", "T="},
		{"k join --data d -token T", "A=1", "k join --data d", "T"},
		{"k join --data d", "KRAFTGO_TOKEN=T A=1", "k join --data d", "T"},
		{"k join --token T", "KRAFTGO_TOKEN=U A=1", "k join", "T"},
		{"k join --token-file f", "KRAFTGO_TOKEN=T A=1", "k join --token-file f", ""},
		{"k start --data d", "A=1", "k start --data d", ""},
	} {
		arguments, environment, token := removeToken(strings.Fields(c.arguments), strings.Fields(c.environment))
		if got := strings.Join(arguments, " "); got != c.restArguments || token != c.token || !slices.Equal(environment, []string{"A=1"}) {
			t.Errorf("environment %s, command line %s: got the arguments %q, the environment %q and the token %q; want %q, [A=1] and %q", c.environment, c.arguments, got, environment, token, c.restArguments, c.token)
		}
	}
}

func TestASecretThatAllMayReadIsAcceptedOnlyOnAReadOnlyMount(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	const secret = "all nodes know this secret"
	a := kraftgotest.Start(t, nil, func(c *cluster.Config) { c.Secret = []byte(secret) })
	dir, token := t.TempDir(), sh.Must(t, "", "cluster", "token", "--data", a.Dir())
	for name, text := range map[string]string{"secret": secret, "token": token, "writable": secret} {
		if err := errors.Join(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600), os.Chmod(filepath.Join(dir, name), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chmod(filepath.Join(dir, "writable"), 0o666); err != nil {
		t.Fatal(err)
	}
	// With both files, the command reads them and then ends.
	join := []string{"join", "--data", t.TempDir(), "--token-file", filepath.Join(dir, "token"), "--secret-file"}
	sh.Fails(t, 1, "chmod o-rwx", append(join, filepath.Join(dir, "secret"))...)

	commandtest.MountReadOnly(t, dir)
	if _, stderr, _ := sh.Run("", append(join, filepath.Join(dir, "secret"))...); strings.Count(stderr, "read-only mount") != 2 || !strings.Contains(stderr, "leave out --secret-file") {
		t.Errorf("got %s; want both files accepted with a warning", stderr)
	}
	sh.Fails(t, 1, "every user", append(join, filepath.Join(dir, "writable"))...)
}

// When a node is ready, its process has no token in its arguments or environment, where other
// programs could read it. This holds for each way to give the token.
func TestAProcessDoesNotShowItsToken(t *testing.T) {
	tier.NeedsLinux(t, "/proc")
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	a := kraftgotest.Start(t, nil, func(c *cluster.Config) { c.Secret = []byte("all nodes know this secret") })
	token := strings.TrimSpace(sh.Must(t, "", "cluster", "token", "--data", a.Dir()))
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(token+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	sh.Fails(t, 1, "chmod o-rwx "+file, "join", "--data", t.TempDir(), "--token-file", file)
	sh.Fails(t, 1, "give one", "join", "--data", t.TempDir(), "--token-file", file, "--token", token)
	if err := os.Chmod(file, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, given := range [][]string{{"--token", token}, {"--token-file", file}, nil} {
		if given == nil {
			sh.Setenv(environ.TokenVariable, token)
		}
		args := []string{"join", "--data", filepath.Join(t.TempDir(), "n")}
		for _, l := range []string{"--client", "--internal", "--gossip", "--admin"} {
			args = append(args, l, "127.0.0.1:0")
		}
		r := sh.Start(t, append(args, given...)...)
		commandtest.ReadReady(t, r)
		for _, what := range []string{"cmdline", "environ"} {
			shown, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", r.Cmd.Process.Pid, what))
			if err != nil {
				t.Fatal(err)
			}
			if bytes.Contains(shown, []byte(token)) || what == "cmdline" && !bytes.Contains(shown, []byte("join")) {
				t.Errorf("token given by %q: /proc has %s with %q, want no token in it", given, what, shown)
			}
		}
		r.Signal(t, syscall.SIGTERM)
		r.WaitForExit(t, 0)
	}
}

// A token stays valid if an editor or Windows has added a byte-order mark or a line ending to it.
func TestATokenFileMayHaveAByteOrderMarkAndBlanks(t *testing.T) {
	t.Parallel()
	want := datadir.Token{Cluster: "c", Seeds: []string{"127.0.0.1:1"}}
	line := want.String() + "\r\n"
	for _, file := range []string{"\ufeff" + line, texttest.AsUTF16(line)} {
		if got, err := datadir.ReadTokenFile(commandtest.WriteFile(t, file)); err != nil || got.String() != want.String() {
			t.Errorf("the file %q gives the token %+v and the error %v, want %+v", file, got, err, want)
		}
	}
}
