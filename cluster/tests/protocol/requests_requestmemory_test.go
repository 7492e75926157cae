package protocol

import (
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Requests that wait for other clients or for records must not keep request memory for long, since
// other requests need it (queued.max.request.bytes). Here members with large subscriptions wait for
// a rebalance of their group. Fetches of thousands of partitions ask to wait for weeks, and get a
// response earlier.
func TestWaitingRequestsKeepNoRequestMemory(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	n := kraftgotest.Start(t, map[string]string{"queued.max.request.bytes": "1000000", "group.initial.rebalance.delay.ms": "60000"})
	nodetest.CreateTopic(t, n, "t", 1, nil)
	if err := kadm.NewClient(nodetest.Client(t, n)).FindGroupCoordinators(nodetest.Context(t), "g").Error(); err != nil { // creates the topic __consumer_offsets
		t.Fatal(err)
	}
	conn := nodetest.DialRaw(t, n)
	// heartbeat sends a heartbeat with an unknown member id. Once the coordinator serves, it
	// refuses this id.
	heartbeat := func(group string) wire.ErrorCode {
		var a message.HeartbeatResponse
		conn.RoundTrip(0, &message.HeartbeatRequest{GroupID: group}, &a)
		return a.ErrorCode
	}
	wait.Until(t, "the coordinator serves", func() bool { return heartbeat("g") == wire.ErrUnknownMemberID })
	const members = 10
	for range members {
		nodetest.DialRaw(t, n).Send(3, &message.JoinGroupRequest{
			GroupID: "g", SessionTimeoutMs: 30_000, RebalanceTimeoutMs: 60_000, ProtocolType: "consumer",
			Protocols: []message.JoinGroupRequestProtocol{{Name: "range", Metadata: make([]byte, 100_000)}},
		})
	}
	wait.Until(t, "all members wait for the first rebalance of the group", func() bool {
		var a message.DescribeGroupsResponse
		conn.RoundTrip(4, &message.DescribeGroupsRequest{Groups: []string{"g"}}, &a)
		return len(a.Groups[0].Members) == members
	})
	longFetch := newFetch("t", make([]wire.Partition, 5000)...) // a frame of 140 KB
	longFetch.MaxWaitMs = math.MaxInt32
	var fetches []*nodetest.RawClient
	for range 6 {
		c := nodetest.DialRaw(t, n)
		c.Send(11, longFetch)
		fetches = append(fetches, c)
	}
	wait.Until(t, "a request that needs memory is served", func() bool { return heartbeat(strings.Repeat("g", 30_000)) == wire.ErrUnknownMemberID })
	for _, c := range fetches {
		var a message.FetchResponse
		if c.Read(11, &a); a.ErrorCode != wire.ErrNone {
			t.Errorf("a waiting fetch got %s, want no error", a.ErrorCode)
		}
	}
}

// A small produce request must not cause a huge response. It may have many batches of invalid
// records, and the response would name each of these records. Or it may name hundreds of thousands
// of partitions without records.
func TestAProduceRequestGetsNoHugeResponse(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	compact := "compact"
	nodetest.CreateTopic(t, n, "t", 1, map[string]*string{"cleanup.policy": &compact})
	var b batch.Builder
	b.Reset(batch.Template{Codec: compress.Zstd})
	for range 200 {
		if err := b.Append(1, nil, nil, nil); err != nil {
			t.Fatal(err)
		}
	}
	keyless, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	c := nodetest.DialRaw(t, n)
	newRequest := func(partitions []message.ProduceRequestPartition) *message.ProduceRequest {
		return &message.ProduceRequest{Acks: -1, TimeoutMs: 10_000, Topics: []message.ProduceRequestTopic{{Name: "t", Partitions: partitions}}}
	}
	many := make([]message.ProduceRequestPartition, 50)
	for i := range many {
		many[i].Records = keyless
	}
	named := 0
	wait.Until(t, "the partition refuses the records", func() bool {
		var a message.ProduceResponse
		c.RoundTrip(8, newRequest(many), &a)
		named = 0
		for _, p := range a.Topics[0].Partitions {
			if p.ErrorCode != wire.ErrInvalidRecord {
				return false
			}
			named += len(p.RecordErrors)
		}
		return true
	})
	if named != batch.MaxRecordErrors {
		t.Errorf("the response names %d invalid records, want %d", named, batch.MaxRecordErrors)
	}
	c.Send(8, newRequest(make([]message.ProduceRequestPartition, 200_000)))
	if got, err := c.Conn.Read(make([]byte, 1)); got > 0 || err == nil {
		t.Error("the request with 200,000 partitions got a response, want that the node closes the connection")
	}
}

// The limit for the partitions that a request may add holds for all topics of the request together.
func TestPartitionsOfARequestAreBounded(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	m := &message.CreatePartitionsRequest{TimeoutMs: 10_000, ValidateOnly: true}
	for _, name := range []string{"a", "b", "c"} {
		nodetest.CreateTopic(t, n, name, 1, nil)
		m.Topics = append(m.Topics, message.CreatePartitionsRequestTopic{Name: name, Count: 4001}) // 4000 new ones; one request may add 10,000 partitions
	}
	var a message.CreatePartitionsResponse
	nodetest.DialRaw(t, n).RoundTrip(3, m, &a)
	for i, want := range []wire.ErrorCode{wire.ErrNone, wire.ErrNone, wire.ErrPolicyViolation} {
		if a.Results[i].ErrorCode != want {
			t.Errorf("add partitions to topic %s: got %s, want %s", a.Results[i].Name, a.Results[i].ErrorCode, want)
		}
	}
}
