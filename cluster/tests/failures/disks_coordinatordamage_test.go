package failures

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// damagedCluster has one partition in each internal topic. No scrubber runs. The groups before,
// victim and behind have committed offsets, and victim has done so twice.
type damagedCluster struct {
	*testing.T
	ctx         context.Context
	nodes       []*nodetest.HookedNode
	client      *kgo.Client
	holdRepairs atomic.Bool
}

const victimsOffset = 1234567

func startDamagedCluster(t *testing.T, size int) *damagedCluster {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	c := &damagedCluster{T: t, ctx: ctx}
	hooks := make([]nodetest.Hooks, size)
	for i := range hooks {
		hooks[i].Settings = map[string]string{"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "cluster.disk.scrub.ms": "0", "log.cleaner.backoff.ms": "3600000"}
		hooks[i].TuneDisk = func(o *disk.Options) {
			copyRecords := o.CopyRecords
			o.CopyRecords = func(ctx context.Context, key wire.TopicIDPartition, q storage.Wanted) (storage.Copied, error) {
				if c.holdRepairs.Load() {
					return storage.Copied{}, errors.New("the test holds repairs up")
				}
				return copyRecords(ctx, key, q)
			}
		}
	}
	c.nodes = nodetest.StartNodesWithHooks(t, hooks)
	c.connect()
	_, err := kadm.NewClient(c.client).CreateTopic(ctx, 1, 1, nil, "t")
	c.must(err)
	for _, n := range c.nodes {
		wait.Until(t, "each node knows the topic", func() bool { return n.Metadata().Image().Topic("t") != nil })
	}
	for i, group := range []string{"victim", "before", "victim", "behind"} {
		offsets := kadm.Offsets{}
		offsets.AddOffset("t", 0, []int64{5, 6, victimsOffset, 7}[i], -1)
		c.must(kadm.NewClient(c.client).CommitAllOffsets(ctx, group, offsets))
	}
	return c
}

func (c *damagedCluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *damagedCluster) connect() {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.nodes[0].Address().Client), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))
	c.must(err)
	c.Cleanup(client.Close)
	c.client = client
}

// flip flips a bit in the log of an internal topic, in the byte that place returns.
func (c *damagedCluster) flip(n *nodetest.HookedNode, topic string, place func(log []byte) int) {
	name := filepath.Join(n.Config.Data, "logs", topic+"-0", "00000000000000000000.log")
	b, err := os.ReadFile(name)
	c.must(err)
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	c.must(err)
	at := place(b)
	_, err = f.WriteAt([]byte{b[at] ^ 0x40}, int64(at))
	c.must(errors.Join(err, f.Close()))
}

func inVictimsOffset(log []byte) int {
	return bytes.Index(log, binary.BigEndian.AppendUint64(nil, victimsOffset)) + 5
}

// inLastBatchWith returns the place of a byte in the last batch that contains a text.
func inLastBatchWith(text string, at int) func([]byte) int {
	return func(log []byte) (position int) {
		for next := 0; next <= bytes.LastIndex(log, []byte(text)); next += 12 + int(binary.BigEndian.Uint32(log[next+8:])) {
			position = next
		}
		return position + at
	}
}

func (c *damagedCluster) leader() wire.BrokerID {
	return c.nodes[0].Metadata().Image().Topic(control.OffsetsTopic).Partitions[0].Leader
}

// electFollower damages followers, or all replicas, and has a follower elected. Its store does not
// have the records yet.
func (c *damagedCluster) electFollower(place func([]byte) int, isEverywhere bool) *nodetest.HookedNode {
	leader, epoch := c.leader(), c.nodes[0].Metadata().Image().Topic(control.OffsetsTopic).Partitions[0].LeaderEpoch
	follower := c.nodes[int(leader)%3]
	for _, n := range c.nodes {
		if n == follower || isEverywhere {
			c.flip(n, control.OffsetsTopic, place)
		}
	}
	var moves kadm.AlterPartitionAssignmentsReq
	moves.Assign(control.OffsetsTopic, 0, []int32{int32(follower.Dir().Broker), int32(leader), int32(6 - leader - follower.Dir().Broker)})
	_, err := kadm.NewClient(c.client).AlterPartitionAssignments(c.ctx, moves)
	c.must(err)
	_, err = kadm.NewClient(c.client).ElectLeaders(c.ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{control.OffsetsTopic: {0: {}}})
	c.must(err)
	for _, n := range c.nodes {
		wait.Until(c, "the follower is elected", func() bool {
			return n.Metadata().Image().Topic(control.OffsetsTopic).Partitions[0].LeaderEpoch > epoch
		})
	}
	return follower
}

