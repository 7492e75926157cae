package topiccmd

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

func electCommand() *cli.Command {
	return &cli.Command{
		Name: "elect", Usage: "elect leaders", UsageText: "kraftgo topic elect TOPIC[:PARTITION]... [flags]",
		Description: cmdline.Example("  kraftgo topic elect orders\n  kraftgo topic elect --all\n  kraftgo topic elect orders:3 --unclean") +
			"\n\nThe preferred replica of a partition is the first one in the column REPLICAS of 'kraftgo topic describe'. It becomes the leader\nagain if it is in sync.\n\nWith --unclean, a partition without a leader is led by the live replica with the most complete log. Records that\nare only on other replicas are lost.",
		Flags: connection.Flags(
			&cli.BoolFlag{Name: "unclean", Usage: "elect leaders for partitions that have none; this may lose records"},
			&cli.BoolFlag{Name: "all", Usage: "all partitions of all topics"}),
		Action: topicElect,
	}
}

func topicElect(c *cli.Context) error {
	words := c.Args().Slice()
	if c.Bool("all") != (len(words) == 0) {
		return fmt.Errorf("which topics? Either names, or --all. Usage: %s", c.Command.UsageText)
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		var partitions kadm.TopicsSet // nil: all
		if !c.Bool("all") {
			var err error
			if partitions, err = s.FindPartitions(words); err != nil {
				return err
			}
		}
		if c.Bool("unclean") {
			s.AdviseOfBackup(c.App.ErrWriter)
		}
		result, err := moves.ElectLeaders(s.Ctx, s.Cluster, partitions, c.Bool("unclean"))
		if err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "%d elected, %d %s no election\n", result.Elected, result.NotNeeded, plural.Pick(result.NotNeeded, "needs", "need"))
		return result.Err
	})
}
