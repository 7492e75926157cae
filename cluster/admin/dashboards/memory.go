package dashboards

// memoryAlert is about what clients make a node keep.
var memoryAlert = Alert{
	"KraftgoMemoryFillsUp", `kraftgo_memory_near_bound{JOB} > 0`, "1m", "warning",
	"{{ $labels.instance }} has used most of its memory for {{ $labels.kind }}",
	"'kraftgo cluster health' names the user and the address that ask for the most, and the remedy.",
}
