package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/wire"
)

// optionalBackupStatus returns an error only if the cluster is known to have no backup. Changes do not need the
// right to read the status; without that right the status is empty, and the controller does the checks.
func (s *session) optionalBackupStatus(ctx context.Context) (backupstatus.Status, error) {
	status, err := s.backupStatus(ctx)
	switch {
	case errors.Is(err, backups.ErrNoBackups):
		return status, err
	case err == nil && !status.IsOn:
		return status, errors.New("this cluster has no backup; the Backup page says how to turn one on")
	}
	return status, nil
}

func hasMark(status backupstatus.Status, name string) bool {
	return slices.ContainsFunc(status.Marks, func(m backupstatus.Mark) bool { return m.Name == name })
}

func markFields(ctx context.Context, v *visit) ([]field, error) {
	_, err := v.optionalBackupStatus(ctx)
	return []field{{Name: "name", Label: "Name", Example: "before-migration", Hint: "A letter, and then at most 63 letters, digits, dots, dashes or underscores."}}, err
}

func planMark(ctx context.Context, v *visit, form url.Values) (*change, error) {
	name := strings.TrimSpace(form.Get("name"))
	if name == "" {
		return nil, errors.New("the mark needs a name")
	}
	status, err := v.optionalBackupStatus(ctx)
	if err = cmp.Or(err, backupstatus.CheckMarkName(name), backupstatus.CheckNewMark(name, hasMark(status, name), len(status.Marks))); err != nil {
		return nil, err
	}
	c := &change{
		summary: "The cluster will create a consistent restore point now, with the mark " + name + ". That restore point and all later ones are kept until the mark is removed, so the bucket grows meanwhile.",
		button:  "Mark a restore point", next: backupURL, Command: v.command("bucket mark", []string{name}),
	}
	c.apply = func(ctx context.Context) error {
		m, err := backups.MarkPoint(ctx, v.cluster, name)
		c.Done = fmt.Sprintf("The consistent restore point %d of %s has the mark %s.", m.Number, formatSecond(m.Time), name)
		return err
	}
	return c, nil
}

func planUnmark(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	name := v.param("name")
	status, err := v.optionalBackupStatus(ctx)
	if status.IsOn && !hasMark(status, name) {
		return &change{summary: "There is no such mark."}, nil
	}
	return &change{
		summary: "The mark will be removed. Restore points that are older than the backup retention window, and that no other mark keeps, are then permanently deleted.",
		button:  "Remove mark", confirm: name, Done: "The mark " + name + " was removed.", next: backupURL, Command: v.command("bucket unmark", []string{name}),
		apply: func(ctx context.Context) error { return backups.UnmarkPoint(ctx, v.cluster, name) },
	}, err
}

// findDeleted returns the deleted topic with a name and an id; nil if the backup has none that the user may see.
func (s *session) findDeleted(ctx context.Context, topic, id string) (*backupstatus.DeletedTopic, error) {
	list, _, err := backups.Topics(ctx, s.cluster, topic)
	if i := slices.IndexFunc(list, func(d backupstatus.DeletedTopic) bool { return d.Topic == topic && d.ID == id }); i >= 0 {
		return &list[i], nil
	}
	return nil, err
}

func undeleteFields(_ context.Context, v *visit) ([]field, error) {
	return []field{{Name: "as", Label: "Another name", Example: v.param("topic"), Hint: "Leave this empty to give the topic its old name, which must be free."}}, nil
}

func planUndelete(ctx context.Context, v *visit, form url.Values) (*change, error) {
	d, err := v.findDeleted(ctx, v.param("topic"), v.param("id"))
	if d == nil {
		return nil, cmp.Or(err, errors.New("the backup has no such deleted topic that you may see; the Backup page lists those that it has"))
	}
	o := backupstatus.TopicOptions{As: strings.TrimSpace(form.Get("as")), DeletedID: d.ID}
	name, flags := cmp.Or(o.As, d.Topic), []string{flag("id", d.ID)}
	if o.As != "" {
		flags = append(flags, flag("as", o.As))
	}
	c := &change{
		summary: fmt.Sprintf("Topic %s will be created as %s was at its deletion at %s, with its %s, its settings and the offsets of its groups. It gets a new id, for which some clients need a restart. Its retention applies at once, even to records that have expired since.",
			name, d.Topic, formatSecond(d.DeletedAt), counted(d.Partitions, "partition")),
		button: "Undelete", Done: restoreBegun(name), next: backupURL, Command: v.command("topic undelete", []string{d.Topic}, flags...),
		apply: func(ctx context.Context) error {
			_, err := backups.UndeleteTopic(ctx, v.cluster, d.Topic, o)
			return err
		},
	}
	if d.State == backupstatus.Incomplete {
		c.notes = []string{"The topic may lack its last records: a leader could not upload them after the deletion."}
	}
	return c, backups.CheckUndelete(ctx, v.cluster, d.Topic, o)
}

