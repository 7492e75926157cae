package dashboards

import "slices"

// panel is a part of the dashboard. In its queries, JOB stands for the condition job=~"$job", which
// selects the cluster that is chosen in the dashboard. RANGE stands for the time over which a rate
// is computed.
type panel struct {
	title, help string
	// unit is Grafana's id of the unit. For values without a unit it is "short" or "none".
	unit    string
	width   int // of 24 columns
	queries []panelQuery
	// If display is not overTime, the panel shows only the present value, as a number with a color.
	// Otherwise it shows values over time.
	display valueDisplay
}

// panelQuery is a query with the template for the names of its results.
type panelQuery struct{ query, legend string }

// valueDisplay says whether a panel shows only the present value, and which values are then good.
// The color of the value depends on this.
type valueDisplay int

const (
	overTime   valueDisplay = iota // the panel shows values over time
	goodAtOne                      // 1 is good, everything else is bad
	goodAtZero                     // 0 is good, everything else is bad
	neutral                        // no value is bad
)

// panelRow is a row of the dashboard. Its title is the question that it answers.
type panelRow struct {
	title  string
	panels []panel
}

// dashboardRows returns the rows of the dashboard.
func dashboardRows() []panelRow {
	behindPanels := []panel{
		{
			title: "Records that followers lack", unit: "short", width: 12, help: "The slowest follower of any partition that the broker leads.",
			queries: []panelQuery{{`kraftgo_replica_lag_max_records{JOB}`, "{{instance}}"}},
		},
		{
			title: "Open transactions", unit: "short", width: 12, help: "Late ones should have ended long ago: 'kraftgo txn hanging' finds them.",
			queries: []panelQuery{
				{`sum(kraftgo_transactions_ongoing{JOB})`, "open"},
				{`sum(kafka_server_replicamanager_partitionswithlatetransactionscount{JOB})`, "partitions with a late transaction"},
			},
		},
	}
	return []panelRow{
		{"Is it healthy?", healthPanels},
		{"How much traffic?", trafficPanels},
		{"How fast?", speedPanels},
		{"Who is behind?", slices.Concat(lagPanels, sharePanels, behindPanels)},
		{"How full?", spacePanels},
	}
}

var healthPanels = []panel{
	{
		title: "Brokers down", unit: "none", width: 4, display: goodAtZero, help: "Brokers that do not answer Prometheus.",
		queries: []panelQuery{{`count(up{JOB}) - sum(up{JOB})`, ""}},
	},
	{
		title: "Controllers", unit: "none", width: 4, display: goodAtOne, help: "There must be exactly one: 'kraftgo cluster quorum'.",
		queries: []panelQuery{{`sum(kafka_controller_kafkacontroller_activecontrollercount{JOB})`, ""}},
	},
	{
		title: "Partitions without a leader", unit: "none", width: 4, display: goodAtZero, help: "They serve no clients.",
		queries: []panelQuery{{`max(kafka_controller_kafkacontroller_offlinepartitionscount{JOB})`, ""}},
	},
	{
		title: "Partitions that refuse acks=all", unit: "none", width: 4, display: goodAtZero, help: "They have fewer replicas in sync than min.insync.replicas.",
		queries: []panelQuery{{`sum(kafka_server_replicamanager_underminisrpartitioncount{JOB})`, ""}},
	},
	{
		title: "Partitions under-replicated", unit: "none", width: 4, display: goodAtZero, help: "Some of their replicas are down or lag behind.",
		queries: []panelQuery{{`sum(kafka_server_replicamanager_underreplicatedpartitions{JOB})`, ""}},
	},
	{
		title: "Faulty partitions and disks", unit: "none", width: 4, display: goodAtZero, help: "'kraftgo cluster health' names them.",
		queries: []panelQuery{{`sum(kraftgo_partitions_faulty{JOB}) + sum(kafka_log_logmanager_offlinelogdirectorycount{JOB}) + sum(kraftgo_log_damaged_ranges{JOB})`, ""}},
	},
	{
		title: "Topics with partitions that lack a leader or replicas", unit: "short", width: 12,
		queries: []panelQuery{
			{`topk(10, max by (topic) (kraftgo_topic_offline_partitions{JOB}))`, "{{topic}}: no leader"},
			{`topk(10, sum by (topic) (kraftgo_topic_under_replicated_partitions{JOB}))`, "{{topic}}: under-replicated"},
		},
	},
	{
		title: "Changes of leaders and of in-sync replicas", unit: "cpm", width: 8, help: "Many changes without a restart are a sign of a slow disk or network.",
		queries: []panelQuery{
			{`60 * max(rate(kafka_controller_controllerstats_leaderelections_total{JOB}[RANGE]))`, "leaders elected"},
			{`60 * sum(rate(kafka_server_replicamanager_isrshrinks_total{JOB}[RANGE]))`, "replicas that fell behind"},
		},
	},
	{
		title: "Versions", unit: "none", width: 4, display: neutral, help: "How many brokers run each version of kraftgo.",
		queries: []panelQuery{{`count by (version) (kraftgo_build_info{JOB})`, "{{version}}"}},
	},
}

