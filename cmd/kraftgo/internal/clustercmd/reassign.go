package clustercmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/moving"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// ReassignCommand returns 'kraftgo reassign'.
func ReassignCommand() *cli.Command {
	return &cli.Command{
		Name:  "reassign",
		Usage: "reassign partitions: move replicas between brokers",
		Subcommands: []*cli.Command{
			{
				Name: "plan", Usage: "plan a reassignment: show which replicas to move, and why", UsageText: "kraftgo reassign plan [--drain BROKER]... [--spread] [--racks] [flags]",
				Description: cmdline.Example("  kraftgo reassign plan --spread --out plan.json\n  kraftgo reassign plan --drain 3 --topic orders") +
					"\n\nNothing is changed. Kafka's kafka-reassign-partitions can also read the file of --out.",
				Flags: connection.Flags(output.FormatFlag(),
					cmdline.RepeatedFlag("drain", "move all replicas off `BROKER`"),
					&cli.BoolFlag{Name: "spread", Usage: "give each broker its share of the bytes, replicas and leaders, for example after a new broker has joined"},
					&cli.BoolFlag{Name: "racks", Usage: "put the replicas of a partition on as many racks as there are"},
					cmdline.RepeatedFlag("topic", "plan for this `TOPIC` only"),
					&cli.StringFlag{Name: "out", Usage: "write the plan to `FILE`, for 'reassign apply'"},
					rateFlag()),
				Action: reassignPlan,
			},
			{
				Name: "apply", Usage: "execute a reassignment plan", UsageText: "kraftgo reassign apply FILE [flags]",
				Description: cmdline.Example("  kraftgo reassign apply plan.json --watch --throttle 20MB") +
					"\n\nFILE is '-' for standard input. Without --watch all reassignments start at once, and 'reassign status' shows their progress.\nlog_dirs in the plan chooses the log directory of each replica. A plan is refused if a partition has got other replicas since it was made.",
				Flags:  connection.Flags(moving.Flags()...),
				Action: exit.EndOnSignal(reassignApply),
			},
			{
				Name: "status", Usage: "show the reassignments in progress", UsageText: "kraftgo reassign status [flags]",
				Description: cmdline.Example("  kraftgo reassign status --format json"),
				Flags:       connection.Flags(output.FormatFlag()),
				Action:      reassignStatus,
			},
			{
				Name: "cancel", Usage: "cancel reassignments in progress; the partitions go back to the replicas that they had", UsageText: "kraftgo reassign cancel TOPIC[:PARTITION]... [flags]",
				Description: cmdline.Example("  kraftgo reassign cancel orders\n  kraftgo reassign cancel --all"),
				Flags:       connection.Flags(&cli.BoolFlag{Name: "all", Usage: "all reassignments in progress"}),
				Action:      reassignCancel,
			},
			{
				Name: "unthrottle", Usage: "remove replication throttles", UsageText: "kraftgo reassign unthrottle [flags]",
				Description: cmdline.Example("  kraftgo reassign unthrottle") +
					"\n\nRemoves the throttles that --throttle, or Kafka's kafka-reassign-partitions, has set on topics and on running brokers.\nReassignments in progress continue.",
				Flags:  connection.Flags(),
				Action: reassignUnthrottle,
			},
		},
	}
}

func rateFlag() cli.Flag {
	return &cli.StringFlag{Name: "rate", Value: "50MB", Usage: "estimate the time with this many `BYTES` per second into each broker"}
}

// planFile is the file that 'reassign plan' writes. Kafka's kafka-reassign-partitions reads and
// writes the same format.
type planFile struct {
	Version    int            `json:"version"`
	Partitions []plannedEntry `json:"partitions"`
	Planned    bool           `json:"planned"` // Kafka's tool ignores it; see moves.Options.IsPlanned
}

// plannedEntry is a partition in a planFile.
type plannedEntry struct {
	moves.Assignment
	PlannedFrom []int32 `json:"plannedFrom"` // its replicas when the plan was made; Kafka's tool ignores it
}

// planReport is a plan as 'reassign plan' prints it.
type planReport struct {
	Moves    []moves.Move         `json:"moves"`
	Problems []string             `json:"problems"`
	Bytes    int64                `json:"bytes"`
	Seconds  float64              `json:"seconds"` // an estimate for 'reassign apply --watch' at the rate of --rate
	Brokers  []moves.BrokerChange `json:"brokers"`
}

// newPlanReport returns the report about a plan. The parameter rate is how many bytes a second each
// broker receives.
func newPlanReport(p moves.Plan, rate int64) planReport {
	return planReport{
		Moves: append([]moves.Move{}, p.Moves...), Problems: append([]string{}, p.Problems...),
		Bytes: p.Bytes(), Seconds: p.EstimateSeconds(rate, moves.DefaultAtATime), Brokers: p.Brokers,
	}
}

