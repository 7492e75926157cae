package failures

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// If the disk of the only replica is full, producers get KAFKA_STORAGE_ERROR, which they retry. The
// fault is shown by /readyz and in the response to DescribeLogDirs, until a write succeeds.
func TestAFullDiskIsReported(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	var full atomic.Bool
	node := nodetest.StartNodesWithHooks(t, []nodetest.Hooks{{TuneDisk: func(o *disk.Options) {
		o.FS = vfs.Inject(o.FS, func(op vfs.Op, name string) error {
			if full.Load() && op == vfs.OpWrite && strings.Contains(name, "/t-0/") {
				return syscall.ENOSPC
			}
			return nil
		})
	}}})[0]
	ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
	defer cancel()
	nodetest.CreateAtController(t, ctx, node, control.NewTopic{Name: "t", ID: wire.UUID{1}, Partitions: 1, Replicas: 1})
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Address().Client), kgo.DefaultProduceTopic("t"), kgo.RecordRetries(2), kgo.RetryBackoffFn(func(int) time.Duration { return time.Millisecond }), kgo.DisableIdempotentWrite())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	readyz := func(query string) (code int, text string) {
		response, err := http.Get("http://" + node.Address().Admin + "/readyz" + query)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		b, err := io.ReadAll(response.Body)
		if err != nil {
			t.Fatal(err)
		}
		return response.StatusCode, string(b)
	}
	// storageFault returns the text of the fault that DescribeLogDirs reports for partition t-0, or
	// "" if there is no fault. The text is in a tagged field of the response.
	storageFault := func() (text string) {
		response, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, client.Broker(int(node.Dir().Broker)))
		if err != nil {
			t.Fatal(err)
		}
		for _, topic := range response.Dirs[0].Topics {
			topic.Partitions[0].UnknownTags.Each(func(_ uint32, value []byte) { text = string(value) })
		}
		return text
	}

	if err := client.ProduceSync(ctx, kgo.StringRecord("before")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for _, query := range []string{"", "?scope=node", "?scope=synced", "?scope=cluster"} {
		if code, text := readyz(query); code != http.StatusOK {
			t.Errorf("/readyz%s before the disk is full: %d %s, want %d", query, code, text, http.StatusOK)
		}
	}
	if code, _ := readyz("?scope=world"); code != http.StatusBadRequest {
		t.Errorf("/readyz?scope=world: %d, want %d", code, http.StatusBadRequest)
	}
	if got := storageFault(); got != "" {
		t.Errorf("before the disk is full, DescribeLogDirs returns fault %q, want none", got)
	}

	full.Store(true)
	if err := client.ProduceSync(ctx, kgo.StringRecord("after")).FirstErr(); err == nil || !strings.Contains(err.Error(), kerr.KafkaStorageError.Message) {
		t.Fatalf("produce on a full disk: %v, want %v", err, kerr.KafkaStorageError)
	}
	if code, text := readyz(""); code != http.StatusServiceUnavailable || !strings.Contains(text, "no space left") {
		t.Errorf("/readyz on a full disk: %d %s, want %d and \"no space left\"", code, text, http.StatusServiceUnavailable)
	}
	for _, query := range []string{"?scope=node", "?scope=synced"} {
		if code, text := readyz(query); code != http.StatusOK {
			t.Errorf("/readyz%s on a full disk: %d %s, want that clients still reach the node", query, code, text)
		}
	}
	if got := storageFault(); !strings.Contains(got, "append failed") || !strings.Contains(got, "no space left") {
		t.Errorf("on a full disk, DescribeLogDirs returns fault %q, want a failed append and \"no space left\"", got)
	}
	full.Store(false)
	wait.Until(t, "a write succeeds", func() bool { return client.ProduceSync(ctx, kgo.StringRecord("free space again")).FirstErr() == nil })
	if code, text := readyz(""); code != http.StatusOK || storageFault() != "" {
		t.Errorf("/readyz after a write: %d %s, and fault %q; want %d and none", code, text, storageFault(), http.StatusOK)
	}
}

// Clients that are older than KAFKA_STORAGE_ERROR would treat it as a permanent error, and give up.
// So they get NOT_LEADER_OR_FOLLOWER, after which they look for a new leader.
func TestOldClientsGetNoStorageError(t *testing.T) {
	t.Parallel()
	var broken atomic.Bool
	node := nodetest.StartNodesWithHooks(t, []nodetest.Hooks{{TuneDisk: func(o *disk.Options) {
		o.FS = vfs.Inject(o.FS, func(op vfs.Op, name string) error {
			if broken.Load() && strings.Contains(name, "/t-0/") {
				switch op {
				case vfs.OpWrite:
					return syscall.ENOSPC
				case vfs.OpRead:
					return syscall.EIO
				}
			}
			return nil
		})
	}}})[0]
	ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
	defer cancel()
	nodetest.CreateAtController(t, ctx, node, control.NewTopic{Name: "t", ID: wire.UUID{1}, Partitions: 1, Replicas: 1})
	client := func(versions *kversion.Versions) *kgo.Client {
		c, err := kgo.NewClient(kgo.SeedBrokers(node.Address().Client), kgo.DefaultProduceTopic("t"), kgo.DisableIdempotentWrite(), kgo.MaxVersions(versions))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
	// KAFKA_STORAGE_ERROR was added with Kafka 1.0.
	oldClient, newClient := client(kversion.V0_11_0()), client(kversion.V1_0_0())
	for range 3 {
		if err := newClient.ProduceSync(ctx, kgo.StringRecord("v")).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	var b batch.Builder
	b.Reset(batch.Template{LeaderEpoch: wire.NoLeaderEpoch})
	if err := b.Append(1, nil, []byte("v"), nil); err != nil {
		t.Fatal(err)
	}
	records, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	broken.Store(true)
	for c, want := range map[*kgo.Client]error{oldClient: kerr.NotLeaderForPartition, newClient: kerr.KafkaStorageError} {
		produce := kmsg.NewPtrProduceRequest()
		produce.Acks, produce.TimeoutMillis = 1, 1000
		produce.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}
		a, err := c.Broker(int(node.Dir().Broker)).Request(ctx, produce)
		if err != nil {
			t.Fatal(err)
		}
		if got := kerr.ErrorForCode(a.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode); got != want {
			t.Errorf("produce: %v, want %v", got, want)
		}
	}
	// For this old version of Fetch, the broker converts the records. So it reads them before it
	// sends the response, and can return an error if the read fails. For newer versions, it sends
	// the records from the file without reading them first.
	fetch := kmsg.NewPtrFetchRequest()
	fetch.MaxBytes = 1000
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{CurrentLeaderEpoch: -1, PartitionMaxBytes: 1000}}}}
	a, err := client(kversion.V0_10_0()).Broker(int(node.Dir().Broker)).Request(ctx, fetch)
	if err != nil {
		t.Fatal(err)
	}
	if got := kerr.ErrorForCode(a.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode); got != kerr.NotLeaderForPartition {
		t.Errorf("fetch: %v, want %v", got, kerr.NotLeaderForPartition)
	}
	broken.Store(false) // so that the node can stop in good order
}