// restartWithoutStore stops the only node, calls damage, and starts it without its store.
func (c *damagedCluster) restartWithoutStore(damage func(n *nodetest.HookedNode)) {
	n := c.nodes[0]
	for _, p := range n.Partitions().All() {
		c.must(p.Log().Roll()) // damage at the end of a log makes its replica suspect at the start
	}
	nodetest.StopNodeAt(c.T, c.nodes, 0)
	damage(n)
	c.must(os.RemoveAll(filepath.Join(n.Config.Data, "offsets")))
	var err error
	c.nodes[0], err = nodetest.StartWithHooks(c.ctx, cluster.Config{Data: n.Config.Data, Settings: n.Config.Settings}, nodetest.Hooks{})
	c.must(err)
	c.connect()
}

// wantOffsets checks the first answers that the coordinator gives for the three groups.
func (c *damagedCluster) wantOffsets(want string) {
	c.Helper()
	var got []string
	for _, group := range []string{"before", "victim", "behind"} {
		wait.Until(c, "the coordinator answers", func() bool {
			offsets, err := kadm.NewClient(c.client).FetchOffsets(c.ctx, group)
			if o := offsets["t"][0]; err == nil && o.Err == nil {
				got = append(got, fmt.Sprint(o.At))
			} else if errors.Is(errors.Join(err, o.Err), kerr.UnstableOffsetCommit) {
				got = append(got, "refused")
			} else {
				return false
			}
			return true
		})
	}
	if strings.Join(got, " ") != want {
		c.Fatalf("the groups have the offsets %q, want %s", got, want)
	}
}

func (c *damagedCluster) awaitHealth(want string) {
	wait.Until(c, "health says "+want, func() bool {
		health, _ := health.Get(c.ctx, operate.NewClient(c.client))
		return strings.Contains(fmt.Sprintf("%+v", health), want)
	})
}

func TestACoordinatorHasDamageRepaired(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, place := range map[string]func([]byte) int{
		"value": inVictimsOffset, "length": inLastBatchWith("victim", 11), "base offset": inLastBatchWith("victim", 7),
	} {
		t.Run(name, func(t *testing.T) {
			c := startDamagedCluster(t, 3)
			damaged := c.electFollower(place, false)
			c.wantOffsets("6 1234567 7")
			wait.Until(t, "the log is repaired", func() bool { return damaged.Storage().Scrubbed().Repaired == 1 })
		})
	}
}

func TestASoundReplicaLeadsUntilDamageIsRepaired(t *testing.T) {
	wait.Long(t)
	c := startDamagedCluster(t, 3)
	c.holdRepairs.Store(true)
	damaged := c.electFollower(inVictimsOffset, false)
	c.wantOffsets("6 1234567 7")
	if c.leader() == damaged.Dir().Broker {
		t.Fatal("the corrupt replica still leads")
	}
	c.holdRepairs.Store(false)
	wait.Until(t, "the log is repaired, and its replica leads", func() bool {
		_, _ = kadm.NewClient(c.client).ElectLeaders(c.ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{control.OffsetsTopic: {0: {}}}) // repeated until it succeeds
		return damaged.Storage().Scrubbed().Repaired == 1 && c.leader() == damaged.Dir().Broker
	})
	c.wantOffsets("6 1234567 7")
}

