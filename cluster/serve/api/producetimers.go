package api

import (
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// checkTimers refuses records that a schedule topic could not deliver, and timers for any other topic.
func (p *produce) checkTimers(partition *replica.Partition, valid *batch.Result) *batch.Refusal {
	b := p.broker
	if !partition.Settings().IsSchedule {
		if valid.LacksOwnHeaders || b.Schedules == nil {
			return nil
		}
		return b.Schedules.RefuseInstructions(partition.Name.Topic, valid.Batch)
	}
	topic := b.Schedules.TopicOf(partition)
	if topic == nil {
		return &batch.Refusal{Code: wire.ErrUnknownTopicOrPartition}
	}
	if !b.may(p.request, auth.Write, auth.Topic, topic.TargetName) {
		return &batch.Refusal{Code: wire.ErrTopicAuthorizationFailed, Message: "A producer of a schedule topic also needs the permission to write to its target."}
	}
	timers, refusal := b.Schedules.Admit(topic, valid.Batch)
	if refusal != nil || timers == nil {
		return refusal
	}
	return p.checkSchemas(topic.TargetName, topic.TargetSettings, timers)
}
