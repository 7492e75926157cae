package failures

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
)

// fetchBytes returns the records of t-0 from an offset on as a client sees them that verifies no checksum.
func fetchBytes(t *testing.T, c *kgo.Client, n *kraftgotest.Node, offset int64) ([]byte, wire.ErrorCode) {
	t.Helper()
	request, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset, partition.PartitionMaxBytes = offset, 1<<20
	request.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	response, err := request.RequestWith(nodetest.Context(t), c.Broker(int(n.Broker())))
	if err != nil {
		t.Fatal(err)
	}
	p := response.Topics[0].Partitions[0]
	return p.RecordBatches, wire.ErrorCode(p.ErrorCode)
}

func clientOfFetchVersion(t *testing.T, n *kraftgotest.Node, version int16) *kgo.Client {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), version)
	return nodetest.Client(t, n, kgo.MaxVersions(versions))
}

// corruptAmount flips a bit in the value "amount=100" in t-0.
func corruptAmount(t *testing.T, n *kraftgotest.Node) {
	t.Helper()
	time.Sleep(2 * time.Second) // fresh records are not verified
	name := filepath.Join(n.Dir(), "logs", "t-0", "00000000000000000000.log")
	content, err := os.ReadFile(name)
	if err == nil {
		err = os.WriteFile(name, bytes.Replace(content, []byte("=100"), []byte("=900"), 1), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// The periodic check is off, so only the consumer's fetch can find the flipped bit.
func TestACorruptRecordIsRepairedAndNotServed(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := []*kraftgotest.Node{kraftgotest.Start(t, map[string]string{"cluster.disk.scrub.ms": "0"})}
	nodes = append(nodes, nodes[0].Join(nil), nodes[0].Join(nil))
	nodetest.CreateReplicated(t, nodes[0], "t", 1, nil)
	c := nodetest.Client(t, nodes[0], kgo.ProducerBatchCompression(kgo.NoCompression()))
	nodetest.AwaitNoProblem(t, "all replicas are in sync", func() string { return nodetest.ISRProblem(t, kadm.NewClient(c), "t", 3) })
	if err := c.ProduceSync(nodetest.Context(t), &kgo.Record{Topic: "t", Value: []byte("amount=100")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	id := nodetest.Partitions(t, c, "t")[0].Leader
	leader := nodes[slices.IndexFunc(nodes, func(n *kraftgotest.Node) bool { return n.Broker() == id })]
	corruptAmount(t, leader)
	current, old := clientOfFetchVersion(t, leader, 12), clientOfFetchVersion(t, leader, 3)
	nodetest.AwaitNoProblem(t, "consumers get the record as it was written", func() string {
		for _, c := range []*kgo.Client{current, old} {
			got, code := fetchBytes(t, c, leader, 0)
			switch {
			case code == wire.ErrKafkaStorageError, code == wire.ErrNotLeaderOrFollower: // both are retriable
				return fmt.Sprint("a fetch returns ", code)
			case !bytes.Contains(got, []byte("amount=100")):
				t.Fatalf("a fetch returned %q and %v, want the intact record or a retriable error", got, code)
			}
		}
		return ""
	})
}

func TestHealthNamesTheWayPastACorruptRecordThatAConsumerHasMet(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, map[string]string{"cluster.disk.scrub.ms": "0"})
	nodetest.CreateTopic(t, n, "t", 1, nil)
	c := clientOfFetchVersion(t, n, 12)
	if err := c.ProduceSync(nodetest.Context(t), &kgo.Record{Topic: "t", Value: []byte("amount=100")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	corruptAmount(t, n)
	if got, code := fetchBytes(t, c, n, 0); len(got) > 0 || code != wire.ErrKafkaStorageError {
		t.Fatalf("a fetch returned %q and %v, want KAFKA_STORAGE_ERROR", got, code)
	}
	awaitHealth(t, c, "--topic t --partition 0 --to offset:1")
}
