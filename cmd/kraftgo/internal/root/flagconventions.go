package root

import (
	"fmt"
	"runtime"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

// This file gives older commands the flags that the manual's page "contributing" prescribes.

// applyFlagConventions adds --dry-run to the commands that preview by default, and --out to those
// that print the content of a file.
func applyFlagConventions(list []*cli.Command) {
	find := func(parent, name string) *cli.Command {
		return cmdline.FindCommand(cmdline.FindCommand(list, parent).Subcommands, name)
	}
	addDryRun(find("group", "reset"), "execute")
	addDryRun(find("group", "skip"), "yes")
	addDryRun(find("group", "resend"), "yes")
	addDryRun(find("topic", "trim"), "execute")
	output.AddOut(find("group", "export"), output.WritePublicFile)
	for _, name := range []string{"scrape", "alerts", "dashboard"} {
		output.AddOut(find("metrics", name), output.WritePublicFile)
	}
	if runtime.GOOS != "linux" && runtime.GOOS != "darwin" { // the remaining commands only print an error there
		return
	}
	addDryRun(find("storage", "repair"), "yes")
	addDryRun(find("cluster", "recover"), "yes", "follow", "undo")
	output.AddOut(find("cluster", "token"), output.WriteSecret)
}

// addDryRun adds --dry-run to a command that changes nothing without one of actingFlags. The
// command then refuses these flags together with --dry-run.
func addDryRun(command *cli.Command, actingFlags ...string) {
	command.Flags = append(command.Flags, &cli.BoolFlag{Name: "dry-run", Usage: "only show what would be done, as without --yes"})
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
