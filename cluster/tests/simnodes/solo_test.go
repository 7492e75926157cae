//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// These topics have one partition, and are written with acks=1.
const (
	// soloTopic has one replica. It keeps every acknowledged record.
	soloTopic = "solo"
	// archiveTopic has one replica and durability=replicated. Its records are written before the faults,
	// and synced. It keeps them all, also when it is moved and the new broker loses power.
	archiveTopic = "archive"
	// hastyTopic has three replicas. It may lose a record only if its leader has changed since the
	// record was sent.
	hastyTopic = "hasty"
)

// soloTopics has what was acknowledged for these topics. Runs with a mirror do not have them.
type soloTopics struct {
	client     *kgo.Client // nil: the run does not have them
	stop       func()
	areGivenUp bool // the topics with one replica are deleted

	mu    sync.Mutex // no other lock is taken under it
	acked map[string][]soloRecord
}

type soloRecord struct {
	offset int64
	value  string
	epoch  wire.LeaderEpoch // the lowest that any node knew before the record was sent
}

// startSoloTopics creates the topics, and starts their writers. The caller calls solo.stop.
func (d *dataSimulation) startSoloTopics() bool {
	s := &d.solo
	s.stop, s.acked = func() {}, map[string][]soloRecord{}
	if d.hasMirror() {
		return true
	}
	var err error
	s.client, err = kgo.NewClient(d.clientOptions(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.RecordDeliveryTimeout(3*time.Second), kgo.ProducerLinger(0))...)
	if err != nil {
		d.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	s.stop = func() { cancel(); running.Wait() }
	for topic, replicas := range map[string]int16{soloTopic: 1, archiveTopic: 1, hastyTopic: 3} {
		settings := map[string]*string{"balance": new("never")} // a move changes the leader
		if topic == archiveTopic {
			settings["durability"] = new("replicated")
		}
		if _, err := kadm.NewClient(s.client).CreateTopic(ctx, 1, replicas, settings, topic); err != nil {
			d.addFailure("create topic %s: %v", topic, err)
			return false
		}
	}
	for _, topic := range []string{soloTopic, hastyTopic} {
		running.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				d.writeSolo(ctx, topic, i)
				d.pause(300 * time.Millisecond)
			}
		})
	}
	for i := range 5 {
		d.writeSolo(ctx, archiveTopic, i)
	}
	return d.wait(10*time.Second, "the archive is synced", func() bool {
		return slices.ContainsFunc(d.nodes, func(x *simNode) bool {
			r := x.replica(d.newest().Topic(archiveTopic), 0)
			return r != nil && r.Log().Durable() >= 5
		})
	})
}

// writeSolo writes one record, and notes it if it is acknowledged.
func (d *dataSimulation) writeSolo(ctx context.Context, topic string, number int) {
	r := soloRecord{value: fmt.Sprint(topic, number), epoch: 1 << 30}
	for _, x := range d.nodes {
		if m := x.image(); m == nil || m.Topic(topic) == nil {
			r.epoch = -1 // the node may be about to acknowledge with any epoch
		} else {
			r.epoch = min(r.epoch, m.Topic(topic).Partitions[0].LeaderEpoch)
		}
	}
	if written, err := d.solo.client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(r.value)}).First(); err == nil {
		r.offset = written.Offset
		d.solo.mu.Lock()
		defer d.solo.mu.Unlock()
		d.solo.acked[topic] = append(d.solo.acked[topic], r)
	}
}

