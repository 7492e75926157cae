package main

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/plural"
)

func balanceCommand() *cli.Command {
	return &cli.Command{
		Name:        "balance",
		Usage:       "show, pause and resume the balancer, which moves replicas by itself",
		Description: example("  kraftgo cluster balance status"),
		Subcommands: []*cli.Command{
			{
				Name: "status", Usage: "show what the balancer does, and why", UsageText: "kraftgo cluster balance status [flags]",
				Description: example("  kraftgo cluster balance status"),
				Flags:       connectionFlags(formatFlag()),
				Action:      balanceStatus,
			},
			{
				Name: "pause", Usage: "begin no more moves", UsageText: "kraftgo cluster balance pause [flags]",
				Description: example("  kraftgo cluster balance pause") + "\n\nSets cluster.balance.enable=false for all brokers. Moves that are under way go on; 'kraftgo reassign cancel --all' ends them.",
				Flags:       connectionFlags(),
				Action:      func(c *cli.Context) error { return enableBalancer(c, false) },
			},
			{
				Name: "resume", Usage: "turn the balancer on", UsageText: "kraftgo cluster balance resume [flags]",
				Description: example("  kraftgo cluster balance resume") + "\n\nSets cluster.balance.enable=true for all brokers, also in a cluster that an earlier release has founded.",
				Flags:       connectionFlags(),
				Action:      func(c *cli.Context) error { return enableBalancer(c, true) },
			},
		},
	}
}

func noBalancer() error {
	return refuse("the cluster reports no balancer: its controller is being elected, or runs Apache Kafka or an older kraftgo. 'kraftgo reassign plan --spread' works with all of them")
}

func balanceStatus(c *cli.Context) error {
	if err := checkFormatAndNoArguments(c); err != nil {
		return err
	}
	return withSession(c, func(s *session) error {
		b, err := s.cluster.Balancer(s.ctx)
		if err != nil {
			return err
		} else if b == nil {
			return noBalancer()
		}
		return printData(c, b, func(t *table) {
			t.addRow(b.String())
			for _, p := range b.Problems {
				t.addRow(p)
			}
			if len(b.LeftAlone) > 0 {
				t.addRow(fmt.Sprintf("it leaves %s alone, which %s assigned by hand or %s balance=never: %s",
					plural.Count(len(b.LeftAlone), "topic"), plural.Pick(len(b.LeftAlone), "was", "were"), plural.Pick(len(b.LeftAlone), "has", "have"), operate.FormatNames(b.LeftAlone)))
			}
		})
	})
}

func enableBalancer(c *cli.Context, on bool) error {
	if err := checkNoArguments(c); err != nil {
		return err
	}
	return withChange(c, func(s *session) error {
		if b, err := s.cluster.Balancer(s.ctx); err == nil && b == nil {
			return noBalancer()
		}
		if err := s.cluster.EnableBalancer(s.ctx, on); err != nil {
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
