package records

import (
	"hash/crc32"
	"hash/fnv"

	"github.com/twmb/franz-go/pkg/kgo"
)

// javaPartitioner is made once, since that takes 8 microseconds. It has no state for keys that are not null.
var javaPartitioner = kgo.StickyKeyPartitioner(nil).ForTopic("")

// Partitioners has a function for each value of --partitioner. The function returns the partition
// that clients with this hash choose for a key.
var Partitioners = map[string]func(key []byte, partitions int) int32{
	"murmur2": func(key []byte, partitions int) int32 {
		if key == nil {
			key = []byte{}
		}
		return int32(javaPartitioner.Partition(&kgo.Record{Key: key}, partitions))
	},
	"crc32": func(key []byte, partitions int) int32 { return int32(crc32.ChecksumIEEE(key) % uint32(partitions)) },
	"fnv1a": func(key []byte, partitions int) int32 {
		h := fnv.New32a()
		h.Write(key) //nolint:errcheck // a hash returns no error
		return max(int32(h.Sum32())%int32(partitions), -(int32(h.Sum32()) % int32(partitions)))
	},
}

// PartitionerNames lists the keys of Partitioners for people.
const PartitionerNames = "murmur2 (Java, franz-go, KafkaJS), crc32 (librdkafka and what builds on it) or fnv1a (Sarama, kafka-go)"
