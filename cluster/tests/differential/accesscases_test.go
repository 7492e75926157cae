package differential

import (
	"slices"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// bothGrants returns a function that returns the grants of f and g.
func bothGrants(f, g func(*accessEnv) []grant) func(*accessEnv) []grant {
	return func(x *accessEnv) []grant { return append(f(x), g(x)...) }
}

// onTransactionalID is like onTopic, for the transactional id "txn" of the case.
func onTransactionalID(op int8) func(*accessEnv) []grant {
	return func(x *accessEnv) []grant { return []grant{{aclTransactionalID, x.unique("txn"), op}} }
}

// missingTopic returns a topic that does not exist.
func (x *accessEnv) missingTopic() topic { return topic{x.missing, unknownID} }

// topics returns the topic for which the client has ACLs, the topic without ACLs, and a topic that
// does not exist.
func (x *accessEnv) topics() []topic { return []topic{x.testedTopic, x.otherTopic, x.missingTopic()} }

// doForTopics sends one request for all of x.topics. The first function returns a request for one
// topic, and is called for each of them. The second function joins these requests: it adds the
// topics of the request other to the request m.
func doForTopics[M message.Request](x *accessEnv, requestFor func(t topic) M, add func(m, other M)) {
	m := requestFor(x.testedTopic)
	add(m, requestFor(x.otherTopic))
	add(m, requestFor(x.missingTopic()))
	x.do(m)
}

func accessProduce(x *accessEnv) {
	doForTopics(x, func(t topic) *message.ProduceRequest { return newProduceRequest(t, 0, plainBatch("value")) },
		func(m, n *message.ProduceRequest) { m.Topics = append(m.Topics, n.Topics...) })
	m := newProduceRequest(x.testedTopic, 0, plainBatch("value"))
	m.Topics = append(m.Topics, newProduceRequest(x.otherTopic, 0, plainBatch("value")).Topics...)
	x.doVersion(m, 12) // this version has topic names instead of ids
}

func accessProduceTransactional(x *accessEnv) {
	m := newProduceRequest(x.otherTopic, 0, buildBatch(batch.Template{Transactional: true, ProducerID: 5, ProducerEpoch: 0}, currentTime(), "value"))
	x.do(m)
	m.TransactionalID = ptr(x.unique("txn"))
	x.do(m)
}

func accessFetch(x *accessEnv) {
	doForTopics(x, func(t topic) *message.FetchRequest { return newFetchRequest(t, 0, 0) },
		func(m, n *message.FetchRequest) { m.Topics = append(m.Topics, n.Topics...) })
	m := newFetchRequest(x.testedTopic, 0, 0)
	m.Topics = append(m.Topics, newFetchRequest(x.otherTopic, 0, 0).Topics...)
	x.doVersion(m, 12) // this version has topic names instead of ids
}

func accessMetadata(x *accessEnv) {
	m := metadataOf(x.testedTopic.name, x.otherTopic.name, x.missing)
	m.IncludeTopicAuthorizedOperations = true
	x.do(m)
	m.IncludeClusterAuthorizedOperations = true
	x.doVersion(m, 10) // the last version that returns the operations on the cluster
	x.doVersion(m, 4)
	byID := &message.MetadataRequest{}
	for _, t := range x.topics() {
		byID.Topics = append(byID.Topics, message.MetadataRequestTopic{TopicID: t.id})
	}
	x.do(byID)
	x.do(&message.MetadataRequest{IncludeTopicAuthorizedOperations: true}) // all topics
}

func accessCreateByMetadata(x *accessEnv) {
	m := metadataOf(x.unique("new"))
	m.AllowAutoTopicCreation = true
	x.do(m)
	// The administrator can read whether the topic was created.
	a := roundTrip[*message.MetadataResponse](x.admin, metadataOf(x.unique("new")), 9)
	if a.Topics[0].ErrorCode == wire.ErrNone || a.Topics[0].ErrorCode == wire.ErrLeaderNotAvailable {
		x.note("created")
	}
}

func accessOffsetCommit(x *accessEnv) {
	doForTopics(x, func(t topic) *message.OffsetCommitRequest { return commit(x.testedGroup, t, 0, 1, "") },
		func(m, n *message.OffsetCommitRequest) { m.Topics = append(m.Topics, n.Topics...) })
	m := commit(x.testedGroup, x.testedTopic, 0, 1, "")
	m.Topics = append(m.Topics, commit(x.testedGroup, x.otherTopic, 0, 1, "").Topics...)
	x.doVersion(m, 9) // this version has topic names instead of ids
	x.do(commit(x.otherGroup, x.testedTopic, 0, 1, ""))
}

func accessOffsetFetch(x *accessEnv) {
	m := fetchOffsets(x.testedGroup, x.testedTopic, 0)
	for _, t := range x.topics()[1:] {
		m.Groups[0].Topics = append(m.Groups[0].Topics, fetchOffsets(x.testedGroup, t, 0).Groups[0].Topics...)
		m.Topics = append(m.Topics, fetchOffsets(x.testedGroup, t, 0).Topics...)
	}
	m.Groups = append(m.Groups, fetchOffsets(x.otherGroup, x.testedTopic, 0).Groups...)
	x.do(m)
	x.doVersion(m, 9) // this version has topic names instead of ids
	x.doVersion(m, 7) // this version has only one group
	x.do(fetchAllOffsets(x.testedGroup))
	x.doVersion(fetchAllOffsets(x.testedGroup), 7)
	x.do(fetchAllOffsets(x.otherGroup))
}

func accessDeleteTopics(x *accessEnv) {
	byID := &message.DeleteTopicsRequest{TimeoutMs: 10_000, Topics: []message.DeleteTopicsRequestTopic{{TopicID: x.otherTopic.id}, {TopicID: unknownID}}}
	x.do(byID)
	x.do(newDeleteTopicsRequest(x.testedTopic.name, x.otherTopic.name, x.missing))
	byID.Topics = []message.DeleteTopicsRequestTopic{{TopicID: x.testedTopic.id}}
	x.do(byID)
}

func accessCreateTopics(x *accessEnv) {
	m := newCreateTopicsRequest(topicToCreate{Name: x.unique("new1"), NumPartitions: 1, ReplicationFactor: 1}, topicToCreate{Name: x.unique("other1"), NumPartitions: 1, ReplicationFactor: 1})
	m.ValidateOnly = true
	a := roundTrip[*message.CreateTopicsResponse](x.env, m, 7)
	for i := range a.Topics {
		x.note("has configs: %v", len(a.Topics[i].Configs) > 0)
		a.Topics[i].TopicID, a.Topics[i].Configs = wire.TopicID{}, nil
	}
	x.note("%s", x.render(a))
}

func accessInitProducerID(txn bool) func(x *accessEnv) {
	return func(x *accessEnv) {
		m := &message.InitProducerIDRequest{TransactionTimeoutMs: 60_000, ProducerID: -1, ProducerEpoch: -1}
		if txn {
			m.TransactionalID = ptr(x.unique("txn"))
		}
		x.do(m)
	}
}

func accessCreateACLs(x *accessEnv) {
	x.do(&message.CreateACLsRequest{Creations: []aclCreation{grant{aclTopic, x.unique("t"), opRead}.acl(allow, "*"), grant{aclGroup, x.unique("g"), opRead}.acl(allow, "*")}})
}

func accessDeleteACLs(x *accessEnv) {
	x.do(&message.DeleteACLsRequest{Filters: []aclFilter{x.topicFilter("t"), x.topicFilter("u")}})
}

func accessLogger(x *accessEnv) {
	x.do(alter(resourceLogger, x.brokerName(), alterOp{Name: "root", Value: ptr("WARN")}))
}

func accessDescribeConfigs(x *accessEnv) {
	m := describe(resourceTopic, x.testedTopic.name, "max.message.bytes")
	for _, t := range x.topics()[1:] {
		m.Resources = append(m.Resources, describe(resourceTopic, t.name, "max.message.bytes").Resources...)
	}
	x.do(m)
}

func accessDescribeBroker(x *accessEnv) {
	m := describe(resourceBroker, x.brokerName(), "background.threads")
	m.Resources = append(m.Resources, describe(resourceLogger, x.brokerName(), "none").Resources...)
	m.Resources = append(m.Resources, describe(resourceClientMetrics, x.unique("metrics"), "interval.ms").Resources...)
	x.do(m)
}

func accessAlterConfigs(x *accessEnv) {
	m := replace(resourceTopic, x.testedTopic.name, configPair{Name: "max.message.bytes", Value: ptr("5000")})
	for _, t := range x.topics()[1:] {
		m.Resources = append(m.Resources, replace(resourceTopic, t.name).Resources...)
	}
	x.do(m)
}

func accessIncrementalAlterConfigs(x *accessEnv) {
	set := alterOp{Name: "max.message.bytes", Value: ptr("5000")}
	m := alter(resourceTopic, x.testedTopic.name, set)
	for _, t := range x.topics()[1:] {
		m.Resources = append(m.Resources, alter(resourceTopic, t.name, set).Resources...)
	}
	x.do(m)
}

func accessAlterBroker(x *accessEnv) {
	m := alter(resourceBroker, "", alterOp{Name: "background.threads", Value: ptr("9")})
	m.Resources = append(m.Resources, alter(resourceClientMetrics, x.unique("metrics"), alterOp{Name: "interval.ms", Value: ptr("5000")}).Resources...)
	m.ValidateOnly = true
	x.do(m)
}

func accessCreatePartitions(x *accessEnv) {
	m := &message.CreatePartitionsRequest{TimeoutMs: 10_000, ValidateOnly: true}
	for _, t := range x.topics() {
		m.Topics = append(m.Topics, morePartitions{Name: t.name, Count: 2})
	}
	x.do(m)
}

func accessElectLeaders(x *accessEnv) {
	x.do(&message.ElectLeadersRequest{TimeoutMs: 10_000, TopicPartitions: []electionPartitions{{Topic: x.testedTopic.name, Partitions: []wire.Partition{0}}}})
}

func accessReassign(x *accessEnv) {
	x.do(&message.AlterPartitionReassignmentsRequest{TimeoutMs: 10_000, AllowReplicationFactorChange: true, Topics: []message.AlterPartitionReassignmentsRequestTopic{
		{Name: x.testedTopic.name, Partitions: []partitionReassignment{{PartitionIndex: 0, Replicas: brokers{x.target.brokerID}}}}}})
}

func accessOffsetDelete(x *accessEnv) {
	m := deleteOffsets(x.testedGroup, x.testedTopic, 0)
	for _, t := range x.topics()[1:] {
		m.Topics = append(m.Topics, deleteOffsets(x.testedGroup, t, 0).Topics...)
	}
	x.do(m)
	x.do(deleteOffsets(x.otherGroup, x.testedTopic, 0))
}

func accessAlterQuotas(x *accessEnv) {
	m := newAlterQuotasRequest([]quotaEntity{x.quotaUser("u")}, producerRate(1000))
	m.ValidateOnly = true
	x.do(m)
}

func accessScram(x *accessEnv) {
	x.do(&message.AlterUserScramCredentialsRequest{Deletions: []scramDeletion{x.deletion("a", scram256), x.deletion("b", scram256)}})
}

func accessUpdateFeatures(x *accessEnv) {
	x.do(&message.UpdateFeaturesRequest{TimeoutMs: 10_000, ValidateOnly: true, FeatureUpdates: []featureUpdate{updateTo("no.such.version", 1, upgrade)}})
}

func accessDescribeProducers(x *accessEnv) {
	m := &message.DescribeProducersRequest{}
	for _, t := range x.topics() {
		m.Topics = append(m.Topics, message.DescribeProducersRequestTopic{Name: t.name, PartitionIndexes: []wire.Partition{0}})
	}
	x.do(m)
}

func accessDescribeTopicPartitions(x *accessEnv) {
	m := &describePartitionsRequest{ResponsePartitionLimit: 2000}
	for _, t := range x.topics() {
		m.Topics = append(m.Topics, message.DescribeTopicPartitionsRequestTopic{Name: t.name})
	}
	x.do(m)
	m.Topics = nil
	x.do(m)
}

func accessDescribeQuorum(x *accessEnv) {
	x.do(&message.DescribeQuorumRequest{Topics: []message.DescribeQuorumRequestTopic{{TopicName: "none", Partitions: []message.DescribeQuorumRequestPartition{{}}}}})
}

// accessCases has at least one case for every key that kraftgo serves:
// TestEveryServedKeyHasAnAccessCase checks this.
var accessCases = append([]accessCase{
	{message.KeyProduce, "", onTopic(opWrite), accessProduce},
	{message.KeyProduce, "transactional", onTransactionalID(opWrite), accessProduceTransactional},
	{message.KeyFetch, "", onTopic(opRead), accessFetch},
	{message.KeyListOffsets, "", onTopic(opDescribe), func(x *accessEnv) {
		doForTopics(x, func(t topic) *message.ListOffsetsRequest { return newListOffsetsRequest(t, 0, -1) },
			func(m, n *message.ListOffsetsRequest) { m.Topics = append(m.Topics, n.Topics...) })
	}},
	{message.KeyMetadata, "", onTopic(opDescribe), accessMetadata},
	{message.KeyMetadata, "cluster", onCluster(opDescribe), accessMetadata},
	{message.KeyMetadata, "create", func(x *accessEnv) []grant {
		return []grant{{aclTopic, x.unique("new"), opDescribe}, {aclTopic, x.unique("new"), opCreate}}
	}, accessCreateByMetadata},
	{message.KeyMetadata, "create-on-cluster", func(x *accessEnv) []grant {
		return []grant{{aclTopic, x.unique("new"), opDescribe}, {aclCluster, clusterResource, opCreate}}
	}, accessCreateByMetadata},
	{message.KeyMetadata, "create-not-described", func(x *accessEnv) []grant { return []grant{{aclTopic, x.unique("new"), opCreate}} }, accessCreateByMetadata},
	{message.KeyMetadata, "create-only-described", func(x *accessEnv) []grant { return []grant{{aclTopic, x.unique("new"), opDescribe}} }, accessCreateByMetadata},
	{message.KeyOffsetCommit, "", bothGrants(onGroup(opRead), onTopic(opRead)), accessOffsetCommit},
	{message.KeyOffsetFetch, "", bothGrants(onGroup(opDescribe), onTopic(opDescribe)), accessOffsetFetch},
	{message.KeyFindCoordinator, "", onGroup(opDescribe), func(x *accessEnv) {
		x.do(&message.FindCoordinatorRequest{CoordinatorKeys: []string{x.testedGroup, x.otherGroup}})
		x.doVersion(&message.FindCoordinatorRequest{Key: x.testedGroup}, 3)
	}},
	{message.KeyFindCoordinator, "transaction", onTransactionalID(opDescribe), func(x *accessEnv) {
		x.do(&message.FindCoordinatorRequest{KeyType: 1, CoordinatorKeys: []string{x.unique("txn")}})
	}},
	{message.KeyFindCoordinator, "share", onCluster(opClusterAction), func(x *accessEnv) {
		x.do(&message.FindCoordinatorRequest{KeyType: 2, CoordinatorKeys: []string{x.testedGroup + ":" + x.testedTopic.id.String() + ":0"}})
	}},
	{message.KeyJoinGroup, "", onGroup(opRead), func(x *accessEnv) { x.do(newJoinRequest(x.testedGroup, "stranger")) }},
	{message.KeyHeartbeat, "", onGroup(opRead), func(x *accessEnv) { x.do(newHeartbeatRequest(x.testedGroup, "stranger", 1)) }},
	{message.KeyLeaveGroup, "", onGroup(opRead), func(x *accessEnv) { x.do(newLeaveRequest(x.testedGroup, "stranger")) }},
	{message.KeySyncGroup, "", onGroup(opRead), func(x *accessEnv) { x.do(newSyncRequest(x.testedGroup, "stranger", 1)) }},
	{message.KeyDescribeGroups, "", onGroup(opDescribe), func(x *accessEnv) {
		x.do(&message.DescribeGroupsRequest{Groups: []string{x.testedGroup, x.otherGroup}, IncludeAuthorizedOperations: true})
	}},
	{message.KeyConsumerGroupHeartbeat, "", bothGrants(onGroup(opRead), onTopic(opDescribe)), accessConsumerHeartbeat},
	{message.KeyConsumerGroupDescribe, "", bothGrants(onGroup(opDescribe), onTopic(opDescribe)), accessConsumerDescribe},
	{message.KeyListGroups, "", onGroup(opDescribe), func(x *accessEnv) { x.do(&message.ListGroupsRequest{}) }},
	{message.KeyListGroups, "on-cluster", onCluster(opDescribe), func(x *accessEnv) { x.do(&message.ListGroupsRequest{}) }},
	{message.KeySASLHandshake, "", nil, func(x *accessEnv) { x.do(&message.SASLHandshakeRequest{Mechanism: "PLAIN"}) }},
	{message.KeyAPIVersions, "", nil, func(x *accessEnv) {
		a := roundTrip[*message.APIVersionsResponse](x.env, &message.APIVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", NodeID: wire.NoBroker}, 4)
		x.note("%v", a.ErrorCode)
	}},
	{message.KeyCreateTopics, "", func(x *accessEnv) []grant { return []grant{{aclTopic, x.unique("new1"), opCreate}} }, accessCreateTopics},
	{message.KeyCreateTopics, "on-cluster", onCluster(opCreate), accessCreateTopics},
	// With permission for DescribeConfigs, the response also has the settings of the new topic.
	{message.KeyCreateTopics, "described", func(x *accessEnv) []grant {
		return []grant{{aclTopic, x.unique("new1"), opCreate}, {aclTopic, x.unique("new1"), opDescribeConfigs}}
	}, accessCreateTopics},
	{message.KeyDeleteTopics, "", onTopic(opRemove), accessDeleteTopics},
	{message.KeyDeleteTopics, "only-described", onTopic(opDescribe), accessDeleteTopics},
	{message.KeyDeleteTopics, "on-cluster", onCluster(opRemove), accessDeleteTopics},
	{message.KeyDeleteRecords, "", onTopic(opRemove), func(x *accessEnv) {
		doForTopics(x, func(t topic) *message.DeleteRecordsRequest { return newDeleteRecordsRequest(t, 0, 1) },
			func(m, n *message.DeleteRecordsRequest) { m.Topics = append(m.Topics, n.Topics...) })
	}},
	{message.KeyInitProducerID, "", onCluster(opIdempotentWrite), accessInitProducerID(false)},
	{message.KeyInitProducerID, "topic", onTopic(opWrite), accessInitProducerID(false)},
	{message.KeyInitProducerID, "transactional", onTransactionalID(opWrite), accessInitProducerID(true)},
	{message.KeyOffsetForLeaderEpoch, "", onTopic(opDescribe), func(x *accessEnv) {
		doForTopics(x, func(t topic) *message.OffsetForLeaderEpochRequest { return newEpochEndRequest(t, 0, -1, 0) },
			func(m, n *message.OffsetForLeaderEpochRequest) { m.Topics = append(m.Topics, n.Topics...) })
	}},
	// Only authenticated clients may make requests about delegation tokens, and these clients are
	// not. tokens_test.go has the cases of authenticated clients.
	{message.KeyCreateDelegationToken, "", nil, func(x *accessEnv) { x.do(&message.CreateDelegationTokenRequest{MaxLifetimeMs: -1}) }},
	{message.KeyRenewDelegationToken, "", nil, func(x *accessEnv) { x.do(&message.RenewDelegationTokenRequest{Hmac: []byte("x")}) }},
	{message.KeyExpireDelegationToken, "", nil, func(x *accessEnv) { x.do(&message.ExpireDelegationTokenRequest{Hmac: []byte("x")}) }},
	{message.KeyDescribeDelegationToken, "", nil, func(x *accessEnv) { x.do(&message.DescribeDelegationTokenRequest{}) }},
	{message.KeyDescribeACLs, "", onCluster(opDescribe), func(x *accessEnv) { x.do(describeACLsRequest(x.topicFilter("t"))) }},
	{message.KeyCreateACLs, "", onCluster(opAlter), accessCreateACLs},
	{message.KeyDeleteACLs, "", onCluster(opAlter), accessDeleteACLs},
	{message.KeyDescribeConfigs, "", onTopic(opDescribeConfigs), accessDescribeConfigs},
	{message.KeyDescribeConfigs, "broker", onCluster(opDescribeConfigs), accessDescribeBroker},
	{message.KeyDescribeConfigs, "group", onGroup(opDescribeConfigs), func(x *accessEnv) { x.do(describe(resourceGroup, x.testedGroup, "none")) }},
	{message.KeyAlterConfigs, "", onTopic(opAlterConfigs), accessAlterConfigs},
	{message.KeyIncrementalAlterConfigs, "", onTopic(opAlterConfigs), accessIncrementalAlterConfigs},
	{message.KeyIncrementalAlterConfigs, "broker", onCluster(opAlterConfigs), accessAlterBroker},
	{message.KeyIncrementalAlterConfigs, "logger", onCluster(opAlterConfigs), accessLogger},
	{message.KeyIncrementalAlterConfigs, "group", onGroup(opAlterConfigs), func(x *accessEnv) {
		x.do(alter(resourceGroup, x.testedGroup, alterOp{Name: "consumer.session.timeout.ms", Value: ptr("50000")}))
	}},
	{message.KeyAlterReplicaLogDirs, "", onCluster(opAlter), func(x *accessEnv) { x.do(moveToLogDir("/nowhere", x.testedTopic.name, 0)) }},
	{message.KeyDescribeLogDirs, "", onCluster(opDescribe), func(x *accessEnv) {
		x.do(&message.DescribeLogDirsRequest{Topics: []message.DescribeLogDirsRequestTopic{{Topic: x.missing, Partitions: []wire.Partition{0}}}})
	}},
	{message.KeyCreatePartitions, "", onTopic(opAlter), accessCreatePartitions},
	{message.KeyDeleteGroups, "", onGroup(opRemove), func(x *accessEnv) {
		x.do(&message.DeleteGroupsRequest{GroupsNames: []string{x.testedGroup, x.otherGroup}})
	}},
	{message.KeyElectLeaders, "", onCluster(opAlter), accessElectLeaders},
	{message.KeyAlterPartitionReassignments, "", onCluster(opAlter), accessReassign},
	{message.KeyListPartitionReassignments, "", onCluster(opDescribe), func(x *accessEnv) { x.do(&message.ListPartitionReassignmentsRequest{TimeoutMs: 10_000}) }},
	{message.KeyOffsetDelete, "", bothGrants(onGroup(opRemove), onTopic(opRead)), accessOffsetDelete},
	{message.KeyDescribeClientQuotas, "", onCluster(opDescribeConfigs), func(x *accessEnv) {
		x.do(&message.DescribeClientQuotasRequest{Components: []quotaComponent{{EntityType: "user", Match: ptr(x.unique("u"))}}})
	}},
	{message.KeyAlterClientQuotas, "", onCluster(opAlterConfigs), accessAlterQuotas},
	{message.KeySASLAuthenticate, "", nil, func(x *accessEnv) { x.do(&message.SASLAuthenticateRequest{}) }},
	{message.KeyDescribeUserScramCredentials, "", onCluster(opDescribe), func(x *accessEnv) {
		x.do(&message.DescribeUserScramCredentialsRequest{Users: []message.DescribeUserScramCredentialsRequestUser{{Name: x.unique("a")}}})
	}},
	{message.KeyAlterUserScramCredentials, "", onCluster(opAlter), accessScram},
	{message.KeyDescribeQuorum, "", onCluster(opDescribe), accessDescribeQuorum},
	{message.KeyUpdateFeatures, "", onCluster(opAlter), accessUpdateFeatures},
	{message.KeyDescribeCluster, "", onCluster(opDescribe), func(x *accessEnv) {
		x.do(&message.DescribeClusterRequest{IncludeClusterAuthorizedOperations: true, EndpointType: 1})
	}},
	{message.KeyDescribeCluster, "alter", onCluster(opAlter), func(x *accessEnv) {
		x.do(&message.DescribeClusterRequest{IncludeClusterAuthorizedOperations: true, EndpointType: 1, IncludeFencedBrokers: true})
	}},
	{message.KeyUnregisterBroker, "", onCluster(opAlter), func(x *accessEnv) { x.do(&message.UnregisterBrokerRequest{BrokerID: 77}) }},
	{message.KeyDescribeProducers, "", onTopic(opRead), accessDescribeProducers},
	{message.KeyListConfigResources, "", onCluster(opDescribeConfigs), func(x *accessEnv) { x.do(&message.ListConfigResourcesRequest{ResourceTypes: []int8{resourceTopic}}) }},
	{message.KeyDescribeTopicPartitions, "", onTopic(opDescribe), accessDescribeTopicPartitions},
	{message.KeyAddRaftVoter, "", onCluster(opAlter), func(x *accessEnv) {
		x.do(newAddVoterRequest(x.env, 77, wire.UUID(unknownID), func(m *message.AddRaftVoterRequest) { m.ClusterID = ptr("elsewhere") }))
	}},
	{message.KeyRemoveRaftVoter, "", onCluster(opAlter), func(x *accessEnv) {
		x.do(newRemoveVoterRequest(x.env, 77, wire.UUID(unknownID), func(m *message.RemoveRaftVoterRequest) { m.ClusterID = ptr("elsewhere") }))
	}},
}, slices.Concat(transactionCases, shareAccessCases, streamsAccessCases)...)

// accessDifferences has the cases in which kraftgo responds otherwise than Kafka under ACLs, and
// why it does. The pattern [ap]* matches the states "allowed" and "prefixed".
var accessDifferences = []difference{
	{"the response to AddPartitionsToTxn has the topics in the order of the request; in Kafka's response, topics with the same error are together", []string{"AddPartitionsToTxn/[ap]*"}},
	{
		"the response to FindCoordinator waits until the topic __transaction_state exists; Kafka responds with COORDINATOR_NOT_AVAILABLE, and creates it afterwards",
		[]string{"FindCoordinator-transaction/allowed"},
	},
	{
		"the state of a share group is with its group; Kafka responds with COORDINATOR_NOT_AVAILABLE until it has created the topic __share_group_state",
		[]string{"FindCoordinator-share/allowed"},
	},
	{assignmentAtOnce, []string{"ShareGroupHeartbeat/[ap]*"}},
	{
		"a heartbeat on an older connection than the member's last one may be late, so it is refused once with an error after which clients retry; Kafka accepts it",
		[]string{"StreamsGroupHeartbeat-group-only/[ap]*"},
	},
	{"the refusal for a topic that the client may not describe has no topic id; Kafka's has it, and so reveals that the topic exists", []string{"AlterShareGroupOffsets/[ap]*"}},
	{
		"if a Metadata request creates a topic, the response already has this topic; Kafka responds with UNKNOWN_TOPIC_OR_PARTITION, and creates the topic afterwards",
		[]string{"Metadata-create/[ap]*", "Metadata-create-on-cluster/[ap]*"},
	},
}
