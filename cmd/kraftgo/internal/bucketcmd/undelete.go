package bucketcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// restoreTopicFlags returns the flags that 'topic undelete' and 'topic restore' share, after others.
func restoreTopicFlags(own ...cli.Flag) []cli.Flag {
	return connection.Flags(append(own,
		&cli.StringFlag{Name: "as", Usage: "give the topic this `NAME`"},
		cmdline.RepeatedFlag("config", "override a setting that the topic had, `KEY=VALUE`"),
		&cli.BoolFlag{Name: "skip-damage", Usage: "skip records that the backup has lost, and list them"},
		&cli.BoolFlag{Name: "no-wait", Usage: "return once the restore has started; 'kraftgo bucket status' shows its progress"},
		&cli.BoolFlag{Name: "cancel", Usage: "cancel the restore that would create the topic with this name"},
		&cli.BoolFlag{Name: "dry-run", Usage: "only check that the restore can begin"},
		output.FormatFlag())...)
}

// UndeleteCommand returns 'kraftgo topic undelete'.
func UndeleteCommand() *cli.Command {
	return &cli.Command{
		Name: "undelete", Usage: "restore a deleted topic from the backup, with its settings and group offsets", UsageText: "kraftgo topic undelete [NAME] [flags]",
		Description: cmdline.Example("  kraftgo topic undelete orders") + "\n\nWithout a name, the command lists the topics that can be restored.",
		Flags:       restoreTopicFlags(&cli.StringFlag{Name: "id", Usage: "of several deleted topics with the name, take the one with this `ID`"}),
		Action: exit.EndOnSignal(func(c *cli.Context) error {
			if c.NArg() == 0 && !slices.ContainsFunc([]string{"as", "id", "config", "cancel", "skip-damage", "dry-run"}, c.IsSet) {
				return listDeleted(c)
			}
			return bringTopicBack(c, backups.CheckUndelete, backups.UndeleteTopic)
		}),
	}
}

// RestoreTopicCommand returns 'kraftgo topic restore'.
func RestoreTopicCommand() *cli.Command {
	return &cli.Command{
		Name: "restore", Usage: "create a topic from a restore point of the backup", UsageText: "kraftgo topic restore NAME [flags]",
		Description: cmdline.Example("  kraftgo topic restore orders --at -2h --as orders-then") +
			"\n\nA copy under another name keeps its records forever. Under its own name, which must be free, the topic also gets the offsets that groups had.",
		Flags: restoreTopicFlags(PointFlags()...),
		Action: exit.EndOnSignal(func(c *cli.Context) error {
			return bringTopicBack(c, backups.CheckRestore, backups.RestoreTopic)
		}),
	}
}

func listDeleted(c *cli.Context) error {
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		deleted, _, err := backups.Topics(s.Ctx, s.Cluster, "")
		if err != nil {
			return err
		}
		if len(deleted) == 0 {
			if status, err := health.BackupStatus(s.Ctx, s.Cluster); err == nil && !status.IsOn {
				return exit.Refuse("this cluster has no backup, so no topic can be brought back")
			}
		}
		return output.PrintData(c, deleted, func(t *output.Table) {
			t.AddRow("TOPIC", "ID", "DELETED", "KEPT UNTIL", "PARTITIONS", "OFFSETS", "STATE")
			for _, d := range deleted {
				offsets := any(d.Offsets)
				if d.State == backupstatus.Saving {
					offsets = "-"
				}
				t.AddRow(d.Topic, d.ID, d.DeletedAt.Format(time.RFC3339), d.KeptUntil.Format(time.RFC3339), d.Partitions, offsets, string(d.State))
			}
		})
	})
}

