package clustercmd

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/moving"
)

func drainCommand() *cli.Command {
	return &cli.Command{
		Name: "drain", Usage: "move all replicas off a broker", UsageText: "kraftgo node drain BROKER [flags]",
		Description: cmdline.Example("  kraftgo node drain 3 --watch") +
			"\n\nThe broker is cordoned first, and stays so until 'kraftgo node uncordon 3'. The replicas of a partition stay spread over the racks\nwhere possible. If the broker is down or was removed, its replicas are copied from others that are in sync.",
		Flags:  connection.Flags(moving.Flags()...),
		Action: exit.EndOnSignal(func(c *cli.Context) error { return drainOrDecommission(c, moves.Drain) }),
	}
}

func decommissionCommand() *cli.Command {
	return &cli.Command{
		Name: "decommission", Usage: "move all replicas off a broker, and remove it from the cluster", UsageText: "kraftgo node decommission BROKER --watch [flags]",
		Description: cmdline.Example("  kraftgo node decommission 3 --watch") +
			"\n\nIf the broker runs kraftgo, it stops when it is out of the cluster. Without --watch the command only starts the reassignments; run it\nagain when they are complete, to remove the broker.",
		Flags:  connection.Flags(moving.Flags()...),
		Action: exit.EndOnSignal(func(c *cli.Context) error { return drainOrDecommission(c, moves.Decommission) }),
	}
}

func drainOrDecommission(c *cli.Context, operation func(context.Context, *operate.Client, int32, moves.Options, func(moves.Event)) error) error {
	id, err := brokerArgument(c)
	if err != nil {
		return err
	}
	options, err := moving.Options(c)
	if err != nil {
		return err
	}
	connection.NoteDefaultProfile(c)
	return connection.WithSession(c, func(s *connection.Session) error {
		return operation(c.Context, s.Cluster, id, options, moving.Reporter(c, s, options))
	})
}
