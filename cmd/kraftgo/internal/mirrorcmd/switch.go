package mirrorcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

const cutoverHelp = `Example:

  kraftgo mirror cutover old --dry-run
  kraftgo mirror cutover old
  kraftgo mirror cutover old orders payments
  kraftgo mirror cutover old --wait --timeout 10m

Stop the producers and consumers at the source first. The command refuses, with exit code 2, while the source still
grows, a transaction is open or a group still commits there. It waits until nothing is missing, compares both sides,
copies the last offsets of the groups, and makes the topics writable. Without TOPIC it takes all topics, and the mirror
follows no new ones. With --wait, start it before you stop the clients: it says which it still waits for.

It also refuses while a default for retention or compaction deletes more here than at the source, since a tool that
manages a topic may remove the override that protects it.

A schedule topic and its target are always taken together. Pause the schedule topic at the source; the command resumes
it here.

If it is interrupted, topics may stay in the state switching: repeat it, or go back with 'kraftgo mirror resume'.`

const failoverHelp = `Example:

  kraftgo mirror failover site-a --dry-run
  kraftgo mirror failover site-a --yes

For a source that is gone; otherwise use 'kraftgo mirror cutover'. The topics become writable with what has been copied,
and the rest is never copied. Open transactions are aborted, although the source may have committed them. The command
lists them, and the offset below which each partition is complete. Without --yes it shows that first, and asks.`

const mirrorVerifyHelp = `Example:

  kraftgo mirror verify old
  kraftgo mirror verify old orders

The brokers read again every batch that both sides have. The exit code is 2 if a partition differs or could not be compared.`

// maxQuiet is the longest time for which the controller watches a source within one request.
const maxQuiet = 15 * time.Second

// maxBootstrapServers is how many brokers the address for clients names.
const maxBootstrapServers = 3

func cutoverCommand() *cli.Command {
	return &cli.Command{
		Name: "cutover", Usage: "make mirrored topics writable, once they have caught up", UsageText: "kraftgo mirror cutover NAME [TOPIC...] [flags]",
		Description: cutoverHelp,
		Flags: connection.Flags(
			&cli.DurationFlag{Name: "quiet", Value: 2 * time.Second, Usage: "the source must not change for this `TIME`, at most " + maxQuiet.String()},
			&cli.BoolFlag{Name: "wait", Usage: "wait for the clients of the source to stop, instead of refusing"},
			&cli.DurationFlag{Name: "timeout", Usage: "give up if records are still missing after this `TIME`", DefaultText: "no limit"},
			&cli.BoolFlag{Name: "accept-defaults", Usage: "continue even if a default of the brokers here deletes more than the source's"},
			&cli.BoolFlag{Name: "dry-run", Usage: "check once, and change nothing"},
			output.FormatFlag()),
		Action: exit.EndOnSignal(mirrorCutover),
	}
}

func failoverCommand() *cli.Command {
	return &cli.Command{
		Name: "failover", Usage: "make mirrored topics writable without their source", UsageText: "kraftgo mirror failover NAME [TOPIC...] [flags]",
		Description: failoverHelp,
		Flags: connection.Flags(
			&cli.BoolFlag{Name: "yes", Usage: "do not ask"},
			&cli.DurationFlag{Name: "timeout", Usage: "give up if partitions here still have no leader after this `TIME`", DefaultText: "no limit"},
			&cli.BoolFlag{Name: "dry-run", Usage: "only show what the topics would have"},
			output.FormatFlag()),
		Action: exit.EndOnSignal(mirrorFailover),
	}
}

func mirrorVerifyCommand() *cli.Command {
	return &cli.Command{
		Name: "verify", Usage: "compare mirrored topics with their source, batch by batch", UsageText: "kraftgo mirror verify NAME [TOPIC...] [flags]",
		Description: mirrorVerifyHelp, Flags: connection.Flags(output.FormatFlag()), Action: exit.EndOnSignal(mirrorVerify),
	}
}

// withMirror is connection.WithChange for commands that may run for hours, and therefore do not use
// the session's context. It looks the mirror up first, so that a cluster without a controller ends
// the command.
func withMirror(c *cli.Context, name string, do func(*connection.Session) error) error {
	return connection.WithChange(c, func(s *connection.Session) error {
		if _, err := mirrors.Get(s.Ctx, s.Cluster, name); err != nil {
			return err
		}
		s.StopNotice()
		return do(s)
	})
}

// switchResult is what 'mirror cutover' and 'mirror failover' print.
type switchResult struct {
	mirrors.Switch
	DryRun           bool   `json:"dryRun"`
	BootstrapServers string `json:"bootstrapServers"` // of this cluster
}

// switchFunc is [mirrors.CutOver] or [mirrors.FailOver].
type switchFunc func(context.Context, *operate.Client, string, mirrors.CutOverOptions) (mirrors.Switch, error)

