package protocol

import (
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// MirrorMaker 2 creates the copy of a topic with all settings that the source cluster returns.
// Later it deletes those settings of the copy that have a default value in the source cluster. Both
// requests can have settings that kraftgo does not know, or that have no effect in kraftgo. If
// kraftgo refused a whole request because of one such setting, the copy would not get the other
// settings in the request.
func TestATopicIsCreatedWithAllSettingsOfKafka(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	admin := kadm.NewClient(nodetest.Client(t, n))
	nodetest.CreateTopic(t, n, "copy", 1, map[string]*string{
		"retention.ms": new("5000"), "errors.deadletterqueue.group.enable": new("false"), "local.retention.bytes": new("-2"), "local.retention.ms": new("-2"),
		"max.decompressed.message.bytes": new("2147483639"), "remote.copy.lag.bytes": new("-1"), "remote.copy.lag.ms": new("0"),
		"remote.log.copy.disable": new("false"), "remote.log.delete.on.disable": new("false"), "remote.storage.enable": new("false"),
	})
	answers, err := admin.AlterTopicConfigs(nodetest.Context(t), []kadm.AlterConfig{
		{Name: "retention.ms", Value: new("7000")}, {Op: kadm.DeleteConfig, Name: "a.setting.of.tomorrow"}, {Op: kadm.DeleteConfig, Name: "local.retention.ms"},
	}, "copy")
	if err != nil || answers[0].Err != nil {
		t.Fatalf("alter the settings of a topic: got %v, %+v; want no error", err, answers)
	}
	if got := topicSetting(t, admin, "copy", "retention.ms"); got != "7000" {
		t.Errorf("retention.ms is %s, want 7000", got)
	}
	_, err = admin.CreateTopic(nodetest.Context(t), 1, 1, map[string]*string{"remote.storage.enable": new("true")}, "tiered")
	if !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("create a topic in tiered storage: %v, want INVALID_CONFIG", err)
	}
}

// topicSetting returns the value of a topic's setting.
func topicSetting(t *testing.T, admin *kadm.Client, topic, name string) string {
	t.Helper()
	described, err := admin.DescribeTopicConfigs(nodetest.Context(t), topic)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range described[0].Configs {
		if c.Key == name {
			return c.MaybeValue()
		}
	}
	t.Fatalf("topic %s has no setting %s", topic, name)
	return ""
}

// A node can start with the settings of Kafka's own server.properties. Here only the address of the
// client listener differs. The node does not open the listener for Kafka's controllers, nor
// advertise it to clients.
func TestANodeStartsFromKafkasFile(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, map[string]string{
		"process.roles": "broker,controller", "node.id": "7", "controller.quorum.bootstrap.servers": "localhost:9093",
		"listeners": "plaintext://127.0.0.1:0,CONTROLLER://127.0.0.1:9093", "inter.broker.listener.name": "PLAINTEXT", "controller.listener.names": "CONTROLLER",
		"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
		"num.network.threads":            "3", "num.io.threads": "8", "log.dirs": "/tmp/kraft-combined-logs", "num.recovery.threads.per.data.dir": "1",
		"share.coordinator.state.topic.replication.factor": "1", "transaction.state.log.replication.factor": "1", "log.level": "info ",
	})
	m, err := kmsg.NewPtrMetadataRequest().RequestWith(nodetest.Context(t), nodetest.Client(t, n))
	if err != nil || len(m.Brokers) != 1 || m.Brokers[0].NodeID != 7 || m.Brokers[0].Host != "127.0.0.1" {
		t.Fatalf("got metadata %+v, %v; want only broker 7 at 127.0.0.1", m, err)
	}
}

// brokerSettings returns the settings of broker n by name, as DescribeConfigs returns them.
func brokerSettings(t *testing.T, admin *kadm.Client, n *kraftgotest.Node) map[string]string {
	t.Helper()
	described, err := admin.DescribeBrokerConfigs(nodetest.Context(t), n.Broker())
	if err != nil || described[0].Err != nil {
		t.Fatalf("describe the settings of a broker: got %v, %+v; want no error", err, described)
	}
	out := map[string]string{}
	for _, c := range described[0].Configs {
		out[c.Key] = c.MaybeValue()
	}
	return out
}

