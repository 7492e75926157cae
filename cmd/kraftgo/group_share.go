package main

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// shareCells returns the cells WAITING, IN-FLIGHT and DEAD. They are empty if r is nil.
func shareCells(r *operate.ShareRecords) []any {
	if r == nil {
		return []any{"", "", ""}
	}
	return []any{r.Waiting, r.InFlight, r.Dead}
}

var shareHeads = []any{"WAITING", "IN-FLIGHT", "DEAD"}

// printShareTotals adds the sums over all partitions to the head of a share group's description.
func printShareTotals(t *table, g operate.GroupDescription) {
	lag := g.Lag()
	if !slices.ContainsFunc(g.Offsets, func(p operate.GroupPartition) bool { return p.Lag != nil }) {
		return
	}
	t.addRow("lag", lag.Records)
	t.addRow("behind", formatBehind(&lag.BehindMillis))
	if r := lag.Share; r != nil {
		t.addRow("waiting", r.Waiting)
		t.addRow("delayed", r.Delayed)
		t.addRow("in-flight", r.InFlight)
		t.addRow("dead", r.Dead)
		t.addRow("dead-pending", r.DeadPending)
		t.addRow("lost", r.Lost)
	}
}

// printSharePartitions prints the partitions of a share group, and their problems.
func printSharePartitions(t *table, g operate.GroupDescription) {
	t.addRow(slices.Concat([]any{"TOPIC", "PARTITION", "START", "END", "LAG"}, shareHeads, []any{"BEHIND"})...)
	for _, p := range g.Offsets {
		row := []any{p.Topic, p.Partition, numberText(p.Committed), numberText(p.End), numberText(p.Lag)}
		t.addRow(slices.Concat(row, shareCells(p.Share), []any{formatBehind(p.BehindMillis)})...)
	}
	for _, p := range g.Problems() {
		t.startTable()
		t.addLine("PROBLEM: %s: %s", p.Text, p.Why)
	}
}
