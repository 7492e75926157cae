package topiccmd

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/compare"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/rights"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

const compareHelp = `

Reads every replica as a read_committed consumer, while clients keep running. In a compacted topic it compares the newest record of each
key, in other topics every record. Without a topic it compares all compacted topics, the internal ones too. The exit code is 1 if
replicas differ or cannot be read. With --format json, keys are in base64.

The majority is not always right, so you choose the replica to replace. --copy-again deletes it, and waits until the broker has
copied the partition again. Records that only this replica had are lost.`

func compareCommand() *cli.Command {
	return &cli.Command{
		Name: "compare", Usage: "find replicas that differ, and copy one again", UsageText: "kraftgo topic compare [TOPIC[:PARTITION]...] [flags]",
		Description: cmdline.Example("  kraftgo topic compare\n  kraftgo topic compare orders prices:3\n  kraftgo topic compare prices:3 --copy-again 2 --from 1") + compareHelp,
		Flags: connection.Flags(output.FormatFlag(),
			&cli.IntFlag{Name: "copy-again", Usage: "do not compare: replace the replica of one partition on `BROKER` by a new copy", DefaultText: "none"},
			&cli.IntFlag{Name: "from", Usage: "with --copy-again, copy the replica on `BROKER`, which leads meanwhile", DefaultText: "the leader, or the next in-sync replica"}),
		Action: exit.EndOnSignal(topicCompare),
	}
}

func topicCompare(c *cli.Context) error {
	words, err := cmdline.ReadNames(c, "topic", 0, -1)
	if err != nil {
		return err
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	if c.IsSet("copy-again") {
		return copyAgain(c, words)
	}
	if c.IsSet("from") {
		return errors.New("--from needs --copy-again BROKER")
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		printedAt := time.Now()
		options := compare.Options{Progress: func(done, total int) {
			s.StopNotice()
			if time.Since(printedAt) >= output.ProgressInterval && done < total {
				printedAt = time.Now()
				fmt.Fprintf(c.App.ErrWriter, "%d of %d partitions compared\n", done, total)
			}
		}}
		if len(words) == 0 {
			rights.WarnOfHiddenItems(c, s, "read,describe-configs topic TOPIC")
		} else if options.Partitions, err = s.FindPartitions(words); err != nil {
			return err
		}
		list, err := compare.Replicas(c.Context, s.Cluster, options)
		if err != nil {
			return err
		}
		if err := output.PrintData(c, list, func(t *output.Table) { printComparisons(t, list) }); err != nil {
			return err
		}
		return summarizeComparisons(c, list)
	})
}

// printComparisons prints the partitions whose replicas differ or were not read.
func printComparisons(t *output.Table, list []compare.ReplicaComparison) {
	for _, p := range list {
		at := operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		if p.Differences > 0 {
			unit := "record"
			if p.ByKey {
				unit = "key"
			}
			var groups []string
			for _, g := range p.Groups {
				groups = append(groups, operate.FormatIDs(g))
			}
			t.AddRow(fmt.Sprintf("%s: %s %s between the offsets %d and %d; brokers that agree: %s; the leader is %d",
				at, plural.Count(p.Differences, unit), plural.Pick(p.Differences, "differs", "differ"), p.Start, p.End, strings.Join(groups, " | "), p.Leader))
		}
		for _, d := range p.Examples {
			t.AddRow("  " + differenceText(d))
		}
		for _, r := range p.Stuck {
			t.AddRow(fmt.Sprintf("%s: the last stable offset of broker %d is stuck at %d, in a transaction that has ended on another replica; its high watermark is %d",
				at, r.Broker, r.LastStable, r.HighWatermark))
		}
		for _, r := range p.Unread {
			t.AddRow(fmt.Sprintf("%s: the replica on broker %d was not compared: %s", at, r.Broker, r.Reason))
		}
	}
}

// maxShownKeyLength is how many characters of a key a table shows.
const maxShownKeyLength = 100

