package clustercmd

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/servecmd"
)

// Command returns 'kraftgo cluster'.
func Command() *cli.Command {
	return &cli.Command{
		Name:  "cluster",
		Usage: "show brokers, health and the metadata quorum; check disks, network and settings; collect a bug report; upgrade; recover; print a token for a new node",
		Subcommands: []*cli.Command{
			{
				Name: "info", Usage: "show the cluster's id, controller and brokers", UsageText: "kraftgo cluster info [flags]",
				Description: cmdline.Example("  kraftgo cluster info -b 127.0.0.1:9092"),
				Flags:       connection.Flags(output.FormatFlag()),
				Action:      clusterInfo,
			},
			{
				Name: "quorum", Usage: "show the voters and observers of the metadata log", UsageText: "kraftgo cluster quorum [flags]",
				Description: cmdline.Example("  kraftgo cluster quorum --format json"),
				Flags:       connection.Flags(output.FormatFlag()),
				Action:      clusterQuorum,
			},
			{
				Name: "members", Usage: "show every broker, fenced ones too (as 'node list')", UsageText: "kraftgo cluster members [flags]",
				Description: cmdline.Example("  kraftgo cluster members -b 127.0.0.1:9092"),
				Flags:       connection.Flags(output.FormatFlag()),
				Action:      nodeList,
			},
			healthCommand(),
			checkCommand(),
			balanceCommand(),
			bundleCommand(),
			upgradeCommand(),
			servecmd.RecoverCommand(),
			servecmd.TokenCommand(),
		},
	}
}

func clusterInfo(c *cli.Context) error {
	if err := output.CheckFormatAndNoArguments(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		out, err := s.Cluster.Summary(s.Ctx)
		if err != nil {
			return err
		}
		return output.PrintData(c, out, func(t *output.Table) {
			t.AddRow("cluster", out.Cluster)
			t.AddRow("controller", out.Controller)
			t.AddRow("topics", out.Topics)
			t.AddRow("partitions", out.Partitions)
			t.StartTable()
			t.AddRow("BROKER", "ADDRESS", "RACK")
			for _, b := range out.Brokers {
				t.AddRow(b.ID, connection.HostPort(b.Host, b.Port), b.Rack)
			}
		})
	})
}

func clusterQuorum(c *cli.Context) error {
	if err := output.CheckFormatAndNoArguments(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		out, err := s.Cluster.Quorum(s.Ctx)
		if err != nil {
			return err
		}
		return output.PrintData(c, out, func(t *output.Table) {
			t.AddRow("leader", out.Leader)
			t.AddRow("epoch", out.Epoch)
			t.AddRow("high watermark", out.HighWatermark)
			t.StartTable()
			t.AddRow("NODE", "ROLE", "LOG END", "LAG")
			for _, r := range out.Replicas {
				t.AddRow(r.Node, r.Role, r.LogEnd, r.Lag)
			}
		})
	})
}