func restoreBegun(topic string) string {
	return "The restore of topic " + topic + " has begun. The topic appears when it is complete."
}

const pointTimeHint = "-10m or -2d for a time ago, or a time such as 2026-12-20 10:00+01:00."

func restoreFields(ctx context.Context, v *visit) ([]field, error) {
	status, err := v.optionalBackupStatus(ctx)
	at := field{Name: "at", Label: "As of the time", Example: "the newest restore point", Kind: "time", Hint: pointTimeHint}
	point := field{Name: "point", Label: "Or as of the mark", Hint: "The name of a mark, or the number of a restore point."}
	if status.Oldest != nil {
		at.Hint += " The oldest restore point is from " + formatSecond(status.Oldest.Time) + "."
	}
	var marks []string
	for _, m := range slices.Backward(status.Marks) {
		marks = append(marks, m.Name)
	}
	if len(marks) > 0 {
		point.Hint += " Marks: " + operate.FormatNames(marks) + "."
	}
	return []field{{Name: "as", Label: "Name of the copy", Value: v.param("topic") + "-restored"}, at, point}, err
}

// parsePointTime reads a time as the flag --at does, but in UTC. A whole second includes the points within it.
func parsePointTime(text string) (time.Time, error) {
	p, _, err := parsePosition(text)
	if err != nil || p.Kind != operate.AtTime {
		return time.Time{}, fmt.Errorf("the time %q is none of these: %s", text, pointTimeHint)
	}
	t := time.UnixMilli(p.Value).UTC()
	if t.Nanosecond() == 0 {
		t = t.Add(time.Second - time.Millisecond)
	}
	return t, nil
}

func planRestore(ctx context.Context, v *visit, form url.Values) (*change, error) {
	topic, at := v.param("topic"), strings.TrimSpace(form.Get("at"))
	o := backupstatus.TopicOptions{As: strings.TrimSpace(form.Get("as")), Point: strings.TrimSpace(form.Get("point"))}
	status, err := v.optionalBackupStatus(ctx)
	when, flags := "the newest restore point", []string{flag("as", o.As)}
	switch {
	case err != nil:
		return nil, err
	case o.As == "" || o.As == topic:
		return nil, errors.New("the copy needs a name of its own")
	case at != "" && o.Point != "":
		return nil, errors.New("give either a time or a mark")
	case status.IsOn && status.Newest == nil:
		return nil, errors.New("the backup has no restore point yet")
	case status.IsOn && strings.Trim(o.Point, "0123456789") != "" && !hasMark(status, o.Point):
		return nil, fmt.Errorf("there is no mark %s; the Backup page lists the marks", o.Point)
	case o.Point != "":
		when, flags = "the restore point "+o.Point, append(flags, flag("point", o.Point))
	case at != "":
		if o.At, err = parsePointTime(at); err != nil {
			return nil, err
		}
		if status.Oldest != nil && o.At.Before(status.Oldest.Time) {
			return nil, fmt.Errorf("the oldest restore point is from %s: choose a later time", formatSecond(status.Oldest.Time))
		}
		when, flags = "the newest restore point at or before "+formatSecond(o.At), append(flags, flag("at", o.At.Format(time.RFC3339Nano)))
	}
	return &change{
		summary: fmt.Sprintf("Topic %s will be created as a copy of %s, from %s. The copy gets retention.ms=-1, and no group offsets. Topic %[2]s stays as it is.", o.As, topic, when),
		button:  "Restore a copy", Done: restoreBegun(o.As), next: backupURL, Command: v.command("topic restore", []string{topic}, flags...),
		apply: func(ctx context.Context) error {
			_, err := backups.RestoreTopic(ctx, v.cluster, topic, o)
			return err
		},
		basis: o.As, // the reviewed time is applied, also if it was given as a time ago
	}, backups.CheckRestore(ctx, v.cluster, topic, o)
}

