package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
)

func resetFields(context.Context, *visit) ([]field, error) {
	return []field{
		{Name: "to", Label: "Reset to", Kind: "time", Hint: positionHint},
		{Name: "shift", Label: "Or shift by", Example: "-100", Hint: "A number of offsets, with a minus to go back."},
		{Name: "topic", Label: "Topic", Example: "all in which the group has offsets"},
		{Name: "partition", Label: "Partition", Kind: "number", Example: "all"},
	}, nil
}

// parseResetTarget returns where the form moves the offsets, and the flag that says the same.
func parseResetTarget(form url.Values) (groups.OffsetReset, string, error) {
	if strings.TrimSpace(form.Get("shift")) == "" {
		to, word, err := parsePosition(form.Get("to"))
		return groups.OffsetReset{To: &to}, flag("to", word), err
	}
	shift, err := strconv.ParseInt(strings.TrimSpace(form.Get("shift")), 10, 64)
	switch {
	case strings.TrimSpace(form.Get("to")) != "":
		return groups.OffsetReset{}, "", errors.New("give either a position or a shift")
	case err != nil || shift == 0:
		return groups.OffsetReset{}, "", fmt.Errorf("shift: %q is not a whole number other than 0", form.Get("shift"))
	}
	return groups.OffsetReset{Shift: shift}, flag("shift", itoa(shift)), nil
}

func planReset(ctx context.Context, v *visit, form url.Values) (*change, error) {
	group := v.param("group")
	reset, target, err := parseResetTarget(form)
	partitions, flags, partitionErr := parsePartition(form.Get("partition"))
	if err = cmp.Or(err, partitionErr); err != nil {
		return nil, err
	}
	g, err := v.findGroup(ctx, group)
	if err != nil {
		return nil, err
	}
	reset.Partitions = partitions
	topics := "--all-topics"
	if topic := strings.TrimSpace(form.Get("topic")); topic != "" {
		reset.Topics, topics = []string{topic}, flag("topic", topic)
	}
	plan, err := groups.PlanOffsetReset(ctx, v.cluster, group, reset)
	changes := plan.Changes
	if err == nil && len(changes) == 0 {
		return nil, errors.New("no partition is chosen: check the partition, or name a topic")
	}
	isShare := g.Type == groups.ShareGroup
	t := newTable("", "Topic", "#Partition", "#Committed", "#Afterwards", "Effect")
	for _, c := range changes {
		effect := cell{Text: "none", Tone: "muted"}
		switch {
		case c.Committed == nil:
			effect = text("the group had no offset here")
		case c.New < *c.Committed:
			effect = badge("goes back "+counted(*c.Committed-c.New, "offset"), "note")
		case c.New > *c.Committed:
			effect = badge("skips "+counted(c.New-*c.Committed, "offset"), "warning")
		case isShare:
			effect = text("keeps its start offset")
		}
		t.add(text(c.Topic), plainNumber(c.Partition), optional(c.Committed, plainNumber), plainNumber(c.New), effect)
	}
	c := &change{
		summary: "The group's offsets will be replaced.", preview: t, button: "Reset offsets", confirm: group, Done: "The offsets of " + counted(len(changes), "partition") + " were reset.",
		next: groupCell(group).URL, Command: v.command("group reset", []string{group}, append(flags, topics, target, "--yes")...),
		apply: func(ctx context.Context) error { return groups.ResetOffsets(ctx, v.cluster, group, changes) },
	}
	if unchanged := plan.DescribeUnchanged(); unchanged != "" {
		c.notes = []string{unchanged + "."}
		c.Done += " " + unchanged + "."
	}
	if isShare {
		t.Columns[2].Name = "Start"
		c.summary = "The group's start offsets will be replaced. All records from there on are redelivered, even accepted or dead-lettered ones. " +
			"Dead letters that are not written yet are discarded."
	}
	// The reviewed offsets are applied, wherever the end or a time ago is by then.
	committed := map[operate.TopicPartition]*int64{}
	for _, offset := range changes {
		c.topics = append(c.topics, offset.Topic)
		committed[operate.TopicPartition{Topic: offset.Topic, Partition: offset.Partition}] = offset.Committed
	}
	c.basis = committed
	if err != nil {
		return nil, err
	}
	if err := groups.CheckReset(ctx, v.cluster, group); err != nil {
		return nil, refusalWithPreview{err, t}
	}
	return c, nil
}

