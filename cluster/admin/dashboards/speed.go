package dashboards

// speedAlerts are the alerts about slow brokers and hung disks.
var speedAlerts = []Alert{
	{
		"KraftgoBrokerSlow", `max by (job) (kraftgo_brokers_set_aside{JOB} + kraftgo_brokers_slow{JOB}) > 0`, "5m", "warning",
		"a broker is far slower than the others",
		"'kraftgo cluster health' names the broker, and whether its disk, its process or its link is slow.",
	},
	{
		"KraftgoDiskHangs", `kraftgo_log_directories_hung{JOB} > 0`, "1m", "critical",
		"a disk of {{ $labels.instance }} does not answer, and no other node can take its place",
		"Check the storage that the nodes use. They go on when it answers.",
	},
}
