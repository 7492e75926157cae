package commandtest

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/buildinfo"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
)

// Shell runs the commands of one test. It has variables and profiles of its own, so that tests can
// run in parallel. Commands may run concurrently, but not while a variable is being set.
type Shell struct{ variables environ.Variables }

// configDirVariable is the variable from which [os.UserConfigDir] gets its result on Linux.
const configDirVariable = "XDG_CONFIG_HOME"

// NewShell returns a shell that has no profiles, and names no cluster.
func NewShell(t *testing.T) *Shell {
	// Variables that are meant for the tests, or for the developer's shell, must not become
	// settings of the nodes in the tests.
	variables := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "KRAFTGO_") || strings.HasPrefix(v, "KAFKA_")
	})
	sh := &Shell{variables: variables}
	dir := t.TempDir()
	if runtime.GOOS == "darwin" { // a child process would use the developer's own profiles
		sh.Setenv("HOME", dir)
		dir = filepath.Join(dir, "Library", "Application Support")
	}
	sh.Setenv(configDirVariable, dir)
	return sh
}

// Clone returns a shell for a subtest, whose changes of variables do not reach sh.
func (sh *Shell) Clone() *Shell { return &Shell{variables: slices.Clone(sh.variables)} }

// Setenv sets a variable for the commands that follow.
func (sh *Shell) Setenv(name, value string) {
	sh.variables = append(sh.variables.Without(name), name+"="+value)
}

// Getenv returns the value of a variable, or "" if it is not set.
func (sh *Shell) Getenv(name string) string { return sh.variables.Get(name) }

// ConfigDir returns the user's directory for configuration.
func (sh *Shell) ConfigDir() string { return sh.Getenv(configDirVariable) }

// Env returns the environment of a command, without streams.
func (sh *Shell) Env() environ.Env {
	dir := sh.ConfigDir()
	return environ.Env{Variables: sh.variables, Build: buildinfo.Current(), ConfigDir: func() (string, error) { return dir, nil }}
}

// ProcessVariables returns the variables with which the test binary runs as the command.
func (sh *Shell) ProcessVariables() []string {
	return append(slices.Clone(sh.variables), asCommand+"=1")
}

// RunWith runs a command in this process with the given streams, and returns its exit code.
func (sh *Shell) RunWith(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer, args ...string) int {
	env := sh.Env()
	env.Stdin, env.Stdout, env.Stderr = stdin, stdout, stderr
	return program(ctx, env, append([]string{"kraftgo"}, args...))
}
