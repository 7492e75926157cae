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
