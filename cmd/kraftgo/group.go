package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/metadata/plural"
)

func groupCommand() *cli.Command {
	return &cli.Command{
		Name:  "group",
		Usage: "list, describe, reset and delete groups of consumers",
		Subcommands: []*cli.Command{
			{
				Name: "list", Aliases: []string{"ls"}, Usage: "list groups", UsageText: "kraftgo group list [flags]",
				Description: example("  kraftgo group list\n  kraftgo group list --lag"),
				Flags:       connectionFlags(&cli.BoolFlag{Name: "lag", Usage: "also how many records each group has not read, and how old the first of them is"}, formatFlag()),
				Action:      groupList,
			},
			{
				Name: "describe", Usage: "show members, assignment, offsets and lag", UsageText: "kraftgo group describe GROUP... [flags]",
				Description: example("  kraftgo group describe billing\n  kraftgo group describe billing --format json\n  kraftgo group describe --all --lag"),
				Flags: connectionFlags(
					&cli.BoolFlag{Name: "all", Usage: "describe all groups; with --lag also the total lag of all groups"},
					&cli.BoolFlag{Name: "lag", Usage: "also the total lag of the group, and the age of the oldest unread record in the group and in each partition"},
					formatFlag()),
				Action: groupDescribe,
			},
			{
				Name: "reset", Usage: "set new offsets for a group; without --execute only show them", UsageText: "kraftgo group reset GROUP --topic TOPIC --to PLACE [--execute] [flags]",
				Description: example("  kraftgo group reset billing --topic orders --to start\n  kraftgo group reset billing --topic orders --to -2h --execute\n"+
					"  kraftgo group reset billing --all-topics --shift -100 --execute\n  kraftgo group reset billing-test --from-group billing --execute\n"+
					"  kraftgo group reset billing --from-file offsets.csv --execute\n  kraftgo group reset workers --share --topic jobs --to start --execute") +
					"\n\nThe group must have no members. Offsets outside a partition's log are moved to its nearer end.\n\n" +
					"A share group gets new start offsets, and all records from there on are delivered anew, also those that were accepted or dead.\n" +
					"Dead letters that are not written yet are given up.\n\n" +
					"A file has a line 'topic,partition,offset' for each partition, as 'kraftgo group export' and Kafka's kafka-consumer-groups write it.",
				Flags: connectionFlags(
					&cli.StringFlag{Name: "to", Usage: "the new `PLACE`: start, end, offset:N or a time"},
					&cli.Int64Flag{Name: "shift", Usage: "move the offsets forward by `N` records, or back if N is negative"},
					&cli.StringFlag{Name: "from-group", Usage: "take the offsets of `GROUP`"},
					&cli.StringFlag{Name: "from-file", Usage: "take the offsets in `FILE`; - is the standard input"},
					repeatedFlag("topic", "move the offsets in `TOPIC`"),
					&cli.BoolFlag{Name: "all-topics", Usage: "move the offsets in all topics in which the group has some"},
					&cli.IntSliceFlag{Name: "partition", Usage: "only partition `N`; may be repeated"},
					&cli.BoolFlag{Name: "share", Usage: "if the group does not exist, create a share group"},
					&cli.BoolFlag{Name: "execute", Aliases: []string{"yes"}, Usage: "do it"},
					formatFlag()),
				Action: groupReset,
			},
			{
				Name: "export", Usage: "print a group's offsets as lines that 'group reset --from-file' reads", UsageText: "kraftgo group export GROUP... [flags]",
				Description: example("  kraftgo group export billing > offsets.csv"),
				Flags:       connectionFlags(),
				Action:      groupExport,
			},
			{
				Name: "delete", Usage: "delete groups and their offsets", UsageText: "kraftgo group delete GROUP... [flags]",
				Description: example("  kraftgo group delete billing"),
				Flags:       connectionFlags(),
				Action:      groupDelete,
			},
			groupKickCommand(), deadLettersCommand(), resendCommand(),
		},
	}
}

