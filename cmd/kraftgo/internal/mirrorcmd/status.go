package mirrorcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

const mirrorStatusHelp = `Example:

  kraftgo mirror status
  kraftgo mirror status old --watch

The exit code is 2 if a mirror has a problem, or the source has received records after a cutover. RECORDS counts offsets, and
BYTES is an estimate. With --format json, it prints one mirror if NAME is given and otherwise a list; with --watch, each
report is a line.`

// mirrorWatchInterval is the time between two requests of 'mirror status --watch'.
const mirrorWatchInterval = 2 * time.Second

// maxShownProblems is how many problems of a topic's partitions a table shows. JSON has all.
const maxShownProblems = 10

func mirrorListCommand() *cli.Command {
	return &cli.Command{
		Name: "list", Aliases: []string{"ls"}, Usage: "list the mirrors", UsageText: "kraftgo mirror list [flags]",
		Description: cmdline.Example("  kraftgo mirror list"),
		Flags:       connection.Flags(output.FormatFlag()),
		Action:      mirrorList,
	}
}

func mirrorStatusCommand() *cli.Command {
	return &cli.Command{
		Name: "status", Usage: "show the replication lag of each topic, and what is not copied", UsageText: "kraftgo mirror status [NAME] [--watch] [flags]",
		Description: mirrorStatusHelp,
		Flags:       connection.Flags(&cli.BoolFlag{Name: "watch", Usage: "keep running, and print the status again whenever it has changed"}, output.FormatFlag()),
		Action:      mirrorStatus,
	}
}

func mirrorList(c *cli.Context) error {
	if err := output.CheckFormatAndNoArguments(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		list, err := mirrors.List(s.Ctx, s.Cluster)
		if err != nil {
			return err
		}
		return output.PrintData(c, list, func(t *output.Table) {
			t.AddRow("MIRROR", "STATE", "SOURCE", "TOPICS", "GROUPS", "RECORDS BEHIND", "PROBLEMS")
			for _, m := range list {
				t.AddRow(m.Name, m.State, strings.Join(m.Servers, ","), len(m.TopicStates), m.GroupCount, m.RecordsBehind(), m.ProblemCount())
			}
		})
	})
}

// fetchMirrors returns the named mirror, or all if name is "". The result data is what --format json prints.
func fetchMirrors(ctx context.Context, cluster *operate.Client, name string) (list []mirrors.Mirror, data any, err error) {
	ctx, cancel := context.WithTimeout(ctx, connection.RequestTimeout)
	defer cancel()
	if name == "" {
		list, err = mirrors.List(ctx, cluster)
		return list, list, err
	}
	m, err := mirrors.Get(ctx, cluster, name)
	return []mirrors.Mirror{m}, m, err
}

func mirrorStatus(c *cli.Context) error {
	if _, err := cmdline.ReadNames(c, "mirror", 0, 1); err != nil {
		return err
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		if c.Bool("watch") {
			return watchMirrors(c, s)
		}
		list, data, err := fetchMirrors(c.Context, s.Cluster, c.Args().First())
		if err != nil {
			return err
		}
		if err := output.PrintData(c, data, func(t *output.Table) { addMirrors(t, list) }); err != nil {
			return err
		}
		for _, m := range list {
			if n := m.ProblemCount(); n > 0 {
				return exit.Refuse("mirror %s has %s", escape.Name(m.Name), plural.Count(n, "problem"))
			}
		}
		return nil
	})
}

// watchMirrors prints the status whenever it has changed. Only an error of the first request ends it, since
// an operator also watches while brokers restart.
func watchMirrors(c *cli.Context, s *connection.Session) error {
	var last any // the data or the error text that was printed last
	for {
		list, data, err := fetchMirrors(c.Context, s.Cluster, c.Args().First())
		if s.StopNotice(); err != nil {
			data = err.Error()
		}
		switch {
		case c.Context.Err() != nil:
			return nil
		case err != nil && last == nil:
			return err
		case reflect.DeepEqual(data, last):
		case err != nil:
			output.PrintNote(c, "kraftgo: %v; trying again", err)
		case c.String("format") == "json":
			e := json.NewEncoder(output.ForJSON(c))
			e.SetEscapeHTML(false)
			if err := e.Encode(data); err != nil {
				return err
			}
		default:
			t := output.NewTable(c)
			if last != nil {
				t.StartTable()
			}
			t.AddRow(time.Now().Format(time.DateTime))
			addMirrors(t, list)
			if err := t.Flush(); err != nil {
				return err
			}
		}
		last = data
		backoff.Sleep(c.Context, mirrorWatchInterval)
	}
}

