package dashboards

// healthAlerts are about problems of the health that need an operator, and that no other alert shows.
var healthAlerts = []Alert{
	{
		"KraftgoProtectionLost", `kraftgo_protection_lost{JOB} > 0`, "1m", "critical",
		"{{ $labels.instance }} enforces no ACLs, although the cluster was created as a secure one",
		"'kraftgo cluster health' says how to enforce them again.",
	},
	{
		"KraftgoNoteUnreadable", `max by (job) (kraftgo_metadata_unreadable_notes{JOB}) > 0`, "5m", "warning",
		"{{ $value }} notes in the metadata of {{ $labels.job }} cannot be read, and the work that needs them pauses",
		"'kraftgo cluster health' names them, with the command that repairs each.",
	},
	{
		"KraftgoFilesUsedUp", `kraftgo_file_descriptors_exhausted{JOB} > 0`, "1m", "warning",
		"{{ $labels.instance }} cannot open files, and waits",
		"Raise its limit of open files. 'kraftgo cluster health' shows whether a client has too many connections.",
	},
	{
		"KraftgoShareContentWithheld", `max by (job, group, topic) (kraftgo_share_content_withheld{JOB}) > 0`, "5m", "warning",
		"the dead letters of share group {{ $labels.group }} lack the content of topic {{ $labels.topic }}",
		"'kraftgo cluster health' names the user who needs the permission to read it.",
	},
	{
		"KraftgoBackupDamaged", `max by (job) (kraftgo_backup_damaged{JOB}) > 0`, "5m", "warning",
		"the bucket has lost objects of the backup of {{ $labels.job }}",
		"'kraftgo bucket status' shows more. Find out what deletes or changes objects there.",
	},
	{
		"KraftgoTierGivenUp", `max by (job) (kraftgo_tier_given_up_partitions{JOB}) > 0`, "5m", "warning",
		"{{ $value }} partitions of {{ $labels.job }} have gone on without their tiered records",
		"'kraftgo cluster health' has the command that restores them. The bucket keeps them only for the backup's retention window.",
	},
}
