//go:build !linux && !darwin

package cmdline

import (
	"fmt"

	"github.com/urfave/cli/v2"
)

// LinuxCommand returns a command that ends with an error, whatever its arguments are.
func LinuxCommand(name string) *cli.Command {
	return &cli.Command{
		Name: name, Usage: "on Linux and macOS only, where nodes run", SkipFlagParsing: true,
		Action: func(c *cli.Context) error { return NeedsLinux(c.Command.HelpName) },
	}
}

// NeedsLinux returns the error for a command that works only where nodes run.
func NeedsLinux(command string) error {
	return fmt.Errorf("'%s' works only on Linux and macOS, where nodes run. On Windows, run it in WSL 2 or in a container. Client commands also work here: with -b HOST:PORT they connect to a node", command)
}
