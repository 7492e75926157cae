package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

var standInClasses = map[string]string{
	"kafka-topics":              "org.apache.kafka.tools.TopicCommand",
	"kafka-broker-api-versions": "org.apache.kafka.tools.BrokerApiVersionsCommand",
	"kafka-cluster":             "org.apache.kafka.tools.ClusterTool",
	"kafka-console-producer":    "org.apache.kafka.tools.ConsoleProducer",
	"kafka-console-consumer":    "org.apache.kafka.tools.consumer.ConsoleConsumer",
	"kafka-consumer-groups":     "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
	"kafka-configs":             "kafka.admin.ConfigCommand",
	"kafka-storage":             "kafka.tools.StorageTool",
}

// ofKafkasRelease matches what the release of Kafka's tools decides, and no broker.
var ofKafkasRelease = regexp.MustCompile(`(?m) \[usable: \d+\]|^.*: UNSUPPORTED,?\n|^\t\w+\(9[3-9]\).*\n|,$|^Bootstrap metadata.*\n| with metadata.version.*`)

// comparableOutput returns a tool's output without that, with its settings sorted, and without a random id.
func comparableOutput(text string) string {
	text = regexp.MustCompile(`^[\w-]{22}\n$`).ReplaceAllString(ofKafkasRelease.ReplaceAllString(text, ""), "an id")
	return regexp.MustCompile(`Configs: .*`).ReplaceAllStringFunc(text, func(list string) string {
		return strings.Join(slices.Sorted(strings.SplitSeq(strings.TrimPrefix(list, "Configs: "), ",")), ",")
	})
}

// Each stand-in of the image with a shell prints what Kafka's tool prints, and fails where that fails.
// In a line, OWN is a name that differs between the two.
func TestClientToolsAgreeWithTheirStandIns(t *testing.T) {
	tier.Second(t)
	kafka, node, dir := kafkaTools(t), startNode(t, "--set", "group.initial.rebalance.delay.ms=0"), t.TempDir()
	for _, own := range []string{"ofkafka", "ofstandin"} {
		settings := "node.id=1\nprocess.roles=broker\ncontroller.listener.names=CONTROLLER\ncontroller.quorum.voters=2@localhost:1\nlog.dirs=" + filepath.Join(dir, own)
		if err := os.WriteFile(filepath.Join(dir, own+".properties"), []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run := func(own string, words ...string) (string, bool) {
		for i := range words {
			words[i] = strings.ReplaceAll(words[i], "OWN", own)
		}
		out, _, err := runCommand(t, 2*time.Minute, "a:b:c\r\nd:\n", "env", words...)
		return comparableOutput(strings.NewReplacer("ofkafka", "OWN", "ofstandin", "OWN").Replace(string(out))), err == nil
	}
	server := " --bootstrap-server " + node.clientAddr
	topics, format := "kafka-topics"+server, "kafka-storage format -t 4L6g3nShT-eMCtK--X86sw -c "+dir+"/OWN.properties"
	consume, groups, configs := "kafka-console-consumer"+server, "kafka-consumer-groups"+server, "kafka-configs"+server
	printAll := strings.ReplaceAll(" timestamp=true partition=true offset=true headers=true key=true", " ", " --formatter-property print.")
	for _, line := range []string{
		topics + " --list --exclude-internal",
		topics + " --create --topic OWN --partitions 2 --replication-factor 1 --config cleanup.policy=compact,delete --config retention.ms=9000000",
		topics + " --create --topic OWN",
		topics + " --create --topic OWN --if-not-exists",
		topics + " --alter --topic OWN --partitions 3",
		topics + " --describe --topic of.*",
		topics + " --describe --topic none",
		topics + " --list stray",
		topics + " --delete --topic none --if-exists",
		topics + " --delete --topic OWN",
		topics + " --delete --topic OWN",
		"kafka-console-producer -topic linesOWN --reader-property parse.key=true --reader-property key.separator=:" + server,
		consume + " --topic linesofkafka --group shopOWN --from-beginning --max-messages 1" + printAll,
		consume + " --include lines.*kafka --group shopOWN --max-messages 1 --formatter-property print.key=true --formatter-property key.separator=-",
		groups + " --describe --all-groups",
		groups + " --describe --all-groups --state",
		groups + " --describe --all-groups --members",
		groups + " --reset-offsets --group shopofkafka --topic linesofkafka:0 --to-datetime 2020-01-31T12:00:00.000 --execute",
		groups + " --delete --group shopOWN",
		configs + " --alter --topic linesOWN --add-config retention.ms=9000000,cleanup.policy=[compact,delete]",
		configs + " --describe --entity-type topics --entity-name linesOWN --all",
		configs + " --alter --entity-type brokers --entity-default --add-config log.retention.ms=99999999",
		configs + " --describe --entity-type brokers",
		configs + " --alter --entity-type users --entity-default --entity-type clients --entity-name OWN --add-config producer_byte_rate=20000000",
		configs + " --describe --user-defaults --client OWN",
		"kafka-broker-api-versions" + server,
		"kafka-cluster cluster-id" + server,
		"kafka-storage random-uuid", format, format, format + " --ignore-formatted",
	} {
		words := strings.Fields(line)
		peer := []string{"PEER_HOME=" + filepath.Join(clientsHome(t), "peer"), kafka.peerScript, "tool", standInClasses[words[0]]}
		want, wantOK := run("ofkafka", append(peer, words[1:]...)...)
		if got, ok := run("ofstandin", append([]string{"-i", binary(t), "stand-in", "--"}, words...)...); got != want || ok != wantOK {
			t.Errorf("%s: success is %t, with\n%s\nwant %t, with\n%s", line, ok, got, wantOK, want)
		}
	}
	for _, own := range []string{"ofkafka", "ofstandin"} {
		if got, _ := run(own, binary(t), "consume", "linesOWN", "--from", "start", "--until", "end", "-b", node.clientAddr); got != "b:c\n\n" {
			t.Errorf("the values %s are %q, want b:c and an empty one", own, got)
		}
	}
}
