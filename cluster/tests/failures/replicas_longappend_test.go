package failures

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// The append of a large batch may take long. If the client's earlier records become durable
// meanwhile, the client gets their response at once.
func TestResponsesDoNotWaitForALongAppend(t *testing.T) {
	t.Parallel()
	var armed atomic.Bool
	// Once armed is true, the hook below stops each sync of the first topic: it sends to syncBegun,
	// and waits until endSync is closed. In the same way, it stops each append to the second topic,
	// with appendBegun and endAppend.
	syncBegun, appendBegun := make(chan struct{}, 1), make(chan struct{}, 1)
	endSync, endAppend := make(chan struct{}), make(chan struct{})
	nodes := nodetest.StartNodesWithHooks(t, []nodetest.Hooks{{TuneDisk: func(o *disk.Options) {
		o.FS = vfs.Inject(o.FS, func(op vfs.Op, name string) error {
			begun, end := syncBegun, endSync
			switch {
			case !armed.Load():
				return nil
			case op == vfs.OpSync && strings.Contains(name, "/first-0/"):
			case op == vfs.OpWrite && strings.Contains(name, "/second-0/"):
				begun, end = appendBegun, endAppend
			default:
				return nil
			}
			select {
			case begun <- struct{}{}:
			default:
			}
			<-end
			return nil
		})
	}}})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(nodes[0].Address().Client), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i, name := range []string{"first", "second"} {
		nodetest.CreateAtController(t, ctx, nodes[0], control.NewTopic{Name: name, ID: wire.UUID{byte(i + 1)}, Partitions: 1, Replicas: 1})
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: name, Value: []byte("known")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	armed.Store(true)
	value := make([]byte, 300<<10) // too large for the write-ahead log, so that it is written to the log of the partition
	responses := make(chan error, 2)
	// send produces to a topic, and waits until the sync or the append has begun.
	send := func(topic string, begun chan struct{}) {
		client.Produce(ctx, &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) { responses <- err })
		select {
		case <-begun:
		case <-ctx.Done():
			t.Errorf("the broker did not begin to write the records of topic %s", topic)
		}
	}
	send("first", syncBegun)
	send("second", appendBegun)
	close(endSync)
	select {
	case err := <-responses:
		if err != nil {
			t.Error(err)
		}
	case <-ctx.Done():
		t.Error("got no response for durable records while later ones are appended, want one at once")
	}
	close(endAppend)
}
