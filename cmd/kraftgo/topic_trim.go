package main

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

func trimCommand() *cli.Command {
	return &cli.Command{
		Name: "trim", Usage: "delete the first records of a topic; without --execute show which", UsageText: "kraftgo topic trim NAME --until PLACE [--execute] [flags]",
		Description: example("  kraftgo topic trim orders --until -7d\n  kraftgo topic trim orders --partition 3 --until offset:1200 --execute\n  kraftgo topic trim orders --until end --execute") +
			"\n\nPLACE is end (the topic is empty then), offset:N or a time. The record at that place stays.",
		Flags: connectionFlags(
			&cli.StringFlag{Name: "until", Usage: "the `PLACE` of the first record that stays"},
			&cli.IntSliceFlag{Name: "partition", Usage: "only partition `N`; may be repeated"},
			&cli.BoolFlag{Name: "execute", Aliases: []string{"yes"}, Usage: "do it"},
			formatFlag()),
		Action: topicTrim,
	}
}

func topicTrim(c *cli.Context) error {
	topics, err := readNames(c, "topic", 1, 1)
	if err != nil {
		return err
	}
	if err := checkFormat(c); err != nil {
		return err
	}
	if !c.IsSet("until") {
		return errors.New("how far? Give --until PLACE")
	}
	until, err := syntax.ParsePosition(c.String("until"), time.Now())
	if err != nil {
		return fmt.Errorf("--until %w", err)
	}
	noteLocalTime(c, "until", c.String("until"))
	var partitions []int32
	for _, n := range c.IntSlice("partition") {
		// A number that does not fit into 32 bits becomes the nearest one that does. No topic has
		// such a partition, so PlanTrim refuses the number, and no wrong partition is trimmed.
		partitions = append(partitions, int32(min(max(n, math.MinInt32), math.MaxInt32)))
	}
	noteDefaultProfile(c)
	return withSession(c, func(s *session) error {
		steps, err := s.cluster.PlanTrim(s.ctx, topics[0], until, partitions)
		if err != nil {
			return err
		}
		if c.Bool("execute") {
			if err := s.cluster.Trim(s.ctx, steps); err != nil {
				return err
			}
		}
		err = printData(c, steps, func(t *table) {
			t.addRow("TOPIC", "PARTITION", "START", "NEW START")
			for _, step := range steps {
				t.addRow(step.Topic, step.Partition, step.Start, step.New)
			}
		})
		if err == nil && !c.Bool("execute") {
			fmt.Fprintln(c.App.ErrWriter, "nothing was deleted; --execute deletes the records")
		}
		return err
	})
}
