package recordcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/transactions"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/rights"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// TxnCommand returns 'kraftgo txn'.
func TxnCommand() *cli.Command {
	return &cli.Command{
		Name:  "txn",
		Usage: "list, describe and abort transactions, find those that hang",
		Subcommands: []*cli.Command{
			{
				Name: "list", Aliases: []string{"ls"}, Usage: "list transactional ids, and how long their transactions have been open", UsageText: "kraftgo txn list [flags]",
				Description: cmdline.Example("  kraftgo txn list\n  kraftgo txn list --open-longer 10m\n  kraftgo txn list --state ongoing --match 'billing-.*'"),
				Flags: connection.Flags(
					cmdline.RepeatedFlag("state", "only ids in `STATE`: "+strings.ToLower(JoinTransactionStates(", "))),
					&cli.Int64SliceFlag{Name: "producer-id", Usage: "only the id of producer `N`; may be repeated"},
					&cli.DurationFlag{Name: "open-longer", Usage: "only transactions that have been open for longer than `TIME`, as in 10m"},
					&cli.StringFlag{Name: "match", Usage: "only ids that the regular `EXPRESSION` matches as a whole"},
					output.FormatFlag()),
				Action: txnList,
			},
			{
				Name: "describe", Usage: "show state, producer, timeout, start and partitions", UsageText: "kraftgo txn describe ID... [flags]",
				Description: cmdline.Example("  kraftgo txn describe billing-1\n  kraftgo txn describe billing-1 --format json"),
				Flags:       connection.Flags(output.FormatFlag()),
				Action:      txnDescribe,
			},
			{
				Name: "hanging", Usage: "find transactions that are open in a partition, and that no coordinator knows", UsageText: "kraftgo txn hanging [TOPIC[:PARTITION]...] [flags]",
				Description: cmdline.Example("  kraftgo txn hanging\n  kraftgo txn hanging orders --format json") +
					"\n\nA hanging transaction does not end by itself. Consumers that read only committed records wait where it begins, until\n'kraftgo txn abort' ends it.",
				Flags:  connection.Flags(&cli.IntFlag{Name: "broker", Usage: "only in the partitions that broker `N` leads"}, output.FormatFlag()),
				Action: txnHanging,
			},
			{
				Name: "abort", Usage: "abort an open transaction: that of an id, or a hanging one by its partition and offset", UsageText: "kraftgo txn abort ID [flags], or kraftgo txn abort --topic TOPIC --partition N --start-offset N [flags]",
				Description: cmdline.Example("  kraftgo txn abort billing-1\n  kraftgo txn abort --topic orders --partition 3 --start-offset 1200") +
					"\n\nWith an ID, the producer is fenced: its next request fails, and the application has to start again.\n'kraftgo txn hanging' lists hanging transactions with their topics, partitions and start offsets.",
				Flags: connection.Flags(
					&cli.StringFlag{Name: "topic", Usage: "the `TOPIC` of the hanging transaction"},
					&cli.IntFlag{Name: "partition", Usage: "its partition `N`"},
					&cli.Int64Flag{Name: "start-offset", Usage: "the offset `N` of its first record"},
					&cli.BoolFlag{Name: "yes", Usage: "do not ask; only a command typed at a terminal asks"}),
				Action: txnAbort,
			},
		},
	}
}

// JoinTransactionStates returns the names of all states of transactions, with a separator between them.
func JoinTransactionStates(separator string) string {
	names := make([]string, len(transactions.TransactionStates))
	for i, s := range transactions.TransactionStates {
		names[i] = string(s)
	}
	return strings.Join(names, separator)
}

// readTransactionFilter returns the filter that the flags of 'txn list' say.
func readTransactionFilter(c *cli.Context) (transactions.TransactionFilter, error) {
	f := transactions.TransactionFilter{ProducerIDs: c.Int64Slice("producer-id"), OpenLongerThan: c.Duration("open-longer"), Pattern: c.String("match")}
	for _, word := range cmdline.RepeatedValues(c, "state") {
		i := slices.IndexFunc(transactions.TransactionStates, func(s transactions.TransactionState) bool { return strings.EqualFold(string(s), word) })
		if i < 0 {
			return f, fmt.Errorf("--state %s: want %s", word, strings.ToLower(JoinTransactionStates(", ")))
		}
		f.States = append(f.States, transactions.TransactionStates[i])
	}
	if f.OpenLongerThan < 0 {
		return f, fmt.Errorf("--open-longer %s: want a time from 0", f.OpenLongerThan)
	}
	if _, err := regexp.Compile(f.Pattern); err != nil {
		return f, fmt.Errorf("--match: %w", err)
	}
	return f, nil
}

