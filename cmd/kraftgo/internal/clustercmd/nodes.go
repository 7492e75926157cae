package clustercmd

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/servecmd"
)

// NodeCommand returns 'kraftgo node'.
func NodeCommand() *cli.Command {
	return &cli.Command{
		Name:  "node",
		Usage: "list, describe, probe, cordon, drain and remove the nodes of a cluster",
		Subcommands: []*cli.Command{
			{
				Name: "list", Aliases: []string{"ls"}, Usage: "list brokers with their state and what they hold", UsageText: "kraftgo node list [flags]",
				Description: cmdline.Example("  kraftgo node list --format json"),
				Flags:       connection.Flags(output.FormatFlag()),
				Action:      nodeList,
			},
			{
				Name: "describe", Usage: "show a broker and the partitions it holds", UsageText: "kraftgo node describe BROKER [flags]",
				Description: cmdline.Example("  kraftgo node describe 2"),
				Flags:       connection.Flags(output.FormatFlag()),
				Action:      nodeDescribe,
			},
			servecmd.ProbeCommand(),
			cordonCommand(),
			uncordonCommand(),
			drainCommand(),
			decommissionCommand(),
			{
				Name: "remove", Usage: "unregister a broker that is permanently gone", UsageText: "kraftgo node remove BROKER [flags]",
				Description: cmdline.Example("  kraftgo node remove 3") + "\n\nThe broker must be down and hold no partition. With --force, it may still run and hold partitions: then it stops, and partitions\nthat no other broker holds are lost with its directory. If a node is started from that directory later, the cluster refuses it,\nunless it is started with --readmit.",
				Flags:       connection.Flags(output.FormatFlag(), &cli.BoolFlag{Name: "force", Usage: "remove the broker even if it runs or holds partitions"}),
				Action:      nodeRemove,
			},
		},
	}
}

// formatState returns the text for a broker's state in a table. The text also says if the broker
// does not answer, is cordoned or is set aside.
func formatState(b *operate.Broker) string {
	switch {
	case b.Unreachable:
		return string(b.State) + ", does not answer"
	case b.Cordoned:
		return string(b.State) + ", cordoned"
	case b.SetAside:
		return string(b.State) + ", demoted"
	}
	return string(b.State)
}

func nodeList(c *cli.Context) error {
	if err := output.CheckFormatAndNoArguments(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		survey, err := s.Cluster.Survey(s.Ctx)
		if err != nil {
			return err
		}
		if errors.Is(survey.QuorumErr, operate.ErrNoController) {
			fmt.Fprintf(c.App.ErrWriter, "kraftgo: %v. What follows may be out of date.\n", survey.QuorumErr)
		}
		s.Cluster.FindVersions(s.Ctx, survey.Brokers)
		s.Cluster.FindSizes(s.Ctx, survey.Brokers)
		return output.PrintData(c, survey.Brokers, func(t *output.Table) {
			// The column OFFLINE counts the broker's replicas whose partition has no leader.
			hasPods := slices.ContainsFunc(survey.Brokers, func(b *operate.Broker) bool { return b.Pod != "" })
			addRow := func(pod string, cells ...any) {
				if hasPods {
					cells = append(cells, pod)
				}
				t.AddRow(cells...)
			}
			addRow("POD", "BROKER", "ADDRESS", "RACK", "STATE", "QUORUM", "LEADS", "HOLDS", "OFFLINE", "VERSION", "BYTES", "RELEASE", "LEVEL")
			for _, b := range survey.Brokers {
				size, level := "", ""
				if b.MaxLevel > 0 {
					level = strconv.Itoa(int(b.MaxLevel))
				}
				if b.Bytes != nil {
					size = operate.FormatBytes(*b.Bytes)
				}
				addRow(b.Pod, b.ID, b.Address(), b.Rack, formatState(b), b.Quorum, b.Leads, b.ReplicaCount, b.LeaderlessReplicas, b.Version, size, b.Release, level)
			}
		})
	})
}

// brokerArgument returns the broker id that is the only argument of a command.
func brokerArgument(c *cli.Context) (int32, error) {
	if c.Args().Len() != 1 {
		return 0, fmt.Errorf("which broker? Usage: %s", c.Command.UsageText)
	}
	id, err := strconv.ParseInt(c.Args().First(), 10, 32)
	if err != nil || id < 0 {
		return 0, fmt.Errorf("%q is not a broker id; 'kraftgo node list' shows the ids", c.Args().First())
	}
	return int32(id), nil
}

// nodeDetail is the output of 'node describe'.
type nodeDetail struct {
	*operate.Broker
	Partitions []nodePartition `json:"partitions"`
}

type nodePartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Replicas  []int32 `json:"replicas"`
	InSync    []int32 `json:"inSync"`
}

func nodeDescribe(c *cli.Context) error {
	id, err := brokerArgument(c)
	if err != nil {
		return err
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		b, err := s.Cluster.Broker(s.Ctx, id)
		if err != nil {
			return err
		}
		s.Cluster.FindVersions(s.Ctx, []*operate.Broker{b})
		out := nodeDetail{Broker: b, Partitions: []nodePartition{}}
		for _, p := range b.Partitions {
			out.Partitions = append(out.Partitions, nodePartition{p.Topic, p.Partition, p.Leader, p.Replicas, p.ISR})
		}
		slices.SortFunc(out.Partitions, func(a, b nodePartition) int {
			if a.Topic != b.Topic {
				return slices.Compare([]byte(a.Topic), []byte(b.Topic))
			}
			return int(a.Partition - b.Partition)
		})
		return output.PrintData(c, out, func(t *output.Table) {
			t.AddRow("broker", b.ID)
			t.AddRow("address", b.Address())
			if b.Pod != "" {
				t.AddRow("pod", b.Pod)
			}
			t.AddRow("rack", b.Rack)
			t.AddRow("state", formatState(b))
			t.AddRow("quorum", b.Quorum)
			t.AddRow("leads", b.Leads)
			t.AddRow("holds", b.ReplicaCount)
			t.StartTable()
			t.AddRow("TOPIC", "PARTITION", "LEADER", "REPLICAS", "IN SYNC")
			for _, p := range out.Partitions {
				t.AddRow(p.Topic, p.Partition, p.Leader, fmt.Sprint(p.Replicas), fmt.Sprint(p.InSync))
			}
		})
	})
}

// removeResult is the output of 'node remove'.
type removeResult struct {
	Broker  int32 `json:"broker"`
	Removed bool  `json:"removed"`
}

func nodeRemove(c *cli.Context) error {
	id, err := brokerArgument(c)
	if err != nil {
		return err
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		if c.Bool("force") {
			s.AdviseOfBackup(c.App.ErrWriter)
		}
		err := s.Cluster.RemoveBroker(s.Ctx, id, c.Bool("force"))
		var inUse *operate.BrokerInUseError
		switch {
		case errors.As(err, &inUse) && inUse.Alive:
			return exit.Refuse("%w, or give --force, which stops it", err)
		case errors.As(err, &inUse):
			s.AdviseOfBackup(c.App.ErrWriter)
			return exit.Refuse("%w, or give --force and lose what only it holds", err)
		case err != nil:
			return err
		}
		return output.PrintResult(c, removeResult{id, true}, "broker %d is removed", id)
	})
}
