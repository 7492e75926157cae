package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/declare"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/metadata/config"
)

func exportCommand() *cli.Command {
	command := &cli.Command{
		Name: "export", Usage: "write topics, group settings, users, ACLs, quotas and subjects as YAML", UsageText: "kraftgo export [flags]",
		Description: example("  kraftgo export --out cluster.yaml\n  kraftgo export --only topics,acls") +
			"\n\n'kraftgo apply' reads the result. It has no passwords, no internal topics, and only the settings that differ by topic or group.",
		Flags: connectionFlags(
			&cli.StringFlag{Name: "only", Usage: "write only these `SECTIONS`, with commas: topics, groups, users, acls, quotas, subjects"},
			&cli.StringFlag{Name: "format", Value: "yaml", Usage: "`FORMAT`: yaml or json"}),
		Action: export,
	}
	addOut(command, writePublicFile)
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
	return withSession(c, func(s *session) error {
		s.stopNotice() // a large cluster takes longer than noticeDelay
		state, gaps, err := declare.NewClient(s.client).Export(c.Context, sections)
		if lacksRight(err) && len(sections) > 1 {
			return fmt.Errorf("the export would be incomplete (--only chooses sections): %w", err)
		} else if err != nil {
			return err
		}
		comments := ""
		for _, gap := range gaps {
			gap = grantNames(c).NameUser(gap)
			printNote(c, "warning: %s", gap)
			comments += "# Incomplete: " + escape.Line(gap) + "\n"
		}
		if format == "json" {
			return printData(c, state.Document(), nil)
		}
		text, err := state.Document().YAML()
		if err == nil {
			_, err = io.WriteString(c.App.Writer, comments+text)
		}
		return err
	})
}
