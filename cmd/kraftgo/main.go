// Command kraftgo runs a broker that speaks the Kafka protocol. It is also a client, which works
// with any Kafka cluster.
//
// Most commands have a file of their own. Those that run a node are in node.go and run.go. The
// files here read flags, print tables and ask the user. The requests to a cluster are mostly in
// package cluster/operate.
//
// Exit codes:
//
//	0    done
//	1    the command was used wrongly, a node could not start, 'storage check' found damage, or
//	     'topic compare' found replicas that differ or cannot be read
//	2    a broker answered with an error, or no broker could be reached; the same for a schema
//	     registry; or 'schema check' refused a schema
//	3    'apply --dry-run' or 'schema diff --exit-code' found a difference
//	130  a signal ended the command before it was done
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
)

func main() {
	os.Exit(run(context.Background(), environ.OfProcess(build(version, commit)), os.Args))
}

// brokerError marks an error whose reason lies in the cluster, as [operate.Error] does. The exit
// code is then 2.
type brokerError struct{ error }

func (e brokerError) Unwrap() error { return e.error }

// loggedError marks an error that was reported already, in the log of a node or in the output of a
// command. The program does not print it again, and only ends with the exit code for it.
type loggedError struct{ error }

func (e loggedError) Unwrap() error { return e.error }

// run runs a command line in an environment. The first of args is the name of the program. run
// returns the exit code.
func run(ctx context.Context, env environ.Env, args []string) int {
	for _, name := range environ.NonSettingVariables {
		// An empty variable counts as unset. The flag library would treat it as a value.
		if env.Variables.Get(name) == "" {
			env.Variables = env.Variables.Without(name)
		}
	}
	app := newApp(env)
	words, err := moveFlagsFirst(app, args)
	if err == nil {
		app.Metadata = map[string]any{commandWords: words}
		err = runApp(environ.NewContext(ctx, env), app, words)
	}
	if err == nil {
		return 0
	}
	var logged loggedError
	if !errors.As(err, &logged) {
		fmt.Fprintln(env.Stderr, "kraftgo:", errorText(err, args))
	}
	// The log of a node is often in a file, where its operator would not see why it has ended.
	if len(words) > 1 && slices.Contains([]string{"init", "join", "start", "run", "container", "dev"}, words[1]) && isTerminal(env.Stdout) && !isTerminal(env.Stderr) {
		fmt.Fprintln(env.Stdout, "kraftgo:", errorText(err, args))
	}
	var signal interruption
	if errors.As(err, &signal) {
		return interruptedExitCode
	}
	if errors.Is(err, errDiffers) {
		return differsExitCode
	}
	var broker brokerError
	var cluster *operate.Error
	if errors.As(err, &broker) || errors.As(err, &cluster) {
		return 2
	}
	return 1
}

func newApp(env environ.Env) *cli.App {
	app := &cli.App{
		Name:                      "kraftgo",
		Usage:                     "a broker cluster that speaks the Apache Kafka protocol and coordinates itself",
		Description:               example("  kraftgo dev\n  kraftgo help topic create"),
		Version:                   env.Build.String(),
		Reader:                    env.Stdin,
		Writer:                    env.Stdout,
		ErrWriter:                 env.Stderr,
		DisableSliceFlagSeparator: true, // --set listeners=A://x,B://y is one value
		EnableBashCompletion:      true,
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
	useProfiles(app.Commands)
	explainMissingRights(app.Commands, "")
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
		c := findCommand(list, rest[0])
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
			if takesValue(flags, word) {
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

// findCommand returns the command in list that has this name or alias, or nil if there is none.
func findCommand(list []*cli.Command, name string) *cli.Command {
	for _, c := range list {
		if c.HasName(name) {
			return c
		}
	}
	return nil
}

// takesValue reports whether word is a flag in the list that takes the next word as its value. With
// "=" in it, the flag has its value already.
func takesValue(flags []cli.Flag, word string) bool {
	name := strings.TrimLeft(word, "-")
	if strings.Contains(name, "=") {
		return false
	}
	for _, f := range flags {
		for _, n := range f.Names() {
			if n == name {
				return f.(cli.DocGenerationFlag).TakesValue() && !hasOptionalValue(f)
			}
		}
	}
	return false
}
