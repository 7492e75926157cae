package cluster

import (
	"maps"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// CheckSettings returns an error for a wrong name or value. The error says what is possible. For a
// setting without effect it returns a note.
func TestNamesAndValuesOfSettingsAreChecked(t *testing.T) {
	for _, tc := range []struct{ name, value, wantError string }{
		{"log.retention.huors", "1", `did you mean "log.retention.hours"`},
		{"num.partitions", "many", "Not a number of type INT"},
		{"num.partitions", "0", "at least 1"},
		{"log.cleanup.policy", "compress", "String must be one of: compact, delete"},
		{"auto.create.topics.enable", "yes", "true or false"},
	} {
		_, err := CheckSettings(map[string]string{tc.name: tc.value})
		if err == nil || !strings.Contains(err.Error(), tc.wantError) {
			t.Errorf("%s=%s: got error %v, want one with %q", tc.name, tc.value, err, tc.wantError)
		}
	}
	notes, err := CheckSettings(map[string]string{"num.io.threads": "8", "log.retention.hours": "2"})
	if err != nil || len(notes) != 1 || !strings.Contains(notes[0], "num.io.threads") {
		t.Errorf("got notes %q, %v; want one, on num.io.threads", notes, err)
	}
}

// Environment turns variables with the prefix KRAFTGO_ into settings. It ignores the variables that
// its caller names, and those with an empty value. A misspelt name is an error.
func TestTheEnvironmentNamesSettings(t *testing.T) {
	got, err := Environment([]string{"PATH=/x", "KRAFTGO_LOG_RETENTION_HOURS=3", "KRAFTGO_BOOTSTRAP_SERVER=h:1"}, "KRAFTGO_BOOTSTRAP_SERVER")
	if err != nil || len(got) != 1 || got["log.retention.hours"] != "3" {
		t.Fatalf("got settings %q, %v; want only log.retention.hours=3", got, err)
	}
	if got, err := Environment([]string{"KRAFTGO_LOG_RETENTION_HOURS=", "KRAFTGO_BROKER_ID=", "KRAFTGO_RACK="}); err != nil || len(got) != 0 {
		t.Errorf("variables with an empty value: got settings %q, %v; want none", got, err)
	}
	if _, err := Environment([]string{"KRAFTGO_LOG_RETENTION_HUORS=3"}); err == nil || !strings.Contains(err.Error(), "log.retention.hours") {
		t.Fatalf("a misspelt variable: got error %v, want one that names log.retention.hours", err)
	}
}

// Kubernetes and Docker set variables for a service or a link that is called kraftgo. Environment
// ignores them.
func TestVariablesOfServicesAndLinksAreIgnored(t *testing.T) {
	links := []string{
		"KRAFTGO_SERVICE_HOST=10.0.0.11", "KRAFTGO_SERVICE_HOST=fd00::1", "KRAFTGO_SERVICE_PORT=9092", "KRAFTGO_SERVICE_PORT_CLIENT=9092", "KRAFTGO_PORT=tcp://10.0.0.11:9092",
		"KRAFTGO_PORT_9092_TCP=tcp://10.0.0.11:9092", "KRAFTGO_PORT_9092_TCP_PROTO=tcp", "KRAFTGO_PORT_9092_TCP_PORT=9092", "KRAFTGO_PORT_9092_TCP_ADDR=10.0.0.11",
		"KRAFTGO_BOOTSTRAP_EU_SERVICE_HOST=10.0.0.12", "KRAFTGO_BOOTSTRAP_EU_PORT_9094_UDP=udp://10.0.0.12:9094", "KRAFTGO_NAME=/web/kraftgo", "KRAFTGO_1_NAME=/web/kraftgo_1", "KRAFTGO_ENV_GOLANG_VERSION=1\n2",
	}
	if got, err := Environment(append(links, "KRAFTGO_BROKER_ID=7")); err != nil || len(got) != 1 || got["broker.id"] != "7" {
		t.Errorf("got settings %q, %v; want only broker.id=7", got, err)
	}
	for _, e := range []string{"KRAFTGO_SERVICE=10.0.0.11", "KRAFTGO_PORT=9092", "KRAFTGO_INTERNAL_PORT=9093", "KRAFTGO_PORT_CLIENT_TCP=tcp://h:1", "KRAFTGO_NAME=n1", "KRAFTGO_HOST=10.0.0.11", "KRAFTGO_ENV=prod"} {
		if _, err := Environment([]string{e}); err == nil {
			t.Errorf("%s is ignored as the variable of a service or a link, want an error", e)
		}
	}
}

// These are the broker settings that some Kafka from 2.8 to 4.3 has, and 4.4 does not. Those for ZooKeeper and
// the encoder of passwords have one example each.
func TestSettingsOfEarlierKafkasAreAcceptedAndNamed(t *testing.T) {
	for pair := range strings.FieldsSeq(`advertised.host.name=h advertised.port=1 auto.include.jmx.reporter=true broker.id.generation.enable=true
		control.plane.listener.name=C controlled.shutdown.max.retries=3 controlled.shutdown.retry.backoff.ms=1 delegation.token.master.key=k
		eligible.leader.replicas.enable=true group.coordinator.new.enable=true group.share.enable=true group.share.max.groups=10 host.name=h
		inter.broker.protocol.version=2.8 internal.metadata.max.fetch.size.in.bytes=1 log.message.downconversion.enable=true
		log.message.format.version=2.8 log.message.timestamp.difference.max.ms=1 metadata.log.segment.min.bytes=12 offsets.commit.required.acks=-1
		password.encoder.secret=s quota.consumer.default=1 quota.producer.default=1 reserved.broker.max.id=1 share.fetch.max.fetch.records=1
		zookeeper.connect=h:2181

		remote.log.manager.copier.thread.pool.size=-1 metadata.log.segment.bytes=12

		group.consumer.assignors=range,com.example.Assignor group.consumer.migration.policy=never
		group.coordinator.rebalance.protocols=consumer`) {
		name, value, _ := strings.Cut(pair, "=")
		settings, err := Environment([]string{"KRAFTGO_" + strings.ToUpper(strings.ReplaceAll(name, ".", "_")) + "=" + value})
		notes, checkErr := CheckSettings(settings)
		if err != nil || checkErr != nil || len(notes) != 1 || !strings.HasPrefix(notes[0], name+": ") {
			t.Errorf("%s: got the notes %q and the errors %v and %v, want one note that names it", pair, notes, err, checkErr)
		}
	}
	honored := map[string]string{
		"group.consumer.assignors": "org.apache.kafka.coordinator.group.assignor.RangeAssignor,uniform", "group.consumer.migration.policy": "UPGRADE",
		"group.coordinator.rebalance.protocols": "classic,consumer,share", "unstable.metadata.versions.enable": "false",
	}
	if notes, err := CheckSettings(honored); err != nil || len(notes) > 0 {
		t.Errorf("settings that are honored: got the notes %q, %v; want none", notes, err)
	}
}

// kafkaFiles are settings files with which Apache Kafka 4.4 starts: its own example, and the files
// that common container images make from the environment variables in their guides.
var kafkaFiles = map[string]string{
	"Kafka's server.properties": `
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/tmp/kraft-combined-logs
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
`,
	"apache/kafka": `
advertised.listeners=PLAINTEXT://kafka-1:19092,PLAINTEXT_HOST://localhost:29092
controller.listener.names=CONTROLLER
controller.quorum.voters=1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
group.initial.rebalance.delay.ms=0
inter.broker.listener.name=PLAINTEXT
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
listeners=PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://:9092
log.dirs=/tmp/kraft-combined-logs
node.id=1
offsets.topic.replication.factor=1
process.roles=broker,controller
share.coordinator.state.topic.min.isr=1
share.coordinator.state.topic.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.replication.factor=1
`,
	"confluentinc/cp-kafka": `
advertised.listeners=PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092
confluent.support.metrics.enable=false
controller.listener.names=CONTROLLER
controller.quorum.voters=1@broker:29093
group.initial.rebalance.delay.ms=0
inter.broker.listener.name=PLAINTEXT
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
listeners=PLAINTEXT://broker:29092,CONTROLLER://broker:29093,PLAINTEXT_HOST://0.0.0.0:9092
log.dirs=/tmp/kraft-combined-logs
node.id=1
offsets.topic.replication.factor=1
process.roles=broker,controller
transaction.state.log.min.isr=1
transaction.state.log.replication.factor=1
zookeeper.connect=
`,
	"bitnami/kafka": `
process.roles=controller,broker
node.id=0
controller.quorum.voters=0@kafka:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://:9092
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
num.network.threads=3
num.io.threads=8
log.dirs=/bitnami/kafka/data
log.retention.check.interval.ms=300000
max.partition.fetch.bytes=1048576
max.request.size=1048576
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
`,
}

// A node accepts the settings files of Kafka. Some settings have no effect in kraftgo, and notes
// say why. Settings that have no effect for the same reason are in one note.
func TestFilesOfKafkaAreAccepted(t *testing.T) {
	for name, text := range kafkaFiles {
		settings, err := config.ReadProperties(strings.NewReader(text), name)
		if err != nil {
			t.Fatal(err)
		}
		notes, err := CheckSettings(settings)
		// In each of these files, there are three to nine different reasons why settings have no
		// effect.
		if err != nil || len(notes) < 3 || len(notes) > 9 {
			t.Errorf("%s: got error %v and notes %q, want 3 to 9 notes", name, err, notes)
		}
		list, err := sockets.Endpoints(settings, nil, false)
		if err != nil || len(list) != strings.Count(settings["listeners"], "PLAINTEXT") {
			t.Errorf("%s: got listeners %+v and error %v, want those for clients", name, list, err)
		}
		withAuthorizer := maps.Clone(settings)
		withAuthorizer["authorizer.class.name"] = "org.example.Authorizer"
		if _, err := CheckSettings(withAuthorizer); err == nil {
			t.Errorf("%s with the authorizer of another program was accepted, want an error", name)
		}
	}
}
