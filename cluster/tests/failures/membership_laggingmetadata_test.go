package failures

import (
	"context"
	"maps"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// laggingCluster has three nodes. Broker 1 is the only voter. Broker 3 fetches the metadata over
// connections that the test can hold up.
type laggingCluster struct {
	t     *testing.T
	ctx   context.Context
	nodes []*nodetest.HookedNode
	held  sync.RWMutex // locked while broker 3 receives nothing on the connections that it has opened
}

// heldConn delivers what it has read only while the lock is free.
type heldConn struct {
	net.Conn
	held *sync.RWMutex
}

func (c heldConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.held.RLock()
	defer c.held.RUnlock()
	return n, err
}

func startLaggingCluster(t *testing.T, moreSettings map[string]string) *laggingCluster {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	c := &laggingCluster{t: t, ctx: ctx}
	settings := map[string]string{"cluster.voters": "1"}
	maps.Copy(settings, moreSettings)
	c.nodes = nodetest.StartNodesWithHooks(t, []nodetest.Hooks{{Settings: settings}, {Settings: settings}, {Settings: settings, Dial: func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		return heldConn{conn, &c.held}, nil
	}}})
	return c
}

// hold stops the metadata of broker 3, as soon as that is up to date, until release is called.
func (c *laggingCluster) hold() (release func()) {
	c.await(c.nodes[2])
	c.held.Lock()
	release = sync.OnceFunc(c.held.Unlock)
	c.t.Cleanup(release)
	return release
}

// await waits until a node has the metadata of the controller.
func (c *laggingCluster) await(n *nodetest.HookedNode) {
	if err := n.Metadata().WaitPublished(c.ctx, c.nodes[0].Metadata().Image().Index()); err != nil {
		c.t.Fatal(err)
	}
}

// create creates a topic with one partition, on one broker.
func (c *laggingCluster) create(name string, id byte, broker wire.BrokerID) {
	nodetest.CreateAtController(c.t, c.ctx, c.nodes[0], control.NewTopic{Name: name, Partitions: -1, Replicas: -1, ID: wire.TopicID{id}, Assignment: []control.ManualPartition{{Brokers: []wire.BrokerID{broker}}}})
	c.await(c.nodes[1])
}

// tryCreate creates a topic with one partition on broker 2.
func (c *laggingCluster) tryCreate(ctx context.Context, controller *lifecycle.Controller, name string, id byte) error {
	return controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		records, _ := control.CreateTopics(m, control.TopicRules{MaxPartitions: 1}, []control.NewTopic{
			{Name: name, Partitions: -1, Replicas: -1, ID: wire.TopicID{id}, Assignment: []control.ManualPartition{{Brokers: []wire.BrokerID{2}}}},
		})
		return records
	})
}

func (c *laggingCluster) remove(id byte) {
	if err := c.nodes[0].Controller().Change(c.ctx, func(*metadata.Image) []metadata.Record {
		return []metadata.Record{&metadata.RemoveTopic{Topic: wire.TopicID{id}}}
	}); err != nil {
		c.t.Fatal(err)
	}
}

func (c *laggingCluster) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.nodes[1].Address().Client), kgo.MetadataMinAge(10*time.Millisecond))...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(client.Close)
	return client
}

// catchUpMetadata returns only when the broker has what was committed before.
func TestCatchUpMetadata(t *testing.T) {
	t.Parallel()
	c := startLaggingCluster(t, nil)
	release := c.hold()
	c.create("new", 1, 2)
	short, cancel := context.WithTimeout(c.ctx, 200*time.Millisecond)
	defer cancel()
	if err := c.nodes[2].CatchUpMetadata(short); err == nil {
		t.Error("catchUpMetadata returned nil on a broker that gets no metadata, want an error")
	}
	release()
	if err := c.nodes[2].CatchUpMetadata(c.ctx); err != nil || c.nodes[2].Metadata().Image().Topic("new") == nil {
		t.Errorf("catchUpMetadata returned %v, and the topic is %v; want nil and the new topic", err, c.nodes[2].Metadata().Image().Topic("new"))
	}
}

