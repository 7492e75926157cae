// Package problems declares the problems and notices of the cluster's health, and all alerts.
//
// [Table] has a row for each. These follow from it:
//   - the constants of operate.ProblemKind, and the tables of the manual's page troubleshooting,
//     which 'go generate ./cmd/kraftgo' writes;
//   - the reports that the health check requests and brokers return, and their metrics;
//   - the thresholds, both of the health check and of the alerts;
//   - the rules that 'kraftgo metrics alerts' prints.
//
// Package operate decides which problems a cluster has, and words them.
package problems

import (
	"fmt"
	"slices"
)

// Row declares a problem or notice of the health check, with its alert.
type Row struct {
	Name    string  // the kind in the JSON of 'cluster health', which stays; or OnlyAlert
	Report  *Report // in which the health check finds it; nil with OnlyAlert
	Section string  // the anchor of the section of the page troubleshooting that lists it
	Meaning string  // and the fix, for that page, in Markdown; or AsAbove

	// A row has either the next three, or NoAlert.
	Metric    Metric
	Threshold Threshold
	Alert     Alert
	NoAlert   string // why it needs no alert of its own
}

const (
	// OnlyAlert is the name of a row whose alert has no counterpart in the health check.
	OnlyAlert = "-"
	// AsAbove is the meaning of a row that shares a row of the manual with the one before it.
	AsAbove = "^"
)

// Alert is a rule for Prometheus.
type Alert struct {
	Name string
	// In Query, METRIC and THRESHOLD stand for those cells of the row. JOB stands for a condition that
	// selects the jobs that scrape kraftgo, such as job=~"kraftgo.*".
	Query    string
	Wait     string // how long the query must have a result before the alert fires
	Severity string // critical: clients are affected, or records are in danger; warning; info
	// Summary and Advice are templates of Prometheus. The summary names the broker or topic, and
	// the advice says which command shows more or helps.
	Summary, Advice string
}

// Threshold is the comparison by which a value is unhealthy.
type Threshold struct {
	Operator string // as in PromQL
	Value    float64
}

func above(value float64) Threshold   { return Threshold{">", value} }
func atLeast(value float64) Threshold { return Threshold{">=", value} }
func below(value float64) Threshold   { return Threshold{"<", value} }
func is(value float64) Threshold      { return Threshold{"==", value} }
func isNot(value float64) Threshold   { return Threshold{"!=", value} }

// Crosses reports whether a value is unhealthy by the threshold of the named problem, which must be
// an upper or a lower limit.
func Crosses[Name ~string](name Name, value float64) bool {
	t := Table[slices.IndexFunc(Table, func(r Row) bool { return r.Name == string(name) })].Threshold
	switch t.Operator {
	case ">":
		return value > t.Value
	case ">=":
		return value >= t.Value
	case "<":
		return value < t.Value
	}
	panic(fmt.Sprintf("the threshold of %s is %v; want an upper or a lower limit", name, t))
}

// alertArgument returns a template for a label as the argument of a suggested command. If a shell or
// kraftgo would not read the label as one name, Prometheus writes placeholder instead. The summary of
// the alert has the name in any case.
func alertArgument(label, placeholder string) string {
	return fmt.Sprintf(`{{ if match "^[[:word:].][[:word:].:/@+-]*$" $labels.%[1]s }}{{ $labels.%[1]s }}{{ else }}%[2]s{{ end }}`, label, placeholder)
}

// unlessAlerted leaves duties out while a metric with an alert of its own shows their trouble.
func unlessAlerted(duties, metric string) string {
	return ` unless (METRIC{JOB,duty=~"` + duties + `"} and on (job) ` + metric + ` > 0)`
}
