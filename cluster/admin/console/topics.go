package console

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
)

func topicURL(name string) string { return withParams("/topics/" + name) }

func topicCell(name string) cell { return cell{Text: name, URL: topicURL(name)} }

// replicaState counts the partitions that lack something.
type replicaState struct {
	leaderless, behind int
	holders            map[int32]bool // the brokers that have replicas; nil: they are not collected
}

func (s *replicaState) add(t kadm.TopicDetail) {
	for _, p := range t.Partitions {
		switch {
		case p.Leader < 0:
			s.leaderless++
		case len(p.ISR) < len(p.Replicas):
			s.behind++
		}
		for _, id := range p.Replicas {
			if s.holders != nil {
				s.holders[id] = true
			}
		}
	}
}

func (s *replicaState) badge() cell {
	switch {
	case s.leaderless > 0:
		return badge(formatCount(int64(s.leaderless))+" without leader", "critical")
	case s.behind > 0:
		return badge(formatCount(int64(s.behind))+" not in sync", "warning")
	}
	return badge("in sync", "good")
}

// topicFigures has the offsets, sizes and rates of some topics.
type topicFigures struct {
	kadm.Metadata
	starts, ends, bytes offsets
	rates               map[operate.TopicPartition]float64
	notes               []string
}

// figures returns those of one topic, or of all if name is "".
func (s *session) figures(ctx context.Context, name string) (f topicFigures, err error) {
	var only *kadm.TopicDetail
	if name == "" {
		f.Metadata, err = s.metadata(ctx)
	} else if f.Metadata, err = s.metadata(ctx, name); err == nil {
		if only = new(f.Topics[name]); only.Err != nil {
			_, err = s.cluster.Topic(ctx, name)
			err = cmp.Or(err, only.Err)
		}
	}
	if err != nil {
		return f, err
	}
	var call sync.WaitGroup
	call.Go(func() { f.bytes = s.partitionBytes(ctx, f.Brokers, only) })
	now := time.Now()
	f.starts, f.ends, f.notes = s.bounds(ctx, f.Topics, false)
	f.rates = s.watch.rates(f.ends, now)
	call.Wait()
	if len(f.notes) > 0 {
		s.dropSilent(ctx, f.Topics)
	}
	return f, nil
}

// sum returns the records, the size and the rate of some partitions together.
func (f *topicFigures) sum(partitions ...kadm.PartitionDetail) (records, bytes, rate cell) {
	var sumRecords, sumBytes int64
	var sumRate float64
	var withRecords, withBytes, withRate int
	for _, p := range partitions {
		at := operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		start, hasStart := f.starts[at]
		if end, ok := f.ends[at]; ok && hasStart {
			sumRecords, withRecords = sumRecords+max(0, end-start), withRecords+1
		}
		if n, ok := f.bytes[at]; ok {
			sumBytes, withBytes = sumBytes+n, withBytes+1
		}
		if r, ok := f.rates[at]; ok {
			sumRate, withRate = sumRate+r, withRate+1
		}
	}
	all := len(partitions)
	return partialSum(count(sumRecords), withRecords, all), partialSum(size(sumBytes), withBytes, all), partialSum(cell{Text: formatAmount(sumRate), number: sumRate}, withRate, all)
}

func topicsPage(v *visit) {
	withInternal := v.param("internal") != ""
	toggle := link{Text: "Show internal", URL: changeParams(v.r.URL, "internal", "1")}
	if withInternal {
		toggle = link{Text: "Hide internal", URL: changeParams(v.r.URL, "internal", "")}
	}
	v.show(&page{Section: "Topics", Title: "Topics", Actions: []link{{"Create topic", changeURL("create-topic"), "primary"}}, Parts: []*part{{
		ID: "topics", Filter: "topics", Actions: []link{toggle},
		load: func(ctx context.Context) (*content, error) {
			f, err := v.figures(ctx, "")
			if err != nil {
				return nil, err
			}
			t := newTable("There are no topics that you may see.", "Topic", "State", "#Partitions", "#Replicas", "#Records", "#Size", "#Records/s", "", "")
			topics := f.Topics.Sorted()
			replicas := v.cluster.ReplicaCounts(ctx, topics...)
			for _, topic := range topics {
				if topic.IsInternal && !withInternal {
					continue
				}
				var state replicaState
				state.add(topic)
				records, bytes, rate := f.sum(topic.Partitions.Sorted()...)
				t.add(cell{Text: topic.Topic}, state.badge(), count(len(topic.Partitions)), count(replicas[topic.Topic]), records, bytes, rate, cell{}, cell{})
			}
			t.complete = func(ctx context.Context, rows [][]cell) {
				var names []string
				for _, row := range rows {
					names = append(names, row[0].Text)
				}
				protected := v.protectedTopics(ctx, names...)
				for _, row := range rows {
					if protected[row[0].Text] != nil {
						row[len(row)-2] = badge("protected", "note")
					}
					row[0].URL = topicURL(row[0].Text)
					row[len(row)-1] = links(link{Text: "Records", URL: row[0].URL + "/records"})
				}
			}
			return &content{Notes: f.notes, Table: t}, nil
		},
	}}})
}

