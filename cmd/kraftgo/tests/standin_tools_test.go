package tests

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cmd/internal/kafkaimage"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/storage/base/requestlog"
)

const standIn = "stand-in -- "

func TestToolsPrintWhatScriptsSearchFor(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	address := sh.StartBroker(t, nil).Client()
	for _, step := range []struct {
		line string
		code int
		want string
	}{
		{"kafka-topics.sh --create -topic=orders --partitions 2 --config cleanup.policy=compact,delete", 0, "Created topic orders."},
		{"kafka-topics --create --topic orders", 1, "Topic 'orders' already exists."},
		{"kafka-topics --create --topic orders --if-not-exists", 0, ""},
		{"kafka-topics --alter --topic orders --partitions 3", 0, ""},
		{"kafka-topics --describe --topic order,orders", 0, "PartitionCount: 3 ReplicationFactor: 1 Configs: cleanup.policy=compact,delete"},
		{"kafka-topics --delete --topic order", 1, "Topic 'order' does not exist as expected"},
		{"kafka-topics --delete --topic order --if-exists", 0, ""},
		{"kafka-topics --list", 0, "orders"},
		{"kafka-console-producer --topic orders", 1, "INVALID_RECORD"},
		{"kafka-console-producer --topic orders --property parse.key=true", 1, "line 1 lacks the key separator"},
		{"kafka-console-producer --topic orders --property parse.key=true --property key.separator=:", 0, ""},
		{"kafka-broker-api-versions", 0, address + " (id: 1 rack: null isFenced: false) -> ( Produce(0): 0 to"},
		{"kafka-cluster cluster-id", 0, "Cluster ID:"},
		{"cub kafka-ready 1 60", 0, ""},
		{"cub kafka-ready 2 0", 1, "Expected 2 brokers but found only 1."},
	} {
		sh.Ends(t, step.code, "key:a:b\r\n", standIn+step.line+" --bootstrap-server "+address, step.want)
	}
	if got := sh.Must(t, "", "consume", "orders", "--group", "shop", "--from", "start", "--until", "end"); got != "a:b\n" {
		t.Errorf("the topic has %q, want one value without its key", got)
	}
	sh.Ends(t, 0, "", standIn+"kafka-topics --delete --topic .* --bootstrap-server "+address)
	sh.Ends(t, 1, "", standIn+"kafka-topics --describe --topic orders --bootstrap-server "+address)
	sh.Ends(t, 0, "", standIn+"kafka-topics --list --bootstrap-server "+address, "__consumer_offsets")
}