// directProducer writes to the topic t with the id 3, on broker 2, and has broker 3 as its
// coordinator. A usual client would also ask broker 3 where the topic is.
type directProducer struct {
	c      *laggingCluster
	client *kgo.Client
	id     int64
	epoch  int16
	// isOld makes the producer add its partition itself, and keep its epoch, as before Kafka 4.0.
	isOld    bool
	sequence wire.Sequence
}

// batch returns the next batch of the transaction, with one record.
func (p *directProducer) batch(value string) []byte {
	t := p.c.t
	var b batch.Builder
	b.Reset(batch.Template{BaseSequence: p.sequence, Transactional: true, Idempotent: true, ProducerID: wire.ProducerID(p.id), ProducerEpoch: wire.ProducerEpoch(p.epoch)})
	if err := b.Append(wire.Timestamp(time.Now().UnixMilli()), nil, []byte(value), nil); err != nil {
		t.Fatal(err)
	}
	records, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	return records
}

// transact writes a transaction with one record.
func (p *directProducer) transact(value string, commit bool) {
	t := p.c.t
	if p.isOld {
		wait.Until(t, "the partition is added", func() bool {
			r, err := (&kmsg.AddPartitionsToTxnRequest{TransactionalID: "p", ProducerID: p.id, ProducerEpoch: p.epoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{
				{Topic: "t", Partitions: []int32{0}},
			}}).RequestWith(p.c.ctx, p.client.Broker(3))
			return err == nil && r.Topics[0].Partitions[0].ErrorCode == 0
		})
	}
	records := p.batch(value)
	wait.Until(t, "the record is accepted", func() bool {
		r, err := (&kmsg.ProduceRequest{TransactionID: new("p"), Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "t", TopicID: [16]byte{3}, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
		}}).RequestWith(p.c.ctx, p.client.Broker(2))
		return err == nil && r.Topics[0].Partitions[0].ErrorCode == 0
	})
	r, err := (&kmsg.EndTxnRequest{TransactionalID: "p", ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit}).RequestWith(p.c.ctx, p.client.Broker(3))
	if err != nil || r.ErrorCode != 0 {
		t.Fatalf("end the transaction: %+v, %v", r, err)
	}
	if p.isOld {
		p.sequence++
	} else {
		p.id, p.epoch = r.ProducerID, r.ProducerEpoch
	}
	// A coordinator that acts on old metadata must have done so before the test goes on.
	wait.Until(t, "the transaction is complete", func() bool {
		r, err := (&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"p"}}).RequestWith(p.c.ctx, p.client.Broker(3))
		return err == nil && strings.HasPrefix(r.TransactionStates[0].State, "Complete")
	})
}

// A producer commits a record to a topic that is newer than the metadata of its coordinator. The
// partition gets its marker, so the producer's next transaction cannot abort the record.
func TestTransactionWithATopicThatTheCoordinatorLacks(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ replacesOld, isUnverified bool }{
		"new": {}, "created again": {replacesOld: true}, "created again, no verification": {replacesOld: true, isUnverified: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startLaggingCluster(t, map[string]string{"transaction.partition.verification.enable": strconv.FormatBool(!test.isUnverified)})
			c.create(control.TransactionTopic, 1, 3)
			if test.replacesOld {
				c.create("t", 2, 3)
			}
			options := []kgo.Opt{kgo.TransactionalID("p")}
			if test.isUnverified {
				options = append(options, kgo.MaxVersions(kversion.V3_5_0()))
			}
			p := &directProducer{c: c, client: c.client(options...), isOld: test.isUnverified}
			var err error
			if p.id, p.epoch, err = p.client.ProducerID(c.ctx); err != nil {
				t.Fatal(err)
			}
			release := c.hold()
			if test.replacesOld {
				c.remove(2)
			}
			// A controller of release 0.2 does not wait for broker 3, and no controller waits for a
			// broker that is fenced.
			impatient := lifecycle.NewController(c.nodes[0].Quorum(), nil)
			if err := c.tryCreate(c.ctx, impatient, "t", 3); err != nil {
				t.Fatal(err)
			}
			c.await(c.nodes[1])
			time.AfterFunc(time.Second, release) // until then, the producer may have to wait
			p.transact("committed", true)
			release()
			c.await(c.nodes[2])
			p.transact("aborted", false)
			p.transact("last", true)
			fetches := c.client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted())).PollRecords(c.ctx, 1)
			if records := fetches.Records(); len(records) == 0 {
				t.Fatalf("got no record (%v), want the committed one", fetches.Err())
			} else if got := string(records[0].Value); got != "committed" {
				t.Errorf("the first record is %q, want the committed one", got)
			}
		})
	}
}

