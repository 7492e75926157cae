package nodetest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
)

// This file has functions for tests that use a cluster as clients do.

// Context returns a context that ends after a minute, or when the test ends.
func Context(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// Client returns a client whose only seed broker is n. It is closed when the test ends.
func Client(t *testing.T, n *kraftgotest.Node, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(n.Client())}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// ManualClient returns a client that sends each record to the partition in the record's field
// Partition, and quickly notices new leaders. It tries again if a new connection ends without an answer, since
// a node may be stopping, or another test may have got its port. It is closed when the test ends.
func ManualClient(t *testing.T, seeds []string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(seeds...), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(50 * time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner())}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// CreateTopic creates a topic with one replica of each partition.
func CreateTopic(t *testing.T, n *kraftgotest.Node, name string, partitions int32, configs map[string]*string) {
	t.Helper()
	if _, err := kadm.NewClient(Client(t, n)).CreateTopic(Context(t), partitions, 1, configs, name); err != nil {
		t.Fatal(err)
	}
	n.AwaitMetadata()
}

// CreateReplicated creates a topic with three replicas of each partition.
func CreateReplicated(t *testing.T, n *kraftgotest.Node, topic string, count int32, configs map[string]*string) {
	t.Helper()
	if _, err := kadm.NewClient(Client(t, n)).CreateTopic(Context(t), count, 3, configs, topic); err != nil {
		t.Fatal(err)
	}
	n.AwaitMetadata()
}

// Partition is the state of a partition in a response to Metadata.
type Partition = kmsg.MetadataResponseTopicPartition

// Partitions returns the partitions of a topic, sorted by number. It requests them from the
// client's first seed broker.
func Partitions(t *testing.T, c *kgo.Client, topic string) []Partition {
	t.Helper()
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	answer, err := c.SeedBrokers()[0].RetriableRequest(Context(t), q)
	if err != nil {
		t.Fatal(err)
	}
	a := answer.(*kmsg.MetadataResponse)
	if len(a.Topics) != 1 {
		t.Fatalf("got metadata %+v, want that of one topic", a)
	}
	out := a.Topics[0].Partitions
	slices.SortFunc(out, func(a, b Partition) int { return int(a.Partition - b.Partition) })
	return out
}

// ISRProblem returns "" if each partition of a topic has a leader, and the wanted number of
// replicas in sync. Otherwise it describes a partition for which this is not so.
func ISRProblem(t *testing.T, admin *kadm.Client, topic string, inSync int) string {
	topics, err := admin.ListTopics(t.Context(), topic)
	if err != nil {
		return err.Error()
	}
	for _, p := range topics[topic].Partitions.Sorted() {
		if len(p.ISR) != inSync || p.Leader < 0 {
			return fmt.Sprintf("partition %d has leader %d and ISR %v, want a leader and %d replicas in sync", p.Partition, p.Leader, p.ISR, inSync)
		}
	}
	return ""
}

// AwaitNoProblem calls check until it returns "". It fails the test with the last problem after 30
// seconds. The parameter what describes the state that the test expects.
func AwaitNoProblem(t *testing.T, what string, check func() (problem string)) {
	t.Helper()
	deadline := time.Now().Add(30 * time.Second)
	last := check()
	for ; last != ""; last = check() {
		if time.Now().After(deadline) {
			t.Fatalf("timed out after 30 s; want that %s; the last problem: %s", what, last)
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-t.Context().Done():
			t.Fatal(t.Context().Err())
		}
	}
}

// ProduceNumbered produces n records to a topic. The values are "v" and a number. The parameter
// first is the number of the first record: if first is 5 and n is 2, the values are "v5" and "v6".
// The records have up to 97 different keys, which spread them over the partitions.
func ProduceNumbered(t *testing.T, c *kgo.Client, topic string, first, n int) {
	t.Helper()
	ctx := Context(t)
	var failed error
	for i := range n {
		r := &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "k%d", i%97), Value: fmt.Appendf(nil, "v%d", first+i), Headers: []kgo.RecordHeader{{Key: "n", Value: fmt.Append(nil, i)}}}
		c.Produce(ctx, r, func(_ *kgo.Record, err error) { failed = errors.Join(failed, err) })
	}
	if err := c.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	if failed != nil {
		t.Fatal(failed)
	}
}

