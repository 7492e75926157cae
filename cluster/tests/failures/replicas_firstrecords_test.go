package failures

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// A producer learns of a new partition from the controller, while the partition's leader is held up.
func TestTheFirstRecordsWithAcks0WaitForTheirPartition(t *testing.T) {
	t.Parallel()
	for name, heldAt := range map[string]string{"the leader lacks the topic": "earlier", "the leader has not opened the partition": "new"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			held := make(chan struct{})
			release := sync.OnceFunc(func() { close(held) })
			defer release()
			isHeld := make(chan struct{})
			noteHeld := sync.OnceFunc(func() { close(isHeld) })
			nodes := nodetest.StartNodesWithHooks(t, []nodetest.Hooks{{}, {Applied: func(m *metadata.Image) {
				if m.Topic(heldAt) != nil {
					noteHeld()
					<-held
				}
			}}})
			for _, topic := range []string{"earlier", "new"} {
				id, second := wire.TopicID{topic[0]}, []wire.BrokerID{2}
				err := nodes[0].Controller().Change(nodetest.Context(t), func(*metadata.Image) []metadata.Record {
					return []metadata.Record{&metadata.TopicRecord{Name: topic, ID: id}, &metadata.PartitionRecord{Topic: id, Replicas: second, ISR: second, Leader: 2}}
				})
				if err != nil {
					t.Fatal(err)
				}
				if topic == heldAt {
					<-isHeld
				}
			}
			client := nodetest.ManualClient(t, []string{nodes[0].Address().Client}, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
			nodetest.ProduceNumbered(t, client, "new", 0, 100)
			time.AfterFunc(200*time.Millisecond, release) // the request has been sent, and nothing shows its arrival
			wait.Until(t, "the leader has all records", func() bool {
				p := nodes[1].Partitions().PartitionByName("new", 0)
				return p != nil && p.Log().End() == 100
			})
		})
	}
}