// A coordinator must not take an offset or a marker for a new topic while it still has the deleted
// one with that name. So the name is free only when every broker has caught up or is fenced.
func TestNameOfADeletedTopicWaitsForAllBrokers(t *testing.T) {
	t.Parallel()
	for name, isFenced := range map[string]bool{"catches up": false, "is fenced": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startLaggingCluster(t, nil)
			controller := c.nodes[0].Controller()
			c.create("t", 2, 2)
			release := c.hold()
			c.remove(2)
			c.create("other", 4, 2)
			short, cancel := context.WithTimeout(c.ctx, 200*time.Millisecond)
			defer cancel()
			if err := c.tryCreate(short, controller, "t", 3); err == nil || !strings.Contains(err.Error(), "broker 3") {
				t.Fatalf("the creation returned %v, want an error that names broker 3", err)
			}
			if !isFenced {
				release()
			} else if err := controller.Change(c.ctx, func(m *metadata.Image) []metadata.Record { return control.Fence(m, 3, true) }); err != nil {
				t.Fatal(err)
			}
			if err := c.tryCreate(c.ctx, controller, "t", 3); err != nil || controller.Image().Topic("t") == nil {
				t.Fatalf("the creation returned %v, want the topic", err)
			}
			if !isFenced && c.nodes[2].Metadata().Image().TopicByID(wire.TopicID{2}) != nil {
				t.Error("broker 3 still has the deleted topic, want it to be gone before the new one exists")
			}
		})
	}
}

// A request waits for the coordinator because of one partition. Meanwhile the broker becomes the
// leader of the request's other partition. That one is not in the transaction, and would get no
// marker, so its records are refused, with a code after which the client sends them again.
func TestAPartitionThatArrivesDuringARequestIsNotInTheTransaction(t *testing.T) {
	t.Parallel()
	for _, verification := range []string{"true", "false"} {
		t.Run("verification "+verification, func(t *testing.T) {
			t.Parallel()
			c := startLaggingCluster(t, map[string]string{"transaction.partition.verification.enable": verification})
			c.create(control.TransactionTopic, 1, 3)
			client := c.client(kgo.TransactionalID("p"))
			id, epoch, err := client.ProducerID(c.ctx)
			if err != nil {
				t.Fatal(err)
			}
			release := c.hold()
			c.create("first", 2, 2)
			partitions := []kmsg.ProduceRequestTopicPartition{{Records: (&directProducer{c: c, id: id, epoch: epoch}).batch("v")}}
			responses := make(chan *kmsg.ProduceResponse, 1)
			go func() {
				r, _ := (&kmsg.ProduceRequest{TransactionID: new("p"), Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{
					{TopicID: [16]byte{2}, Partitions: partitions}, {TopicID: [16]byte{3}, Partitions: partitions},
				}}).RequestWith(c.ctx, client.Broker(2))
				responses <- r
			}()
			wait.Until(t, "the request waits for the coordinator", func() bool { return c.nodes[1].WaitsForCoordinator(3) })
			c.create("second", 3, 2)
			release()
			if r := <-responses; r == nil || !kerr.IsRetriable(kerr.ErrorForCode(r.Topics[1].Partitions[0].ErrorCode)) {
				t.Errorf("got %+v, want an error for the second topic after which clients try again", r)
			}
		})
	}
}
