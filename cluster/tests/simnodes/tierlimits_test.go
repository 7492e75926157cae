//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage"
)

// runTiered runs f on a cluster whose topic is tiered, and has a replica on each node.
func runTiered(t *testing.T, nodes, partitions int, localMs string, f func(checkedBackup)) {
	runLargeBackup(t, nodes, partitions, nodes, 2*time.Second, func(s *simBackup, client *kgo.Client) {
		settings := []kadm.AlterConfig{{Name: config.RemoteStorageEnable, Value: new("true")}, {Name: config.LocalRetentionMs, Value: &localMs}}
		if a, err := kadm.NewClient(client).AlterTopicConfigs(context.Background(), settings, simTopicName); err != nil || a[0].Err != nil {
			t.Fatal(a, err)
		}
		s.awaitPoints(2)
		f(checkedBackup{s, client})
	})
}

func (b checkedBackup) logOn(x *simNode) *storage.Log {
	return x.replica(b.newest().Topic(simTopicName), 0).Log()
}

func (b checkedBackup) awaitNoFiles(x *simNode) {
	b.wait(3*time.Minute, "the files go", func() bool { return b.logOn(x).Size() == 0 })
}

// fillFollower leaves a follower less than the reserve of tiering.
func (b checkedBackup) fillFollower() *simNode {
	topic := b.newest().Topic(simTopicName)
	x := b.nodes[slices.IndexFunc(b.nodes, func(x *simNode) bool { return !x.replica(topic, 0).HasSettledWatermark() })]
	x.usedPercent.Store(99)
	b.pause(2 * time.Second)
	return x
}

func TestAnActiveSegmentMakesRoom(t *testing.T) {
	for percent, records := range map[int64]int{90: 20, 99: 1} {
		runTiered(t, 1, 1, "-2", func(b checkedBackup) {
			b.produce(0, records, 900_000)
			b.nodes[0].usedPercent.Store(percent)
			b.awaitNoFiles(b.nodes[0])
		})
	}
}

// The segment that was active at the trim stays, although it has only deleted records.
func TestFilesGoAfterATrimToTheEnd(t *testing.T) {
	runTiered(t, 1, 1, "-2", func(b checkedBackup) {
		x := b.nodes[0]
		b.produce(0, 3, 10)
		_, err := kadm.NewClient(b.client).DeleteRecords(context.Background(), kadm.Offsets{simTopicName: {0: {Topic: simTopicName, At: 3}}})
		if err := errors.Join(err, b.logOn(x).Roll()); err != nil {
			t.Fatal(err)
		}
		b.produce(0, 20, 900_000)
		x.usedPercent.Store(90)
		b.awaitNoFiles(x)
	})
}

// These are the steps that the manual gives for a tiered topic on a full disk.
func TestAMoveAndATrimFreeTieredFilesWithoutTheBucket(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.found()
		h.setLocalRetention("one", "1")
		h.write(5)
		topic := h.newest().Topic("one")
		full := h.nodes[topic.Partitions[0].Leader-1]
		other := h.nodes[full.number%len(h.nodes)]
		h.wait(time.Minute, "the partition has a tier", func() bool { return full.replica(topic, 0).Log().Size() == 0 })
		h.store.SetFault(simulated.Absent, 1)
		h.write(5)
		full.usedPercent.Store(99)
		h.awaitHealth("tiered partitions refuse records")
		h.awaitHealth("mount its disk")
		client := h.newClient()
		defer client.Close()
		_, err := kadm.NewClient(client).AlterPartitionAssignments(context.Background(), kadm.AlterPartitionAssignmentsReq{"one": {0: {int32(other.number)}}})
		h.must(err)
		h.wait(time.Minute, "the replica leaves the full disk", func() bool { return full.replica(topic, 0) == nil })
		log := other.replica(topic, 0).Log()
		if log.Start() != 0 || log.End() != 10 {
			t.Errorf("the new replica has the offsets from %d to %d, want 0 to 10", log.Start(), log.End())
		}

		other.usedPercent.Store(99)
		_, err = kadm.NewClient(client).DeleteRecords(context.Background(), kadm.Offsets{"one": {0: {Topic: "one", At: 10}}})
		h.must(err)
		h.wait(10*time.Minute, "the trim frees the files", func() bool { return log.Size() == 0 })
	})
}

// The leader has room, and too few records for a piece. That piece then is ahead of the follower.
func TestAFollowerThatIsBehindMakesRoom(t *testing.T) {
	runTiered(t, 3, 1, "-2", func(b checkedBackup) {
		b.produce(0, 3, 10)
		x := b.fillFollower()
		b.produce(0, 3, 10)
		b.awaitNoFiles(x)
		if log := b.logOn(x); log.Start() != 0 || log.End() != 3 {
			t.Errorf("the follower has the offsets from %d to %d, want 0 to 3", log.Start(), log.End())
		}
	})
}

func TestAFollowerWithoutRoomReachesTheEndOfATransaction(t *testing.T) {
	runTiered(t, 3, 1, "-2", func(b checkedBackup) {
		b.client = b.newClient(kgo.DefaultProduceTopic(simTopicName), kgo.TransactionalID("slow"))
		defer b.client.Close()
		if err := b.client.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		b.produce(0, 1, 10)
		x := b.fillFollower()
		b.produce(0, 1, 10)
		if err := b.client.EndTransaction(context.Background(), kgo.TryCommit); err != nil {
			t.Fatal(err)
		}
		b.wait(time.Minute, "the follower has the marker", func() bool { return b.logOn(x).End() == 3 })
	})
}

func TestOneRequestSearchesManyTiersByTime(t *testing.T) {
	const partitions = 24
	runTiered(t, 1, partitions, "1", func(b checkedBackup) {
		topic := kmsg.ListOffsetsRequestTopic{Topic: simTopicName}
		for p := range int32(partitions) {
			b.produce(p, 1, 10)
			topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: 1})
		}
		b.awaitNoFiles(b.nodes[0])
		b.awaitPoints(5)
		b.store.SetFault("hangs", 1) // for up to 4 s
		request := kmsg.NewPtrListOffsetsRequest()
		request.Topics = append(request.Topics, topic)
		response, err := request.RequestWith(context.Background(), b.client.SeedBrokers()[0])
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range response.Topics[0].Partitions {
			if p.ErrorCode != 0 || p.Offset != 0 {
				t.Errorf("got %+v, want offset 0", p)
			}
		}
	})
}

func TestFailingColdReadsReachTheHealth(t *testing.T) {
	runTiered(t, 1, 1, "1", func(b checkedBackup) {
		b.produce(0, 1, 10)
		b.awaitNoFiles(b.nodes[0])
		b.store.Deny("get logs/")
		consumer := b.newClient(kgo.ConsumeTopics(simTopicName))
		defer consumer.Close()
		b.awaitHealth("tiered records cannot be read")
		b.store.Deny()
		b.awaitWell()
	})
}
