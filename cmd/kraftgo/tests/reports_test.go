package tests

import (
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
)

// These types have the fields of the commands' JSON that tests read, as a script would declare them.

type problemReport struct {
	Severity           operate.Severity
	Kind               operate.ProblemKind
	Broker             *int32
	Partitions, Topics []string
	Text, Why, Next    string
}

type healthReport struct {
	Healthy         bool
	Problems, Notes []string
	Details         []problemReport
}

type checkReport struct {
	Findings []problemReport
	Nodes    []struct {
		Broker  *int32
		ClockMs *float64 `json:"clock_ms"`
		measure.Report
	}
}

type cordonResult struct {
	Broker   int32
	Cordoned bool
}

type removeResult struct {
	Broker  int32
	Removed bool
}

type planReport struct {
	Moves    []moves.Move
	Problems []string
}

type resendReport struct {
	queues.ResendResult
	DryRun            bool
	UnsendableLetters []queues.DeadLetter
}

type groupWithLag struct {
	groups.Group
	*groups.GroupLag
}

type switchResult struct {
	mirrors.Switch
	DryRun           bool
	BootstrapServers string
}
