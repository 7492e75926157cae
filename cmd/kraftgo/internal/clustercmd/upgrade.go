package clustercmd

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

func upgradeCommand() *cli.Command {
	return &cli.Command{
		Name: "upgrade", Usage: "show and finalize feature levels, after all brokers run a newer kraftgo", UsageText: "kraftgo cluster upgrade status|finalize [flags]",
		Description: cmdline.Example("  kraftgo cluster upgrade status\n  kraftgo cluster upgrade finalize"),
		Subcommands: []*cli.Command{
			{
				Name: "status", Usage: "show finalized feature levels, and those that the brokers support", UsageText: "kraftgo cluster upgrade status [flags]",
				Description: cmdline.Example("  kraftgo cluster upgrade status --format json"),
				Flags:       connection.Flags(output.FormatFlag()),
				Action:      upgradeStatus,
			},
			{
				Name: "finalize", Usage: "raise the feature level, so that brokers use new formats; a downgrade is impossible afterwards",
				UsageText:   "kraftgo cluster upgrade finalize [flags]",
				Description: cmdline.Example("  kraftgo cluster upgrade finalize --dry-run") + "\n\nIt raises " + operate.LevelFeature + " to the highest feature level that all brokers support, and says what that turns on.",
				Flags: connection.Flags(output.FormatFlag(), &cli.BoolFlag{Name: "dry-run", Usage: "show what would be done, and change nothing"},
					&cli.BoolFlag{Name: "all", Usage: "change nothing, and exit with 2, if some brokers run an older version than others"}),
				Action: upgradeFinalize,
			},
		},
	}
}

func upgradeStatus(c *cli.Context) error {
	if err := output.CheckFormatAndNoArguments(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		report, err := s.Cluster.Features(s.Ctx)
		if err != nil {
			return err
		}
		return output.PrintData(c, report, func(t *output.Table) {
			t.AddRow("FEATURE", "FINALIZED", "SUPPORTED BY ALL")
			for _, f := range report.Features {
				t.AddRow(f.Name, f.Finalized, fmt.Sprintf("%d-%d", f.Min, f.Max))
			}
			if len(report.Unresponsive)+len(report.Behind) > 0 || isUpgradePending(report) {
				t.StartTable()
			}
			if len(report.Unresponsive) > 0 {
				t.AddRow("these brokers did not answer: " + joinIDs(report.Unresponsive))
			}
			if len(report.Behind) > 0 {
				t.AddRow("these brokers run an older version than others: " + joinIDs(report.Behind))
			}
			if isUpgradePending(report) {
				t.AddRow("all brokers that answered know a higher level: 'kraftgo cluster upgrade finalize' sets it")
			}
		})
	})
}

// isUpgradePending reports whether 'cluster upgrade finalize' would raise the level.
func isUpgradePending(f operate.Features) bool {
	level := f.Feature(operate.LevelFeature)
	return level != nil && level.Pending
}

// joinIDs returns the ids of brokers as a list: 1, 2.
func joinIDs(list []int32) string {
	var out []string
	for _, id := range list {
		out = append(out, strconv.Itoa(int(id)))
	}
	return strings.Join(out, ", ")
}

func upgradeFinalize(c *cli.Context) error {
	if err := output.CheckFormatAndNoArguments(c); err != nil {
		return err
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		if c.Bool("all") {
			features, err := s.Cluster.Features(s.Ctx)
			if err != nil {
				return err
			}
			if len(features.Behind) > 0 {
				return exit.Refuse("nothing was finalized, since these brokers run an older version: %s. Upgrade them, and run this command again", joinIDs(features.Behind))
			}
		}
		missing, missingErr := s.Cluster.MissingDefaults(s.Ctx) // before the finalize adopts some
		result, err := s.Cluster.FinalizeUpgrade(s.Ctx, c.Bool("dry-run"))
		if features, _ := s.Cluster.Features(s.Ctx); err == nil && len(features.Behind) > 0 { // without the list, the result still holds
			fmt.Fprintf(c.App.ErrWriter, "kraftgo: these brokers run an older version, and hold the level back: %s. Upgrade them, and run this command again\n", joinIDs(features.Behind))
		}
		switch {
		case err != nil:
			return err
		case result.Level == result.Was:
			return output.PrintResult(c, result, "%s is finalized at %d, the highest level that all brokers support", result.Feature, result.Level)
		case result.DryRun:
			err = output.PrintResult(c, result, "%s %d would be finalized; it was %d", result.Feature, result.Level, result.Was)
			printEffects(c, "that would turn on:", result, missing, missingErr)
			return err
		}
		err = output.PrintResult(c, result, "%s %d is finalized; it was %d", result.Feature, result.Level, result.Was)
		printEffects(c, "that turns on:", result, missing, missingErr)
		if result.NeedsComparison() {
			fmt.Fprintln(c.App.ErrWriter, "next, run 'kraftgo topic compare': at the level before, replicas of compacted topics could come to differ")
		}
		return err
	})
}

// printEffects says what a finalize turns on, and which defaults of a new cluster it leaves off. missingErr is the error
// with which these could not be read.
func printEffects(c *cli.Context, heading string, result operate.FinalizeResult, missing operate.MissingDefaults, missingErr error) {
	printList(c, heading, result.TurnsOn())
	if !result.AdoptsDefaults() {
		return
	}
	if missingErr != nil {
		fmt.Fprintf(c.App.ErrWriter, "kraftgo: 'kraftgo manual upgrading' lists the defaults that change, since the brokers did not name them: %v\n", missingErr)
	}
	printList(c, "and these defaults of a new cluster, where you have set no other value:", missing.Adopted)
	printList(c, "these defaults of a new cluster stay off:", missing.LeftOff)
}

func printList(c *cli.Context, heading string, list []string) {
	if len(list) > 0 {
		fmt.Fprintf(c.App.ErrWriter, "%s\n  - %s\n", heading, strings.Join(list, "\n  - "))
	}
}
