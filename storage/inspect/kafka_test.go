package inspect

import (
	"testing"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// testdata/kafka-4.4 has log directories of an Apache Kafka 4.4.0 broker, without the one of its
// metadata log. kafkaKilled was copied after the broker had been killed. Then the broker was
// started twice, written to, and stopped, and kafkaClean was copied. The partitions are:
//
//   - mixed-0: batches with each codec, headers, null keys and values, a producer without an id,
//     and two transactional producers whose transactions overlap. It has two segments;
//   - table-0: compacted, so that 99 of the first 100 offsets have no record any more;
//   - __consumer_offsets-0: groups of both protocols, one of them deleted, and offsets that a
//     transaction has committed;
//   - __transaction_state-0.
//
// The zeros at the end of the killed broker's index files were shortened.
const (
	kafkaClean  = "testdata/kafka-4.4/clean"
	kafkaKilled = "testdata/kafka-4.4/killed"
)

// A check finds nothing in what Kafka has written, neither after a clean stop nor after a kill.
func TestKafkasDirectoriesAreWhole(t *testing.T) {
	for dir, want := range map[string]Report{
		kafkaClean:  {Directory: "/d", IsKafka: true, Partitions: 4, Segments: 6, Batches: 115, Bytes: 14199},
		kafkaKilled: {Directory: "/d", IsKafka: true, WasKilled: true, Partitions: 4, Segments: 6, Batches: 112, Bytes: 13794},
	} {
		found, got := checkPath(t, loadDirectory(t, dir), "/d")
		if len(found) > 0 || got != want {
			t.Errorf("%s: found %+v and %+v; want nothing and %+v", dir, found, got, want)
		}
	}
}

// If two partitions of a topic have different topic ids, one of them has the files of another
// topic. Kafka would delete these files.
func TestPartitionsOfATopicHaveOneID(t *testing.T) {
	fsys := loadDirectory(t, kafkaClean)
	other := fsys.Copy()
	if err := other.Rename("/d/table-0", "/d/mixed-1"); err != nil {
		t.Fatal(err)
	}
	// This file names table-0. The check would otherwise find that this partition is missing.
	remove(t, other, "/d/"+format.RecoveryPointFile)
	found, _ := checkPath(t, other, "/d")
	if got, want := describe(found), "wrong-owner mixed-1/partition.metadata\n"; got != want {
		t.Errorf("found\n%swant\n%s", got, want)
	}
	// Kafka's file does not have the partition, so the check can only compare the topic ids.
	if b, err := vfs.ReadFile(fsys, "/d/mixed-0/"+format.OwnerFile, 100); err != nil || len(b) != 43 {
		t.Errorf("partition.metadata has %d bytes, %v; want 43, for the version and the topic id alone", len(b), err)
	}
}
