package streams

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The limits of a heartbeat. The records of a member and of a topology must fit into a batch beside
// others, and the work for a layout grows with the square of the subtopologies.
const (
	MaxTopologyBytes = 512 << 10
	MaxSubtopologies = 2000
	maxIDBytes       = 64  // of a subtopology. The records of each member repeat the ids.
	maxHostBytes     = 255 // as in DNS. Each member gets the hosts of all.
	maxClientTags    = 100
	maxTagBytes      = 16 << 10 // of all tags together
)

// TopologyBytes returns about how many bytes the topology of a heartbeat has.
func TopologyBytes(q *message.StreamsGroupHeartbeatRequest) int {
	if q.Topology == nil {
		return 0
	}
	return (&message.StreamsGroupHeartbeatRequest{Topology: q.Topology}).Size(0)
}

// MemberBytes returns about how many bytes of a heartbeat a member keeps, without the topology.
func MemberBytes(q *message.StreamsGroupHeartbeatRequest) int {
	n := len(textOf(q.InstanceID)) + len(textOf(q.RackID)) + len(textOf(q.ProcessID)) + tagBytes(q) + offsetBytes*(len(q.TaskOffsets)+len(q.TaskEndOffsets))
	if q.UserEndpoint != nil {
		n += len(q.UserEndpoint.Host)
	}
	return n
}

func tagBytes(q *message.StreamsGroupHeartbeatRequest) (n int) {
	for _, tag := range q.ClientTags {
		n += len(tag.Key) + len(tag.Value)
	}
	return n
}

// Validate makes the checks of a heartbeat that do not depend on the group.
func Validate(q *message.StreamsGroupHeartbeatRequest) *consumer.Refusal {
	if text := whyInvalid(q); text != "" {
		return refuse(wire.ErrInvalidRequest, "%s", text)
	}
	if q.Topology != nil {
		if text := whyInvalidTopology(q); text != "" {
			return refuse(wire.ErrStreamsInvalidTopology, "%s", text)
		}
	}
	return nil
}

func whyInvalid(q *message.StreamsGroupHeartbeatRequest) string {
	isBlank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	isLong := func(s string) bool { return len(s) > math.MaxInt16 } // a record cannot hold a longer one
	isNotEmpty := func(list []message.StreamsGroupHeartbeatRequestTaskIDs) bool { return list == nil || len(list) > 0 }
	hasRegex := func(s message.StreamsGroupHeartbeatRequestSubtopology) bool { return len(s.SourceTopicRegex) > 0 }
	isJoin := q.MemberEpoch == 0
	switch {
	case isBlank(&q.MemberID):
		return "MemberId can't be empty."
	case isBlank(&q.GroupID):
		return "GroupId can't be empty."
	case isBlank(q.InstanceID):
		return "InstanceId can't be empty."
	case isBlank(q.RackID):
		return "RackId can't be empty."
	case isJoin && q.RebalanceTimeoutMs == -1:
		return "RebalanceTimeoutMs must be provided in first request."
	case isJoin && isNotEmpty(q.ActiveTasks):
		return "ActiveTasks must be empty when (re-)joining."
	case isJoin && isNotEmpty(q.StandbyTasks):
		return "StandbyTasks must be empty when (re-)joining."
	case isJoin && isNotEmpty(q.WarmupTasks):
		return "WarmupTasks must be empty when (re-)joining."
	case isJoin && q.Topology == nil:
		return "Topology must be non-null when (re-)joining."
	case q.MemberEpoch == consumer.StaticLeaveEpoch && q.InstanceID == nil:
		return "InstanceId can't be null."
	case q.MemberEpoch < consumer.StaticLeaveEpoch:
		return fmt.Sprintf("MemberEpoch is %d, but must be greater than or equal to -2.", q.MemberEpoch)
	case (q.ActiveTasks == nil) != (q.StandbyTasks == nil), (q.ActiveTasks == nil) != (q.WarmupTasks == nil):
		return "If one task-type is non-null, all must be non-null."
	case !isJoin && q.Topology != nil:
		return "Topology can only be provided when (re-)joining."
	case isJoin && slices.ContainsFunc(q.Topology.Subtopologies, hasRegex):
		return "Regular expressions for source topics are not supported yet."
	case slices.ContainsFunc([]string{q.MemberID, textOf(q.InstanceID), textOf(q.RackID), textOf(q.ProcessID)}, isLong):
		return "A name has more than 32767 bytes."
	case q.UserEndpoint != nil && len(q.UserEndpoint.Host) > maxHostBytes:
		return fmt.Sprintf("The host of the endpoint has more than %d bytes.", maxHostBytes)
	case len(q.ClientTags) > maxClientTags || tagBytes(q) > maxTagBytes:
		return fmt.Sprintf("A member may have %d client tags, with %d bytes together.", maxClientTags, maxTagBytes)
	case max(countTaskIDs(q.ActiveTasks), countTaskIDs(q.StandbyTasks), countTaskIDs(q.WarmupTasks)) > MaxTasks:
		return fmt.Sprintf("A member may report %d tasks of each kind.", MaxTasks)
	case len(q.TaskOffsets) > MaxTasks || len(q.TaskEndOffsets) > MaxTasks:
		return fmt.Sprintf("A member may report the offsets of %d tasks.", MaxTasks)
	}
	tags := map[string]bool{}
	for _, tag := range q.ClientTags {
		if tags[tag.Key] {
			return fmt.Sprintf("The client tag %s is there twice.", tag.Key)
		}
		tags[tag.Key] = true
	}
	return cmp.Or(whyInvalidOffsets(q.TaskOffsets), whyInvalidOffsets(q.TaskEndOffsets))
}

