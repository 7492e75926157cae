package health

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// updateEndedMoves corrects the partitions whose move has ended since the survey. They are no longer
// in the list of moves, so their new replicas would count as behind. Without an answer, they do.
func updateEndedMoves(ctx context.Context, c *operate.Client, s *operate.Survey) {
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range underReplicatedTopics(s.Topics) {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	if len(request.Topics) == 0 {
		return
	}
	source := c.WayToController(s)
	for _, b := range s.Brokers {
		// The controller has listed the moves. Another broker may not know of an end yet.
		if b.Quorum == operate.RoleLeader && s.Answers(b.ID) && !b.SetAside {
			source = operate.BoundedRequestor{Requestor: c.Kafka.Broker(int(b.ID))}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, operate.ResponseTimeout)
	defer cancel()
	response, err := request.RequestWith(ctx, source)
	if err != nil {
		return
	}
	for _, t := range response.Topics {
		if t.Topic == nil {
			continue
		}
		partitions := s.Topics[*t.Topic].Partitions
		for _, now := range t.Partitions {
			p, isKnown := partitions[now.Partition]
			if isKnown && now.ErrorCode == 0 && len(now.ISR) == len(now.Replicas) {
				p.Leader, p.Replicas, p.ISR = now.Leader, now.Replicas, now.ISR
				partitions[now.Partition] = p
			}
		}
	}
}
