//go:build !linux

package main

import (
	"fmt"

	"github.com/urfave/cli/v2"
)

// Nodes run on Linux only. On other systems, a command that would run a node, or use the files of
// one, does nothing but return an error. The error says that the command needs Linux.

func devCommand() *cli.Command       { return linuxCommand("dev") }
func initCommand() *cli.Command      { return linuxCommand("init") }
func joinCommand() *cli.Command      { return linuxCommand("join") }
func startCommand() *cli.Command     { return linuxCommand("start") }
func runCommand() *cli.Command       { return linuxCommand("run") }
func containerCommand() *cli.Command { return linuxCommand("container") }
func storageCommand() *cli.Command   { return linuxCommand("storage") }
func recoverCommand() *cli.Command   { return linuxCommand("recover") }
func tokenCommand() *cli.Command     { return linuxCommand("token") }

// linuxCommand returns a command that ends with an error, whatever its arguments are.
func linuxCommand(name string) *cli.Command {
	return &cli.Command{
		Name: name, Usage: "on Linux only, where nodes run", SkipFlagParsing: true,
		Action: func(c *cli.Context) error { return needsLinux(c.Command.HelpName) },
	}
}

// needsLinux returns the error for a command that works only where nodes run.
func needsLinux(command string) error {
	return fmt.Errorf("'%s' works only on Linux, where nodes run. Run it on a Linux machine or in a container. Client commands also work here: with -b HOST:PORT they connect to a node on Linux", command)
}

// Where nodes run, checkMachine measures a disk. Here it only returns an error.
func checkMachine(*cli.Context) error { return needsLinux("kraftgo cluster check --data") }

// Where nodes run, checkNodeSettings checks their settings. Here it only returns an error.
func checkNodeSettings([]pair) error { return needsLinux("kraftgo kubernetes prepare") }

func noteZone(*cli.Context) error { return needsLinux("kraftgo kubernetes zone") }
