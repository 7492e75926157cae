package console

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/transactions"
)

func transactionsPage(v *visit) {
	v.show(&page{Section: "Transactions", Title: "Transactions", Parts: []*part{
		{ID: "open", Title: "Open", Filter: "transactions", load: v.openTransactions},
		{ID: "hanging", Title: "Hanging", IsStatic: true, load: v.hangingTransactions},
	}})
}

func (v *visit) openTransactions(ctx context.Context) (*content, error) {
	states := slices.DeleteFunc(slices.Clone(transactions.TransactionStates), func(s transactions.TransactionState) bool { return !s.IsOpen() })
	list, err := transactions.List(ctx, v.cluster, transactions.TransactionFilter{States: states})
	t := newTable("No transaction that you may see is open.", "Transactional id", "State", "~Topics", "#Open for", "#Producer", "#Coordinator", "")
	for _, x := range list {
		state := badge(string(x.State), "note")
		if x.OpenMillis != nil && *x.OpenMillis > time.Minute.Milliseconds() {
			state = badge(string(x.State), "warning")
		}
		t.add(text(x.ID), state, unknown, optional(x.OpenMillis, age), plainNumber(x.ProducerID), brokerCell(x.Coordinator), links(link{"Abort", changeURL("abort", "id", x.ID), "danger"}))
	}
	t.complete = v.addTransactionTopics
	return &content{Table: t}, err
}

// addTransactionTopics fills in the topics of the rows of open transactions. After an error they stay open.
func (v *visit) addTransactionTopics(ctx context.Context, rows [][]cell) {
	const id, topics = 0, 2
	var ids []string
	for _, row := range rows {
		ids = append(ids, row[id].Text)
	}
	described, _ := transactions.Describe(ctx, v.cluster, ids...)
	for _, d := range described {
		if i, names := slices.Index(ids, d.ID), slices.Sorted(maps.Keys(d.Partitions)); i >= 0 && len(names) == 1 {
			rows[i][topics] = topicCell(names[0])
		} else if i >= 0 {
			rows[i][topics] = nameList(names)
		}
	}
}

func (v *visit) hangingTransactions(ctx context.Context) (*content, error) {
	found, err := transactions.FindHanging(ctx, v.cluster, nil, operate.NoBroker)
	c := &content{
		Text:  "A hanging transaction is open in a partition although no coordinator knows it. Consumers with read_committed wait at its start forever.",
		Table: newTable("None was found in the topics that you may see.", "Topic", "#Partition", "#Start offset", "#Producer", "Last record (UTC)", ""),
	}
	if n := len(found.Unsearched); n > 0 {
		c.Notes = []string{fmt.Sprintf("Not searched, since no leader answers: %s, such as %s.", counted(n, "partition"), found.Unsearched[0])}
	}
	for _, h := range found.Transactions {
		c.Table.add(topicCell(h.Topic), plainNumber(h.Partition), plainNumber(h.StartOffset), plainNumber(h.ProducerID), text(formatTime(h.LastTimestamp)),
			links(link{"Abort", changeURL("abort-hanging", "topic", h.Topic, "partition", itoa(h.Partition), "offset", itoa(h.StartOffset)), "danger"}))
	}
	return c, err
}

func planAbort(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	id := v.param("id")
	list, err := transactions.Describe(ctx, v.cluster, id)
	if err != nil {
		return nil, err
	}
	if !list[0].State.IsOpen() {
		return &change{summary: "The transaction has ended already."}, nil
	}
	t := newTable("", "#Producer", "#Open for", "Partitions")
	t.add(plainNumber(list[0].ProducerID), optional(list[0].OpenMillis, age), text(formatAssignment(list[0].Partitions)))
	return &change{
		summary: "The records of this transaction will be discarded, and its producer is fenced: the application must start again.", preview: t,
		button: "Abort", confirm: id, Done: "The transaction was aborted.", next: "/transactions", Command: v.command("txn abort", []string{id}),
		apply: func(ctx context.Context) error { return transactions.AbortDescribed(ctx, v.cluster, list[0]) },
		basis: []any{list[0].ProducerID, list[0].StartTimestamp},
	}, list[0].CheckAbort()
}

func planAbortHanging(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	partition, offset, err := v.recordParams()
	if err != nil {
		return nil, err
	}
	at := operate.TopicPartition{Topic: v.param("topic"), Partition: partition}
	h, err := transactions.HangingAt(ctx, v.cluster, at, offset)
	return &change{
		summary: fmt.Sprintf("The records of producer %d in %s from offset %d on will be discarded, and consumers with read_committed continue.", h.ProducerID, at, offset),
		button:  "Abort", confirm: at.Topic, Done: "The transaction was aborted.", next: "/transactions",
		Command: v.command("txn abort", nil, flag("topic", at.Topic), flag("partition", itoa(partition)), flag("start-offset", itoa(offset))),
		apply:   func(ctx context.Context) error { return transactions.AbortHanging(ctx, v.cluster, h) },
	}, err
}
