package records

import (
	"encoding/binary"
	"hash/crc32"
	"hash/fnv"
	"math"
)

// Partitioners has a function for each value of --partitioner. The function returns the partition
// that clients with this hash choose for a key.
var Partitioners = map[string]func(key []byte, partitions int) int32{
	"murmur2": func(key []byte, partitions int) int32 { return int32(murmur2(key)&math.MaxInt32) % int32(partitions) },
	"crc32":   func(key []byte, partitions int) int32 { return int32(crc32.ChecksumIEEE(key) % uint32(partitions)) },
	"fnv1a": func(key []byte, partitions int) int32 {
		h := fnv.New32a()
		h.Write(key) //nolint:errcheck // a hash returns no error
		return max(int32(h.Sum32())%int32(partitions), -(int32(h.Sum32()) % int32(partitions)))
	},
	"kafkajs-legacy": func(key []byte, partitions int) int32 {
		return (legacyKafkaJSHash(key) & math.MaxInt32) % int32(partitions)
	},
	// Unlike Java, this client keeps the highest bit of the hash.
	"platformatic": func(key []byte, partitions int) int32 { return int32(murmur2(key) % uint32(partitions)) },
}

// PartitionerNames lists the keys of Partitioners for people.
const PartitionerNames = "murmur2, crc32, fnv1a, kafkajs-legacy or platformatic"

// PartitionerClients says which clients use each of the Partitioners.
const PartitionerClients = `murmur2         Java, franz-go, kafka-python, aiokafka, KafkaJS 2, and Confluent's JavaScript client with a kafkaJS block
crc32           librdkafka and the other clients that build on it, such as Confluent's for Python, .NET and Go
fnv1a           Sarama, and kafka-go with its balancer Hash; by default, kafka-go ignores keys
kafkajs-legacy  KafkaJS 1, and KafkaJS 2 with its LegacyPartitioner
platformatic    Platformatic's client, unless it has its compatibilityPartitioner, which is murmur2`

// The constants of MurmurHash2, with the seed of Kafka's clients.
const (
	murmurSeed   = 0x9747b28c
	murmurFactor = 0x5bd1e995
)

// murmur2 returns all 32 bits of the hash. The client library has only the lower 31.
func murmur2(key []byte) uint32 {
	h := murmurSeed ^ uint32(len(key))
	for ; len(key) >= 4; key = key[4:] {
		k := binary.LittleEndian.Uint32(key) * murmurFactor
		h = h*murmurFactor ^ (k^k>>24)*murmurFactor
	}
	if len(key) > 0 {
		h = (h ^ paddedWord(key)) * murmurFactor
	}
	h = (h ^ h>>13) * murmurFactor
	return h ^ h>>15
}

// legacyKafkaJSHash is murmur2 with the two mistakes of KafkaJS 1. It multiplies in floating point,
// which loses the low bits, and it mixes the last bytes of a key in twice.
func legacyKafkaJSHash(key []byte) int32 {
	scramble := func(n uint32) uint32 { return uint32(int64(float64(int32(n)) * murmurFactor)) }
	h := murmurSeed ^ uint32(len(key))
	for i := 0; i < len(key); i += 4 {
		k := scramble(paddedWord(key[i:]))
		h = scramble(h) ^ scramble(k^k>>24)
	}
	if rest := len(key) % 4; rest > 0 {
		h = scramble(h ^ paddedWord(key[len(key)-rest:]))
	}
	h = scramble(h ^ h>>13)
	return int32(h ^ h>>15)
}

// paddedWord returns the first four bytes as a little-endian number. Missing bytes count as zeros.
func paddedWord(b []byte) uint32 {
	var word [4]byte
	copy(word[:], b)
	return binary.LittleEndian.Uint32(word[:])
}
