package protocol

import (
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// librdkafka never repeats an OffsetFetch request after NOT_COORDINATOR, but does after a lost connection.
func TestLibrdkafkaIsDisconnectedInPlaceOfNotCoordinator(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil) // without __consumer_offsets, it coordinates no group
	for _, version := range []int16{7, 9} {
		for _, c := range []struct {
			software                       string
			wantsAllTopics, isDisconnected bool
		}{
			{"librdkafka", false, true}, {"confluent-kafka-python", false, true}, {"librdkafka", true, false}, {"apache-kafka-java", false, false},
		} {
			client := nodetest.DialRaw(t, n)
			client.RoundTrip(3, &message.APIVersionsRequest{ClientSoftwareName: c.software, ClientSoftwareVersion: "1"}, &message.APIVersionsResponse{})
			m := &message.OffsetFetchRequest{GroupID: "g", Groups: []message.OffsetFetchRequestGroup{{GroupID: "g", MemberEpoch: -1}}}
			if !c.wantsAllTopics {
				m.Topics = []message.OffsetFetchRequestTopic{{Name: "orders", PartitionIndexes: []wire.Partition{0}}}
				m.Groups[0].Topics = []message.OffsetFetchRequestGroupTopic{{Name: "orders", PartitionIndexes: []wire.Partition{0}}}
			}
			client.Send(version, m)
			if c.isDisconnected {
				if _, err := client.Conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
					t.Errorf("version %d, %+v: a read gave %v; want a closed connection", version, c, err)
				}
				continue
			}
			var a message.OffsetFetchResponse
			if client.Read(version, &a); len(a.Groups) > 0 {
				a.ErrorCode = a.Groups[0].ErrorCode
			}
			if a.ErrorCode != wire.ErrNotCoordinator {
				t.Errorf("version %d, %+v: got %v; want NOT_COORDINATOR", version, c, a.ErrorCode)
			}
		}
	}
}

// A coordinator applies its partition of __consumer_offsets to its offset store. The followers of
// the partition apply it to their own offset stores, and are at most about 1 MiB of the log behind.
// So when one of them becomes the coordinator, it has little of the log left to read.
func TestFollowersStoreCommittedOffsets(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	first := kraftgotest.Start(t, nil)
	nodes := []*kraftgotest.Node{first, first.Join(nil), first.Join(nil)}
	admin := kadm.NewClient(nodetest.ManualClient(t, []string{first.Client()}))
	if _, err := admin.CreateTopic(t.Context(), 1, 3, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	const commits = 500 // of 4 KB each, so about 2 MB in all
	for i := range int64(commits) {
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: "orders", At: i, LeaderEpoch: -1, Metadata: strings.Repeat("m", 4000)})
		commit := func() error { return admin.CommitAllOffsets(t.Context(), "readers", offsets) }
		if i == 0 {
			// The coordinator may not know the new topic yet.
			wait.Until(t, "the coordinator knows the topic", func() bool { return commit() == nil })
			continue
		}
		if err := commit(); err != nil {
			t.Fatal(err)
		}
	}
	coordinators := admin.FindGroupCoordinators(t.Context(), "readers")
	if err := coordinators.Error(); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		if n.Broker() == coordinators["readers"].NodeID {
			// The coordinator must keep running. Otherwise another broker would become the
			// coordinator and apply the rest of the log, and the test would not show how much a
			// follower applies.
			continue
		}
		n.Stop()
		store, err := kv.Open(filepath.Join(n.Dir(), "offsets"), func(err error) { t.Error(err) })
		if err != nil {
			t.Fatal(err)
		}
		const partitions = 4 // of __consumer_offsets, as kraftgotest sets it
		applied, err := store.Partition(kv.ConsumerOffsets, shard.PartitionOf("readers", partitions)).Applied()
		// About half of the commits are in the last MiB of the log, which the store has perhaps not
		// applied yet. It must have applied the other half. The test requires only a quarter, to
		// have a margin.
		if err != nil || applied.Next < commits/4 {
			t.Errorf("the store of broker %d has applied %d of %d commits (error %v), want at least a quarter", n.Broker(), applied.Next, commits, err)
		}
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	}
}

// An OffsetCommit request may name a topic more than once, each time with other partitions. All of
// them are committed.
func TestACommitMayNameATopicTwice(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	nodetest.CreateTopic(t, n, "t", 2, nil)
	if err := kadm.NewClient(nodetest.Client(t, n)).FindGroupCoordinators(nodetest.Context(t), "g").Error(); err != nil { // creates the topic __consumer_offsets
		t.Fatal(err)
	}
	c := nodetest.DialRaw(t, n)
	m := &message.OffsetCommitRequest{GroupID: "g", GenerationIDOrMemberEpoch: -1, RetentionTimeMs: -1}
	for p := range wire.Partition(2) {
		m.Topics = append(m.Topics, message.OffsetCommitRequestTopic{Name: "t", Partitions: []message.OffsetCommitRequestPartition{{PartitionIndex: p, CommittedOffset: 5}}})
	}
	var response message.OffsetCommitResponse
	wait.Until(t, "the coordinator accepts the commit for partition 1, which is in the second entry of the topic", func() bool {
		response = message.OffsetCommitResponse{}
		c.RoundTrip(8, m, &response)
		return response.Topics[1].Partitions[0].ErrorCode == wire.ErrNone
	})
	if code := response.Topics[0].Partitions[0].ErrorCode; code != wire.ErrNone {
		t.Errorf("partition 0, which is in the first entry of the topic: got %s, want no error", code)
	}
}
