package dashboards

// quorumAlerts are about the metadata quorum, and the calls between nodes.
var quorumAlerts = []Alert{
	{
		"KraftgoVotersMissing", `max by (job) (kraftgo_quorum_voters_missing{JOB}) > 0`, "5m", "warning",
		"the metadata quorum of {{ $labels.job }} lacks {{ $value }} voters",
		"'kraftgo cluster quorum' lists the voters. A broker gets a vote only if it runs, can be called, and is not cordoned.",
	},
	{
		"KraftgoVotersDown", `max by (job) (kraftgo_quorum_voters_down{JOB}) > 0`, "5m", "warning",
		"{{ $value }} voters of the metadata quorum of {{ $labels.job }} are down",
		"'kraftgo cluster quorum' lists the voters. Start them before you stop any other.",
	},
	{
		"KraftgoControllerStuck", `kraftgo_quorum_stuck{JOB} > 0`, "1m", "critical",
		"changes of the metadata do not end on the controller at {{ $labels.instance }}",
		"Check the disks of the voters, which 'kraftgo cluster quorum' lists. If these work, restart the controller.",
	},
	{
		"KraftgoBrokerUncallable", `max by (job, broker) (kraftgo_broker_condition{JOB,condition="unreachable"}) > 0`, "5m", "warning",
		"other nodes of {{ $labels.job }} cannot call broker {{ $labels.broker }}",
		"'kraftgo cluster health' names its internal address, and the error. Check DNS and firewalls.",
	},
}
