package operate

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DeleteOffsets deletes the offsets of a group in some partitions of a topic, or in all if none are
// given. Its other offsets stay. It is an error if members of the group subscribe to the topic. A
// share group must have no members, and can lose only a whole topic.
func (c *Client) DeleteOffsets(ctx context.Context, group, topic string, partitions ...int32) error {
	doing := deletingOffsets(group, topic)
	detail, err := c.Topic(ctx, topic)
	if err != nil {
		return err
	}
	all := detail.Partitions.Numbers()
	for _, p := range partitions {
		if !slices.Contains(all, p) {
			return refuse("topic %s has no partition %d: it has %d", topic, p, len(all))
		}
	}
	switch isShare := c.IsShareGroup(ctx, group); {
	case isShare && len(partitions) > 0:
		return refuse("%s: the offsets of a share group cannot be deleted by partition; 'kraftgo group reset' with --partition moves one", doing)
	case isShare:
		err = c.deleteShareOffsets(ctx, doing, group, topic)
	case len(partitions) > 0:
		err = c.deleteCommittedOffsets(ctx, doing, group, topic, partitions)
	default:
		err = c.deleteCommittedOffsets(ctx, doing, group, topic, all)
	}
	for _, known := range []*codeWithText{{kerr.GroupIDNotFound, "the group does not exist"}, errSubscribed, errOffsetsAreUsed} {
		if errors.Is(err, known.code) {
			return refuse("%s: %w", doing, known)
		}
	}
	return err
}

func (c *Client) deleteCommittedOffsets(ctx context.Context, doing, group, topic string, partitions []int32) error {
	chosen := kadm.TopicsSet{}
	chosen.Add(topic, partitions...)
	answers, err := c.admin.DeleteOffsets(ctx, group, chosen)
	if err != nil {
		return WrapError(doing, err)
	}
	for _, p := range partitions {
		refusal, isAnswered := answers[topic][p]
		if !isAnswered {
			return refuse("%s: the coordinator did not answer about partition %d", doing, p)
		}
		err = cmp.Or(err, refusal)
	}
	return WrapError(doing, err)
}

func (c *Client) deleteShareOffsets(ctx context.Context, doing, group, topic string) error {
	request := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	request.GroupID = group
	request.Topics = []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return WrapError(doing, err)
	}
	if err := wrapCode(doing, response.ErrorCode, response.ErrorMessage); err != nil {
		return err
	}
	if len(response.Topics) != 1 {
		return refuse("%s: the coordinator did not answer about the topic", doing)
	}
	return wrapCode(doing, response.Topics[0].ErrorCode, response.Topics[0].ErrorMessage)
}
