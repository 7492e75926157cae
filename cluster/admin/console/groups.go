package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
)

func groupCell(name string) cell { return cell{Text: name, URL: withParams("/group", "name", name)} }

func groupState(state string) cell {
	switch strings.ToLower(state) {
	case "":
		return unknown
	case "stable":
		return badge(state, "good")
	case "empty", "dead":
		return badge(state, "note")
	}
	return badge(state, "warning")
}

func groupsPage(v *visit) {
	v.show(&page{Section: "Groups", Title: "Groups", Parts: []*part{{ID: "groups", Filter: "groups", load: v.groupList}}})
}

func (v *visit) groupList(ctx context.Context) (*content, error) {
	m, err := v.metadata(ctx)
	if err != nil {
		return nil, err
	}
	listed, notes := v.listGroups(ctx, m.Brokers)
	notes = append(notes, v.addCommitted(ctx, listed, m.Topics)...)
	read := kadm.TopicDetails{}
	for _, g := range listed {
		for at := range g.committed {
			read[at.Topic] = m.Topics[at.Topic]
		}
	}
	f := &topicFigures{Metadata: m}
	f.starts, f.ends, f.notes = v.bounds(ctx, read, false)
	t := newTable("There are no groups that you may see. A group appears when its first consumer joins.", "Group", "Type", "State", "Topics", "~#Members", "#Lag", "~#Behind")
	byName := map[string]*listedGroup{}
	for _, g := range listed {
		topics := map[string]bool{}
		for at := range g.committed {
			topics[at.Topic] = true
		}
		kind := string(g.Type)
		if g.Type == groups.ClassicGroup && g.Protocol != "" && g.Protocol != "consumer" {
			kind += " (" + g.Protocol + ")"
		}
		byName[g.Group.Group] = g
		t.add(text(g.Group.Group), text(kind), groupState(g.State), nameList(slices.Sorted(maps.Keys(topics))), unknown, f.lagCell(g, ""), unknown)
	}
	if slices.ContainsFunc(listed, func(g *listedGroup) bool { return g.Type == groups.ShareGroup }) {
		addShareColumns(t)
	}
	t.complete = func(ctx context.Context, rows [][]cell) { v.completeGroups(ctx, rows, byName) }
	return &content{Notes: slices.Concat(notes, f.notes), Table: t}, nil
}

// completeGroups adds links, members and the time behind to rows of the list. What is not known in time stays open.
func (v *visit) completeGroups(ctx context.Context, rows [][]cell, byName map[string]*listedGroup) {
	const name, members, lag, behind = 0, 4, 5, 6
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	var shown, unsettled []groups.Group
	for _, row := range rows {
		g := byName[row[name].Text].Group
		row[name], shown = groupCell(g.Group), append(shown, g)
		isCaughtUp := row[lag].number == 0 && !row[lag].isPartial
		if isCaughtUp {
			row[behind] = age(0)
		}
		// Members may have partitions of a topic in which the group has no offset yet.
		if !isCaughtUp || g.Type == groups.ShareGroup || !strings.EqualFold(g.State, "empty") {
			unsettled = append(unsettled, g)
		}
	}
	var counts map[string]int
	var call sync.WaitGroup
	call.Go(func() {
		defer v.console.survive(nil)
		counts, _ = groups.CountMembers(ctx, v.cluster, shown...) // has those that are known
	})
	lags, _ := groups.Lags(ctx, v.cluster, unsettled...) // likewise
	call.Wait()
	for i, row := range rows {
		if n, ok := counts[shown[i].Group]; ok {
			row[members] = count(n)
		}
		l, ok := lags[shown[i].Group]
		if shown[i].Type == groups.ShareGroup {
			copy(row[behind+1:], shareCells(l.Share))
		}
		switch {
		case !ok || l.HasNoOffsets:
		case l.IsPartial && l.Records == 0: // the list may know more, since it does not wait for every leader
		default:
			row[lag], row[behind] = lagCell(l), behindCell(l)
		}
	}
}

// lagCell returns the lag of a group, which is never a bare number if it lacks some partitions.
func lagCell(l groups.GroupLag) cell {
	c := count(l.Records)
	switch c.isPartial = l.IsPartial || l.Uncommitted > 0; {
	case l.HasNoOffsets, l.IsPartial && l.Records == 0:
		return unknown
	case l.IsPartial:
		c.Text = "at least " + c.Text
	case l.Uncommitted > 0:
		c.Text += " to " + formatCount(l.Records+l.Uncommitted)
	}
	if l.Deleted > 0 {
		c.Text += " (" + formatCount(l.Deleted) + " deleted)"
	}
	return c
}

