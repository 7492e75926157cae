package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cmd/internal/kafkaimage"
)

// kafkaFiles are the Compose files for Kafka's images in testdata/compose.
var kafkaFiles = []struct {
	name, bootstrap  string
	nodes            int
	mechanisms       []string // with which the user shop logs in
	dataDir          string
	secretSource     string
	seeds, clusterID string
	ignored          string
}{
	{name: "apache-one", bootstrap: "localhost:9092", nodes: 1, dataDir: "/var/lib/kafka/data", secretSource: "the id of the cluster"},
	{
		name: "apache-three", bootstrap: "localhost:19092", nodes: 3, mechanisms: []string{"PLAIN"}, dataDir: "/var/lib/kafka/data", secretSource: "the brokers' password for listener SASL_PLAINTEXT",
		seeds: "kafka-1:9093,kafka-2:9093,kafka-3:9093", clusterID: "q1Sh-9_ISia_zwGINzRvyQ", ignored: "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL",
	},
	{
		name: "confluent-one", bootstrap: "localhost:9092", nodes: 1, dataDir: "/var/lib/kafka/data", secretSource: "the id of the cluster",
		clusterID: "7Yx0rWm3TFOZk2pQn8cVbg", ignored: "KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE KAFKA_JMX_HOSTNAME KAFKA_JMX_PORT",
	},
	{
		name: "confluent-three", bootstrap: "localhost:19092", nodes: 3, dataDir: "/var/lib/kafka/data", secretSource: "the id of the cluster",
		seeds: "kafka-1:9093,kafka-2:9093,kafka-3:9093", clusterID: "Hc4uP0dlS6a9tNw1eZkqJA", ignored: "KAFKA_HEAP_OPTS KAFKA_LOG4J_ROOT_LOGLEVEL",
	},
	{name: "bitnami-one", bootstrap: "localhost:9094", nodes: 1, dataDir: "/bitnami/kafka/data", secretSource: "the id of the cluster"},
	{
		name: "bitnami-three", bootstrap: "localhost:19092", nodes: 3, mechanisms: []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"}, dataDir: "/bitnami/kafka/data",
		secretSource: "the brokers' password for listener INTERNAL", seeds: "kafka-0:9093,kafka-1:9093,kafka-2:9093", clusterID: "threebitnaminodes12345",
		ignored: "KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL KAFKA_CLIENT_LISTENER_NAME",
	},
}

func readText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// readKafkaFile returns the containers of one of kafkaFiles, as they are with kraftgo's image.
func readKafkaFile(t *testing.T, name string) (out []kafkaimage.Container) {
	t.Helper()
	var file struct {
		Services map[string]struct {
			Hostname    string
			Environment yaml.Node
			Volumes     []string
		}
	}
	if err := yaml.Unmarshal([]byte(readText(t, "testdata/compose/"+name+".yaml")), &file); err != nil {
		t.Fatal(err)
	}
	for _, service := range slices.Sorted(maps.Keys(file.Services)) {
		s := file.Services[service]
		c := kafkaimage.Container{Hostname: s.Hostname, Own: map[string]string{"data.dir": "/data"}, Mounts: []string{"/", "/data"}}
		if s.Environment.Decode(&c.Variables) != nil {
			var values map[string]string
			if err := s.Environment.Decode(&values); err != nil {
				t.Fatal(err)
			}
			for name, value := range values {
				c.Variables = append(c.Variables, name+"="+value)
			}
		}
		files := map[string]string{}
		for _, volume := range s.Volumes {
			parts := strings.Split(volume, ":")
			if c.Mounts = append(c.Mounts, parts[1]); strings.HasPrefix(parts[0], "./") {
				files[parts[1]] = readText(t, filepath.Join("testdata/compose", parts[0]))
			}
		}
		c.ReadFile = func(name string) ([]byte, bool, error) { return []byte(files[name]), files[name] != "", nil }
		out = append(out, c)
	}
	return out
}

// The services of each Compose file become the nodes of one cluster, with their data on their volumes.
func TestFilesForKafkaDescribeClusters(t *testing.T) {
	for _, f := range kafkaFiles {
		t.Run(f.name, func(t *testing.T) {
			ids, secrets := map[string]bool{}, map[string]bool{}
			for _, c := range readKafkaFile(t, f.name) {
				n, err := kafkaimage.Translate(c)
				if err != nil || n == nil {
					t.Fatalf("got no node, and the error %v; want a node", err)
				}
				if notes, err := cluster.CheckSettings(n.Settings); err != nil || len(notes) > 0 {
					t.Errorf("settings with the notes %q and the error %v, want neither", notes, err)
				}
				got := []any{n.Founders, n.Settings["data.dir"], n.IsOnVolume, n.SecretSource, n.Settings["cluster.seeds"], n.ClusterID, strings.Join(n.Ignored, " ")}
				if want := []any{f.nodes, f.dataDir, true, f.secretSource, f.seeds, f.clusterID, f.ignored}; !slices.Equal(got, want) {
					t.Errorf("got %v\nwant %v", got, want)
				}
				if advertised := n.Settings["advertised.listeners"]; len(ids) == 0 && !strings.Contains(advertised, "://"+f.bootstrap) {
					t.Errorf("the first node advertises %s, want %s", advertised, f.bootstrap)
				}
				secret, err := n.Secret()
				if err != nil {
					t.Fatal(err)
				}
				ids[n.Settings["node.id"]], secrets[string(secret)] = true, true
			}
			if len(ids) != f.nodes || len(secrets) != 1 {
				t.Errorf("the nodes have %d ids and %d secrets, want %d and 1", len(ids), len(secrets), f.nodes)
			}
		})
	}
}
