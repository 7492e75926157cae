//go:build explore

package replication

import (
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// toyBrokers is the number of brokers. Each has a replica of the only partition.
const toyBrokers = 3

// toyMetadata is the metadata of the cluster in [TestExplore], as a small value that can be
// compared and copied. The broker with the index i has the id i+1. A set of brokers is a bit mask,
// in which bit i stands for the broker with the index i.
type toyMetadata struct {
	brokerEpochs           [toyBrokers]wire.BrokerEpoch
	fenced                 [toyBrokers]bool
	leader                 int8 // index of the leader; -1: none
	leaderEpoch            wire.LeaderEpoch
	partitionEpoch         wire.PartitionEpoch
	isr, elr, lastKnownELR uint8
}

func brokerID(i int) wire.BrokerID { return wire.BrokerID(i + 1) }

func maskOf(ids []wire.BrokerID) (mask uint8) {
	for _, id := range ids {
		mask |= 1 << (id - 1)
	}
	return mask
}

func idsOf(mask uint8) (ids []wire.BrokerID) {
	for i := range toyBrokers {
		if mask&(1<<i) != 0 {
			ids = append(ids, brokerID(i))
		}
	}
	return ids
}

var toyTopic = wire.UUID{0xa}

// toyController plans changes with the functions of the real controller. These need a metadata
// image, which toyController builds from a toyMetadata, once for each value. The methods that
// handle an event, such as fence, return the metadata after the event. They change nothing in
// place.
type toyController struct {
	durability Durability
	minInSync  int
	images     map[toyMetadata]*metadata.Image
}

func newToyController(d Durability, minInSync int) *toyController {
	return &toyController{d, minInSync, map[toyMetadata]*metadata.Image{}}
}

// first returns the metadata at the start of a run: the broker with index 0 leads, and all brokers
// are in the ISR.
func (c *toyController) first() toyMetadata {
	t := toyMetadata{isr: 1<<toyBrokers - 1, partitionEpoch: 0}
	for i := range toyBrokers {
		t.brokerEpochs[i] = wire.BrokerEpoch(i + 1)
	}
	return t
}

func (c *toyController) image(t toyMetadata) *metadata.Image {
	if m := c.images[t]; m != nil {
		return m
	}
	// A broker's epoch is the index at which its registration was committed. Records must be
	// applied in the order of their indexes, so the broker with the lowest epoch comes first.
	byEpoch := []int{0, 1, 2}
	slices.SortFunc(byEpoch, func(a, b int) int { return int(t.brokerEpochs[a] - t.brokerEpochs[b]) })
	s := metadata.NewState()
	for _, i := range byEpoch {
		mustApply(s, wire.Index(t.brokerEpochs[i]), &metadata.RegisterBroker{Broker: brokerID(i), Directory: wire.UUID{byte(i + 1)}, Generation: 1}, &metadata.BrokerState{Broker: brokerID(i), Epoch: t.brokerEpochs[i], Fenced: t.fenced[i]})
	}
	leader := wire.NoBroker
	if t.leader >= 0 {
		leader = brokerID(int(t.leader))
	}
	durability, least := "fsync", fmt.Sprint(c.minInSync)
	if c.durability == Replicated {
		durability = "replicated"
	}
	topic := metadata.Resource{Type: metadata.ResourceTopic, Name: "t"}
	mustApply(s, wire.Index(t.brokerEpochs[byEpoch[2]])+1, &metadata.TopicRecord{Name: "t", ID: toyTopic}, &metadata.PartitionRecord{
		Topic: toyTopic, Replicas: idsOf(1<<toyBrokers - 1), ISR: idsOf(t.isr), Leader: leader, LeaderEpoch: t.leaderEpoch, Epoch: t.partitionEpoch,
		ELR: idsOf(t.elr), LastKnownELR: idsOf(t.lastKnownELR),
	}, &metadata.ConfigRecord{Resource: topic, Name: "min.insync.replicas", Value: &least}, &metadata.ConfigRecord{Resource: topic, Name: "durability", Value: &durability})
	m := s.Image()
	c.images[t] = m
	return m
}

// mustApply applies records to s, and panics if that fails.
func mustApply(s *metadata.State, index wire.Index, records ...metadata.Record) {
	if _, err := s.Apply(index, 1, metadata.Command{Term: 1, Records: records}); err != nil {
		panic(err)
	}
}

// afterCommit returns the metadata that t becomes when the records of a plan are applied. It does
// not change t itself.
func (t toyMetadata) afterCommit(records []metadata.Record) toyMetadata {
	for _, r := range records {
		switch r := r.(type) {
		case *metadata.RegisterBroker:
			t.brokerEpochs[r.Broker-1] = slices.Max(t.brokerEpochs[:]) + 1
			t.fenced[r.Broker-1] = true
		case *metadata.BrokerState:
			t.fenced[r.Broker-1] = r.Fenced
		case *metadata.PartitionChange:
			t.isr, t.elr, t.lastKnownELR = maskOf(r.ISR), maskOf(r.ELR), maskOf(r.LastKnownELR)
			t.leader = -1
			if r.Leader != wire.NoBroker {
				t.leader = int8(r.Leader - 1)
			}
			t.partitionEpoch++
			if r.BumpLeaderEpoch {
				t.leaderEpoch++
			}
		default:
			panic(fmt.Sprintf("a plan with %T", r))
		}
	}
	return t
}

func (c *toyController) fence(t toyMetadata, i int) toyMetadata {
	return c.elect(t.afterCommit(control.Fence(c.image(t), brokerID(i), false)))
}

func (c *toyController) unfence(t toyMetadata, i int) toyMetadata {
	return c.elect(t.afterCommit(control.Unfence(c.image(t), brokerID(i))))
}

// register registers a broker again. The parameter lostPower says that its machine went down, so
// that its log may lack records.
func (c *toyController) register(t toyMetadata, i int, lostPower bool) toyMetadata {
	records, _, refusal := control.Register(c.image(t), metadata.RegisterBroker{Broker: brokerID(i), Directory: wire.UUID{byte(i + 1)}, Generation: 1}, control.Damage{Lossy: lostPower})
	if refusal != nil {
		panic(refusal)
	}
	return c.elect(t.afterCommit(records))
}

// elect elects an eligible replica as if no broker reported its log. No disk returns from an older
// copy here, so every eligible replica must be a safe choice.
func (c *toyController) elect(t toyMetadata) toyMetadata {
	if t.leader >= 0 {
		return t
	}
	survey := control.SurveyResults{}
	for i, epoch := range t.brokerEpochs {
		survey[control.SurveyKey{Partition: wire.TopicIDPartition{Topic: toyTopic}, Broker: brokerID(i), Epoch: epoch}] = control.ReplicaState{Unresponsive: true}
	}
	return t.afterCommit(control.ElectEligible(c.image(t), c.image(t), survey))
}

func (c *toyController) balance(t toyMetadata) toyMetadata {
	records, _ := control.BalanceLeaders(c.image(t), 0, 1)
	return t.afterCommit(records)
}

// alter handles a proposal. The parameters from and epoch are the index and the broker epoch of the
// broker that has sent it.
func (c *toyController) alter(t toyMetadata, from int, epoch wire.BrokerEpoch, p Proposal) (toyMetadata, control.AlteredISR) {
	q := control.AlterISR{Topic: toyTopic, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
	for _, m := range p.ISR {
		q.ISR = append(q.ISR, control.ISRMember{Broker: m.Broker, Epoch: m.Epoch})
	}
	records, results, refusal := control.AlterPartition(c.image(t), brokerID(from), epoch, []control.AlterISR{q})
	if refusal != nil {
		return t, control.AlteredISR{Code: refusal.Code}
	}
	return t.afterCommit(records), results[0]
}

// assignment returns what the partition's leader gets of this metadata.
func (t toyMetadata) assignment(minInSync int) Assignment {
	return Assignment{Epoch: t.leaderEpoch, PartitionEpoch: t.partitionEpoch, Replicas: idsOf(1<<toyBrokers - 1), InSync: idsOf(t.isr), MinInSync: minInSync}
}
