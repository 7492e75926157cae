package groupcmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

const skipHelp = `Example:

  kraftgo group skip ledger
  kraftgo group skip ledger refunds:2 --offset 41
  kraftgo group skip ledger refunds:2 --offset 41 --max-records 2 --yes --wait 5m
  kraftgo group skip workers jobs:0 --offset 8 --retry --yes

The command commits the offset after a poison record. The record stays in the topic. The preview prints the command that skips it, and
that command skips no other record if it runs again. --yes needs TOPIC:PARTITION, and without --offset each run skips one more.

By default, the record is the next one that a read_committed consumer gets: transaction markers, aborted records and the gaps of
compaction are passed. Consumers commit in batches, so theirs may be a later one: give --offset from their error. The records before it
are then skipped too, which --max-records must allow. --offset may also name a record of an aborted or open transaction, which only
read_uncommitted consumers get. Before the group's first commit in a partition, the default is its first record, and --yes needs --offset.

The group must have no members. A consumer in a restart loop is a member nearly all the time: stop it, skip, and start it again. After
a crash it stays a member until its session expires: --wait waits for that, and 'kraftgo group kick' ends it at once.

A share group may have members. It gives up only the one record, as if a member had rejected it; by default that is its oldest unfinished
one, and --yes needs --offset. --retry ends the record's retry delay instead. While a member holds the record, --wait waits.`

func skipCommand() *cli.Command {
	return &cli.Command{
		Name: "skip", Usage: "skip the poison record at which a group is stuck; without --yes only show it",
		UsageText: "kraftgo group skip GROUP [TOPIC[:PARTITION]] [--offset N] [--yes] [flags]", Description: skipHelp,
		Flags: connection.Flags(
			&cli.StringFlag{Name: "topic", Usage: "the record is in `TOPIC`, or in TOPIC:PARTITION"},
			&cli.IntSliceFlag{Name: "partition", Usage: "the record is in partition `N`"},
			&cli.Int64Flag{Name: "offset", Usage: "the record is at offset `N`", DefaultText: "the group's next record"},
			&cli.Int64Flag{Name: "max-records", Value: 1, Usage: "refuse to skip more than `N` records, with those before --offset"},
			&cli.BoolFlag{Name: "retry", Usage: "in a share group, deliver the record now, and do not skip it"},
			&cli.DurationFlag{Name: "wait", Usage: "with --yes, wait for at most `TIME` until no member is in the way", DefaultText: "do not wait"},
			&cli.BoolFlag{Name: "yes", Usage: "apply the change"},
			output.FormatFlag()),
		Action: groupSkip,
	}
}

// readSkipQuery returns the group, and which record the arguments and flags name.
func readSkipQuery(c *cli.Context) (group string, q groups.SkipQuery, err error) {
	names, err := cmdline.ReadNames(c, "group", 1, 2)
	if err = cmp.Or(err, output.CheckFormat(c)); err != nil {
		return "", q, err
	}
	topics := names[1:]
	if c.IsSet("topic") {
		topics = append(topics, c.String("topic"))
	}
	var choice cmdline.TopicChoice
	if len(topics) > 0 {
		if choice, err = cmdline.ReadTopicChoice(c, topics[0]); err != nil {
			return "", q, err
		}
	}
	switch {
	case len(topics) > 1 || len(choice.Partitions) > 1:
		return "", q, errors.New("one record is skipped at a time: name one topic, and one partition")
	case len(topics) == 0 && c.IsSet("partition"):
		return "", q, errors.New("--partition of which topic? Give TOPIC:PARTITION after the group")
	case c.Bool("yes") && len(choice.Partitions) == 0:
		// The only partition that lags need not be the stuck one: ACLs hide topics without an error.
		return "", q, errors.New("--yes needs the partition of the record: give TOPIC:PARTITION from the consumer's error after the group. Without --yes, the command shows where the group lags")
	case c.Int64("offset") < 0:
		return "", q, fmt.Errorf("--offset %d: want a number from 0", c.Int64("offset"))
	case c.Int64("max-records") < 1:
		return "", q, fmt.Errorf("--max-records %d: want a number from 1", c.Int64("max-records"))
	case c.Duration("wait") < 0:
		return "", q, fmt.Errorf("--wait %s: want a time such as 5m", c.Duration("wait"))
	}
	q.Topic, q.IsRetry = choice.Topic, c.Bool("retry")
	if len(choice.Partitions) > 0 {
		q.Partition = &choice.Partitions[0]
	}
	if c.IsSet("offset") {
		q.Offset = new(c.Int64("offset"))
	}
	return names[0], q, nil
}

// skipReport is the result of 'kraftgo group skip'.
type skipReport struct {
	groups.Skip
	Content  json.RawMessage `json:"record,omitempty"` // as 'kraftgo consume --format json' prints it
	DryRun   bool            `json:"dryRun"`
	Warnings []string        `json:"warnings"`
	Command  string          `json:"command"` // that carries out the plan
}

