package api

import (
	"math/rand/v2"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

var createTopicsHandler = handle(message.KeyCreateTopics, func(b *Broker, r *listen.Request, m *message.CreateTopicsRequest) message.Response {
	topics, denied := b.creatableTopics(r, m)
	hidesSettings := map[string]bool{} // by topic: the client may not see the topic's settings
	for _, t := range topics {
		hidesSettings[t.Name] = !b.mayQuietly(r, auth.DescribeConfigs, auth.Topic, t.Name)
	}
	var results []control.TopicResult // in the order of topics; nil before the first call of decide
	// From version 6 on, clients know THROTTLING_QUOTA_EXCEEDED.
	quota := b.partitionQuota(r, 6)
	decide := func(image *metadata.Image) (records []metadata.Record) {
		records, results = control.CreateTopics(image, quota.withQuotaCheck(b.topicDefaults(image)), topics)
		return records
	}
	respond := func(failure *control.Refusal) message.Response {
		image := b.Controller.Image()
		response := &message.CreateTopicsResponse{ThrottleTimeMs: quota.throttleMs()}
		reported := map[string]bool{}
		for i, t := range topics {
			if reported[t.Name] {
				continue // the request names this topic more than once, and the response has its refusal already
			}
			reported[t.Name] = true
			result := control.TopicResult{Name: t.Name, Refusal: failure}
			// If the whole change failed, a topic that was refused for its own reason keeps that
			// reason.
			if results != nil && (failure == nil || results[i].Refusal != nil) {
				result = results[i]
			}
			out := b.topicResponse(image, result, m.ValidateOnly)
			if result.Refusal == nil && hidesSettings[t.Name] {
				out.TopicConfigErrorCode, out.NumPartitions, out.ReplicationFactor, out.Configs = wire.ErrTopicAuthorizationFailed, -1, -1, nil
			}
			response.Topics = append(response.Topics, out)
		}
		for _, name := range denied {
			response.Topics = append(response.Topics, b.topicResponse(image, control.TopicResult{Name: name, Refusal: topicNotAuthorized}, m.ValidateOnly))
		}
		return response
	}
	if m.ValidateOnly {
		decide(b.Controller.Image()) // fills results; the records are not committed
		response := respond(nil)
		b.Audit.logViolations(r, response)
		return response
	}
	return b.changeMetadata(r, m.TimeoutMs, decide, respond)
})

// creatableTopics returns the topics of a request that the client may create, and the names of the
// others. A name that occurs more than once is also put into topics, without a permission check,
// because control.CreateTopics refuses it.
func (b *Broker) creatableTopics(r *listen.Request, m *message.CreateTopicsRequest) (topics []control.NewTopic, denied []string) {
	occurrences := map[string]int{}
	for _, t := range m.Topics {
		occurrences[t.Name]++
	}
	mayAll := b.mayClusterQuietly(r, auth.Create)
	for _, t := range m.Topics {
		n := newTopicOf(t)
		mayCreate := mayAll || occurrences[t.Name] > 1 || b.may(r, auth.Create, auth.Topic, t.Name)
		// A schedule topic keeps its target from growing and from being deleted.
		if target := n.Target(); mayCreate && (target == "" || b.may(r, auth.Alter, auth.Topic, target)) {
			topics = append(topics, n)
		} else {
			denied = append(denied, t.Name)
		}
	}
	return topics, denied
}

// newTopicOf converts a topic of the request.
func newTopicOf(t message.CreateTopicsRequestTopic) control.NewTopic {
	n := control.NewTopic{Name: t.Name, Partitions: t.NumPartitions, Replicas: t.ReplicationFactor, ID: lifecycle.NewUUID(), Seed: rand.Uint64()}
	for _, p := range t.Assignments {
		n.Assignment = append(n.Assignment, control.ManualPartition{Partition: p.PartitionIndex, Brokers: p.BrokerIDs})
	}
	for _, c := range t.Configs {
		n.Configs = append(n.Configs, control.Setting{Name: c.Name, Value: c.Value})
	}
	return n
}

// topicResponse returns the part of the response for one topic, which was created or refused. With
// validateOnly the topic has no id.
func (b *Broker) topicResponse(image *metadata.Image, result control.TopicResult, validateOnly bool) message.CreateTopicsResponseTopic {
	t := message.CreateTopicsResponseTopic{Name: result.Name, NumPartitions: -1, ReplicationFactor: -1}
	if result.Refusal != nil {
		t.ErrorCode, t.ErrorMessage = result.Refusal.Code, textOrNil(result.Refusal.Message)
		return t
	}
	t.TopicID, t.NumPartitions, t.ReplicationFactor = result.ID, result.Partitions, result.Replicas
	if validateOnly {
		t.TopicID = wire.TopicID{}
	}
	for _, k := range config.All(config.Topic) {
		if !isDescribed(k, result.Configs) {
			continue
		}
		// No topic has the empty name, so TopicValues returns the values that a topic has by
		// default. The first of these values is in force, and overrides the others.
		v := b.Settings.TopicValues(image, "", k)[0]
		if text, ok := result.Configs[k.Name]; ok {
			v = control.Value{Value: text, Source: control.SourceOfOverride(result.Configs, k.Name)}
		}
		t.Configs = append(t.Configs, message.CreateTopicsResponseConfig{
			Name: k.Name, Value: valueText(k, v), ConfigSource: int8(v.Source), IsSensitive: k.Sensitive(),
		})
	}
	return t
}
