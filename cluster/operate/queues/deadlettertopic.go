package queues

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

const deadLettersEnabled = "errors.deadletterqueue.group.enable"

// deadLetterTopicOf returns the topic that the settings of a group name.
func deadLetterTopicOf(ctx context.Context, c *operate.Client, group string) (string, error) {
	settings, err := c.Settings(ctx, operate.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: group}, groups.DeadLetterTopicSetting)
	if err != nil {
		return "", err
	}
	if topic := *cmp.Or(settings[0].Value, new("")); topic != "" {
		return topic, nil
	}
	if !groups.IsShareGroup(ctx, c, group) {
		return "", operate.Refuse("there is no share group %s, and other groups have no dead letters; 'kraftgo group list' shows the groups", escape.Name(group))
	}
	return "", operate.Refuse("group %s has no dead letter topic; 'kraftgo config set group %s errors.deadletterqueue.topic.name=dlq.TOPIC' gives it one", escape.Name(group), escape.Argument(group))
}

// DeadLetterTopicProblem returns why a topic would not get dead letters now, with the next step. It returns ""
// if it would, or if the client may not find that out.
func DeadLetterTopicProblem(ctx context.Context, c *operate.Client, topic string) string {
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(ctx, c.Kafka)
	if err != nil || len(metadata.Topics) != 1 || len(metadata.Brokers) == 0 {
		return ""
	}
	ofBroker := func(name string) string {
		settings, err := c.Settings(ctx, operate.Resource{Type: kmsg.ConfigResourceTypeBroker, Name: strconv.Itoa(int(metadata.Brokers[0].NodeID))}, "errors.deadletterqueue."+name)
		if err != nil || len(settings) == 0 {
			return ""
		}
		return *cmp.Or(settings[0].Value, new(""))
	}
	switch code, prefix := metadata.Topics[0].ErrorCode, ofBroker("topic.name.prefix"); {
	case code == kerr.InvalidTopicException.Code:
		return fmt.Sprintf("no topic can have the name %s; give the group another %s", escape.Name(topic), groups.DeadLetterTopicSetting)
	case !strings.HasPrefix(topic, prefix):
		return fmt.Sprintf("the name of a dead letter topic must begin with %q; give the group another %s", prefix, groups.DeadLetterTopicSetting)
	case code == kerr.UnknownTopicOrPartition.Code && ofBroker("auto.create.topics.enable") != "true":
		return fmt.Sprintf("topic %s does not exist; 'kraftgo topic create %s --config errors.deadletterqueue.group.enable=true' makes it", escape.Name(topic), escape.Argument(topic))
	}
	settings, err := c.Settings(ctx, operate.Resource{Type: kmsg.ConfigResourceTypeTopic, Name: topic}, deadLettersEnabled)
	if err == nil && len(settings) == 1 && *cmp.Or(settings[0].Value, new("")) != "true" {
		return fmt.Sprintf("topic %s does not allow dead letters; 'kraftgo config set topic %s errors.deadletterqueue.group.enable=true' changes that", escape.Name(topic), escape.Argument(topic))
	}
	return ""
}

// PendingLetters returns how many dead letters of a share group are not written yet in the partitions for
// which isWanted is true, and a cause if the brokers know one.
func PendingLetters(ctx context.Context, c *operate.Client, group string, isWanted func(operate.TopicPartition) bool) (n int64, cause string) {
	partitions, _ := groups.SharePartitions(ctx, c, group) // it is only for a note
	for _, p := range partitions {
		if p.Share != nil && p.Share.DeadPending > 0 && isWanted(operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}) {
			n, cause = n+p.Share.DeadPending, cmp.Or(cause, p.Problem)
		}
	}
	return n, cause
}
