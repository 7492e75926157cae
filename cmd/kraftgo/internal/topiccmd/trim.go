package topiccmd

import (
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cluster/operate/trim"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

func trimCommand() *cli.Command {
	return &cli.Command{
		Name: "trim", Usage: "delete the first records of a topic; without --yes show which", UsageText: "kraftgo topic trim NAME[:PARTITION] --until PLACE [--yes] [flags]",
		Description: cmdline.Example("  kraftgo topic trim orders --until -7d\n  kraftgo topic trim orders --partition 3 --until offset:1200 --yes\n  kraftgo topic trim orders --until end --yes") +
			"\n\nPLACE is end (the topic is empty then), offset:N or a time. The record at that position is kept." +
			"\nOnly whole segments are deleted from disk, so a trim within the first one frees no space.",
		Flags: connection.Flags(
			&cli.StringFlag{Name: "until", Usage: "the position (`PLACE`) of the first record to keep"},
			&cli.IntSliceFlag{Name: "partition", Usage: "only partition `N`; may be repeated"},
			&cli.BoolFlag{Name: "execute", Aliases: []string{"yes"}, Usage: "apply the change"},
			output.FormatFlag()),
		Action: topicTrim,
	}
}

func topicTrim(c *cli.Context) error {
	topics, err := cmdline.ReadNames(c, "topic", 1, 1)
	if err != nil {
		return err
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	if !c.IsSet("until") {
		return errors.New("how far? Give --until PLACE")
	}
	until, err := syntax.ParsePosition(c.String("until"), time.Now())
	if err != nil {
		return fmt.Errorf("--until %w", err)
	}
	cmdline.NoteLocalTime(c, "until", c.String("until"))
	choice, err := cmdline.ReadTopicChoice(c, topics[0])
	if err != nil {
		return err
	}
	connection.NoteDefaultProfile(c)
	return connection.WithSession(c, func(s *connection.Session) error {
		steps, err := trim.Plan(s.Ctx, s.Cluster, choice.Topic, until, choice.Partitions)
		if err != nil {
			return err
		}
		if c.Bool("execute") {
			if err := trim.Apply(s.Ctx, s.Cluster, steps); err != nil {
				return err
			}
		}
		err = output.PrintData(c, steps, func(t *output.Table) {
			t.AddRow("TOPIC", "PARTITION", "START", "NEW START")
			for _, step := range steps {
				t.AddRow(step.Topic, step.Partition, step.Start, step.New)
			}
		})
		if c.Bool("execute") {
			output.PrintNote(c, "trimmed topic %s by %s", choice.Topic, plural.Count(int(trim.TrimmedOffsets(steps)), "offset"))
		}
		if err != nil || c.Bool("execute") {
			return err
		}
		if err := access.CheckAuthorized(s.Ctx, s.Cluster, auth.Delete, auth.Topic, choice.Topic); err != nil {
			return err
		}
		output.PrintWarnings(c, trim.Warnings(s.Ctx, s.Cluster, steps))
		fmt.Fprintln(c.App.ErrWriter, "nothing was deleted; --yes deletes the records")
		return nil
	})
}
