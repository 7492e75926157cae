package dashboards

// connectionsAlert is about the limits on the connections of clients.
var connectionsAlert = Alert{
	"KraftgoConnectionsNearLimit", `kraftgo_connections_limit_used_ratio{JOB} >= 0.8`, "5m", "warning",
	"the connections to {{ $labels.instance }} are near the limit {{ $labels.limit }}",
	"'kraftgo cluster health' names the address that has the most. Repair the client if it leaks connections, or raise the limit.",
}
