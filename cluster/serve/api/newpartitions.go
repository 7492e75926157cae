package api

import (
	"context"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A client can learn of a new partition from another broker before its leader has opened it. Other
// producers are refused and try again, but one with acks=0 would lose the records, and all that it has
// sent after them on the connection. So its request waits.
const (
	maxNewPartitionWait = 2 * time.Second // for all partitions of a request
	newPartitionPause   = 2 * time.Millisecond
)

// newPartitionWait is the state of that wait. The zero value is for a request that has not waited.
type newPartitionWait struct {
	deadline time.Time
	hasAsked bool // the controller
}

// awaitNewPartitions waits for the partitions of a request that this broker is about to lead. It takes
// and returns the result of checkTopics, which is nil without an authorizer.
func (p *produce) awaitNewPartitions(topicCodes []wire.ErrorCode) []wire.ErrorCode {
	var w newPartitionWait
	for t := range p.message.Topics {
		if topicCodes != nil && topicCodes[t] != wire.ErrNone && topicCodes[t] != wire.ErrUnknownTopicID {
			continue
		}
		topic := &p.message.Topics[t]
		for q := range topic.Partitions {
			w.await(p, topic, topic.Partitions[q].Index)
		}
	}
	if slices.Contains(topicCodes, wire.ErrUnknownTopicID) { // the ACLs of a topic id can be checked only now
		return p.checkTopics()
	}
	return topicCodes
}

// await returns when this broker leads a partition, or is not about to.
func (w *newPartitionWait) await(p *produce, topic *message.ProduceRequestTopic, index wire.Partition) {
	b := p.broker
	for {
		partition, code := b.findPartition(topic.Name, topic.TopicID, p.request.Header.Version >= 13, index)
		if code == wire.ErrNone {
			code = partition.CheckLeads(wire.NoLeaderEpoch)
		}
		switch code {
		case wire.ErrUnknownTopicOrPartition, wire.ErrUnknownTopicID:
			if w.hasAsked || !w.begin(p) {
				return
			}
			w.hasAsked = true
			ctx, cancel := context.WithDeadline(p.request.Context(), w.deadline)
			_ = b.CatchUp(ctx) // after a failure, the metadata counts as it is
			cancel()
		case wire.ErrNotLeaderOrFollower:
			leader, _, ok := findLeader(b.Controller.Image(), topic.Name, topic.TopicID, index)
			if !ok || leader != b.ID || !w.begin(p) {
				return
			}
			<-time.After(newPartitionPause)
		default:
			return
		}
	}
}

// begin prepares the request for a wait, and reports whether there is time left for one.
func (w *newPartitionWait) begin(p *produce) bool {
	if w.deadline.IsZero() {
		w.deadline = time.Now().Add(maxNewPartitionWait)
		p.request.BeginWait()
	}
	return time.Now().Before(w.deadline)
}
