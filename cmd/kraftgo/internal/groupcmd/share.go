package groupcmd

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

// shareCells returns the cells WAITING, IN-FLIGHT and DEAD. They are empty if r is nil.
func shareCells(r *groups.ShareRecords) []any {
	if r == nil {
		return []any{"", "", ""}
	}
	return []any{r.Waiting, r.InFlight, r.Dead}
}

var shareHeads = []any{"WAITING", "IN-FLIGHT", "DEAD"}

// printShareTotals adds the sums over all partitions to the head of a share group's description.
func printShareTotals(t *output.Table, g groups.GroupDescription) {
	lag := g.Lag()
	if !slices.ContainsFunc(g.Offsets, func(p groups.GroupPartition) bool { return p.Lag != nil }) {
		return
	}
	if lag.Share != nil && lag.Share.Blocked != nil {
		t.AddRow("ordering", "key")
	}
	records, behind := lagCells(lag)
	t.AddRow("lag", records)
	t.AddRow("behind", behind)
	if r := lag.Share; r != nil {
		t.AddRow("waiting", r.Waiting)
		t.AddRow("delayed", r.Delayed)
		if r.Blocked != nil {
			t.AddRow("blocked", *r.Blocked)
		}
		t.AddRow("in-flight", r.InFlight)
		t.AddRow("dead", r.Dead)
		t.AddRow("dead-pending", r.DeadPending)
		t.AddRow("lost", r.Lost)
	}
}

// printSharePartitions prints the partitions of a share group, and their problems.
func printSharePartitions(t *output.Table, g groups.GroupDescription) {
	t.AddRow(slices.Concat([]any{"TOPIC", "PARTITION", "START", "END", "LAG"}, shareHeads, []any{"BEHIND"})...)
	for _, p := range g.Offsets {
		row := []any{p.Topic, p.Partition, output.NumberText(p.Committed), output.NumberText(p.End), output.NumberText(p.Lag)}
		t.AddRow(slices.Concat(row, shareCells(p.Share), []any{formatBehind(p.BehindMillis)})...)
	}
	printHolders(t, g)
	for _, p := range g.Problems() {
		t.StartTable()
		t.AddLine("PROBLEM: %s: %s", p.Text, p.Why)
	}
}

// printHolders prints, for each partition, the members with the oldest records in flight.
func printHolders(t *output.Table, g groups.GroupDescription) {
	if !slices.ContainsFunc(g.Offsets, func(p groups.GroupPartition) bool { return p.Holders != nil }) {
		return
	}
	t.StartTable()
	t.AddRow("OLDEST HELD", "RECORDS", "HOLDER")
	for _, p := range g.Offsets {
		if p.Holders == nil {
			continue
		}
		for _, h := range *p.Holders {
			t.AddRow(queues.RecordPlace{Topic: p.Topic, Partition: p.Partition, Offset: int64(h.First)}, h.Records, groups.HolderName(h.Member))
		}
	}
}
