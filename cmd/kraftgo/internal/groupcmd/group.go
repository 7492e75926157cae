package groupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/rights"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// Command returns 'kraftgo group'.
func Command() *cli.Command {
	return &cli.Command{
		Name:  "group",
		Usage: "list, describe, reset and delete consumer groups",
		Subcommands: []*cli.Command{
			{
				Name: "list", Aliases: []string{"ls"}, Usage: "list groups", UsageText: "kraftgo group list [flags]",
				Description: cmdline.Example("  kraftgo group list\n  kraftgo group list --lag"),
				Flags:       connection.Flags(&cli.BoolFlag{Name: "lag", Usage: "also show each group's lag, and the age of its oldest unread record"}, output.FormatFlag()),
				Action:      groupList,
			},
			{
				Name: "describe", Usage: "show members, assignment, offsets and lag", UsageText: "kraftgo group describe GROUP... [flags]",
				Description: cmdline.Example("  kraftgo group describe billing\n  kraftgo group describe billing --format json\n  kraftgo group describe --all --lag"),
				Flags: connection.Flags(
					&cli.BoolFlag{Name: "all", Usage: "describe all groups; with --lag also the total lag of all groups"},
					&cli.BoolFlag{Name: "lag", Usage: "also show the total lag of the group, and the age of the oldest unread record in the group and in each partition"},
					output.FormatFlag()),
				Action: groupDescribe,
			},
			{
				Name: "reset", Usage: "set new offsets for a group; without --yes only show them", UsageText: "kraftgo group reset GROUP --topic TOPIC --to PLACE [--yes] [flags]",
				Description: cmdline.Example("  kraftgo group reset billing --topic orders --to start\n  kraftgo group reset billing --topic orders --to -2h --yes\n"+
					"  kraftgo group reset billing --all-topics --shift -100 --yes\n  kraftgo group reset billing-test --from-group billing --yes\n"+
					"  kraftgo group reset billing --from-file offsets.csv --yes\n  kraftgo group reset workers --share --topic jobs --to start --yes") +
					"\n\nThe group must have no members. Offsets outside a partition's log are moved to its nearer end.\n\n" +
					"A share group gets new start offsets, and all records from there on are redelivered, even accepted or dead-lettered ones.\n" +
					"Dead letters that are not written yet are discarded.\n\n" +
					"A file has a line 'topic,partition,offset' for each partition, as 'kraftgo group export' and Kafka's kafka-consumer-groups write it.",
				Flags: connection.Flags(
					&cli.StringFlag{Name: "to", Usage: "the new `PLACE`: start, end, offset:N or a time"},
					&cli.Int64Flag{Name: "shift", Usage: "move the offsets forward by `N` records, or back if N is negative"},
					&cli.StringFlag{Name: "from-group", Usage: "take the offsets of `GROUP`"},
					&cli.StringFlag{Name: "from-file", Usage: "take the offsets in `FILE`; - is the standard input"},
					cmdline.RepeatedFlag("topic", "move the offsets in `TOPIC`, or in TOPIC:PARTITION,..."),
					&cli.BoolFlag{Name: "all-topics", Usage: "move the offsets in all topics in which the group has committed offsets"},
					&cli.IntSliceFlag{Name: "partition", Usage: "only partition `N`; may be repeated"},
					&cli.BoolFlag{Name: "share", Usage: "if the group does not exist, create a share group"},
					&cli.BoolFlag{Name: "execute", Aliases: []string{"yes"}, Usage: "apply the change"},
					output.FormatFlag()),
				Action: groupReset,
			},
			{
				Name: "export", Usage: "print a group's offsets as lines that 'group reset --from-file' reads", UsageText: "kraftgo group export GROUP... [flags]",
				Description: cmdline.Example("  kraftgo group export billing > offsets.csv"),
				Flags:       connection.Flags(),
				Action:      groupExport,
			},
			{
				Name: "delete", Usage: "delete groups and their offsets, or only their offsets in some topics", UsageText: "kraftgo group delete GROUP... [flags]",
				Description: cmdline.Example("  kraftgo group delete billing\n  kraftgo group delete billing --topic old --topic orders:0,1") +
					"\n\nWith --topic, the group keeps its other offsets, as with --delete-offsets of Kafka's kafka-consumer-groups. No member may\n" +
					"subscribe to the topic. A share group must have no members, and takes no partitions.",
				Flags: connection.Flags(
					cmdline.RepeatedFlag("topic", "delete only the offsets in `TOPIC`, or in TOPIC:PARTITION,..."),
					&cli.IntSliceFlag{Name: "partition", Usage: "with --topic, only partition `N`; may be repeated"}),
				Action: groupDelete,
			},
			skipCommand(), groupKickCommand(), deadLettersCommand(), resendCommand(),
		},
	}
}

