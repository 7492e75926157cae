package records

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Partitioner returns the partition to which some clients send a key. If isHashed is false, they
// send the record to any partition. A nil Partitioner means that the user has chosen none.
//
// It is also a [kgo.Partitioner], which leaves a record in its partition unless that is
// [AnyPartition]. A nil one hashes with murmur2 there.
type Partitioner func(key []byte, partitions int) (partition int32, isHashed bool)

// DefaultPartitioner is the key of [Partitioners] for writers without --partitioner.
const DefaultPartitioner = "murmur2"

// ParsePartitioner returns the Partitioner for a value of --partitioner, and nil for "".
func ParsePartitioner(name string) (Partitioner, error) {
	known := strings.ToLower(name)
	switch {
	case name == "":
		return nil, nil
	case Partitioners[known] == nil:
		return nil, fmt.Errorf("--partitioner %s: want %s", name, PartitionerNames)
	}
	return newPartitioner(known), nil
}

func newPartitioner(name string) Partitioner {
	hash := Partitioners[name]
	// Java and Sarama hash an empty key. The default of librdkafka, consistent_random, treats it as null.
	hashesEmptyKey := name != "crc32"
	return func(key []byte, partitions int) (int32, bool) {
		if key == nil || len(key) == 0 && !hashesEmptyKey {
			return AnyPartition, false
		}
		return hash(key, partitions), true
	}
}

// Hashes reports whether the user has chosen a partitioner, and a key decides the partition with it.
func (p Partitioner) Hashes(key []byte) bool {
	if p == nil {
		return false
	}
	_, isHashed := p(key, 1)
	return isHashed
}

// ForTopic implements [kgo.Partitioner].
func (p Partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	if p == nil {
		p = newPartitioner(DefaultPartitioner)
	}
	return topicPartitioner{byKey: p, sticky: kgo.StickyPartitioner().ForTopic(topic)}
}

type topicPartitioner struct {
	byKey  Partitioner
	sticky kgo.TopicPartitioner // for records that may go to any partition
}

// RequiresConsistency implements [kgo.TopicPartitioner]. With false, the client would number only
// the partitions that have a leader.
func (p topicPartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition != AnyPartition || p.byKey.Hashes(r.Key)
}

// Partition implements [kgo.TopicPartitioner].
func (p topicPartitioner) Partition(r *kgo.Record, n int) int {
	if r.Partition != AnyPartition {
		return int(r.Partition) // the record fails if the partition does not exist
	}
	if partition, isHashed := p.byKey(r.Key, n); isHashed {
		return int(partition)
	}
	return p.sticky.Partition(r, n)
}

// OnNewBatch implements [kgo.TopicPartitionerOnNewBatch], so that the next batch of records without
// a key goes to another partition.
func (p topicPartitioner) OnNewBatch() {
	if sticky, ok := p.sticky.(kgo.TopicPartitionerOnNewBatch); ok {
		sticky.OnNewBatch()
	}
}
