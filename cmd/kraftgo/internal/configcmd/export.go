package configcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/declare"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/rights"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// ExportCommand returns 'kraftgo export'.
func ExportCommand() *cli.Command {
	command := &cli.Command{
		Name: "export", Usage: "write topics, group settings, users, ACLs, quotas and subjects as YAML", UsageText: "kraftgo export [flags]",
		Description: cmdline.Example("  kraftgo export --out cluster.yaml\n  kraftgo export --only topics,acls") +
			"\n\n'kraftgo apply' reads the result. It has no passwords, no internal topics, and only the settings that differ by topic or group.",
		Flags: connection.Flags(
			&cli.StringFlag{Name: "only", Usage: "write only these comma-separated `SECTIONS`: topics, groups, users, acls, quotas, subjects"},
			&cli.StringFlag{Name: "format", Value: "yaml", Usage: "`FORMAT`: yaml or json"}),
		Action: export,
	}
	output.AddOut(command, output.WritePublicFile)
	return command
}

// exportedSections returns the sections that --only names, or all.
func exportedSections(c *cli.Context) (sections []declare.Section, _ error) {
	if !c.IsSet("only") {
		return declare.Sections, nil
	}
	for _, word := range config.SplitList(strings.ToLower(c.String("only"))) {
		sections = append(sections, declare.Section(word))
	}
	if len(sections) == 0 || slices.ContainsFunc(sections, func(s declare.Section) bool { return !slices.Contains(declare.Sections, s) }) {
		return nil, fmt.Errorf("--only %s: want some of topics, groups, users, acls, quotas and subjects, with commas", c.String("only"))
	}
	return sections, nil
}

func export(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over; --out names a file. Usage: %s", c.Args().First(), c.Command.UsageText)
	}
	format := c.String("format")
	if format != "yaml" && format != "json" {
		return fmt.Errorf("--format %s: want yaml or json", format)
	}
	sections, err := exportedSections(c)
	if err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		s.StopNotice() // a large cluster takes longer than noticeDelay
		state, gaps, err := declare.NewClient(s.Client).Export(c.Context, sections)
		if rights.IsMissing(err) && len(sections) > 1 {
			return fmt.Errorf("the export would be incomplete (--only chooses sections): %w", err)
		} else if err != nil {
			return err
		}
		comments := ""
		for _, gap := range gaps {
			gap = rights.GrantNames(c).NameUser(gap)
			output.PrintNote(c, "warning: %s", gap)
			comments += "# Incomplete: " + escape.Line(gap) + "\n"
		}
		if format == "json" {
			return output.PrintData(c, state.Document(), nil)
		}
		text, err := state.Document().YAML()
		if err == nil {
			_, err = io.WriteString(c.App.Writer, comments+text)
		}
		return err
	})
}
