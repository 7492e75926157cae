package e2e

import (
	"context"
	bigendian "encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// connection is a client's connection to one broker. A request may wait in the socket for long
// before the broker reads it.
type connection struct {
	t                 *testing.T
	conn              net.Conn
	lastCorrelationID int32
}

// dial opens a connection to a broker, and waits until the broker has responded on it.
func dial(t *testing.T, p *process) *connection {
	t.Helper()
	conn, err := net.DialTimeout("tcp", p.clientAddr, 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	l := &connection{t: t, conn: conn}
	// The response shows that the broker has accepted the connection. The test may suspend the
	// broker only after that.
	l.send(kmsg.NewPtrApiVersionsRequest())
	l.receive(kmsg.NewPtrApiVersionsResponse(), false)
	return l
}

func (l *connection) send(r kmsg.Request) {
	l.t.Helper()
	l.lastCorrelationID++
	if _, err := l.conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("suspended")).AppendRequest(nil, r, l.lastCorrelationID)); err != nil {
		l.t.Fatal(err)
	}
}

// receive reads the next response into r. The parameter flexible says that the header of the
// response has one more byte: the number of its tagged fields, which must be 0.
func (l *connection) receive(r kmsg.Response, flexible bool) {
	l.t.Helper()
	if err := l.conn.SetReadDeadline(time.Now().Add(20 * time.Second)); err != nil {
		l.t.Fatal(err)
	}
	size := make([]byte, 4)
	if _, err := io.ReadFull(l.conn, size); err != nil {
		l.t.Fatal(err)
	}
	b := make([]byte, bigendian.BigEndian.Uint32(size))
	if _, err := io.ReadFull(l.conn, b); err != nil {
		l.t.Fatal(err)
	}
	header := 4
	if flexible {
		header++
	}
	if err := r.ReadFrom(b[header:]); err != nil {
		l.t.Fatal(err)
	}
}

// probe is a request whose response shows whether the broker still answers from an outdated state.
type probe struct {
	name        string
	conn        *connection
	request     func() kmsg.Request
	newResponse func() kmsg.Response
	// describeStale returns which outdated state a response shows, or "" if it shows none.
	describeStale func(kmsg.Response) string
}

// check reads the response to the request, and fails the test if it shows an outdated state.
func (q *probe) check() {
	q.conn.t.Helper()
	a := q.newResponse()
	q.conn.receive(a, true)
	if problem := q.describeStale(a); problem != "" {
		q.conn.t.Errorf("%s: %s", q.name, problem)
	}
}

const (
	probedTopic         = "t"
	endAfterTakeover    = 2 // end offset of the topic after another broker has taken over the partition
	commitAfterTakeover = 200
)

