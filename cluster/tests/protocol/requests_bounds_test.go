package protocol

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// boundedNode has the topic t, and both coordinators. Its methods of the type entryMaker ask for the
// entry with a number.
type boundedNode struct {
	*kraftgotest.Node
	t   *testing.T
	raw *nodetest.RawClient
}

type entryMaker func(n *boundedNode, i int) wire.ErrorCode

func startBoundedNode(t *testing.T) *boundedNode {
	n := &boundedNode{t: t, Node: kraftgotest.Start(t, map[string]string{
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
		"auto.create.topics.enable": "true", "log.retention.check.interval.ms": "100",
	})}
	nodetest.CreateTopic(t, n.Node, "t", 1, nil)
	n.raw = nodetest.DialRaw(t, n.Node)
	for keyType := range int8(2) {
		n.raw.RoundTrip(1, &message.FindCoordinatorRequest{Key: "x", KeyType: keyType}, &message.FindCoordinatorResponse{})
	}
	return n
}

func (n *boundedNode) produce(i int) wire.ErrorCode {
	var b batch.Builder
	b.Reset(batch.Template{Idempotent: true, ProducerID: wire.ProducerID(1e6 + i), LeaderEpoch: wire.NoLeaderEpoch})
	err := b.Append(wire.Timestamp(time.Now().UnixMilli()), nil, nil, nil)
	records, finishErr := b.Finish()
	if err = errors.Join(err, finishErr); err != nil {
		n.t.Fatal(err)
	}
	var a message.ProduceResponse
	n.raw.RoundTrip(8, &message.ProduceRequest{Acks: -1, TimeoutMs: 60_000, Topics: []message.ProduceRequestTopic{{Name: "t", Partitions: []message.ProduceRequestPartition{{Records: records}}}}}, &a)
	return a.Topics[0].Partitions[0].ErrorCode
}

func entryName(i int) string { return fmt.Sprint("job-", i) }

func (n *boundedNode) initTransactions(i int) wire.ErrorCode {
	var a message.InitProducerIDResponse
	n.raw.RoundTrip(1, &message.InitProducerIDRequest{TransactionalID: new(entryName(i)), TransactionTimeoutMs: 60_000, ProducerID: -1, ProducerEpoch: -1}, &a)
	return a.ErrorCode
}

func (n *boundedNode) commit(i int) wire.ErrorCode {
	var a message.OffsetCommitResponse
	n.raw.RoundTrip(5, &message.OffsetCommitRequest{GroupID: entryName(i), GenerationIDOrMemberEpoch: -1, Topics: []message.OffsetCommitRequestTopic{{Name: "t", Partitions: []message.OffsetCommitRequestPartition{{}}}}}, &a)
	return a.Topics[0].Partitions[0].ErrorCode
}

func (n *boundedNode) join(i int) wire.ErrorCode {
	var a message.JoinGroupResponse
	n.raw.RoundTrip(5, &message.JoinGroupRequest{GroupInstanceID: new("m"), GroupID: entryName(i), SessionTimeoutMs: 600_000, RebalanceTimeoutMs: 600_000, ProtocolType: "p", Protocols: []message.JoinGroupRequestProtocol{{Name: "p"}}}, &a)
	return a.ErrorCode
}

func (n *boundedNode) heartbeat(i int) wire.ErrorCode {
	var a message.ConsumerGroupHeartbeatResponse
	n.raw.RoundTrip(1, &message.ConsumerGroupHeartbeatRequest{GroupID: entryName(i), MemberID: "m", RebalanceTimeoutMs: 60_000, SubscribedTopicNames: []string{"t"}, TopicPartitions: []message.ConsumerGroupHeartbeatRequestTopicPartition{}}, &a)
	return a.ErrorCode
}

func (n *boundedNode) joinShares(i int) wire.ErrorCode {
	var a message.ShareGroupHeartbeatResponse
	n.raw.RoundTrip(1, &message.ShareGroupHeartbeatRequest{GroupID: entryName(i), MemberID: "m", SubscribedTopicNames: []string{"t"}}, &a)
	return a.ErrorCode
}

func (n *boundedNode) resetShares(i int) wire.ErrorCode {
	var a message.AlterShareGroupOffsetsResponse
	n.raw.RoundTrip(0, &message.AlterShareGroupOffsetsRequest{GroupID: entryName(i), Topics: []message.AlterShareGroupOffsetsRequestTopic{{TopicName: "t", Partitions: []message.AlterShareGroupOffsetsRequestPartition{{}}}}}, &a)
	return a.ErrorCode
}

func (n *boundedNode) createTopic(i int) wire.ErrorCode {
	var a message.CreateTopicsResponse
	n.raw.RoundTrip(4, &message.CreateTopicsRequest{TimeoutMs: 60_000, Topics: []message.CreateTopicsRequestTopic{{Name: entryName(i), NumPartitions: 1, ReplicationFactor: 1}}}, &a)
	return a.Topics[0].ErrorCode
}