func countTaskIDs(list []message.StreamsGroupHeartbeatRequestTaskIDs) (n int) {
	for _, ids := range list {
		n += max(len(ids.Partitions), 1)
	}
	return n
}

func whyInvalidOffsets(list []message.StreamsGroupHeartbeatRequestTaskOffset) string {
	seen := make(map[message.StreamsGroupHeartbeatRequestTaskOffset]bool, len(list))
	for _, o := range list {
		if o.Offset = 0; seen[o] {
			return fmt.Sprintf("Task offsets contain a duplicate entry for subtopology %s and partition %d.", o.SubtopologyID, o.Partition)
		}
		seen[o] = true
	}
	return ""
}

func whyInvalidTopology(q *message.StreamsGroupHeartbeatRequest) string {
	if n := TopologyBytes(q); n > MaxTopologyBytes || len(q.Topology.Subtopologies) > MaxSubtopologies {
		return fmt.Sprintf("The topology has %d subtopologies and %d bytes, and may have %d and %d. Split the application.", len(q.Topology.Subtopologies), n, MaxSubtopologies, MaxTopologyBytes)
	}
	if q.Topology.Epoch < 0 {
		return fmt.Sprintf("The topology's epoch is %d, and must not be negative.", q.Topology.Epoch)
	}
	t := topologyOf(q.Topology)
	if new(topology).Decode(t.AppendTo(nil, 0), 0) != nil { // the next coordinator could not load its record
		return "The topology has too many elements for its size. Split the application."
	}
	l := layout{partitions: map[string]int{}}
	for i, s := range t.Subtopologies {
		if t.indexOf[s.SubtopologyID] != i {
			return fmt.Sprintf("The topology has two subtopologies with the id %s.", s.SubtopologyID)
		}
		if text := whyInvalidSubtopology(&s); text != "" {
			return text
		}
		for _, name := range s.SourceTopics {
			l.partitions[name] = 1
		}
	}
	return l.countRepartitionTopics(t)
}

func whyInvalidSubtopology(s *subtopology) string {
	if len(s.SubtopologyID) > maxIDBytes {
		return fmt.Sprintf("The id of a subtopology has more than %d bytes.", maxIDBytes)
	}
	for _, topic := range s.StateChangelogTopics {
		if topic.Partitions != 0 {
			return fmt.Sprintf("Changelog topic %s must have an undefined partition count, but it is set to %d.", topic.Name, topic.Partitions)
		}
	}
	for _, topic := range slices.Concat(s.StateChangelogTopics, s.RepartitionSourceTopics) {
		if topic.Partitions < 0 {
			return fmt.Sprintf("Topic %s has the partition count %d. Use 0 to let the broker choose it.", topic.Name, topic.Partitions)
		}
		for _, c := range topic.TopicConfigs {
			if max(len(c.Key), len(c.Value)) > math.MaxInt16 {
				return fmt.Sprintf("A setting of topic %s has more than 32767 bytes.", topic.Name)
			}
		}
	}
	if len(s.SourceTopics)+len(s.RepartitionSourceTopics) == 0 {
		return "No source topics found for subtopology " + s.SubtopologyID
	}
	isOutside := func(indexes []int16, n int) bool {
		return slices.ContainsFunc(indexes, func(i int16) bool { return i < 0 || int(i) >= n })
	}
	for _, group := range s.CopartitionGroups {
		if isOutside(group.SourceTopics, len(s.SourceTopics)) || isOutside(group.RepartitionSourceTopics, len(s.RepartitionSourceTopics)) {
			return fmt.Sprintf("A copartition group of subtopology %s refers to a topic that the subtopology does not read.", s.SubtopologyID)
		}
	}
	return ""
}
