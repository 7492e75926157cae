package groups

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// DeleteOffsets deletes the offsets of a group in some partitions of a topic, or in all if none are
// given. Its other offsets stay. It is an error if members of the group subscribe to the topic. A
// share group must have no members, and can lose only a whole topic.
func DeleteOffsets(ctx context.Context, c *operate.Client, group, topic string, partitions ...int32) error {
	doing := deletingOffsets(group, topic)
	detail, err := c.Topic(ctx, topic)
	if err != nil {
		return err
	}
	all := detail.Partitions.Numbers()
	for _, p := range partitions {
		if !slices.Contains(all, p) {
			return operate.Refuse("topic %s has no partition %d: it has %d", topic, p, len(all))
		}
	}
	switch isShare := IsShareGroup(ctx, c, group); {
	case isShare && len(partitions) > 0:
		return operate.Refuse("%s: the offsets of a share group cannot be deleted by partition; 'kraftgo group reset' with --partition moves one", doing)
	case isShare:
		err = deleteShareOffsets(ctx, c, doing, group, topic)
	case len(partitions) > 0:
		err = deleteCommittedOffsets(ctx, c, doing, group, topic, partitions)
	default:
		err = deleteCommittedOffsets(ctx, c, doing, group, topic, all)
	}
	for _, known := range []*operate.CodeWithText{{Code: kerr.GroupIDNotFound, Text: "the group does not exist"}, errSubscribed, errOffsetsAreUsed} {
		if errors.Is(err, known.Code) {
			return operate.Refuse("%s: %w", doing, known)
		}
	}
	return err
}

func deleteCommittedOffsets(ctx context.Context, c *operate.Client, doing, group, topic string, partitions []int32) error {
	chosen := kadm.TopicsSet{}
	chosen.Add(topic, partitions...)
	answers, err := c.Admin.DeleteOffsets(ctx, group, chosen)
	if err != nil {
		return operate.WrapError(doing, err)
	}
	for _, p := range partitions {
		refusal, isAnswered := answers[topic][p]
		if !isAnswered {
			return operate.Refuse("%s: the coordinator did not answer about partition %d", doing, p)
		}
		err = cmp.Or(err, refusal)
	}
	return operate.WrapError(doing, err)
}

func deleteShareOffsets(ctx context.Context, c *operate.Client, doing, group, topic string) error {
	request := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	request.GroupID = group
	request.Topics = []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return operate.WrapError(doing, err)
	}
	if err := operate.WrapCode(doing, response.ErrorCode, response.ErrorMessage); err != nil {
		return err
	}
	if len(response.Topics) != 1 {
		return operate.Refuse("%s: the coordinator did not answer about the topic", doing)
	}
	return operate.WrapCode(doing, response.Topics[0].ErrorCode, response.Topics[0].ErrorMessage)
}
