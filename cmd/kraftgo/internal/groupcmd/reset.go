package groupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// resetSources are the flags that say where the new offsets come from.
var resetSources = []string{"to", "shift", "from-group", "from-file"}

func groupReset(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "group", 1, 1)
	if err != nil {
		return err
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	choices, err := cmdline.ReadTopicChoices(c)
	if err != nil {
		return err
	}
	reset, err := readReset(c, names[0], choices)
	if err != nil {
		return err
	}
	connection.NoteDefaultProfile(c)
	return connection.WithSession(c, func(s *connection.Session) error {
		apply, oldHead := groups.ResetOffsets, "COMMITTED"
		if c.Bool("share") {
			if _, err := groups.CheckShareGroup(s.Ctx, s.Cluster, names[0]); err != nil {
				return err
			}
		}
		isShare := c.Bool("share") || groups.IsShareGroup(s.Ctx, s.Cluster, names[0])
		if isShare {
			apply, oldHead = groups.ResetShareOffsets, "START"
		}
		plan, err := planReset(s, names[0], reset, choices)
		if err != nil {
			return err
		}
		changes := plan.Changes
		if noteNewGroup(c, s, names[0], changes); isShare {
			noteShareReset(c, s, names[0], changes)
		}
		for _, m := range changes {
			if m.Outside != nil {
				fmt.Fprintf(c.App.ErrWriter, "note: partition %d of %s has no offset %d, and gets the nearest one, %d\n", m.Partition, m.Topic, *m.Outside, m.New)
			}
		}
		if unchanged := plan.DescribeUnchanged(); unchanged != "" {
			output.PrintNote(c, "note: %s", unchanged)
		}
		if c.Bool("execute") {
			if err := apply(s.Ctx, s.Cluster, names[0], changes); err != nil {
				return err
			}
		}
		err = output.PrintData(c, changes, func(t *output.Table) {
			t.AddRow("TOPIC", "PARTITION", oldHead, "NEW")
			for _, m := range changes {
				t.AddRow(m.Topic, m.Partition, output.NumberText(m.Committed), m.New)
			}
		})
		if c.Bool("execute") {
			output.PrintNote(c, "reset the offsets of group %s in %s", escape.Name(names[0]), plural.Count(len(changes), "partition"))
		}
		if err != nil || c.Bool("execute") {
			return err
		}
		if err := checkReset(s, names[0], changes); err != nil {
			return err
		}
		fmt.Fprintln(c.App.ErrWriter, "nothing was changed; --yes sets the new offsets")
		return nil
	})
}

// checkReset returns the error with which a reset would be refused now, or nil.
func checkReset(s *connection.Session, group string, changes []groups.OffsetChange) error {
	var topics []string
	for _, m := range changes {
		topics = append(topics, m.Topic)
	}
	return cmp.Or(groups.CheckReset(s.Ctx, s.Cluster, group),
		access.CheckAuthorized(s.Ctx, s.Cluster, auth.Read, auth.Group, group), access.CheckAuthorized(s.Ctx, s.Cluster, auth.Read, auth.Topic, slices.Compact(topics)...))
}

// planReset plans a reset of all its topics at once, unless they have partitions of their own.
func planReset(s *connection.Session, group string, reset groups.OffsetReset, choices []cmdline.TopicChoice) (groups.ResetPlan, error) {
	if !slices.ContainsFunc(choices, func(t cmdline.TopicChoice) bool { return !slices.Equal(t.Partitions, reset.Partitions) }) {
		return groups.PlanOffsetReset(s.Ctx, s.Cluster, group, reset)
	}
	plan := groups.ResetPlan{Changes: []groups.OffsetChange{}}
	for _, choice := range choices {
		reset.Topics, reset.Partitions = []string{choice.Topic}, choice.Partitions
		planned, err := groups.PlanOffsetReset(s.Ctx, s.Cluster, group, reset)
		if err != nil {
			return plan, err
		}
		plan.Changes = append(plan.Changes, planned.Changes...)
		plan.Unchanged = append(plan.Unchanged, planned.Unchanged...)
	}
	// Two choices may have the same partition.
	compare := func(a, b groups.OffsetChange) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	}
	slices.SortStableFunc(plan.Changes, compare)
	plan.Changes = slices.CompactFunc(plan.Changes, func(a, b groups.OffsetChange) bool { return compare(a, b) == 0 })
	slices.SortFunc(plan.Unchanged, operate.TopicPartition.Compare)
	plan.Unchanged = slices.Compact(plan.Unchanged)
	return plan, nil
}