// newProbes returns the requests for a broker. Until the test suspends this broker, it leads the
// partition of the topic, and is the coordinator of the group.
func newProbes(t *testing.T, p *process, topic [16]byte, group string) []*probe {
	list := func() kmsg.Request {
		r := kmsg.NewPtrListOffsetsRequest()
		r.Version, r.ReplicaID = 8, -1
		q := kmsg.NewListOffsetsRequestTopicPartition()
		q.Timestamp = -1
		r.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: probedTopic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{q}}}
		return r
	}
	fetch := func() kmsg.Request {
		r := kmsg.NewPtrFetchRequest()
		r.Version, r.MaxBytes, r.SessionID, r.SessionEpoch = 13, 1<<20, 0, -1
		q := kmsg.NewFetchRequestTopicPartition()
		q.PartitionMaxBytes = 1 << 20
		r.Topics = []kmsg.FetchRequestTopic{{TopicID: topic, Partitions: []kmsg.FetchRequestTopicPartition{q}}}
		return r
	}
	offsets := func() kmsg.Request {
		r := kmsg.NewPtrOffsetFetchRequest()
		r.Version = 8
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = group
		g.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: probedTopic, Partitions: []int32{0}}}
		r.Groups = []kmsg.OffsetFetchRequestGroup{g}
		return r
	}
	produce := func() kmsg.Request {
		var b batch.Builder
		b.Reset(batch.Template{})
		if err := b.Append(1, nil, []byte("lost"), nil); err != nil {
			t.Fatal(err)
		}
		records, err := b.Finish()
		if err != nil {
			t.Fatal(err)
		}
		r := kmsg.NewPtrProduceRequest()
		r.Version, r.Acks, r.TimeoutMillis = 9, 1, 5000
		r.Topics = []kmsg.ProduceRequestTopic{{Topic: probedTopic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}
		return r
	}
	responseTo := func(r func() kmsg.Request) func() kmsg.Response {
		return func() kmsg.Response {
			q := r()
			a := q.ResponseKind()
			a.SetVersion(q.GetVersion())
			return a
		}
	}
	return []*probe{
		{"ListOffsets", dial(t, p), list, responseTo(list), func(r kmsg.Response) string {
			a := r.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
			if a.ErrorCode == 0 && a.Offset < endAfterTakeover {
				return fmt.Sprintf("the end offset is %d, want at least %d", a.Offset, endAfterTakeover)
			}
			return ""
		}},
		{"Fetch", dial(t, p), fetch, responseTo(fetch), func(r kmsg.Response) string {
			a := r.(*kmsg.FetchResponse).Topics[0].Partitions[0]
			if a.ErrorCode == 0 && a.HighWatermark < endAfterTakeover {
				return fmt.Sprintf("the high watermark is %d, want at least %d", a.HighWatermark, endAfterTakeover)
			}
			return ""
		}},
		{"OffsetFetch", dial(t, p), offsets, responseTo(offsets), func(r kmsg.Response) string {
			a := r.(*kmsg.OffsetFetchResponse).Groups[0]
			if a.ErrorCode == 0 && a.Topics[0].Partitions[0].Offset != commitAfterTakeover {
				return fmt.Sprintf("the committed offset is %d, want %d", a.Topics[0].Partitions[0].Offset, commitAfterTakeover)
			}
			return ""
		}},
		{"Produce", dial(t, p), produce, responseTo(produce), func(r kmsg.Response) string {
			if a := r.(*kmsg.ProduceResponse).Topics[0].Partitions[0]; a.ErrorCode == 0 {
				return fmt.Sprintf("the record was acknowledged at offset %d, want an error", a.BaseOffset)
			}
			return ""
		}},
	}
}

// A broker is suspended for longer than its session lasts, and other brokers take over its
// partition and its group. When the broker is resumed, it does not answer from its old state. This
// holds for the requests that waited in its sockets, and for those that arrive in the next 2
// seconds.
func TestASuspendedBrokerDoesNotAnswerFromItsOldState(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, name := range []string{"a broker", "the controller"} {
		t.Run(name, func(t *testing.T) {
			f := startTestCluster(t, 3, "--set", "broker.session.timeout.ms=2000", "--set", "broker.heartbeat.interval.ms=300", "--set", "offsets.topic.num.partitions=12", "--set", "auto.leader.rebalance.enable=false")
			suspended := f.controller()
			if name != "the controller" {
				suspended = f.others(suspended)[0]
			}
			other := f.others(suspended)[0]
			topic := createTopicLedBy(t, f, suspended)
			group := createGroupCoordinatedBy(t, f, suspended)
			probes := newProbes(t, suspended, topic, group)
			suspended.suspend()
			defer func() { _ = suspended.cmd.Process.Signal(syscall.SIGCONT) }() // so that the test can end the process
			for _, q := range probes {
				q.conn.send(q.request())
			}
			f.waitUntil("another broker has taken over the partition and the group", func() bool {
				_, err := withClient(other, func(ctx context.Context, c *kgo.Client) (struct{}, error) {
					return struct{}{}, writeAndCommit(ctx, c, group, commitAfterTakeover)
				})
				return err == nil
			})
			if err := suspended.cmd.Process.Signal(syscall.SIGCONT); err != nil {
				t.Fatal(err)
			}
			for _, q := range probes {
				q.check()
			}
			for end := time.Now().Add(2 * time.Second); time.Now().Before(end) && !t.Failed(); {
				for _, q := range probes {
					q.conn.send(q.request())
					q.check()
				}
			}
			f.waitUntilHealthy() // the suspended broker is unfenced again
		})
	}
}

