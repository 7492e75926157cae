package dashboards

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/report/problems"
)

// Alerts returns the alerts of [problems.Table], with their metrics and thresholds in the queries.
// JOB remains there: see selectJobs.
func Alerts() (list []problems.Alert) {
	for _, row := range problems.Table {
		if row.NoAlert != "" {
			continue
		}
		threshold := row.Threshold.Operator + " " + strconv.FormatFloat(row.Threshold.Value, 'f', -1, 64)
		alert := row.Alert
		alert.Query = strings.NewReplacer("METRIC", row.Metric.Name, "THRESHOLD", threshold).Replace(alert.Query)
		list = append(list, alert)
	}
	return list
}

// manualHint ends the description of each alert. The manual is a part of the program, and has no
// address for a runbook_url.
const manualHint = " See 'kraftgo manual troubleshooting#problems-and-alerts'."

// WriteAlerts writes the alerts as a file of rules for Prometheus. The parameter jobs is a regular
// expression for the jobs that scrape kraftgo.
func WriteAlerts(w io.Writer, jobs string) error {
	var b strings.Builder
	b.WriteString("# Alerts for kraftgo, made by 'kraftgo metrics alerts'. Name this file under rule_files in prometheus.yml.\n")
	b.WriteString("groups:\n  - name: kraftgo\n    rules:\n")
	for _, a := range Alerts() {
		fmt.Fprintf(&b, "      - alert: %s\n        expr: %s\n        for: %s\n        labels:\n          severity: %s\n        annotations:\n          summary: %s\n          description: %s\n",
			a.Name, QuoteYAML(selectJobs(a.Query, jobs)), a.Wait, a.Severity, QuoteYAML(a.Summary), QuoteYAML(a.Advice+manualHint))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// selectJobs replaces JOB in a query by a condition on the label job.
func selectJobs(query, jobs string) string {
	return strings.ReplaceAll(query, "JOB", fmt.Sprintf("job=~%q", jobs))
}

// QuoteYAML returns a YAML string in single quotes. In such a string, only the single quote has a
// special meaning.
func QuoteYAML(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }
