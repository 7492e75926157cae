package dashboards

var backupAlert = Alert{
	"KraftgoBackupFailing", `min by (job) (kraftgo_backup_failing{JOB}) > 0`, "5m", "critical",
	"the backup of {{ $labels.job }} has no recent exact point",
	"'kraftgo bucket status' has the reason, and the age of the newest point.",
}
