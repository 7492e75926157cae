package api

import (
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A request whose cursor has a negative partition index is refused. Otherwise the index would make
// the node panic.
func TestANegativeCursorIsRefused(t *testing.T) {
	b := newTestBroker(t)
	b.create("a", "b")
	request := &message.DescribeTopicPartitionsRequest{
		Topics: []message.DescribeTopicPartitionsRequestTopic{{Name: "a"}, {Name: "b"}},
		Cursor: &message.DescribeTopicPartitionsRequestCursor{TopicName: "a", PartitionIndex: -1},
	}
	response := b.call(request, 0).(*message.DescribeTopicPartitionsResponse)
	if len(response.Topics) != 2 {
		t.Fatalf("response has %d topics, want 2", len(response.Topics))
	}
	for i, topic := range response.Topics {
		if want := request.Topics[i].Name; topic.ErrorCode != wire.ErrInvalidRequest || *topic.Name != want {
			t.Errorf("topic %d is %s with error %v, want %s with INVALID_REQUEST", i, *topic.Name, topic.ErrorCode, want)
		}
	}
}
