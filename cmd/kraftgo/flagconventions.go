package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"

	"github.com/urfave/cli/v2"
)

// This file gives older commands the flags that the manual's page "contributing" prescribes.

// applyFlagConventions adds --dry-run to the commands that preview by default, and --out to those
// that print the content of a file.
func applyFlagConventions(list []*cli.Command) {
	find := func(parent, name string) *cli.Command {
		return findCommand(findCommand(list, parent).Subcommands, name)
	}
	addDryRun(find("group", "reset"), "execute")
	addDryRun(find("group", "resend"), "yes")
	addDryRun(find("topic", "trim"), "execute")
	addOut(find("group", "export"), writePublicFile)
	for _, name := range []string{"scrape", "alerts", "dashboard"} {
		addOut(find("metrics", name), writePublicFile)
	}
	if runtime.GOOS != "linux" { // the remaining commands only print an error there
		return
	}
	addDryRun(find("storage", "repair"), "yes")
	addDryRun(find("cluster", "recover"), "yes", "follow", "undo")
	addOut(find("cluster", "token"), writeSecret)
}

// addDryRun adds --dry-run to a command that changes nothing without one of actingFlags. The
// command then refuses these flags together with --dry-run.
func addDryRun(command *cli.Command, actingFlags ...string) {
	command.Flags = append(command.Flags, &cli.BoolFlag{Name: "dry-run", Usage: "only say what would be done, as without --yes"})
	action := command.Action
	command.Action = func(c *cli.Context) error {
		for _, name := range actingFlags {
			if !c.Bool("dry-run") || !c.IsSet(name) {
				continue
			}
			if name == "execute" {
				name = "yes or --execute"
			}
			return fmt.Errorf("--dry-run changes nothing, and --%s does: give only one of them", name)
		}
		return action(c)
	}
}

// addOut adds --out to a command, which passes its standard output to write. If the command fails,
// the file stays as it is, and the output is printed.
func addOut(command *cli.Command, write func(name, text string) error) {
	command.Flags = append(command.Flags, &cli.StringFlag{Name: "out", Usage: "write to `FILE` instead of the standard output"})
	action := command.Action
	command.Action = func(c *cli.Context) error {
		name := c.String("out")
		switch {
		case !c.IsSet("out") || name == "-":
			return action(c)
		case name == "":
			return errors.New("--out is empty: want the name of a file")
		}
		var text bytes.Buffer
		stdout := c.App.Writer
		c.App.Writer = &text
		err := action(c)
		c.App.Writer = stdout
		if err != nil {
			_, _ = text.WriteTo(stdout) // the error of the command matters more
			return err
		}
		return write(name, text.String())
	}
}

// writePublicFile creates or replaces the file of --out, as a redirection of the shell does.
func writePublicFile(name, text string) error {
	if err := os.WriteFile(name, []byte(text), 0o666); err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	return nil
}
