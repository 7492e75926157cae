package control

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// testingT is what the helpers need of a test. It is a *testing.T or a *rapid.T.
type testingT interface {
	Helper()
	Fatal(args ...any)
}

// testState is a metadata state to which a test commits the records of plans.
type testState struct {
	t     testingT
	state *metadata.State
	index wire.Index
}

// testTopicID is the id of the topic "t" of a [testState].
var testTopicID = wire.TopicID{0xa}

// newStateWithTopic returns a state with the topic "t", which has one partition, and with live
// brokers. Their ids are 1, 2 and so on, up to the parameter brokers. The broker epoch of each
// broker is its id. The last parameter has further records, which are applied at the end.
func newStateWithTopic(t testingT, brokers int, partition *metadata.PartitionRecord, more ...metadata.Record) *testState {
	s := &testState{t: t, state: metadata.NewState()}
	for i := 1; i <= brokers; i++ {
		s.commit(&metadata.RegisterBroker{Broker: wire.BrokerID(i), Directory: wire.UUID{byte(i)}, Generation: 1}, &metadata.BrokerState{Broker: wire.BrokerID(i)})
	}
	partition.Topic = testTopicID
	s.commit(append([]metadata.Record{&metadata.TopicRecord{Name: "t", ID: testTopicID}, partition}, more...)...)
	return s
}

// commit applies the records as one command.
func (s *testState) commit(records ...metadata.Record) {
	s.t.Helper()
	s.index++
	if _, err := s.state.Apply(s.index, 1, metadata.Command{Term: 1, Records: records}); err != nil {
		s.t.Fatal(err)
	}
}

// commitAndTransfer commits the records, and then lets the leaders confirm all transfers.
func (s *testState) commitAndTransfer(records ...metadata.Record) {
	s.t.Helper()
	s.commit(records...)
	for t := range s.image().Topics {
		for i, p := range t.Partitions {
			if p.Transfer.IsPending {
				s.commit(s.confirmTransferOf(t.ID, wire.Partition(i), p)...)
			}
		}
	}
}

// fence fences a broker that has not requested a shutdown.
func (s *testState) fence(id wire.BrokerID) {
	s.t.Helper()
	const shutdown = false
	s.commit(Fence(s.image(), id, shutdown)...)
}

// survey returns the reports that [FindEligible] asks for.
func (s *testState) survey(stateOf func(wire.BrokerID) ReplicaState) SurveyResults {
	results := SurveyResults{}
	for _, q := range FindEligible(s.image()) {
		for _, id := range q.Brokers {
			results[SurveyKey{q.Partition, id, s.image().Broker(id).Epoch}] = stateOf(id)
		}
	}
	return results
}

// electAmongEquals commits and returns the elections of eligible replicas if all logs are the same.
func (s *testState) electAmongEquals() []metadata.Record {
	records := ElectEligible(s.image(), s.image(), s.survey(func(wire.BrokerID) ReplicaState { return ReplicaState{} }))
	if len(records) > 0 {
		s.commit(records...)
	}
	return records
}

func (s *testState) image() *metadata.Image { return s.state.Image() }

// partition returns the partition 0 of the topic "t".
func (s *testState) partition() metadata.PartitionInfo { return s.image().Topic("t").Partitions[0] }

// partitionWithISR returns a partition with the replicas 1, 2 and 3, of which the given ones are in
// sync. Broker 1 leads the partition in leader epoch 5, and the partition epoch is 9.
func partitionWithISR(isr ...wire.BrokerID) *metadata.PartitionRecord {
	return &metadata.PartitionRecord{Replicas: ids(1, 2, 3), ISR: isr, Leader: 1, LeaderEpoch: 5, Epoch: 9}
}

// imageOf returns the metadata after each record was applied as a command of its own.
func imageOf(t *testing.T, records ...metadata.Record) *metadata.Image {
	t.Helper()
	s := metadata.NewState()
	for i, r := range records {
		if ok, err := s.Apply(wire.Index(i+1), 1, metadata.Command{Term: 1, Records: []metadata.Record{r}}); !ok || err != nil {
			t.Fatalf("apply record %d: took effect %v, error %v; want true and no error", i, ok, err)
		}
	}
	return s.Image()
}

// liveBroker returns the records that register a broker and unfence it.
func liveBroker(id wire.BrokerID) []metadata.Record {
	return []metadata.Record{&metadata.RegisterBroker{Broker: id}, &metadata.BrokerState{Broker: id}}
}

// topicSetting returns the record that sets a setting of the topic "t".
func topicSetting(name, value string) *metadata.ConfigRecord {
	return &metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: "t"}, Name: name, Value: &value}
}

// recordsText returns records as text for failure messages, where %v would print their addresses.
func recordsText(records []metadata.Record) string {
	texts := make([]string, len(records))
	for i, r := range records {
		texts[i] = fmt.Sprintf("%T%+v", r, r)
	}
	return "[" + strings.Join(texts, ", ") + "]"
}

// isrMembers returns the members of an ISR. Their broker epochs are -1, which stands for unknown
// ones.
func isrMembers(list ...wire.BrokerID) []ISRMember {
	out := make([]ISRMember, len(list))
	for i, id := range list {
		out[i] = ISRMember{Broker: id, Epoch: -1}
	}
	return out
}

func ids(list ...wire.BrokerID) []wire.BrokerID { return list }
