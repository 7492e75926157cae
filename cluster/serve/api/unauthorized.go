package api

import (
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// These are the refusals for clients that lack a permission.
var (
	clusterNotAuthorized = &control.Refusal{Code: wire.ErrClusterAuthorizationFailed, Message: "Cluster authorization failed."}
	topicNotAuthorized   = &control.Refusal{Code: wire.ErrTopicAuthorizationFailed, Message: "Topic authorization failed."}
	groupNotAuthorized   = &control.Refusal{Code: wire.ErrGroupAuthorizationFailed, Message: "Group authorization failed."}
)

// refuseOnCluster returns the response that refuses a request. The caller has found that the
// request needs an operation on the cluster, and that the client may not do this operation. As in
// Kafka, every field for an error in the response is set.
func refuseOnCluster(m message.Request) message.Response {
	code, text := clusterNotAuthorized.Code, textOrNil(clusterNotAuthorized.Message)
	switch m := m.(type) {
	case *message.DescribeACLsRequest:
		return &message.DescribeACLsResponse{ErrorCode: code, ErrorMessage: text}
	case *message.DescribeClientQuotasRequest:
		return &message.DescribeClientQuotasResponse{ErrorCode: code, ErrorMessage: text}
	case *message.DescribeLogDirsRequest:
		return &message.DescribeLogDirsResponse{ErrorCode: code}
	case *message.DescribeQuorumRequest:
		return &message.DescribeQuorumResponse{ErrorCode: code, ErrorMessage: text}
	case *message.ListConfigResourcesRequest:
		return &message.ListConfigResourcesResponse{ErrorCode: code}
	case *message.ListPartitionReassignmentsRequest:
		return &message.ListPartitionReassignmentsResponse{ErrorCode: code, ErrorMessage: text}
	case *message.UnregisterBrokerRequest:
		return &message.UnregisterBrokerResponse{ErrorCode: code, ErrorMessage: text}
	case *message.UpdateFeaturesRequest:
		return &message.UpdateFeaturesResponse{ErrorCode: code, ErrorMessage: text}
	case *message.AddRaftVoterRequest:
		return &message.AddRaftVoterResponse{ErrorCode: code, ErrorMessage: text}
	case *message.RemoveRaftVoterRequest:
		return &message.RemoveRaftVoterResponse{ErrorCode: code, ErrorMessage: text}
	case *message.CreateACLsRequest:
		a := &message.CreateACLsResponse{}
		for range m.Creations {
			a.Results = append(a.Results, message.CreateACLsResponseResult{ErrorCode: code, ErrorMessage: text})
		}
		return a
	case *message.DeleteACLsRequest:
		a := &message.DeleteACLsResponse{}
		for range m.Filters {
			a.FilterResults = append(a.FilterResults, message.DeleteACLsResponseFilterResult{ErrorCode: code, ErrorMessage: text})
		}
		return a
	case *message.AlterClientQuotasRequest:
		a := &message.AlterClientQuotasResponse{}
		for _, e := range m.Entries {
			out := message.AlterClientQuotasResponseEntry{ErrorCode: code, ErrorMessage: text}
			for _, p := range e.Entity {
				out.Entity = append(out.Entity, message.AlterClientQuotasResponseEntity(p))
			}
			a.Entries = append(a.Entries, out)
		}
		return a
	case *message.DescribeUserScramCredentialsRequest:
		a := &message.DescribeUserScramCredentialsResponse{ErrorCode: code, ErrorMessage: text}
		for range m.Users { // without the names, as in Kafka
			a.Results = append(a.Results, message.DescribeUserScramCredentialsResponseResult{ErrorCode: code, ErrorMessage: text})
		}
		return a
	case *message.AlterUserScramCredentialsRequest:
		return refuseScram(m)
	case *message.AlterReplicaLogDirsRequest:
		return refuseLogDirs(m)
	case *message.ElectLeadersRequest:
		return refuseElections(m)
	case *message.AlterPartitionReassignmentsRequest:
		return refuseReassignments(m)
	}
	panic("api: no refusal for " + message.Name(m.APIKey()))
}

func refuseScram(m *message.AlterUserScramCredentialsRequest) message.Response {
	var deletions []control.CredentialDeletion
	for _, d := range m.Deletions {
		deletions = append(deletions, control.CredentialDeletion{User: d.Name, Mechanism: metadata.ScramMechanism(d.Mechanism)})
	}
	var upsertions []control.CredentialUpsertion
	for _, u := range m.Upsertions {
		upsertions = append(upsertions, control.CredentialUpsertion{User: u.Name})
	}
	a := &message.AlterUserScramCredentialsResponse{}
	for _, u := range refuseUsers(deletions, upsertions, clusterNotAuthorized) {
		a.Results = append(a.Results, message.AlterUserScramCredentialsResponseResult{User: u.User, ErrorCode: u.Refusal.Code, ErrorMessage: textOrNil(u.Refusal.Message)})
	}
	return a
}

func refuseLogDirs(m *message.AlterReplicaLogDirsRequest) message.Response {
	a := &message.AlterReplicaLogDirsResponse{}
	for _, d := range m.Dirs {
		for _, t := range d.Topics {
			out := message.AlterReplicaLogDirsResponseResult{TopicName: t.Name}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, message.AlterReplicaLogDirsResponsePartition{PartitionIndex: p, ErrorCode: clusterNotAuthorized.Code})
			}
			a.Results = append(a.Results, out)
		}
	}
	return a
}

func refuseElections(m *message.ElectLeadersRequest) message.Response {
	a := &message.ElectLeadersResponse{ErrorCode: clusterNotAuthorized.Code}
	for _, t := range m.TopicPartitions {
		out := message.ElectLeadersResponseReplicaElectionResult{Topic: t.Topic}
		for _, p := range t.Partitions {
			out.PartitionResult = append(out.PartitionResult, message.ElectLeadersResponsePartitionResult{
				PartitionID: p, ErrorCode: clusterNotAuthorized.Code, ErrorMessage: textOrNil(clusterNotAuthorized.Message),
			})
		}
		a.ReplicaElectionResults = append(a.ReplicaElectionResults, out)
	}
	return a
}

func refuseReassignments(m *message.AlterPartitionReassignmentsRequest) message.Response {
	a := &message.AlterPartitionReassignmentsResponse{
		AllowReplicationFactorChange: m.AllowReplicationFactorChange, ErrorCode: clusterNotAuthorized.Code, ErrorMessage: textOrNil(clusterNotAuthorized.Message),
	}
	for _, t := range m.Topics {
		out := message.AlterPartitionReassignmentsResponseTopic{Name: t.Name}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, message.AlterPartitionReassignmentsResponsePartition{
				PartitionIndex: p.PartitionIndex, ErrorCode: clusterNotAuthorized.Code, ErrorMessage: textOrNil(clusterNotAuthorized.Message),
			})
		}
		a.Topics = append(a.Topics, out)
	}
	return a
}