func planCancelRestore(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	topic, id := v.param("topic"), v.param("id")
	// The cluster cancels by name, and a later restore may have the same name.
	r, err := backups.TopicRestore(ctx, v.cluster, id)
	if err == nil && (r.ID != id || r.Topic != topic || r.State != backupstatus.Running) {
		err = errors.New("this restore is not running; the Backup page shows how it has ended")
	}
	return &change{
		summary: "The restore will end without a topic, and the brokers delete what they have copied. The backup stays as it is, so you can begin again.",
		button:  "Cancel the restore", Done: "The restore of topic " + topic + " was cancelled.", next: backupURL, Command: v.command("topic restore", []string{topic}, "--cancel"),
		apply: func(ctx context.Context) error { return backups.CancelTopicRestore(ctx, v.cluster, topic) },
	}, err
}

// protection says whether the backup has a topic.
type protection struct {
	isCovered, isUnknown bool
	reason               string // why it is not covered, or why that is unknown
	status               backupstatus.Status
}

// protectionOf never fails, since a user who may delete a topic need not have the rights to read the status.
func (s *session) protectionOf(ctx context.Context, topic string) protection {
	ctx, cancel := context.WithTimeout(ctx, 2*brokerTimeout)
	defer cancel()
	status, err := s.backupStatus(ctx)
	if errors.Is(err, backups.ErrNoBackups) || err == nil && !status.IsOn {
		return protection{reason: "the cluster has no backup"}
	}
	settings, settingsErr := s.cluster.Settings(ctx, topicResource(topic))
	isKeptOut := slices.ContainsFunc(settings, func(s operate.Setting) bool {
		return s.Name == "backup.enable" && s.Value != nil && strings.EqualFold(strings.TrimSpace(*s.Value), "false")
	})
	switch {
	case isKeptOut:
		return protection{reason: "it has backup.enable=false"}
	case err == nil && status.Newest == nil:
		return protection{reason: "the backup has no restore point yet"}
	case lacksRight(err) || lacksRight(settingsErr):
		return protection{isUnknown: true, reason: "that needs the permissions describe and describe-configs on the cluster, and describe-configs on the topic"}
	case err != nil || settingsErr != nil:
		return protection{isUnknown: true, reason: "the cluster did not answer about its backup"}
	}
	return protection{isCovered: true, status: status}
}

// copyAdvice returns a sentence, with a leading space, for a change that deletes records of a topic that the backup
// has. Otherwise it returns "".
func (s *session) copyAdvice(ctx context.Context, topic string) string {
	if !s.protectionOf(ctx, topic).isCovered {
		return ""
	}
	return " The records that the backup has can still be restored as a copy, within its retention window."
}

// describeDeletion sets the texts of the review for the deletion of a topic. contents is what is deleted with it.
func (p protection) describeDeletion(c *change, contents string) {
	switch {
	case p.isCovered:
		c.summary = fmt.Sprintf("The topic will be deleted, with %s. It can be undeleted from the backup for %s, on the Backup page.", contents, formatMillis(float64(p.status.WindowMs)))
		if risk := p.status.UndeleteRisk(); risk != "" {
			c.summary = "The topic will be deleted, with " + contents + ". Only what the backup has of it can be undeleted."
			c.notes = []string{"The backup has a problem, so records of the topic may be lost: " + risk}
		}
	case p.isUnknown:
		c.summary = "The topic will be deleted, with " + contents + "."
		c.notes = []string{"The console cannot tell whether the topic can be undeleted: " + p.reason + ". Without a backup, it is permanently deleted."}
	default:
		c.summary = "The topic will be permanently deleted, with " + contents + ". It cannot be undeleted, since " + p.reason + "."
	}
}

// reportDeletion adds to the result of a deletion whether the topic can be brought back. It asks the controller, since
// the backup may have changed since the review.
func (s *session) reportDeletion(ctx context.Context, c *change, t kadm.TopicDetail) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	switch d, err := s.findDeleted(ctx, t.Topic, wire.TopicID(t.ID).String()); {
	case d != nil:
		c.DoneLink = link{Text: "Undelete", URL: undeleteURL(*d)}
		if risk := health.UndeleteRisk(ctx, s.cluster); risk != "" {
			c.Done += " What the backup has of it can be undeleted until " + formatSecond(d.KeptUntil) + ". Records may be lost, since " + risk + "."
		} else {
			c.Done += " It can be undeleted until " + formatSecond(d.KeptUntil) + "."
		}
	case err == nil || errors.Is(err, backups.ErrNoBackups):
		c.Done += " It cannot be undeleted."
	default:
		c.Done, c.DoneLink = c.Done+" The console cannot tell whether it can be undeleted.", link{Text: "Open the Backup page", URL: backupURL}
	}
}
