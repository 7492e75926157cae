package api

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

type withoutController struct{ Cluster }

func (withoutController) ControllerID() wire.BrokerID { return wire.NoBroker }

func TestOnlyMetadataOfManyPartitionsIsExpensive(t *testing.T) {
	b := newTestBroker(t)
	b.Cluster = withoutController{}
	b.create("small")
	self := []wire.BrokerID{testBrokerID}
	records := []metadata.Record{&metadata.TopicRecord{Name: "wide", ID: testTopicID("wide")}}
	for p := range wire.Partition(expensivePartitions) {
		records = append(records, &metadata.PartitionRecord{Topic: testTopicID("wide"), Partition: p, Replicas: self, ISR: self, Leader: testBrokerID})
	}
	b.change(records...)
	for range 3 { // later responses use the memory of the first
		a := b.call(&message.MetadataRequest{}, 12).(*message.MetadataResponse)
		if len(a.Topics) != 2 || len(a.Topics[0].Partitions) != 1 || a.Topics[1].Partitions[expensivePartitions-1].PartitionIndex != expensivePartitions-1 {
			t.Fatalf("got %+v, want both topics with all partitions", a.Topics)
		}
	}
	for i, c := range []struct {
		topics []message.MetadataRequestTopic
		want   bool
	}{
		{nil, true},
		{[]message.MetadataRequestTopic{}, false},
		{[]message.MetadataRequestTopic{{Name: new("small")}, {Name: new("absent")}}, false},
		{[]message.MetadataRequestTopic{{Name: new("wide")}}, true},
		{[]message.MetadataRequestTopic{{TopicID: testTopicID("wide")}}, true},
	} {
		if got := isExpensiveMetadata(b.Controller.Image(), c.topics, c.topics == nil); got != c.want {
			t.Errorf("request %d: got %t, want %t", i, got, c.want)
		}
	}
}

func TestARequestChecksOnlyTheLeadersThatItAsksFor(t *testing.T) {
	b := newTestBroker(t)
	for name, leaders := range map[string][]wire.BrokerID{"t": {5, 6, 5}, control.OffsetsTopic: {7, 8}, control.TransactionTopic: {9}} {
		records := []metadata.Record{&metadata.TopicRecord{Name: name, ID: testTopicID(name)}}
		for p, leader := range leaders {
			only := []wire.BrokerID{leader}
			records = append(records, &metadata.PartitionRecord{Topic: testTopicID(name), Partition: wire.Partition(p), Replicas: only, ISR: only, Leader: leader})
		}
		b.change(records...)
	}
	image := b.Controller.Image()
	check := func(name string, got []wire.BrokerID, want ...wire.BrokerID) {
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s: got the brokers %v, want %v", name, got, want)
		}
	}
	check("all topics", requestedLeaders(image, nil, true), 5, 6, 7, 8, 9)
	check("names", requestedLeaders(image, []message.MetadataRequestTopic{{Name: new("t")}, {Name: new("absent")}}, false), 5, 6)
	check("an id", requestedLeaders(image, []message.MetadataRequestTopic{{TopicID: testTopicID("t")}}, false), 5, 6)
	check("a group", requestedCoordinators(image, &message.FindCoordinatorRequest{Key: "g"}, 3), 7+wire.BrokerID(shard.PartitionOf("g", 2)))
	check("a transaction", requestedCoordinators(image, &message.FindCoordinatorRequest{KeyType: coordinatorTransaction, CoordinatorKeys: []string{"x"}}, 4), 9)
}
