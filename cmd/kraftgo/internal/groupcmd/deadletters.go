package groupcmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/analysis"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/rights"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

const deadLettersHelp = `Example:

  kraftgo group dead-letters workers
  kraftgo group dead-letters workers --from -1h --format json

A share group writes a dead letter for each record that was rejected or delivered too often, if its setting
errors.deadletterqueue.topic.name names a topic. Dead letters of other groups in that topic are left out.

LETTER and ORIGIN are TOPIC:PARTITION@OFFSET. If a dead letter has no copy of its record, the record is read from the origin. The table
has the beginnings of keys and values, and JSON has the whole records.

--partition, --from and --until choose a part of the dead letter topic. PLACE is as in 'kraftgo consume'. With --key, letters whose
records are gone are listed too, since their keys are unknown. SENT says whether 'kraftgo group resend' has sent the record again.`

const resendHelp = `Example:

  kraftgo group resend workers
  kraftgo group resend workers --from -1h --yes
  kraftgo group resend workers --to-topic jobs --partition 0 --from offset:7 --until offset:8 --again --yes

Each record returns to its own topic and partition. It keeps its key, value and own headers, and gets a new timestamp. Every group
that reads the topic gets it, and a warning names the others.

With --to-topic, a key chooses the partition in another topic by the hash of the keys there, as in 'kraftgo produce'. With
--partitioner HASH it does so by that hash, in every topic. ` + cmdline.PartitionerHelp + `

If a dead letter has no copy of its record, the record is read from the origin. If the origin does not have it any more, the letter is
named, the others are sent, and the exit code is 2.

A letter is sent once, to whichever topic, unless you give --again. The letters stay where they are, and the offsets of the consumer
group GROUP.sent-letters say which were sent.`

// letterFlags returns a command's own flags, and those that choose dead letters.
func letterFlags(own ...cli.Flag) []cli.Flag {
	return connection.Flags(append(own,
		&cli.StringFlag{Name: "from", Usage: "begin at `PLACE`: start, offset:N or a time", DefaultText: "start"},
		&cli.StringFlag{Name: "until", Usage: "`PLACE` at which to end: end, offset:N or a time", DefaultText: "end"},
		&cli.StringFlag{Name: "key", Usage: "only letters whose record has this key: `TEXT` or /EXPRESSION/"},
		&cli.IntSliceFlag{Name: "partition", Usage: "only partition `N` of the dead letter topic; may be repeated"},
		&cli.StringFlag{Name: "dead-letter-topic", Usage: "read the dead letters in `TOPIC`", DefaultText: "the group's setting"},
		output.FormatFlag())...)
}

func deadLettersCommand() *cli.Command {
	return &cli.Command{
		Name: "dead-letters", Usage: "list the records in a share group's dead letter queue", UsageText: "kraftgo group dead-letters GROUP [flags]", Description: deadLettersHelp,
		Flags:  letterFlags(&cli.IntFlag{Name: "count", Usage: "end after `N` dead letters", DefaultText: "no limit"}),
		Action: groupDeadLetters,
	}
}

func resendCommand() *cli.Command {
	return &cli.Command{
		Name: "resend", Usage: "send the records of dead letters again; without --yes only count them", UsageText: "kraftgo group resend GROUP [--yes] [flags]", Description: resendHelp,
		Flags: letterFlags(
			&cli.StringFlag{Name: "to-topic", Usage: "write the records to `TOPIC`, which must exist", DefaultText: "each record's own"},
			&cli.BoolFlag{Name: "again", Usage: "also send the letters that were sent before"},
			cmdline.PartitionerFlag(), &cli.BoolFlag{Name: "yes", Usage: "apply the change"}),
		Action: exit.EndOnSignal(groupResend),
	}
}

