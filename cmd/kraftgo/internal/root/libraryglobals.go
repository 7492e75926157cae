package root

import (
	"context"
	"flag"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
)

// The flag library has one --help, one --version and one subcommand help for the whole process, and
// writes to them in every run. This file makes it write to copies, so that commands can run
// concurrently.

func init() {
	cli.HelpFlag = sharedFlag{cli.HelpFlag.(*cli.BoolFlag)}
	cli.VersionFlag = sharedFlag{cli.VersionFlag.(*cli.BoolFlag)}
}

// sharedFlag is a flag that is never written to.
type sharedFlag struct{ *cli.BoolFlag }

// Apply implements [cli.Flag].
func (f sharedFlag) Apply(set *flag.FlagSet) error {
	own := *f.BoolFlag
	return own.Apply(set)
}

// libraryHelp is a copy of the library's subcommand help, which it does not export.
var libraryHelp = func() cli.Command {
	var app cli.App
	app.Setup()
	command := *app.Command("help")
	command.HideHelpCommand = true // or the library would add the original below the copy
	return command
}()

// runApp runs a command line. The commands on it that have subcommands first get a copy of
// libraryHelp. As in the library, the others get none, so that completion does not offer it.
func runApp(ctx context.Context, app *cli.App, words []string) error {
	list := app.Commands
	for _, word := range words[1:] {
		command := cmdline.FindCommand(list, word)
		if command == nil || len(command.Subcommands) == 0 {
			break
		}
		own := libraryHelp
		command.Subcommands = append(command.Subcommands, &own)
		list = command.Subcommands
	}
	return app.RunContext(ctx, words)
}