// All replicas are damaged. Then a sound copy appears.
func TestACoordinatorGoesOnUntilASoundCopyAppears(t *testing.T) {
	tier.Second(t)
	c := startDamagedCluster(t, 3)
	former, at := c.nodes[c.leader()-1], 0
	c.electFollower(func(log []byte) int { at = inVictimsOffset(log); return at }, true)
	c.wantOffsets("6 refused 7")
	c.awaitHealth("records from offset 2 to 2 are corrupt")
	c.flip(former, control.OffsetsTopic, func([]byte) int { return at })
	wait.Until(t, "victim has its offset again", func() bool {
		offsets, _ := kadm.NewClient(c.client).FetchOffsets(c.ctx, "victim")
		return offsets["t"][0].At == victimsOffset
	})
}

func TestTheOtherGroupsGoOnWithoutASoundCopy(t *testing.T) {
	c := startDamagedCluster(t, 1)
	c.restartWithoutStore(func(n *nodetest.HookedNode) { c.flip(n, control.OffsetsTopic, inVictimsOffset) })
	c.wantOffsets("6 refused 7")
	c.awaitHealth("the coordinator goes on without them")
	admin := operate.NewClient(c.client)
	plan, err := groups.PlanOffsetReset(c.ctx, admin, "victim", groups.OffsetReset{Topics: []string{"t"}, To: &operate.Position{Kind: operate.AtStart}})
	c.must(err)
	c.must(groups.ResetOffsets(c.ctx, admin, "victim", plan.Changes))
	c.wantOffsets("6 0 7")
	c.restartWithoutStore(func(*nodetest.HookedNode) {})
	c.wantOffsets("6 0 7")
}

// A replica that is down may have a sound copy. Its removal from the cluster must end the wait for it.
func TestACoordinatorDoesNotWaitForARemovedBroker(t *testing.T) {
	c := startDamagedCluster(t, 2)
	wait.Until(t, "both replicas are in sync", func() bool {
		return len(c.nodes[0].Metadata().Image().Topic(control.OffsetsTopic).Partitions[0].ISR) == 2
	})
	gone := c.nodes[1].Dir().Broker
	nodetest.StopNodeAt(t, c.nodes, 1)
	c.restartWithoutStore(func(n *nodetest.HookedNode) { c.flip(n, control.OffsetsTopic, inVictimsOffset) })
	response, err := (&kmsg.UnregisterBrokerRequest{BrokerID: int32(gone)}).RequestWith(c.ctx, c.client)
	c.must(err)
	c.must(kerr.ErrorForCode(response.ErrorCode))
	c.wantOffsets("6 refused 7")
}

// An older state of a transactional id could let a fenced producer write again.
func TestADamagedTransactionalIDIsRefused(t *testing.T) {
	c := startDamagedCluster(t, 1)
	initialize := func(id string) (*kmsg.InitProducerIDResponse, error) {
		request := kmsg.NewPtrInitProducerIDRequest()
		request.TransactionalID, request.TransactionTimeoutMillis = &id, 10_000
		return request.RequestWith(c.ctx, c.client.Broker(1))
	}
	awaitEpoch := func(id string, want int16) {
		wait.Until(t, fmt.Sprint(id, " gets the epoch ", want), func() bool {
			kadm.NewClient(c.client).FindTxnCoordinators(c.ctx, id)
			response, err := initialize(id)
			return err == nil && response.ErrorCode == 0 && response.ProducerEpoch == want
		})
	}
	awaitEpoch("victim", 1)
	awaitEpoch("other", 0)
	c.restartWithoutStore(func(n *nodetest.HookedNode) { c.flip(n, control.TransactionTopic, inLastBatchWith("victim", 85)) })
	awaitEpoch("other", 1)
	if response, err := initialize("victim"); err != nil || response.ErrorCode != kerr.CoordinatorNotAvailable.Code {
		t.Errorf("victim gets %+v, %v; want COORDINATOR_NOT_AVAILABLE", response, err)
	}
}