func (n *boundedNode) useTopic(i int) wire.ErrorCode {
	var a message.MetadataResponse
	n.raw.RoundTrip(8, &message.MetadataRequest{AllowAutoTopicCreation: true, Topics: []message.MetadataRequestTopic{{Name: new(entryName(i))}}}, &a)
	return a.Topics[0].ErrorCode
}

func (n *boundedNode) createUser(i int) wire.ErrorCode {
	var a message.AlterUserScramCredentialsResponse
	n.raw.RoundTrip(0, &message.AlterUserScramCredentialsRequest{Upsertions: []message.AlterUserScramCredentialsRequestUpsertion{{Name: entryName(i), Mechanism: 1, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, 32)}}}, &a)
	return a.Results[0].ErrorCode
}

func (n *boundedNode) awaitEntry(ask entryMaker, i int) {
	wait.Until(n.t, fmt.Sprint("entry ", i, " is served"), func() bool { return ask(n, i) == wire.ErrNone })
}

func (n *boundedNode) metric(name string, k bounds.Kind) int {
	return nodetest.Metric(n.t, n.Node, fmt.Sprintf("kraftgo_memory_%s{kind=%q}", name, k))
}

func TestABoundRefusesOnlyNewEntries(t *testing.T) {
	t.Parallel()
	const later = wire.ErrCoordinatorLoadInProgress
	for name, c := range map[string]struct {
		kind      bounds.Kind
		ask       entryMaker
		want      wire.ErrorCode
		mayRepeat bool // the same request uses the entry again
	}{
		"producers":         {bounds.Producers, (*boundedNode).produce, wire.ErrNotEnoughReplicas, true},
		"transactional ids": {bounds.TransactionalIDs, (*boundedNode).initTransactions, later, true},
		"commits":           {bounds.Groups, (*boundedNode).commit, later, true},
		"classic groups":    {bounds.Groups, (*boundedNode).join, later, false},
		"consumer groups":   {bounds.Groups, (*boundedNode).heartbeat, later, true},
		"share groups":      {bounds.Groups, (*boundedNode).joinShares, later, true},
		"resets of shares":  {bounds.Groups, (*boundedNode).resetShares, later, true},
		"members":           {bounds.Members, (*boundedNode).join, later, false},
		"topics":            {bounds.Partitions, (*boundedNode).createTopic, wire.ErrPolicyViolation, false},
		"first uses":        {bounds.Partitions, (*boundedNode).useTopic, wire.ErrUnknownTopicOrPartition, true},
		"users":             {bounds.Access, (*boundedNode).createUser, wire.ErrPolicyViolation, true},
	} {
		t.Run(name, func(t *testing.T) {
			n := startBoundedNode(t)
			n.awaitEntry(c.ask, 0)
			kept := n.metric("kept_bytes", c.kind)
			nodetest.SetForAll(t, n.Node, c.kind.Setting()+"="+fmt.Sprint(kept))
			if got := c.ask(n, 1); got != c.want || n.metric("refusals_total", c.kind) != 1 {
				t.Fatalf("a new entry at the bound of %d bytes: got %v, want one %v", kept, got, c.want)
			}
			health, err := health.Get(nodetest.Context(t), operate.NewClient(nodetest.Client(t, n.Node)))
			if err != nil || !slices.ContainsFunc(health.Problems, func(p operate.Problem) bool {
				return strings.HasPrefix(string(p.Kind), "memory-") && strings.Contains(p.Text, "user ANONYMOUS at 127.")
			}) {
				t.Errorf("the health has %+v, %v; want a problem that names the client", health.Problems, err)
			}
			if c.mayRepeat {
				nodetest.SetForAll(t, n.Node, c.kind.Setting()+"=1")
				n.Restart()
				n.raw = nodetest.DialRaw(t, n.Node)
				n.awaitEntry(c.ask, 0)
				if got := n.metric("kept_bytes", c.kind); got != kept {
					t.Errorf("%d bytes count after a restart, want %d", got, kept)
				}
			}
			nodetest.SetForAll(t, n.Node, c.kind.Setting()+"=0")
			n.awaitEntry(c.ask, 1)
		})
	}
}

func TestAMemberRejoinsAtTheBound(t *testing.T) {
	t.Parallel()
	n := startBoundedNode(t)
	protocols := []entryMaker{(*boundedNode).join, (*boundedNode).heartbeat, (*boundedNode).joinShares}
	for i, join := range protocols {
		n.awaitEntry(join, i)
	}
	nodetest.SetForAll(t, n.Node, bounds.Members.Setting()+"=1")
	for i, join := range protocols {
		if old, fresh := join(n, i), join(n, 10+i); old != wire.ErrNone || fresh != wire.ErrCoordinatorLoadInProgress {
			t.Errorf("protocol %d: the member got %v, and a new one %v; want that only the new one is refused", i, old, fresh)
		}
	}
}