// runSwitch calls do within --timeout, and prints what it waits for.
func runSwitch(c *cli.Context, s *connection.Session, do switchFunc, name string, o mirrors.CutOverOptions) (switchResult, error) {
	ctx, cancel := c.Context, func() {}
	if limit := c.Duration("timeout"); limit < 0 {
		return switchResult{}, fmt.Errorf("--timeout %s: want a time above 0, or 0 for no limit", limit)
	} else if limit > 0 {
		ctx, cancel = context.WithTimeout(ctx, limit)
	}
	defer cancel()
	var printedAt time.Time
	var waiting []string
	o.OnWait = func(now []string) {
		if waiting = now; time.Since(printedAt) >= output.ProgressInterval {
			printedAt = time.Now()
			output.PrintNote(c, "waiting: %s", operate.FormatNames(waiting))
		}
	}
	result, err := do(ctx, s.Cluster, name, o)
	if err != nil && ctx.Err() != nil {
		reason := "interrupted"
		if c.Context.Err() == nil {
			reason = fmt.Sprintf("not done after %s", c.Duration("timeout"))
		}
		if len(waiting) > 0 {
			reason += ": " + escape.Line(operate.FormatNames(waiting))
		}
		err = exit.Refuse("%s. Topics may be in the state switching: repeat the command, or go back with 'kraftgo mirror resume %s'", reason, escape.Argument(name))
	}
	if err != nil {
		return switchResult{}, err
	}
	return switchResult{result, o.DryRun, bootstrapServers(c.Context, s)}, nil
}

// bootstrapServers returns a value of bootstrap.servers for the listener that the session uses.
func bootstrapServers(ctx context.Context, s *connection.Session) string {
	ctx, cancel := context.WithTimeout(ctx, connection.RefusalTimeout)
	defer cancel()
	m, err := s.Admin.BrokerMetadata(ctx)
	if err != nil || len(m.Brokers) == 0 {
		return strings.Join(s.Servers, ",")
	}
	var list []string
	for _, b := range m.Brokers[:min(len(m.Brokers), maxBootstrapServers)] {
		list = append(list, connection.HostPort(b.Host, b.Port))
	}
	return strings.Join(list, ",")
}

// printSwitch prints a result, with addTopics for its topics. It returns an error unless the switch has
// succeeded, or would succeed now.
func printSwitch(c *cli.Context, r switchResult, addTopics func(*output.Table, switchResult)) error {
	err := output.PrintData(c, r, func(t *output.Table) {
		for _, text := range r.Refusals {
			t.AddLine("refused: %s", text)
		}
		for _, text := range r.Waiting {
			t.AddLine("not ready: %s", text)
		}
		isReady := len(r.Refusals)+len(r.Waiting) == 0
		if isReady {
			addTopics(t, r)
		}
		for _, text := range r.Warnings {
			t.AddLine("warning: %s", escape.Line(text))
		}
		if !isReady {
			return
		}
		if addOmissions(t, r.NotCarried, r.MissingUsers); !r.DryRun {
			t.AddLine("start the producers and consumers with bootstrap.servers=%s", r.BootstrapServers)
		}
	})
	switch {
	case err != nil:
		return err
	case len(r.Refusals) > 0:
		return exit.Refuse("no topic was made writable: %s", escape.Line(r.Refusals[0]))
	case len(r.Waiting) > 0:
		return exit.Refuse("nothing was changed, and without --dry-run the command would wait: %s", escape.Line(r.Waiting[0]))
	}
	return nil
}

func mirrorCutover(c *cli.Context) error {
	name, topics, err := mirrorArguments(c, true)
	if err != nil {
		return err
	}
	o := mirrors.CutOverOptions{Topics: topics, Quiet: c.Duration("quiet"), DryRun: c.Bool("dry-run"), Wait: c.Bool("wait"), AcceptDefaults: c.Bool("accept-defaults")}
	if o.Wait && o.DryRun {
		return errors.New("--dry-run checks once, and --wait repeats: give only one of them")
	}
	if o.Quiet <= 0 || o.Quiet > maxQuiet {
		return fmt.Errorf("--quiet %s: want a time above 0, and at most %s", o.Quiet, maxQuiet)
	}
	return withMirror(c, name, func(s *connection.Session) error {
		result, err := runSwitch(c, s, mirrors.CutOver, name, o)
		if err != nil {
			return err
		}
		return printSwitch(c, result, addCutover)
	})
}

func addCutover(t *output.Table, r switchResult) {
	if r.DryRun {
		t.AddLine("the source is quiet, and nothing is missing; the same command without --dry-run makes the topics writable")
		return
	}
	for _, topic := range r.Topics {
		if topic.State == mirrors.StateFailedOver {
			t.AddLine("topic %s is writable since its failover, and may lack records", topic.Topic)
		} else {
			t.AddLine("topic %s is writable", topic.Topic)
		}
	}
	for _, group := range r.Groups {
		if slices.ContainsFunc(r.NotCarried, func(o mirrors.Omitted) bool { return o.Kind == "group" && o.Name == group }) {
			t.AddLine("group %s goes on here; read what is not copied for it below", escape.Name(group))
		} else {
			t.AddLine("group %s goes on where it has stopped", escape.Name(group))
		}
	}
}

