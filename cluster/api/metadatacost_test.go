package api

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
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