// ConsumeFromStart consumes n records, and returns the set of their values. The client must consume
// from the beginning. A record that comes twice, or not at the next offset of its partition, fails
// the test.
func ConsumeFromStart(t *testing.T, c *kgo.Client, n int) map[string]bool {
	t.Helper()
	ctx := Context(t)
	got := map[string]bool{}
	next := map[int32]int64{}
	for len(got) < n {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("got %d of %d records, then error %v", len(got), n, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Offset != next[r.Partition] {
				t.Fatalf("partition %d: got a record at offset %d, want the one at %d", r.Partition, r.Offset, next[r.Partition])
			}
			next[r.Partition]++
			if got[string(r.Value)] {
				t.Fatalf("got value %s twice, want it once", r.Value)
			}
			got[string(r.Value)] = true
		})
	}
	return got
}

// Voters returns the broker ids of the quorum's voters, sorted, as a node returns them to a client.
func Voters(t *testing.T, n *kraftgotest.Node) []int32 {
	t.Helper()
	ends := VoterLogEnds(t, n)
	return slices.Sorted(maps.Keys(ends))
}

// VoterLogEnds returns the end offset of each voter's raft log, by broker id.
func VoterLogEnds(t *testing.T, n *kraftgotest.Node) map[int32]int64 {
	t.Helper()
	out := map[int32]int64{}
	for id, v := range VoterStates(t, n) {
		out[id] = v.LogEndOffset
	}
	return out
}

// VoterStates returns the state of each voter from DescribeQuorum, by broker id.
func VoterStates(t *testing.T, n *kraftgotest.Node) map[int32]kmsg.DescribeQuorumResponseTopicPartitionReplicaState {
	t.Helper()
	out := map[int32]kmsg.DescribeQuorumResponseTopicPartitionReplicaState{}
	for _, v := range DescribeQuorum(t, n).CurrentVoters {
		out[v.ReplicaID] = v
	}
	return out
}

// DescribeQuorum returns the state of the quorum, as a node tells it to clients.
func DescribeQuorum(t *testing.T, n *kraftgotest.Node) kmsg.DescribeQuorumResponseTopicPartition {
	t.Helper()
	r := kmsg.NewPtrDescribeQuorumRequest()
	p := kmsg.NewDescribeQuorumRequestTopicPartition()
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic, topic.Partitions = "__cluster_metadata", append(topic.Partitions, p)
	r.Topics = append(r.Topics, topic)
	a, err := r.RequestWith(Context(t), Client(t, n))
	if err != nil || len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 1 {
		t.Fatalf("describe the quorum: got %+v, %v; want one partition", a, err)
	}
	return a.Topics[0].Partitions[0]
}

// CountLeaders returns how many different brokers lead partitions of the list.
func CountLeaders(list []Partition) int {
	seen := map[int32]bool{}
	for _, p := range list {
		seen[p.Leader] = true
	}
	return len(seen)
}

// SetForAll sets defaults of all brokers, given as NAME=VALUE, and waits until they have them.
func SetForAll(t *testing.T, n *kraftgotest.Node, pairs ...string) {
	t.Helper()
	SetDefaults(t, kadm.NewClient(Client(t, n)), pairs...)
	n.AwaitMetadata()
}

// SetDefaults is like SetForAll, but waits only for the response.
func SetDefaults(t *testing.T, admin *kadm.Client, pairs ...string) {
	t.Helper()
	var changes []kadm.AlterConfig
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	if r, err := admin.AlterBrokerConfigs(Context(t), changes); err != nil || r[0].Err != nil {
		t.Fatalf("set %v: %v, %+v", pairs, err, r)
	}
}
