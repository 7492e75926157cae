package operate

import (
	"context"
	"encoding/base64"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// Topic returns what a broker knows about a topic. It is an error if the topic does not exist. The
// request never creates the topic.
func (c *Client) Topic(ctx context.Context, name string) (kadm.TopicDetail, error) {
	m, err := c.admin.Metadata(ctx, name)
	if err != nil {
		return kadm.TopicDetail{}, WrapError("look up topic "+name, err)
	}
	detail := m.Topics[name]
	if errors.Is(detail.Err, kerr.UnknownTopicOrPartition) {
		return detail, c.refuseMisspeltTopic(ctx, name)
	}
	return detail, WrapError("look up topic "+name, detail.Err)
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
	m, err := c.allTopics(ctx)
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

// TopicDescription is a topic with its partitions.
type TopicDescription struct {
	Topic      string                 `json:"topic"`
	ID         string                 `json:"id"`
	Internal   bool                   `json:"internal"`
	Configs    map[string]string      `json:"configs"` // only those that are set on the topic
	Partitions []PartitionDescription `json:"partitions"`
}

// PartitionDescription is a partition with its replicas. Eligible and LastKnown are empty while all
// replicas are in sync.
type PartitionDescription struct {
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"` // -1: none
	Epoch     int32   `json:"epoch"`
	Replicas  []int32 `json:"replicas"`
	InSync    []int32 `json:"isr"`
	Offline   []int32 `json:"offline"`
	Eligible  []int32 `json:"eligible"` // replicas that may lead though they are not in sync (KIP-966)
	// LastKnown are replicas that were in sync or eligible, and may have lost records since. If no
	// replica is in sync or eligible, the partition has no leader until a replica in LastKnown
	// comes back.
	LastKnown []int32 `json:"last_known"`
	// Tiers is nil unless the topic is tiered.
	Tiers *PartitionTiers `json:"tiers,omitempty"`
}

// DescribeTopics describes topics, in the order of names. It is an error if one does not exist.
func (c *Client) DescribeTopics(ctx context.Context, names ...string) ([]TopicDescription, error) {
	configs, err := c.admin.DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return nil, WrapError("describe settings", err)
	}
	var out []TopicDescription
	for _, name := range names {
		detail, err := c.Topic(ctx, name)
		if err != nil {
			return nil, err
		}
		config, err := configs.On(name, nil)
		if err = errors.Join(err, config.Err); err != nil {
			return nil, WrapAnswer("describe the settings of topic "+name, err, config.ErrMessage)
		}
		out = append(out, c.describeTopic(ctx, detail, config))
	}
	return out, nil
}

// DescribeTopicsAsAllowed is [Client.DescribeTopics] for a user who may lack the permission to
// describe settings. Configs is nil for such a topic, and its partitions have no Tiers.
func (c *Client) DescribeTopicsAsAllowed(ctx context.Context, names ...string) ([]TopicDescription, error) {
	out, err := c.DescribeTopics(ctx, names...)
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return out, err
	}
	// The client library fails a whole request for one refusal, so each topic needs its own.
	for _, name := range names {
		detail, err := c.Topic(ctx, name)
		if err != nil {
			return nil, err
		}
		described, err := c.DescribeTopics(ctx, name)
		switch {
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			d := c.describeTopic(ctx, detail, kadm.ResourceConfig{})
			d.Configs = nil
			out = append(out, d)
		case err != nil:
			return nil, err
		default:
			out = append(out, described...)
		}
	}
	return out, nil
}

// describeTopic requests what the metadata and the settings of a topic lack for its description.
func (c *Client) describeTopic(ctx context.Context, detail kadm.TopicDetail, config kadm.ResourceConfig) TopicDescription {
	d := newTopicDescription(detail, config)
	if slices.ContainsFunc(d.Partitions, func(p PartitionDescription) bool { return len(p.InSync) < len(p.Replicas) }) {
		c.addEligible(ctx, &d)
	}
	tiers := c.Tiers(ctx, d.Topic, d.Configs)
	for i := range d.Partitions {
		d.Partitions[i].Tiers = tiers[d.Partitions[i].Partition]
	}
	return d
}

