package operate

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Topic returns what a broker knows about a topic. It is an error if the topic does not exist. The
// request never creates the topic.
func (c *Client) Topic(ctx context.Context, name string) (kadm.TopicDetail, error) {
	m, err := c.Admin.Metadata(ctx, name)
	if err != nil {
		return kadm.TopicDetail{}, WrapError("look up topic "+name, err)
	}
	return m.Topics[name], c.checkTopic(ctx, name, m.Topics[name].Err)
}

// checkTopic returns the Error for the error code in a topic's metadata, or nil.
func (c *Client) checkTopic(ctx context.Context, name string, code error) error {
	if errors.Is(code, kerr.UnknownTopicOrPartition) {
		return c.refuseMisspeltTopic(ctx, name)
	}
	return WrapError("look up topic "+name, code)
}

// TopicSummary is the size of a topic.
type TopicSummary struct {
	Topic      string `json:"topic"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"` // of each partition
	Internal   bool   `json:"internal"` // it has data of the brokers, such as committed offsets
}

// Topics returns all topics, including internal ones, in the order of their names.
func (c *Client) Topics(ctx context.Context) ([]TopicSummary, error) {
	m, err := c.AllTopics(ctx)
	topics := m.Topics
	if err != nil {
		return nil, WrapError("list topics", err)
	}
	out, counts := []TopicSummary{}, c.ReplicaCounts(ctx, topics.Sorted()...)
	for _, t := range topics.Sorted() {
		if t.Err != nil {
			return nil, WrapError("list topic "+t.Topic, t.Err)
		}
		out = append(out, TopicSummary{t.Topic, len(t.Partitions), counts[t.Topic], t.IsInternal})
	}
	return out, nil
}

// TopicSetting returns the effective value of a topic's setting, which may be a default. It returns
// "" if the broker does not report it.
func (c *Client) TopicSetting(ctx context.Context, topic, name string) string {
	configs, err := c.Admin.DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return ""
	}
	config, err := configs.On(topic, nil)
	if err != nil || config.Err != nil {
		return ""
	}
	for _, entry := range config.Configs {
		if entry.Key == name {
			return entry.MaybeValue()
		}
	}
	return ""
}

// NewTopic says how topics are created.
type NewTopic struct {
	Partitions int32              // -1: as many as the broker's default
	Replicas   int16              // of each partition; -1: as many as the broker's default
	Configs    map[string]*string // settings of the topic; the others have their defaults
}

// CreateTopics creates topics, all with the same number of partitions and replicas and the same
// settings. It returns for each name why the topic was not created, or nil if it was. If the topic
// existed already, the error wraps kerr.TopicAlreadyExists.
func (c *Client) CreateTopics(ctx context.Context, topic NewTopic, names ...string) (map[string]error, error) {
	answers, err := c.Admin.CreateTopics(ctx, topic.Partitions, topic.Replicas, topic.Configs, names...)
	if err != nil {
		return nil, WrapError("create topics", err)
	}
	out := map[string]error{}
	var created []string
	for _, name := range names {
		answer, ok := answers[name]
		if !ok {
			out[name] = Refuse("create topic %s: the broker did not answer about it", name)
			continue
		}
		if out[name] = WrapAnswer("create topic "+name, answer.Err, answer.ErrMessage); answer.Err == nil {
			created = append(created, name)
		}
	}
	c.awaitTopics(ctx, 1, created...)
	return out, nil
}

// AlterTopic changes settings of a topic, and then its number of partitions unless partitions is 0.
// The settings come first, since they can be changed back if the number of partitions cannot be
// changed. Partitions that were added cannot be removed.
func (c *Client) AlterTopic(ctx context.Context, name string, changes []kadm.AlterConfig, partitions int) error {
	if _, err := c.Topic(ctx, name); err != nil {
		return err
	}
	if len(changes) > 0 && partitions > 0 {
		// Otherwise a command that fails could have shortened the retention.
		if answers, _ := c.Admin.ValidateUpdatePartitions(ctx, partitions, name); errors.Is(answers[name].Err, kerr.PolicyViolation) {
			return WrapAnswer("add partitions to topic "+name, answers[name].Err, answers[name].ErrMessage)
		}
	}
	if len(changes) > 0 {
		answers, err := c.Admin.AlterTopicConfigs(ctx, changes, name)
		if err != nil {
			return WrapError("alter topic "+name, err)
		}
		for _, answer := range answers {
			if answer.Err != nil {
				return WrapAnswer("alter topic "+name, answer.Err, answer.ErrMessage)
			}
		}
	}
	if partitions == 0 {
		return nil
	}
	doing := "add partitions to topic " + name
	if len(changes) > 0 {
		doing = "the settings were changed, but not the partitions: " + doing
	}
	answers, err := c.Admin.UpdatePartitions(ctx, partitions, name)
	if err != nil {
		return WrapError(doing, err)
	}
	if answers[name].Err == nil {
		c.awaitTopics(ctx, partitions, name)
	}
	return WrapAnswer(doing, answers[name].Err, answers[name].ErrMessage)
}

// DeleteTopics deletes topics with all their records. It returns for each name why the topic was
// not deleted, or nil if it was. If the topic did not exist, the error wraps
// kerr.UnknownTopicOrPartition.
func (c *Client) DeleteTopics(ctx context.Context, names ...string) (map[string]error, error) {
	answers, err := c.Admin.DeleteTopics(ctx, names...)
	if err != nil {
		return nil, WrapError("delete topics", err)
	}
	out := map[string]error{}
	for _, name := range names {
		answer, ok := answers[name]
		switch {
		case !ok:
			out[name] = Refuse("delete topic %s: the broker did not answer about it", name)
		case errors.Is(answer.Err, kerr.UnknownTopicOrPartition):
			out[name] = Refuse("delete topic %s: %w", name, &CodeWithText{kerr.UnknownTopicOrPartition, "it does not exist"})
		default:
			out[name] = WrapAnswer("delete topic "+name, answer.Err, answer.ErrMessage)
		}
	}
	return out, nil
}

// FindCompacted returns for each topic whether it is compacted. Topics whose setting is not known
// are left out.
func (c *Client) FindCompacted(ctx context.Context, topics []string) map[string]bool {
	out := map[string]bool{}
	for name, settings := range c.SettingsOfTopics(ctx, topics, []string{CleanupPolicySetting}) {
		if policy, ok := settings[CleanupPolicySetting]; ok {
			out[name] = strings.Contains(policy, "compact")
		}
	}
	return out
}

// TransactionTopic is the internal topic in which coordinators keep transactional ids.
const TransactionTopic = "__transaction_state"
