package differential

import (
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// This file has the verbs of shareScript that describe, alter and delete start offsets.

// describeOffsets describes the partitions in the option "of", or all if that is null. With the
// option lag, the transcript leaves out the start offset.
func (s *shareRun) describeOffsets(_ *shareConsumer, o stepOptions) {
	group := message.DescribeShareGroupOffsetsRequestGroup{GroupID: *o.text("group", &s.group)}
	if o["of"] != "null" {
		group.Topics = []message.DescribeShareGroupOffsetsRequestTopic{}
		for _, t := range s.partitions(o.list("of", "t0")) {
			group.Topics = append(group.Topics, message.DescribeShareGroupOffsetsRequestTopic{TopicName: t.name, Partitions: t.partitions})
		}
	}
	q := &message.DescribeShareGroupOffsetsRequest{Groups: []message.DescribeShareGroupOffsetsRequestGroup{group}}
	version := int16(o.number("v", 1))
	s.send(q, version)
	body, ok := s.readResponse(q.APIKey(), version)
	if !ok { // Kafka does not respond for a partition that the topic does not have
		return
	}
	var a message.DescribeShareGroupOffsetsResponse
	if err := a.Decode(body, version); err != nil {
		s.Fatal(err)
	}
	for _, g := range a.Groups {
		s.writeResult(g.ErrorCode, g.ErrorMessage, "%d topics", len(g.Topics))
		var lines []string
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				text := fmt.Sprintf("lag %d", p.Lag)
				if !o.has("lag") {
					text = fmt.Sprintf("start %d, leader epoch %d, %s", p.StartOffset, p.LeaderEpoch, text)
				}
				lines = append(lines, s.partitionLine(fmt.Sprint(s.nameAndID(t.TopicName, t.TopicID), " ", p.PartitionIndex), p.ErrorCode, p.ErrorMessage, text))
			}
		}
		s.writeSorted(lines)
	}
}

// alterOffsets sets the start offset to the option "to".
func (s *shareRun) alterOffsets(_ *shareConsumer, o stepOptions) {
	q := &message.AlterShareGroupOffsetsRequest{GroupID: *o.text("group", &s.group)}
	for _, t := range s.partitions(o.list("of", "t0")) {
		item := message.AlterShareGroupOffsetsRequestTopic{TopicName: t.name}
		for _, p := range t.partitions {
			item.Partitions = append(item.Partitions, message.AlterShareGroupOffsetsRequestPartition{PartitionIndex: p, StartOffset: wire.Offset(o.number("to", 0))})
		}
		q.Topics = append(q.Topics, item)
	}
	a := roundTrip[*message.AlterShareGroupOffsetsResponse](s.env, q, 0)
	s.writeResult(a.ErrorCode, a.ErrorMessage, "%d topics", len(a.Topics))
	var lines []string
	for _, t := range a.Topics {
		for _, p := range t.Partitions {
			lines = append(lines, s.partitionLine(fmt.Sprint(s.nameAndID(t.TopicName, t.TopicID), " ", p.PartitionIndex), p.ErrorCode, p.ErrorMessage, "ok"))
		}
	}
	s.writeSorted(lines)
}

func (s *shareRun) deleteOffsets(_ *shareConsumer, o stepOptions) {
	q := &message.DeleteShareGroupOffsetsRequest{GroupID: *o.text("group", &s.group)}
	for _, name := range o.list("topics", "t") {
		q.Topics = append(q.Topics, message.DeleteShareGroupOffsetsRequestTopic{TopicName: s.topic(name).name})
	}
	a := roundTrip[*message.DeleteShareGroupOffsetsResponse](s.env, q, 0)
	s.writeResult(a.ErrorCode, a.ErrorMessage, "%d topics", len(a.Topics))
	var lines []string
	for _, t := range a.Topics {
		lines = append(lines, s.partitionLine(s.nameAndID(t.TopicName, t.TopicID), t.ErrorCode, t.ErrorMessage, "ok"))
	}
	s.writeSorted(lines)
}

// nameAndID returns a topic's part of its name, and a placeholder for its id.
func (s *shareRun) nameAndID(name string, id wire.TopicID) string {
	short := s.maskText(name)[len(s.name)+1:]
	if id == (wire.TopicID{}) {
		return short + " <no id>"
	}
	return short + " <id " + s.ids[id] + ">"
}
