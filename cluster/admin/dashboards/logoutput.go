package dashboards

// logOutputAlert is about the lines that nodes log.
var logOutputAlert = Alert{
	"KraftgoLogBlocked", `kraftgo_logging_delay_seconds{JOB} > 5 or increase(kraftgo_logging_dropped_lines_total{JOB}[10m]) > 0`, "1m", "warning",
	"the log of {{ $labels.instance }} is blocked, or has lost lines",
	"Look at what takes the node's standard error, and at the disk of audit.log.file. 'kraftgo cluster health' says which is blocked.",
}
