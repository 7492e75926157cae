package wire

import (
	"encoding/base64"
	"fmt"
	"strconv"
)

// Offset is the position of a record in a partition, from 0. An end offset is one past the last
// record.
type Offset int64

// LeaderEpoch counts the leaders of one partition, from 0. NoLeaderEpoch (-1) stands for an unknown
// leader epoch.
type LeaderEpoch int32

// NoLeaderEpoch is the leader epoch of a batch, request or response without one.
const NoLeaderEpoch LeaderEpoch = -1

// EpochStart is the offset at which the records of one leader epoch begin in a log. They end where
// the next epoch starts.
type EpochStart struct {
	Epoch LeaderEpoch `json:"Epoch"`
	Start Offset      `json:"Start"`
}

// PartitionEpoch counts the changes of a partition's registration (leader, ISR, replicas) in the
// metadata, from 0.
type PartitionEpoch int32

// BrokerID identifies a broker, from 0. NoBroker (-1) stands for none.
type BrokerID int32

// NoBroker is the leader id of a partition without a leader, and the replica id in a consumer's
// fetch request.
const NoBroker BrokerID = -1

// BrokerEpoch identifies one registration of a broker. It is the index of that registration in the
// metadata log.
type BrokerEpoch int64

// Index is a position in the metadata log (a raft index), from 1. 0 stands for none.
type Index uint64

// Term is a Raft term. Kafka's responses have the term as the controller epoch.
type Term uint64

// ProducerID identifies an idempotent or transactional producer, from 0. NoProducerID (-1) stands
// for none.
type ProducerID int64

// NoProducerID is the producer id of a batch that is not idempotent.
const NoProducerID ProducerID = -1

// ProducerEpoch counts the instances of a producer that use the same producer id, from 0 to 32767.
type ProducerEpoch int16

// Sequence is the number of a record among those that a producer has written to a partition. The
// number after 2147483647 is 0. NoSequence (-1) stands for none.
type Sequence int32

// NoSequence is the base sequence of a batch that is not idempotent.
const NoSequence Sequence = -1

// Partition is the number of a partition within its topic, from 0.
type Partition int32

// Timestamp is a record's time in milliseconds since 1970 UTC. NoTimestamp (-1) stands for none.
type Timestamp int64

// NoTimestamp is the time of a batch or record without one (message format 0).
const NoTimestamp Timestamp = -1

// APIKey is the number of a kind of request.
type APIKey int16

// UUID is an identifier of 16 bytes. Its text form is Kafka's: URL-safe base64 without padding.
type UUID [16]byte

// TopicID identifies a topic. A topic that is deleted and created again gets another id.
type TopicID = UUID

// IsZero reports whether u is all zero, which stands for no id.
func (u UUID) IsZero() bool { return u == UUID{} }

// String returns the text form, which has 22 characters.
func (u UUID) String() string { return base64.RawURLEncoding.EncodeToString(u[:]) }

// ParseUUID parses the text form that String returns.
func ParseUUID(s string) (UUID, error) {
	var u UUID
	b, err := base64.RawURLEncoding.DecodeString(s)
	if err != nil || len(b) != len(u) {
		return u, fmt.Errorf("uuid %q: want 22 characters of URL-safe base64", s)
	}
	copy(u[:], b)
	return u, nil
}

// TopicPartition identifies a partition by the name of its topic.
type TopicPartition struct {
	Topic     string
	Partition Partition
}

// String returns "topic-partition", which is also the name of the partition's directory.
func (t TopicPartition) String() string { return t.Topic + "-" + strconv.Itoa(int(t.Partition)) }

// TopicIDPartition identifies a partition by the id of its topic.
type TopicIDPartition struct {
	Topic     TopicID   `json:"Topic"`
	Partition Partition `json:"Partition"`
}