func mirrorFailover(c *cli.Context) error {
	name, topics, err := mirrorArguments(c, true)
	if err != nil {
		return err
	}
	if c.Bool("dry-run") && c.Bool("yes") {
		return errors.New("--dry-run changes nothing, and --yes does: give only one of them")
	}
	return withMirror(c, name, func(s *connection.Session) error {
		attempt := func(dryRun bool) (switchResult, error) {
			return runSwitch(c, s, mirrors.FailOver, name, mirrors.CutOverOptions{Topics: topics, DryRun: dryRun})
		}
		if !c.Bool("yes") {
			shown, err := attempt(true)
			if err != nil {
				return err
			}
			if err := printSwitch(c, shown, addFailover); err != nil || c.Bool("dry-run") {
				return err
			}
			if !terminal.IsTypedByHand(c) {
				return errors.New("nothing was changed; --yes fails over, and gives up what has not been copied")
			}
			if !askUntilSignal(c, s, "What has not been copied is given up. Type the name of the mirror to fail over: ", name) {
				return errors.New("nothing was changed")
			}
			now, err := attempt(true)
			if err != nil {
				return err
			}
			if len(now.Refusals)+len(now.Waiting) == 0 && !slices.Equal(now.TopicNames(), shown.TopicNames()) {
				return exit.Refuse("nothing was changed, since the mirror has other topics than were shown; run the command again")
			}
		}
		result, err := attempt(false)
		if err != nil {
			return err
		}
		return printSwitch(c, result, addFailover)
	})
}

// askUntilSignal is Ask for a command in exit.EndOnSignal, where Ctrl-C does not end the process.
func askUntilSignal(c *cli.Context, s *connection.Session, question, word string) bool {
	answer := make(chan bool, 1)
	go func() { answer <- s.Ask(c, bufio.NewReader(c.App.Reader), question, word) }()
	select {
	case isConfirmed := <-answer:
		return isConfirmed
	case <-c.Context.Done():
		return false
	}
}

func addFailover(t *output.Table, r switchResult) {
	t.AddRow("TOPIC", "PARTITION", "COMPLETE BELOW OFFSET")
	for _, topic := range r.Topics {
		for partition, end := range topic.Ends {
			t.AddRow(topic.Topic, partition, end)
		}
	}
	t.StartTable()
	verb, state := "was", "writable now"
	if r.DryRun {
		verb, state = "would be", "would become writable"
	}
	for _, topic := range r.Topics {
		addAborted(t, topic, verb)
	}
	t.AddLine("%s: %s", state, plural.Count(len(r.Topics), "topic"))
}

func mirrorVerify(c *cli.Context) error {
	name, topics, err := mirrorArguments(c, true)
	if err != nil {
		return err
	}
	return withMirror(c, name, func(s *connection.Session) error {
		printedAt := time.Now()
		list, err := mirrors.Verify(c.Context, s.Cluster, name, topics, func(list []mirrors.Comparison) {
			if time.Since(printedAt) < output.ProgressInterval {
				return
			}
			printedAt = time.Now()
			bytes, pending := int64(0), 0
			for _, topic := range list {
				bytes, pending = bytes+topic.Bytes, pending+topic.Pending
			}
			output.PrintNote(c, "%s compared, %s to go", operate.FormatBytes(bytes), plural.Count(pending, "partition"))
		})
		if err != nil {
			return err
		}
		if err := output.PrintData(c, list, func(t *output.Table) { addMirrorComparisons(t, list) }); err != nil {
			return err
		}
		for _, topic := range list {
			if slices.ContainsFunc(topic.Differences, func(p mirrors.PartitionProblem) bool { return p.IsStopped }) {
				return exit.Refuse("topic %s differs from its source. Until its cut-over, 'kraftgo topic delete %s' on this cluster makes the mirror copy it again", escape.Name(topic.Topic), escape.Argument(topic.Topic))
			}
		}
		if slices.ContainsFunc(list, func(topic mirrors.Comparison) bool { return len(topic.Differences) > 0 }) {
			return exit.Refuse("some partitions could not be compared; repeat the command when the source and their brokers here answer")
		}
		return nil
	})
}

func addMirrorComparisons(t *output.Table, list []mirrors.Comparison) {
	t.AddRow("TOPIC", "BATCHES", "BYTES", "RESULT")
	for _, topic := range list {
		result := "equal"
		for _, p := range topic.Differences {
			if result = "incomplete"; p.IsStopped {
				result = "differs"
				break
			}
		}
		t.AddRow(topic.Topic, topic.Batches, operate.FormatBytes(topic.Bytes), result)
	}
	for _, topic := range list {
		addPartitionProblems(t, topic.Topic, topic.Differences, "differs", "was not compared")
	}
}
