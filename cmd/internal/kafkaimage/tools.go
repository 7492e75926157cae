package kafkaimage

import (
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/security/sasl"
)

// Tools has the tools of Kafka's images, each with the command of kraftgo that does its work. The image
// with a shell has a program for each, which stands in for the tool or names that command.
var Tools = map[string]string{
	"cub":                          "cluster health",
	"kafka-acls":                   "acl",
	"kafka-broker-api-versions":    "node list",
	"kafka-client-metrics":         "client",
	"kafka-cluster":                "cluster",
	"kafka-configs":                "config",
	"kafka-console-consumer":       "consume",
	"kafka-console-producer":       "produce",
	"kafka-console-share-consumer": "consume",
	"kafka-consumer-groups":        "group",
	"kafka-consumer-perf-test":     "bench",
	"kafka-delete-records":         "topic trim",
	"kafka-dump-log":               "storage",
	"kafka-e2e-latency":            "bench",
	"kafka-features":               "cluster upgrade",
	"kafka-get-offsets":            "topic describe",
	"kafka-groups":                 "group",
	"kafka-leader-election":        "topic elect",
	"kafka-log-dirs":               "node",
	"kafka-metadata-quorum":        "cluster quorum",
	"kafka-metadata-shell":         "storage",
	"kafka-producer-perf-test":     "bench",
	"kafka-reassign-partitions":    "reassign",
	"kafka-replica-verification":   "topic compare",
	"kafka-run-class":              "help",
	"kafka-share-groups":           "group",
	"kafka-storage":                "container",
	"kafka-streams-groups":         "group",
	"kafka-topics":                 "topic",
	"kafka-transactions":           "txn",
	"kafka-verifiable-consumer":    "consume",
	"kafka-verifiable-producer":    "produce",
	"ub":                           "cluster health",
	"zookeeper-server-start":       "manual containers",
}

// ClientLogin returns sasl.jaas.config for a tool, from the JAAS file that Java's options name; "": none.
// It returns an error for any other of Java's options about security.
func ClientLogin(c Container, needsLogin bool) (string, error) {
	t := &translation{Container: c}
	t.readVariables()
	variable, name, err := t.findJAASFile()
	if err != nil || name == "" || !needsLogin {
		return "", err
	}
	content, err := t.readNamedFile(variable, name)
	if err != nil {
		return "", err
	}
	sections, err := sasl.ParseJAASFile(string(content))
	if err != nil {
		return "", fmt.Errorf("JAAS file %s: %w", name, err)
	}
	if len(sections["KafkaClient"]) != 1 {
		return "", fmt.Errorf("JAAS file %s needs a section KafkaClient with one login; add it, or give sasl.jaas.config in the tool's properties", name)
	}
	return sections["KafkaClient"][0].Format(), nil
}
