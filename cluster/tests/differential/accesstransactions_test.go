package differential

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// awaitTransactions waits until the broker coordinates transactions.
func awaitTransactions(x *accessEnv) {
	name := x.unique("other")
	repeatUntil(x.admin, &message.FindCoordinatorRequest{KeyType: 1, CoordinatorKeys: []string{name}}, 4, func(a *message.FindCoordinatorResponse) bool {
		return a.Coordinators[0].ErrorCode == wire.ErrNone
	})
	repeatUntil(x.admin, &message.InitProducerIDRequest{TransactionalID: &name, TransactionTimeoutMs: 60_000, ProducerID: -1, ProducerEpoch: -1}, 5, func(a *message.InitProducerIDResponse) bool {
		return a.ErrorCode == wire.ErrNone
	})
}

func accessAddPartitions(x *accessEnv) {
	awaitTransactions(x)
	m := &message.AddPartitionsToTxnRequest{V3AndBelowTransactionalID: x.unique("txn"), V3AndBelowProducerID: 5}
	for _, t := range x.topics() {
		m.V3AndBelowTopics = append(m.V3AndBelowTopics, message.AddPartitionsToTxnRequestTopic{Name: t.name, Partitions: []wire.Partition{0}})
	}
	x.doVersion(m, 3)
	m.V3AndBelowTopics = m.V3AndBelowTopics[:1]
	x.doVersion(m, 3)
}

func accessAddPartitionsForBrokers(x *accessEnv) {
	awaitTransactions(x)
	x.do(&message.AddPartitionsToTxnRequest{Transactions: []message.AddPartitionsToTxnRequestTransaction{{
		TransactionalID: x.unique("txn"), ProducerID: 5, Topics: []message.AddPartitionsToTxnRequestTopic{{Name: x.testedTopic.name, Partitions: []wire.Partition{0}}},
	}}})
}

func accessAddOffsets(x *accessEnv) {
	awaitTransactions(x)
	x.do(&message.AddOffsetsToTxnRequest{TransactionalID: x.unique("txn"), ProducerID: 5, GroupID: x.testedGroup})
	x.do(&message.AddOffsetsToTxnRequest{TransactionalID: x.unique("txn"), ProducerID: 5, GroupID: x.otherGroup})
}

func accessEndTxn(x *accessEnv) {
	awaitTransactions(x)
	x.do(&message.EndTxnRequest{TransactionalID: x.unique("txn"), ProducerID: 5, Committed: true})
}

func accessTxnOffsetCommit(x *accessEnv) {
	awaitTransactions(x)
	m := &message.TxnOffsetCommitRequest{TransactionalID: x.unique("txn"), GroupID: x.testedGroup, ProducerID: 5, GenerationIDOrMemberEpoch: -1}
	// The first topic, for which the client has ACLs, is left out: the error for it does not depend
	// on the ACLs alone, but also on the state of the transaction.
	for _, t := range x.topics()[1:] {
		m.Topics = append(m.Topics, message.TxnOffsetCommitRequestTopic{Name: t.name, TopicID: t.id, Partitions: []message.TxnOffsetCommitRequestPartition{{CommittedOffset: 1, CommittedLeaderEpoch: -1}}})
	}
	x.do(m)
	x.doVersion(m, 5)
	m.GroupID = x.otherGroup
	x.do(m)
}

func accessWriteTxnMarkers(x *accessEnv) {
	x.do(&message.WriteTxnMarkersRequest{Markers: []message.WriteTxnMarkersRequestMarker{{
		ProducerID: 5, Topics: []message.WriteTxnMarkersRequestTopic{{Name: x.missing, PartitionIndexes: []wire.Partition{0}}},
	}}})
}

func accessDescribeTransactions(x *accessEnv) {
	awaitTransactions(x)
	x.do(&message.DescribeTransactionsRequest{TransactionalIDs: []string{x.unique("txn"), x.unique("other")}})
}

func accessListTransactions(x *accessEnv) {
	awaitTransactions(x)
	// Look only for the transactional id that awaitTransactions has used in this case. With an ACL
	// for all names, the response also has the transactional ids of earlier cases.
	a := roundTrip[*message.ListTransactionsResponse](x.env, &message.ListTransactionsRequest{DurationFilter: -1}, 2)
	x.note("%v", a.ErrorCode)
	for _, s := range a.TransactionStates {
		if s.TransactionalID == x.unique("other") {
			x.note("lists the transactional id")
		}
	}
}

// transactionCases are the cases of the requests about transactions.
var transactionCases = []accessCase{
	{message.KeyAddPartitionsToTxn, "", bothGrants(onTransactionalID(opWrite), onTopic(opWrite)), accessAddPartitions},
	{message.KeyAddPartitionsToTxn, "only-topic", onTopic(opWrite), accessAddPartitions},
	{message.KeyAddPartitionsToTxn, "for-brokers", onCluster(opClusterAction), accessAddPartitionsForBrokers},
	{message.KeyAddOffsetsToTxn, "", bothGrants(onTransactionalID(opWrite), onGroup(opRead)), accessAddOffsets},
	{message.KeyEndTxn, "", onTransactionalID(opWrite), accessEndTxn},
	{message.KeyTxnOffsetCommit, "", func(x *accessEnv) []grant {
		return append(onTransactionalID(opWrite)(x), bothGrants(onGroup(opRead), onTopic(opRead))(x)...)
	}, accessTxnOffsetCommit},
	{message.KeyTxnOffsetCommit, "only-group", bothGrants(onGroup(opRead), onTopic(opRead)), accessTxnOffsetCommit},
	{message.KeyWriteTxnMarkers, "", onCluster(opClusterAction), accessWriteTxnMarkers},
	{message.KeyWriteTxnMarkers, "alter", onCluster(opAlter), accessWriteTxnMarkers},
	{message.KeyDescribeTransactions, "", onTransactionalID(opDescribe), accessDescribeTransactions},
	{message.KeyListTransactions, "", func(x *accessEnv) []grant { return []grant{{aclTransactionalID, x.unique("other"), opDescribe}} }, accessListTransactions},
}
