package api

import (
	"testing"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A request for the offset of the largest timestamp returns a record which consumers can read, even
// if the log begins within a batch. The records of this batch before the log start are deleted.
func TestTheLargestTimestampIsNotThatOfADeletedRecord(t *testing.T) {
	b := newTestBroker(t)
	b.create("t")
	p := b.Partitions.PartitionByName("t", 0)
	var builder batch.Builder
	for _, times := range [][]wire.Timestamp{{900, 400, 600, 600, 500}, {550, 100}} { // of the records of two batches
		builder.Reset(batch.Template{})
		for _, at := range times {
			if err := builder.Append(at, nil, []byte("v"), nil); err != nil {
				t.Fatal(err)
			}
		}
		raw, err := builder.Finish()
		if err != nil {
			t.Fatal(err)
		}
		if _, code, err := p.Log().AppendAsLeader(storage.Append{Batches: raw}); code != wire.ErrNone || err != nil {
			t.Fatalf("append: code %v and error %v, want none", code, err)
		}
	}
	// The log start moves from 0 to 6. For each log start, the list has the offset that the
	// response must have. Of two records with the largest timestamp, the first counts. From log
	// start 4 on, the largest timestamp is in the second batch.
	for start, want := range []wire.Offset{0, 2, 2, 3, 5, 5, 6} {
		if _, err := p.Log().SetLogStart(wire.Offset(start)); err != nil {
			t.Fatal(err)
		}
		m := &message.ListOffsetsRequest{ReplicaID: debuggingID, Topics: []message.ListOffsetsRequestTopic{{
			Name: "t", Partitions: []message.ListOffsetsRequestPartition{{Timestamp: maxTimestamp, CurrentLeaderEpoch: wire.NoLeaderEpoch}},
		}}}
		const version = 7 // the first that allows maxTimestamp
		got := b.call(m, version).(*message.ListOffsetsResponse).Topics[0].Partitions[0]
		if got.ErrorCode != wire.ErrNone || got.Offset != want {
			t.Errorf("log that starts at %d: got offset %d and error %v, want offset %d", start, got.Offset, got.ErrorCode, want)
		}
	}
}
