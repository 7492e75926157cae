package topiccmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/analysis"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

const analyzeHelp = `

Reads the most recent part of a topic as a read_committed consumer, and commits nothing. That part has up to a million offsets,
and fewer if they exceed about 500 MB. PLACE is start, end, offset:N or a time. The memory does not grow with the topic: beyond about 50,000 distinct keys,
figures about keys are estimates, and are shown with their bounds. All other counts are exact.

The exit code is 2 if a partition could not be read completely; advice does not change it.`

const (
	maxTopKeys = 1000
	// maxListedPartitions is how many partitions the table has. Of a larger topic it has the fullest.
	maxListedPartitions = 24
)

func analyzeCommand() *cli.Command {
	return &cli.Command{
		Name: "analyze", Usage: "count records and keys; find hot keys, skew, large records and tiny batches", UsageText: "kraftgo topic analyze NAME [flags]",
		Description: cmdline.Example("  kraftgo topic analyze orders\n  kraftgo topic analyze orders --from -1h --top 25\n  kraftgo topic analyze customers --all --format json") + analyzeHelp,
		Flags: connection.Flags(output.FormatFlag(),
			&cli.BoolFlag{Name: "all", Usage: "read the whole topic, as with --from start"},
			&cli.StringFlag{Name: "from", Usage: "begin at `PLACE`", DefaultText: "the most recent part"},
			&cli.StringFlag{Name: "until", Usage: "end before `PLACE`", DefaultText: "end"},
			&cli.IntFlag{Name: "top", Value: analysis.DefaultTopKeys, Usage: "show the `N` heaviest keys"}),
		Action: exit.EndOnSignal(topicAnalyze),
	}
}

func topicAnalyze(c *cli.Context) error {
	options, err := readAnalysisOptions(c)
	if err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		printedAt := time.Now()
		options.Progress = func(done, total int64) {
			s.StopNotice()
			if time.Since(printedAt) >= output.ProgressInterval && done < total {
				printedAt = time.Now()
				output.PrintNote(c, "read %s of %s offsets (%d%%)", plural.Thousands(done), plural.Thousands(total), 100*done/total)
			}
		}
		report, err := analysis.Analyze(c.Context, s.Client, options)
		if errors.Is(err, context.Canceled) {
			return errors.New("interrupted; --from chooses a shorter range")
		}
		if err != nil {
			return err
		}
		if err := output.PrintData(c, report, func(t *output.Table) { printAnalysis(t, report) }); err != nil {
			return err
		}
		if options.From == nil && options.Until == nil && !report.IsWhole() {
			output.PrintNote(c, "note: this is the most recent part of the topic; --all reads all of it")
		}
		if problems := report.Problems(); len(problems) > 0 {
			return exit.Refuse("the figures lack records of %s; see 'kraftgo cluster health'. %s", plural.Count(len(problems), "partition"), problems[0])
		}
		return nil
	})
}

func readAnalysisOptions(c *cli.Context) (o analysis.Options, err error) {
	topics, err := cmdline.ReadNames(c, "topic", 1, 1)
	if err != nil {
		return o, err
	}
	o.Topic = topics[0]
	o.TopKeys = c.Int("top")
	if o.TopKeys < 1 || o.TopKeys > maxTopKeys {
		return o, fmt.Errorf("--top %d: want a number from 1 to %d", o.TopKeys, maxTopKeys)
	}
	if o.From, err = readPosition(c, "from"); err != nil {
		return o, err
	}
	if o.Until, err = readPosition(c, "until"); err != nil {
		return o, err
	}
	if c.Bool("all") {
		if o.From != nil {
			return o, errors.New("--all and --from: give only one of them")
		}
		o.From = &operate.Position{Kind: operate.AtStart}
	}
	return o, output.CheckFormat(c)
}

// readPosition returns the position that a flag has; nil: it is not set.
func readPosition(c *cli.Context, flag string) (*operate.Position, error) {
	if !c.IsSet(flag) {
		return nil, nil
	}
	p, err := syntax.ParsePosition(c.String(flag), time.Now())
	if err != nil {
		return nil, fmt.Errorf("--%s %w", flag, err)
	}
	cmdline.NoteLocalTime(c, flag, c.String(flag))
	return &p, nil
}

func printAnalysis(t *output.Table, r *analysis.Report) {
	for _, f := range r.Facts() {
		if f.Detail != "" {
			f.Value += " (" + f.Detail + ")"
		}
		t.AddRow(strings.ToLower(f.Label), f.Value)
	}
	if r.Records == 0 {
		return
	}
	printPartitionShares(t, r)
	if len(r.Keys.Heaviest) > 0 {
		t.StartTable()
		t.AddRow("RECORDS", "SHARE", "PARTITION", "HEAVIEST KEYS")
		for _, k := range r.Keys.Heaviest {
			t.AddRow(k.Records.Range(), analysis.Percent(k.Share), k.Key.PartitionList(), keyText(k.Key))
		}
	}
	if len(r.Keys.SplitExamples) > 0 {
		t.StartTable()
		t.AddRow("PARTITIONS", "SOME KEYS IN SEVERAL PARTITIONS")
		for _, k := range r.Keys.SplitExamples {
			t.AddRow(k.PartitionList(), keyText(k))
		}
	}
	t.StartTable()
	for _, a := range r.Advice {
		t.AddLine("advice: %s", a.Text)
		t.AddLine("        %s", a.Next)
	}
	if len(r.Advice) == 0 {
		t.AddLine("%s", analysis.NoAdvice)
	}
}

func printPartitionShares(t *output.Table, r *analysis.Report) {
	list := slices.Clone(r.Partitions)
	if len(list) > maxListedPartitions {
		slices.SortStableFunc(list, func(a, b analysis.Partition) int { return cmp.Compare(b.Records, a.Records) })
		list = list[:maxListedPartitions]
	}
	t.StartTable()
	t.AddRow("PARTITION", "START", "END", "RECORDS", "SHARE", "SIZE")
	for _, p := range list {
		t.AddRow(p.Partition, p.Start, p.End, plural.Thousands(p.Records), analysis.Percent(float64(p.Records)/float64(r.Records)), operate.FormatBytes(p.Bytes))
	}
	if len(list) < len(r.Partitions) {
		t.AddLine("These are the fullest of %s; --format json has all.", plural.Count(len(r.Partitions), "partition"))
	}
}

func keyText(k analysis.Key) string {
	if len(k.Bytes) < k.Length {
		return fmt.Sprintf("%s... (%d bytes)", output.Quote(k.Bytes), k.Length)
	}
	return output.Quote(k.Bytes)
}
