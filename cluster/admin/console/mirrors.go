package console

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// maxShownProblems bounds the list of a mirror's problems. A lost source gives each partition one.
const maxShownProblems = 20

var mirrorTones = map[mirrors.State]string{
	mirrors.StateFollowing: "good", mirrors.StatePaused: "warning", mirrors.StateStopped: "critical",
	mirrors.StateSwitching: "warning", mirrors.StateCutOver: "note", mirrors.StateFailedOver: "note",
}

func mirrorURL(name string) string { return withParams("/mirror", "name", name) }

func mirrorBadge(s mirrors.State) cell { return badge(string(s), mirrorTones[s]) }

func mirrorsPage(v *visit) {
	v.show(&page{Section: "Mirrors", Title: "Mirrors", Parts: []*part{{ID: "mirrors", load: v.mirrorList}}})
}

func (v *visit) mirrorList(ctx context.Context) (*content, error) {
	list, err := mirrors.List(ctx, v.cluster)
	switch {
	case errors.Is(err, mirrors.ErrNoMirrors):
		return &content{Text: "Mirrors need kraftgo 0.3 or newer. This cluster can be the source of a mirror, which is shown by the target cluster."}, nil
	case err != nil:
		return nil, err
	case len(list) == 0:
		return &content{
			Text: "There are no mirrors. A mirror copies the topics and groups of another cluster with their offsets: to migrate from Kafka, or to keep a second site.",
			Steps: []step{{
				Title: "Create a mirror", Text: "Fill in a broker of the source, and a file with its credentials. With --dry-run, it only lists what it would copy.",
				Command: v.command("mirror create", []string{"old"}, "--from HOST:PORT --from-config source.properties"),
			}},
		}, nil
	}
	t := newTable("", "Mirror", "State", "Source", "#Topics", "#Groups", "#Records behind", "Problems")
	for _, m := range list {
		problems := cell{Text: "none", Tone: "muted"}
		if n := m.ProblemCount(); n > 0 {
			problems = badge(counted(n, "problem"), "critical")
		}
		t.add(cell{Text: m.Name, URL: mirrorURL(m.Name)}, mirrorBadge(m.State), cell{Text: strings.Join(m.Servers, ", "), Tone: "mono"},
			count(len(m.TopicStates)), count(m.GroupCount), count(m.RecordsBehind()), problems)
	}
	return &content{Table: t}, nil
}

func mirrorPage(v *visit) {
	name := v.param("name")
	status := shared(func(ctx context.Context) (mirrors.Mirror, error) { return mirrors.Get(ctx, v.cluster, name) })
	action := func(text, kind, style string) link { return link{text, changeURL(kind, "mirror", name), style} }
	v.show(&page{
		Section: "Mirrors", Title: name,
		Actions: []link{
			action("Pause", "pause-mirror", ""), action("Resume", "resume-mirror", ""), action("Cut over", "cut-over", ""),
			action("Fail over", "fail-over", "danger"), action("Delete", "delete-mirror", "danger"),
		},
		Parts: []*part{
			{ID: "summary", IsBare: true, load: with(status, mirrorSummary)},
			{ID: "topics", Title: "Topics", Filter: "topics", load: with(status, mirrorTopics)},
			{ID: "omitted", Title: "Not copied", load: with(status, mirrorOmissions)},
		},
	})
}

