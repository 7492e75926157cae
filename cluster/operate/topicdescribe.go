package operate

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TopicDescription is a topic with its partitions.
type TopicDescription struct {
	Topic      string                 `json:"topic"`
	ID         string                 `json:"id"`
	Internal   bool                   `json:"internal"`
	Configs    map[string]string      `json:"configs"` // only those that are set on the topic
	Partitions []PartitionDescription `json:"partitions"`
	// Schedule is nil for an ordinary topic, and if no leader of a schedule topic has answered.
	Schedule *Schedule `json:"schedule,omitempty"`

	AllSettings []Setting `json:"-"` // also those that are inherited; nil if Configs is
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
	return c.describeTopics(ctx, names, true)
}

// DescribeTopicsAsAllowed is [Client.DescribeTopics] for a user who may lack the permission to
// describe settings. Configs is nil for such a topic, and its partitions have no Tiers.
func (c *Client) DescribeTopicsAsAllowed(ctx context.Context, names ...string) ([]TopicDescription, error) {
	return c.describeTopics(ctx, names, false)
}

func (c *Client) describeTopics(ctx context.Context, names []string, needsSettings bool) ([]TopicDescription, error) {
	details, err := c.LookUpTopics(ctx, names)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := c.checkTopic(ctx, name, details[name].Err); err != nil {
			return nil, err
		}
	}
	settings, errs := c.TopicSettings(ctx, names...)
	var out []TopicDescription
	tiered := kadm.TopicDetails{}
	for _, name := range names {
		d := newTopicDescription(details[name], settings[name])
		if err := errs[name]; errors.Is(err, kerr.TopicAuthorizationFailed) && !needsSettings {
			d.Configs = nil
		} else if err != nil {
			return nil, err
		}
		if isTiered(d.Configs) {
			tiered[name] = details[name]
		}
		out = append(out, d)
	}
	c.addEligible(ctx, out)
	tiers := c.tiersOf(ctx, tiered)
	schedules, _ := c.Schedules(ctx, details) // a schedule names the partitions that it lacks
	for n, d := range out {
		out[n].Schedule = schedules[d.Topic]
		for i := range d.Partitions {
			d.Partitions[i].Tiers = tiers[TopicPartition{d.Topic, d.Partitions[i].Partition}]
		}
	}
	return out, nil
}

// TopicSettings is [Client.Settings] for many topics. Each name is in one of the results.
func (c *Client) TopicSettings(ctx context.Context, topics ...string) (map[string][]Setting, map[string]error) {
	out, errs := map[string][]Setting{}, map[string]error{}
	for names := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(topics))), topicsPerRequest) {
		request := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range names {
			request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
		}
		response, err := request.RequestWith(ctx, c.Kafka)
		for _, name := range names {
			errs[name] = WrapError("describe the settings of topic "+name, cmp.Or(err, ErrNoAnswer))
		}
		if err != nil {
			continue
		}
		for _, answer := range response.Resources {
			name := answer.ResourceName
			if settings, err := newSettings(Resource{Type: kmsg.ConfigResourceTypeTopic, Name: name}, answer); err != nil {
				errs[name] = err
			} else {
				out[name] = settings
				delete(errs, name)
			}
		}
	}
	return out, errs
}

func newTopicDescription(from kadm.TopicDetail, settings []Setting) TopicDescription {
	out := TopicDescription{
		Topic: from.Topic, ID: base64.RawURLEncoding.EncodeToString(from.ID[:]), Internal: from.IsInternal,
		Configs: map[string]string{}, Partitions: []PartitionDescription{}, AllSettings: settings,
	}
	for _, p := range from.Partitions.Sorted() {
		out.Partitions = append(out.Partitions, PartitionDescription{
			Partition: p.Partition, Leader: p.Leader, Epoch: p.LeaderEpoch,
			Replicas: append([]int32{}, p.Replicas...), InSync: append([]int32{}, p.ISR...), Offline: append([]int32{}, p.OfflineReplicas...),
			Eligible: []int32{}, LastKnown: []int32{},
		})
	}
	for _, s := range settings {
		if s.Source == settingSources[kmsg.ConfigSourceDynamicTopicConfig] {
			out.Configs[s.Name] = *cmp.Or(s.Value, new(""))
		}
	}
	return out
}

// addEligible sets Eligible and LastKnown of the partitions of topics by DescribeTopicPartitions requests. If
// these fail, or the cluster does not support them, both stay empty: the rest of a description is still useful.
func (c *Client) addEligible(ctx context.Context, topics []TopicDescription) {
	outOfSync := map[TopicPartition][]*PartitionDescription{} // a topic may be named twice
	request := kmsg.NewPtrDescribeTopicPartitionsRequest()
	for _, d := range topics {
		isAsked := false
		for i := range d.Partitions {
			if p := &d.Partitions[i]; len(p.InSync) < len(p.Replicas) {
				at := TopicPartition{d.Topic, p.Partition}
				outOfSync[at], isAsked = append(outOfSync[at], p), true
			}
		}
		if isAsked {
			request.Topics = append(request.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: d.Topic})
		}
	}
	for last := (TopicPartition{}); len(request.Topics) > 0; {
		response, err := request.RequestWith(ctx, c.Kafka)
		if err != nil {
			return
		}
		for _, t := range response.Topics {
			for _, from := range t.Partitions {
				for _, p := range outOfSync[TopicPartition{*cmp.Or(t.Topic, new("")), from.Partition}] {
					p.Eligible, p.LastKnown = append([]int32{}, from.EligibleLeaderReplicas...), append([]int32{}, from.LastKnownELR...)
				}
			}
		}
		if response.NextCursor == nil {
			return
		}
		next := TopicPartition{response.NextCursor.Topic, response.NextCursor.Partition}
		if next.Compare(last) <= 0 {
			return
		}
		last, request.Cursor = next, &kmsg.DescribeTopicPartitionsRequestCursor{Topic: next.Topic, Partition: next.Partition}
	}
}
