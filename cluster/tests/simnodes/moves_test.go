//go:build synctests

package simnodes

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// simGroupPartition is the partition of __consumer_offsets that has the offsets of the group. It is
// the hash of simGroup, which is 103, modulo the number of partitions, which is 2.
const simGroupPartition = 1

// failWithGroup is called when the consumers make no progress. It fails the run with the state of
// the group, and of the partition that has the group's offsets.
func (d *dataSimulation) failWithGroup() {
	c, err := kgo.NewClient(d.clientOptions()...)
	if err != nil {
		d.addFailure("could not create a client: %v", err)
		return
	}
	defer c.Close()
	ctx, cancel := contextFor(operatorTimeout)
	defer cancel()
	groups, err := kadm.NewClient(c).DescribeGroups(ctx, simGroup)
	d.addFailure("the coordinator describes the group as %+v, %v%s", groups[simGroup], err, d.describeReplicas(d.newest().Topic(control.OffsetsTopic), simGroupPartition))
}

// newest returns the newest metadata that any node has.
func (d *dataSimulation) newest() (newest *metadata.Image) {
	for _, x := range d.nodes {
		if m := x.image(); m != nil && (newest == nil || m.Index() > newest.Index()) {
			newest = m
		}
	}
	return newest
}

// reassign reassigns a partition to two or more random brokers, and in half of the cases cancels
// that soon after. It chooses a partition of the topic, the partition of the recreated topic, the
// one with the group's offsets, or that of agedTopic.
func reassign(d *dataSimulation) bool {
	m, random := d.newest(), d.operator.random
	if m == nil {
		return false
	}
	topic, p := simTopicName, int32(random.IntN(d.partitions))
	switch n := random.IntN(8); {
	case n == 0 && d.operator.recreated.exists:
		topic, p = d.operator.recreated.name(), 0
	case n < 3:
		topic, p = control.OffsetsTopic, simGroupPartition
	case n < 5 && d.isOld:
		topic, p = agedTopic, 0
	}
	var brokers []int32
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		// A broker whose disks are lost would never be removed if it were given new replicas all the time.
		if _, isLost := d.lostBrokers.Load(int32(b.Broker)); !isLost {
			brokers = append(brokers, int32(b.Broker))
		}
		return true
	})
	slices.Sort(brokers)
	random.Shuffle(len(brokers), func(i, j int) { brokers[i], brokers[j] = brokers[j], brokers[i] })
	brokers = brokers[:min(2+random.IntN(3), len(brokers))]
	d.note("operator: reassign %s-%d to %v", topic, p, brokers)
	if !d.requestReassignment(topic, p, brokers) {
		return false
	}
	if random.IntN(2) == 0 {
		d.pause(time.Duration(random.Int64N(int64(300 * time.Millisecond))))
		if cancelReassignment(d) {
			d.operator.acknowledged["cancel"]++
		}
	}
	return true
}

// cancelReassignment cancels the first pending reassignment in the metadata, if there is one.
func cancelReassignment(d *dataSimulation) bool {
	m, topic, p := d.newest(), "", int32(0)
	if m == nil {
		return false
	}
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			if t.Partitions[i].Reassigning() && d.admitCancel(t.Partitions[i].Replicas) {
				topic, p = t.Name, int32(i)
				return false
			}
		}
		return true
	})
	if topic == "" {
		return false
	}
	d.note("operator: cancel the reassignment of %s-%d", topic, p)
	return d.requestReassignment(topic, p, nil)
}

// admitCancel reports whether a move with these replicas may be cancelled, and counts those that leave a lost
// broker. Such a rebuild begins anew each time, so one that takes longer than the operator's pauses would never end.
func (d *dataSimulation) admitCancel(replicas []wire.BrokerID) bool {
	const maxCancelledRebuilds = 5
	for _, id := range replicas {
		if _, isLost := d.lostBrokers.Load(int32(id)); isLost {
			d.operator.cancelledRebuilds++
			return d.operator.cancelledRebuilds <= maxCancelledRebuilds
		}
	}
	return true
}

// electPreferred requests the election of the preferred leaders of all partitions. It reports
// whether one was elected.
func electPreferred(d *dataSimulation) bool {
	d.note("operator: elect the preferred leaders")
	ctx, cancel := contextFor(operatorTimeout)
	defer cancel()
	answers, err := d.operator.client.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
	if err != nil {
		return false
	}
	for _, partitions := range answers {
		for _, a := range partitions {
			if a.Err == nil {
				return true
			}
		}
	}
	return false
}

// requestReassignment requests the reassignment of a partition to the given brokers. If brokers is
// nil, it requests to cancel the partition's present reassignment instead. It reports whether the
// request was acknowledged.
func (d *dataSimulation) requestReassignment(topic string, p int32, brokers []int32) bool {
	ctx, cancel := contextFor(operatorTimeout)
	defer cancel()
	var wanted kadm.AlterPartitionAssignmentsReq
	wanted.Assign(topic, p, brokers)
	answers, err := d.operator.client.AlterPartitionAssignments(ctx, wanted)
	a, ok := answers[topic][p]
	return err == nil && ok && a.Err == nil
}

// strayProblem describes a stray replica: one that is on a node to which the metadata does not
// assign it. It returns "" if there is none.
func (d *dataSimulation) strayProblem() string {
	for _, x := range d.nodes {
		for _, r := range x.currentProcess().Storage().Replicas() {
			t := x.image().TopicByID(r.TopicID)
			if t == nil || !slices.Contains(t.Partitions[r.Partition].Replicas, x.currentProcess().Dir().Broker) {
				return fmt.Sprintf("node %d has a replica of %s-%d (topic id %s), which is not assigned to it", x.number, r.Topic, r.Partition, wire.UUID(r.TopicID))
			}
		}
	}
	return ""
}