// newTopicPage returns a page with the title and tabs of the URL's topic.
func (v *visit) newTopicPage(tab string) (p *page, topic string) {
	topic = v.r.PathValue("topic")
	p = &page{Section: "Topics", Title: topic, Tabs: []link{{Text: "Topic", URL: topicURL(topic)}, {Text: "Records", URL: topicURL(topic) + "/records"}, {Text: "Analysis", URL: analysisURL(topic)}}}
	if operate.MayBeSchedule(topic) {
		p.Tabs = slices.Insert(p.Tabs, 1, link{Text: "Timers", URL: timersURL(topic)})
	}
	for i := range p.Tabs {
		if p.Tabs[i].Text == tab {
			p.Tabs[i].Style = "current"
		}
	}
	return p, topic
}

func topicPage(v *visit) {
	p, name := v.newTopicPage("Topic")
	p.Actions = []link{
		{"Add partitions", changeURL("add-partitions", "topic", name), ""}, {"Change replication factor", changeURL("change-replicas", "topic", name), ""},
		{"Restore a copy", changeURL("restore", "topic", name), ""},
		{"Trim", changeURL("trim", "topic", name), "danger"}, {"Delete", changeURL("delete-topic", "topic", name), "danger"},
	}
	figures := shared(func(ctx context.Context) (topicFigures, error) { return v.figures(ctx, name) })
	p.Parts = []*part{
		{ID: "summary", IsBare: true, load: with(figures, func(ctx context.Context, f topicFigures) (*content, error) { return v.topicSummary(ctx, &f, name), nil })},
		{ID: "partitions", Title: "Partitions", load: with(figures, func(ctx context.Context, f topicFigures) (*content, error) {
			return partitionsOf(&f, name, v.tiersOf(ctx, name)), nil
		})},
		{ID: "groups", Title: "Groups that read it", load: with(figures, func(ctx context.Context, f topicFigures) (*content, error) { return v.readersOf(ctx, &f, name), nil })},
		{ID: "schemas", Title: "Schemas", IsStatic: true, Actions: []link{registerLink("Register a schema", name+"-value")},
			load: with(figures, func(ctx context.Context, _ topicFigures) (*content, error) { return v.schemasOfTopic(ctx, name), nil })},
		{
			ID: "settings", Title: "Settings", Filter: "settings", Actions: []link{{Text: "Change settings", URL: changeURL("alter-topic", "topic", name)}},
			load: with(figures, func(ctx context.Context, _ topicFigures) (*content, error) {
				return v.settingsOf(ctx, topicResource(name), nil)
			}),
		},
	}
	v.show(p)
}

func (v *visit) topicSummary(ctx context.Context, f *topicFigures, name string) *content {
	t := f.Topics[name]
	var state replicaState
	state.add(t)
	status := state.badge()
	records, bytes, rate := f.sum(t.Partitions.Sorted()...)
	c := &content{Notes: f.notes, Facts: []fact{
		{Label: "Partitions", Value: formatCount(int64(len(t.Partitions))), Hint: counted(v.cluster.ReplicaCounts(ctx, t)[name], "replica") + " each, " + status.Text, Tone: status.Tone},
		{Label: "Records", Value: records.Text, Hint: "from first to last offset", URL: topicURL(name) + "/records"},
		{Label: "Size", Value: bytes.Text, Hint: "of one replica"}, {Label: "Records per second", Value: rate.Text, Hint: "in the last seconds"},
	}}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	mirror, isAnswered := v.cluster.MirrorSetting(ctx, name)
	if !isAnswered {
		mirror, _ = mirrors.OfTopic(ctx, v.cluster, name) // "" after an error
	}
	if mirror != "" {
		c.Facts = append(c.Facts, fact{Label: "Mirror", Value: mirror, Hint: "keeps this topic as a read-only copy", URL: mirrorURL(mirror)})
	}
	if v.protectedTopics(ctx, name)[name] != nil {
		c.Facts = append(c.Facts, fact{Label: "Topic policy", Value: "protected", Hint: "it cannot be deleted"})
	}
	var err error
	if c.Problems, err = health.TopicProblems(ctx, v.cluster, name); err != nil && !lacksRight(err) {
		c.Notes = append(slices.Clip(c.Notes), "Problems may be missing: "+err.Error())
	}
	v.addSchedule(ctx, c, t)
	return c
}