// differenceText returns one line: key "tea": offset 7 on broker 1,3; none on broker 2.
func differenceText(d compare.ReplicaDifference) string {
	key := output.Quote(d.Key)
	if letters := []rune(key); len(letters) > maxShownKeyLength {
		key = string(letters[:maxShownKeyLength]) + "..."
	}
	var parts []string
	for i, r := range d.Records {
		what := fmt.Sprintf("offset %d", r.Offset)
		if r.Offset < 0 {
			what = "none"
		} else if slices.ContainsFunc(d.Records[:i], func(o compare.ReplicaRecord) bool { return o.Offset == r.Offset }) {
			what = "another record at " + what
		}
		parts = append(parts, what+" on broker "+operate.FormatIDs(r.Brokers))
	}
	return "key " + key + ": " + strings.Join(parts, "; ")
}

// summarizeComparisons returns an error with the next step, unless all replicas were read and agree.
func summarizeComparisons(c *cli.Context, list []compare.ReplicaComparison) error {
	var differing []string
	unread := 0
	for _, p := range list {
		if p.Differs() {
			differing = append(differing, operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}.String())
		}
		unread += len(p.Unread)
	}
	var faults []string
	if len(differing) > 0 {
		faults = append(faults, fmt.Sprintf("replicas differ in %d of %s. Decide which replica is right, and replace each of the others: 'kraftgo topic compare %s'",
			len(differing), plural.Count(len(list), "partition"), escape.Argument(differing[0], "--copy-again WRONG_BROKER --from RIGHT_BROKER")))
	}
	if unread > 0 {
		faults = append(faults, fmt.Sprintf("%s %s not compared: see 'kraftgo cluster health', and compare again when %s in sync",
			plural.Count(unread, "replica"), plural.Pick(unread, "was", "were"), plural.Pick(unread, "it is", "they are")))
	}
	switch {
	case len(faults) > 0:
		return errors.New(strings.Join(faults, ". "))
	case len(list) == 0:
		fmt.Fprintln(c.App.ErrWriter, "there is no compacted topic; 'kraftgo topic compare TOPIC' compares any other")
	default:
		fmt.Fprintf(c.App.ErrWriter, "%s compared: no replicas differ\n", plural.Count(len(list), "partition"))
	}
	return nil
}

func copyAgain(c *cli.Context, words []string) error {
	if len(words) != 1 || !strings.Contains(words[0], ":") {
		return errors.New("--copy-again needs one partition, named as TOPIC:PARTITION, as in 'kraftgo topic compare prices:3 --copy-again 2'")
	}
	for _, name := range []string{"copy-again", "from"} {
		if id := c.Int(name); id < 0 || id > math.MaxInt32 {
			return fmt.Errorf("--%s %d is not a broker id; 'kraftgo node list' shows the ids", name, id)
		}
	}
	wanted := moves.ReplicaCopy{Broker: int32(c.Int("copy-again")), Source: operate.NoBroker}
	if c.IsSet("from") {
		wanted.Source = int32(c.Int("from"))
	}
	connection.NoteDefaultProfile(c)
	return connection.WithSession(c, func(s *connection.Session) error {
		set, err := s.FindPartitions(words)
		if err != nil {
			return err
		}
		set.Each(func(topic string, partition int32) { wanted.Topic, wanted.Partition = topic, partition })
		done, err := moves.CopyAgain(c.Context, s.Cluster, wanted, func(event moves.Event) {
			s.StopNotice()
			switch e := event.(type) {
			case moves.CopyStarted:
				fmt.Fprintf(c.App.ErrWriter, "broker %d deletes its replica of %s, and copies that of broker %d. If this command is interrupted, the following brings the replica back:\n  %s\n",
					e.Broker, words[0], e.Source, e.Restore)
			case moves.ReplicaDropped:
				fmt.Fprintf(c.App.ErrWriter, "broker %d has deleted its replica\n", e.Broker)
			case moves.MoveProgress:
				if e.TotalBytes > 0 {
					fmt.Fprintf(c.App.ErrWriter, "%s of %s copied\n", operate.FormatBytes(e.Copied), operate.FormatBytes(e.TotalBytes))
				}
			}
		})
		if err != nil {
			return err
		}
		return output.PrintResult(c, done, "broker %d has a new copy of %s, and is in sync", done.Broker, words[0])
	})
}
