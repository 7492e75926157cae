package dashboards

var backupAlert = Alert{
	"KraftgoBackupFailing", `min by (job) (kraftgo_backup_failing{JOB}) > 0`, "5m", "critical",
	"the backup of {{ $labels.job }} has no recent exact point",
	"'kraftgo bucket status' has the reason, and the age of the newest point.",
}

var tieringAlert = Alert{
	"KraftgoTieringBehind", `kraftgo_tier_refusing_partitions{JOB} > 0 or kraftgo_tier_late_seconds{JOB} > 900`, "5m", "warning",
	"{{ $labels.instance }} keeps files of tiered topics that the bucket should have taken",
	"Its disk fills meanwhile. 'kraftgo cluster health' and 'kraftgo bucket status' have the reason.",
}