// readLetterQuery returns the group, and what letterFlags say.
func readLetterQuery(c *cli.Context) (group string, q queues.DeadLetterQuery, err error) {
	groups, err := cmdline.ReadNames(c, "group", 1, 1)
	if err = cmp.Or(err, output.CheckFormat(c)); err != nil {
		return "", q, err
	}
	if q.Topic = c.String("dead-letter-topic"); c.IsSet("dead-letter-topic") && q.Topic == "" {
		return "", q, errors.New("--dead-letter-topic is empty")
	}
	for _, n := range c.IntSlice("partition") {
		if n < 0 || n > math.MaxInt32 {
			return "", q, fmt.Errorf("--partition %d: want a number from 0", n)
		}
		q.Partitions = append(q.Partitions, int32(n))
	}
	if c.IsSet("key") {
		pattern, err := records.ParsePattern("--key", c.String("key"), false)
		if err != nil {
			return "", q, err
		}
		q.Key = pattern.Matches
	}
	readPlace := func(flag string) (*operate.Position, error) {
		if !c.IsSet(flag) {
			return nil, nil
		}
		p, err := syntax.ParsePosition(c.String(flag), time.Now())
		if err != nil {
			return nil, fmt.Errorf("--%s %w", flag, err)
		}
		cmdline.NoteLocalTime(c, flag, c.String(flag))
		return &p, nil
	}
	if q.From, err = readPlace("from"); err == nil {
		q.Until, err = readPlace("until")
	}
	return groups[0], q, err
}

// listedLetter is a dead letter with its record, as 'kraftgo consume --format json' prints that.
type listedLetter struct {
	queues.DeadLetter
	Content json.RawMessage `json:"record,omitempty"`

	key, value string // for the table
}

// maxCellBytes is how much of a key or value the table of dead letters shows.
const maxCellBytes = 40

// findDeadLetters looks up the letters of a group, and keeps their topic for the advice after a denial.
func findDeadLetters(c *cli.Context, s *connection.Session, group string, query queues.DeadLetterQuery) (queues.DeadLetters, error) {
	letters, err := queues.FindDeadLetters(s.Ctx, s.Cluster, group, query)
	c.App.Metadata[rights.DeadLetterTopic] = letters.Topic
	return letters, err
}

func groupDeadLetters(c *cli.Context) error {
	group, query, err := readLetterQuery(c)
	if err != nil {
		return err
	}
	limit := c.Int("count")
	if c.IsSet("count") && limit < 1 {
		return fmt.Errorf("--count %d: want a number from 1", limit)
	}
	asJSON, err := records.ParseFormat("json")
	if err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		letters, err := findDeadLetters(c, s, group, query)
		if err != nil {
			return err
		}
		s.StopNotice()
		list := []listedLetter{}
		err = queues.EachDeadRecord(c.Context, s.Cluster, letters, nil, func(l queues.DeadLetter) bool {
			row := listedLetter{DeadLetter: l}
			if l.Record != nil && c.String("format") == "json" {
				row.Content = asJSON(nil, l.Record)
			} else if l.Record != nil {
				row.key, row.value = output.QuoteBeginning(l.Record.Key, maxCellBytes), output.QuoteBeginning(l.Record.Value, maxCellBytes)
			}
			row.Record = nil // the list may be long
			list = append(list, row)
			return len(list) != limit
		})
		if err != nil {
			return err
		}
		err = output.PrintData(c, list, func(t *output.Table) {
			t.AddRow("LETTER", "TIME", "ORIGIN", "DELIVERIES", "KEY", "VALUE", "SENT", "REASON")
			for _, l := range list {
				sent := "no"
				if l.IsSent {
					sent = "yes"
				} else if letters.SentErr != nil {
					sent = "-"
				}
				t.AddRow(l.RecordPlace, time.UnixMilli(l.Timestamp).Format(time.RFC3339), l.Origin, l.Deliveries, l.key, l.value, sent, l.Reason)
			}
		})
		for _, l := range list {
			if l.Omitted != "" {
				output.PrintNote(c, "letter %s was written without its content: %s", l.RecordPlace, l.Omitted)
			}
			noteUnsendable(c, l.DeadLetter)
		}
		if letters.Pending != "" {
			output.PrintNote(c, "%s", letters.Pending)
		}
		if letters.SentErr != nil && len(list) > 0 {
			output.PrintNote(c, "it is not known which letters were sent again: %v", letters.SentErr)
		}
		return err
	})
}