func bringTopicBack(c *cli.Context, check func(context.Context, *operate.Client, string, backupstatus.TopicOptions) error,
	begin func(context.Context, *operate.Client, string, backupstatus.TopicOptions) (backupstatus.TopicRestore, error),
) error {
	if c.Bool("dry-run") && c.Bool("cancel") {
		return errors.New("--dry-run changes nothing, and --cancel does: give only one of them")
	}
	names, err := cmdline.ReadNames(c, "topic", 1, 1)
	settings, settingsErr := cmdline.ReadSettings(c, "config")
	at, atErr := ReadPointTime(c)
	if err = errors.Join(err, settingsErr, atErr, output.CheckFormat(c)); err != nil {
		return err
	}
	o := backupstatus.TopicOptions{As: c.String("as"), Settings: map[string]string{}, DeletedID: c.String("id"), At: at, Point: c.String("point"), SkipsDamage: c.Bool("skip-damage")}
	for _, setting := range settings {
		o.Settings[setting.Name] = *setting.Value
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		if c.Bool("cancel") {
			name := cmp.Or(o.As, names[0])
			if err := backups.CancelTopicRestore(s.Ctx, s.Cluster, name); err != nil {
				return err
			}
			return output.PrintResult(c, map[string]string{"cancelled": name}, "cancelled the restore of topic %s", name)
		}
		if err := s.Cluster.CheckUnits(s.Ctx, operate.Resource{Type: kmsg.ConfigResourceTypeTopic}, settings...); err != nil {
			return err
		}
		if c.Bool("dry-run") {
			if err := check(s.Ctx, s.Cluster, names[0], o); err != nil {
				return err
			}
			name := cmp.Or(o.As, names[0])
			return output.PrintResult(c, map[string]string{"wouldRestore": name}, "would restore topic %s; nothing was changed", name)
		}
		r, err := begin(s.Ctx, s.Cluster, names[0], o)
		if err == nil && !c.Bool("no-wait") {
			r, err = followRestore(c, s, r)
		}
		if err != nil {
			return err
		}
		return printRestore(c, &r, o)
	})
}

// followRestore waits until a restore has ended, and reports its progress. It bears with a cluster that is away for a minute.
func followRestore(c *cli.Context, s *connection.Session, r backupstatus.TopicRestore) (backupstatus.TopicRestore, error) {
	begin := time.Now()
	for reportAt, answeredAt := begin.Add(3*time.Second), begin; r.State == backupstatus.Running; {
		if !backoff.Sleep(c.Context, 200*time.Millisecond) {
			return r, exit.Refuse("the cluster goes on with topic %s: 'kraftgo bucket status' shows how far it is, and --cancel ends that", r.Topic)
		}
		ctx, cancel := context.WithTimeout(c.Context, operate.RequestTimeout)
		now, err := backups.TopicRestore(ctx, s.Cluster, r.ID)
		if cancel(); err == nil {
			r, answeredAt = now, time.Now()
		} else if time.Since(answeredAt) > time.Minute {
			return r, fmt.Errorf("%w. The restore goes on when the cluster works", err)
		}
		if time.Now().After(reportAt) && r.State == backupstatus.Running {
			left := ""
			if r.DoneBytes > 0 && r.Problem == "" {
				left = fmt.Sprintf(", %s left", time.Duration(float64(time.Since(begin))*float64(r.TotalBytes-r.DoneBytes)/float64(r.DoneBytes)).Round(time.Second))
			}
			output.PrintNote(c, "%s%s", describeRestore(&r), left)
			reportAt = time.Now().Add(10 * time.Second)
		}
	}
	return r, nil
}

// describeRestore returns the state of a restore in a line.
func describeRestore(r *backupstatus.TopicRestore) string {
	switch {
	case r.State == backupstatus.Done && r.MissingCount > 0:
		return fmt.Sprintf("restored from point %d, with %s", r.Point.Number, plural.Count(r.MissingCount, "gap"))
	case r.State == backupstatus.Done:
		return fmt.Sprintf("restored from point %d", r.Point.Number)
	case r.State == backupstatus.Failed:
		return "not restored: " + r.Problem
	case r.Problem != "":
		return "the restore waits: " + r.Problem
	}
	return fmt.Sprintf("being restored: %s of %s", operate.FormatBytes(r.DoneBytes), operate.FormatBytes(r.TotalBytes))
}