// withOffsets returns a group with only those of its partitions in which it has an offset.
func (s *session) withOffsets(ctx context.Context, group string) (groups.GroupDescription, error) {
	g, err := s.findGroup(ctx, group)
	if err != nil {
		return groups.GroupDescription{}, err
	}
	d, err := groups.Describe(ctx, s.cluster, g)
	d.Offsets = slices.DeleteFunc(d.Offsets, func(p groups.GroupPartition) bool { return p.Committed == nil })
	return d, err
}

func deleteOffsetsFields(ctx context.Context, v *visit) ([]field, error) {
	d, err := v.withOffsets(ctx, v.param("group"))
	var topics []string
	for _, p := range d.Offsets {
		topics = append(topics, p.Topic)
	}
	return []field{{Name: "topic", Label: "Topic", Options: slices.Compact(topics), Hint: "The group keeps its offsets in other topics."}}, err
}

func planDeleteOffsets(ctx context.Context, v *visit, form url.Values) (*change, error) {
	group, topic := v.param("group"), strings.TrimSpace(form.Get("topic"))
	d, err := v.withOffsets(ctx, group)
	if err != nil {
		return nil, err
	}
	head, setting := "#Committed", "their auto.offset.reset"
	if d.Type == groups.ShareGroup {
		head, setting = "#Start", "its share.auto.offset.reset"
	}
	t := newTable("", "Topic", "#Partition", head, "#Lag")
	committed := map[int32]int64{}
	for _, p := range d.Offsets {
		if p.Topic == topic {
			committed[p.Partition] = *p.Committed
			t.add(text(p.Topic), plainNumber(p.Partition), plainNumber(*p.Committed), optional(p.Lag, count))
		}
	}
	if len(t.Rows) == 0 {
		return nil, fmt.Errorf("the group has no offsets that you may see in topic %q", topic)
	}
	c := &change{
		summary: "The group's offsets in this topic will be deleted. If its consumers read the topic again, they begin where " + setting + " says.",
		preview: t, button: "Delete offsets", confirm: group, topics: []string{topic}, Done: "The offsets in topic " + topic + " were deleted.",
		next: groupCell(group).URL, Command: v.command("group delete", []string{group}, flag("topic", topic)),
		apply: func(ctx context.Context) error { return groups.DeleteOffsets(ctx, v.cluster, group, topic) },
		basis: committed,
	}
	if len(t.Rows) == len(d.Offsets) && len(d.Members) == 0 { // a coordinator may delete a group that has nothing left
		c.next = "/groups"
	}
	return c, d.CheckOffsetDeletion(topic)
}

func planKick(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	group := v.param("group")
	names, flags := v.r.URL.Query()["member"], []string(nil)
	if len(names) == 0 {
		flags = []string{"--all"}
	}
	members, err := groups.FindMembers(ctx, v.cluster, group, names...)
	if len(members) == 0 {
		return &change{summary: "The group has no members."}, err
	}
	t := newTable("", "Client", "Host", "Member", "Assignment")
	ids := map[string]bool{}
	for _, m := range members {
		ids[m.Member] = true
		t.add(text(m.Client), text(strings.TrimPrefix(m.Host, "/")), cell{Text: m.Member, Tone: "mono"}, text(formatAssignment(m.Assignment)))
	}
	return &change{
		summary: "These members will be removed, and others get their partitions. A member that is alive joins again.", preview: t, button: "Kick", confirm: group,
		Done: "Removed " + counted(len(members), "member") + ".", next: groupCell(group).URL, Command: v.command("group kick", append([]string{group}, names...), flags...),
		apply: func(ctx context.Context) error { return groups.Kick(ctx, v.cluster, group, members) },
		basis: ids,
	}, err
}

func planDeleteGroup(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	g, err := v.findGroup(ctx, v.param("group"))
	if err != nil {
		return nil, err
	}
	d, err := groups.DescribeMembers(ctx, v.cluster, g)
	summary := "The group will be deleted with its offsets. If its consumers come back, they begin where their auto.offset.reset says."
	if g.Type == groups.ShareGroup {
		summary = "The group will be deleted with the state of its records; its settings and dead letters stay. If its consumers come back, they begin where its share.auto.offset.reset says."
	}
	return &change{
		summary: summary, button: "Delete group", confirm: g.Group, Done: "Group " + g.Group + " was deleted.", next: "/groups", Command: v.command("group delete", []string{g.Group}),
		apply: func(ctx context.Context) error {
			answers, err := groups.Delete(ctx, v.cluster, g.Group)
			return cmp.Or(err, answers[g.Group])
		},
	}, cmp.Or(err, d.CheckDeletion())
}
