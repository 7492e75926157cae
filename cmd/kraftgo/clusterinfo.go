package main

import (
	"fmt"

	"github.com/urfave/cli/v2"
)

func clusterCommand() *cli.Command {
	return &cli.Command{
		Name:  "cluster",
		Usage: "show brokers, health and the metadata quorum; check disks, network and settings; collect a bug report; upgrade; recover; print a token for a new node",
		Subcommands: []*cli.Command{
			{
				Name: "info", Usage: "show the cluster's id, controller and brokers", UsageText: "kraftgo cluster info [flags]",
				Description: example("  kraftgo cluster info -b 127.0.0.1:9092"),
				Flags:       connectionFlags(formatFlag()),
				Action:      clusterInfo,
			},
			{
				Name: "quorum", Usage: "show the voters and observers of the metadata log", UsageText: "kraftgo cluster quorum [flags]",
				Description: example("  kraftgo cluster quorum --format json"),
				Flags:       connectionFlags(formatFlag()),
				Action:      clusterQuorum,
			},
			{
				Name: "members", Usage: "show every broker, fenced ones too (as 'node list')", UsageText: "kraftgo cluster members [flags]",
				Description: example("  kraftgo cluster members -b 127.0.0.1:9092"),
				Flags:       connectionFlags(formatFlag()),
				Action:      nodeList,
			},
			healthCommand(),
			checkCommand(),
			balanceCommand(),
			bundleCommand(),
			upgradeCommand(),
			recoverCommand(),
			tokenCommand(),
		},
	}
}

// checkFormatAndNoArguments returns an error if a command has arguments, or if --format is wrong.
func checkFormatAndNoArguments(c *cli.Context) error {
	if err := checkNoArguments(c); err != nil {
		return err
	}
	return checkFormat(c)
}

// checkNoArguments returns an error if the command has arguments.
func checkNoArguments(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over. Usage: %s", c.Args().First(), c.Command.UsageText)
	}
	return nil
}

func clusterInfo(c *cli.Context) error {
	if err := checkFormatAndNoArguments(c); err != nil {
		return err
	}
	return withSession(c, func(s *session) error {
		out, err := s.cluster.Summary(s.ctx)
		if err != nil {
			return err
		}
		return printData(c, out, func(t *table) {
			t.addRow("cluster", out.Cluster)
			t.addRow("controller", out.Controller)
			t.addRow("topics", out.Topics)
			t.addRow("partitions", out.Partitions)
			t.startTable()
			t.addRow("BROKER", "ADDRESS", "RACK")
			for _, b := range out.Brokers {
				t.addRow(b.ID, hostPort(b.Host, b.Port), b.Rack)
			}
		})
	})
}

func clusterQuorum(c *cli.Context) error {
	if err := checkFormatAndNoArguments(c); err != nil {
		return err
	}
	return withSession(c, func(s *session) error {
		out, err := s.cluster.Quorum(s.ctx)
		if err != nil {
			return err
		}
		return printData(c, out, func(t *table) {
			t.addRow("leader", out.Leader)
			t.addRow("epoch", out.Epoch)
			t.addRow("high watermark", out.HighWatermark)
			t.startTable()
			t.addRow("NODE", "ROLE", "LOG END", "LAG")
			for _, r := range out.Replicas {
				t.addRow(r.Node, r.Role, r.LogEnd, r.Lag)
			}
		})
	})
}
