package standincmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

const groupsFlags = "bootstrap-server= command-config= list describe delete reset-offsets group=... all-groups offsets members state " +
	"topic=... all-topics to-earliest to-latest to-offset= to-datetime= shift-by= dry-run execute"

// groupsCall is one call of kafka-consumer-groups.
type groupsCall struct {
	arguments
	*connection.Session
	out, warnings io.Writer
	resets        []groups.OffsetReset
}

var groupActions = map[string]struct {
	takes string
	run   func(*groupsCall) error
}{
	"list":          {"state all-groups", (*groupsCall).list},
	"describe":      {"group all-groups offsets members state", (*groupsCall).describe},
	"delete":        {"group all-groups", (*groupsCall).delete},
	"reset-offsets": {"group all-groups topic all-topics to-earliest to-latest to-offset to-datetime shift-by dry-run execute", (*groupsCall).reset},
}

// runGroups is kafka-consumer-groups. Unlike that tool, it fails if its action fails.
func runGroups(c *cli.Context, a arguments) error {
	action, err := a.oneOf("list", "describe", "delete", "reset-offsets")
	if err != nil {
		return err
	}
	if err := a.allowOnly(action, groupActions[action].takes); err != nil {
		return err
	}
	if _, err := a.oneOf("group", "all-groups"); err != nil && action != "list" {
		return err
	}
	if len(a.given("offsets", "members", "state")) > 1 {
		return errors.New("give at most one of --offsets, --members and --state")
	}
	call := &groupsCall{arguments: a, out: c.App.Writer, warnings: c.App.ErrWriter}
	if action == "reset-offsets" {
		if call.resets, err = readResets(a); err != nil {
			return err
		}
	}
	if call.Session, err = connect(c, a); err != nil {
		return err
	}
	defer call.Close()
	return groupActions[action].run(call)
}

// isOtherGroup reports whether a group is not one of consumers, such as that of Connect or a share group.
func isOtherGroup(g groups.Group) bool {
	return g.Type == groups.ShareGroup || g.Type == groups.StreamsGroup || cmp.Or(g.Protocol, "consumer") != "consumer"
}

// chosen returns the sorted names of --group or --all-groups.
func (g *groupsCall) chosen() ([]string, error) {
	groups, err := groups.List(g.Ctx, g.Cluster)
	if err != nil {
		return nil, err
	}
	names := slices.Compact(slices.Sorted(slices.Values(g.flags["group"])))
	for _, group := range groups {
		if isOtherGroup(group) && slices.Contains(g.flags["group"], group.Group) {
			return nil, fmt.Errorf("group %s is not a consumer group; use 'kraftgo group'", escape.Name(group.Group))
		}
		if !isOtherGroup(group) && g.has("all-groups") {
			names = append(names, group.Group)
		}
	}
	return names, nil
}

func (g *groupsCall) list() error {
	if g.has("state") && g.words != nil {
		return fmt.Errorf("%w --state with a value", errUnsupported)
	}
	groups, err := groups.List(g.Ctx, g.Cluster)
	if err != nil {
		return err
	}
	groups = slices.DeleteFunc(groups, isOtherGroup)
	if !g.has("state") {
		for _, group := range groups {
			fmt.Fprintln(g.out, escape.Line(group.Group))
		}
		return nil
	}
	rows := [][]string{{"GROUP", "STATE"}}
	width := 15
	for _, group := range groups {
		rows = append(rows, []string{group.Group, group.State})
		width = max(width, utf8.RuneCountInString(group.Group))
	}
	printTable(g.out, rows, width+10, 20)
	return nil
}

func (g *groupsCall) delete() error {
	names, err := g.chosen()
	if err != nil || names == nil {
		return err
	}
	refusals, err := groups.Delete(g.Ctx, g.Cluster, names...)
	for _, name := range names {
		err = errors.Join(err, refusals[name])
	}
	if err == nil {
		fmt.Fprintf(g.out, "Deletion of requested consumer groups ('%s') was successful.\n", escape.Line(strings.Join(names, "', '")))
	}
	return err
}

func (g *groupsCall) describe() error {
	names, err := g.chosen()
	if err != nil {
		return err
	}
	groups, err := groups.DescribeMany(g.Ctx, g.Cluster, names...)
	var coordinators kadm.FindCoordinatorResponses
	if err == nil && g.has("state") {
		coordinators = g.Admin.FindGroupCoordinators(g.Ctx, names...)
	}
	for _, group := range groups {
		if len(group.Members) == 0 {
			fmt.Fprintf(g.warnings, "\nConsumer group '%s' has no active members.\n", escape.Line(group.Group))
		} else if group.State != "Stable" {
			fmt.Fprintf(g.warnings, "\nWarning: Consumer group '%s' is rebalancing.\n", escape.Line(group.Group))
		}
		switch {
		case g.has("members"):
			g.printMembers(group)
		case g.has("state"):
			err = errors.Join(err, g.printState(group, coordinators[group.Group]))
		case len(group.Offsets) > 0:
			g.printOffsets(group)
		}
	}
	return err
}

func (g *groupsCall) printOffsets(group groups.GroupDescription) {
	members := map[string]groups.GroupMember{}
	for _, m := range group.Members {
		members[m.Member] = m
	}
	rows := [][]string{strings.Fields("GROUP TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET LAG CONSUMER-ID HOST CLIENT-ID")}
	for _, p := range group.Offsets {
		if p.Committed == nil && p.Owner == "" { // Kafka's tool does not list it
			continue
		}
		owner := members[p.Owner]
		rows = append(rows, []string{
			group.Group, p.Topic, fmt.Sprint(p.Partition), output.NumberText(p.Committed), output.NumberText(p.End), output.NumberText(p.Lag),
			owner.Member, owner.Host, owner.Client,
		})
	}
	fmt.Fprintln(g.out)
	printTable(g.out, rows, 15, 15, 10, 15, 15, 15, 15, 15)
}

func (g *groupsCall) printMembers(group groups.GroupDescription) {
	rows := [][]string{strings.Fields("GROUP CONSUMER-ID HOST CLIENT-ID #PARTITIONS")}
	for _, m := range group.Members {
		count := 0
		for _, partitions := range m.Assignment {
			count += len(partitions)
		}
		rows = append(rows, []string{group.Group, m.Member, m.Host, m.Client, fmt.Sprint(count)})
	}
	fmt.Fprintln(g.out)
	printTable(g.out, rows, 15, 15, 15, 15, 16)
}

func (g *groupsCall) printState(group groups.GroupDescription, broker kadm.FindCoordinatorResponse) error {
	if broker.Err != nil {
		return operate.WrapError("find the coordinator of group "+group.Group, broker.Err)
	}
	fmt.Fprintln(g.out)
	printTable(g.out, [][]string{
		{"GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", "#MEMBERS"},
		{group.Group, fmt.Sprintf("%s:%d  (%d)", broker.Host, broker.Port, broker.NodeID), group.Assignor, group.State, fmt.Sprint(len(group.Members))},
	}, 15, 25, 20, 20)
	return nil
}

// printTable prints rows with the minimum widths that Kafka's tool has. A column without a width is not padded.
func printTable(w io.Writer, rows [][]string, widths ...int) {
	for _, row := range rows {
		for i := range row {
			row[i] = escape.Line(cmp.Or(row[i], "-"))
		}
		for i := range widths {
			widths[i] = max(widths[i], utf8.RuneCountInString(row[i]))
		}
	}
	for _, row := range rows {
		for i, width := range widths {
			row[i] = fmt.Sprintf("%-*s", width, row[i])
		}
		fmt.Fprintln(w, strings.Join(row, " "))
	}
}
