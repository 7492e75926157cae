package api

import (
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// These are Kafka's election types (KIP-460).
const (
	electPreferred = 0
	electUnclean   = 1
)

// The new leaders are in the metadata when the response is sent. The timeout of the request limits
// the whole election.
var electLeadersHandler = handle(message.KeyElectLeaders, func(b *Broker, r *listen.Request, m *message.ElectLeadersRequest) message.Response {
	var list []wire.TopicPartition
	if m.TopicPartitions != nil {
		list = []wire.TopicPartition{}
	}
	for _, t := range m.TopicPartitions {
		for _, p := range t.Partitions {
			list = append(list, wire.TopicPartition{Topic: t.Topic, Partition: p})
		}
	}
	var results []control.ElectionResult
	var failure *control.Refusal
	if m.ElectionType != electPreferred && m.ElectionType != electUnclean {
		failure = &control.Refusal{Code: wire.ErrInvalidRequest, Message: fmt.Sprintf("Unknown election type %d", m.ElectionType)}
	} else {
		r.BeginWait()
		ctx, cancel := b.waitContext(r, boundedTimeout(m.TimeoutMs))
		defer cancel()
		var err error
		results, err = b.Supervisor.ElectLeaders(ctx, m.ElectionType == electUnclean, list)
		failure = refusalOf(err)
	}
	response := &message.ElectLeadersResponse{}
	if failure != nil {
		response.ErrorCode = failure.Code
		results = nil
		for _, q := range list { // in version 0, only the partitions have a field for an error
			results = append(results, control.ElectionResult{Topic: q.Topic, Partition: q.Partition, Refusal: failure})
		}
	}
	if m.TopicPartitions == nil { // the request is for all partitions: take those that have a result
		for _, a := range results {
			if n := len(m.TopicPartitions); n == 0 || m.TopicPartitions[n-1].Topic != a.Topic {
				m.TopicPartitions = append(m.TopicPartitions, message.ElectLeadersRequestTopicPartition{Topic: a.Topic})
			}
			t := &m.TopicPartitions[len(m.TopicPartitions)-1]
			t.Partitions = append(t.Partitions, a.Partition)
		}
	}
	for _, t := range m.TopicPartitions {
		out := message.ElectLeadersResponseReplicaElectionResult{Topic: t.Topic}
		for range t.Partitions {
			a := message.ElectLeadersResponsePartitionResult{PartitionID: results[0].Partition}
			if refusal := results[0].Refusal; refusal != nil {
				a.ErrorCode, a.ErrorMessage = refusal.Code, textOrNil(refusal.Message)
			}
			out.PartitionResult = append(out.PartitionResult, a)
			results = results[1:]
		}
		response.ReplicaElectionResults = append(response.ReplicaElectionResults, out)
	}
	return response
})
