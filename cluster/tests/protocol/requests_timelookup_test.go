package protocol

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A look-up by time finds the first record that has this timestamp or a later one, and is not
// deleted. This also holds if the log begins in the middle of a batch. In this test, the only
// record of that batch that is late enough is deleted. So the look-up must go on to the next batch.
func TestLookUpByTimeGoesPastDeletedRecords(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	nodetest.CreateTopic(t, n, "t", 1, nil)
	c := nodetest.DialRaw(t, n)
	// Two batches of records with values of 10 bytes. The record at offset 3 has timestamp 100, and
	// the one at offset 10 has 200.
	c.Produce("t", 10, 1, 1, 1, 100, 1, 1, 1, 1, 1, 1)
	c.Produce("t", 10, 200)
	// offsetAt looks up the offset for a time.
	offsetAt := func(time int64) wire.Offset {
		t.Helper()
		var a message.ListOffsetsResponse
		c.RoundTrip(5, &message.ListOffsetsRequest{ReplicaID: wire.NoBroker, Topics: []message.ListOffsetsRequestTopic{
			{Name: "t", Partitions: []message.ListOffsetsRequestPartition{{CurrentLeaderEpoch: wire.NoLeaderEpoch, Timestamp: time}}},
		}}, &a)
		if code := a.Topics[0].Partitions[0].ErrorCode; code != wire.ErrNone {
			t.Fatalf("look up time %d: got %s, want no error", time, code)
		}
		return a.Topics[0].Partitions[0].Offset
	}
	if got := offsetAt(80); got != 3 {
		t.Errorf("time 80: offset %d, want 3", got)
	}
	var deleted message.DeleteRecordsResponse
	c.RoundTrip(1, &message.DeleteRecordsRequest{TimeoutMs: 10_000, Topics: []message.DeleteRecordsRequestTopic{
		{Name: "t", Partitions: []message.DeleteRecordsRequestPartition{{Offset: 5}}},
	}}, &deleted)
	if code := deleted.Topics[0].Partitions[0].ErrorCode; code != wire.ErrNone {
		t.Fatalf("delete records: got %s, want no error", code)
	}
	for time, want := range map[int64]wire.Offset{1: 5, 80: 10, 200: 10, 201: -1} {
		if got := offsetAt(time); got != want {
			t.Errorf("time %d: offset %d, want %d", time, got, want)
		}
	}
}

// The answer would have a time that no record has, or the offset of another record.
func TestLookUpByTimeRefusesADamagedBatch(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, map[string]string{"cluster.disk.scrub.ms": "0"})
	nodetest.CreateTopic(t, n, "t", 1, nil)
	c := nodetest.DialRaw(t, n)
	c.Produce("t", 10, 100, 200)
	f, err := os.OpenFile(filepath.Join(n.Dir(), "logs", "t-0", "00000000000000000000.log"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	const inBaseTimestamp = 33
	if _, err := f.WriteAt([]byte{1}, inBaseTimestamp); err != nil {
		t.Fatal(err)
	}
	var a message.ListOffsetsResponse
	c.RoundTrip(5, &message.ListOffsetsRequest{ReplicaID: wire.NoBroker, Topics: []message.ListOffsetsRequestTopic{
		{Name: "t", Partitions: []message.ListOffsetsRequestPartition{{CurrentLeaderEpoch: wire.NoLeaderEpoch, Timestamp: 150}}},
	}}, &a)
	if p := a.Topics[0].Partitions[0]; p.ErrorCode != wire.ErrKafkaStorageError {
		t.Fatalf("got %+v, want KAFKA_STORAGE_ERROR", p)
	}
	wait.Until(t, "the corruption is found", func() bool { return nodetest.Metric(t, n, "kraftgo_log_damage_found_total") == 1 })
}

// max.message.bytes limits the compressed size of a batch. So a batch is accepted even if its
// records have forty megabytes, and a look-up by time must find each of them.
func TestLookUpByTimeInALargeCompressedBatch(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	nodetest.CreateTopic(t, n, "t", 1, nil)
	c := nodetest.Client(t, n, kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerBatchMaxBytes(64<<20), kgo.ProducerLinger(time.Minute))
	for i := range 40 {
		c.Produce(nodetest.Context(t), &kgo.Record{Topic: "t", Value: make([]byte, 1<<20), Timestamp: time.UnixMilli(int64(1000 + i))}, func(_ *kgo.Record, err error) {
			if err != nil {
				t.Error(err)
			}
		})
	}
	if err := c.Flush(nodetest.Context(t)); err != nil {
		t.Fatal(err)
	}
	for at, want := range map[int64]int64{1: 0, 1000: 0, 1025: 25, 1039: 39} {
		offsets, err := kadm.NewClient(c).ListOffsetsAfterMilli(nodetest.Context(t), at, "t")
		if o, _ := offsets.Lookup("t", 0); err != nil || o.Err != nil || o.Offset != want {
			t.Errorf("time %d: offset %d, %v, %v; want %d", at, o.Offset, o.Err, err, want)
		}
	}
}