func groupList(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over: 'kraftgo group list' takes no names; 'kraftgo group describe' shows the groups that you name", c.Args().First())
	}
	if err := checkFormat(c); err != nil {
		return err
	}
	return withSession(c, func(s *session) error {
		groups, err := s.cluster.Groups(s.ctx)
		if err != nil {
			return err
		}
		if len(groups) == 0 {
			warnOfHiddenItems(c, s, "describe group GROUP")
		}
		if c.Bool("lag") {
			return printLags(c, s, groups)
		}
		return printData(c, groups, func(t *table) {
			t.addRow("GROUP", "TYPE", "STATE", "MEMBERS")
			for _, g := range groups {
				t.addRow(g.Group, g.Type, g.State, g.Members)
			}
		})
	})
}

// groupWithLag is a group with its lag. GroupLag is nil if the lag is not known.
type groupWithLag struct {
	operate.Group
	*operate.GroupLag
}

// printLags prints groups with their lags, those that are furthest behind first.
func printLags(c *cli.Context, s *session, groups []operate.Group) error {
	var names, shares []string
	for _, g := range groups {
		if g.Type == operate.ShareGroup {
			shares = append(shares, g.Group)
		} else {
			names = append(names, g.Group)
		}
	}
	lags, err := s.cluster.GroupLags(s.ctx, names...)
	if err != nil {
		return err
	}
	shareLags, err := s.cluster.ShareGroupLags(s.ctx, shares...)
	if err != nil {
		return err
	}
	maps.Copy(lags, shareLags)
	out := []groupWithLag{}
	for _, g := range groups {
		l := groupWithLag{Group: g}
		if lag, ok := lags[g.Group]; ok {
			l.GroupLag = &lag
			noteUncommitted(c, g.Group, lag)
		}
		out = append(out, l)
	}
	slices.SortStableFunc(out, func(a, b groupWithLag) int {
		return cmp.Compare(lags[b.Group.Group].BehindMillis, lags[a.Group.Group].BehindMillis)
	})
	return printData(c, out, func(t *table) {
		heads := []any{"GROUP", "TYPE", "STATE", "MEMBERS", "LAG", "BEHIND"}
		if len(shares) > 0 {
			heads = append(heads, shareHeads...)
		}
		t.addRow(heads...)
		for _, l := range out {
			var records, behind string
			if l.GroupLag != nil {
				records, behind = lagCells(*l.GroupLag)
			}
			row := append([]any{l.Group.Group, l.Type, l.State, l.Members, records, behind}, shareCells(lags[l.Group.Group].Share)...)
			t.addRow(row[:len(heads)]...)
		}
	})
}

// lagCells returns the cells LAG and BEHIND. They are empty if a lag of 0 would hide partitions for
// which nothing is committed.
func lagCells(lag operate.GroupLag) (records, behind string) {
	if lag.Records == 0 && lag.Uncommitted > 0 {
		return "", ""
	}
	return numberText(&lag.Records), formatBehind(&lag.BehindMillis)
}

// noteUncommitted says how many records the lag of a group leaves out.
func noteUncommitted(c *cli.Context, group string, lag operate.GroupLag) {
	if lag.Uncommitted > 0 {
		fmt.Fprintf(c.App.ErrWriter, "note: group %s has never committed in partitions that its members have. The lag does not count their %s\n",
			escape.Name(group), plural.Count(lag.Uncommitted, "record"))
	}
}

// formatBehind returns the age of the first unread record, or "" if that is not known.
func formatBehind(millis *int64) string {
	if millis == nil {
		return ""
	}
	return (time.Duration(*millis) * time.Millisecond).Round(100 * time.Millisecond).String()
}