func addMirrors(t *output.Table, list []mirrors.Mirror) {
	if len(list) == 0 {
		t.AddLine("there are no mirrors; 'kraftgo mirror create' makes one")
	}
	for i, m := range list {
		if i > 0 {
			t.StartTable()
		}
		addMirror(t, m)
	}
}

func addMirror(t *output.Table, m mirrors.Mirror) {
	t.AddRow("mirror", m.Name)
	t.AddRow("state", m.State)
	t.AddRow("source", fmt.Sprintf("%s (cluster %s)", strings.Join(m.Servers, ","), m.SourceCluster))
	t.AddRow("copies", escape.Line(m.Summary()))
	t.AddRow("groups", m.GroupCount)
	if s := m.Schemas; s != nil {
		t.AddRow("schemas", fmt.Sprintf("%s of %s, as of %s", plural.Count(s.Versions, "version"), plural.Count(s.Subjects, "subject"), s.CopiedAt.Format(time.DateTime+" UTC")))
	} else if m.Registry != "" && !m.State.IsWritable() {
		t.AddRow("schemas", "not all copied yet")
	}
	if len(m.TopicStates) > 0 {
		t.StartTable()
		t.AddRow("TOPIC", "STATE", "PARTITIONS", "RECORDS BEHIND", "BYTES", "TIME")
	}
	for _, topic := range m.TopicStates {
		if topic.State.IsWritable() {
			t.AddRow(topic.Topic, topic.State, topic.Partitions, "", "", "")
		} else {
			t.AddRow(topic.Topic, topic.State, topic.Partitions, topic.RecordsBehind, operate.FormatBytes(topic.BytesBehind), topic.TimeBehind())
		}
	}
	if m.ProblemCount()+len(m.NotCarried)+len(m.MissingUsers) > 0 {
		t.StartTable()
	}
	for _, problem := range m.Problems {
		t.AddLine("problem: %s", problem)
	}
	isShown := map[string]bool{} // the reasons of partitions that are not stopped
	for _, topic := range m.TopicStates {
		problems := slices.Clone(topic.Problems)
		for i, p := range problems {
			if isShown[p.Reason] {
				problems[i].Reason = "for a reason above"
			}
			isShown[p.Reason] = !p.IsStopped
		}
		addPartitionProblems(t, topic.Topic, problems, "is stopped", "is not copied now")
		if topic.LateRecords > 0 {
			t.AddLine("%s: the source has %s that this cluster lacks, past the offsets of the switch; stop its producers, and 'kraftgo topic copy' can bring the records",
				topic.Topic, plural.Count(topic.LateRecords, "record"))
			arguments := escape.Arguments([]string{topic.Topic, topic.Topic}, "-b", escape.Word(strings.Join(m.Servers, ",")), "--to-server THIS_CLUSTER --partition P --from offset:N")
			t.AddLine("%s: copy each partition with 'kraftgo topic copy' and the arguments '%s', where P:N is %s", topic.Topic, arguments, formatEnds(topic.Ends))
		}
		addAborted(t, topic, "was")
	}
	addOmissions(t, m.NotCarried, m.MissingUsers)
	addRiskyDefaults(t, m.RiskyDefaults)
}

// formatEnds returns the first offsets of a switch, each after its partition.
func formatEnds(ends []int64) string {
	var words []string
	for partition, end := range ends {
		if partition == maxShownProblems {
			words = append(words, "and more; --format json has all as ends")
			break
		}
		words = append(words, fmt.Sprint(partition, ":", end))
	}
	return strings.Join(words, ", ")
}

// addPartitionProblems prints the first problems of a topic. The last two parameters say what a problem
// means with IsStopped, and without.
func addPartitionProblems(t *output.Table, topic string, problems []mirrors.PartitionProblem, stopped, passing string) {
	for i, p := range problems {
		if i == maxShownProblems {
			t.AddLine("%s: %d more; --format json lists all", topic, len(problems)-i)
			return
		}
		meaning := passing
		if p.IsStopped {
			meaning = stopped
		}
		t.AddLine("%s %s: %s", operate.TopicPartition{Topic: topic, Partition: p.Partition}, meaning, p.Reason)
	}
}

// addAborted prints the transactions that a failover aborts. The parameter verb is "was" or "would be".
func addAborted(t *output.Table, topic mirrors.Topic, verb string) {
	for _, a := range topic.Aborted {
		t.AddLine("%s: the transaction of producer %d from offset %d %s aborted; the source may have committed it",
			operate.TopicPartition{Topic: topic.Topic, Partition: a.Partition}, a.ProducerID, a.FirstOffset, verb)
	}
}
