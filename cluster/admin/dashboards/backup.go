package dashboards

var backupAlert = Alert{
	"KraftgoBackupFailing", `min by (job) (kraftgo_backup_failing{JOB}) > 0`, "5m", "critical",
	"the backup of {{ $labels.job }} has no recent exact point",
	"'kraftgo bucket status' has the reason, and the age of the newest point.",
}

// Only the broker itself reports its lack as a failing backup, so backupAlert does not fire for it.
var noBucketAlert = Alert{
	"KraftgoBrokerLacksBucket", `max by (job, broker) (kraftgo_broker_condition{JOB,condition="no-bucket"}) > 0`, "5m", "warning",
	"broker {{ $labels.broker }} of {{ $labels.job }} cannot use the bucket of the backup",
	"It leads only what no other broker can, and that is not backed up. 'kraftgo bucket status' has the reason.",
}

var tieringAlert = Alert{
	"KraftgoTieringBehind", `kraftgo_tier_refusing_partitions{JOB} > 0 or kraftgo_tier_late_seconds{JOB} > 900`, "5m", "warning",
	"{{ $labels.instance }} keeps files of tiered topics that the bucket should have taken",
	"Its disk fills meanwhile. 'kraftgo cluster health' and 'kraftgo bucket status' have the reason.",
}