func TestARefusedJoinCannotSpin(t *testing.T) {
	t.Parallel()
	for _, kind := range []bounds.Kind{bounds.Groups, bounds.Members} {
		n := startBoundedNode(t)
		n.awaitEntry((*boundedNode).join, 0)
		nodetest.SetForAll(t, n.Node, kind.Setting()+"=1")
		begun := time.Now()
		for range 5 {
			n.join(1)
		}
		if took := time.Since(begun); took < 200*time.Millisecond {
			t.Errorf("five joins at the bound for %v took %v, want pauses between them", kind, took)
		}
	}
}

func TestWhatIsRemovedFreesItsMemory(t *testing.T) {
	t.Parallel()
	n := startBoundedNode(t)
	for _, ask := range []entryMaker{(*boundedNode).produce, (*boundedNode).initTransactions, (*boundedNode).commit} {
		n.awaitEntry(ask, 0)
	}
	nodetest.SetForAll(t, n.Node, "producer.id.expiration.ms=1",
		"transactional.id.expiration.ms=1", "transaction.remove.expired.transaction.cleanup.interval.ms=50")
	if _, err := kadm.NewClient(nodetest.Client(t, n.Node)).DeleteGroup(nodetest.Context(t), entryName(0)); err != nil {
		t.Fatal(err)
	}
	for _, k := range []bounds.Kind{bounds.Producers, bounds.TransactionalIDs, bounds.Groups} {
		wait.Until(t, k.String()+" take nothing", func() bool { return n.metric("kept_bytes", k) == 0 })
	}
}

func TestAClientStartsBesideAFlood(t *testing.T) {
	t.Parallel()
	n := startBoundedNode(t)
	const most = 320
	nodetest.SetForAll(t, n.Node, bounds.Producers.Setting()+"="+fmt.Sprint(most*bounds.ProducerBytes))
	n.awaitEntry((*boundedNode).produce, 0)
	for i := 1; n.produce(i) == wire.ErrNone; i++ {
		if i > 2*most {
			t.Fatalf("%d producers were accepted, want about %d", i, most)
		}
	}
	nodetest.ProduceNumbered(t, nodetest.Client(t, n.Node, kgo.ClientID("billing")), "t", 0, 10)
}

func TestMetricsLeaveOutWhatDoesNotFit(t *testing.T) {
	t.Parallel()
	n := startBoundedNode(t)
	n.awaitEntry((*boundedNode).commit, 0)
	n.awaitEntry((*boundedNode).commit, 1)
	n.awaitEntry((*boundedNode).join, 0) // a group with members always has its lag
	await := func(hasAll bool) {
		wait.Until(t, fmt.Sprint("the metrics have all series: ", hasAll), func() bool {
			text, _ := nodetest.GetAdmin(t, n.Node, "/metrics")
			has := func(series string) bool { return strings.Contains(text, series) }
			return has(`lag_sum{consumergroup="job-0"`) && has(`lag_sum{consumergroup="job-1"`) == hasAll && has(`bytesin_total{topic="t"`) == hasAll
		})
	}
	await(true)
	nodetest.SetForAll(t, n.Node, bounds.Series.Setting()+"=1")
	await(false)
}

func TestAssignmentsCountUntilTheirMemberLeaves(t *testing.T) {
	t.Parallel()
	n := startBoundedNode(t)
	n.awaitEntry((*boundedNode).commit, 0)
	group := entryName(0)
	empty := n.metric("kept_bytes", bounds.Groups)
	expect := func(when string, want int) {
		if got := n.metric("kept_bytes", bounds.Groups) - empty; got != want {
			t.Fatalf("%s: the assignments count as %d bytes, want %d", when, got, want)
		}
	}
	var a message.JoinGroupResponse
	n.raw.RoundTrip(3, &message.JoinGroupRequest{GroupID: group, SessionTimeoutMs: 600_000, RebalanceTimeoutMs: 600_000, ProtocolType: "p", Protocols: []message.JoinGroupRequestProtocol{{Name: "p"}}}, &a)
	assignments := []message.SyncGroupRequestAssignment{{MemberID: a.MemberID, Assignment: make([]byte, 5000)}}
	n.raw.RoundTrip(2, &message.SyncGroupRequest{GroupID: group, MemberID: a.MemberID, GenerationID: a.GenerationID, Assignments: assignments}, &message.SyncGroupResponse{})
	expect("with a classic member", 5000)
	n.raw.RoundTrip(2, &message.LeaveGroupRequest{GroupID: group, MemberID: a.MemberID}, &message.LeaveGroupResponse{})
	expect("after it has left", 0)
	n.awaitEntry((*boundedNode).heartbeat, 0)
	expect("with a consumer of one partition", 150)
	n.raw.RoundTrip(1, &message.ConsumerGroupHeartbeatRequest{GroupID: group, MemberID: "m", MemberEpoch: -1}, &message.ConsumerGroupHeartbeatResponse{})
	expect("after that has left", 0)
}
