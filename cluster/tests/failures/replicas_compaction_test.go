package failures

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// newestRecords reads the committed records of topic "t" up to the one with the given key, and
// returns the newest value of each key. That of a tombstone is "deleted".
func newestRecords(t *testing.T, n *kraftgotest.Node, lastKey string) map[string]string {
	t.Helper()
	c := nodetest.Client(t, n, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer c.Close()
	newest := map[string]string{}
	for ctx := nodetest.Context(t); newest[lastKey] == ""; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("got the records %v, then error %v; want one with the key %q", newest, err, lastKey)
		}
		for r := range fetches.RecordsAll() {
			newest[string(r.Key)] = string(r.Value)
			if r.Value == nil {
				newest[string(r.Key)] = "deleted"
			}
		}
	}
	return newest
}

// awaitCleanings calls write, which must make a record outdated, until a node has cleaned a log
// four times. With delete.retention.ms=0, the second cleaning may remove a tombstone, and the third
// one a marker. The first one may have begun before the call.
func awaitCleanings(t *testing.T, n *kraftgotest.Node, write func()) {
	t.Helper()
	const removed = "kraftgo_log_cleaner_removed_records_total"
	for range 4 {
		before := nodetest.Metric(t, n, removed)
		wait.Until(t, "the log was cleaned again", func() bool { write(); return nodetest.Metric(t, n, removed) > before })
	}
}

// A replica has a value and the records of an open transaction. While it is away for longer than
// delete.retention.ms, the key is deleted, and the transaction aborted. The other replicas must keep
// the tombstone and the marker for it. Otherwise it would serve the deleted key when it leads again,
// and the producer's next commit would commit the aborted records too.
func TestAReplicaThatWasAwayGetsAllTombstonesAndMarkers(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	first := kraftgotest.Start(t, map[string]string{
		"log.cleaner.backoff.ms": "20", "log.flush.offset.checkpoint.interval.ms": "100", "transaction.state.log.num.partitions": "1",
	})
	nodes := []*kraftgotest.Node{first, first.Join(nil), first.Join(nil)}
	seeds := []string{nodes[0].Client(), nodes[1].Client(), nodes[2].Client()}
	nodetest.CreateReplicated(t, first, "t", 1, map[string]*string{
		"cleanup.policy": new("compact"), "segment.ms": new("1"), "delete.retention.ms": new("0"), "min.cleanable.dirty.ratio": new("0"),
	})
	plain, transactional := nodetest.ManualClient(t, seeds), nodetest.ManualClient(t, seeds, kgo.TransactionalID("writer"))
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	produce := func(c *kgo.Client, key string, value []byte) {
		t.Helper()
		must(c.ProduceSync(nodetest.Context(t), &kgo.Record{Topic: "t", Key: []byte(key), Value: value}).FirstErr())
	}
	awaitISR := func(size int) {
		t.Helper()
		nodetest.AwaitNoProblem(t, fmt.Sprint(size, " replicas are in sync"), func() string { return nodetest.ISRProblem(t, kadm.NewClient(plain), "t", size) })
	}
	awaitISR(3)
	preferred := nodetest.Partitions(t, plain, "t")[0].Replicas[0]
	away := nodes[slices.IndexFunc(nodes, func(n *kraftgotest.Node) bool { return n.Broker() == preferred })]

	yes := []byte("yes")
	produce(plain, "gone", yes)
	must(transactional.BeginTransaction())
	produce(transactional, "aborted", yes)
	away.Stop()
	must(transactional.EndTransaction(nodetest.Context(t), kgo.TryAbort))
	must(transactional.BeginTransaction())
	produce(transactional, "committed", yes)
	must(transactional.EndTransaction(nodetest.Context(t), kgo.TryCommit))
	produce(plain, "gone", nil)
	for _, n := range nodes {
		if n.Running() {
			awaitCleanings(t, n, func() { produce(plain, "filler", yes) })
		}
	}
	produce(plain, "last", yes)

	away.Start()
	awaitISR(3)
	wait.Until(t, "the replica that was away leads", func() bool {
		electPreferred(t, plain, kadm.TopicsSet{"t": {0: {}}})
		return nodetest.Partitions(t, nodetest.Client(t, away), "t")[0].Leader == preferred
	})
	got := newestRecords(t, away, "last")
	maps.DeleteFunc(got, func(_, value string) bool { return value == "deleted" })
	if want := map[string]string{"committed": "yes", "filler": "yes", "last": "yes"}; !maps.Equal(got, want) {
		t.Fatalf("the replica that was away has the keys %v, want %v", got, want)
	}
	wait.Until(t, "the tombstone is removed, since all replicas are in sync", func() bool {
		produce(plain, "filler", yes)
		return newestRecords(t, away, "last")["gone"] == ""
	})
}

// A partition of __consumer_offsets moves to another broker, where a group is deleted, and its
// tombstone removed. When the partition moves back, the first broker must not use what its offset
// store has from the first time.
func TestOffsetsOfADeletedGroupStayDeletedWhenTheirPartitionMovesBack(t *testing.T) {
	t.Parallel()
	const topic = "__consumer_offsets"
	first := kraftgotest.Start(t, map[string]string{
		"log.cleaner.backoff.ms": "20", "log.flush.offset.checkpoint.interval.ms": "100",
		"offsets.topic.num.partitions": "1", "offsets.topic.replication.factor": "1",
	})
	admin := kadm.NewClient(nodetest.ManualClient(t, []string{first.Client()}))
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 7, -1)
	commit := func(group string) {
		wait.Until(t, "the offset is committed", func() bool { return admin.CommitAllOffsets(t.Context(), group, offsets) == nil })
	}
	moveTo := func(n *kraftgotest.Node) {
		var move kadm.AlterPartitionAssignmentsReq
		move.Assign(topic, 0, []int32{n.Broker()})
		if answers, err := admin.AlterPartitionAssignments(t.Context(), move); err != nil || answers.Error() != nil {
			t.Fatalf("start the move: got errors %v and %v, want none", err, answers.Error())
		}
		c := nodetest.Client(t, n)
		wait.Until(t, "the partition has moved", func() bool { return slices.Equal(nodetest.Partitions(t, c, topic)[0].Replicas, []int32{n.Broker()}) })
		// Else the former coordinator may write a deletion without confirming it, and the retry finds no group.
		n.AwaitMetadata()
	}
	commit("deleted")
	commit("idle") // the store's last record stays in the log, so store and log have the same history
	var changes []kadm.AlterConfig
	for name, value := range map[string]string{"segment.ms": "1", "delete.retention.ms": "0", "min.cleanable.dirty.ratio": "0"} {
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	if answers, err := admin.AlterTopicConfigs(t.Context(), changes, topic); err != nil || answers[0].Err != nil {
		t.Fatalf("change the settings: got %+v, %v; want success", answers, err)
	}

	second := first.Join(nil)
	moveTo(second)
	if answer, err := admin.DeleteGroup(t.Context(), "deleted"); err != nil || answer.Err != nil {
		t.Fatalf("delete the group: got %+v, %v; want success", answer, err)
	}
	awaitCleanings(t, second, func() { commit("busy") })
	moveTo(first)

	for group, want := range map[string]int{"deleted": 0, "idle": 1, "busy": 1} {
		if got, err := admin.FetchOffsets(t.Context(), group); err != nil || len(got["t"]) != want {
			t.Errorf("group %s has the offsets %v (%v), want %d", group, got, err, want)
		}
	}
}