// protectedTopics has an entry for each of some topics that the topic policy refuses to delete.
func (v *visit) protectedTopics(ctx context.Context, names ...string) map[string]error {
	if len(names) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	refusals, _ := health.DeletionRefusals(ctx, v.cluster, names...) // a missing mark is harmless: the brokers still refuse
	return refusals
}

// tiersOf returns the tiers of a topic by partition; nil: it is not tiered.
func (v *visit) tiersOf(ctx context.Context, name string) map[int32]*operate.PartitionTiers {
	const setting = "remote.storage.enable"
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	return v.cluster.Tiers(ctx, name, map[string]string{setting: v.cluster.TopicSetting(ctx, name, setting)})
}

func partitionsOf(f *topicFigures, name string, tiers map[int32]*operate.PartitionTiers) *content {
	const localColumn = 6
	columns := []string{"#Partition", "State", "#Leader", "Replicas", "In sync", "#Start", "#End", "#Size", "#Records/s", ""}
	if tiers != nil {
		columns = slices.Insert(columns, localColumn, "#On disk from")
	}
	t := newTable("", columns...)
	for _, p := range f.Topics[name].Partitions.Sorted() {
		state, leader := badge("in sync", "good"), brokerCell(p.Leader)
		switch {
		case p.Leader < 0:
			state, leader = badge("no leader", "critical"), unknown
		case len(p.ISR) < len(p.Replicas):
			state = badge("lacks broker "+operate.FormatIDs(slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(p.ISR, id) })), "warning")
		}
		offset := func(o offsets) cell {
			if n, ok := o.of(name, p.Partition); ok {
				return plainNumber(n)
			}
			return unknown
		}
		_, bytes, rate := f.sum(p)
		cells := []cell{
			plainNumber(p.Partition), state, leader, text(operate.FormatIDs(p.Replicas)), text(operate.FormatIDs(slices.Sorted(slices.Values(p.ISR)))), offset(f.starts), offset(f.ends), bytes, rate,
			links(link{Text: "Records", URL: withParams("/topics/"+name+"/records", "partition", itoa(p.Partition))}),
		}
		if its := tiers[p.Partition]; its != nil {
			cells = slices.Insert(cells, localColumn, plainNumber(its.LocalStart))
		} else if tiers != nil {
			cells = slices.Insert(cells, localColumn, unknown)
		}
		t.add(cells...)
	}
	return &content{Table: t}
}

func (v *visit) readersOf(ctx context.Context, f *topicFigures, name string) *content {
	groups, notes := v.listReaders(ctx, f.Brokers, name)
	notes = append(notes, v.addCommitted(ctx, groups, f.Topics)...)
	t := newTable("No group that you may see has committed offsets in this topic.", "Group", "Type", "State", "#Lag")
	for _, g := range groups {
		for at := range g.committed {
			if at.Topic == name {
				t.add(groupCell(g.Group.Group), text(string(g.Type)), groupState(g.State), f.lagCell(g, name))
				break
			}
		}
	}
	return &content{Notes: notes, Table: t}
}

func topicResource(name string) operate.Resource {
	return operate.Resource{Type: kmsg.ConfigResourceTypeTopic, Name: name}
}

// readableValue returns a time or a size with a larger unit; "" for other settings.
func readableValue(name, value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	isTime, isSize := strings.HasSuffix(name, ".ms"), strings.HasSuffix(name, ".bytes")
	switch {
	case err != nil || !isTime && !isSize:
	case n == math.MaxInt64 || n == -1 && strings.Contains(name, "retention."):
		return "no limit"
	case n > 0 && isTime:
		return formatMillis(float64(n))
	case n > 0:
		return formatBytes(float64(n))
	}
	return ""
}