func txnList(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over: 'kraftgo txn describe' takes ids, and --match an expression", c.Args().First())
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	filter, err := readTransactionFilter(c)
	if err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		list, err := transactions.List(s.Ctx, s.Cluster, filter)
		if err != nil {
			return err
		}
		// If the user may not describe __transaction_state, the command cannot find out whether ids
		// are missing. It then prints no warning, and no error.
		if missing, err := transactions.LeaderlessTransactionPartitions(s.Ctx, s.Cluster); err == nil && len(missing) > 0 {
			fmt.Fprintf(c.App.ErrWriter, "kraftgo: transactional ids are missing in this list. Their state is in partitions without a leader: %s. Start the brokers that are down\n", formatPartitions(missing))
		}
		if len(list) == 0 {
			rights.WarnOfHiddenItems(c, s, "describe transactional-id ID")
		}
		return output.PrintData(c, list, func(t *output.Table) {
			t.AddRow("TRANSACTIONAL ID", "STATE", "OPEN FOR", "PRODUCER", "COORDINATOR")
			for _, txn := range list {
				t.AddRow(txn.ID, txn.State, formatOpen(txn.OpenMillis), txn.ProducerID, txn.Coordinator)
			}
		})
	})
}

// formatOpen returns how long a transaction has been open, or "" if none is open.
func formatOpen(millis *int64) string {
	if millis == nil {
		return ""
	}
	d := time.Duration(*millis) * time.Millisecond
	if d >= time.Minute {
		return d.Truncate(time.Second).String()
	}
	return d.String()
}

func txnDescribe(c *cli.Context) error {
	ids, err := cmdline.ReadNames(c, "transactional id", 1, 0)
	if err != nil {
		return err
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		out, err := transactions.Describe(s.Ctx, s.Cluster, ids...)
		if err != nil {
			return err
		}
		return output.PrintData(c, out, func(t *output.Table) { printTransactions(t, out) })
	})
}

func printTransactions(t *output.Table, list []transactions.TransactionDescription) {
	for i, d := range list {
		if i > 0 {
			t.StartTable()
		}
		t.AddRow("transactional id", d.ID)
		t.AddRow("state", d.State)
		t.AddRow("producer", d.ProducerID)
		t.AddRow("producer epoch", d.ProducerEpoch)
		t.AddRow("coordinator", d.Coordinator)
		t.AddRow("timeout", time.Duration(d.TimeoutMillis)*time.Millisecond)
		began := ""
		if d.StartTimestamp != nil {
			began = formatMillis(*d.StartTimestamp)
		}
		t.AddRow("began", began)
		t.AddRow("open for", formatOpen(d.OpenMillis))
		t.StartTable()
		t.AddRow("TOPIC", "PARTITIONS")
		for _, topic := range slices.Sorted(maps.Keys(d.Partitions)) {
			t.AddRow(topic, operate.FormatIDs(d.Partitions[topic]))
		}
	}
}

// formatMillis returns the text for a time that a broker has sent in milliseconds since 1970.
func formatMillis(millis int64) string {
	return time.UnixMilli(millis).Format(time.RFC3339)
}

func txnHanging(c *cli.Context) error {
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	leader := operate.NoBroker
	if c.IsSet("broker") {
		n := c.Int("broker")
		if n < 0 || n > 1<<31-1 {
			return fmt.Errorf("--broker %d: want the id of a broker; 'kraftgo node list' shows the ids", n)
		}
		leader = int32(n)
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		if leader != operate.NoBroker {
			if _, err := s.Cluster.Broker(s.Ctx, leader); err != nil {
				return err
			}
		}
		var partitions kadm.TopicsSet // nil: all
		if words := c.Args().Slice(); len(words) > 0 {
			var err error
			if partitions, err = s.FindPartitions(words); err != nil {
				return err
			}
		}
		found, err := transactions.FindHanging(s.Ctx, s.Cluster, partitions, leader)
		if err != nil {
			return err
		}
		if len(found.Unsearched) > 0 {
			fmt.Fprintf(c.App.ErrWriter, "kraftgo: not searched, for want of a leader that answers: %s\n", formatPartitions(found.Unsearched))
		}
		if len(found.Transactions) > 0 { // a transaction whose id is hidden looks like a hanging one
			rights.WarnOfHiddenItems(c, s, "describe transactional-id ID")
		} else if partitions == nil {
			rights.WarnOfHiddenItems(c, s, "read topic TOPIC")
		}
		return output.PrintData(c, found.Transactions, func(t *output.Table) {
			t.AddRow("TOPIC", "PARTITION", "START OFFSET", "LAST RECORD", "PRODUCER", "EPOCH")
			for _, h := range found.Transactions {
				t.AddRow(h.Topic, h.Partition, h.StartOffset, formatMillis(h.LastTimestamp), h.ProducerID, h.ProducerEpoch)
			}
		})
	})
}