func groupDescribe(c *cli.Context) error {
	all, withLag := c.Bool("all"), c.Bool("lag")
	if all && c.Args().Present() {
		return fmt.Errorf("--all describes all groups: leave %q out", c.Args().First())
	}
	var names []string
	if !all {
		var err error
		if names, err = readNames(c, "group", 1, 0); err != nil {
			return err
		}
	}
	if err := checkFormat(c); err != nil {
		return err
	}
	return withSession(c, func(s *session) error {
		describe := s.cluster.DescribeGroups
		if all {
			describe = func(ctx context.Context, _ ...string) ([]operate.GroupDescription, error) {
				return s.cluster.DescribeAllGroups(ctx)
			}
		}
		out, err := describe(s.ctx, names...)
		for i := 0; i < len(out) && err == nil; i++ {
			if withLag || out[i].Type == operate.ShareGroup {
				err = s.cluster.AddBehindMillis(s.ctx, out[i:i+1])
			}
		}
		if err != nil {
			return err
		}
		for _, g := range out {
			noteUncommitted(c, g.Group, g.Lag())
		}
		if slices.ContainsFunc(out, func(g operate.GroupDescription) bool { return len(g.Offsets) == 0 }) {
			warnOfHiddenItems(c, s, "describe topic TOPIC")
		}
		return printData(c, out, func(t *table) {
			printGroups(t, out, withLag)
			if all && withLag {
				printTotalLag(t, out)
			}
		})
	})
}

// printTotalLag prints how many records all groups together have not read, and how far the slowest
// one is behind.
func printTotalLag(t *table, groups []operate.GroupDescription) {
	var total operate.GroupLag
	for _, g := range groups {
		lag := g.Lag()
		total.Records += lag.Records
		total.Uncommitted += lag.Uncommitted
		total.BehindMillis = max(total.BehindMillis, lag.BehindMillis)
	}
	t.startTable()
	t.addRow("GROUPS", "LAG", "BEHIND")
	records, behind := lagCells(total)
	t.addRow(len(groups), records, behind)
}

// printGroups prints groups. If withLag is true, it also prints how far each group is behind, in
// total and in each partition.
func printGroups(t *table, groups []operate.GroupDescription, withLag bool) {
	for i, g := range groups {
		if i > 0 {
			t.startTable()
		}
		t.addRow("group", g.Group)
		t.addRow("type", g.Type)
		t.addRow("state", g.State)
		if g.Problem != "" {
			t.addRow("problem", g.Problem)
		}
		t.addRow("assignor", g.Assignor)
		t.addRow("coordinator", g.Coordinator)
		if g.Type == operate.ShareGroup {
			printShareTotals(t, g)
		} else if withLag && len(g.Offsets) > 0 {
			records, behind := lagCells(g.Lag())
			t.addRow("lag", records)
			t.addRow("behind", behind)
		}
		t.startTable()
		printMembers(t, g)
		t.startTable()
		if g.Type == operate.ShareGroup {
			printSharePartitions(t, g)
			continue
		}
		heads := []any{"TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "OWNER"}
		if withLag {
			heads = append(heads, "BEHIND")
		}
		t.addRow(heads...)
		for _, o := range g.Offsets {
			row := []any{o.Topic, o.Partition, numberText(o.Committed), numberText(o.End), numberText(o.Lag), o.Owner}
			if withLag {
				row = append(row, formatBehind(o.BehindMillis))
			}
			t.addRow(row...)
		}
	}
}

func groupDelete(c *cli.Context) error {
	groups, err := readNames(c, "group", 1, 0)
	if err != nil {
		return err
	}
	noteDefaultProfile(c)
	return withSession(c, func(s *session) error {
		refusals, err := s.cluster.DeleteGroups(s.ctx, groups...)
		if err != nil {
			return err
		}
		var errs []error
		for _, name := range groups {
			if err := refusals[name]; err != nil {
				errs = append(errs, err)
				continue
			}
			fmt.Fprintf(c.App.Writer, "deleted group %s\n", escape.Name(name))
		}
		return errors.Join(errs...)
	})
}
