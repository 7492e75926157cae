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

// uncommittedAlert needs growing partitions: a member that has begun at the end of a quiet one has
// nothing to commit.
var uncommittedAlert = Alert{
	"KraftgoGroupNeverCommits", `max by (job, consumergroup, topic) (delta(kraftgo_group_uncommitted_records{JOB}[5m])) > 0`, "10m", "info",
	"group {{ $labels.consumergroup }} has never committed in partitions of topic {{ $labels.topic }} that get records",
	"Its members hang, or keep their offsets elsewhere. 'kraftgo group describe " + alertArgument("consumergroup", "GROUP") + "' shows them.",
}

var lagAlert = Alert{
	"KraftgoGroupBehind", `max by (job, consumergroup, topic) (kraftgo_group_lag_seconds{JOB}) > 600`, "10m", "warning",
	"group {{ $labels.consumergroup }} is {{ $value | humanizeDuration }} behind in topic {{ $labels.topic }}",
	"'kraftgo group describe " + alertArgument("consumergroup", "GROUP") + " --lag' shows its members and partitions.",
}

// A streams group without tasks has no lag if it has never committed an offset.
var notReadyAlert = Alert{
	"KraftgoStreamsGroupNotReady", `max by (job, consumergroup) (kraftgo_group_members{JOB,state="NotReady"}) > 0`, "5m", "warning",
	"streams group {{ $labels.consumergroup }} gets no tasks, since its topics are missing or do not fit together",
	"'kraftgo group describe " + alertArgument("consumergroup", "GROUP") + "' names the topics.",
}
