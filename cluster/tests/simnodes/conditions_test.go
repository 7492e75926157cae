//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
	"github.com/kraftgo/kraftgo/wire"
)

// causes gives a running node a condition. A shutdown does not last, and ends as the condition fenced.
var causes = map[condition.Set]dataFault{
	condition.Cordoned: func(d *dataSimulation, x *simNode) func() {
		own := metadata.Resource{Type: metadata.ResourceBroker, Name: fmt.Sprint(x.number)}
		d.setInMetadata(own, config.CordonedLogDirs, "*")
		return func() {}
	},
	condition.DirectoryFull: func(_ *dataSimulation, x *simNode) func() { return x.fill(x.logDirs()[1:], smallDiskMargin/2) },
	condition.Probation: func(d *dataSimulation, x *simNode) func() {
		notes := metadata.Resource{Type: metadata.ResourceBrokerNotes, Name: fmt.Sprint(x.number)}
		epoch := d.newest().Broker(wire.BrokerID(x.number)).Epoch
		d.setInMetadata(notes, string(control.OnProbation), fmt.Sprintf(`{"cause": "disk", "epoch": %d, "relapses": 6}`, epoch))
		return func() {}
	},
	condition.ClockSkew: func(_ *dataSimulation, x *simNode) func() {
		x.clock.SetOffset(24 * time.Hour)
		return func() { x.clock.SetOffset(0) }
	},
	// The other nodes get a bucket.
	condition.NoBucket: func(d *dataSimulation, x *simNode) func() {
		keys, _ := bucket.ParseKeys([]byte(strings.Repeat("k", 32)))
		objects := &store.Memory{}
		d.openBucket = func(*simNode) *bucket.Bucket {
			return &bucket.Bucket{Store: objects, Address: "simulated", Keys: keys, TargetBytes: 4096}
		}
		d.settings = map[string]string{config.BucketURL: "s3://simulated", config.BucketKeyFile: "key"}
		for _, other := range d.nodes {
			if other != x {
				other.stop()
				other.start(asMember)
				d.wait(time.Minute, "the node serves", other.ready)
				d.awaitNoProblem(time.Minute, "all replicas are in sync", d.syncProblem)
			}
		}
		return func() {
			x.stop()
			x.start(asMember)
		}
	},
	condition.Slow:     func(_ *dataSimulation, x *simNode) func() { return x.disk.SlowSyncs(200 * time.Millisecond) },
	condition.DiskFull: func(_ *dataSimulation, x *simNode) func() { return x.fill(x.logDirs(), smallDiskMargin/2) },
	condition.DiskExhausted: func(_ *dataSimulation, x *simNode) func() {
		return x.fill(x.logDirs(), smallDiskMargin/4) // before it has allocated its reserve
	},
	condition.Unreachable: func(d *dataSimulation, x *simNode) func() {
		return d.net.CloseGate(&simulated.Gate{From: d.others(x), To: x.host})
	},
	condition.Fenced: func(d *dataSimulation, x *simNode) func() { return d.cutHosts(x, d.others(x), true, true) },
}

// fill makes log directories small, and lets another program take all but some bytes of them.
func (x *simNode) fill(dirs []string, leave int64) (undo func()) {
	x.disk.SetCapacity(smallDiskBytes)
	var undos []func()
	for _, dir := range dirs {
		undos = append(undos, x.disk.Crowd(dir, leave))
	}
	return func() {
		for _, undo := range undos {
			undo()
		}
	}
}

// No guard is worse than its fault: a settled cluster serves all that it would with the node dead.
func TestADegradedNodeIsNoWorseThanADeadOne(t *testing.T) {
	for _, row := range condition.Table {
		if row.Condition == condition.ShuttingDown {
			continue
		}
		t.Run(row.Name, func(t *testing.T) {
			runWithWriter(t, func(d *dataSimulation) { d.checkCondition(row) })
		})
	}
}

func (d *dataSimulation) checkCondition(row condition.Row) {
	x := d.nodes[2]
	d.settings = map[string]string{"broker.rack": "near"}
	x.stop()
	x.start(asMember)
	d.awaitWell()
	d.setInMetadata(metadata.Resource{Type: metadata.ResourceBroker}, "replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")
	p := d.newProber(kgo.Rack("near"))
	defer p.close()
	p.addTopic("two", 2)
	p.addTopic("three", 3)
	p.wantServed()

	defer causes[row.Condition](d, x)()
	d.awaitNoProblem(2*time.Minute, "the node has its condition", func() string {
		if got := control.AllConditions(d.newest())[3]; got != row.Condition {
			return fmt.Sprintf("it has [%s]", got)
		}
		return ""
	})
	d.pause(20 * time.Second)
	p.addTopic("new-one", 1)
	p.addTopic("new-two", 2)
	p.wantServed()

	if problems := d.healthProblem(); (problems != "") != (row.Verdicts[condition.Health] == condition.No) {
		d.addFailure("the health has %q, which is not what the table says", problems)
	}
	if why := d.probe(x, "/readyz?scope=synced"); (why != "") != (row.Verdicts[condition.Readiness] == condition.No) {
		d.addFailure("the readiness probe says %q, which is not what the table says", why)
	}
}

func TestFullDisksStopOnlyTheirOwnPartitions(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		p := d.newProber()
		defer p.close()
		for _, x := range d.nodes {
			defer causes[condition.DirectoryFull](d, x)()
		}
		d.pause(10 * time.Second)
		d.wantHealth("disk-full")
		p.addTopic("elsewhere", 3)
		p.wantServed()
	})
}

// prober writes to partitions, and reads them all the time.
type prober struct {
	d          *dataSimulation
	client     *kgo.Client
	partitions []wire.TopicPartition
	unread     atomic.Int64
	polling    sync.WaitGroup
}

func (d *dataSimulation) newProber(options ...kgo.Opt) *prober {
	// A leader that is cut off still serves reads, so only new metadata moves its consumers.
	options = append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMaxAge(5*time.Second))
	client, err := kgo.NewClient(d.clientOptions(options...)...)
	if err != nil {
		d.t.Fatal(err)
	}
	p := &prober{d: d, client: client}
	p.polling.Go(func() {
		for fetches := (kgo.Fetches{}); !fetches.IsClientClosed(); fetches = client.PollFetches(context.Background()) {
			p.unread.Add(-int64(fetches.NumRecords()))
		}
	})
	return p
}

func (p *prober) close() {
	p.client.Close()
	p.polling.Wait()
}

func (p *prober) addTopic(name string, replicas int16) {
	const count = 6
	ctx, cancel := contextFor(time.Minute)
	defer cancel()
	if _, err := kadm.NewClient(p.client).CreateTopic(ctx, count, replicas, nil, name); err != nil {
		p.d.addFailure("could not create %s: %v", name, err)
	}
	p.client.AddConsumeTopics(name)
	for i := range wire.Partition(count) {
		p.partitions = append(p.partitions, wire.TopicPartition{Topic: name, Partition: i})
	}
}

// wantServed writes a record to each partition with acks=all, and waits until it has read them all.
func (p *prober) wantServed() {
	for _, at := range p.partitions {
		p.unread.Add(1)
		p.client.Produce(context.Background(), &kgo.Record{Topic: at.Topic, Partition: int32(at.Partition)}, nil)
	}
	p.d.wait(time.Minute, "each partition takes a record", func() bool { return p.client.BufferedProduceRecords() == 0 })
	if !p.d.wait(time.Minute, "the consumer gets each record", func() bool { return p.unread.Load() == 0 }) {
		p.d.addFailure("it lacks %d records", p.unread.Load())
	}
}

func TestARolloutPassesASlowNodeAndKeepsTheMinimum(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		defer causes[condition.Slow](d, d.nodes[1])()
		d.awaitISRs(1, 3)
		ctx, cancel := context.WithCancel(context.Background())
		var watching sync.WaitGroup
		defer watching.Wait()
		defer cancel()
		watching.Go(func() {
			isTooSmall := func(p metadata.PartitionInfo) bool { return len(p.ISR) < 2 }
			for backoff.Sleep(ctx, 5*time.Millisecond) {
				if all := d.newest().Topic(simTopicName).Partitions; slices.ContainsFunc(all, isTooSmall) {
					d.addFailure("the partitions are %+v, want two replicas in each ISR", all)
					return
				}
			}
		})
		for _, x := range slices.Backward(d.nodes) {
			d.awaitNoProblem(time.Minute, "the next node may stop", func() string { return d.probe(x, "/readyz") })
			x.stop()
			x.start(asMember)
			d.awaitNoProblem(time.Minute, "the node is ready", func() string { return d.probe(x, "/readyz?scope=synced") })
			d.awaitISRs(1, 3)
		}
	})
}
