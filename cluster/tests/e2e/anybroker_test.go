package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// Kafka's own tools can use any of three brokers, whether it is the controller or not.
func TestClientToolsThroughAnyBroker(t *testing.T) {
	tier.Second(t)
	requireClient(t, "tools", "java", "bash")
	f := startTestCluster(t, 3)
	for i, p := range f.nodes {
		k := kafkaTools(t)
		// b returns the arguments of a tool, with the address of the node before them.
		b := func(args ...string) []string { return append([]string{"--bootstrap-server", p.clientAddr}, args...) }
		const topicCommand, configCommand = "TopicCommand", "kafka.admin.ConfigCommand"
		name := fmt.Sprintf("through-%d", i+1)
		k.run("", topicCommand, b("--create", "--topic", name, "--partitions", "2", "--replication-factor", "3"), []string{"Created topic " + name})
		k.run("", configCommand, b("--alter", "--entity-type", "topics", "--entity-name", name, "--add-config", "retention.ms=70000"), []string{"Completed"})
		k.run("", topicCommand, b("--alter", "--topic", name, "--partitions", "4"), nil)
		k.run("", topicCommand, b("--describe", "--topic", name), []string{`PartitionCount: 4`, `ReplicationFactor: 3`, `retention.ms=70000`})
		k.run("", configCommand, b("--alter", "--entity-type", "brokers", "--entity-name", fmt.Sprint(f.nodes[(i+1)%3].brokerID), "--add-config", "message.max.bytes=900000"), []string{"Completed"})
		k.run("", configCommand, b("--describe", "--entity-type", "brokers", "--entity-name", fmt.Sprint(f.nodes[(i+1)%3].brokerID)), []string{"message.max.bytes=900000"})
		k.run("", "MetadataQuorumCommand", b("describe", "--status"), []string{`LeaderId:\s+\d+`, `MaxFollowerLag:\s+\d+`, `CurrentVoters:.*"id": 1.*"id": 2.*"id": 3`})
		k.run("", "MetadataQuorumCommand", b("describe", "--replication"), []string{`Leader\b`, `Follower\b`})
		k.run("", "ClusterTool", []string{"cluster-id", "--bootstrap-server", p.clientAddr}, []string{`Cluster ID: \S{22}`})
		k.run("", "ClusterTool", []string{"list-endpoints", "--bootstrap-server", p.clientAddr}, []string{`(?m)^1\s`, `(?m)^2\s`, `(?m)^3\s`})
		k.run("", "FeatureCommand", b("describe"), []string{`kraftgo.version`, `metadata.version`})
		k.run("", topicCommand, b("--delete", "--topic", name), nil)
	}
}

// The Go admin client can use any broker, too. When it has changed something through one broker,
// all brokers return the change.
func TestAdminThroughAnyBroker(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	f := startTestCluster(t, 3)
	for i, p := range f.nodes {
		c, err := kgo.NewClient(kgo.SeedBrokers(p.clientAddr))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		a := kadm.NewClient(c)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		check := func(doing string, err error) {
			t.Helper()
			if err != nil {
				t.Fatalf("%s through broker %d: %v", doing, p.brokerID, err)
			}
		}
		name := fmt.Sprintf("t%d", i)
		_, err = a.CreateTopic(ctx, 3, 3, map[string]*string{"retention.ms": kadm.StringPtr("1000000")}, name)
		check("create a topic", err)
		for _, other := range f.nodes {
			f.waitUntil(fmt.Sprintf("broker %d returns the topic that was created through broker %d", other.brokerID, p.brokerID), func() bool {
				list, err := withClient(other, func(ctx context.Context, c *kgo.Client) (kadm.TopicDetails, error) {
					return kadm.NewClient(c).ListTopics(ctx, name)
				})
				return err == nil && len(list[name].Partitions) == 3
			})
		}
		parts, err := a.CreatePartitions(ctx, 2, name)
		check("create partitions", err)
		check("create partitions", parts[name].Err)
		alter, err := a.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "retention.ms", Value: kadm.StringPtr("2000000")}}, name)
		check("alter configs", err)
		check("alter configs", alter[0].Err)
		f.waitUntil("DescribeConfigs returns the value that was set", func() bool { // the client sends the request to any one of the brokers
			configs, err := a.DescribeTopicConfigs(ctx, name)
			check("describe configs", err)
			at := slices.IndexFunc(configs[0].Configs, func(c kadm.Config) bool { return c.Key == "retention.ms" })
			return at >= 0 && configs[0].Configs[at].MaybeValue() == "2000000"
		})
		_, err = a.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: name, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
		check("alter users", err)
		users, err := a.DescribeUserSCRAMs(ctx, name)
		check("describe users", err)
		if len(users) != 1 {
			t.Errorf("through broker %d: got users %+v, want 1", p.brokerID, users)
		}
		metadata, err := a.BrokerMetadata(ctx)
		check("describe brokers", err)
		if len(metadata.Brokers) != 3 {
			t.Errorf("through broker %d: got brokers %+v, want 3", p.brokerID, metadata)
		}
		_, err = a.DeleteTopic(ctx, name)
		check("delete a topic", err)
	}
}
