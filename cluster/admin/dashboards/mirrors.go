package dashboards

// mirrorAlerts are the alerts about mirrors.
var mirrorAlerts = []Alert{
	{
		"KraftgoMirrorStopped", `sum by (job, mirror) (kraftgo_mirror_stopped_partitions{JOB}) > 0`, "1m", "warning",
		"{{ $value }} partitions of mirror {{ $labels.mirror }} no longer fit their source, and are not copied",
		"'kraftgo mirror status' names them with the reason.",
	},
	{
		"KraftgoMirrorFailing", `sum by (job, mirror) (kraftgo_mirror_failures{JOB}) > 0`, "5m", "warning",
		"mirror {{ $labels.mirror }} cannot read its source, or a part of it",
		"'kraftgo mirror status' says whether the source is out of reach, the login is refused, or a right is missing.",
	},
	{
		"KraftgoMirrorBehind", `max by (job, mirror) (kraftgo_mirror_lag_seconds{JOB}) > 300 unless max by (job, mirror) (kraftgo_mirror_paused{JOB}) > 0`, "15m", "warning",
		"mirror {{ $labels.mirror }} is {{ $value | printf \"%.0f\" }} s behind its source",
		"'kraftgo mirror status' shows the topics. A first copy may take that long; otherwise look at the link, and at the mirror's rate.",
	},
}
