// Package environ holds what a command gets from outside, besides its command line. Commands use an
// [Env] instead of the streams and variables of the process, so that several can run in one process.
//
// The working directory and signals belong to the process. So do the variables that libraries read
// for themselves: those of AWS, Kerberos, proxies and the Go runtime.
package environ

import (
	"context"
	"io"
	"os"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/buildinfo"
)

// Env is the environment of one run of a command.
type Env struct {
	// Commands find the streams in their [cli.App].
	Stdin          io.Reader
	Stdout, Stderr io.Writer

	Variables Variables
	Build     buildinfo.Build

	// ConfigDir returns the user's directory for configuration, as [os.UserConfigDir] does.
	ConfigDir func() (string, error)
	// Execute replaces this process by another program, and returns only if that fails. If it is
	// nil, the command shares its process, which is not replaced.
	Execute func(path string, args, environment []string) error
}

// OfProcess returns the environment of a command that has this process to itself.
func OfProcess(build buildinfo.Build) Env {
	return Env{
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		Variables: os.Environ(), Build: build, ConfigDir: os.UserConfigDir, Execute: syscall.Exec,
	}
}

type contextKey struct{}

// NewContext returns a context in which [Of] finds env.
func NewContext(parent context.Context, env Env) context.Context {
	return context.WithValue(parent, contextKey{}, env)
}

// Of returns the environment of a running command, or an empty one if its context has none.
func Of(c *cli.Context) Env {
	env, _ := c.Context.Value(contextKey{}).(Env)
	return env
}
