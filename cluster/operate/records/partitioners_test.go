package records

import "testing"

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
