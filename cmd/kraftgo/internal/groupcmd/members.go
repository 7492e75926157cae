package groupcmd

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

func groupKickCommand() *cli.Command {
	return &cli.Command{
		Name: "kick", Usage: "remove members from a group, so that others get their partitions", UsageText: "kraftgo group kick GROUP MEMBER... [flags]",
		Description: cmdline.Example("  kraftgo group kick billing billing-pod-2\n  kraftgo group kick billing --all --dry-run") +
			"\n\nMEMBER is a member id or an instance id, as 'kraftgo group describe' shows them. One that begins with - must come last, after --. A member that is alive joins again; " +
			"until it notices that it was removed, it may process the same records as the next owner of its partitions.",
		Flags:  connection.Flags(&cli.BoolFlag{Name: "all", Usage: "remove all members"}, &cli.BoolFlag{Name: "dry-run", Usage: "only show which members would be removed"}),
		Action: groupKick,
	}
}

func groupKick(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "group", 1, 0)
	if err != nil {
		return err
	}
	group, names := names[0], c.Args().Tail()
	if c.Bool("all") == (len(names) > 0) {
		return errors.New("want either members or --all after the group; 'kraftgo group describe' shows the members")
	}
	connection.NoteDefaultProfile(c)
	return connection.WithSession(c, func(s *connection.Session) error {
		members, err := groups.FindMembers(s.Ctx, s.Cluster, group, names...)
		verb := "would remove"
		if err == nil && !c.Bool("dry-run") {
			verb, err = "removed", groups.Kick(s.Ctx, s.Cluster, group, members)
		} else if len(members) > 0 {
			err = access.CheckAuthorized(s.Ctx, s.Cluster, auth.Read, auth.Group, group)
		}
		if err != nil {
			return err
		}
		if len(members) == 0 {
			fmt.Fprintf(c.App.Writer, "group %s has no members\n", escape.Name(group))
		}
		for _, m := range members {
			fmt.Fprintf(c.App.Writer, "%s member %s\n", verb, escape.Name(m.Member))
		}
		return nil
	})
}

// printMembers prints the members of a group. For a consumer group (KIP-848) it adds what each is to
// get, and who holds up a rebalance.
func printMembers(t *output.Table, g groups.GroupDescription) {
	if g.Type == groups.StreamsGroup {
		printStreamsMembers(t, g)
		return
	}
	heads := []any{"MEMBER", "INSTANCE", "CLIENT", "HOST", "ASSIGNMENT"}
	if g.Type == groups.ConsumerGroup {
		heads = append(heads, "TARGET", "PROTOCOL", "PROGRESS")
	}
	t.AddRow(heads...)
	for _, m := range g.Members {
		row := []any{m.Member, m.Instance, m.Client, m.Host, formatAssignment(m.Assignment)}
		if g.Type == groups.ConsumerGroup {
			row = append(row, formatAssignment(m.Target), m.Protocol, m.Progress)
		}
		t.AddRow(row...)
	}
}

// printStreamsMembers prints the members of a streams group with their tasks.
func printStreamsMembers(t *output.Table, g groups.GroupDescription) {
	t.AddRow("MEMBER", "INSTANCE", "CLIENT", "HOST", "ASSIGNMENT", "ACTIVE", "STANDBY", "WARM-UP", "COPY-LAG", "PROGRESS")
	for _, m := range g.Members {
		t.AddRow(m.Member, m.Instance, m.Client, m.Host, formatAssignment(m.Assignment),
			groups.FormatTasks(m.Tasks.Active), groups.FormatTasks(m.Tasks.Standby), groups.FormatTasks(m.Tasks.Warmup), output.NumberText(m.Tasks.Lag), m.Progress)
	}
}

func formatAssignment(assignment map[string][]int32) string {
	var parts []string
	for _, topic := range slices.Sorted(maps.Keys(assignment)) {
		parts = append(parts, topic+":"+operate.FormatIDs(assignment[topic]))
	}
	return strings.Join(parts, ";")
}
