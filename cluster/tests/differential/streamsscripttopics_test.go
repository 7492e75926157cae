package differential

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// topology returns the topology in the option of that name. Subtopologies are separated by "|", and
// are numbered from 0 unless the option ids names them. Each is a list of these items:
//
//	t       a source topic, which is created if it is new
//	?x      a source topic that is not created
//	*x      a regular expression
//	>r      a repartition topic that the subtopology writes
//	<r <r:3 a repartition topic that it reads, without and with a number of partitions
//	+c +c:3 a changelog topic
//	@7      a group of co-partitioned topics that has only this index of a source topic
//
// Items that begin with "&" form one group of co-partitioned topics. A name after "'" is sent as it
// is. The options replicas and configs apply to all internal topics.
func (s *streamsRun) topology(o stepOptions) *message.StreamsGroupHeartbeatRequestTopology {
	text := o.text("topology", nil)
	if text == nil {
		return nil
	}
	t := &message.StreamsGroupHeartbeatRequestTopology{Epoch: o.number("topology-epoch", 0)}
	for i, list := range strings.FieldsFunc(*text, func(r rune) bool { return r == '|' }) {
		sub := s.subtopology(list, o)
		sub.SubtopologyID = strconv.Itoa(i)
		if ids, isGiven := o["ids"]; isGiven {
			sub.SubtopologyID = strings.Split(ids, ",")[i]
		}
		t.Subtopologies = append(t.Subtopologies, sub)
	}
	return t
}

func (s *streamsRun) subtopology(list string, o stepOptions) (sub message.StreamsGroupHeartbeatRequestSubtopology) {
	var together message.StreamsGroupHeartbeatRequestCopartitionGroup
	for _, item := range items(list) {
		item, isTogether := strings.CutPrefix(item, "&")
		if isTogether && item[0] == '<' {
			together.RepartitionSourceTopics = append(together.RepartitionSourceTopics, int16(len(sub.RepartitionSourceTopics)))
		} else if isTogether {
			together.SourceTopics = append(together.SourceTopics, int16(len(sub.SourceTopics)))
		}
		switch rest := item[1:]; item[0] {
		case '?':
			sub.SourceTopics = append(sub.SourceTopics, s.topicName(rest))
		case '*':
			sub.SourceTopicRegex = append(sub.SourceTopicRegex, rest)
		case '>':
			sub.RepartitionSinkTopics = append(sub.RepartitionSinkTopics, s.topicName(rest))
		case '<':
			sub.RepartitionSourceTopics = append(sub.RepartitionSourceTopics, s.internalTopic(rest, o))
		case '+':
			sub.StateChangelogTopics = append(sub.StateChangelogTopics, s.internalTopic(rest, o))
		case '@':
			together.SourceTopics = append(together.SourceTopics, int16(parseNumber(rest)))
		default:
			sub.SourceTopics = append(sub.SourceTopics, s.topic(item).name)
		}
	}
	if together.SourceTopics != nil || together.RepartitionSourceTopics != nil {
		sub.CopartitionGroups = append(sub.CopartitionGroups, together)
	}
	return sub
}

func (s *streamsRun) topicName(short string) string {
	if name, isLiteral := strings.CutPrefix(short, "'"); isLiteral {
		return name
	}
	return s.unique(short)
}

func (s *streamsRun) internalTopic(item string, o stepOptions) message.StreamsGroupHeartbeatRequestTopicInfo {
	name, partitions, _ := strings.Cut(item, ":")
	return message.StreamsGroupHeartbeatRequestTopicInfo{
		Name: s.topicName(name), Partitions: int32(parseNumber(partitions)), ReplicationFactor: int16(o.number("replicas", 0)), TopicConfigs: keyValues(o.text("configs", nil)),
	}
}

// parseNumber returns 0 for an empty text.
func parseNumber(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil && text != "" {
		panic(err)
	}
	return n
}

// configSourceTopic marks a setting that a topic has of its own.
const configSourceTopic = 1

// showTopics writes the partitions, replicas and own settings of the topics in the option "of".
func (s *streamsRun) showTopics(_ *streamsMember, o stepOptions) {
	for _, short := range items(o["of"]) {
		name := s.unique(short)
		t := roundTrip[*message.MetadataResponse](s.env, &message.MetadataRequest{Topics: []message.MetadataRequestTopic{{Name: &name}}}, 12).Topics[0]
		if t.ErrorCode != wire.ErrNone {
			s.writeResult(wire.ErrNone, nil, "%s: %v", short, t.ErrorCode)
			continue
		}
		var settings []string
		for _, c := range roundTrip[*message.DescribeConfigsResponse](s.env, describe(resourceTopic, name), 4).Results[0].Configs {
			if c.ConfigSource == configSourceTopic {
				settings = append(settings, fmt.Sprintf("%s=%s", c.Name, *c.Value))
			}
		}
		slices.Sort(settings)
		s.writeResult(wire.ErrNone, nil, "%s: %d partitions, %d replicas, internal %t, settings %v", short, len(t.Partitions), len(t.Partitions[0].ReplicaNodes), t.IsInternal, settings)
	}
}