// DescribeConfigs returns the values in force. This also holds for settings that the node was
// started without, and for those whose value the node has chosen itself, such as a port.
func TestDescribeConfigsReturnsTheValuesInForce(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, map[string]string{"broker.id": "-1", "broker.rack": "b", "listeners": "127.0.0.1:0", "log.retention.hours": "7", "log.initial.task.delay.ms": "1"})
	got := brokerSettings(t, kadm.NewClient(nodetest.Client(t, n)), n)
	for name, want := range map[string]string{
		"broker.id": "1", "node.id": "1", "broker.rack": "b", "listeners": "PLAINTEXT://" + n.Client(), "advertised.listeners": "PLAINTEXT://" + n.Client(),
		"log.dirs": filepath.Join(n.Dir(), "logs"), "admin.listener": n.Admin(), "log.retention.hours": "7", "num.partitions": "1",
		// Kafka's internal settings are returned only if they are set.
		"log.initial.task.delay.ms": "1", "server.max.startup.time.ms": "",
	} {
		if got[name] != want {
			t.Errorf("%s is %q, want %q", name, got[name], want)
		}
	}
}

// One request can change all the settings that operators usually change on running brokers. A new
// limit for connections is in force at once.
func TestOneRequestChangesManySettingsOfABroker(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	admin := kadm.NewClient(nodetest.Client(t, n))
	deployed := map[string]string{
		"num.io.threads": "8", "num.network.threads": "3", "background.threads": "10", "num.recovery.threads.per.data.dir": "2", "num.replica.fetchers": "2",
		"log.cleaner.threads": "2", "log.cleaner.dedupe.buffer.size": "134217728", "log.cleaner.io.max.bytes.per.second": "1000000", "log.cleaner.backoff.ms": "15000",
		"max.connection.creation.rate": "100", "max.connections.per.ip": "500", "remote.log.reader.threads": "10", "log.retention.ms": "86400000",
	}
	var alter []kadm.AlterConfig
	for name, value := range deployed {
		alter = append(alter, kadm.AlterConfig{Name: name, Value: &value})
	}
	for _, brokers := range [][]int32{nil, {n.Broker()}} {
		answers, err := admin.AlterBrokerConfigs(nodetest.Context(t), alter, brokers...)
		if err != nil || answers[0].Err != nil {
			t.Fatalf("alter the settings of brokers %v (none: of the cluster): got %v, %+v; want no error", brokers, err, answers)
		}
	}
	got := brokerSettings(t, admin, n)
	for name, want := range deployed {
		if got[name] != want {
			t.Errorf("%s is %q, want %q", name, got[name], want)
		}
	}
	answers, err := admin.AlterBrokerConfigs(nodetest.Context(t), []kadm.AlterConfig{{Name: "max.connections.per.ip.overrides", Value: new("127.0.0.1:1")}}, n.Broker())
	if err != nil || answers[0].Err != nil {
		t.Fatalf("alter the settings of brokers: got %v, %+v; want no error", err, answers)
	}
	awaitRefusal(t, n)
}

