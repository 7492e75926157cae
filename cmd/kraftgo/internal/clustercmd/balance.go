package clustercmd

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

func balanceCommand() *cli.Command {
	return &cli.Command{
		Name:        "balance",
		Usage:       "show, pause and resume the balancer, which reassigns replicas automatically",
		Description: cmdline.Example("  kraftgo cluster balance status"),
		Subcommands: []*cli.Command{
			{
				Name: "status", Usage: "show what the balancer does, and why", UsageText: "kraftgo cluster balance status [flags]",
				Description: cmdline.Example("  kraftgo cluster balance status"),
				Flags:       connection.Flags(output.FormatFlag()),
				Action:      balanceStatus,
			},
			{
				Name: "pause", Usage: "start no more reassignments", UsageText: "kraftgo cluster balance pause [flags]",
				Description: cmdline.Example("  kraftgo cluster balance pause") + "\n\nSets cluster.balance.enable=false for all brokers. Reassignments in progress continue; 'kraftgo reassign cancel --all' cancels them.",
				Flags:       connection.Flags(),
				Action:      func(c *cli.Context) error { return enableBalancer(c, false) },
			},
			{
				Name: "resume", Usage: "turn the balancer on", UsageText: "kraftgo cluster balance resume [flags]",
				Description: cmdline.Example("  kraftgo cluster balance resume") + "\n\nSets cluster.balance.enable=true for all brokers, also in a cluster that an earlier release created.",
				Flags:       connection.Flags(),
				Action:      func(c *cli.Context) error { return enableBalancer(c, true) },
			},
		},
	}
}

func noBalancer() error {
	return exit.Refuse("the cluster reports no balancer: its controller is being elected, or runs Apache Kafka or an older kraftgo. 'kraftgo reassign plan --spread' works with all of them")
}

func balanceStatus(c *cli.Context) error {
	if err := output.CheckFormatAndNoArguments(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		b, err := s.Cluster.Balancer(s.Ctx)
		if err != nil {
			return err
		} else if b == nil {
			return noBalancer()
		}
		return output.PrintData(c, b, func(t *output.Table) {
			t.AddRow(b.String())
			for _, p := range b.Problems {
				t.AddRow(p)
			}
			if len(b.LeftAlone) > 0 {
				t.AddRow(fmt.Sprintf("it leaves %s alone, which %s assigned by hand or %s balance=never: %s",
					plural.Count(len(b.LeftAlone), "topic"), plural.Pick(len(b.LeftAlone), "was", "were"), plural.Pick(len(b.LeftAlone), "has", "have"), operate.FormatNames(b.LeftAlone)))
			}
		})
	})
}

func enableBalancer(c *cli.Context, on bool) error {
	if err := cmdline.CheckNoArguments(c); err != nil {
		return err
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		if b, err := s.Cluster.Balancer(s.Ctx); err == nil && b == nil {
			return noBalancer()
		}
		if err := moves.EnableBalancer(s.Ctx, s.Cluster, on); err != nil {
			return err
		}
		text := "the balancer is paused; 'kraftgo cluster balance resume' turns it on again"
		if on {
			text = "the balancer is on"
		}
		_, err := fmt.Fprintln(c.App.Writer, text)
		return err
	})
}
