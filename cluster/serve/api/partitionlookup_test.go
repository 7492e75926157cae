package api

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The partitions of a deleted topic stay open until their files are removed. Meanwhile no client
// may use them by the id of the topic.
func TestADeletedTopicIsNotServedByItsID(t *testing.T) {
	b := newTestBroker(t)
	b.enforceACLs("secret")
	b.create("secret")
	id := testTopicID("secret")
	produce := &message.ProduceRequest{Acks: 1, Topics: []message.ProduceRequestTopic{{TopicID: id, Partitions: []message.ProduceRequestPartition{{}}}}}
	// expect sends a Produce and a Fetch, and checks their error codes.
	expect := func(want wire.ErrorCode) {
		t.Helper()
		if got := b.call(produce, produceVersion).(*message.ProduceResponse).Topics[0].Partitions[0].ErrorCode; got != want {
			t.Errorf("Produce: error %v, want %v", got, want)
		}
		if got := b.call(fetchOf(0, "secret"), fetchVersion).(*message.FetchResponse).Topics[0].Partitions[0].ErrorCode; got != want {
			t.Errorf("Fetch: error %v, want %v", got, want)
		}
	}
	expect(wire.ErrTopicAuthorizationFailed)
	b.change(&metadata.RemoveTopic{Topic: id})
	if b.Partitions.Partition(wire.TopicIDPartition{Topic: id}) == nil {
		t.Fatal("the partition is closed already; want it open, since this test is about open partitions")
	}
	expect(wire.ErrUnknownTopicID)
}