// awaitRefusal connects to n until the node closes the new connection at once, since there are too
// many.
func awaitRefusal(t *testing.T, n *kraftgotest.Node) {
	t.Helper()
	for ctx := nodetest.Context(t); ctx.Err() == nil; {
		c, err := net.Dial("tcp", n.Client())
		if err != nil {
			t.Fatal(err)
		}
		if err := c.SetReadDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		_, err = c.Read(make([]byte, 1))
		if closeErr := c.Close(); closeErr != nil {
			t.Fatal(closeErr)
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
	}
	t.Fatal("the node still accepts connections beyond the limit")
}

// The setting num.replica.fetchers is the number of connections that a follower has to each leader.
// When it changes, the followers go on fetching, and records that need all replicas are still
// acknowledged.
func TestTheNumberOfFetchersChangesWhileRecordsCome(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	n.Join(nil)
	c := nodetest.Client(t, n)
	admin := kadm.NewClient(c)
	if _, err := admin.CreateTopic(nodetest.Context(t), 8, 2, map[string]*string{"min.insync.replicas": new("2")}, "t"); err != nil {
		t.Fatal(err)
	}
	for i, count := range []string{"4", "1", "7"} {
		nodetest.ProduceNumbered(t, c, "t", 400*i, 200)
		answers, err := admin.AlterBrokerConfigs(nodetest.Context(t), []kadm.AlterConfig{{Name: "num.replica.fetchers", Value: &count}})
		if err != nil || answers[0].Err != nil {
			t.Fatalf("alter the settings of brokers: got %v, %+v; want no error", err, answers)
		}
		nodetest.ProduceNumbered(t, c, "t", 400*i+200, 200)
	}
	nodetest.ConsumeFromStart(t, nodetest.Client(t, n, kgo.ConsumeTopics("t")), 1200)
}

// The tool kafka-configs can list the loggers of a broker, and change the log level of one of them.
// The broker serves these requests itself, and does not relay them to the controller.
func TestTheLogLevelOfARunningBrokerChanges(t *testing.T) {
	t.Parallel()
	var levels [2]slog.LevelVar
	n := kraftgotest.Start(t, nil, func(c *cluster.Config) { c.LogLevel = &levels[0] })
	other := n.Join(nil, func(c *cluster.Config) { c.LogLevel = &levels[1] })
	c := nodetest.Client(t, other)
	alter := func(broker int32, level string) error {
		r := kmsg.NewPtrIncrementalAlterConfigsRequest()
		r.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: strconv.Itoa(int(broker)),
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "root", Value: &level}},
		}}
		answer, err := r.RequestWith(nodetest.Context(t), c.Broker(int(other.Broker())))
		if err != nil {
			t.Fatal(err)
		}
		return kerr.ErrorForCode(answer.Resources[0].ErrorCode)
	}
	if err := alter(other.Broker(), "DEBUG"); err != nil || levels[1].Level() != slog.LevelDebug || levels[0].Level() != slog.LevelInfo {
		t.Errorf("change the log level of the second broker: got %v, and levels %v and %v; want no error, INFO and DEBUG", err, &levels[0], &levels[1])
	}
	if err := alter(other.Broker(), "LOUD"); !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("set a log level that does not exist: %v, want INVALID_CONFIG", err)
	}
	if err := alter(n.Broker(), "DEBUG"); !errors.Is(err, kerr.InvalidRequest) {
		t.Errorf("set the log level of another broker: %v, want INVALID_REQUEST", err)
	}
	r := kmsg.NewPtrDescribeConfigsRequest()
	r.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: strconv.Itoa(int(other.Broker()))}}
	answer, err := r.RequestWith(nodetest.Context(t), c.Broker(int(other.Broker())))
	if err != nil || len(answer.Resources[0].Configs) != 1 || answer.Resources[0].Configs[0].Name != "root" || *answer.Resources[0].Configs[0].Value != "DEBUG" {
		t.Errorf("describe the loggers: got %+v, %v; want root=DEBUG", answer, err)
	}
}

// Subscriptions to client metrics (KIP-714) are checked and stored, and survive a restart.
func TestSubscriptionsToClientMetricsAreStored(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	alter := func(name, value string) error {
		r := kmsg.NewPtrIncrementalAlterConfigsRequest()
		r.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: "m",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
		}}
		answer, err := r.RequestWith(nodetest.Context(t), nodetest.Client(t, n))
		if err != nil {
			t.Fatal(err)
		}
		return kerr.ErrorForCode(answer.Resources[0].ErrorCode)
	}
	for _, tc := range []struct {
		name, value string
		want        error
	}{
		{"interval.ms", "100", nil}, {"interval.ms", "99", kerr.InvalidRequest}, {"interval.ms", "x", kerr.InvalidConfig}, {"no.such", "1", kerr.InvalidRequest},
		{"match", "client_id=a.*,client_software_name=b", nil}, {"match", "client_id=[", kerr.InvalidConfig}, {"match", "colour=red", kerr.InvalidConfig},
	} {
		if err := alter(tc.name, tc.value); !errors.Is(err, tc.want) {
			t.Errorf("%s=%s: %v, want %v", tc.name, tc.value, err, tc.want)
		}
	}
	n.Restart()
	r := kmsg.NewPtrDescribeConfigsRequest()
	r.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: "m"}}
	answer, err := r.RequestWith(nodetest.Context(t), nodetest.Client(t, n))
	if err != nil || len(answer.Resources[0].Configs) != 3 || *answer.Resources[0].Configs[0].Value != "100" {
		t.Errorf("describe the subscription: got %+v, %v; want interval.ms=100 and two more settings", answer, err)
	}
}

// A node does not advertise 0.0.0.0 to other nodes, since another node would connect to itself at
// that address.
func TestNodesAdvertiseAReachableAddress(t *testing.T) {
	t.Parallel()
	at := port.Reserve(t)
	_, number, err := net.SplitHostPort(at)
	if err != nil {
		t.Fatal(err)
	}
	n := kraftgotest.Start(t, map[string]string{"internal.listener": at, "internal.advertised.listener": "0.0.0.0:" + number})
	if got := brokerSettings(t, kadm.NewClient(nodetest.Client(t, n)), n)["internal.advertised.listener"]; got != at {
		t.Errorf("the node advertises %s to other brokers, want %s", got, at)
	}
}
