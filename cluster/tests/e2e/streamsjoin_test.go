package e2e

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/tests/e2e/chaos"
)

// A second instance of a stateless application processes its first record in at most a fifth of
// the time that it needs with Apache Kafka. Both brokers have their default settings. The test
// compares the medians of STREAMS_JOINS joins, each of a new JVM.
func TestStreamsGroupJoinBesideKafka(t *testing.T) {
	tier.Second(t)
	joins := envInt("STREAMS_JOINS", 0)
	if joins == 0 {
		t.Skip("needs STREAMS_JOINS; 'just scenario streams-join' runs it")
	}
	var ours, kafka time.Duration
	t.Run("kraftgo", func(t *testing.T) { ours = measureStreamsJoins(t, startNode(t).clientAddr, joins) })
	t.Run("kafka", func(t *testing.T) { kafka = measureStreamsJoins(t, startOneKafka(t), joins) })
	if ours == 0 || kafka == 0 {
		return
	}
	t.Logf("medians: kraftgo %s, Kafka %s, ratio %.2f", ours, kafka, ours.Seconds()/kafka.Seconds())
	if ours > kafka/5 {
		t.Errorf("a join takes %s, want at most a fifth of Kafka's %s", ours, kafka)
	}
}

// measureStreamsJoins returns the median time from the moment at which the group shows a second
// member until this member has processed a record.
func measureStreamsJoins(t *testing.T, address string, joins int) time.Duration {
	a := newStreamsApp(t)
	a.connect(newMirrorClient(t, clientConfig{address: address, protocol: "PLAINTEXT"}), address)
	a.createTopics("lines")
	a.startInput()
	awaitFirstRecord(a.start("the first instance", "read"))
	var sinceJoin, sinceStart []time.Duration
	random := rand.New(rand.NewPCG(chaos.Seed(t), 0))
	for i := range joins {
		a.awaitGroup(streamsSummary{state: "Stable", members: 1, active: mirrorPartitions})
		// The group comes to rest, and the join falls anywhere between two of its heartbeats.
		pauseFor(t, 10*time.Second+time.Duration(random.IntN(5000))*time.Millisecond)
		second := a.start(fmt.Sprint("the second instance of join ", i+1), "read")
		var joinedAt time.Time
		eventually(t, "the second instance has joined", func() error {
			askedAt := time.Now()
			s, err := a.describe()
			if err != nil || s.members < 2 {
				joinedAt = askedAt // the last time without it, so that the result is not too short
				return fmt.Errorf("the group is %+v (%v)", s, err)
			}
			return nil
		})
		processedAt := awaitFirstRecord(second)
		sinceJoin = append(sinceJoin, processedAt.Sub(joinedAt).Round(time.Millisecond))
		sinceStart = append(sinceStart, processedAt.Sub(time.UnixMilli(printedNumbers(second, "started")[0])))
		second.end(syscall.SIGTERM)
	}
	slices.Sort(sinceJoin)
	slices.Sort(sinceStart)
	t.Logf("until the first record, from the join: %v; from KafkaStreams.start: %v", sinceJoin, sinceStart)
	return sinceJoin[joins/2]
}

// startOneKafka starts a cluster of one broker of Apache Kafka, and returns its address.
func startOneKafka(t *testing.T) string {
	requireClient(t, "tools", "java")
	classPath, dir, address, controller := filepath.Join(clientsHome(t), "peer", "server", "*"), t.TempDir(), port.Reserve(t), port.Reserve(t)
	file := writeFile(t, filepath.Join(dir, "properties"), fmt.Sprintf(`process.roles=broker,controller
node.id=1
controller.quorum.voters=1@%[2]s
listeners=PLAINTEXT://%[1]s,CONTROLLER://%[2]s
controller.listener.names=CONTROLLER
log.dirs=%[3]s/data
offsets.topic.replication.factor=1
`, address, controller, dir))
	if out, err := javaProgram(classPath, "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAAQ", "-c", file).CombinedOutput(); err != nil {
		t.Fatalf("format: %v\n%s", err, out)
	}
	startJava(t, "Kafka", classPath, "-Xmx768m", "kafka.Kafka", file)
	source := &kafkaSource{t: t, client: newMirrorClient(t, clientConfig{address: address, protocol: "PLAINTEXT"})}
	eventually(t, "Kafka responds", func() error { return source.checkBrokerCount(1) })
	return address
}
