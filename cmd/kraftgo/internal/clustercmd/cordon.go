package clustercmd

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

func cordonCommand() *cli.Command {
	return &cli.Command{
		Name: "cordon", Usage: "stop assigning new replicas to a broker", UsageText: "kraftgo node cordon BROKER [flags]",
		Description: cmdline.Example("  kraftgo node cordon 3") + "\n\nThe broker keeps the replicas that it has, and leads as before. If it is the controller, another broker becomes the controller.\nThe command sets cordoned.log.dirs=* on the broker.",
		Flags:       connection.Flags(output.FormatFlag()),
		Action:      func(c *cli.Context) error { return setCordon(c, true) },
	}
}

func uncordonCommand() *cli.Command {
	return &cli.Command{
		Name: "uncordon", Usage: "allow new replicas on a broker again", UsageText: "kraftgo node uncordon BROKER [flags]",
		Description: cmdline.Example("  kraftgo node uncordon 3") + "\n\nThe balancer then gives the broker its share, even if clients have emptied it or have taken its preferred leaderships.",
		Flags:       connection.Flags(output.FormatFlag()),
		Action:      func(c *cli.Context) error { return setCordon(c, false) },
	}
}

// cordonResult is what 'node cordon' and 'node uncordon' print.
type cordonResult struct {
	Broker   int32 `json:"broker"`
	Cordoned bool  `json:"cordoned"`
}

func setCordon(c *cli.Context, cordon bool) error {
	id, err := brokerArgument(c)
	if err != nil {
		return err
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		set, word := moves.Uncordon, "gets new replicas again"
		if cordon {
			set, word = moves.Cordon, "gets no new replicas"
		}
		if err := set(s.Ctx, s.Cluster, id); err != nil {
			return err
		}
		return output.PrintResult(c, cordonResult{id, cordon}, "broker %d %s", id, word)
	})
}
