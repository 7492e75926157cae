package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// wayBackProperties returns the manual's file for MirrorMaker.
func wayBackProperties(t *testing.T) string {
	page, err := os.ReadFile("../../../cmd/kraftgo/manual/kafka-migration.md")
	found := regexp.MustCompile("(?s)## Back to Kafka.*?```properties\n(.*?)```").FindSubmatch(page)
	if found == nil {
		t.Fatalf("the manual has no file for MirrorMaker; error %v", err)
	}
	return string(found[1])
}

func TestTheWayBackExcludesTheSettingsThatKafkaRefuses(t *testing.T) {
	t.Parallel()
	properties, err := config.ReadProperties(strings.NewReader(wayBackProperties(t)), "mm2.properties")
	if err != nil {
		t.Fatal(err)
	}
	excluded := regexp.MustCompile("^(" + strings.Join(config.SplitList(properties["config.properties.exclude"]), "|") + ")$")
	for _, k := range config.All(config.Topic) {
		if got, want := excluded.MatchString(k.Name), k.Migration == config.Omit; got != want {
			t.Errorf("config.properties.exclude matches %s: %v, want %v", k.Name, got, want)
		}
	}
}

// Kafka would keep the timers of a schedule topic as ordinary records, and never deliver them.
func TestTheWayBackExcludesScheduleTopics(t *testing.T) {
	t.Parallel()
	properties, err := config.ReadProperties(strings.NewReader(wayBackProperties(t)), "mm2.properties")
	if err != nil {
		t.Fatal(err)
	}
	excluded := regexp.MustCompile("^(" + strings.Join(config.SplitList(properties["kraftgo->kafka.topics.exclude"]), "|") + ")$")
	for topic, want := range map[string]bool{config.SchedulePrefix + "orders": true, "__consumer_offsets": true, "orders": false, "schedules": false} {
		if got := excluded.MatchString(topic); got != want {
			t.Errorf("topics.exclude matches %s: %v, want %v", topic, got, want)
		}
	}
}

// With the manual's file, a topic that has kraftgo's own settings arrives in Apache Kafka with its
// partitions and its compaction, and without its aborted records.
func TestClientMirrorMakerLeadsBackToKafka(t *testing.T) {
	tier.Second(t)
	classPath := filepath.Join(requireClient(t, "connect", "java"), "jars", "*")
	kafka, _ := startSingleKafka(t)
	node := startNode(t)
	ctx := t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	here, err := kgo.NewClient(kgo.SeedBrokers(node.clientAddr), kgo.TransactionalID("writer"))
	check(err)
	defer here.Close()
	settings := map[string]*string{"cleanup.policy": new("compact"), "message.format.version": new("2.8"), "message.downconversion.enable": new("false")}
	for _, k := range config.All(config.Topic) {
		if k.Default != "" && settings[k.Name] == nil && !strings.HasPrefix(k.Name, "kraftgo.schedule.") { // only a schedule topic takes those
			settings[k.Name] = &k.Default
		}
	}
	_, err = kadm.NewClient(here).CreateTopic(ctx, 3, 1, settings, "state")
	check(err)
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		check(here.BeginTransaction())
		check(here.ProduceSync(ctx, &kgo.Record{Topic: "state", Key: []byte("k"), Value: fmt.Append(nil, "committed: ", end)}).FirstErr())
		check(here.EndTransaction(ctx, end))
	}

	there, err := kgo.NewClient(kgo.SeedBrokers(kafka), kgo.ConsumeTopics("state"), kgo.MetadataMaxAge(5*time.Second))
	check(err)
	defer there.Close()
	eventually(t, "Kafka answers", func() error { return there.Ping(ctx) })
	properties := strings.NewReplacer("kraftgo-1:9092", node.clientAddr, "kafka-1:9092", kafka, "factor = 3", "factor = 1").Replace(wayBackProperties(t))
	for _, topic := range []string{"offset-syncs.topic", "heartbeats.topic", "checkpoints.topic", "offset.storage", "config.storage", "status.storage"} {
		properties += topic + ".replication.factor = 1\n"
	}
	maker := startJava(t, "MirrorMaker", classPath, "org.apache.kafka.connect.mirror.MirrorMaker", writeFile(t, t.TempDir()+"/mm2.properties", properties))
	var copied []*kgo.Record
	eventuallyWithin(t, 5*time.Minute, "Kafka has a record", func() error {
		polling, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		copied = there.PollFetches(polling).Records()
		if len(copied) == 0 {
			return fmt.Errorf("it has none; MirrorMaker has logged %s", maker.output)
		}
		return nil
	})
	topics, err := operate.NewClient(there).DescribeTopics(ctx, "state")
	check(err)
	got := fmt.Sprintf("%d partitions, %s, %s", len(topics[0].Partitions), topics[0].Configs["cleanup.policy"], copied[0].Value)
	if want := "3 partitions, compact, committed: true"; got != want {
		t.Errorf("the topic in Kafka and its first record: got %q, want %q", got, want)
	}
}