// behindCell is lagCell for the age of the oldest unread record.
func behindCell(l groups.GroupLag) cell {
	c := age(l.BehindMillis)
	switch {
	case l.HasNoOffsets, l.IsBehindUnknown:
		return unknown
	case l.IsBehindPartial:
		c.Text = "at least " + c.Text
	}
	return c
}

// findGroup returns the group with a name. The brokers list only groups that the user may describe.
func (s *session) findGroup(ctx context.Context, name string) (groups.Group, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*brokerTimeout)
	defer cancel()
	m, err := s.brokers(ctx)
	if err != nil {
		return groups.Group{}, err
	}
	listed, notes := s.listGroups(ctx, m.Brokers)
	if i := slices.IndexFunc(listed, func(g *listedGroup) bool { return g.Group.Group == name }); i >= 0 {
		return listed[i].Group, nil
	}
	return groups.Group{}, fmt.Errorf("%s", strings.Join(append([]string{"There is no group of this name that you may describe."}, notes...), " "))
}

// describeGroup returns a group with its lag in records and in time.
func (s *session) describeGroup(ctx context.Context, g groups.Group) (groups.GroupDescription, error) {
	d, err := groups.Describe(ctx, s.cluster, g)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
		defer cancel()
		_ = groups.AddBehindMillis(ctx, s.cluster, []groups.GroupDescription{d}) // the times stay unknown
	}
	return d, err
}

func groupPage(v *visit) {
	name := v.param("name")
	listed := shared(func(ctx context.Context) (groups.Group, error) { return v.findGroup(ctx, name) })
	described := shared(func(ctx context.Context) (groups.GroupDescription, error) {
		g, err := listed(ctx)
		if err != nil {
			return groups.GroupDescription{}, err
		}
		return v.describeGroup(ctx, g)
	})
	v.show(&page{
		Section: "Groups", Title: name,
		Actions: []link{{"Reset offsets", changeURL("reset", "group", name), ""}, {"Delete", changeURL("delete-group", "group", name), "danger"}},
		Parts: []*part{
			{ID: "summary", IsBare: true, load: with(described, v.groupSummary)},
			{ID: "partitions", Title: "Partitions", Filter: "partitions", Actions: []link{{"Delete offsets", changeURL("delete-offsets", "group", name), "danger"}}, load: with(described, groupPartitions)},
			{ID: "members", Title: "Members", Actions: []link{{"Kick all", changeURL("kick", "group", name), "danger"}}, load: with(listed, v.groupMembers)},
			{ID: "settings", Title: "Settings", IsStatic: true, load: with(listed, v.groupSettings)},
		},
	})
}

// groupSettings lists the settings that concern a group's type. Many users may see a group, but not these.
func (v *visit) groupSettings(ctx context.Context, g groups.Group) (*content, error) {
	c, err := v.settingsOf(ctx, groupResource(g.Group), func(setting string) string { return changeURL("alter-group", "group", g.Group, "setting", setting) })
	if err != nil {
		return &content{Text: "They cannot be shown: " + explain(v.withGrants("describe-configs group GROUP", nil, err))}, nil
	}
	c.Table.Rows = slices.DeleteFunc(c.Table.Rows, func(row []cell) bool {
		concerned, _, _ := strings.Cut(strings.TrimPrefix(row[0].Text, "kraftgo."), ".")
		if concerned == "errors" {
			concerned = string(groups.ShareGroup)
		}
		return !row[3].IsBadge() && concerned != string(g.Type) && (g.Type != groups.ClassicGroup || concerned != string(groups.ConsumerGroup))
	})
	if g.Type == groups.ClassicGroup {
		c.Text = "These apply once the group's consumers use group.protocol=consumer."
	}
	return c, nil
}

func (v *visit) groupSummary(ctx context.Context, d groups.GroupDescription) (*content, error) {
	lag := d.Lag()
	records, behind := v.watch.noteGroup(d, true)
	oldest := "Age of the oldest unread record"
	if d.Type == groups.ShareGroup { // a record counts until it is finished, also after its delivery
		oldest = "Age of the oldest unfinished record"
	}
	c := &content{
		Facts: []fact{
			{Label: "State", Value: d.State, Hint: string(d.Type) + " group", Tone: groupState(d.State).Tone},
			{Label: "Members", Value: formatCount(int64(len(d.Members))), Hint: cmp.Or(d.Assignor, "no assignor")},
			{Label: "Partitions", Value: formatCount(int64(len(d.Offsets))), Hint: "assigned or with an offset"},
			{Label: "Coordinator", Value: "broker " + itoa(d.Coordinator), URL: brokerURL(itoa(d.Coordinator))},
		},
		Charts: []chart{newChart("Lag in records, since your first visit", records, formatAmount), newChart(oldest, behind, formatMillis)},
	}
	// The history has only whole figures, and takes a point only every few seconds.
	c.Charts[0].Now, c.Charts[1].Now = lagCell(lag).Text, behindCell(lag).Text
	if d.Type == groups.ShareGroup {
		addShareSummary(c, d)
	}
	if d.Problem != "" {
		c.Notes = append(c.Notes, d.Problem)
	}
	if lag.Failure != "" {
		c.Notes = append(c.Notes, "The lag is incomplete: "+lag.Failure)
	}
	if lag.Deleted > 0 {
		c.Notes = append(c.Notes, "The lag includes "+counted(lag.Deleted, "offset")+" whose records were deleted before they were read. The metrics leave those out.")
	}
	if lag.Uncommitted > 0 {
		c.Notes = append(c.Notes, "Partitions with "+counted(lag.Uncommitted, "record")+" have no committed offset. "+
			"The lag is a range, since a consumer may be stuck at the start of those, or may have begun at the end.")
	}
	return c, nil
}

