package operate

import (
	"cmp"
	"slices"
)

// Severity says how much a [Problem] matters.
type Severity string

// The severities, the highest first.
const (
	// Critical: clients cannot write or read some partitions, or nothing can be changed in the
	// cluster.
	Critical Severity = "critical"
	// Warning: the cluster works, but has lost some of its protection against the next fault, such
	// as a replica.
	Warning Severity = "warning"
	// Note: nothing is wrong, but it is worth knowing.
	Note Severity = "note"
)

// rank orders severities: the highest has the lowest rank.
func (s Severity) rank() int { return slices.Index([]Severity{Critical, Warning, Note}, s) }

// NoBroker takes the place of a broker's id where there is no broker.
const NoBroker int32 = -1

// ProblemKind says what a [Problem] is about.
type ProblemKind string

// Problem is a fault of a cluster, or a note about it.
type Problem struct {
	Kind       ProblemKind
	Severity   Severity
	Broker     int32            // NoBroker: the problem is not about one broker
	Partitions []TopicPartition // that the problem is about, if they are known
	Topics     []string         // that the problem is about, if it is about settings of whole topics
	Group      string           // that the problem is about, or ""
	Mirror     string           // that the problem is about, or ""
	Text       string           // one line that says what is wrong, and may have the words of Why and Next in it
	Why        string           // the cause; "": it is not known, or Text has it
	Next       string           // what to do, with the command in quotes if there is one; "": Text has it

	Denial bool `json:"-"` // see [Problem.IsDenial]
}

// SortBySeverity puts the problems with the highest severity first. Problems with the same severity
// keep their order.
func SortBySeverity(list []Problem) {
	slices.SortStableFunc(list, func(a, b Problem) int { return cmp.Compare(a.Severity.rank(), b.Severity.rank()) })
}

// IsDenial reports whether a problem is no fault of the cluster: the user lacks the permission to
// see whether there is one. It counts as a problem so that no check succeeds blindly.
func (p Problem) IsDenial() bool { return p.Denial }