// The expected output is that of Kafka's tools, with which cluster/tests/e2e compares more.
func TestQuickStartContinues(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	server := " --bootstrap-server " + sh.StartBroker(t, map[string]string{"group.initial.rebalance.delay.ms": "0"}).Client()
	const (
		produce = "kafka-console-producer --topic orders --property parse.key=true --property key.separator=: --producer-property acks=all"
		consume = "kafka-console-consumer --topic orders --timeout-ms 60000 --max-messages 1"
		groups  = "kafka-consumer-groups --group shop"
		reset   = "\nGROUP           TOPIC           PARTITION  NEW-OFFSET\nshop            orders          0          "
	)
	for _, step := range [][2]string{
		{"kafka-topics --create --topic orders --partitions 1", "Created topic orders.\n"},
		{produce, ""},
		{consume + " --group shop --from-beginning --property print.key=true --property print.headers=true", "NO_HEADERS\ta\t1\n"},
		{groups + " --reset-offsets --topic orders:0 --to-earliest", reset + "0\n"},
		{consume + " --group shop --consumer-property enable.auto.commit=false", "2\n"},
		{consume + " --consumer-property group.id=shop", "2\n"},
		{groups + " --reset-offsets --all-topics --shift-by -2 --execute", reset + "0\n"},
		{consume + " --group shop", "1\n"},
		{consume + " --partition 0 --offset 2 --property print.offset=true", "Offset:2\t3\n"},
		{"kafka-console-consumer --topic orders --partition 0 --timeout-ms 1", ""},
		{"kafka-consumer-groups --list", "shop\n"},
		{groups + " --delete", "Deletion of requested consumer groups ('shop') was successful.\n"},
		{"kafka-configs --alter --entity-name orders --entity-type topics --add-config cleanup.policy=[compact,delete],retention.ms=9000000", "Completed updating config for topic orders.\n"},
		{"kafka-configs --alter --topic orders --delete-config cleanup.policy", "Completed updating config for topic orders.\n"},
		{"kafka-configs --describe --topic orders", "Dynamic configs for topic orders are:\n  retention.ms=9000000 sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:retention.ms=9000000}\n"},
		{"kafka-configs --alter --user al --add-config SCRAM-SHA-256=[iterations=8192,password=a=b,c]", "Completed updating config for user al.\n"},
		{"kafka-configs --alter --user al --add-config consumer_byte_rate=20000000", "Completed updating config for user al.\n"},
		{"kafka-configs --describe --entity-type users", "Quota configs for user-principal 'al' are consumer_byte_rate=2.0E7\nSCRAM credential configs for user-principal 'al' are SCRAM-SHA-256=iterations=8192\n"},
	} {
		if got := sh.Must(t, "a:1\nb:2\nc:3\n", strings.Fields(standIn+step[0]+server)...); got != step[1] {
			t.Errorf("%s printed %q, want %q", step[0], got, step[1])
		}
	}

	// A group that has read nothing continues where it began.
	idle := sh.Start(t, strings.Fields(standIn+consume+" --group shop"+server)...)
	sh.WaitForOutput(t, "3 3 0 console-consumer-", strings.Fields(standIn+groups+" --describe"+server)...)
	sh.Ends(t, 1, "", standIn+groups+" --reset-offsets --all-topics --to-earliest --execute"+server, "has members")
	idle.Signal(t, os.Interrupt)
	idle.WaitForExit(t, 0)
	sh.Ends(t, 0, "d:meanwhile\n", standIn+produce+server)
	sh.Ends(t, 0, "", standIn+consume+" --group shop"+server, "meanwhile", "Processed a total of 1 messages")
}

func TestStandInsChangeOnlyWhatKafkasToolsDo(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	server := " --bootstrap-server " + sh.StartBroker(t, nil).Client()
	reset := standIn + "kafka-consumer-groups --group g --reset-offsets --execute" + server
	sh.Ends(t, 0, "", "topic create t --partitions 2")
	sh.Ends(t, 0, "a\n", "produce t --partition 0")
	sh.Ends(t, 0, "", reset+" --topic t:0 --to-earliest")
	sh.Ends(t, 0, "", reset+" --all-topics --to-latest")
	sh.Ends(t, 1, "", reset+" --topic t --shift-by -1", "no offset to shift in t-1")

	// The consumer commits where it continues after an offset below the log's start.
	sh.Ends(t, 0, "b\nc\n", "produce t --partition 0")
	sh.Ends(t, 0, "", "topic trim t --until end --yes")
	idle := sh.Start(t, strings.Fields(standIn+"kafka-console-consumer --topic t --group g"+server)...)
	sh.WaitForOutput(t, "3 3 0 console-consumer-", strings.Fields(standIn+"kafka-consumer-groups --group g --describe"+server)...)
	idle.Signal(t, os.Interrupt)
	idle.WaitForExit(t, 0)

	configs := standIn + "kafka-configs --entity-type users" + server
	sh.Ends(t, 1, "", configs+" --alter --entity-name al --client c --add-config consumer_byte_rate=1", "either --entity-type or --client")
	sh.Ends(t, 1, "", configs+" --alter --entity-name al --add-config SCRAM-SHA-256=[password=a],SCRAM-SHA-512=[iterations=1,password=a]", "iterations=1")
	if got := sh.Must(t, "", strings.Fields(configs+" --describe")...); got != "" {
		t.Errorf("the refused calls have left %q", got)
	}
}