// Without its marker, the offsets of a transaction would be decided by the producer's next one.
func TestOffsetsWithADamagedMarkerAreRefused(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		isCommitted bool
		at          int // in the marker
	}{"commit": {true, batch.HeaderSize + 9}, "abort": {false, batch.HeaderSize + 9}, "checksum": {false, 18}} {
		t.Run(name, func(t *testing.T) {
			d := startDamagedCluster(t, 1)
			end := d.startTransactions()
			end("victim", 9_999_999, c.isCommitted)
			end("behind", 7, !c.isCommitted)
			d.restartWithoutStore(func(n *nodetest.HookedNode) {
				d.flip(n, control.OffsetsTopic, func(log []byte) int {
					last := inLastBatchWith("victim", 0)(log)
					return last + batch.Header(log[last:]).Size() + c.at
				})
			})
			d.wantOffsets("6 refused 7")
			offsets := kadm.Offsets{}
			offsets.AddOffset("t", 0, 8, -1)
			d.must(kadm.NewClient(d.client).CommitAllOffsets(d.ctx, "victim", offsets))
			d.wantOffsets("6 8 7")
		})
	}
}

// startTransactions returns a function that sends the offset of a group in a transaction, and ends that.
func (c *damagedCluster) startTransactions() func(group string, offset int64, isCommitted bool) {
	var producer *kmsg.InitProducerIDResponse
	retry := func(what string, request kmsg.Request, succeeded func(kmsg.Response) bool) {
		wait.Until(c, what, func() bool {
			response, err := c.client.Request(c.ctx, request)
			return err == nil && succeeded(response)
		})
	}
	retry("the producer has an id", &kmsg.InitProducerIDRequest{TransactionalID: new("p"), TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1}, func(r kmsg.Response) bool {
		producer = r.(*kmsg.InitProducerIDResponse)
		return producer.ErrorCode == 0
	})
	return func(group string, offset int64, isCommitted bool) {
		topic := kmsg.TxnOffsetCommitRequestTopic{Topic: "t", TopicID: c.nodes[0].Metadata().Image().Topic("t").ID}
		topic.Partitions = []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}
		retry("the group is in the transaction", &kmsg.AddOffsetsToTxnRequest{TransactionalID: "p", ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, Group: group},
			func(r kmsg.Response) bool { return r.(*kmsg.AddOffsetsToTxnResponse).ErrorCode == 0 })
		retry("the offset is sent", &kmsg.TxnOffsetCommitRequest{
			TransactionalID: "p", ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, Group: group, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{topic},
		}, func(r kmsg.Response) bool {
			return r.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode == 0
		})
		retry("the transaction ends", &kmsg.EndTxnRequest{TransactionalID: "p", ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, Commit: isCommitted}, func(r kmsg.Response) bool {
			ended := r.(*kmsg.EndTxnResponse)
			if ended.ErrorCode == 0 && ended.Version >= 5 {
				producer.ProducerEpoch = ended.ProducerEpoch
			}
			return ended.ErrorCode == 0
		})
		wait.Until(c, "the marker is written", func() bool {
			offsets, err := kadm.NewClient(c.client).FetchOffsets(kadm.RequireStable(c.ctx), group)
			return err == nil && offsets.Ok()
		})
	}
}

// A share group whose state is lost must not begin anew at the end of its topic.
func TestADamagedShareStateGetsNoNewStart(t *testing.T) {
	c := startDamagedCluster(t, 1)
	c.must(groups.ResetShareOffsets(c.ctx, operate.NewClient(c.client), "workers", []groups.OffsetChange{{Topic: "t"}}))
	c.must(c.client.ProduceSync(c.ctx, &kgo.Record{Topic: "t"}).FirstErr())
	id := c.nodes[0].Metadata().Image().Topic("t").ID
	c.restartWithoutStore(func(n *nodetest.HookedNode) {
		c.flip(n, control.OffsetsTopic, func(log []byte) int { return bytes.LastIndex(log, id[:]) + 25 })
	})
	c.wantOffsets("6 1234567 7")
	joined, err := (&kmsg.ShareGroupHeartbeatRequest{GroupID: "workers", MemberID: "m", SubscribedTopicNames: []string{"t"}}).RequestWith(c.ctx, c.client)
	c.must(errors.Join(err, kerr.ErrorForCode(joined.ErrorCode)))
	if g, err := groups.Describe(c.ctx, operate.NewClient(c.client), groups.Group{Group: "workers", Type: groups.ShareGroup}); err != nil || len(g.Offsets) > 0 && g.Offsets[0].Committed != nil {
		t.Errorf("the group has the offsets %+v (%v), want none until it is reset", g.Offsets, err)
	}
}
