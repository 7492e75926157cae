package dashboards

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// Alert is a rule for Prometheus. In its query, JOB stands for a condition that selects the jobs
// that scrape kraftgo, such as job=~"kraftgo.*": see selectJobs.
type Alert struct {
	Name     string
	Query    string
	Wait     string // how long the query must have a result before the alert fires
	Severity string // critical: clients are affected, or records are in danger; warning; info
	// Summary and Advice are templates of Prometheus. The summary names the broker or topic, and
	// the advice says which command shows more or helps.
	Summary, Advice string
}

// Alerts returns all alerts, the critical ones first.
func Alerts() []Alert {
	list := []Alert{
		{
			"KraftgoBrokerDown", `up{JOB} == 0`, "1m", "critical",
			"the broker at {{ $labels.instance }} does not answer Prometheus",
			"'kraftgo cluster members' shows whether it serves clients. If not, its log says why it has stopped.",
		},
		{
			"KraftgoNoController", `sum by (job) (kafka_controller_kafkacontroller_activecontrollercount{JOB}) != 1`, "1m", "critical",
			"{{ $labels.job }} has {{ $value }} controllers instead of 1: topics, brokers and leaders cannot change",
			"'kraftgo cluster quorum' shows the voters. Start those that are down; a majority must run.",
		},
		{
			"KraftgoPartitionsOffline", `max by (job, topic) (kraftgo_topic_offline_partitions{JOB}) > 0`, "1m", "critical",
			"{{ $value }} partitions of topic {{ $labels.topic }} have no leader, and serve no clients",
			"'kraftgo topic describe " + alertArgument("topic", "TOPIC") + "' shows on which brokers their replicas are. Start these.",
		},
		{
			"KraftgoWritesRefused", `kafka_server_replicamanager_underminisrpartitioncount{JOB} > 0`, "1m", "critical",
			"{{ $value }} partitions led by {{ $labels.instance }} have fewer replicas in sync than min.insync.replicas, and refuse acks=all",
			"'kraftgo cluster health' names the partitions.",
		},
		{
			"KraftgoRecordsLost", `max by (job) (increase(kafka_controller_controllerstats_uncleanleaderelections_total{JOB}[15m])) > 0`, "0s", "critical",
			"{{ $labels.job }} has elected a leader that may lack acknowledged records",
			"'kraftgo cluster health' shows whether more partitions are in danger. The controller's log names the partition.",
		},
		{
			"KraftgoLogDirectoryOffline", `kafka_log_logmanager_offlinelogdirectorycount{JOB} > 0`, "1m", "critical",
			"{{ $value }} log directories of {{ $labels.instance }} have failed or are missing",
			"'kraftgo cluster health' names them. The broker uses them again when the disk is back.",
		},
		{
			"KraftgoPartitionsFaulty", `kraftgo_partitions_faulty{JOB} > 0`, "1m", "critical",
			"{{ $value }} partitions on {{ $labels.instance }} cannot be written or read",
			"'kraftgo cluster health' names them with the reason.",
		},
		{
			"KraftgoDiskFull", `kraftgo_log_directory_free_bytes{JOB} / kraftgo_log_directory_size_bytes{JOB} < 0.05`, "1m", "critical",
			"the disk of {{ $labels.directory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} left",
			"Delete old records of the largest topics that are not tiered; the dashboard shows the sizes: 'kraftgo topic trim TOPIC --until -7d --execute'. Tiered topics need a working backup: 'kraftgo bucket status'.",
		},
		{
			"KraftgoDiskFillsUp", `kraftgo_log_directory_free_bytes{JOB} / kraftgo_log_directory_size_bytes{JOB} < 0.15`, "10m", "warning",
			"the disk of {{ $labels.directory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} left",
			"Shorten the retention of the largest topics that are not tiered; the dashboard shows the sizes: 'kraftgo config set topic TOPIC retention.ms=86400000'. Or move replicas to other brokers: 'kraftgo reassign'.",
		},
		{
			"KraftgoBrokerFenced", `max by (job, broker) (kraftgo_broker_fenced{JOB}) > 0`, "5m", "warning",
			"broker {{ $labels.broker }} of {{ $labels.job }} is registered, but serves no clients",
			"Start it, or take it out of the cluster: 'kraftgo node decommission {{ $labels.broker }} --watch'.",
		},
		{
			"KraftgoPartitionsUnderReplicated", `sum by (job, topic) (kraftgo_topic_under_replicated_partitions{JOB}) > 0`, "10m", "warning",
			"{{ $value }} partitions of topic {{ $labels.topic }} have replicas that are down or lag behind",
			"'kraftgo topic describe " + alertArgument("topic", "TOPIC") + "' shows which replicas are not in sync.",
		},
		{
			"KraftgoRequestsFail", `sum by (job, instance, request, error) (rate(kafka_network_requestmetrics_errors_total{JOB,error=~"` + brokerErrors + `"}[5m])) > 0`, "5m", "warning",
			"{{ $labels.instance }} answers {{ $labels.request }} requests with {{ $labels.error }}",
			"'kraftgo cluster health' names what is wrong with the cluster. The broker's log has more.",
		},
		{
			"KraftgoWritesSlow", `kafka_network_requestmetrics_totaltimems{JOB,request="Produce",quantile="0.99"} > 1000`, "10m", "warning",
			"one of a hundred writes to {{ $labels.instance }} takes longer than {{ $value | printf \"%.0f\" }} ms",
			"Look at the panel 'Where a write spends its time'. 'kraftgo cluster health' names brokers and disks that are slow.",
		},
		{
			"KraftgoTransactionsHang", `kafka_server_replicamanager_partitionswithlatetransactionscount{JOB} > 0`, "5m", "warning",
			"{{ $value }} partitions led by {{ $labels.instance }} have a transaction that should have ended: consumers with read_committed wait",
			"'kraftgo txn hanging' finds it, and 'kraftgo txn abort' ends it.",
		},
		{
			"KraftgoRecordsDamaged", `kraftgo_log_damaged_ranges{JOB} > 0`, "1h", "warning",
			"{{ $labels.instance }} has {{ $value }} damaged ranges of records that no other replica could replace",
			"'kraftgo cluster health' names the offsets.",
		},
		{
			"KraftgoCompactionFails", `kafka_log_logcleanermanager_uncleanable_partitions_count{JOB} > 0`, "15m", "warning",
			"{{ $value }} partitions on {{ $labels.instance }} cannot be compacted, and grow",
			"The broker's log says why. 'kraftgo cluster health' shows whether records are damaged.",
		},
		{
			"KraftgoVersionsDiffer", `count by (job) (count by (job, version, commit) (kraftgo_build_info{JOB})) > 1`, "1d", "info",
			"the brokers of {{ $labels.job }} have run {{ $value }} versions of kraftgo for a day",
			"'kraftgo node list' shows the version of each broker. Finish the upgrade.",
		},
	}
	return slices.Concat(list, quorumAlerts, healthAlerts, roomAlerts, shareAlerts, certificateAlerts, clockAlerts, speedAlerts, dutyAlerts, mirrorAlerts, []Alert{logOutputAlert, connectionsAlert, memoryAlert, backupAlert, noBucketAlert, tieringAlert, lagAlert, uncommittedAlert, notReadyAlert})
}

