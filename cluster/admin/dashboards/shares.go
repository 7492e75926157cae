package dashboards

// sharePanels show the queues of share groups.
var sharePanels = []panel{
	{
		title: "Records of share groups", unit: "short", width: 12, help: "Dead letters that stay pending cannot be written: 'kraftgo cluster health' says why.",
		queries: []panelQuery{
			{`topk(10, sum by (group, topic) (kraftgo_share_records_waiting{JOB}))`, "{{group}}: {{topic}} waiting"},
			{`topk(10, sum by (group, topic) (kraftgo_share_records_in_flight{JOB}))`, "{{group}}: {{topic}} in flight"},
			{`topk(10, sum by (group, topic) (kraftgo_share_dead_letters_pending{JOB}))`, "{{group}}: {{topic}} dead letters pending"},
		},
	},
	{
		title: "Age of the oldest record that a share group has not finished", unit: "s", width: 6,
		queries: []panelQuery{{`topk(10, max by (group, topic) (kraftgo_share_oldest_record_age_seconds{JOB}))`, "{{group}}: {{topic}}"}},
	},
	{
		title: "Records that share groups give up", unit: "cpm", width: 6, help: "They were rejected, or delivered too often: 'kraftgo group dead-letters' lists them.",
		queries: []panelQuery{{`topk(10, 60 * sum by (group, topic) (rate(kraftgo_share_records_dead_total{JOB}[RANGE])))`, "{{group}}: {{topic}}"}},
	},
}

// shareAlerts are the alerts about share groups.
var shareAlerts = []Alert{
	{
		// The counter is stored, and moves with the coordinator. So the query takes the largest value
		// of all brokers before it looks for a rise.
		"KraftgoShareRecordsLost", `increase(max by (job, group, topic) (kraftgo_share_records_lost_total{JOB})[15m:]) > 0`, "0s", "critical",
		"retention has deleted records of topic {{ $labels.topic }} before share group {{ $labels.group }} got them or wrote their dead letters",
		"'kraftgo group describe " + alertArgument("group", "GROUP") + "' shows how many. Start more consumers, or raise the retention of the topic.",
	},
	{
		// A record that waits for its retry or its letter is old too, although the members do their work.
		"KraftgoShareGroupBehind", `max by (job, group, topic) (kraftgo_share_oldest_record_age_seconds{JOB}) > 600` +
			` unless max by (job, group, topic) (kraftgo_share_records_waiting{JOB} - kraftgo_share_records_delayed{JOB}) == 0`, "10m", "warning",
		"records of topic {{ $labels.topic }} wait for share group {{ $labels.group }}, which is {{ $value | humanizeDuration }} behind",
		"'kraftgo group describe " + alertArgument("group", "GROUP") + "' shows its members. Start them if there are none, or else more of them.",
	},
	{
		"KraftgoShareGroupBlocked", `max by (job, group, topic) (kraftgo_share_partitions_with_problem{JOB}) > 0`, "5m", "warning",
		"share group {{ $labels.group }} cannot write dead letters, or waits at its limit of ranges, in {{ $value }} partitions of topic {{ $labels.topic }}",
		"'kraftgo cluster health' names the partitions, with the reason and the next step.",
	},
}
