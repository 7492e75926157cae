package failures

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
)

const month = 30 * 24 * time.Hour

// clockCluster is a cluster whose clocks a test sets. Each broker has the only replica of one partition
// of the topics "created" and "appended".
type clockCluster struct {
	t      *testing.T
	errors []atomic.Int64
	nodes  []*nodetest.HookedNode
	client *kgo.Client
	admin  *kadm.Client
}

func startWithClocks(t *testing.T, errors ...time.Duration) *clockCluster {
	c := &clockCluster{t: t, errors: make([]atomic.Int64, len(errors))}
	var hooks []nodetest.Hooks
	for i, by := range errors {
		c.errors[i].Store(int64(by))
		hooks = append(hooks, nodetest.Hooks{
			ClockError: func() time.Duration { return time.Duration(c.errors[i].Load()) },
			Settings:   map[string]string{"log.retention.check.interval.ms": "100", "offsets.retention.check.interval.ms": "100", "offsets.topic.num.partitions": "3"},
		})
	}
	c.nodes = nodetest.StartNodesWithHooks(t, hooks)
	c.client = nodetest.ManualClient(t, []string{c.nodes[0].Address().Client})
	c.admin = kadm.NewClient(c.client)
	c.create("created", 1, nil)
	c.create("appended", 1, map[string]*string{"message.timestamp.type": new("LogAppendTime")})
	return c
}

func (c *clockCluster) create(topic string, replicas int16, settings map[string]*string) {
	if _, err := c.admin.CreateTopic(nodetest.Context(c.t), int32(len(c.nodes)), replicas, settings, topic); err != nil {
		c.t.Fatal(err)
	}
}

// write writes a record to each partition of the topics, and commits an offset for three groups.
func (c *clockCluster) write(topics ...string) {
	c.t.Helper()
	ctx := nodetest.Context(c.t)
	for _, topic := range topics {
		for p := range int32(len(c.nodes)) {
			if err := c.client.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: p}).FirstErr(); err != nil {
				c.t.Fatal(err)
			}
		}
	}
	for _, group := range []string{"a", "b", "c"} {
		if err := c.admin.CommitAllOffsets(ctx, group, kadm.Offsets{"created": {0: {Topic: "created", At: 1, LeaderEpoch: -1}}}); err != nil {
			c.t.Fatal(err)
		}
	}
}

// awaitLeft waits until the cluster has so many records and groups.
func (c *clockCluster) awaitLeft(wantRecords int64, wantGroups int) {
	c.t.Helper()
	ctx := nodetest.Context(c.t)
	nodetest.AwaitNoProblem(c.t, fmt.Sprintf("%d records and %d groups are left", wantRecords, wantGroups), func() string {
		starts, _ := c.admin.ListStartOffsets(ctx, "created", "appended")
		ends, _ := c.admin.ListEndOffsets(ctx, "created", "appended")
		groups, err := c.admin.ListGroups(ctx)
		records := int64(0)
		ends.Each(func(o kadm.ListedOffset) { records += o.Offset - starts[o.Topic][o.Partition].Offset })
		if err != nil || len(starts)+len(ends) != 4 || records != wantRecords || len(groups) != wantGroups {
			return fmt.Sprintf("%d records, %d groups, error %v", records, len(groups), err)
		}
		return ""
	})
}

func (c *clockCluster) awaitHealth(kind operate.ProblemKind, broker int32, want bool) {
	c.t.Helper()
	wait.Until(c.t, fmt.Sprintf("health has %s: %t", kind, want), func() bool {
		h, err := health.Get(nodetest.Context(c.t), operate.NewClient(c.client))
		return err == nil && want == slices.ContainsFunc(h.Problems, func(p operate.Problem) bool { return p.Kind == kind && p.Broker == broker })
	})
}

func (c *clockCluster) setAll(by time.Duration) {
	for i := range c.errors {
		c.errors[i].Store(int64(by))
	}
}

// The wrong clock is that of the controller.
func TestOneWrongClockDeletesAndRefusesNothing(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, by := range []time.Duration{month, -month} {
		t.Run(by.String(), func(t *testing.T) {
			t.Parallel()
			c := startWithClocks(t, 0, 0, 0)
			c.create("replicated", 3, nil)
			wait.Until(t, "the nodes agree on the time", c.nodes[0].HasAgreedOnTime)
			c.write("created")
			c.errors[0].Store(int64(by))
			c.write("created", "appended")
			c.awaitHealth(operate.ClockFarOff, 1, true)
			wait.Until(t, "broker 1 has transferred its leaderships", func() bool {
				isLed := func(p metadata.PartitionInfo) bool { return p.Leader == 1 }
				return !slices.ContainsFunc(c.nodes[0].Metadata().Image().Topic("replicated").Partitions, isLed)
			})
			wait.Until(t, "another node is the controller", func() bool {
				s, err := operate.NewClient(c.client).Survey(nodetest.Context(t))
				return err == nil && s.QuorumErr == nil && s.Broker(1).Quorum == operate.RoleVoter
			})
			c.setAll(0)
			c.awaitHealth(operate.ClockFarOff, 1, false)
			c.awaitLeft(9, 3)
			c.setAll(month / 2) // nothing was stamped too late either
			c.awaitLeft(0, 0)
		})
	}
}

func TestDeletionByAgeWaitsWhileTwoNodesDisagree(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	c := startWithClocks(t, -month, -2*month)
	c.awaitHealth(operate.TimeNotAgreed, operate.NoBroker, true)
	c.write("created", "appended") // the producer is far ahead of both
	c.errors[1].Store(int64(month))
	<-time.After(3 * time.Second) // for a heartbeat of each node, and ten checks of the retention
	c.awaitLeft(4, 3)
	c.setAll(2 * month)
	c.awaitHealth(operate.TimeNotAgreed, operate.NoBroker, false)
	c.awaitLeft(0, 0)
}