// alertArgument returns a template for a label as the argument of a suggested command. If a shell or
// kraftgo would not read the label as one name, Prometheus writes placeholder instead. The summary of
// the alert has the name in any case.
func alertArgument(label, placeholder string) string {
	return fmt.Sprintf(`{{ if match "^[[:word:].][[:word:].:/@+-]*$" $labels.%[1]s }}{{ $labels.%[1]s }}{{ else }}%[2]s{{ end }}`, label, placeholder)
}

// brokerErrors matches the error codes that a sound cluster does not return, whatever its clients
// do.
const brokerErrors = "UNKNOWN_SERVER_ERROR|KAFKA_STORAGE_ERROR|NOT_ENOUGH_REPLICAS|NOT_ENOUGH_REPLICAS_AFTER_APPEND|REQUEST_TIMED_OUT"

// manualHint ends the description of each alert. The manual is a part of the program, and has no
// address for a runbook_url.
const manualHint = " See 'kraftgo manual troubleshooting#problems-and-alerts'."

// WriteAlerts writes the alerts as a file of rules for Prometheus. The parameter jobs is a regular
// expression for the jobs that scrape kraftgo.
func WriteAlerts(w io.Writer, jobs string) error {
	var b strings.Builder
	b.WriteString("# Alerts for kraftgo, made by 'kraftgo metrics alerts'. Name this file under rule_files in prometheus.yml.\n")
	b.WriteString("groups:\n  - name: kraftgo\n    rules:\n")
	for _, a := range Alerts() {
		fmt.Fprintf(&b, "      - alert: %s\n        expr: %s\n        for: %s\n        labels:\n          severity: %s\n        annotations:\n          summary: %s\n          description: %s\n",
			a.Name, QuoteYAML(selectJobs(a.Query, jobs)), a.Wait, a.Severity, QuoteYAML(a.Summary), QuoteYAML(a.Advice+manualHint))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// selectJobs replaces JOB in a query by a condition on the label job.
func selectJobs(query, jobs string) string {
	return strings.ReplaceAll(query, "JOB", fmt.Sprintf("job=~%q", jobs))
}

// QuoteYAML returns a YAML string in single quotes. In such a string, only the single quote has a
// special meaning.
func QuoteYAML(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }
