//go:build synctests

package simnodes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/remote/bucketlink"
	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// moveToThreeRacks restarts the nodes with a rack each, follower fetching and a replication bucket, and opts a topic in.
func (d *dataSimulation) moveToThreeRacks(topic string) *replicationBucket {
	b := d.newReplicationBucket(d.random, 100)
	for _, x := range d.nodes {
		x.disk.settings = map[string]string{"broker.rack": fmt.Sprint(x.number), "replica.selector.class": config.RackAwareSelector}
		x.end(true)
		x.start(asMember)
		d.wait(time.Minute, "the node serves", x.ready)
		d.awaitWell()
	}
	if err := b.enable(d.t.Context(), true, topic); err != nil {
		d.addFailure("opt in: %v", err)
	}
	b.awaitUploads()
	return b
}

func (b *replicationBucket) uploads() int { return len(namesIn(&b.store.Ever)) }

func (b *replicationBucket) awaitUploads() {
	before := b.uploads()
	b.wait(time.Minute, "responses go through the bucket", func() bool { return b.uploads() > before+50 })
}

// wantLatency produces for a time, and checks that the slowest acknowledgement is within a range.
func (d *dataSimulation) wantLatency(when, topic string, period, least, most time.Duration) {
	client, err := kgo.NewClient(d.clientOptions(kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))...)
	if err != nil {
		d.t.Fatal(err)
	}
	defer client.Close()
	var slowest time.Duration
	for start := time.Now(); time.Since(start) < period; d.pause(70 * time.Millisecond) {
		begin := time.Now()
		if err := client.ProduceSync(d.t.Context(), &kgo.Record{Topic: topic}).FirstErr(); err != nil {
			d.addFailure("%s: %v", when, err)
		}
		if begin != start { // the first record waits for connections
			slowest = max(slowest, time.Since(begin))
		}
	}
	if slowest < least || slowest > most {
		d.addFailure("%s, the slowest acknowledgement in %s takes %s, want %s to %s", when, topic, slowest, least, most)
	}
}

func TestAFailingReplicationBucketOnlyDelays(t *testing.T) {
	runWithAcksOne(t, func(r *transferRun) {
		b := r.moveToThreeRacks(bystanderTopic)
		r.mustElect()
		b.awaitUploads()
		before := r.partition()
		r.wantLatency("without a fault", bystanderTopic, 5*time.Second, 150*time.Millisecond, 400*time.Millisecond)
		for _, fault := range simulated.BucketFaults {
			b.store.SetFault(fault, 1)
			r.wantLatency("while the bucket "+fault, bystanderTopic, 5*time.Second, 0, 3*time.Second)
			b.store.SetFault("", 0)
			b.awaitUploads()
		}
		for _, right := range []string{"get ", "delete "} {
			b.store.Deny(right)
			r.pause(100 * time.Second)
			if problem := r.healthProblem(); !strings.Contains(problem, "access denied to "+right) {
				r.addFailure("the health names a missing right to %s: it says %q", right, problem)
			}
			count := b.uploads()
			r.pause(10 * time.Second)
			if more := b.uploads() - count; more > 2 {
				r.addFailure("uploads stop without the right to %s: there are %d more", right, more)
			}
			b.store.Deny()
			b.awaitUploads()
			r.awaitWell()
		}
		if after := r.partition(); after.Epoch != before.Epoch {
			r.addFailure("a failing bucket changes no ISR and no leader: the partition was %+v, and is %+v", before, after)
		}
	})
}

func TestOtherTopicsDoNotWaitForTheReplicationBucket(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		b := d.moveToThreeRacks(simTopicName)
		b.store.SetFault("hangs", 0.3)
		d.wantLatency("beside a topic that opts in", bystanderTopic, 10*time.Second, 0, 50*time.Millisecond)
		b.store.SetFault("", 0)

		d.tuneBucketTransport = func(o *bucketlink.Options) { o.MinBytes = 100 }
		d.nodes[2].end(false)
		b.leftovers = namesIn(&b.store.Now)
		d.nodes[2].start(asMember)
		d.pause(90 * time.Second)
		if problem := d.healthProblem(); !strings.Contains(problem, "started without "+config.ReplicationBucketURL) {
			d.addFailure("the health names a broker without the bucket: it says %q", problem)
		}
		b.checkEnd()
		if err := b.enable(d.t.Context(), false, simTopicName); err != nil {
			d.addFailure("opt out: %v", err)
		}
	})
}

func TestAPlannedLeaderChangeBypassesTheReplicationBucket(t *testing.T) {
	runWithAcksOne(t, func(r *transferRun) {
		b := r.moveToThreeRacks(bystanderTopic)
		for _, order := range [][]int32{{3, 1, 2}, {1, 2, 3}, {2, 3, 1}} {
			b.awaitUploads()
			b.store.SetFault("hangs", 1)
			r.assign(order...)
			r.mustElect()
			b.store.SetFault("", 0)
		}

		// The next leader's disk keeps this transfer pending.
		b.awaitUploads()
		resume := r.nodes[2].disk.HangSyncs()
		r.pause(100 * time.Millisecond)
		r.assign(3, 1, 2)
		elected := make(chan error)
		go func() { elected <- r.elect() }()
		r.pause(200 * time.Millisecond)
		count := b.uploads()
		r.pause(600 * time.Millisecond)
		if more := b.uploads() - count; more > 0 || !r.partition().Transfer.IsPending {
			r.addFailure("nothing is uploaded during a transfer: there are %d objects for %+v", more, r.partition())
		}
		resume()
		if err := <-elected; err != nil {
			r.addFailure("elect: %v", err)
		}
	})
}