func (r planReport) print(t *output.Table) {
	if len(r.Moves) > 0 {
		t.AddRow("TOPIC", "PARTITION", "FROM", "TO", "COPIES", "WHY")
	}
	for _, m := range r.Moves {
		t.AddRow(m.Topic, m.Partition, operate.FormatIDs(m.From), operate.FormatIDs(m.To), operate.FormatBytes(m.Bytes), m.Why)
	}
}

// printBrokers prints what each broker holds before and after the plan.
func (r planReport) printBrokers(w io.Writer) {
	for _, b := range r.Brokers {
		fmt.Fprintf(w, "broker %d: %s -> %s, %d -> %s, %d -> %s\n", b.Broker, operate.FormatBytes(b.Before.Bytes), operate.FormatBytes(b.After.Bytes),
			b.Before.Replicas, plural.Count(b.After.Replicas, "replica"), b.Before.Leaders, plural.Count(b.After.Leaders, "leader"))
	}
}

func reassignPlan(c *cli.Context) error {
	if err := output.CheckFormatAndNoArguments(c); err != nil {
		return err
	}
	goals := moves.Goals{Spread: c.Bool("spread"), Racks: c.Bool("racks"), Topics: cmdline.RepeatedValues(c, "topic")}
	for _, v := range cmdline.RepeatedValues(c, "drain") {
		id, err := strconv.ParseInt(v, 10, 32)
		if err != nil {
			return fmt.Errorf("--drain %s: want the id of a broker", v)
		}
		goals.Drain = append(goals.Drain, int32(id))
	}
	if len(goals.Drain) == 0 && !goals.Spread && !goals.Racks {
		return errors.New("what for? Give --drain BROKER, --spread or --racks")
	}
	rate, err := syntax.ParseBytes(c.String("rate"))
	if err != nil {
		return fmt.Errorf("--rate: %w", err)
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		plan, err := moves.PlanMoves(s.Ctx, s.Cluster, goals)
		if err != nil {
			return err
		}
		if name := c.String("out"); name != "" {
			file := planFile{Version: 1, Partitions: []plannedEntry{}, Planned: true}
			for i, a := range plan.Assignments() {
				file.Partitions = append(file.Partitions, plannedEntry{a, plan.Moves[i].From})
			}
			text, err := json.MarshalIndent(file, "", "  ")
			if err == nil {
				err = os.WriteFile(name, append(text, '\n'), 0o666)
			}
			if err != nil {
				return fmt.Errorf("write the plan: %w", err)
			}
		}
		report := newPlanReport(plan, rate)
		err = output.PrintData(c, report, report.print)
		report.printBrokers(c.App.ErrWriter)
		for _, p := range report.Problems {
			fmt.Fprintln(c.App.ErrWriter, "note:", p)
		}
		if topics := leftAloneIn(s, plan); len(topics) > 0 && (goals.Spread || goals.Racks) {
			fmt.Fprintf(c.App.ErrWriter, "note: the plan moves topics that were assigned by hand or have balance=never: %s; --topic limits it to others\n", operate.FormatNames(topics))
		}
		fmt.Fprintf(c.App.ErrWriter, "%s at %s/s into each broker\n", moving.PlanSummary(plan, rate, moves.DefaultAtATime), operate.FormatBytes(rate))
		return err
	})
}

// leftAloneIn returns the topics of a plan that the balancer would not move.
func leftAloneIn(s *connection.Session, plan moves.Plan) []string {
	b, _ := s.Cluster.Balancer(s.Ctx) // nil after an error; the plan is right without the note
	if b == nil {
		return nil
	}
	return slices.DeleteFunc(b.LeftAlone, func(topic string) bool {
		return !slices.ContainsFunc(plan.Moves, func(m moves.Move) bool { return m.Topic == topic })
	})
}

func reassignApply(c *cli.Context) error {
	plan, err := readPlan(c)
	if err != nil {
		return err
	}
	options, err := moving.Options(c)
	if err != nil {
		return err
	}
	connection.NoteDefaultProfile(c)
	return connection.WithSession(c, func(s *connection.Session) error {
		if err := checkPlanIsCurrent(s, plan); err != nil {
			return err
		}
		options.IsPlanned = plan.isPlanned
		if len(plan.dirs) == 0 {
			return moves.MoveReplicas(c.Context, s.Cluster, plan.assignments, options, moving.Reporter(c, s, options))
		}
		return applyWithDirs(c, s, plan, options)
	})
}

