package main

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/buildinfo"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
)

// shell runs the commands of one test. It has variables and profiles of its own, so that tests can
// run in parallel. Commands may run concurrently, but not while a variable is being set.
type shell struct{ variables environ.Variables }

// configDirVariable is the variable from which [os.UserConfigDir] gets its result on Linux.
const configDirVariable = "XDG_CONFIG_HOME"

// newShell returns a shell that has no profiles, and names no cluster.
func newShell(t *testing.T) *shell {
	// Variables that are meant for the tests, or for the developer's shell, must not become
	// settings of the nodes in the tests.
	variables := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "KRAFTGO_") || strings.HasPrefix(v, "KAFKA_")
	})
	sh := &shell{variables: variables}
	sh.setenv(configDirVariable, t.TempDir())
	return sh
}

// clone returns a shell for a subtest, whose changes of variables do not reach sh.
func (sh *shell) clone() *shell { return &shell{variables: slices.Clone(sh.variables)} }

// setenv sets a variable for the commands that follow.
func (sh *shell) setenv(name, value string) {
	sh.variables = append(sh.variables.Without(name), name+"="+value)
}

// getenv returns the value of a variable, or "" if it is not set.
func (sh *shell) getenv(name string) string { return sh.variables.Get(name) }

// configDir returns the user's directory for configuration.
func (sh *shell) configDir() string { return sh.getenv(configDirVariable) }

// env returns the environment of a command, without streams.
func (sh *shell) env() environ.Env {
	dir := sh.configDir()
	return environ.Env{Variables: sh.variables, Build: buildinfo.Current(), ConfigDir: func() (string, error) { return dir, nil }}
}

// processVariables returns the variables with which the test binary runs as the command.
func (sh *shell) processVariables() []string {
	return append(slices.Clone(sh.variables), asCommand+"=1")
}

// runWith runs a command in this process with the given streams, and returns its exit code.
func (sh *shell) runWith(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer, args ...string) int {
	env := sh.env()
	env.Stdin, env.Stdout, env.Stderr = stdin, stdout, stderr
	return run(ctx, env, append([]string{"kraftgo"}, args...))
}
