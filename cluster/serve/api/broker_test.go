package api

import (
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// testBroker is a broker for tests of handlers. Its log directory is in memory. The method create
// adds topics to the metadata and opens their partitions. The method change affects only the
// metadata. If a test removes a topic with it, the partitions of the topic stay open.
type testBroker struct {
	*Broker
	t        testing.TB
	metadata *feed.LocalCopy
	client   net.Conn
}

const testBrokerID wire.BrokerID = 1

func newTestBroker(t testing.TB) *testBroker {
	t.Helper()
	b := newUnservedBroker(t, replica.Options{Env: *replica.NewSingleBrokerEnv(testBrokerID)})
	b.serve()
	return b
}

// newUnservedBroker returns a broker without a listener. It sets the log in the options.
func newUnservedBroker(t testing.TB, o replica.Options) *testBroker {
	t.Helper()
	b := &testBroker{t: t, metadata: feed.NewLocalCopy(feed.Options{})}
	t.Cleanup(b.metadata.Close)
	log := slog.New(slog.DiscardHandler)
	q, err := quorum.Open(quorum.Options{
		ID: wire.UUID{1}, Address: "test:1", Metadata: b.metadata, Streams: noStreams{newIdleListener()}, Store: raft.NewInmemStore(), Snapshots: raft.NewInmemSnapshotStore(),
	})
	if err != nil {
		t.Fatal(err)
	}
	files := vfs.NewMem()
	if err := files.Mkdir("/d"); err != nil {
		t.Fatal(err)
	}
	s, _, err := replica.OpenStorage(disk.Options{Dir: "/d", FS: files})
	if err != nil {
		t.Fatal(err)
	}
	o.Log = log
	m := s.Manage(o)
	always := func() bool { return true }
	b.Broker = &Broker{
		ID: testBrokerID, Log: log, Controller: lifecycle.NewController(q, nil), Settings: control.Settings{Broker: testBrokerID}, Partitions: m,
		Sessions: replica.NewSessions(10, 1000, time.Now), Followers: NewFollowers(), Disk: s.Set, Metrics: metrics.New(Keys()), Faults: NewFaults(log, time.Now),
		Quotas: NewQuotas(), Now: time.Now, Alive: always, MayServeReads: always, CatchUp: func(context.Context) error { return nil },
	}
	b.change(&metadata.Cluster{ID: "c"})
	t.Cleanup(func() {
		m.Close()
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if err := q.Close(); err != nil {
			t.Error(err)
		}
	})
	return b
}

// noStreams is the [quorum.Streams] of a node without other members: nothing connects, and Dial
// fails.
type noStreams struct{ listener *idleListener }

func (s noStreams) Accepted() net.Listener { return s.listener }

func (noStreams) Dial(context.Context, string, wire.UUID) (net.Conn, error) {
	return nil, net.ErrClosed
}

// idleListener is a listener to which nothing connects. Accept blocks until Close.
type idleListener struct {
	closed chan struct{}
	close  func()
}

func newIdleListener() *idleListener {
	l := &idleListener{closed: make(chan struct{})}
	l.close = sync.OnceFunc(func() { close(l.closed) })
	return l
}

func (l *idleListener) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

func (l *idleListener) Close() error {
	l.close()
	return nil
}

func (*idleListener) Addr() net.Addr { return &net.TCPAddr{} }

// serve starts a listener for the broker, and connects to it for [testBroker.call].
func (b *testBroker) serve() {
	b.t.Helper()
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.t.Fatal(err)
	}
	l := listen.Serve(socket, b.Broker, listen.Options{Observer: b.Metrics.RequestObserver(), MayOverlap: MayOverlap})
	b.client, err = net.Dial("tcp", l.Addr().String())
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() {
		if err := b.client.Close(); err != nil {
			b.t.Error(err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := l.Close(ctx); err != nil {
			b.t.Error(err)
		}
	})
}

// change applies records to the metadata. It bypasses raft, since this quorum has no voter and
// never elects a leader. It neither opens nor closes partitions on the broker.
func (b *testBroker) change(records ...metadata.Record) {
	b.t.Helper()
	c := metadata.Command{Term: 1, Records: records}
	if err := b.metadata.Apply(feed.Entry{Index: b.metadata.Image().Index() + 1, Term: 1, Data: c.AppendTo(nil)}); err != nil {
		b.t.Fatal(err)
	}
}

// testTopicID returns the id of a topic, which is made from the first letter of its name.
func testTopicID(name string) wire.TopicID { return wire.TopicID{name[0]} }

// create adds topics to the metadata, and opens their partitions on this broker. Each topic has one
// partition, which this broker leads.
func (b *testBroker) create(names ...string) {
	b.t.Helper()
	self := []wire.BrokerID{testBrokerID}
	var assigned []replica.Assignment
	for _, name := range names {
		b.change(&metadata.TopicRecord{Name: name, ID: testTopicID(name)}, &metadata.PartitionRecord{Topic: testTopicID(name), Replicas: self, ISR: self, Leader: testBrokerID})
		assigned = append(assigned, replica.Assignment{
			Replica: disk.Replica{TopicID: testTopicID(name), Topic: name}, Leader: testBrokerID, Assignment: replication.Assignment{Replicas: self, InSync: self},
		})
	}
	settings := replica.TopicSettings{}
	settings.Request.MaxMessageBytes = 1 << 20
	if err := b.Partitions.Assign(assigned, func(string) replica.TopicSettings { return settings }); err != nil {
		b.t.Fatal(err)
	}
}

// enforceACLs turns the authorizer on. The authorizer denies every operation on the topics in the
// parameter denied, and allows everything else.
func (b *testBroker) enforceACLs(denied ...string) {
	b.t.Helper()
	b.Authorizer = &Authorizer{rules: auth.Rules{AllowIfNoACL: true}, denials: denialLog{log: b.Log}}
	var records []metadata.Record
	for _, topic := range denied {
		records = append(records, &metadata.ACL{
			ResourceType: int8(auth.Topic), ResourceName: topic, PatternType: metadata.PatternLiteral,
			Principal: "User:*", Host: "*", Operation: int8(auth.OpAll), Permission: auth.PermissionDeny,
		})
	}
	b.change(records...)
}

// call sends a request to the broker, and returns the response.
func (b *testBroker) call(m message.Request, version int16) message.Response {
	b.t.Helper()
	response, err := callOn(b.client, m, version)
	if err != nil {
		b.t.Fatal(err)
	}
	return response
}

// callOn sends a request on a connection, and returns the response.
func callOn(c net.Conn, m message.Request, version int16) (message.Response, error) {
	h := message.RequestHeader{Key: m.APIKey(), Version: version, ClientID: new(string)}
	frame := m.AppendTo(h.AppendTo(make([]byte, 4)), version)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	if err := c.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		return nil, err
	}
	if _, err := c.Write(frame); err != nil {
		return nil, err
	}
	var size [4]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return nil, err
	}
	frame = make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(c, frame); err != nil {
		return nil, err
	}
	_, body, err := message.SplitResponse(frame, m.APIKey(), version)
	if err != nil {
		return nil, err
	}
	response := m.NewResponse()
	return response, response.Decode(body, version)
}

