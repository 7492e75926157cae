package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
)

const backupURL = "/backup"

// backupTopics is the result of [backups.Topics].
type backupTopics struct {
	deleted  []backupstatus.DeletedTopic
	restores []backupstatus.TopicRestore
}

// backupStatus is like [health.BackupStatus], but its error distinguishes a missing right from a
// cluster that does not know backups, which is [backups.ErrNoBackups].
func (s *session) backupStatus(ctx context.Context) (backupstatus.Status, error) {
	status, err := health.BackupStatus(ctx, s.cluster)
	if err == nil {
		return status, nil
	}
	if _, _, listErr := backups.Topics(ctx, s.cluster, ""); listErr != nil {
		return status, listErr
	}
	_, settingsErr := s.cluster.Settings(ctx, operate.Resource{Type: kmsg.ConfigResourceTypeBroker})
	return status, cmp.Or(settingsErr, err)
}

// problemURL returns the page that has more about a kind of problem, or "".
func problemURL(kind operate.ProblemKind) string {
	switch kind {
	case operate.BackupFailing, operate.BackupDamaged, operate.BackupHeld, operate.BackupNotSwept, operate.PausedByRestore:
		return backupURL
	}
	return ""
}

func formatSecond(t time.Time) string { return t.UTC().Format(time.DateTime) + "Z" }

func timeCell(t time.Time) cell { return cell{Text: formatSecond(t), number: float64(t.UnixMilli())} }

func backupPage(v *visit) {
	status := shared(v.backupStatus)
	topics := shared(func(ctx context.Context) (t backupTopics, err error) {
		t.deleted, t.restores, err = backups.Topics(ctx, v.cluster, "")
		return t, err
	})
	// ifOn leaves a part out if the summary says that there is no backup. After other errors of the status the part
	// still loads, since the lists of topics need fewer rights.
	ifOn := func(load func(context.Context) (*content, error)) func(context.Context) (*content, error) {
		return func(ctx context.Context) (*content, error) {
			if s, err := status(ctx); errors.Is(err, backups.ErrNoBackups) || err == nil && !s.IsOn {
				return &content{IsMissing: true}, nil
			}
			return load(ctx)
		}
	}
	v.show(&page{Section: "Backup", Title: "Backup", Parts: []*part{
		{ID: "summary", IsBare: true, load: func(ctx context.Context) (*content, error) { return v.backupSummary(status(ctx)) }},
		{ID: "marks", Title: "Marks", Actions: []link{{Text: "Mark a restore point", URL: changeURL("mark")}}, load: ifOn(with(status, markList))},
		{ID: "deleted", Title: "Deleted topics", Filter: "deleted topics", load: ifOn(with(topics, deletedList))},
		{ID: "restores", Title: "Topic restores", load: ifOn(with(topics, restoreList))},
	}})
}

func (v *visit) backupSummary(s backupstatus.Status, err error) (*content, error) {
	switch {
	case errors.Is(err, backups.ErrNoBackups):
		return &content{Text: "A backup needs kraftgo 0.4 or newer. This cluster runs Apache Kafka or an older kraftgo."}, nil
	case err != nil:
		return nil, err
	case !s.IsOn:
		return &content{
			Text:     "This cluster has no backup. With one, you can restore the cluster to a point in time, and restore a deleted topic.",
			Problems: v.backupProblems(&s),
			Steps: []step{
				{Title: "1. Create an encryption key", Text: "All objects are encrypted with it. Keep a copy outside of the cluster.", Command: "(umask 077; head -c 32 /dev/urandom | base64 > key)"},
				{Title: "2. Start the nodes with a bucket", Text: "Give these flags to every node. A directory that all nodes share works too.", Command: "--bucket s3://BUCKET/PREFIX --bucket-key-file key"},
			},
		}, nil
	}
	pointFact := func(label string, p *backupstatus.Point) fact {
		if p == nil {
			return fact{Label: label, Value: "none yet"}
		}
		return fact{Label: label, Value: formatMillis(float64(pointAge(&s, p))) + " ago", Hint: fmt.Sprintf("restore point %d, %s", p.Number, formatSecond(p.Time))}
	}
	c := &content{Problems: v.backupProblems(&s), Facts: []fact{pointFact("Newest consistent restore point", s.NewestExact)}}
	if s.Trouble() != "" {
		c.Facts[0].Tone = "warning"
	}
	if s.Newest != nil && !s.Newest.IsExact {
		c.Facts = append(c.Facts, pointFact("Newest inconsistent restore point", s.Newest))
	}
	c.Facts = append(c.Facts, pointFact("Oldest restore point", s.Oldest))
	if s.WindowMs > 0 {
		c.Facts = append(c.Facts, fact{Label: "Retention window", Value: formatMillis(float64(s.WindowMs)), Hint: "a restore point every " + formatMillis(float64(s.IntervalMs))})
	}
	c.Facts = append(c.Facts, fact{Label: "Bucket", Value: cmp.Or(s.Address, "-"), Tone: "mono"})
	return c, nil
}

// pointAge returns the age of a point in milliseconds. The clock of the broker may be behind the controller's.
func pointAge(s *backupstatus.Status, p *backupstatus.Point) int64 {
	return max(s.Now.Sub(p.Time).Milliseconds(), 0)
}

