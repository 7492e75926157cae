package dashboards

// dutyAlerts are the alerts about all background duties.
var dutyAlerts = []Alert{
	{
		"KraftgoDutyFailing", `kraftgo_duty_failing{JOB} > 0` +
			unlessAlerted("compaction", `kafka_log_logcleanermanager_uncleanable_partitions_count{JOB}`) +
			unlessAlerted("points|samples|sweeps|tiering", `kraftgo_backup_failing{JOB}`) +
			unlessAlerted("mirrors", `kraftgo_mirror_failures{JOB} + kraftgo_mirror_stopped_partitions{JOB}`) +
			unlessAlerted("dead-letters", `kraftgo_share_partitions_with_problem{JOB}`) +
			unlessAlerted("tls-keys", `kraftgo_certificate_replacement_refused{JOB}`),
		"5m", "warning",
		"the background duty {{ $labels.duty }} keeps failing on {{ $labels.instance }}",
		"'kraftgo cluster health' has the last error, and the next step.",
	},
	{
		"KraftgoDutyOverdue", `kraftgo_duty_overdue{JOB} > 0`, "5m", "warning",
		"the background duty {{ $labels.duty }} makes no progress on {{ $labels.instance }}",
		"'kraftgo cluster health' says where it hangs.",
	},
}

// unlessAlerted leaves duties out while a metric with an alert of its own shows their trouble.
func unlessAlerted(duties, metric string) string {
	return ` unless (kraftgo_duty_failing{JOB,duty=~"` + duties + `"} and on (job) ` + metric + ` > 0)`
}