// checkPlanIsCurrent refuses a plan that would undo a later change of replicas, such as a higher replication factor.
func checkPlanIsCurrent(s *connection.Session, plan *givenPlan) error {
	if len(plan.moves) == 0 {
		return nil
	}
	now, err := s.Cluster.PartitionStates(s.Ctx)
	if i := slices.IndexFunc(plan.moves, func(m moves.Move) bool { return moves.IsOutdated(now, m) }); err == nil && i >= 0 {
		at := operate.TopicPartition{Topic: plan.moves[i].Topic, Partition: plan.moves[i].Partition}
		return exit.Refuse("nothing was moved, since the replicas of %s have changed since the plan was made; 'kraftgo reassign plan' makes a new one, and an entry without plannedFrom is not checked", at)
	}
	return err
}

// applyWithDirs carries out a plan that has log_dirs. The brokers learn the directories first, so that
// they create new replicas there.
func applyWithDirs(c *cli.Context, s *connection.Session, plan *givenPlan, options moves.Options) error {
	if err := moves.CheckReplicaDirs(s.Ctx, s.Cluster, plan.dirs); err != nil {
		return err
	}
	if err := moves.MoveReplicaDirs(s.Ctx, s.Cluster, plan.dirs); err != nil {
		return err
	}
	if err := moves.MoveReplicas(c.Context, s.Cluster, plan.assignments, options, moving.Reporter(c, s, options)); err != nil {
		return err
	}
	if !options.Wait {
		fmt.Fprintf(c.App.ErrWriter, "%s %s to the log %s that the plan names\n",
			plural.Count(len(plan.dirs), "replica"), plural.Pick(len(plan.dirs), "goes", "go"), plural.Pick(len(plan.dirs), "directory", "directories"))
		return nil
	}
	if err := moves.AwaitReplicaDirs(c.Context, s.Cluster, plan.dirs); err != nil {
		return err
	}
	fmt.Fprintf(c.App.ErrWriter, "%s %s in the log %s that the plan names\n",
		plural.Count(len(plan.dirs), "replica"), plural.Pick(len(plan.dirs), "is", "are"), plural.Pick(len(plan.dirs), "directory", "directories"))
	return nil
}

func reassignStatus(c *cli.Context) error {
	if err := output.CheckFormatAndNoArguments(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		moves, err := moves.UnderWay(s.Ctx, s.Cluster)
		if err != nil {
			return err
		}
		return output.PrintData(c, moves, func(t *output.Table) {
			if len(moves) == 0 {
				t.AddRow("nothing is being moved")
				return
			}
			t.AddRow("TOPIC", "PARTITION", "REPLICAS", "ADDING", "REMOVING", "IN SYNC", "COPIED")
			for _, m := range moves {
				t.AddRow(m.Topic, m.Partition, operate.FormatIDs(m.Replicas), operate.FormatIDs(m.Adding), operate.FormatIDs(m.Removing), operate.FormatIDs(m.InSync),
					operate.FormatBytes(m.Copied)+" of "+operate.FormatBytes(m.TotalBytes))
			}
		})
	})
}

func reassignCancel(c *cli.Context) error {
	words := c.Args().Slice()
	if c.Bool("all") != (len(words) == 0) {
		return fmt.Errorf("what? Either topics, or --all. Usage: %s", c.Command.UsageText)
	}
	connection.NoteDefaultProfile(c)
	return connection.WithSession(c, func(s *connection.Session) error {
		var partitions kadm.TopicsSet // nil: all
		if !c.Bool("all") {
			var err error
			if partitions, err = s.FindPartitions(words); err != nil {
				return err
			}
		}
		cancelled, err := moves.Cancel(s.Ctx, s.Cluster, partitions)
		if err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "cancelled %d\n", cancelled)
		// The moves are cancelled, so an error only leaves out the note.
		if isThrottled, _ := moves.IsThrottled(s.Ctx, s.Cluster); isThrottled {
			output.PrintNote(c, "a throttle stays until 'kraftgo reassign unthrottle' takes it away")
		}
		return nil
	})
}

func reassignUnthrottle(c *cli.Context) error {
	if _, err := cmdline.ReadNames(c, "argument", 0, 0); err != nil {
		return err
	}
	connection.NoteDefaultProfile(c)
	return connection.WithSession(c, func(s *connection.Session) error {
		brokers, topics, err := moves.RemoveThrottles(s.Ctx, s.Cluster)
		if err != nil {
			return err
		}
		if brokers+topics == 0 {
			fmt.Fprintln(c.App.Writer, "nothing is throttled")
			return nil
		}
		fmt.Fprintf(c.App.Writer, "took the throttle from %s and %s\n", plural.Count(brokers, "broker"), plural.Count(topics, "topic"))
		return nil
	})
}
