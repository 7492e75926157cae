package storage

import (
	"encoding/binary"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// TimestampAt finds the batch of an offset, and assumes that the timestamps in the batch rise
// evenly.
func TestTimestampAt(t *testing.T) {
	l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{})
	appendWith := func(b []byte) {
		t.Helper()
		if _, code, err := l.AppendAsLeader(Append{Batches: b, LeaderEpoch: 1}); code != 0 || err != nil {
			t.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
		}
	}
	appendWith(testBatch{timestamp: 1000}.encode()) // offset 0
	b := testBatch{timestamp: 2000, records: 11}.encode()
	binary.BigEndian.PutUint64(b[35:], 3000) // the maximum timestamp
	batch.Header(b).SetCRC()
	appendWith(b) // offsets 1 to 11, timestamps 2000 to 3000
	b = testBatch{timestamp: 4000, records: 2}.encode()
	batch.Header(b).SetLogAppendTime(5000)
	batch.Header(b).SetCRC()
	appendWith(b) // offsets 12 and 13
	for offset, want := range map[wire.Offset]wire.Timestamp{0: 1000, 1: 2000, 6: 2500, 11: 3000, 12: 5000, 13: 5000, 14: wire.NoTimestamp, 99: wire.NoTimestamp} {
		if got, err := l.TimestampAt(offset); got != want || err != nil {
			t.Errorf("the timestamp at offset %d is %d, %v; want %d", offset, got, err, want)
		}
	}
}
