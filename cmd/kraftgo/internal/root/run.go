package root

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/rights"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/spelling"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
)

// Run runs a command line in an environment. The first of args is the name of the program. Run
// returns the exit code.
func Run(ctx context.Context, env environ.Env, args []string) int {
	for _, name := range environ.NonSettingVariables {
		// An empty variable counts as unset. The flag library would treat it as a value.
		if env.Variables.Get(name) == "" {
			env.Variables = env.Variables.Without(name)
		}
	}
	if runsNode(args) {
		queued, end := withQueuedStreams(env)
		defer end()
		env = queued
	}
	if len(args) > 2 && args[1] == "-v" { // rpk runs the command then
		fmt.Fprintln(env.Stderr, "warning: -v before a command only prints the version; after it, -v is --verbose")
	}
	app := newApp(env)
	words, err := spelling.Translate(app.Commands, args[1:])
	if err == nil {
		words, err = moveFlagsFirst(app, slices.Concat(args[:1], words))
	}
	if err == nil {
		app.Metadata = map[string]any{connection.CommandWords: words}
		err = runApp(environ.NewContext(ctx, env), app, words)
	}
	if err == nil {
		return 0
	}
	if !exit.IsLogged(err) {
		fmt.Fprintln(env.Stderr, "kraftgo:", output.ErrorText(err, args))
	}
	// The log of a node is often in a file, where its operator would not see why it has ended.
	if runsNode(words) && terminal.Is(env.Stdout) && !terminal.Is(env.Stderr) {
		fmt.Fprintln(env.Stdout, "kraftgo:", output.ErrorText(err, args))
	}
	return exit.Code(err)
}

func newApp(env environ.Env) *cli.App {
	app := &cli.App{
		Name:                      "kraftgo",
		Usage:                     "a broker cluster that speaks the Apache Kafka protocol and coordinates itself",
		Description:               cmdline.Example("  kraftgo dev\n  kraftgo help topic create"),
		Version:                   env.Build.String(),
		Reader:                    env.Stdin,
		Writer:                    env.Stdout,
		ErrWriter:                 env.Stderr,
		DisableSliceFlagSeparator: true, // --set listeners=A://x,B://y is one value
		EnableBashCompletion:      true,
		CustomAppHelpTemplate:     groupedHelpTemplate(),
		HideHelpCommand:           true,
		Flags:                     []cli.Flag{cli.HelpFlag}, // the library leaves --help out if there is a command called help
		// Only the function run prints errors and chooses the exit code.
		ExitErrHandler: func(*cli.Context, error) {},
		Commands:       commands(),
		Action: func(c *cli.Context) error {
			if word := c.Args().First(); word != "" {
				return unknownCommand(c.App, c.App.Commands, nil, word)
			}
			return cli.ShowAppHelp(c)
		},
	}
	applyFlagConventions(app.Commands)
	bindVariables(app.Commands, env.Variables)
	treatHelpAsArgument(app.Commands)
	connection.UseProfiles(app.Commands)
	connection.UseVerbose(app.Commands)
	rights.ExplainMissing(app.Commands, "")
	app.OnUsageError = func(_ *cli.Context, err error, _ bool) error { return usageError(app, nil, err) }
	reportErrorsInOneLine(app, app.Commands, nil)
	return app
}

// treatHelpAsArgument makes commands treat the words help and h as arguments. Otherwise, 'topic
// delete help' would print a help text, and delete nothing.
func treatHelpAsArgument(list []*cli.Command) {
	for _, c := range list {
		if len(c.Subcommands) == 0 {
			c.HideHelpCommand = true
		}
		treatHelpAsArgument(c.Subcommands)
	}
}

// reportErrorsInOneLine makes every command report wrong arguments and flags in one line. The
// library would print the whole help text. A command that has only subcommands also gets an action,
// which prints its help text, or reports that a subcommand does not exist. The parameter path names
// the command whose subcommands are in list.
func reportErrorsInOneLine(app *cli.App, list []*cli.Command, path []string) {
	for _, c := range list {
		under := append(slices.Clone(path), c.Name)
		c.OnUsageError = func(_ *cli.Context, err error, _ bool) error { return usageError(app, c, err) }
		if c.Action == nil && len(c.Subcommands) > 0 {
			c.Action = func(ctx *cli.Context) error {
				switch word := ctx.Args().First(); word {
				case "":
					return cli.ShowSubcommandHelp(ctx)
				case "help":
					return help(ctx, under)
				default:
					return unknownCommand(ctx.App, c.Subcommands, under, word)
				}
			}
		}
		reportErrorsInOneLine(app, c.Subcommands, under)
	}
}

// moveFlagsFirst moves the flags of a command before its arguments, since the library would treat
// flags after the first argument as arguments. Words after "--" stay arguments.
func moveFlagsFirst(app *cli.App, args []string) ([]string, error) {
	out := args[:1:1]
	rest := args[1:]
	list, flags := app.Commands, append([]cli.Flag{}, app.Flags...)
	for len(rest) > 0 {
		c := cmdline.FindCommand(list, rest[0])
		// The flags of an unknown command are left out, since an error about them would hide its name.
		isUnknown := c == nil && len(list) > 0 && rest[0] != "help" && rest[0] != "h" && !strings.HasPrefix(rest[0], "-")
		if isUnknown && !slices.ContainsFunc(rest, isLibraryFlag) {
			return append(out, rest[0]), nil
		}
		if c == nil {
			break
		}
		out, rest = append(out, rest[0]), rest[1:]
		list, flags = c.Subcommands, c.Flags
	}
	var front, words []string
	for len(rest) > 0 {
		word := rest[0]
		rest = rest[1:]
		switch {
		case word == "--":
			words = append(words, rest...)
			rest = nil
		case word == "-" || !strings.HasPrefix(word, "-"):
			words = append(words, word)
		case word == "--help" || word == "-h":
			// The arguments are left out, since the library would look for commands of these names.
			return append(out, "--help"), nil
		default:
			front = append(front, word)
			if cmdline.TakesValue(flags, word) {
				if len(rest) == 0 {
					return nil, fmt.Errorf("flag %s needs a value", word)
				}
				front, rest = append(front, rest[0]), rest[1:]
			}
		}
	}
	out = append(out, front...)
	if len(words) > 0 {
		out = append(append(out, "--"), words...)
	}
	return out, nil
}

// isLibraryFlag reports whether a word is a flag that works whatever else the command line has.
func isLibraryFlag(word string) bool {
	return slices.Contains([]string{"--help", "-h", "--version", "-v"}, word)
}