// formatPartitions returns the names of the first partitions in a list, and how many more there
// are.
func formatPartitions(list []operate.TopicPartition) string {
	names := make([]string, len(list))
	for i, p := range list {
		names[i] = p.String()
	}
	return operate.FormatNames(names)
}

func txnAbort(c *cli.Context) error {
	place := []string{"topic", "partition", "start-offset"}
	given := slices.DeleteFunc(slices.Clone(place), func(name string) bool { return !c.IsSet(name) })
	ids, err := cmdline.ReadNames(c, "transaction", 0, 1)
	switch {
	case err != nil:
		return err
	case len(ids) == 1 && len(given) > 0:
		return fmt.Errorf("give either a transactional id, or the place of a hanging transaction: %s and --%s do not go together", ids[0], given[0])
	case len(ids) == 0 && len(given) < len(place):
		return fmt.Errorf("which transaction? Usage: %s", c.Command.UsageText)
	case len(ids) == 1:
		return connection.WithSession(c, func(s *connection.Session) error { return abortTransaction(c, s, ids[0]) })
	}
	partition, offset := c.Int("partition"), c.Int64("start-offset")
	if partition < 0 || partition > 1<<31-1 {
		return fmt.Errorf("--partition %d: want a number from 0", partition)
	}
	if offset < 0 {
		return fmt.Errorf("--start-offset %d: want a number from 0", offset)
	}
	at := operate.TopicPartition{Topic: c.String("topic"), Partition: int32(partition)}
	if at.Topic == "" || strings.Contains(at.Topic, ":") {
		return fmt.Errorf("--topic %s: want the name of a topic", at.Topic)
	}
	return connection.WithSession(c, func(s *connection.Session) error { return abortHanging(c, s, at, offset) })
}

// abortTransaction aborts the open transaction of a transactional id. Before that, it calls
// confirmAbort.
func abortTransaction(c *cli.Context, s *connection.Session, id string) error {
	connection.NoteDefaultProfile(c)
	described, err := transactions.Describe(s.Ctx, s.Cluster, id)
	if err != nil {
		return err
	}
	d := described[0]
	if err := d.CheckAbort(); err != nil {
		return err
	}
	question := fmt.Sprintf("The records of %s in %s are dropped, and its application has to start again. Type the id to abort the transaction: ",
		escape.Name(id), plural.Count(d.CountPartitions(), "partition"))
	if err := confirmAbort(c, s, question, escape.Name(id)); err != nil {
		return err
	}
	if asksBeforeAbort(c) {
		err = transactions.AbortDescribed(s.Ctx, s.Cluster, d)
	} else {
		err = transactions.Abort(s.Ctx, s.Cluster, id)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(c.App.Writer, "aborted the transaction of %s\n", escape.Name(id))
	return nil
}

// abortHanging aborts the hanging transaction that begins at an offset of a partition. Before that,
// it calls confirmAbort.
func abortHanging(c *cli.Context, s *connection.Session, at operate.TopicPartition, offset int64) error {
	connection.NoteDefaultProfile(c)
	if _, err := s.FindPartitions([]string{at.String()}); err != nil {
		return err
	}
	hanging, err := transactions.HangingAt(s.Ctx, s.Cluster, at, offset)
	if err != nil {
		return err
	}
	question := fmt.Sprintf("The records of producer %d from offset %d of %s on are dropped. Type the topic's name to abort the transaction: ", hanging.ProducerID, offset, at)
	if err := confirmAbort(c, s, question, at.Topic); err != nil {
		return err
	}
	// While the user was asked, the transaction may have ended, and its producer may have begun another one.
	if hanging, err = transactions.HangingAt(s.Ctx, s.Cluster, at, offset); err != nil {
		return err
	}
	if err := transactions.AbortHanging(s.Ctx, s.Cluster, hanging); err != nil {
		return err
	}
	fmt.Fprintf(c.App.Writer, "aborted the transaction at offset %d of %s\n", offset, at)
	return nil
}

func asksBeforeAbort(c *cli.Context) bool { return !c.Bool("yes") && terminal.IsTypedByHand(c) }

// confirmAbort asks the user to confirm that a transaction is to be aborted, by typing a word. It
// returns an error if the user does not. With --yes, and in a script, it does not ask.
func confirmAbort(c *cli.Context, s *connection.Session, question, word string) error {
	if !asksBeforeAbort(c) {
		return nil
	}
	if !s.Ask(c, bufio.NewReader(c.App.Reader), question, word) {
		return errors.New("nothing was aborted")
	}
	// The requests of a session have to end within connection.RequestTimeout. Renew starts this time
	// again, since the user may have taken longer than that to answer.
	s.Renew(context.WithoutCancel(c.Context))
	return nil
}
