package failures

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
)

// A broker that stops goes on serving until the other brokers have the metadata with the new
// leaders. Otherwise clients would find no leader for a moment. The broker waits only for a limited
// time, which this test does not reach.
func TestAStoppingBrokerServesUntilAllHaveTheNewLeaders(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	var applyLock sync.Mutex // while it is locked, the third node cannot apply new metadata
	nodes := nodetest.StartNodesWithHooks(t, []nodetest.Hooks{{}, {}, {Applied: func(*metadata.Image) {
		applyLock.Lock()
		defer applyLock.Unlock()
	}}})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	stopping := nodes[1].Dir().Broker
	// waitFor waits until done returns true for the state of the stopping broker in the metadata.
	waitFor := func(what string, done func(shuttingDown, fenced bool) bool) {
		t.Helper()
		for {
			index := nodes[0].Metadata().Published()
			if b := nodes[0].Metadata().Image().Broker(stopping); b != nil && done(b.ShuttingDown, b.Fenced) {
				return
			}
			if err := nodes[0].Metadata().WaitPublished(ctx, index+1); err != nil {
				t.Fatalf("want that %s: %v", what, err)
			}
		}
	}
	applyLock.Lock()
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		nodetest.StopNodeAt(t, nodes, 1)
	}()
	waitFor("the broker begins to stop", func(shuttingDown, _ bool) bool { return shuttingDown })
	short, end := context.WithTimeout(ctx, shortWait)
	defer end()
	for short.Err() == nil {
		index := nodes[0].Metadata().Published()
		if nodes[0].Metadata().Image().Broker(stopping).Fenced {
			t.Error("the broker was fenced before the third node had the new leaders, want it to wait")
			break
		}
		_ = nodes[0].Metadata().WaitPublished(short, index+1) // an error means that the time is up
	}
	applyLock.Unlock()
	waitFor("the broker is fenced once all brokers have the new leaders", func(_, fenced bool) bool { return fenced })
	<-stopped
}

// shortWait is much shorter than the limit after which a stopping broker no longer waits for the
// others.
const shortWait = 200 * time.Millisecond

// The cleaner of compacted logs runs until the log directory is closed. Before it cleans
// __consumer_offsets, it asks the offset store how far the log is applied. That store is closed
// earlier than the log directory. The node must stop nevertheless.
func TestANodeStopsWhileOffsetsAreCleaned(t *testing.T) {
	t.Parallel()
	var node atomic.Pointer[nodetest.HookedNode]
	var begun sync.Once
	cleaning := make(chan struct{})
	nodes := nodetest.StartNodesWithHooks(t, []nodetest.Hooks{{
		Settings: map[string]string{"log.cleaner.backoff.ms": "1", "log.flush.offset.checkpoint.interval.ms": "10"},
		TuneDisk: func(o *disk.Options) {
			original := o.BeforeClean
			o.BeforeClean = func(id wire.TopicIDPartition) (wire.Offset, error) {
				begun.Do(func() { close(cleaning) })
				<-node.Load().Directories().WatchingEnded() // it is closed after the offset store
				return original(id)
			}
		},
	}})
	node.Store(nodes[0])
	c, err := kgo.NewClient(kgo.SeedBrokers(nodes[0].Address().Client))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	deadline := wait.NewDeadline(t)
	for at := int64(0); ; at++ {
		deadline.Check("no cleaning has begun after %d commits", at)
		offsets := kadm.Offsets{}
		offsets.AddOffset("t", 0, at, -1)
		if err := admin.CommitAllOffsets(t.Context(), "g", offsets); err != nil {
			t.Fatal(err)
		}
		select {
		case <-cleaning:
			nodetest.StopNodeAt(t, nodes, 0)
			return
		default:
		}
	}
}
