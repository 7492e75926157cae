package condition

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata/reference"
)

func TestTheTableHasNoEmptyCell(t *testing.T) {
	if 1<<len(Table) != end {
		t.Errorf("the table has %d rows, want one for each condition", len(Table))
	}
	for i, row := range Table {
		if row.Condition != 1<<i {
			t.Errorf("row %d is %s, want the rows in the order of the conditions", i, row.Name)
		}
		if role := slices.Index(row.Verdicts[:], 0); role >= 0 {
			t.Errorf("%s has no verdict for the role %q", row.Name, roles[role].name)
		}
	}
}

var roles = [roleCount]struct{ name, meaning string }{
	Leader:        {"leader", "It leads partitions. As a last resort, it leads those that have no better in-sync replica."},
	Controller:    {"controller", "It takes over when the controller steps down. An election after a crash can choose any voter."},
	Voter:         {"voter", "It is given a vote if the quorum needs one. A voter does not lose its vote for this."},
	NewReplicas:   {"replicas", "It gets new replicas. As a last resort, it gets only those of new partitions for which there are too few better brokers."},
	InSync:        {"ISR", "It stays in the in-sync replicas. As a last resort, it stays where the partition needs it."},
	FollowerFetch: {"fetch", "As an in-sync follower, it serves the consumers in its rack."},
	Balancer:      {"balancer", "The [balancer](balancing.md) moves replicas in the cluster. As a last resort, it moves them only off disks that are too full."},
	Readiness:     {"ready", "Its readiness probe passes after a start. As a last resort, it passes without the broker in the ISRs."},
	Health:        {"healthy", "`kraftgo cluster health` passes. As a last resort, it passes with a notice."},
}

func TestConditionsReference(t *testing.T) {
	page := `# Broker conditions

What a broker still does while something is wrong with it, generated from the code.

The metadata gives each broker a set of conditions, which is empty for a healthy one. In the table, "last" stands for
"as a last resort". Of several conditions the strictest counts, and among last resorts the upper rows are preferred.
No cell lets a replica lead that may lack acknowledged records.

The [metric](metrics.md) kraftgo_broker_condition has the conditions of all brokers. A node that is cut off reports old ones.

| condition |`
	for _, role := range roles {
		page += " " + role.name + " |"
	}
	page += "\n|" + strings.Repeat("---|", 1+len(roles)) + "\n"
	words := [...]string{Yes: "yes", LastResort: "last", No: "no"}
	for _, row := range Table {
		page += "| " + row.Name + " |"
		for _, verdict := range row.Verdicts {
			page += " " + words[verdict] + " |"
		}
		page += "\n"
	}
	page += "\n## The conditions of a broker\n\n"
	for _, row := range Table {
		page += fmt.Sprintf("- **%s**: %s\n", row.Name, row.Meaning)
	}
	page += "\n## What a yes means for the broker\n\n"
	for _, role := range roles {
		page += fmt.Sprintf("- **%s**: %s\n", role.name, role.meaning)
	}
	reference.Check(t, "../../cmd/kraftgo/manual/conditions.md", page)
}
