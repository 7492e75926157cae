package operate

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Survey counts the partitions that each broker leads, and the replicas that it has. If a
// partition has no leader, each of its replicas counts in LeaderlessReplicas of the replica's
// broker.
func TestSurveyCountsWhatBrokersHold(t *testing.T) {
	response := kmsg.NewPtrDescribeClusterResponse()
	response.Version = 2
	for _, id := range []int32{2, 1} {
		response.Brokers = append(response.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: id, Host: "::1", Port: 9092, IsFenced: id == 2})
	}
	topics := kadm.TopicDetails{"t": {Topic: "t", Partitions: kadm.PartitionDetails{
		0: {Topic: "t", Partition: 0, Leader: 1, Replicas: []int32{1, 2}},
		1: {Topic: "t", Partition: 1, Leader: -1, Replicas: []int32{2, 3}},
	}}}
	s := NewSurvey(response, topics)
	if len(s.Brokers) != 2 || !s.ListsFenced || s.Broker(3) != nil {
		t.Fatalf("got %d brokers, broker 3: %v, ListsFenced %v; want brokers 1 and 2, and ListsFenced to be true", len(s.Brokers), s.Broker(3), s.ListsFenced)
	}
	broker1, broker2 := s.Brokers[0], s.Brokers[1]
	if broker1.ID != 1 || broker1.State != StateAlive || broker1.Leads != 1 || broker1.ReplicaCount != 1 || broker1.LeaderlessReplicas != 0 || broker1.Address() != "[::1]:9092" {
		t.Errorf("got %+v, want broker 1 alive with one partition that it leads", broker1)
	}
	if broker2.ID != 2 || broker2.State != StateFenced || broker2.Leads != 0 || broker2.ReplicaCount != 2 || broker2.LeaderlessReplicas != 1 || len(broker2.Partitions) != 2 {
		t.Errorf("got %+v, want broker 2 fenced with two partitions, one of them without a leader", broker2)
	}
}

// Requests about a broker's settings go to the broker itself, since no other broker of Apache Kafka
// answers them. If the broker is fenced, they go to another broker.
func TestRequestsAboutSettingsGoToALiveBroker(t *testing.T) {
	brokers := []*Broker{{ID: 1, State: StateFenced}, {ID: 2, State: StateAlive}, {ID: 3, State: StateAlive}}
	for id, want := range map[int32]int32{1: 2, 2: 2, 3: 3} {
		if got, err := ChooseConfigBroker(brokers, id); got != want || err != nil {
			t.Errorf("settings of broker %d: got broker %d, error %v; want broker %d", id, got, err, want)
		}
	}
	var refusal *Error
	if _, err := ChooseConfigBroker(brokers, 4); !errors.As(err, &refusal) || !strings.Contains(err.Error(), "broker 4 is not registered") {
		t.Errorf("broker 4 does not exist: got %v, want an Error that it is not registered", err)
	}
}
