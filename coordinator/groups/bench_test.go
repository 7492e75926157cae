package groups

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/record"
)

// generatedLog is a log of batches of the same length. Each has one committed offset.
type generatedLog struct {
	shardtest.Log
	raw        []byte
	batchBytes int // of a batch
}

func (l *generatedLog) Read(_ wire.TopicIDPartition, from wire.Offset, maxBytes int) ([]byte, error) {
	at := int(from) * l.batchBytes
	return l.raw[at:min(len(l.raw), at+maxBytes/l.batchBytes*l.batchBytes)], nil
}

func (l *generatedLog) Compacted(wire.TopicIDPartition) logcopy.Compaction {
	return logcopy.Compaction{}
}
func (l *generatedLog) EpochBefore(wire.TopicIDPartition, wire.Offset) wire.LeaderEpoch { return 1 }

// BenchmarkApply measures how fast a log of committed offsets is applied to an empty store.
func BenchmarkApply(b *testing.B) {
	const commits = 200_000
	l := &generatedLog{}
	var builder batch.Builder
	for i := range wire.Offset(commits) {
		builder.Reset(batch.Template{BaseOffset: i, LeaderEpoch: 1})
		key := record.OffsetCommitKey{Group: fmt.Sprintf("group-%02d", i%100), Topic: "topic", Partition: wire.Partition(i / 100 % 10)}
		value := record.OffsetCommitValue{Offset: i, TopicID: offsetsTopicID}
		if err := builder.Append(0, record.AppendKey(nil, &key), record.Append(nil, &value, 4), nil); err != nil {
			b.Fatal(err)
		}
		encoded, err := builder.Finish()
		if err != nil {
			b.Fatal(err)
		}
		l.raw, l.batchBytes = append(l.raw, encoded...), len(encoded)
	}
	b.SetBytes(int64(len(l.raw)))
	for b.Loop() {
		store, err := kv.OpenFS("offsets", vfs.NewMem())
		if err != nil {
			b.Fatal(err)
		}
		c := New(Options{Journal: l, Store: store, Partitions: func() int { return 1 }, Topic: func(string) wire.TopicID { return offsetsTopicID }})
		c.StartLeading(wire.TopicIDPartition{Topic: offsetsTopicID}, 2)
		loaded := make(chan struct{})
		c.driver.Post(func(shard.Machine) { close(loaded) })
		<-loaded
		c.Close()
		if applied, err := store.Partition(kv.ConsumerOffsets, 0).Applied(); err != nil || applied.Next != commits {
			b.Fatalf("applied the log up to %d (%v), want %d", applied.Next, err, commits)
		}
		if err := store.Close(); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(commits*b.N)/b.Elapsed().Seconds(), "commits/s")
}
