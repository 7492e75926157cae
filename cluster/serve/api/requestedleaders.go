package api

import (
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// requestedLeaders returns the brokers that a Metadata response may name as leaders. With all, the
// request is for all topics.
func requestedLeaders(image *metadata.Image, requested []message.MetadataRequestTopic, all bool) (leaders []wire.BrokerID) {
	// The partitions of a large response are read only in its turn.
	if isExpensiveMetadata(image, requested, all) {
		for _, b := range image.Unfenced() {
			leaders = append(leaders, b.Broker)
		}
		return leaders
	}
	add := func(t *metadata.Topic) bool {
		if t != nil {
			for i := range t.Partitions {
				leaders = appendLeader(leaders, &t.Partitions[i])
			}
		}
		return true
	}
	if all {
		image.Topics(add)
	}
	for _, q := range requested {
		if isRequestedByID(q) {
			add(image.TopicByID(q.TopicID))
		} else {
			add(image.Topic(*q.Name))
		}
	}
	return leaders
}

// requestedCoordinators returns the brokers that a FindCoordinator response may name.
func requestedCoordinators(image *metadata.Image, m *message.FindCoordinatorRequest, version int16) (leaders []wire.BrokerID) {
	t := image.Topic(control.OffsetsTopic)
	if m.KeyType == coordinatorTransaction {
		t = image.Topic(control.TransactionTopic)
	}
	if t == nil {
		return nil
	}
	keys := m.CoordinatorKeys
	if version < 4 {
		keys = []string{m.Key}
	}
	for _, key := range keys {
		if m.KeyType == coordinatorShare {
			key, _ = groupOfShareKey(key) // findCoordinator refuses an invalid key
		}
		leaders = appendLeader(leaders, &t.Partitions[shard.PartitionOf(key, len(t.Partitions))])
	}
	return leaders
}

// appendLeader appends the leader of a partition, unless it is listed already.
func appendLeader(leaders []wire.BrokerID, p *metadata.PartitionInfo) []wire.BrokerID {
	if slices.Contains(leaders, p.Leader) {
		return leaders
	}
	return append(leaders, p.Leader)
}