func groupPartitions(ctx context.Context, d groups.GroupDescription) (*content, error) {
	if d.Type == groups.ShareGroup {
		return sharePartitions(ctx, d)
	}
	clients := map[string]string{}
	for _, m := range d.Members {
		clients[m.Member] = cmp.Or(m.Instance, m.Client, m.Member) + " at " + strings.TrimPrefix(m.Host, "/")
	}
	t := newTable("The group has no offsets and no assigned partitions that you may see.", "Topic", "#Partition", "#Committed", "#End", "#Lag", "#Behind", "Member", "")
	for _, p := range d.Offsets {
		var next cell
		lag := optional(p.Lag, count)
		records := link{Text: "Records", URL: withParams("/topics/"+p.Topic+"/records", "partition", itoa(p.Partition), "from", "start")}
		skip := link{Text: "Skip a record", URL: changeURL("skip", "group", d.Group, "topic", p.Topic, "partition", itoa(p.Partition))}
		if p.Uncommitted > 0 {
			lag, next = lagCell(groups.GroupLag{Uncommitted: p.Uncommitted}), links(records, skip)
		} else if p.Lag != nil && *p.Lag > 0 {
			lag = lagCell(groups.GroupLag{Records: *p.Lag, Deleted: p.Deleted})
			next = links(link{Text: "Unread", URL: withParams("/topics/"+p.Topic+"/records", "partition", itoa(p.Partition), "from", "offset:"+itoa(*p.Committed))}, skip)
		}
		t.add(topicCell(p.Topic), plainNumber(p.Partition), optional(p.Committed, plainNumber), optional(p.End, plainNumber), lag, optional(p.BehindMillis, age), text(clients[p.Owner]), next)
	}
	return &content{Table: t}, nil
}

func formatAssignment(assignment map[string][]int32) string {
	var topics []string
	for _, topic := range slices.Sorted(maps.Keys(assignment)) {
		topics = append(topics, topic+": "+strings.ReplaceAll(operate.FormatIDs(assignment[topic]), ",", ", "))
	}
	return strings.Join(topics, "; ")
}

// formatWork returns the tasks of a member of a streams group, and the partitions of another member.
func formatWork(m groups.GroupMember) string {
	if m.Tasks == nil {
		return formatAssignment(m.Assignment)
	}
	var parts []string
	add := func(role string, tasks map[string][]int32) {
		if len(tasks) > 0 {
			parts = append(parts, role+": "+strings.ReplaceAll(groups.FormatTasks(tasks), ",", ", "))
		}
	}
	add("active", m.Tasks.Active)
	add("standby", m.Tasks.Standby)
	add("warm-up", m.Tasks.Warmup)
	if m.Tasks.Lag != nil {
		parts = append(parts, "the copies are "+counted(*m.Tasks.Lag, "record")+" behind")
	}
	return strings.Join(parts, "; ")
}

func (v *visit) groupMembers(ctx context.Context, g groups.Group) (*content, error) {
	d, err := groups.DescribeMembers(ctx, v.cluster, g)
	t := newTable("The group has no members now.", "Client", "Host", "Member", "Assignment", "", "")
	if g.Type == groups.StreamsGroup {
		t.Columns[3].Name = "Tasks"
	}
	slices.SortFunc(d.Members, func(a, b groups.GroupMember) int { return strings.Compare(a.Member, b.Member) })
	for _, m := range d.Members {
		var progress cell
		if m.Progress != "" && m.Progress != groups.MemberDone {
			progress = badge(string(m.Progress), "warning")
		}
		t.add(cell{Text: m.Client, URL: withParams("/client", "id", m.Client)}, text(strings.TrimPrefix(m.Host, "/")), cell{Text: cmp.Or(m.Instance, m.Member), Tone: "mono"}, text(formatWork(m)), progress,
			links(link{"Kick", changeURL("kick", "group", d.Group, "member", m.Member), "danger"}))
	}
	return &content{Table: t}, err
}