func groupSkip(c *cli.Context) error {
	group, query, err := readSkipQuery(c)
	if err != nil {
		return err
	}
	asJSON, err := records.ParseFormat("json")
	if err != nil {
		return err
	}
	connection.NoteDefaultProfile(c)
	return connection.WithSession(c, func(s *connection.Session) error {
		plan, err := groups.PlanSkip(s.Ctx, s.Cluster, group, query)
		if err != nil {
			return err
		}
		arguments, flags := plan.CommandLine()
		if c.IsSet("wait") {
			flags = append(flags, "--wait "+c.Duration("wait").String())
		}
		command := "kraftgo group skip " + escape.Arguments(arguments, append(flags, connection.GivenFlags(c)...)...)
		report := skipReport{Skip: plan, DryRun: !c.Bool("yes"), Warnings: plan.Warnings(), Command: command}
		if plan.Record != nil {
			report.Content = asJSON(nil, plan.Record)
		}
		switch {
		case report.DryRun && plan.Members > 0:
			report.Warnings = append(report.Warnings, groups.MembersWarning(group, plan.Members))
		case report.DryRun:
		case plan.Queue != nil && query.Offset == nil: // the oldest record changes all the time
			return exit.Refuse("nothing was changed, since a share group needs the offset of the record. For its oldest one, run: %s", command)
		case plan.Committed == nil && query.Offset == nil: // consumers that began at the end would be moved back
			return exit.Refuse("nothing was changed, since the group has no committed offset in this partition. If the consumer's error names offset %d, run: %s", plan.Offset, command)
		case plan.Before >= c.Int64("max-records"):
			return exit.Refuse("nothing was changed, since %s. To allow that, run: %s", plan.DescribeBefore(), command)
		case plan.Aborted > 0 && query.Offset == nil:
			return exit.Refuse("nothing was changed, since a read_uncommitted consumer may be stuck at an aborted record before offset %d. If its error names that offset, run: %s", plan.Offset, command)
		default:
			if err := applySkip(c, s, plan); err != nil {
				return err
			}
			report.Members = 0 // --wait may have outlasted some
		}
		if err := output.PrintData(c, report, report.addTo); err != nil {
			return err
		}
		output.PrintWarnings(c, report.Warnings)
		if plan.Queue != nil {
			noteQueueSkip(c, report)
			return nil
		}
		if !report.DryRun {
			output.PrintNote(c, "skipped the %s; the group goes on at offset %d", plural.Pick(plan.Before+1, "record", "records"), plan.New)
			return nil
		}
		if query.Topic == "" {
			if isRestricted, _ := access.IsRestricted(s.Ctx, s.Cluster); isRestricted { // false after an error
				output.PrintNote(c, "note: the group may instead be stuck in a topic that this user may not see")
			}
		}
		if query.Offset == nil {
			output.PrintNote(c, "note: if the consumer's error names another offset, give it with --offset")
		}
		output.PrintNote(c, "nothing was changed; to skip this record, run: %s", command)
		err = cmp.Or(access.CheckAuthorized(s.Ctx, s.Cluster, auth.Read, auth.Topic, plan.Topic), access.CheckAuthorized(s.Ctx, s.Cluster, auth.Read, auth.Group, group))
		if err != nil || c.IsSet("wait") { // with --wait, the skip would wait for the members to leave
			return err
		}
		return plan.CheckMembers()
	})
}

func noteQueueSkip(c *cli.Context, r skipReport) {
	switch {
	case r.DryRun && r.Queue.IsRetry:
		output.PrintNote(c, "nothing was changed; to retry this record now, run: %s", r.Command)
	case r.DryRun:
		output.PrintNote(c, "nothing was changed; to skip this record, run: %s", r.Command)
	case r.Queue.IsRetry:
		output.PrintNote(c, "the record waits for no retry delay any more")
	default:
		output.PrintNote(c, "skipped the record")
	}
}

// skipRetryPause is short, since a consumer that restarts may leave its group empty for only a moment.
const skipRetryPause = 200 * time.Millisecond

// applySkip tries again while members are in the way, for as long as --wait says. It keeps the plan,
// so it skips no other record if the group moves on meanwhile.
func applySkip(c *cli.Context, s *connection.Session, plan groups.Skip) error {
	deadline := time.Now().Add(c.Duration("wait"))
	for isFirst := true; ; isFirst = false {
		err := groups.SkipRecord(s.Ctx, s.Cluster, plan)
		switch {
		case !errors.Is(err, groups.ErrGroupHasMembers) && !errors.Is(err, groups.ErrRecordIsHeld):
			return err
		case !c.IsSet("wait"):
			return fmt.Errorf("%w. With --wait 5m, this command waits until no member is in the way", err)
		case !time.Now().Before(deadline):
			return err
		case isFirst:
			output.PrintNote(c, "waiting, because %v", err)
		}
		if !backoff.Sleep(c.Context, skipRetryPause) {
			return err
		}
		s.Renew(c.Context)
	}
}

// maxExcerptBytes is how much of a key or value the preview shows.
const maxExcerptBytes = 200

func (r skipReport) addTo(t *output.Table) {
	t.AddRow("group", r.Group)
	if r.Queue == nil {
		t.AddRow("members", r.Members)
	}
	t.AddRow("partition", operate.TopicPartition{Topic: r.Topic, Partition: r.Partition})
	if r.Queue == nil {
		t.AddRow("committed", output.NumberText(r.Committed))
		t.AddRow("new", r.New)
	} else {
		t.AddRow("deliveries", r.Queue.Deliveries)
		t.AddRow("state", r.Queue.State())
	}
	t.StartTable()
	t.AddRow("offset", r.Offset)
	if record := r.Record; record != nil {
		written := ""
		if record.Timestamp.UnixMilli() >= 0 {
			written = record.Timestamp.Format(time.RFC3339)
		}
		t.AddRow("time", written)
		t.AddRow("key", output.QuoteBeginning(record.Key, maxExcerptBytes))
		t.AddRow("value", output.QuoteBeginning(record.Value, maxExcerptBytes))
		t.AddRow("size", fmt.Sprintf("key %s, value %s", plural.Count(len(record.Key), "byte"), plural.Count(len(record.Value), "byte")))
	}
}