func (v *visit) backupProblems(s *backupstatus.Status) (out []operate.Problem) {
	trouble := s.Trouble()
	if trouble != "" {
		out = append(out, operate.Problem{Severity: operate.Warning, Text: trouble})
	}
	if s.Damage != nil {
		const next = "find out what deletes or changes objects there, and run 'kraftgo bucket verify'"
		if trouble == s.Damage.String() {
			out[0].Next = next
		} else {
			out = append(out, operate.Problem{Severity: operate.Note, Text: s.Damage.String(), Next: next})
		}
	}
	if s.Newest != nil && !s.Newest.IsExact {
		out = append(out, operate.Problem{Severity: operate.Note, Text: "The newest restore point is inconsistent, so it may have partial transactions.", Why: strings.Join(s.WhyLoose, "; ")})
	}
	if len(s.Marks) > 0 && pointAge(s, &s.Marks[0].Point) > s.WindowMs {
		out = append(out, operate.Problem{Severity: operate.Note, Text: "The mark " + s.Marks[0].Name + " is older than the backup retention window, so the bucket only grows.", Next: "remove the mark to let old restore points expire"})
	}
	if s.IsPaused {
		out = append(out, operate.Problem{
			Severity: operate.Note, Text: "Retention, offset expiration and scheduled delivery are paused since the restore of this cluster.",
			Next: "'" + v.command("config unset", []string{"brokers", "cluster.restore.paused"}) + "' resumes them",
		})
	}
	return out
}

func markList(_ context.Context, s backupstatus.Status) (*content, error) {
	t := newTable("There are no marks. A mark keeps a consistent restore point and all later ones, even past the backup retention window.", "Mark", "#Point", "Time (UTC)", "#Age", "")
	for _, m := range slices.Backward(s.Marks) {
		t.add(text(m.Name), plainNumber(m.Number), timeCell(m.Time), age(pointAge(&s, &m.Point)), links(link{"Remove", changeURL("unmark", "name", m.Name), "danger"}))
	}
	return &content{Table: t}, nil
}

func undeleteURL(d backupstatus.DeletedTopic) string {
	return changeURL("undelete", "topic", d.Topic, "id", d.ID)
}

var deletedTones = map[backupstatus.DeletedState]string{backupstatus.Saving: "note", backupstatus.Complete: "good", backupstatus.Incomplete: "warning"}

func deletedList(_ context.Context, topics backupTopics) (*content, error) {
	t := newTable("The backup has no deleted topic that you may see.", "Topic", "State", "Deleted (UTC)", "Kept until", "#Partitions", "#Offsets", "Id", "")
	for _, d := range topics.deleted {
		offsets := count(d.Offsets)
		if d.State == backupstatus.Saving {
			offsets = unknown
		}
		t.add(text(d.Topic), badge(string(d.State), cmp.Or(deletedTones[d.State], "note")), timeCell(d.DeletedAt), timeCell(d.KeptUntil), count(d.Partitions), offsets,
			cell{Text: d.ID, Tone: "mono"}, links(link{Text: "Undelete", URL: undeleteURL(d)}))
	}
	return &content{Table: t}, nil
}

func restoreList(_ context.Context, topics backupTopics) (*content, error) {
	t := newTable("No topic that you may see was restored lately.", "Topic", "State", "From", "Point (UTC)", "Began (UTC)", "Progress or outcome", "")
	for _, r := range topics.restores {
		name, state, outcome, actions := text(r.Topic), badge(string(r.State), "critical"), text(r.Problem), links()
		switch r.State {
		case backupstatus.Done:
			name, state, outcome = topicCell(r.Topic), badge("done", "good"), text(describeOutcome(&r))
			if r.IsIncomplete {
				state = badge("incomplete", "warning")
			}
		case backupstatus.Running:
			if state = badge("running", "note"); r.Problem != "" {
				state = badge("waiting", "warning")
			}
			if r.TotalBytes > 0 { // it is 0 until a broker has reported its part
				progress := operate.FormatBytes(r.DoneBytes) + " of " + operate.FormatBytes(r.TotalBytes)
				outcome = meter(r.DoneBytes, r.TotalBytes, strings.TrimSuffix(progress+"; "+r.Problem, "; "))
			}
			actions = links(link{"Cancel", changeURL("cancel-restore", "topic", r.Topic, "id", r.ID), "danger"})
		}
		point := timeCell(r.Point.Time)
		if !r.Point.IsExact {
			point.Text += " (inconsistent)"
		}
		t.add(name, state, text(r.From), point, timeCell(r.BeganAt), outcome, actions)
	}
	return &content{Table: t}, nil
}

// describeOutcome returns what a finished restore has done, and what it has not.
func describeOutcome(r *backupstatus.TopicRestore) string {
	out := []string{counted(r.Partitions, "partition") + ", " + counted(r.Offsets, "offset")}
	if r.Groups > 0 {
		out[0] += ", the offsets of " + counted(r.Groups, "group")
	}
	if r.IsIncomplete {
		out = append(out, "the last records before the deletion may be missing")
	}
	for _, name := range slices.Sorted(maps.Keys(r.Changed)) {
		out = append(out, "set "+name+"="+r.Changed[name])
	}
	if r.AbortedCount > 0 {
		var places []string
		for _, a := range r.Aborted {
			places = append(places, fmt.Sprintf("producer %d in partition %d from offset %d", a.ProducerID, a.Partition, a.FirstOffset))
		}
		out = append(out, "aborted "+counted(r.AbortedCount, "open transaction")+": "+operate.FormatNames(places))
	}
	if len(r.SkippedGroups) > 0 {
		out = append(out, "no offsets for groups that have another type by now: "+operate.FormatNames(r.SkippedGroups))
	}
	return strings.Join(out, "; ")
}
