package moving

import (
	"fmt"
	"io"
	"math"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// Flags returns the flags of a command that moves replicas: its own, and then those that
// all such commands have.
func Flags(own ...cli.Flag) []cli.Flag {
	return append(own,
		&cli.BoolFlag{Name: "watch", Usage: "wait until all reassignments are complete, and show progress; after Ctrl-C those in progress continue"},
		&cli.IntFlag{
			Name: "at-a-time", Value: moves.DefaultAtATime, Usage: "with --watch, move at most this many large `PARTITIONS` at a time, and small ones beside them",
			// Checked before the command sends a request. A drain first cordons its broker, and a
			// wrong value that was found later would leave the broker cordoned.
			Action: func(_ *cli.Context, n int) error {
				if n < 1 {
					return fmt.Errorf("--at-a-time %d: want a number from 1", n)
				}
				return nil
			},
		},
		&cli.StringFlag{
			Name: "throttle", Usage: "throttle replication to this many `BYTES` per second out of each broker, and into each. With --watch, the throttle is removed when all reassignments are complete; otherwise, or after Ctrl-C or an error, 'reassign unthrottle' removes it",
			// Checked before the command sends a request. A drain first cordons its broker, and a
			// wrong value that was found later would leave the broker cordoned.
			Action: func(_ *cli.Context, value string) error {
				_, err := ThrottleRate(value)
				return err
			},
		})
}

// ThrottleRate returns the bytes a second for a value of --throttle, or 0 if it is empty.
func ThrottleRate(value string) (int64, error) {
	if value == "" {
		return 0, nil
	}
	rate, err := syntax.ParseBytes(value)
	if err != nil {
		return 0, fmt.Errorf("--throttle: %w", err)
	}
	return rate, nil
}

// Options returns the values of the flags that Flags adds.
func Options(c *cli.Context) (moves.Options, error) {
	rate, err := ThrottleRate(c.String("throttle"))
	return moves.Options{Wait: c.Bool("watch"), AtATime: c.Int("at-a-time"), BytesPerSecond: rate}, err
}

// defaultRate is the rate that an estimate assumes if no flag gives one. It is how many bytes a
// second each broker receives.
const defaultRate = 50e6

// Reporter returns a function that prints the steps of moves and drains on standard error.
func Reporter(c *cli.Context, s *connection.Session, o moves.Options) func(moves.Event) {
	return func(event moves.Event) {
		switch event.(type) {
		case moves.DrainStarted, moves.WaitStarted:
			// The session would soon print a notice that the cluster has not answered yet. This
			// notice is not needed, since events show the progress from now on.
			s.StopNotice()
		}
		PrintEvent(c.App.ErrWriter, event, o)
	}
}

// PrintEvent prints a step of a move or of a drain.
func PrintEvent(w io.Writer, event moves.Event, o moves.Options) {
	switch e := event.(type) {
	case moves.DrainStarted:
		if e.NotCordoned {
			fmt.Fprintf(w, "note: this cluster cannot cordon broker %d, so that new topics may still come to it\n", e.Broker)
		}
	case moves.DrainPlanned:
		rate := o.BytesPerSecond
		if rate == 0 {
			rate = defaultRate
		}
		fmt.Fprintf(w, "broker %d holds %s: %s\n", e.Broker, plural.Count(e.Replicas, "replica"), PlanSummary(e.Plan, rate, o.AtATime))
	case moves.BrokerDrained:
		fmt.Fprintf(w, "broker %d holds nothing\n", e.Broker)
	case moves.BrokerDecommissioned:
		fmt.Fprintf(w, "broker %d holds nothing, and is out of the cluster\n", e.Broker)
	case moves.ThrottleSet:
		fmt.Fprintf(w, "at most %s/s are copied from each of the brokers %s, and at most as much to each of them\n", operate.FormatBytes(e.BytesPerSecond), operate.FormatIDs(e.Brokers))
	case moves.ThrottleRemains:
		fmt.Fprintf(w, "the throttle of %s/s stays until 'kraftgo reassign unthrottle' takes it away\n", operate.FormatBytes(e.BytesPerSecond))
	case moves.NothingToMove:
		fmt.Fprintln(w, "nothing is to be moved")
	case moves.MovesBegun:
		fmt.Fprintf(w, "%s %s being moved; 'kraftgo reassign status' shows how far %s\n",
			plural.Count(e.Partitions, "partition"), plural.Pick(e.Partitions, "is", "are"), plural.Pick(e.Partitions, "it is", "they are"))
	case moves.MoveProgress:
		printMoveProgress(w, e)
	case moves.MovesDone:
		fmt.Fprintf(w, "%d of %s moved\n", e.Moved, plural.Count(e.Total, "partition"))
		if e.Elsewhere > 0 {
			fmt.Fprintf(w, "%d of them %s other replicas than planned, since the cluster has replaced brokers that were lost meanwhile\n", e.Elsewhere, plural.Pick(e.Elsewhere, "has", "have"))
		}
	}
}

func printMoveProgress(w io.Writer, p moves.MoveProgress) {
	copied := ""
	if p.AllBytes >= 0 {
		copied = fmt.Sprintf(", %s of %s copied", operate.FormatBytes(p.AllCopied), operate.FormatBytes(p.AllBytes))
	}
	if p.TimeLeft > 0 {
		copied += fmt.Sprintf(", about %s left", p.TimeLeft)
	}
	fmt.Fprintf(w, "%d of %s moved, %d under way%s\n", p.Moved, plural.Count(p.Total, "partition"), p.UnderWay, copied)
	if p.Uncopyable > 0 {
		fmt.Fprintf(w, "%d of these cannot be copied: no replica is alive that has all records; 'kraftgo cluster health' names them, and the next step\n", p.Uncopyable)
	}
}

// PlanSummary returns a text about a plan: how many partitions change, how many bytes are copied,
// and how long that takes if each broker receives bytesPerSecond.
func PlanSummary(p moves.Plan, bytesPerSecond int64, atATime int) string {
	d := time.Duration(math.Ceil(p.EstimateSeconds(bytesPerSecond, atATime))) * time.Second
	return fmt.Sprintf("%s %s, %s are copied, about %s",
		plural.Count(len(p.Moves), "partition"), plural.Pick(len(p.Moves), "changes", "change"), operate.FormatBytes(p.Bytes()), d)
}
