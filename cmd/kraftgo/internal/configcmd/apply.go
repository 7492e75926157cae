package configcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/declare"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// ApplyCommand returns 'kraftgo apply'.
func ApplyCommand() *cli.Command {
	return &cli.Command{
		Name: "apply", Usage: "make topics, group settings, users, ACLs, quotas and subjects match YAML files", UsageText: "kraftgo apply FILE... [flags]",
		Description: cmdline.Example("  kraftgo apply cluster.yaml --dry-run\n  kraftgo apply kafka/ --password-dir /run/secrets/users\n  kraftgo export -b old:9092 --only topics | kraftgo apply -") +
			"\n\nFILE may be a directory, or - for standard input. 'kraftgo manual apply' describes the files. The command checks all of them\n" +
			"before it changes anything. Settings that they omit stay, and nothing is deleted without --prune.",
		Flags: connection.Flags(
			&cli.BoolFlag{Name: "dry-run", Usage: "only show the difference; the exit code is 3 if there is one"},
			&cli.BoolFlag{Name: "prune", Usage: "delete topics and subjects with 'delete: true', and the users, ACLs and quotas that their sections lack"},
			&cli.BoolFlag{Name: "force", Usage: "allow settings that delete records, more partitions of a compacted topic, and a DENY that cannot match"},
			&cli.StringFlag{Name: "password-dir", Usage: "read passwords from the files in `DIR` that have the names of their users"},
			output.FormatFlag()),
		Action: exit.EndOnSignal(apply),
	}
}

func apply(c *cli.Context) error {
	paths, err := cmdline.ReadNames(c, "file", 1, 0)
	if err == nil {
		err = output.CheckFormat(c)
	}
	if err != nil {
		return err
	}
	want, err := declare.Load(declare.Input{Paths: paths, Stdin: c.App.Reader, PasswordDir: c.String("password-dir"), LookupEnv: environ.Of(c).Variables.Lookup})
	if err != nil {
		return err
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		// The time limit of the session is too short for thousands of changes, but the lack of a
		// controller must still end the command.
		s.StopNotice()
		ctx, cancel := context.WithCancel(c.Context)
		defer cancel()
		context.AfterFunc(s.Ctx, func() {
			if errors.Is(context.Cause(s.Ctx), operate.ErrNoController) {
				cancel()
			}
		})
		options, err := applyOptions(c, s)
		if err != nil {
			return err
		}
		client := declare.NewClient(s.Client)
		plan, err := client.Plan(ctx, want, options)
		if err != nil {
			return err
		}
		return carryOut(ctx, c, client, plan)
	})
}

func applyOptions(c *cli.Context, s *connection.Session) (declare.Options, error) {
	options := declare.Options{Prune: c.Bool("prune"), Force: c.Bool("force"), Caller: connection.UserOf(s.Properties)}
	var err error
	options.CheckLogin, err = declare.NewLoginCheck(s.Servers, s.Properties)
	return options, err
}

// reportUndecided returns the result of a run that keeps users on a guess.
func reportUndecided(c *cli.Context, plan *declare.Plan) error {
	if !c.Bool("dry-run") {
		return exit.Refuse("%w", plan.Undecided)
	}
	for _, problem := range plan.Undecided {
		output.PrintNote(c, "warning: %s", problem)
	}
	return exit.Logged(exit.ErrDiffers)
}

// carryOut shows a plan, and applies it unless --dry-run is set.
func carryOut(ctx context.Context, c *cli.Context, client *declare.Client, plan *declare.Plan) error {
	isJSON := c.String("format") == "json"
	if !isJSON {
		out := bufio.NewWriter(c.App.Writer)
		for _, change := range plan.Changes {
			fmt.Fprintln(out, change)
		}
		if err := out.Flush(); err != nil {
			return err
		}
	}
	for _, note := range plan.Notes {
		output.PrintNote(c, "note: %s", note)
	}
	changes := plural.Count(len(plan.Changes), "change")
	var summary string
	var result error
	switch isDryRun := c.Bool("dry-run"); {
	case len(plan.Refusals) > 0 && !(isDryRun && plan.NeedsOnlyForce()):
		result = exit.Refuse("nothing was changed:\n%w", plan.Refusals)
	case len(plan.Changes) == 0:
		summary = "nothing to change"
	case isDryRun:
		for _, refusal := range plan.Refusals {
			output.PrintNote(c, "warning: %s", refusal)
		}
		summary, result = changes+" would be made", exit.Logged(exit.ErrDiffers)
	default:
		if err := client.Apply(ctx, plan); err != nil {
			result = exit.Refuse("made %d of %s; the same command makes the rest, once this is resolved:\n%w", plan.Count(declare.Done), changes, err)
		} else {
			summary = "made " + changes
		}
	}
	if summary != "" && len(plan.Undecided) > 0 {
		summary += ", but the cluster has more than the files"
		result = reportUndecided(c, plan)
	}
	if isJSON {
		if err := output.PrintData(c, plan, nil); err != nil {
			return err
		}
	} else if summary != "" {
		output.PrintNote(c, "%s", summary)
	}
	return result
}
