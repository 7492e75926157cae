package records

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// No client hashes a null key, and only librdkafka treats an empty key as null.
func TestNullAndEmptyKeysGoWhereClientsSendThem(t *testing.T) {
	for name, hashesEmptyKey := range map[string]bool{"": true, "murmur2": true, "CRC32": false, "fnv1a": true} {
		chosen, err := ParsePartitioner(name)
		if err != nil {
			t.Fatal(err)
		}
		isSpread := func(key []byte) bool {
			p, r := chosen.ForTopic("t"), &kgo.Record{Key: key, Partition: AnyPartition}
			first := p.Partition(r, 12)
			p.(kgo.TopicPartitionerOnNewBatch).OnNewBatch()
			return p.Partition(r, 12) != first && !p.RequiresConsistency(r)
		}
		if null, empty := isSpread(nil), isSpread([]byte{}); !null || empty == hashesEmptyKey {
			t.Errorf("%q spreads null keys: %v, and empty keys: %v; want true and %v", name, null, empty, !hashesEmptyKey)
		}
	}
}
