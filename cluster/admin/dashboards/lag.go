package dashboards

// lagPanels show how far groups are behind, in records and in time.
var lagPanels = []panel{
	{
		title: "Records that groups have not read", unit: "short", width: 12,
		queries: []panelQuery{{`topk(10, sum by (consumergroup, topic) (kafka_consumergroup_lag_sum{JOB}))`, "{{consumergroup}}: {{topic}}"}},
	},
	{
		title: "Age of the first record that a group has not read", unit: "s", width: 12,
		queries: []panelQuery{{`topk(10, max by (consumergroup, topic) (kraftgo_group_lag_seconds{JOB}))`, "{{consumergroup}}: {{topic}}"}},
	},
}
