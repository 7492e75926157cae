package groupcmd

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/rights"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// groupWithLag is a group with its lag. GroupLag is nil if the lag is not known.
type groupWithLag struct {
	groups.Group
	*groups.GroupLag
}

// printLags prints groups with their lags, those that are furthest behind first.
func printLags(c *cli.Context, s *connection.Session, listed []groups.Group) error {
	lags, errs := groups.Lags(s.Ctx, s.Cluster, listed...)
	s.StopNotice()
	out := []groupWithLag{}
	var gaps lagGaps
	for _, g := range listed {
		l := groupWithLag{Group: g}
		if lag, ok := lags[g.Group]; ok {
			l.GroupLag = &lag
			gaps.add(g.Group, lag, true)
		} else {
			gaps.addUnread(g.Group, errs[g.Group])
		}
		out = append(out, l)
	}
	slices.SortStableFunc(out, func(a, b groupWithLag) int {
		return cmp.Compare(lags[b.Group.Group].BehindMillis, lags[a.Group.Group].BehindMillis)
	})
	err := output.PrintData(c, out, func(t *output.Table) {
		heads := []any{"GROUP", "TYPE", "STATE", "MEMBERS", "LAG", "BEHIND"}
		if slices.ContainsFunc(listed, func(g groups.Group) bool { return g.Type == groups.ShareGroup }) {
			heads = append(heads, shareHeads...)
		}
		t.AddRow(heads...)
		for _, l := range out {
			var records, behind string
			if l.GroupLag != nil {
				records, behind = lagCells(*l.GroupLag)
			}
			row := append([]any{l.Group.Group, l.Type, l.State, l.Members, records, behind}, shareCells(lags[l.Group.Group].Share)...)
			t.AddRow(row[:len(heads)]...)
		}
	})
	gaps.printNotes(c)
	return cmp.Or(err, gaps.err())
}

// lagCells returns the cells LAG and BEHIND. A figure that lacks some partitions is never a bare number.
func lagCells(lag groups.GroupLag) (records, behind string) {
	if lag.HasNoOffsets {
		return "", ""
	}
	records = output.SumText(lag.Records, lag.IsPartial)
	if !lag.IsPartial && lag.Uncommitted > 0 {
		records = fmt.Sprintf("%d..%d", lag.Records, lag.Records+lag.Uncommitted)
	}
	switch behind = formatBehind(&lag.BehindMillis); {
	case lag.IsBehindUnknown:
		behind = ""
	case lag.IsBehindPartial:
		behind = output.AtLeast + behind
	}
	return records, behind
}

// partitionLagCell returns the cell LAG of a partition.
func partitionLagCell(p groups.GroupPartition) string {
	if p.Uncommitted > 0 {
		return fmt.Sprint("0..", p.Uncommitted)
	}
	return output.NumberText(p.Lag)
}

// formatBehind returns the age of the first unread record, or "" if that is not known.
func formatBehind(millis *int64) string {
	if millis == nil {
		return ""
	}
	return (time.Duration(*millis) * time.Millisecond).Round(100 * time.Millisecond).String()
}

// lagGaps collects the groups whose lag is not whole, by the reason.
type lagGaps struct {
	uncommitted, unknown, failed []string
	overtaken                    []string // with the number of deleted offsets
	firstFailure                 string
}

// add notes a group if its lag is not whole. The parameter withAge says that the age was looked up.
func (g *lagGaps) add(group string, lag groups.GroupLag, withAge bool) {
	name := escape.Name(group)
	if lag.Deleted > 0 {
		g.overtaken = append(g.overtaken, fmt.Sprintf("%s (%s)", name, plural.Count(int(lag.Deleted), "offset")))
	}
	switch {
	case lag.Failure != "":
		g.failed, g.firstFailure = append(g.failed, name), cmp.Or(g.firstFailure, lag.Failure)
	case lag.Uncommitted > 0:
		g.uncommitted = append(g.uncommitted, name)
	case lag.IsPartial || withAge && lag.IsBehindPartial:
		g.unknown = append(g.unknown, name)
	}
}

// addUnread notes a group whose offsets could not be read.
func (g *lagGaps) addUnread(group string, err error) {
	lag := groups.GroupLag{IsPartial: true}
	if !rights.IsMissing(err) {
		lag.Failure = err.Error()
	}
	g.add(group, lag, false)
}

func groupsText(names []string) string {
	return plural.Pick(len(names), "group ", "groups ") + operate.FormatNames(names)
}

// printNotes explains the gaps that are no failure.
func (g *lagGaps) printNotes(c *cli.Context) {
	if n := len(g.uncommitted); n > 0 {
		output.PrintNote(c, "note: %s %s never committed in some partitions with records. The lag is a range, since a consumer may be stuck at the start of those, or may have begun at the end",
			groupsText(g.uncommitted), plural.Pick(n, "has", "have"))
	}
	if len(g.overtaken) > 0 {
		output.PrintNote(c, "note: the lag of %s includes records that were deleted before they were read. The metrics leave those out", groupsText(g.overtaken))
	}
	if len(g.unknown) > 0 {
		output.PrintNote(c, "note: some figures of %s are unknown: this user lacks a permission for the group or its topics, or records have no timestamp", groupsText(g.unknown))
	}
}

// err returns an error if a request has failed.
func (g *lagGaps) err() error {
	if len(g.failed) == 0 {
		return nil
	}
	return exit.Refuse("the lag of %s is incomplete, and 'kraftgo cluster health' may show why: %s", groupsText(g.failed), g.firstFailure)
}
