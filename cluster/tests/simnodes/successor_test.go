//go:build synctests

package simnodes

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// killLeaderAndSuccessor kills a leader while a follower has an acknowledged record, but not the high watermark
// that covers it. The successor dies before it has answered a fetch. Two separate kills rarely meet both moments.
func killLeaderAndSuccessor(d *dataSimulation, _ *simNode) func() {
	var topic *metadata.Topic
	var i int
	isPossible := func() bool {
		if slices.ContainsFunc(d.nodes, func(x *simNode) bool { return !x.ready() }) {
			return false
		}
		topic, i = d.newest().Topic(simTopicName), d.random.IntN(d.partitions)
		return len(topic.Partitions[i].ISR) >= 3 && topic.Partitions[i].Leader != wire.NoBroker
	}
	if !d.catchMoment(5*time.Second, 100*time.Millisecond, isPossible) {
		return nil
	}
	// Elections follow the order of the replicas.
	id, inSync := topic.Partitions[i].Leader, topic.Partitions[i].ISR
	heirs := slices.DeleteFunc(slices.Clone(topic.Partitions[i].Replicas), func(b wire.BrokerID) bool { return b == id || !slices.Contains(inSync, b) })
	leader, successor, follower := d.nodeOf(id), d.nodeOf(heirs[0]), d.nodeOf(heirs[1])
	if leader == nil || successor == nil || follower == nil {
		return nil
	}
	replica := follower.replica(topic, i)
	if replica == nil || !d.catchMoment(2*time.Second, 200*time.Microsecond, func() bool { return replica.Log().End() > replica.HighWatermark() }) {
		return nil
	}
	d.note("node %d leads %s-%d and is killed, and then node %d", leader.number, simTopicName, i, successor.number)
	reconnect := d.cutHosts(leader, []string{follower.host}, true, false) // the follower's report still arrives
	d.pause(300 * time.Millisecond)

	defer d.net.DelayMetadata(successor.host, 300*time.Millisecond)() // so it refuses fetches at first
	leader.kill()
	reconnect()
	d.catchMoment(15*time.Second, 20*time.Millisecond, func() bool { return follower.image().Topic(simTopicName).Partitions[i].Leader != id })
	successor.kill()
	leader.start(asMember) // for the quorum
	return func() { successor.start(asMember) }
}

// catchMoment reports whether a condition came true within atMost. Unlike wait, it does not fail the run.
func (d *dataSimulation) catchMoment(atMost, interval time.Duration, hasCome func() bool) bool {
	for end := time.Now().Add(atMost); !hasCome(); d.pause(interval) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// The moments of killLeaderAndSuccessor, in a quiet cluster, which shows that both were met.
func TestARecordSurvivesItsLeaderAndTheSuccessor(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		client, err := kgo.NewClient(d.clientOptions(kgo.ProducerLinger(0), kgo.DisableIdempotentWrite())...)
		if err != nil {
			d.t.Fatal(err)
		}
		defer client.Close()
		follower, leader, successor := d.nodes[0], d.nodes[1], d.nodes[2]
		r := &transferRun{dataSimulation: d, client: client}
		r.assign(2, 3, 1)
		r.mustElect()
		replica := follower.replica(d.newest().Topic(bystanderTopic), 0)

		r.produce()
		d.catchMoment(time.Minute, 100*time.Microsecond, func() bool { return replica.Log().End() > 0 })
		reconnect := d.cutHosts(leader, []string{follower.host}, true, false) // the follower's report still arrives
		d.wait(time.Second, "the record is acknowledged", func() bool { return len(r.acknowledged()) == 1 })

		endLag := d.net.DelayMetadata(successor.host, 300*time.Millisecond) // so it refuses fetches at first
		leader.kill()
		reconnect()
		r.awaitLeader(3)
		successor.kill()
		endLag()
		if watermark := replica.HighWatermark(); watermark != 0 {
			d.addFailure("the follower has the high watermark %d, want that the faults have kept it at 0", watermark)
		}

		leader.start(asMember) // for the quorum
		r.awaitLeader(1)
		if end := replica.Log().End(); end != 1 {
			d.addFailure("the third leader has the acknowledged record: its log ends at %d, want 1", end)
		}
		successor.start(asMember)
	})
}