func TestWhatHasNoStandInFails(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	nowhere := " --bootstrap-server " + port.Reserve(t)
	for line, want := range map[string]string{
		"kafka-acls --add":                                  "use 'kraftgo acl'",
		"kafka-topics --list --zookeeper z:2181":            `the flag "--zookeeper"; use 'kraftgo topic'`,
		"kafka-topics --del --topic a":                      `the flag "--del"`,
		"kafka-topics --delete --topic=":                    "--topic is missing or empty",
		"kafka-topics --list --delete --topic a":            "exactly one of",
		"kafka-topics --create --topic a --topic b":         "given twice",
		"kafka-topics --list --config a=b":                  "--list with --config",
		"kafka-topics --list --command-config=" + nowhere:   "--command-config is missing or empty",
		"kafka-broker-api-versions" + nowhere:               "no broker",
		"kafka-cluster unregister" + nowhere:                "use 'kraftgo cluster'",
		"kafka-console-producer --producer-property=a=hush": `the client property "a"`,
		"cub kafka-ready -s SSL 1 1" + nowhere:              `the flag "-s"`,

		"kafka-storage format -t a -c /dev/null -S SCRAM-SHA-512=[name=a,password=hush,iterations=8192]": "4096 iterations",

		"kafka-console-consumer --topic a --skip-message-on-error":     `the flag "--skip-message-on-error"; use 'kraftgo consume'`,
		"kafka-console-consumer --topic a --formatter Own":             `--formatter "Own"`,
		"kafka-console-consumer --topic a --property print.epoch=true": `the property "print.epoch"`,
		"kafka-console-consumer --topic a --offset 1":                  "--offset needs --partition",
		"kafka-consumer-groups --describe --group a --verbose":         `the flag "--verbose"; use 'kraftgo group'`,
		"kafka-consumer-groups --delete --group a --topic b":           "--delete with --topic",
		"kafka-consumer-groups --delete --group a --dry-run":           "--delete with --dry-run",
		"kafka-consumer-groups --reset-offsets --group a --all-topics": "exactly one of --to-earliest",
		"kafka-configs --describe --entity-type ips":                   `--entity-type "ips"`,
		"kafka-configs --alter --entity-type brokers --add-config a=b": "needs --entity-name",
		"kafka-configs --alter --broker= --add-config a=b":             "--broker is missing or empty",
		"kafka-configs --alter --user a --add-config a=[password=hush": "want NAME=VALUE",
	} {
		if _, stderr, code := sh.Run("", strings.Fields(standIn+line)...); code != 1 || !strings.Contains(stderr, want) || strings.Contains(stderr, "hush") {
			t.Errorf("%s: exit %d with %q, want 1 with %q and no password", line, code, stderr, want)
		}
	}
	for _, command := range kafkaimage.Tools {
		sh.Must(t, "", strings.Fields("help "+strings.TrimSuffix(command, " containers"))...)
	}
}

func TestQuotasChangeInOneRequest(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	configs := standIn + "kafka-configs --entity-type clients --entity-name shop --bootstrap-server " + sh.StartBroker(t, nil).Client()
	sh.Ends(t, 0, "", configs+" --alter --add-config producer_byte_rate=1000")

	var stderr commandtest.LockedBuffer
	ctx := requestlog.NewContext(t.Context(), func(line string) { fmt.Fprintln(&stderr, line) })
	line := configs + " --alter --add-config consumer_byte_rate=2000 --delete-config producer_byte_rate"
	code := sh.RunWith(ctx, strings.NewReader(""), &stderr, &stderr, strings.Fields(line)...)
	if n := strings.Count(stderr.String(), "sent AlterClientQuotas"); code != 0 || n != 1 {
		t.Errorf("got exit %d after %d requests, want 0 after one:\n%s", code, n, stderr.String())
	}
	if got := sh.Must(t, "", strings.Fields(configs+" --describe")...); !strings.HasSuffix(got, " are consumer_byte_rate=2000.0\n") {
		t.Errorf("got %q, want only the new quota", got)
	}
}