// checkSoloTopics ends the writers, and checks the records. No fault may be under way.
func (d *dataSimulation) checkSoloTopics() {
	s := &d.solo
	if s.stop(); s.client == nil {
		return
	}
	for topic, acked := range s.acked {
		if s.areGivenUp && topic != hastyTopic {
			continue
		}
		d.awaitNoProblem(20*time.Second, "topic "+topic+" has its acknowledged records", func() string {
			ctx, cancel := contextFor(2 * time.Minute) // each of many small segments takes a round trip
			defer cancel()
			got, err := readCommitted(ctx, s.client, topic, 0)
			if err != nil {
				return err.Error()
			}
			epoch := d.newest().Topic(topic).Partitions[0].LeaderEpoch
			for _, r := range acked {
				if got.records[r.offset] != "="+r.value && (topic != hastyTopic || r.epoch == epoch) {
					return fmt.Sprintf("it has %q at offset %d, where %q was acknowledged", got.records[r.offset], r.offset, r.value)
				}
			}
			return ""
		})
	}
}

// giveUpSoloTopics checks and deletes the topics with one replica, before a fault destroys a disk.
func (d *dataSimulation) giveUpSoloTopics() {
	s := &d.solo
	if s.client == nil || s.areGivenUp {
		return
	}
	d.checkSoloTopics()
	s.areGivenUp = true
	for _, topic := range []string{soloTopic, archiveTopic} {
		d.wait(time.Minute, "topic "+topic+" is deleted", func() bool {
			ctx, cancel := contextFor(operatorTimeout)
			defer cancel()
			_, err := kadm.NewClient(s.client).DeleteTopic(ctx, topic)
			return err == nil || errors.Is(err, kerr.UnknownTopicOrPartition)
		})
	}
}

// leaveSoloTopicsToBucket ends the writers of a tiered run, and reports whether only the bucket has the topics with
// one replica some seconds later. They must then outlive the loss of any disk.
func (d *dataSimulation) leaveSoloTopicsToBucket() bool {
	if d.solo.client == nil || d.solo.areGivenUp || d.backup == nil || !d.backup.isTiered {
		return false
	}
	d.checkSoloTopics()
	hasFiles := func(x *simNode) bool {
		return slices.ContainsFunc([]string{soloTopic, archiveTopic}, func(topic string) bool {
			r := x.replica(d.newest().Topic(topic), 0)
			return r != nil && r.Log().Size() > 0
		})
	}
	for range 100 {
		if !slices.ContainsFunc(d.nodes, hasFiles) {
			return d.awaitAllReplicated()
		}
		d.pause(100 * time.Millisecond)
	}
	return false
}

// electSoloTopics lets the topics with one replica serve again, after x has started with empty disks.
func (d *dataSimulation) electSoloTopics(x *simNode) {
	for _, topic := range []string{soloTopic, archiveTopic} {
		d.wait(3*time.Minute, "topic "+topic+" takes its records from the bucket", func() bool {
			d.restartIfAsked(x)
			if !x.ready() {
				return false
			}
			p := d.newest().Topic(topic).Partitions[0]
			if p.Leader == wire.NoBroker {
				ctx, cancel := contextFor(operatorTimeout)
				defer cancel()
				_, _ = kadm.NewClient(d.solo.client).ElectLeaders(ctx, kadm.ElectLiveReplica, kadm.TopicsSet{topic: {0: {}}}) // the next look shows the result
			}
			return p.Leader != wire.NoBroker && !p.AwaitsTier
		})
	}
	d.faultCounts["wipe of tiered topics with one replica"]++
}

// moveAndLosePower moves the archive to node x, which loses power as soon as the move has ended.
func moveAndLosePower(d *dataSimulation, x *simNode) func() {
	if d.solo.client == nil || d.solo.areGivenUp || !d.awaitAllReplicated() {
		return nil
	}
	id := x.currentProcess().Dir().Broker
	archive := func() *metadata.PartitionInfo { return &d.newest().Topic(archiveTopic).Partitions[0] }
	if slices.Contains(archive().Replicas, id) || !d.requestReassignment(archiveTopic, 0, []int32{int32(id)}) {
		return nil
	}
	for end := time.Now().Add(5 * time.Second); archive().Leader != id && time.Now().Before(end); {
		d.pause(10 * time.Millisecond)
	}
	return losePower(d, x)
}