// writeAndCommit writes a record to the topic, and commits an offset of the group.
//
// With the offset commitAfterTakeover, the test calls writeAndCommit again until it succeeds. A
// call that failed may have written its record. So with this offset, writeAndCommit writes a record
// only if the topic has fewer than endAfterTakeover records.
func writeAndCommit(ctx context.Context, c *kgo.Client, group string, offset int64) error {
	admin := kadm.NewClient(c)
	ends, err := admin.ListEndOffsets(ctx, probedTopic)
	if err != nil {
		return err
	}
	end, ok := ends.Lookup(probedTopic, 0)
	if !ok || end.Err != nil {
		return fmt.Errorf("list the end offset of the topic: %w", end.Err)
	}
	if offset != commitAfterTakeover || end.Offset < endAfterTakeover {
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: probedTopic, Value: []byte("v")}).FirstErr(); err != nil {
			return err
		}
	}
	var offsets kadm.Offsets
	offsets.AddOffset(probedTopic, 0, offset, -1)
	committed, err := admin.CommitOffsets(ctx, group, offsets)
	if err != nil {
		return err
	}
	return committed.Error()
}

// createTopicLedBy creates the topic with broker p as leader of its only partition, and returns the
// topic id.
func createTopicLedBy(t *testing.T, f *testCluster, p *process) [16]byte {
	t.Helper()
	r := kmsg.NewPtrCreateTopicsRequest()
	q := kmsg.NewCreateTopicsRequestTopic()
	q.Topic, q.NumPartitions, q.ReplicationFactor = probedTopic, -1, -1
	replicas := []int32{p.brokerID}
	for _, n := range f.nodes {
		if !slices.Contains(replicas, n.brokerID) {
			replicas = append(replicas, n.brokerID)
		}
	}
	q.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Partition: 0, Replicas: replicas}}
	r.Topics = append(r.Topics, q)
	a, err := withClient(p, func(ctx context.Context, c *kgo.Client) (*kmsg.CreateTopicsResponse, error) {
		return r.RequestWith(ctx, c)
	})
	if err != nil || a.Topics[0].ErrorCode != 0 {
		t.Fatalf("create the topic: %+v, %v", a, err)
	}
	return a.Topics[0].TopicID
}

// createGroupCoordinatedBy returns the name of a group whose coordinator is broker p. Before it
// returns, it writes a record to the topic, and commits offset 100 for the group.
func createGroupCoordinatedBy(t *testing.T, f *testCluster, p *process) string {
	t.Helper()
	for i := range 200 {
		group := fmt.Sprintf("g%d", i)
		r := kmsg.NewPtrFindCoordinatorRequest()
		r.CoordinatorKeys = []string{group}
		var coordinator int32
		f.waitUntil("the group has a coordinator", func() bool {
			a, err := withClient(p, func(ctx context.Context, c *kgo.Client) (*kmsg.FindCoordinatorResponse, error) {
				return r.RequestWith(ctx, c)
			})
			if err != nil || a.Coordinators[0].ErrorCode != 0 {
				return false
			}
			coordinator = a.Coordinators[0].NodeID
			return true
		})
		if coordinator != p.brokerID {
			continue
		}
		if _, err := withClient(p, func(ctx context.Context, c *kgo.Client) (struct{}, error) {
			return struct{}{}, writeAndCommit(ctx, c, group, 100)
		}); err != nil {
			t.Fatal(err)
		}
		return group
	}
	t.Fatalf("broker %d is the coordinator of none of 200 groups", p.brokerID)
	return ""
}