var trafficPanels = []panel{
	{
		title: "Written, by topic", unit: "Bps", width: 8,
		queries: []panelQuery{{`topk(10, sum by (topic) (rate(kafka_server_brokertopicmetrics_bytesin_total{JOB,topic!=""}[RANGE])))`, "{{topic}}"}},
	},
	{
		title: "Read by consumers, by topic", unit: "Bps", width: 8,
		queries: []panelQuery{{`topk(10, sum by (topic) (rate(kafka_server_brokertopicmetrics_bytesout_total{JOB,topic!=""}[RANGE])))`, "{{topic}}"}},
	},
	{
		title: "Records written, by topic", unit: "wps", width: 8,
		queries: []panelQuery{{`topk(10, sum by (topic) (rate(kafka_server_brokertopicmetrics_messagesin_total{JOB,topic!=""}[RANGE])))`, "{{topic}}"}},
	},
	{
		title: "Traffic by broker", unit: "Bps", width: 8, help: "What clients write and read. Copies between brokers are not in it.",
		queries: []panelQuery{
			{`sum by (instance) (rate(kafka_server_brokertopicmetrics_bytesin_total{JOB,topic=""}[RANGE]))`, "{{instance}} in"},
			{`sum by (instance) (rate(kafka_server_brokertopicmetrics_bytesout_total{JOB,topic=""}[RANGE]))`, "{{instance}} out"},
		},
	},
	{
		title: "Requests", unit: "reqps", width: 8,
		// The query leaves out the request Fetch, since its count is the sum of the counts of
		// FetchConsumer and FetchFollower.
		queries: []panelQuery{{`topk(10, sum by (request) (rate(kafka_network_requestmetrics_requests_total{JOB,request!="Fetch"}[RANGE])))`, "{{request}}"}},
	},
	{
		title: "Connections of clients", unit: "short", width: 8,
		queries: []panelQuery{{`sum by (instance) (kraftgo_connections{JOB})`, "{{instance}}"}},
	},
}

