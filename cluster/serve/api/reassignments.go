package api

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The response is sent when the reassignments have begun, not when they are complete (KIP-455).
// Since version 1 a request can forbid that the number of replicas changes (KIP-860).
var alterReassignmentsHandler = handle(message.KeyAlterPartitionReassignments, func(b *Broker, r *listen.Request, m *message.AlterPartitionReassignmentsRequest) message.Response {
	if m.Mirror != "" {
		text, failure := b.serveMirror(r, m.Mirror, true)
		response := reassignmentResponse(&message.AlterPartitionReassignmentsRequest{}, failure, nil)
		response.Mirror = text
		return response
	}
	if m.Backup != "" {
		text, failure := b.serveBackup(r, m.Backup, true)
		response := reassignmentResponse(&message.AlterPartitionReassignmentsRequest{}, failure, nil)
		response.Backup = text
		return response
	}
	var list []control.Reassignment
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			list = append(list, control.Reassignment{Topic: t.Name, Partition: p.PartitionIndex, Replicas: p.Replicas})
		}
	}
	var refusals []*control.Refusal
	return b.changeMetadata(r, m.TimeoutMs, func(image *metadata.Image) (records []metadata.Record) {
		allowsUnclean := func(topic string) bool {
			return b.Settings.TopicText(image, topic, "unclean.leader.election.enable") == "true"
		}
		policy := b.Settings.Policy(image)
		if m.IsRepair {
			policy = control.Policy{} // the client may alter the cluster, so it could also grant itself the permission to end the policy
		}
		records, refusals = control.Reassign(image, policy, list, !m.AllowReplicationFactorChange, allowsUnclean)
		return append(records, control.NoteReassignments(image, list, refusals, m.IsPlanned)...)
	}, func(failure *control.Refusal) message.Response { return reassignmentResponse(m, failure, refusals) })
})

// reassignmentResponse returns the response. The parameter refusals has one element for each
// partition, in the order of the request; nil: the partition was not refused. If the change as a
// whole failed, the response has only that failure.
func reassignmentResponse(m *message.AlterPartitionReassignmentsRequest, failure *control.Refusal, refusals []*control.Refusal) *message.AlterPartitionReassignmentsResponse {
	response := &message.AlterPartitionReassignmentsResponse{AllowReplicationFactorChange: m.AllowReplicationFactorChange}
	if failure != nil {
		response.ErrorCode, response.ErrorMessage = failure.Code, textOrNil(failure.Message)
		return response
	}
	for _, t := range m.Topics {
		out := message.AlterPartitionReassignmentsResponseTopic{Name: t.Name}
		for _, p := range t.Partitions {
			a := message.AlterPartitionReassignmentsResponsePartition{PartitionIndex: p.PartitionIndex}
			if refusals[0] != nil {
				a.ErrorCode, a.ErrorMessage = refusals[0].Code, textOrNil(refusals[0].Message)
			}
			refusals = refusals[1:]
			out.Partitions = append(out.Partitions, a)
		}
		response.Topics = append(response.Topics, out)
	}
	return response
}

// The response leaves out partitions that are not being reassigned, and unknown ones.
var listReassignmentsHandler = handle(message.KeyListPartitionReassignments, func(b *Broker, r *listen.Request, m *message.ListPartitionReassignmentsRequest) message.Response {
	response := &message.ListPartitionReassignmentsResponse{}
	if m.Mirror != "" || m.Backup != "" {
		var failure *control.Refusal
		if m.Mirror != "" {
			response.Mirror, failure = b.serveMirror(r, m.Mirror, false)
		} else {
			response.Backup, failure = b.serveBackup(r, m.Backup, false)
		}
		if failure != nil {
			response.ErrorCode, response.ErrorMessage = failure.Code, textOrNil(failure.Message)
		}
		return response
	}
	add := func(t *metadata.Topic, wanted func(wire.Partition) bool) {
		out := message.ListPartitionReassignmentsResponseTopic{Name: t.Name}
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.Reassigning() && wanted(wire.Partition(i)) {
				// As in Kafka, a replica that was being added and is no longer wanted counts only as being removed.
				adding := slices.DeleteFunc(slices.Clone(p.Adding), func(id wire.BrokerID) bool { return slices.Contains(p.Removing, id) })
				out.Partitions = append(out.Partitions, message.ListPartitionReassignmentsResponsePartition{
					PartitionIndex: wire.Partition(i), Replicas: p.Replicas, AddingReplicas: adding, RemovingReplicas: p.Removing,
				})
			}
		}
		if len(out.Partitions) > 0 {
			response.Topics = append(response.Topics, out)
		}
	}
	image := b.Controller.Image()
	if m.WithBalancer && b.Supervisor != nil {
		if status := b.Supervisor.BalancerStatus(); status != nil {
			status := *status
			status.LeftAlone = []string{}
			image.Topics(func(t *metadata.Topic) bool {
				if control.IsLeftAlone(image, t) && b.mayQuietly(r, auth.Describe, auth.Topic, t.Name) {
					status.LeftAlone = append(status.LeftAlone, t.Name)
				}
				return true
			})
			response.Balancer = admincall.Balancer.Response.Encode(status)
		}
	}
	if m.Topics == nil {
		image.Topics(func(t *metadata.Topic) bool {
			add(t, func(wire.Partition) bool { return true })
			return true
		})
		return response
	}
	for _, q := range m.Topics {
		if t := image.Topic(q.Name); t != nil {
			add(t, func(p wire.Partition) bool { return slices.Contains(q.PartitionIndexes, p) })
		}
	}
	return response
})
