package failures

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// compactedPair is two brokers with the compacted topic "t", whose only partition the first leads.
type compactedPair struct {
	t                *testing.T
	leader, follower *kraftgotest.Node
	client           *kgo.Client
}

func startCompactedPair(t *testing.T, followerSettings map[string]string) *compactedPair {
	p := &compactedPair{t: t, leader: kraftgotest.Start(t, map[string]string{"log.cleaner.backoff.ms": "20"})}
	nodetest.CreateTopic(t, p.leader, "t", 1, map[string]*string{
		"cleanup.policy": new("compact"), "segment.ms": new("1"), "delete.retention.ms": new("0"), "min.cleanable.dirty.ratio": new("0"), "min.insync.replicas": new("1"),
	})
	p.follower, p.client = p.leader.Join(followerSettings), nodetest.ManualClient(t, []string{p.leader.Client()})
	p.assign(p.leader.Broker(), p.follower.Broker())
	p.awaitISR(2)
	return p
}

func (p *compactedPair) assign(brokers ...int32) {
	p.t.Helper()
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("t", 0, brokers)
	wait.Until(p.t, fmt.Sprint("the partition is assigned to ", brokers), func() bool {
		answers, err := kadm.NewClient(p.client).AlterPartitionAssignments(p.t.Context(), move)
		return err == nil && answers.Error() == nil && len(nodetest.Partitions(p.t, p.client, "t")[0].Replicas) == len(brokers)
	})
}

func (p *compactedPair) awaitISR(size int) {
	p.t.Helper()
	nodetest.AwaitNoProblem(p.t, fmt.Sprint(size, " replicas are in sync"), func() string { return nodetest.ISRProblem(p.t, kadm.NewClient(p.client), "t", size) })
}

func (p *compactedPair) produce(key string, value []byte) {
	p.t.Helper()
	if err := p.client.ProduceSync(nodetest.Context(p.t), &kgo.Record{Topic: "t", Key: []byte(key), Value: value}).FirstErr(); err != nil {
		p.t.Fatal(err)
	}
}

// A replica with a value is assigned away while its broker is down, so the removal of the value's
// tombstone does not wait for it. It is assigned back before the broker returns with the old log.
func TestAReplicaThatMissedRemovedTombstonesBeginsAgain(t *testing.T) {
	t.Parallel()
	p, yes := startCompactedPair(t, nil), []byte("yes")
	p.produce("gone", yes)
	away := p.follower.Broker()
	p.follower.Stop()
	p.assign(p.leader.Broker())
	p.produce("gone", nil)
	p.produce("last", yes)
	wait.Until(t, "the tombstone is removed", func() bool {
		p.produce("filler", yes)
		return newestRecords(t, p.leader, "last")["gone"] == ""
	})
	p.assign(away, p.leader.Broker())
	p.follower.Start()
	p.awaitISR(2)
	wait.Until(t, "the replica that was away leads", func() bool {
		electPreferred(t, p.client, kadm.TopicsSet{"t": {0: {}}})
		return nodetest.Partitions(t, nodetest.Client(t, p.follower), "t")[0].Leader == p.follower.Broker()
	})
	if got := slices.Sorted(maps.Keys(newestRecords(t, p.follower, "filler"))); !slices.Equal(got, []string{"filler", "last"}) {
		t.Errorf("the replica that was away has the keys %v, want filler and last", got)
	}
}

// A follower that is in sync, but does not clean, keeps the leader from removing tombstones. The
// leader names it.
func TestTombstonesStayUntilAllReplicasHaveCleaned(t *testing.T) {
	t.Parallel()
	p, yes := startCompactedPair(t, map[string]string{"log.cleaner.threads": "0"}), []byte("yes")
	p.produce("gone", yes)
	p.produce("gone", nil)
	p.produce("last", yes)
	raw := nodetest.DialRaw(t, p.leader)
	wait.Until(t, "the leader names the follower", func() bool {
		p.produce("filler", yes)
		var response message.DescribeLogDirsResponse
		raw.RoundTrip(4, &message.DescribeLogDirsRequest{Topics: []message.DescribeLogDirsRequestTopic{{Topic: "t", Partitions: []wire.Partition{0}}}}, &response)
		return strings.HasPrefix(response.Results[0].Topics[0].Partitions[0].RemovalDelay, fmt.Sprintf("broker %d has not compacted", p.follower.Broker()))
	})
	if got := newestRecords(t, p.leader, "last")["gone"]; got != "deleted" {
		t.Fatalf("the deleted key has %q, want its tombstone", got)
	}
	change := []kadm.AlterConfig{{Name: "log.cleaner.threads", Value: new("1")}}
	if answers, err := kadm.NewClient(nodetest.Client(t, p.follower)).AlterBrokerConfigs(t.Context(), change, p.follower.Broker()); err != nil || answers[0].Err != nil {
		t.Fatalf("start the cleaner: got %+v, %v; want success", answers, err)
	}
	wait.Until(t, "the tombstone is removed", func() bool {
		p.produce("filler", yes)
		return newestRecords(t, p.leader, "last")["gone"] == ""
	})
}

// After a move to another log directory, a follower serves consumers again without a further write.
func TestAFollowerServesConsumersAfterAMove(t *testing.T) {
	t.Parallel()
	second := filepath.Join(t.TempDir(), "second")
	p := startCompactedPair(t, map[string]string{"log.dirs": second})
	p.produce("a", []byte("yes"))
	admin, raw := kadm.NewClient(nodetest.Client(t, p.follower)), nodetest.DialRaw(t, p.follower)
	for _, dir := range []string{second, filepath.Join(p.follower.Dir(), "logs"), second} {
		request := kadm.AlterReplicaLogDirsReq{}
		request.Add(dir, kadm.TopicsSet{"t": {0: {}}})
		if _, err := admin.AlterBrokerReplicaLogDirs(t.Context(), p.follower.Broker(), request); err != nil {
			t.Fatal(err)
		}
		wait.Until(t, "the replica is in "+dir, func() bool {
			described, err := admin.DescribeBrokerLogDirs(t.Context(), p.follower.Broker(), nil)
			there, ok := described[dir].Topics["t"][0]
			return err == nil && ok && !there.IsFuture
		})
		wait.Until(t, "the follower returns the record", func() bool {
			var response message.FetchResponse
			raw.RoundTrip(11, &message.FetchRequest{ReplicaID: wire.NoBroker, MaxBytes: 1 << 20, SessionEpoch: -1, Topics: []message.FetchRequestTopic{
				{Topic: "t", Partitions: []message.FetchRequestPartition{{CurrentLeaderEpoch: wire.NoLeaderEpoch, PartitionMaxBytes: 1 << 20}}},
			}}, &response)
			return len(response.Topics[0].Partitions[0].Records) > 0
		})
	}
}