// produce writes a batch with one record of n bytes to the first partition of a topic.
func (b *testBroker) produce(topic string, n int) {
	b.t.Helper()
	var builder batch.Builder
	builder.Reset(batch.Template{ProducerID: wire.NoProducerID, ProducerEpoch: -1, BaseSequence: -1})
	if err := builder.Append(wire.NoTimestamp, nil, make([]byte, n), nil); err != nil {
		b.t.Fatal(err)
	}
	records, err := builder.Finish()
	if err != nil {
		b.t.Fatal(err)
	}
	m := &message.ProduceRequest{Acks: 1, TimeoutMs: 1000, Topics: []message.ProduceRequestTopic{{
		TopicID: testTopicID(topic), Partitions: []message.ProduceRequestPartition{{Records: records}},
	}}}
	if code := b.call(m, produceVersion).(*message.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != wire.ErrNone {
		b.t.Fatalf("produce to %s: got error %v, want none", topic, code)
	}
}

// In these versions, requests name topics by id.
const (
	produceVersion = 13
	fetchVersion   = 17
)

// fetchOf returns a consumer's fetch of the first partition of each topic. It names the topics by
// id, and has no session.
func fetchOf(maxWait time.Duration, topics ...string) *message.FetchRequest {
	m := &message.FetchRequest{SessionEpoch: -1, ReplicaID: wire.NoBroker, MaxBytes: 1 << 20, MinBytes: 1, MaxWaitMs: int32(maxWait.Milliseconds())}
	m.ReplicaState.ReplicaID = wire.NoBroker
	for _, name := range topics {
		m.Topics = append(m.Topics, message.FetchRequestTopic{TopicID: testTopicID(name), Partitions: []message.FetchRequestPartition{{PartitionMaxBytes: 1 << 20}}})
	}
	return m
}
