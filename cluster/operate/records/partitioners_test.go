package records

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// For each hash that --partitioner can name, the computed partition of a key is the one to which
// clients with this hash send the key. The wanted values come from the Java client, from zlib, and
// from franz-go's hasher for Sarama.
func TestPartitionOfAKey(t *testing.T) {
	for name, want := range map[string][3]int32{ // the partitions of the keys below, in a topic with 12
		"murmur2": {4, 9, 6},
		"crc32":   {int32(0xe8b7be43 % 12), int32(0x3610a686 % 12), int32(0xcbf43926 % 12)},
		"fnv1a":   {0, 3, 0},
	} {
		for i, key := range []string{"a", "hello", "123456789"} {
			if got := Partitioners[name]([]byte(key), 12); got != want[i] {
				t.Errorf("%s puts %q into partition %d, want %d", name, key, got, want[i])
			}
		}
	}
}

// The wanted values come from running the partitioners of KafkaJS 1.16.0 and @platformatic/kafka 1.35.0
// for 1,000 partitions.
func TestHashesOfJavaScriptClients(t *testing.T) {
	keys := []string{"", "a", "ab", "abc", "abcd", "hello", "123456789", "customer-0000004711", "gr\u00f6\u00dfe\u20ac", "\xff\xfe\xfd\xfc\xfb\xfa\xf9"}
	for name, want := range map[string]struct {
		partitions []int32
		sum        int32 // of the partitions of 100,000 further keys
	}{
		"kafkajs-legacy": {[]int32{684, 815, 235, 907, 264, 884, 153, 250, 245, 244}, 49970858},
		"platformatic":   {[]int32{681, 172, 434, 107, 748, 229, 214, 944, 536, 949}, 49825836},
	} {
		for i, key := range keys {
			if got := Partitioners[name]([]byte(key), 1000); got != want.partitions[i] {
				t.Errorf("%s puts %q into partition %d, want %d", name, key, got, want.partitions[i])
			}
		}
		sum := int32(0)
		for i := range 100_000 {
			sum += Partitioners[name](fmt.Append(nil, "key-", i*7919), 1000)
		}
		if sum != want.sum {
			t.Errorf("%s: the sum of the partitions is %d, want %d", name, sum, want.sum)
		}
	}
}

func FuzzMurmur2AgreesWithTheClientLibrary(f *testing.F) {
	for length := range 10 {
		f.Add([]byte("\xfe\x80key\xff-4711")[:length], uint16(999))
	}
	library := kgo.StickyKeyPartitioner(nil).ForTopic("")
	f.Fuzz(func(t *testing.T, key []byte, lastPartition uint16) {
		count := int(lastPartition) + 1
		want := library.Partition(&kgo.Record{Key: append([]byte{}, key...)}, count)
		if got := Partitioners["murmur2"](key, count); int(got) != want {
			t.Errorf("%q is in partition %d of %d, want %d", key, got, count, want)
		}
	})
}
