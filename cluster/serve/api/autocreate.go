package api

import (
	"context"
	mrand "math/rand/v2"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire/message"
)

// autoCreate creates the missing topics of a request that allows it. It returns the topics that the
// client may not create. If the creation of a topic fails for another reason, the topic is still
// missing in the metadata afterwards, and the response has an error for it.
func (b *Broker) autoCreate(r *listen.Request, m *message.MetadataRequest) (denied map[string]bool) {
	image := b.Controller.Image()
	if !m.AllowAutoTopicCreation || !b.settingsIn(image).Topics.AutoCreate {
		return nil
	}
	var missing []string
	for _, q := range m.Topics {
		if q.Name == nil || !q.TopicID.IsZero() || image.Topic(*q.Name) != nil || !b.mayQuietly(r, auth.Describe, auth.Topic, *q.Name) {
			continue
		}
		if !b.mayClusterQuietly(r, auth.Create) && !b.may(r, auth.Create, auth.Topic, *q.Name) {
			if denied == nil {
				denied = map[string]bool{}
			}
			denied[*q.Name] = true
		} else if control.CheckTopicName(*q.Name) == "" && !mayNameSchedule(image, *q.Name) {
			missing = append(missing, *q.Name)
		}
	}
	// If the client has to wait for its quota, the topic is not created. The response then has
	// UNKNOWN_TOPIC_OR_PARTITION for the topic, and not THROTTLING_QUOTA_EXCEEDED. Clients of all
	// versions know the first of these errors, but old clients do not know the second.
	quota, partitions := b.partitionQuota(r, 0), int(b.topicDefaults(image).Partitions)
	missing = slices.DeleteFunc(missing, func(string) bool { return quota.admit(partitions) != nil })
	missing = b.admitFirstUses(r, image, missing)
	if len(missing) == 0 {
		return denied
	}
	r.BeginWait()
	ctx, cancel := b.waitContext(r, boundedTimeout(adminTimeoutMs))
	defer cancel()
	if err := b.Cluster.CreateTopics(ctx, missing...); err != nil {
		b.Log.Warn("could not create topics", "topics", missing, "error", err)
	}
	b.Audit.logAutoCreation(r.Caller(), b.Controller.Image(), missing)
	return denied
}

// mayNameSchedule reports whether a client may mean a schedule topic that does not exist yet, or any more.
// An ordinary topic with that name would acknowledge its timers, and never deliver them.
func mayNameSchedule(image *metadata.Image, name string) bool {
	return strings.HasPrefix(name, config.SchedulePrefix) && image.IsOpen(metadata.GateSchedules)
}

// AutoCreateTopics creates those of the topics that do not exist, with default settings. It returns
// quorum.ErrNotLeader if this broker is not the controller. A topic that is refused is only
// logged.
func (b *Broker) AutoCreateTopics(ctx context.Context, names ...string) error {
	return b.Controller.Change(ctx, func(image *metadata.Image) []metadata.Record {
		var topics []control.NewTopic
		for _, name := range names {
			if image.Topic(name) == nil {
				topics = append(topics, b.autoCreatedTopic(image, name))
			}
		}
		records, results := control.CreateTopics(image, b.topicDefaults(image), topics)
		for _, a := range results {
			if a.Refusal != nil {
				b.Log.Warn("could not create a topic", "topic", a.Name, "error", a.Refusal)
			}
		}
		return records
	})
}

// autoCreatedTopic returns a topic as it is created on first use.
func (b *Broker) autoCreatedTopic(image *metadata.Image, name string) control.NewTopic {
	t := control.NewTopic{Name: name, Partitions: -1, Replicas: -1, ID: lifecycle.NewUUID(), Seed: mrand.Uint64(), AllowFewerReplicas: true}
	s := &b.settingsIn(image).Topics
	switch name {
	case control.OffsetsTopic:
		t.Partitions, t.Replicas = s.OffsetsPartitions, s.OffsetsReplicas
		t.Configs = []control.Setting{
			{Name: "cleanup.policy", Value: new("compact")}, {Name: "compression.type", Value: new("producer")}, {Name: "segment.bytes", Value: new(s.OffsetsSegmentSize)},
		}
	case control.TransactionTopic: // with the settings that Kafka gives it
		t.Partitions, t.Replicas = s.TransactionPartitions, s.TransactionReplicas
		t.Configs = []control.Setting{
			{Name: "cleanup.policy", Value: new("compact")}, {Name: "compression.type", Value: new("uncompressed")}, {Name: "segment.bytes", Value: new(s.TransactionSegmentSize)},
			{Name: "min.insync.replicas", Value: new(s.TransactionMinInSync)}, {Name: "unclean.leader.election.enable", Value: new("false")},
		}
	case control.SchemasTopic:
		t.Partitions, t.Replicas, t.Configs = 1, max(3, s.OffsetsReplicas), control.SchemasTopicSettings()
	default:
		if shares := &b.settingsIn(image).Groups.Shares; shares.CreatesDeadLetterTopics && strings.HasPrefix(name, shares.DeadLetterPrefix) && isDeadLetterTopic(image, name) {
			t.Configs = []control.Setting{{Name: config.DeadLettersEnabled, Value: new("true")}}
		}
	}
	return t
}

// isDeadLetterTopic reports whether the settings of a group name a topic for its dead letters.
func isDeadLetterTopic(image *metadata.Image, name string) bool {
	return slices.ContainsFunc(image.ConfigResources(metadata.ResourceGroup), func(group string) bool {
		return strings.TrimSpace(image.Config(metadata.Resource{Type: metadata.ResourceGroup, Name: group})[config.DeadLetterTopic]) == name
	})
}
