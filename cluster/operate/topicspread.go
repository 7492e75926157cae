package operate

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// spreadTimeout limits how long a change of topics waits for all brokers. They usually have it within milliseconds.
const spreadTimeout = time.Second

// awaitTopics waits until each broker that answers knows some topics, with at least so many partitions. The next
// command of a script may ask any broker, and one whose metadata lags would say that a new topic does not exist.
func (c *Client) awaitTopics(ctx context.Context, partitions int, names ...string) {
	if len(names) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, spreadTimeout)
	defer cancel()
	cluster, err := c.Admin.BrokerMetadata(ctx)
	if err != nil || len(cluster.Brokers) < 2 {
		return
	}
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	isMissing := func(t kmsg.MetadataResponseTopic) bool {
		return t.ErrorCode == kerr.UnknownTopicOrPartition.Code || t.ErrorCode == 0 && len(t.Partitions) < partitions
	}
	isDenied := func(t kmsg.MetadataResponseTopic) bool { return t.ErrorCode == kerr.TopicAuthorizationFailed.Code }
	for brokers := cluster.Brokers; len(brokers) > 0 && ctx.Err() == nil; {
		switch response, err := request.RequestWith(ctx, c.Kafka.Broker(int(brokers[0].NodeID))); {
		case err == nil && slices.ContainsFunc(response.Topics, isDenied):
			return
		case err == nil && slices.ContainsFunc(response.Topics, isMissing):
			time.Sleep(10 * time.Millisecond)
		default:
			brokers = brokers[1:]
		}
	}
}
