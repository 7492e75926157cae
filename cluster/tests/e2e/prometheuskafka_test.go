package e2e

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// This file has the part of TestPrometheus about dashboards and alerts that were made for Apache Kafka.

// kafkaRules has conditions on the metrics that the alerts of Strimzi, Grafana and Confluent use.
var kafkaRules = map[string]string{
	"UnderMinISR":          `sum(kafka_cluster_partition_underminisr{JOB}) > 0`,
	"UnderMinISRCount":     `sum(kafka_server_replicamanager_underminisrpartitioncount{JOB}) > 0`,
	"UnderReplicated":      `sum(kafka_cluster_partition_underreplicated{JOB}) > 0`,
	"UnderReplicatedCount": `sum(kafka_server_replicamanager_underreplicatedpartitions{JOB}) > 0`,
	"Offline":              `sum(kafka_controller_kafkacontroller_offlinepartitionscount{JOB}) > 0`,
	"BrokerMissing":        `count(kafka_server_kafkaserver_brokerstate{JOB} == 3) < 3`,
	"NoController":         `sum(kafka_controller_kafkacontroller_activecontrollercount{JOB}) != 1`,
	"OfflineDirectory":     `sum(kafka_log_logmanager_offlinelogdirectorycount{JOB}) > 0`,
	"UncleanElection":      `sum(rate(kafka_controller_controllerstats_uncleanleaderelections_total{JOB}[5m])) > 0`,
	"UncleanElectionCount": `sum(kafka_controller_controllerstats_uncleanleaderelectionspersec{job="kafka-broker"}) > 0`,
}

// kafkaRulesJob is the label by which prometheus.alerts lists the alerts of kafkaRules.
const kafkaRulesJob = "kafka-rules"

func forRealBrokers(query string) string { return strings.ReplaceAll(query, "JOB", `job="kraftgo"`) }

// kafkaRulesText continues the group of rules that 'kraftgo metrics alerts' prints.
func kafkaRulesText(printed string) (text string) {
	indent := regexp.MustCompile(`( *)- alert:`).FindStringSubmatch(printed)[1]
	for name, condition := range kafkaRules {
		text += fmt.Sprintf("%s- {alert: %s, expr: %q, labels: {job: %s}}\n", indent, name, forRealBrokers(condition), kafkaRulesJob)
	}
	return text
}

// confluentJob returns the manual's scrape job for Confluent's names, with the brokers of a cluster.
func confluentJob(t *testing.T, f *testCluster) string {
	page, err := os.ReadFile("../../../cmd/kraftgo/manual/kafka-migration.md")
	if err != nil {
		t.Fatal(err)
	}
	var targets []string
	for _, node := range f.nodes {
		targets = append(targets, fmt.Sprintf("%q", node.adminAddr))
	}
	job := regexp.MustCompile("  - job_name: kafka-broker[^`]*").FindString(string(page))
	return regexp.MustCompile(`targets: .*`).ReplaceAllString(job, "targets: ["+strings.Join(targets, ", ")+"]")
}

// checkKafkaSeries checks that the rules and panels have data. A rule without series is silent too.
func (p *prometheus) checkKafkaSeries(t *testing.T) {
	queries := []string{
		`sum(kafka_cluster_partition_atminisr{JOB,topic="strict"}) == 3`,
		`sum(kafka_cluster_partition_replicascount{JOB,topic="orders"}) == 18`,
		`count(kafka_log_log_size{JOB,topic="orders",partition="0"} > 0) == 3`,
		`sum(kafka_log_log_logendoffset{JOB,topic="orders"} - kafka_log_log_logstartoffset) == 3 * 102`,
		`kafka_server_socket_server_metrics_connection_count{JOB,listener!=""}`,
		`kafka_server_socketservermetrics_connection_count{env="prod"}`,
		`kafka_server_brokertopicmetrics_bytesinpersec{topic="orders"} > 0`,
		`kafka_network_requestmetrics_requestspersec{request="Produce"}`,
	}
	if _, err := os.Stat("/proc/self/io"); err == nil {
		queries = append(queries, `kafka_server_kafkaserver_linux_disk_read_bytes{JOB} + kafka_server_kafkaserver_linux_disk_write_bytes`)
	}
	for _, condition := range kafkaRules {
		queries = append(queries, condition[:strings.LastIndex(condition, ")")+1])
	}
	for _, query := range queries {
		eventually(t, query+" has a result", func() error { return p.checkResult(forRealBrokers(query)) })
	}
}

// expectKafkaAlerts waits until exactly these of kafkaRules fire. The names must be sorted.
func (p *prometheus) expectKafkaAlerts(t *testing.T, want ...string) {
	t.Helper()
	eventually(t, "the expected rules for Kafka fire", func() error {
		if got := slices.Sorted(maps.Keys(p.alerts(t)[kafkaRulesJob])); !slices.Equal(got, want) {
			return fmt.Errorf("%v fire, want %v", got, want)
		}
		return nil
	})
}