func groupList(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over: 'kraftgo group list' takes no names; 'kraftgo group describe' shows the groups that you name", c.Args().First())
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	return connection.WithReading(c, func(s *connection.Session) error {
		groups, listErr := groups.List(s.Ctx, s.Cluster)
		if listErr != nil && len(groups) == 0 {
			return listErr
		}
		if listErr != nil {
			listErr = exit.Refuse("these are not all groups, and 'kraftgo cluster health' may show why: %w", listErr)
		}
		if len(groups) == 0 {
			rights.WarnOfHiddenItems(c, s, "describe group GROUP")
		}
		if c.Bool("lag") {
			return cmp.Or(listErr, printLags(c, s, groups))
		}
		s.StopNotice()
		err := output.PrintData(c, groups, func(t *output.Table) {
			t.AddRow("GROUP", "TYPE", "STATE", "MEMBERS")
			for _, g := range groups {
				t.AddRow(g.Group, g.Type, g.State, g.Members)
			}
		})
		return cmp.Or(err, listErr)
	})
}

func groupDescribe(c *cli.Context) error {
	all, withLag := c.Bool("all"), c.Bool("lag")
	if all && c.Args().Present() {
		return fmt.Errorf("--all describes all groups: leave %q out", c.Args().First())
	}
	var names []string
	if !all {
		var err error
		if names, err = cmdline.ReadNames(c, "group", 1, 0); err != nil {
			return err
		}
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	return connection.WithReading(c, func(s *connection.Session) error {
		describe := groups.DescribeMany
		if all {
			describe = func(ctx context.Context, cluster *operate.Client, _ ...string) ([]groups.GroupDescription, error) {
				return groups.DescribeAll(ctx, cluster)
			}
		}
		out, err := describe(s.Ctx, s.Cluster, names...)
		if err != nil {
			return err
		}
		hasAge := func(g groups.GroupDescription) bool { return withLag || g.Type == groups.ShareGroup }
		// The copies share their Offsets with out.
		aged := slices.DeleteFunc(slices.Clone(out), func(g groups.GroupDescription) bool { return !hasAge(g) })
		if err := groups.AddBehindMillis(s.Ctx, s.Cluster, aged); err != nil {
			return err
		}
		var gaps lagGaps
		for _, g := range out {
			gaps.add(g.Group, g.Lag(), hasAge(g))
		}
		if slices.ContainsFunc(out, func(g groups.GroupDescription) bool { return len(g.Offsets) == 0 }) {
			rights.WarnOfHiddenItems(c, s, "describe topic TOPIC")
		}
		s.StopNotice()
		err = output.PrintData(c, out, func(t *output.Table) {
			printGroups(t, out, withLag)
			if all && withLag {
				printTotalLag(t, out)
			}
		})
		gaps.printNotes(c)
		if withLag {
			return cmp.Or(err, gaps.err())
		}
		if incomplete := gaps.err(); incomplete != nil { // the members and offsets, which were asked for, are whole
			output.PrintNote(c, "warning: %v", incomplete)
		}
		return err
	})
}

// printTotalLag prints how many records all groups together have not read, and how far the slowest
// one is behind.
func printTotalLag(t *output.Table, listed []groups.GroupDescription) {
	var all groups.GroupDescription
	for _, g := range listed {
		all.Offsets = append(all.Offsets, g.Offsets...)
	}
	t.StartTable()
	t.AddRow("GROUPS", "LAG", "BEHIND")
	records, behind := lagCells(all.Lag())
	t.AddRow(len(listed), records, behind)
}

// printGroups prints groups. If withLag is true, it also prints how far each group is behind, in
// total and in each partition.
func printGroups(t *output.Table, listed []groups.GroupDescription, withLag bool) {
	for i, g := range listed {
		if i > 0 {
			t.StartTable()
		}
		t.AddRow("group", g.Group)
		t.AddRow("type", g.Type)
		t.AddRow("state", g.State)
		if g.Problem != "" {
			t.AddRow("problem", g.Problem)
		}
		t.AddRow("assignor", g.Assignor)
		t.AddRow("coordinator", g.Coordinator)
		if g.Type == groups.ShareGroup {
			printShareTotals(t, g)
		} else if withLag && len(g.Offsets) > 0 {
			records, behind := lagCells(g.Lag())
			t.AddRow("lag", records)
			t.AddRow("behind", behind)
		}
		t.StartTable()
		printMembers(t, g)
		t.StartTable()
		if g.Type == groups.ShareGroup {
			printSharePartitions(t, g)
			continue
		}
		heads := []any{"TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "OWNER"}
		if withLag {
			heads = append(heads, "BEHIND")
		}
		t.AddRow(heads...)
		for _, o := range g.Offsets {
			row := []any{o.Topic, o.Partition, output.NumberText(o.Committed), output.NumberText(o.End), partitionLagCell(o), o.Owner}
			if withLag {
				row = append(row, formatBehind(o.BehindMillis))
			}
			t.AddRow(row...)
		}
	}
}

func groupDelete(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "group", 1, 0)
	if err != nil {
		return err
	}
	if c.IsSet("partition") && !c.IsSet("topic") { // the whole group must not be deleted instead
		return errors.New("--partition of which topic? Give --topic TOPIC")
	}
	connection.NoteDefaultProfile(c)
	if c.IsSet("topic") {
		return deleteOffsets(c, names)
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		refusals, err := groups.Delete(s.Ctx, s.Cluster, names...)
		if err != nil {
			return err
		}
		var errs []error
		for _, name := range names {
			if err := refusals[name]; err != nil {
				errs = append(errs, err)
				continue
			}
			fmt.Fprintf(c.App.Writer, "deleted group %s\n", escape.Name(name))
		}
		return errors.Join(errs...)
	})
}