func mirrorSummary(_ context.Context, m mirrors.Mirror) (*content, error) {
	var bytes, millis int64
	for _, t := range m.TopicStates {
		bytes, millis = bytes+t.BytesBehind, max(millis, t.MillisBehind)
	}
	c := &content{Text: "It copies " + m.Summary() + ".", Problems: mirrorProblems(m), Facts: []fact{
		{Label: "State", Value: string(m.State), Hint: counted(len(m.TopicStates), "topic") + ", " + counted(m.GroupCount, "group")},
		{Label: "Records behind", Value: formatCount(m.RecordsBehind()), Hint: "about " + operate.FormatBytes(bytes)},
		{Label: "Time behind", Value: formatMillis(float64(millis)), Hint: "of the slowest partition"},
		{Label: "Source", Value: strings.Join(m.Servers, ", "), Hint: "cluster " + m.SourceCluster, Tone: "mono"},
	}}
	if more := len(c.Problems) - maxShownProblems; more > 0 {
		c.Problems = append(c.Problems[:maxShownProblems], operate.Problem{Severity: operate.Warning, Text: "And " + counted(more, "further problem") + "."})
	}
	return c, nil
}

// mirrorProblems returns the problems of a mirror, the critical ones first.
func mirrorProblems(m mirrors.Mirror) []operate.Problem {
	var critical, others []operate.Problem
	for _, text := range m.Problems {
		critical = append(critical, operate.Problem{Severity: operate.Critical, Text: text})
	}
	for _, d := range m.RiskyDefaults {
		others = append(others, d.Problem())
	}
	for _, t := range m.TopicStates {
		if t.LateRecords > 0 {
			critical = append(critical, operate.Problem{
				Severity: operate.Critical, Text: fmt.Sprintf("The source has %s of %s that this cluster lacks, past the offsets of the cutover or failover.", counted(t.LateRecords, "record"), t.Topic),
				Next: "stop its producers; 'kraftgo topic copy' can bring the records",
			})
		}
		for _, p := range t.Problems {
			if at := (operate.TopicPartition{Topic: t.Topic, Partition: p.Partition}); p.IsStopped {
				critical = append(critical, operate.Problem{Severity: operate.Critical, Text: fmt.Sprintf("%s is stopped: %s", at, p.Reason)})
			} else {
				others = append(others, operate.Problem{Severity: operate.Warning, Text: fmt.Sprintf("%s is not copied now: %s", at, p.Reason)})
			}
		}
	}
	return append(critical, others...)
}

func mirrorTopics(_ context.Context, m mirrors.Mirror) (*content, error) {
	c := &content{Table: newTable("The mirror has no topic that you may see.", "Topic", "State", "#Partitions", "#Records behind", "#Bytes behind", "#Time behind", "")}
	for _, t := range m.TopicStates {
		if t.State.IsWritable() {
			c.Table.add(topicCell(t.Topic), mirrorBadge(t.State), count(t.Partitions), unknown, unknown, unknown, links())
			continue
		}
		c.Table.add(topicCell(t.Topic), mirrorBadge(t.State), count(t.Partitions), count(t.RecordsBehind), size(t.BytesBehind), age(t.MillisBehind), links(
			link{"Cut over", changeURL("cut-over", "mirror", m.Name, "topic", t.Topic), ""},
			link{"Fail over", changeURL("fail-over", "mirror", m.Name, "topic", t.Topic), "danger"}))
	}
	return c, nil
}

func mirrorOmissions(_ context.Context, m mirrors.Mirror) (*content, error) {
	t := newTable("Nothing was left out.", "Kind", "Name", "Reason")
	for _, user := range m.MissingUsers {
		reason := "passwords cannot be copied; add the user on the Security page"
		if err := syntax.CheckUserName(user); err != nil { // Kafka takes any name
			reason = err.Error()
		}
		t.add(text("user"), text(escape.Name(user)), text(reason))
	}
	for _, o := range m.NotCarried {
		t.add(text(o.Kind), text(escape.Name(o.Name)), text(o.Reason))
	}
	for _, topic := range m.TopicStates {
		for _, a := range topic.Aborted {
			t.add(text("transaction"), text(operate.TopicPartition{Topic: topic.Topic, Partition: a.Partition}.String()),
				text(fmt.Sprintf("the failover has aborted that of producer %d from offset %d; the source may have committed it", a.ProducerID, a.FirstOffset)))
		}
	}
	return &content{Table: t}, nil
}
