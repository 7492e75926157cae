package recordcmd

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/rights"
	"github.com/kraftgo/kraftgo/replication/schedule"
)

// This file has the flags of 'kraftgo produce' for schedule topics.

// inputFlags are the flags with which the records of a run come from its input.
var inputFlags = []string{"file", "input", "key-separator"}

// cancelsOneKey reports whether the flags describe a whole cancellation. The command then reads no input: with an
// empty one it would succeed, and cancel nothing.
func cancelsOneKey(c *cli.Context) bool {
	return c.Bool("cancel") && !slices.ContainsFunc(inputFlags, c.IsSet)
}

func hasTimerFlags(c *cli.Context) bool {
	return c.Bool("cancel") || slices.ContainsFunc([]string{"deliver-at", "deliver-after", "timer-id"}, c.IsSet)
}

func checkTimerFlags(c *cli.Context, mayHaveKeys bool) error {
	hasTime := c.IsSet("deliver-at") || c.IsSet("deliver-after")
	switch {
	case c.IsSet("deliver-at") && c.IsSet("deliver-after"):
		return errors.New("--deliver-at and --deliver-after: give only one of them")
	case c.Bool("cancel") && hasTime:
		return errors.New("--cancel takes no time; to move a timer, send it again with its --timer-id and without --cancel")
	case c.Bool("cancel") && !c.IsSet("timer-id") && c.String("input") != "json": // a JSON line may have the header
		return errors.New("--cancel needs the --key and the --timer-id of the timer")
	case c.IsSet("timer-id") && c.String("timer-id") == "":
		return errors.New("--timer-id is empty")
	case c.IsSet("timer-id") && !mayHaveKeys:
		return errors.New("--timer-id needs a key, by which later records reach the timer's partition: give --key or --key-separator")
	}
	return nil
}

// timerHeaders returns the headers that the flags stand for.
func timerHeaders(c *cli.Context, mayHaveKeys bool) (headers []kgo.RecordHeader, _ error) {
	if err := checkTimerFlags(c, mayHaveKeys); err != nil {
		return nil, err
	}
	add := func(name, value string) { headers = append(headers, kgo.RecordHeader{Key: name, Value: []byte(value)}) }
	// Times are rounded up to milliseconds, so that no record is early.
	const roundUp = time.Millisecond - 1
	if c.IsSet("deliver-at") {
		at, err := cmdline.ReadDueTime(c, "deliver-at")
		if err != nil {
			return nil, err
		}
		add(schedule.HeaderAt, strconv.FormatInt(at.Add(roundUp).UnixMilli(), 10))
	}
	if c.IsSet("deliver-after") {
		delay, err := syntax.ParseDelay(c.String("deliver-after"))
		if err != nil {
			return nil, fmt.Errorf("--deliver-after %w", err)
		}
		add(schedule.HeaderAfter, strconv.FormatInt((delay+roundUp).Milliseconds(), 10))
	}
	if c.IsSet("timer-id") {
		add(schedule.HeaderID, c.String("timer-id"))
	}
	if c.Bool("cancel") {
		add(schedule.HeaderCancel, "true")
	}
	return headers, nil
}

// checkScheduleTopic refuses timers for an ordinary topic, whose consumers would get them at once. A broker
// does not do that reliably: it only samples compressed batches, and Apache Kafka knows no timers.
func checkScheduleTopic(c *cli.Context, s *connection.Session, topic string) error {
	target, err := s.Cluster.ScheduleTarget(s.Ctx, topic)
	switch {
	case target != "":
		c.App.Metadata[rights.ScheduleTarget] = target
		return nil
	case !hasTimerFlags(c):
		return nil
	case err != nil:
		return err
	}
	return operate.RefuseOrdinaryTopic(topic)
}
