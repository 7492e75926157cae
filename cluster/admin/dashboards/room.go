package dashboards

// roomAlerts are the alerts about disks that are full, or will be.
var roomAlerts = []Alert{
	{
		"KraftgoDiskRefusesRecords", `kraftgo_log_directory_full{JOB} > 0`, "1m", "critical",
		"the disk of {{ $labels.directory }} on {{ $labels.instance }} is full, and takes no records of producers",
		"'kraftgo cluster health' names the topics that have filled it. Writes resume when you have deleted a topic or records.",
	},
	{
		"KraftgoDiskFullSoon", `kraftgo_log_directory_full_in_seconds{JOB} < 6 * 3600`, "5m", "warning",
		"the disk of {{ $labels.directory }} on {{ $labels.instance }} will be full in {{ $value | humanizeDuration }} at its present growth",
		"'kraftgo cluster health' names the topics that grow.",
	},
}
