package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/metadata/plural"
)

func electCommand() *cli.Command {
	return &cli.Command{
		Name: "elect", Usage: "elect leaders", UsageText: "kraftgo topic elect TOPIC[:PARTITION]... [flags]",
		Description: example("  kraftgo topic elect orders\n  kraftgo topic elect --all\n  kraftgo topic elect orders:3 --unclean") +
			"\n\nThe preferred replica of a partition is the first one in the column REPLICAS of 'kraftgo topic describe'. It becomes the leader\nagain if it is in sync.\n\nWith --unclean, a partition without a leader is led by the live replica with the most complete log. Records that\nare only on other replicas are lost.",
		Flags: connectionFlags(
			&cli.BoolFlag{Name: "unclean", Usage: "elect leaders for partitions that have none; this may lose records"},
			&cli.BoolFlag{Name: "all", Usage: "all partitions of all topics"}),
		Action: topicElect,
	}
}

// findPartitions returns the partitions that a command's arguments stand for. Each argument is
// TOPIC:PARTITION, or TOPIC for all partitions of the topic. It is an error if a topic or partition
// does not exist.
func (s *session) findPartitions(words []string) (kadm.TopicsSet, error) {
	set := kadm.TopicsSet{}
	for _, w := range words {
		name, number, isPartition := strings.Cut(w, ":")
		p, err := strconv.ParseInt(number, 10, 32)
		if name == "" || isPartition && (err != nil || p < 0) {
			return nil, fmt.Errorf("%q: want TOPIC or TOPIC:PARTITION", w)
		}
		t, err := s.cluster.Topic(s.ctx, name)
		if err != nil {
			return nil, err
		}
		if isPartition {
			if _, exists := t.Partitions[int32(p)]; !exists {
				return nil, refuse("partition %s does not exist: topic %s has %d", w, name, len(t.Partitions))
			}
			set.Add(name, int32(p))
			continue
		}
		for p := range t.Partitions {
			set.Add(name, p)
		}
	}
	return set, nil
}

func topicElect(c *cli.Context) error {
	words := c.Args().Slice()
	if c.Bool("all") != (len(words) == 0) {
		return fmt.Errorf("which topics? Either names, or --all. Usage: %s", c.Command.UsageText)
	}
	return withChange(c, func(s *session) error {
		var partitions kadm.TopicsSet // nil: all
		if !c.Bool("all") {
			var err error
			if partitions, err = s.findPartitions(words); err != nil {
				return err
			}
		}
		result, err := s.cluster.ElectLeaders(s.ctx, partitions, c.Bool("unclean"))
		if err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "%d elected, %d %s no election\n", result.Elected, result.NotNeeded, plural.Pick(result.NotNeeded, "needs", "need"))
		return result.Err
	})
}
