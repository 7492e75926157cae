package operate

import (
	"cmp"
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// PartitionTiers says where the leader of a tiered partition has its records. Only the bucket has those from Start up to LocalStart.
type PartitionTiers struct {
	Start      int64 `json:"start"`
	LocalStart int64 `json:"local_start"`
	End        int64 `json:"end"`
}

// Tiers returns the tiers of a topic with these settings, by partition. It has none unless the topic is tiered, and leaves out
// the partitions whose leader does not answer.
func (c *Client) Tiers(ctx context.Context, topic string, configs map[string]string) map[int32]*PartitionTiers {
	if !isTiered(configs) {
		return nil
	}
	details, _ := c.LookUpTopics(ctx, []string{topic}) // nil after an error
	out := map[int32]*PartitionTiers{}
	for at, tiers := range c.tiersOf(ctx, details) {
		out[at.Partition] = tiers
	}
	return out
}

func isTiered(configs map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(configs["remote.storage.enable"]), "true")
}

// tiersOf is [Client.Tiers] for topics that are known to be tiered.
func (c *Client) tiersOf(ctx context.Context, topics kadm.TopicDetails) map[TopicPartition]*PartitionTiers {
	ctx, cancel := context.WithTimeout(ctx, SlowResponseTimeout)
	defer cancel()
	partitions := PartitionsOf(topics)
	starts := c.ListOffsets(ctx, partitions, AtLogStart)
	locals := c.ListOffsets(ctx, partitions, atLocalStart)
	ends := c.ListOffsets(ctx, partitions, AtLogEnd)
	tiers := map[TopicPartition]*PartitionTiers{}
	for _, at := range partitions {
		if start, local, end := starts[at], locals[at], ends[at]; cmp.Or(start.Err, local.Err, end.Err) == nil {
			tiers[at] = &PartitionTiers{start.Offset, local.Offset, end.Offset}
		}
	}
	return tiers
}

// LocalStart returns the first offset that the leader of a partition has on disk. Records below it may be slow to come, so silence
// does not show that there are none. The result is 0 if the broker does not know tiers.
func (c *Client) LocalStart(ctx context.Context, at TopicPartition) (int64, error) {
	if !strings.EqualFold(c.TopicSetting(ctx, at.Topic, "remote.storage.enable"), "true") {
		return 0, ctx.Err()
	}
	starts, err := c.Admin.ListLocalLogStartOffsets(ctx, at.Topic)
	if start, ok := starts.Lookup(at.Topic, at.Partition); ok {
		return start.Offset, WrapError("look up the tiers of "+at.LogName(), start.Err)
	}
	return 0, WrapError("look up the tiers of "+at.LogName(), cmp.Or(err, error(kerr.UnknownTopicOrPartition)))
}
