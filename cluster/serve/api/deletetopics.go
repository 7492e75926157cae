package api

import (
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

var deleteTopicsHandler = handle(message.KeyDeleteTopics, func(b *Broker, r *listen.Request, m *message.DeleteTopicsRequest) message.Response {
	v := r.Header.Version
	topics := m.Topics
	for _, name := range m.TopicNames {
		topics = append(topics, message.DeleteTopicsRequestTopic{Name: &name})
	}
	topics, duplicates := mergeDuplicateTopics(topics)
	response := &message.DeleteTopicsResponse{Topics: make([]message.DeleteTopicsResponseTopic, len(topics))}
	refuse := func(i int, code wire.ErrorCode, why string) {
		response.Topics[i].ErrorCode, response.Topics[i].ErrorMessage = code, textOrNil(why)
	}
	isDuplicate := make([]bool, len(topics)) // an earlier entry of the response is for the same topic
	// From version 5 on, clients know THROTTLING_QUOTA_EXCEEDED.
	quota := b.partitionQuota(r, 5)
	enabled := b.settingsIn(b.Controller.Image()).Topics.DeleteEnabled
	needsTopicPermission := enabled && !b.mayClusterQuietly(r, auth.Delete)
	return b.changeMetadata(r, m.TimeoutMs, func(image *metadata.Image) []metadata.Record {
		var ids []wire.TopicID
		var requestIndexes []int
		seen := map[wire.TopicID]int{}
		clear(isDuplicate)
		quota.restart()
		for i, q := range topics {
			a := &response.Topics[i]
			*a = message.DeleteTopicsResponseTopic{Name: q.Name, TopicID: q.TopicID}
			if duplicates[i] != "" {
				refuse(i, wire.ErrInvalidRequest, duplicates[i])
				continue
			}
			if needsTopicPermission && b.isDeletionDenied(r, image, q, a) {
				refuse(i, topicNotAuthorized.Code, topicNotAuthorized.Message)
				continue
			}
			t := lookupForDelete(image, q, enabled, v, func(code wire.ErrorCode, why string) { refuse(i, code, why) })
			if t == nil {
				continue
			}
			if first, isSeen := seen[t.ID]; isSeen {
				refuse(first, wire.ErrInvalidRequest, "The provided topic name maps to an ID that was already supplied.")
				*a = response.Topics[first]
				isDuplicate[i] = true
				continue
			}
			seen[t.ID] = i
			a.Name, a.TopicID = &t.Name, t.ID
			if refusal := b.Settings.Policy(image).CheckDeletion(t.Name); refusal != nil {
				refuse(i, refusal.Code, refusal.Message)
			} else if refusal := quota.admit(len(t.Partitions)); refusal != nil {
				refuse(i, refusal.Code, refusal.Message)
			}
		}
		for i := range topics {
			if response.Topics[i].ErrorCode == wire.ErrNone {
				ids, requestIndexes = append(ids, response.Topics[i].TopicID), append(requestIndexes, i)
			}
		}
		records, refusals := control.DeleteTopics(image, ids)
		for k, refusal := range refusals {
			if refusal != nil {
				refuse(requestIndexes[k], refusal.Code, refusal.Message)
			}
		}
		if b.Backup != nil {
			records = append(records, b.Backup.NoteDeletions(image, ids)...)
		}
		return records
	}, func(failure *control.Refusal) message.Response {
		out := &message.DeleteTopicsResponse{ThrottleTimeMs: quota.throttleMs()}
		for i, t := range response.Topics {
			if failure != nil {
				t = message.DeleteTopicsResponseTopic{Name: topics[i].Name, TopicID: topics[i].TopicID, ErrorCode: failure.Code, ErrorMessage: textOrNil(failure.Message)}
			}
			if failure != nil || !isDuplicate[i] {
				out.Topics = append(out.Topics, t)
			}
		}
		return out
	})
})

// isDeletionDenied reports whether the client is denied the deletion of the topic q, which the
// request gives by name or by id.
//
// By name, a topic that the client may not describe is always denied. So the client gets the same
// error whether the topic exists or not. By id, a denial has the name of the topic only if the
// client may describe the topic. In this case isDeletionDenied puts the name into a, the topic's
// part of the response.
func (b *Broker) isDeletionDenied(r *listen.Request, image *metadata.Image, q message.DeleteTopicsRequestTopic, a *message.DeleteTopicsResponseTopic) bool {
	switch {
	case q.Name != nil && q.TopicID.IsZero():
		return !b.may(r, auth.Describe, auth.Topic, *q.Name) || image.Topic(*q.Name) != nil && !b.may(r, auth.Delete, auth.Topic, *q.Name)
	case q.Name == nil:
		t := image.TopicByID(q.TopicID)
		if t == nil || b.may(r, auth.Delete, auth.Topic, t.Name) {
			return false
		}
		if b.mayQuietly(r, auth.Describe, auth.Topic, t.Name) {
			a.Name = &t.Name
		}
		return true
	}
	return false
}

// mergeDuplicateTopics returns a list with each topic once, and a map. A topic that the request
// names more than once must be refused. The map has the reason for that, by the index of the topic
// in the list.
func mergeDuplicateTopics(topics []message.DeleteTopicsRequestTopic) ([]message.DeleteTopicsRequestTopic, map[int]string) {
	type key struct {
		name string
		id   wire.TopicID
	}
	var kept []message.DeleteTopicsRequestTopic
	first, duplicates := map[key]int{}, map[int]string{}
	for _, t := range topics {
		k := key{id: t.TopicID}
		if t.Name != nil {
			k.name = *t.Name
		}
		at, known := first[k]
		switch {
		case !known:
			first[k] = len(kept)
			kept = append(kept, t)
		case t.Name != nil:
			duplicates[at] = "Duplicate topic name."
		default:
			duplicates[at] = "Duplicate topic id."
		}
	}
	return kept, duplicates
}

// lookupForDelete returns the topic to delete. If there is none, or the deletion of topics is
// disabled, it calls refuse and returns nil.
func lookupForDelete(image *metadata.Image, q message.DeleteTopicsRequestTopic, enabled bool, version int16, refuse func(wire.ErrorCode, string)) *metadata.Topic {
	switch {
	case !enabled && version < 3:
		refuse(wire.ErrInvalidRequest, "Topic deletion is disabled.")
		return nil
	case !enabled:
		refuse(wire.ErrTopicDeletionDisabled, "Topic deletion is disabled.")
		return nil
	case q.Name != nil && !q.TopicID.IsZero():
		refuse(wire.ErrInvalidRequest, "You may not specify both topic name and topic id.")
		return nil
	case q.Name != nil:
		t := image.Topic(*q.Name)
		if t == nil {
			refuse(wire.ErrUnknownTopicOrPartition, "This server does not host this topic-partition.")
		}
		return t
	case q.TopicID.IsZero():
		refuse(wire.ErrInvalidRequest, "Neither topic name nor id were specified.")
		return nil
	}
	t := image.TopicByID(q.TopicID)
	if t == nil {
		refuse(wire.ErrUnknownTopicID, "This server does not host this topic ID.")
	}
	return t
}