func printRestore(c *cli.Context, r *backupstatus.TopicRestore, o backupstatus.TopicOptions) error {
	if r.State == backupstatus.Failed {
		return exit.Refuse("topic %s was %s", r.Topic, describeRestore(r))
	}
	what := fmt.Sprintf("%s and %s", plural.Count(r.Partitions, "partition"), plural.Count(int(r.Offsets), "offset"))
	if r.Groups > 0 {
		what += ", and the positions of " + plural.Count(r.Groups, "group")
	}
	verb := "restored"
	if r.State == backupstatus.Running {
		verb = "began to restore"
	}
	err := output.PrintResult(c, r, "%s topic %s from point %d of %s: %s", verb, r.Topic, r.Point.Number, r.Point.Time.Format(time.RFC3339), what)
	for _, gap := range r.Missing {
		output.PrintNote(c, "%s", gap.String())
	}
	if more := r.MissingCount - len(r.Missing); more > 0 {
		output.PrintNote(c, "and %d more: 'kraftgo bucket verify' lists all for point %d", more, r.Point.Number)
	}
	if r.IsIncomplete {
		output.PrintNote(c, "the topic may lack its last records: a leader could not upload them after the deletion")
	}
	if r.HasOldPositions {
		output.PrintNote(c, "groups may read some records again: the backup may lack their last commits")
	}
	if retention := r.Changed["retention.ms"]; retention != "" {
		output.PrintNote(c, "the copy has retention.ms=%s, so that its old records stay", retention)
	}
	if o.Settings["retention.ms"] == "" && r.Changed["retention.ms"] == "" {
		output.PrintNote(c, "its retention deletes the records that have expired meanwhile; retention.ms=-1 keeps them")
	}
	for _, t := range r.Aborted {
		output.PrintNote(c, "aborted the open transaction of producer %d in partition %d, from offset %d on", t.ProducerID, t.Partition, t.FirstOffset)
	}
	if more := r.AbortedCount - len(r.Aborted); more > 0 {
		output.PrintNote(c, "aborted %d more", more)
	}
	if r.AbortedCount > 0 {
		output.PrintNote(c, "in other topics, these transactions may be committed")
	}
	if c.Command.Name == "restore" && !r.Point.IsExact {
		output.PrintNote(c, "that point is inconsistent, so %s", bucket.LooseRisk)
	}
	if len(r.SkippedGroups) > 0 {
		output.PrintNote(c, "these groups have another type by now, and got no positions: %s", strings.Join(r.SkippedGroups, ", "))
	}
	noteSchedules(c, r, c.Command.Name == "undelete" && !r.IsIncomplete && r.MissingCount == 0)
	return err
}

// Undeletable returns the deleted topics that the backup has, by id; nil: the cluster does not say.
func Undeletable(s *connection.Session) map[string]backupstatus.DeletedTopic {
	ctx, cancel := context.WithTimeout(s.Ctx, 3*time.Second)
	defer cancel()
	list, _, err := backups.Topics(ctx, s.Cluster, "")
	if err != nil {
		return nil
	}
	byID := map[string]backupstatus.DeletedTopic{}
	for _, d := range list {
		byID[d.ID] = d
	}
	return byID
}

// NoteUndeletion says whether topics that were just deleted can be brought back. before is the result of undeletable before that.
func NoteUndeletion(c *cli.Context, s *connection.Session, topics []string, before map[string]backupstatus.DeletedTopic) {
	if before == nil || len(topics) == 0 {
		return
	}
	now, keptUntil := Undeletable(s), map[string]time.Time{}
	for id, d := range now {
		if _, isOld := before[id]; !isOld {
			keptUntil[d.Topic] = d.KeptUntil
		}
	}
	var risk string
	if len(keptUntil) > 0 {
		risk = health.UndeleteRisk(s.Ctx, s.Cluster)
	}
	promise := "brings it back"
	if risk != "" {
		promise = "brings back what the backup has of it"
	}
	for _, topic := range topics {
		if until, ok := keptUntil[topic]; ok {
			output.PrintNote(c, "'kraftgo topic undelete %s' %s, until %s", escape.Argument(topic), promise, until.Format(time.RFC3339))
		} else if now != nil {
			output.PrintNote(c, "no backup has topic %s, so it cannot be brought back", topic)
		}
	}
	if risk != "" {
		output.PrintNote(c, "records may be lost, since %s", risk)
	}
}