func noteUnsendable(c *cli.Context, l queues.DeadLetter) {
	if l.Unsendable != "" {
		output.PrintNote(c, "not sendable: %s", l.NotSendable())
	}
}

// resendReport is the result of 'kraftgo group resend'.
type resendReport struct {
	queues.ResendResult
	Topic             string              `json:"topic"`  // of --to-topic
	Topics            []string            `json:"topics"` // that get records
	DryRun            bool                `json:"dryRun"`
	Warnings          []string            `json:"warnings"`
	UnsendableLetters []queues.DeadLetter `json:"unsendableLetters"`
}

func groupResend(c *cli.Context) error {
	group, query, err := readLetterQuery(c)
	if err != nil {
		return err
	}
	report := resendReport{Topic: c.String("to-topic"), Topics: []string{}, DryRun: !c.Bool("yes"), Warnings: []string{}, UnsendableLetters: []queues.DeadLetter{}}
	if c.IsSet("to-topic") && report.Topic == "" {
		return errors.New("--to-topic is empty. Without it, each record returns to its own topic")
	}
	partitioner, err := cmdline.ReadPartitioner(c)
	if err != nil {
		return err
	}
	connection.NoteDefaultProfile(c)
	return connection.WithSession(c, func(s *connection.Session) error {
		letters, err := findDeadLetters(c, s, group, query)
		if err == nil && report.Topic != "" {
			_, err = s.Cluster.Topic(s.Ctx, report.Topic)
		}
		if err != nil {
			return err
		}
		s.StopNotice()
		warn := func(warning string) {
			report.Warnings = append(report.Warnings, warning)
			output.PrintNote(c, "warning: %s", warning)
		}
		if letters.Pending != "" {
			warn(letters.Pending)
		}
		resend := queues.Resend{Target: report.Topic, IsDryRun: report.DryRun, IsAgain: c.Bool("again"), Partitioner: partitioner, OnWarning: warn}
		resend.OnTarget = func(topic string) queues.KeyPlacer {
			report.Topics = append(report.Topics, topic)
			return &analysis.KeyPlacer{Ctx: c.Context, Client: s.Client, Topic: topic, Note: func(text string) { output.PrintNote(c, "note: %s", text) }}
		}
		resend.OnLetter = func(l queues.DeadLetter) {
			if noteUnsendable(c, l); l.Unsendable != "" {
				report.UnsendableLetters = append(report.UnsendableLetters, l)
			}
		}
		report.ResendResult, err = queues.ResendDeadLetters(c.Context, s.Cluster, letters, resend)
		if err != nil {
			if !report.DryRun && report.Sent > 0 {
				output.PrintNote(c, "at least %s reached %s", plural.Count(report.Sent, "record"), operate.FormatNames(report.Topics))
			}
			return err
		}
		return printResend(c, report)
	})
}

// printResend prints the result, and returns an error if letters were not sendable.
func printResend(c *cli.Context, r resendReport) error {
	err := output.PrintData(c, r, func(t *output.Table) {
		verb := "sent"
		if r.DryRun {
			verb = "would send"
		}
		line := verb + " " + plural.Count(r.Sent, "record")
		if to := cmp.Or(r.Topic, operate.FormatNames(r.Topics)); to != "" {
			line += " to " + to
		}
		t.AddLine("%s", line)
	})
	if r.Duplicates > 0 {
		output.PrintNote(c, "left out %s about the same records", plural.Count(r.Duplicates, "further letter"))
	}
	if r.SentBefore > 0 {
		output.PrintNote(c, "left out %s that an earlier run has sent; --again sends those too", plural.Count(r.SentBefore, "letter"))
	}
	if r.DryRun && r.Sent > 0 {
		output.PrintNote(c, "nothing was sent; --yes sends the records")
	}
	if err == nil && r.Unsendable > 0 {
		return exit.Refuse("%s cannot be sent", plural.Count(r.Unsendable, "letter"))
	}
	return err
}
