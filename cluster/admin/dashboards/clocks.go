package dashboards

// clockAlerts are the alerts about the clocks of nodes.
var clockAlerts = []Alert{
	{
		"KraftgoClockFarOff", `kraftgo_clock_far_off{JOB} > 0`, "5m", "warning",
		"the clock of {{ $labels.instance }} differs from the time that most nodes agree on",
		"Have the machine set its clock. 'kraftgo cluster health' says how far it is off.",
	},
	{
		"KraftgoTimeNotAgreed", `kraftgo_clock_agreement_missing{JOB} > 0`, "5m", "warning",
		"{{ $labels.instance }} deletes nothing by age, since it has no time that most nodes agree on",
		"Set the clocks, and start or remove the brokers that are down. 'kraftgo cluster check' shows each clock.",
	},
}
