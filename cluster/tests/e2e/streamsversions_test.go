package e2e

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// withEachStreams runs a test with each version of Kafka Streams that knows streams groups and can be installed.
func withEachStreams(t *testing.T, test func(*testing.T, *streamsApp)) {
	for version, client := range map[string]string{"4.3": "connect", "4.4": "streams44"} {
		t.Run(version, func(t *testing.T) {
			a := newStreamsAppWith(t, client)
			a.connectTo(startTxnCluster(t, "group.streams.initial.rebalance.delay.ms=0"))
			test(t, a)
		})
	}
}

// The copy of a table whose changelog is its source ends at the committed offset, far before the end of the topic.
// The time limit of a warm-up, and the time to read all the input, are far beyond that of the test.
func TestStreamsGroupScalesOutWhileItIsBehind(t *testing.T) {
	tier.Second(t)
	withEachStreams(t, func(t *testing.T, a *streamsApp) {
		a.createTopics("labels")
		labels := make([]*kgo.Record, 20_000*mirrorPartitions)
		for i := range labels {
			labels[i] = &kgo.Record{Topic: "labels", Key: fmt.Append(nil, i), Value: []byte("label")}
		}
		if err := a.client.ProduceSync(t.Context(), labels...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		a.properties += "max.poll.records=10\ncommit.interval.ms=500\n"
		a.start("the first instance", "behind")
		eventually(t, "the application has committed", func() error {
			offsets, err := kadm.NewClient(a.client).FetchOffsets(t.Context(), streamsGroup)
			if len(offsets) == 0 {
				return fmt.Errorf("it has no offsets (%v)", err)
			}
			return nil
		})
		awaitMovedTasks(a.start("the second instance", "behind"))
		a.awaitGroup(streamsSummary{state: "Stable", members: 2, active: mirrorPartitions})
	})
}

func TestStreamsGroupNamesTheHostsOfAllThreads(t *testing.T) {
	tier.Second(t)
	withEachStreams(t, func(t *testing.T, a *streamsApp) {
		a.createTopics("labels")
		a.properties += "num.stream.threads=2\napplication.server=localhost:7070\n" // only a name: the instance does not listen
		instance := a.start("the instance", "behind")
		a.awaitGroup(streamsSummary{state: "Stable", members: 2, active: mirrorPartitions})
		// An earlier line can be from the time when one thread had all tasks.
		outdated := len(printedNumbers(instance, "hosted")) + 2
		eventually(t, "the instance knows the host of each partition", func() error {
			if counts := printedNumbers(instance, "hosted"); len(counts) < outdated || !slices.Contains(counts[outdated:], mirrorPartitions) {
				return fmt.Errorf("it has printed the counts %v", counts)
			}
			return nil
		})
	})
}