func newTopicDescription(from kadm.TopicDetail, described kadm.ResourceConfig) TopicDescription {
	out := TopicDescription{
		Topic: from.Topic, ID: base64.RawURLEncoding.EncodeToString(from.ID[:]), Internal: from.IsInternal,
		Configs: map[string]string{}, Partitions: []PartitionDescription{},
	}
	for _, p := range from.Partitions.Sorted() {
		out.Partitions = append(out.Partitions, PartitionDescription{
			Partition: p.Partition, Leader: p.Leader, Epoch: p.LeaderEpoch,
			Replicas: append([]int32{}, p.Replicas...), InSync: append([]int32{}, p.ISR...), Offline: append([]int32{}, p.OfflineReplicas...),
			Eligible: []int32{}, LastKnown: []int32{},
		})
	}
	for _, entry := range described.Configs {
		if entry.Source == kmsg.ConfigSourceDynamicTopicConfig || config.TurnsTieringOn(entry.Key, entry.Value) {
			out.Configs[entry.Key] = entry.MaybeValue()
		}
	}
	return out
}

// addEligible sets Eligible and LastKnown of a topic's partitions by a DescribeTopicPartitions
// request. If the request fails, or the cluster does not support it, both stay empty: the rest of
// the description is still useful.
func (c *Client) addEligible(ctx context.Context, d *TopicDescription) {
	byNumber := map[int32]*PartitionDescription{}
	for i := range d.Partitions {
		byNumber[d.Partitions[i].Partition] = &d.Partitions[i]
	}
	request := kmsg.NewPtrDescribeTopicPartitionsRequest()
	topic := kmsg.NewDescribeTopicPartitionsRequestTopic()
	topic.Topic = d.Topic
	request.Topics = append(request.Topics, topic)
	for {
		response, err := request.RequestWith(ctx, c.kafka)
		if err != nil || len(response.Topics) != 1 || response.Topics[0].ErrorCode != 0 {
			return
		}
		for _, from := range response.Topics[0].Partitions {
			if p := byNumber[from.Partition]; p != nil {
				p.Eligible, p.LastKnown = append([]int32{}, from.EligibleLeaderReplicas...), append([]int32{}, from.LastKnownELR...)
			}
		}
		next := response.NextCursor
		if next == nil || next.Topic != d.Topic || request.Cursor != nil && next.Partition <= request.Cursor.Partition {
			return
		}
		cursor := kmsg.NewDescribeTopicPartitionsRequestCursor()
		cursor.Topic, cursor.Partition = next.Topic, next.Partition
		request.Cursor = &cursor
	}
}

// TopicSetting returns the effective value of a topic's setting, which may be a default. It returns
// "" if the broker does not report it.
func (c *Client) TopicSetting(ctx context.Context, topic, name string) string {
	configs, err := c.admin.DescribeTopicConfigs(ctx, topic)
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
	answers, err := c.admin.CreateTopics(ctx, topic.Partitions, topic.Replicas, topic.Configs, names...)
	if err != nil {
		return nil, WrapError("create topics", err)
	}
	out := map[string]error{}
	var created []string
	for _, name := range names {
		answer, ok := answers[name]
		if !ok {
			out[name] = refuse("create topic %s: the broker did not answer about it", name)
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
		if answers, _ := c.admin.ValidateUpdatePartitions(ctx, partitions, name); errors.Is(answers[name].Err, kerr.PolicyViolation) {
			return WrapAnswer("add partitions to topic "+name, answers[name].Err, answers[name].ErrMessage)
		}
	}
	if len(changes) > 0 {
		answers, err := c.admin.AlterTopicConfigs(ctx, changes, name)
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
	answers, err := c.admin.UpdatePartitions(ctx, partitions, name)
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
	answers, err := c.admin.DeleteTopics(ctx, names...)
	if err != nil {
		return nil, WrapError("delete topics", err)
	}
	out := map[string]error{}
	for _, name := range names {
		answer, ok := answers[name]
		switch {
		case !ok:
			out[name] = refuse("delete topic %s: the broker did not answer about it", name)
		case errors.Is(answer.Err, kerr.UnknownTopicOrPartition):
			out[name] = refuse("delete topic %s: %w", name, &codeWithText{kerr.UnknownTopicOrPartition, "it does not exist"})
		default:
			out[name] = WrapAnswer("delete topic "+name, answer.Err, answer.ErrMessage)
		}
	}
	return out, nil
}