// noteNewGroup says that a reset creates its group. That is how a new consumer gets its start, but
// the name may also be misspelt.
func noteNewGroup(c *cli.Context, s *connection.Session, group string, changes []groups.OffsetChange) {
	if slices.ContainsFunc(changes, func(m groups.OffsetChange) bool { return m.Committed != nil }) {
		return
	}
	exists, nearest, err := groups.Exists(s.Ctx, s.Cluster, group)
	if exists || err != nil { // the reset does not need the list of groups
		return
	}
	note := fmt.Sprintf("note: group %s does not exist, and --yes creates it", escape.Name(group))
	if c.Bool("execute") {
		note = fmt.Sprintf("note: group %s does not exist, and is created", escape.Name(group))
	}
	if nearest != "" {
		note += fmt.Sprintf("; did you mean %s?", escape.Name(nearest))
	}
	fmt.Fprintln(c.App.ErrWriter, note)
}

// noteShareReset says what the reset of a share group gives up.
func noteShareReset(c *cli.Context, s *connection.Session, group string, changes []groups.OffsetChange) {
	isReset := map[operate.TopicPartition]bool{}
	for _, m := range changes {
		isReset[operate.TopicPartition{Topic: m.Topic, Partition: m.Partition}] = true
	}
	if n, _ := queues.PendingLetters(s.Ctx, s.Cluster, group, func(p operate.TopicPartition) bool { return isReset[p] }); n > 0 {
		output.PrintNote(c, "warning: a reset gives up %s that could not be written", plural.Count(int(n), "dead letter"))
	}
}

// readReset returns what the flags say about the reset of a group.
func readReset(c *cli.Context, group string, choices []cmdline.TopicChoice) (r groups.OffsetReset, err error) {
	var given []string
	for _, name := range resetSources {
		if c.IsSet(name) {
			given = append(given, "--"+name)
		}
	}
	switch len(given) {
	case 0:
		return r, errors.New("where to? Give --to PLACE, --shift N, --from-group GROUP or --from-file FILE")
	case 1:
	default:
		return r, fmt.Errorf("%s: give only one of them", strings.Join(given, " and "))
	}
	for _, choice := range choices {
		r.Topics = append(r.Topics, choice.Topic)
	}
	if c.Bool("all-topics") && len(r.Topics) > 0 {
		return r, errors.New("--all-topics and --topic: give only one of them")
	}
	r.Partitions = cmdline.ReadPartitions(c)
	// With --from-file or --from-group, the file or the other group has offsets for certain topics.
	// The reset concerns these topics. So the user has to name topics only if --partition is set.
	if needsTopics := c.IsSet("to") || c.IsSet("shift") || len(r.Partitions) > 0; needsTopics && len(r.Topics) == 0 && !c.Bool("all-topics") {
		return r, errors.New("which topic? Give --topic TOPIC, or --all-topics")
	}
	switch {
	case c.IsSet("to"):
		to, err := syntax.ParsePosition(c.String("to"), time.Now())
		if err != nil {
			return r, fmt.Errorf("--to %w", err)
		}
		cmdline.NoteLocalTime(c, "to", c.String("to"))
		r.To = &to
	case c.IsSet("shift"):
		if r.Shift = c.Int64("shift"); r.Shift == 0 {
			return r, errors.New("--shift 0 moves nothing: give the number of records, with a minus to go back")
		}
	case c.IsSet("from-group"):
		if r.FromGroup = c.String("from-group"); r.FromGroup == "" {
			return r, errors.New("--from-group is empty: give the name of a group")
		}
	default:
		if r.Offsets, err = readOffsetsFile(c, c.String("from-file"), group); err != nil {
			return r, err
		}
	}
	return r, nil
}