var speedPanels = []panel{
	{
		title: "Time of a write", unit: "ms", width: 8, help: "From the arrival of the request until the response was written, on the slowest broker. 0.99 means that one of a hundred writes takes longer.",
		queries: []panelQuery{{`max by (quantile) (kafka_network_requestmetrics_totaltimems{JOB,request="Produce",quantile=~"0.50|0.99|0.999"})`, "{{quantile}}"}},
	},
	{
		title: "Where a write spends its time", unit: "ms", width: 8, help: "The 0.99 quantile of each part of a write, on the slowest broker. The part 'wait' is the wait for the disk and, with acks=all, also for followers.",
		queries: []panelQuery{
			{`max(kafka_network_requestmetrics_localtimems{JOB,request="Produce",quantile="0.99"})`, "work of the broker"},
			{`max(kafka_network_requestmetrics_remotetimems{JOB,request="Produce",quantile="0.99"})`, "wait"},
			{`max(kafka_network_requestmetrics_responsesendtimems{JOB,request="Produce",quantile="0.99"})`, "response"},
			{`max(kafka_log_logflushstats_logflushrateandtimems{JOB,quantile="0.99"})`, "a sync of the disk"},
		},
	},
	{
		title: "Time of a write, by broker", unit: "ms", width: 8, help: "The 0.99 quantile.",
		queries: []panelQuery{{`kafka_network_requestmetrics_totaltimems{JOB,request="Produce",quantile="0.99"}`, "{{instance}}"}},
	},
	{
		title: "Time of a read without the wait for new records", unit: "ms", width: 8, help: "The 0.99 quantiles for consumers, on the slowest broker.",
		queries: []panelQuery{
			{`max(kafka_network_requestmetrics_localtimems{JOB,request="FetchConsumer",quantile="0.99"})`, "work of the broker"},
			{`max(kafka_network_requestmetrics_responsesendtimems{JOB,request="FetchConsumer",quantile="0.99"})`, "response"},
		},
	},
	{
		title: "Slowest kinds of other requests", unit: "ms", width: 8, help: "The 0.99 quantile. JoinGroup and SyncGroup wait for the members of their group.",
		queries: []panelQuery{{`topk(10, max by (request) (kafka_network_requestmetrics_totaltimems{JOB,request!~"Produce|Fetch.*",quantile="0.99"}))`, "{{request}}"}},
	},
	{
		title: "Errors in responses", unit: "short", width: 8, help: "Errors per second. Some are normal: clients look for new leaders after NOT_LEADER_OR_FOLLOWER.",
		queries: []panelQuery{{`topk(10, sum by (request, error) (rate(kafka_network_requestmetrics_errors_total{JOB,error!="NONE"}[RANGE])))`, "{{request}}: {{error}}"}},
	},
}

var spacePanels = []panel{
	{
		title: "Free disk space", unit: "percentunit", width: 8,
		queries: []panelQuery{{`kraftgo_log_directory_free_bytes{JOB} / kraftgo_log_directory_size_bytes{JOB}`, "{{instance}} {{directory}}"}},
	},
	{
		title: "Largest topics", unit: "bytes", width: 8, help: "All replicas together.",
		queries: []panelQuery{{`topk(10, sum by (topic) (kraftgo_topic_size_bytes{JOB}))`, "{{topic}}"}},
	},
	{
		title: "Partitions on a broker", unit: "short", width: 8,
		queries: []panelQuery{
			{`kafka_server_replicamanager_partitioncount{JOB}`, "{{instance}} replicas"},
			{`kafka_server_replicamanager_leadercount{JOB}`, "{{instance}} led"},
		},
	},
	{
		title: "Memory", unit: "bytes", width: 8,
		queries: []panelQuery{{`process_resident_memory_bytes{JOB}`, "{{instance}}"}},
	},
	{
		title: "Processors in use", unit: "short", width: 8,
		queries: []panelQuery{{`rate(process_cpu_seconds_total{JOB}[RANGE])`, "{{instance}}"}},
	},
	{
		title: "Open files, of those allowed", unit: "percentunit", width: 8,
		queries: []panelQuery{{`process_open_fds{JOB} / process_max_fds{JOB}`, "{{instance}}"}},
	},
}

// Queries returns the queries of all panels and alerts.
func Queries() (queries []string) {
	for _, a := range Alerts() {
		queries = append(queries, a.Query)
	}
	for _, row := range dashboardRows() {
		for _, p := range row.panels {
			for _, q := range p.queries {
				queries = append(queries, q.query)
			}
		}
	}
	return queries
}
