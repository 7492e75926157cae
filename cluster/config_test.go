package cluster

import (
	"strings"
	"testing"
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
		group.coordinator.rebalance.protocols=consumer group.coordinator.rebalance.protocols=classic,streams`) {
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
