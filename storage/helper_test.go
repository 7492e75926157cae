package storage

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// testBatch describes a batch, which encode returns.
type testBatch struct {
	records       int32 // number of records; 0: one
	valueBytes    int   // bytes of one record's value
	timestamp     wire.Timestamp
	idPlusOne     wire.ProducerID // the producer id plus 1; 0: no producer id
	epoch         wire.ProducerEpoch
	sequence      wire.Sequence
	transactional bool
	marker        string // "commit" or "abort": the batch is this marker; empty: it has records
	coordEpoch    int32  // coordinator epoch of a marker
}

// appendRecord appends one record to b. A nil key is written as null.
func appendRecord(b []byte, delta int32, key, value []byte) []byte {
	var r []byte
	r = wire.AppendInt8(r, 0)       // attributes
	r = wire.AppendVarlong(r, 0)    // timestamp delta
	r = wire.AppendVarint(r, delta) // offset delta
	if key == nil {
		r = wire.AppendVarint(r, -1)
	} else {
		r = append(wire.AppendVarint(r, int32(len(key))), key...)
	}
	r = append(wire.AppendVarint(r, int32(len(value))), value...)
	r = wire.AppendVarint(r, 0) // number of headers
	return append(wire.AppendVarint(b, int32(len(r))), r...)
}

// encode returns the batch with base offset 0.
func (t testBatch) encode() []byte {
	b := make([]byte, batch.HeaderSize)
	count := max(t.records, 1)
	attributes := int16(0)
	if t.transactional || t.marker != "" {
		attributes |= 0x10 // transactional
	}
	if t.marker != "" {
		attributes |= 0x20 // control batch
		kind := int16(0)
		if t.marker == "commit" {
			kind = 1
		}
		b = appendRecord(b, 0, wire.AppendInt16(wire.AppendInt16(nil, 0), kind), wire.AppendInt32(wire.AppendInt16(nil, 0), t.coordEpoch))
	} else {
		value := make([]byte, t.valueBytes)
		for i := range value { // batches with different timestamps have different values
			value[i] = byte(i*7 + int(t.timestamp))
		}
		for i := range count {
			b = appendRecord(b, i, nil, value)
		}
	}
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12)) // length
	binary.BigEndian.PutUint32(b[12:], 0xffffffff)       // no leader epoch
	b[16] = batch.Magic
	binary.BigEndian.PutUint16(b[21:], uint16(attributes))
	binary.BigEndian.PutUint32(b[23:], uint32(count-1)) // last offset delta
	ts := t.timestamp
	binary.BigEndian.PutUint64(b[27:], uint64(ts)) // base timestamp
	binary.BigEndian.PutUint64(b[35:], uint64(ts)) // maximum timestamp
	id, epoch, seq := t.idPlusOne-1, t.epoch, t.sequence
	if t.idPlusOne == 0 {
		epoch, seq = -1, -1
	}
	if t.marker != "" {
		seq = -1
	}
	binary.BigEndian.PutUint64(b[43:], uint64(id))
	binary.BigEndian.PutUint16(b[51:], uint16(epoch))
	binary.BigEndian.PutUint32(b[53:], uint32(seq))
	binary.BigEndian.PutUint32(b[57:], uint32(count))
	batch.Header(b).SetCRC()
	return b
}

// testCheckpointStore is a Keeper in memory. As in each Keeper, Start stores the offset at which the log
// starts, and Begin stores that the log has files.
type testCheckpointStore struct{ kept Kept }

func (k *testCheckpointStore) Note(o wire.Offset) { k.kept.Noted = o }
func (k *testCheckpointStore) LowerTo(o wire.Offset) error {
	k.kept.Noted = min(k.kept.Noted, o)
	k.kept.RecoveryPoint = min(k.kept.RecoveryPoint, o)
	return nil
}
func (k *testCheckpointStore) Start(o wire.Offset) error { k.kept.LogStart = o; return nil }
func (k *testCheckpointStore) Begin() error              { k.kept.Started = true; return nil }

// testLog opens a log that starts no sync by itself.
func testLog(t testing.TB, fs vfs.FS, k *testCheckpointStore, o Options) (*Log, OpenReport) {
	t.Helper()
	l, r, err := Open(testConfig(fs, k), o)
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	return l, r
}

func testConfig(fs vfs.FS, k *testCheckpointStore) Config {
	return Config{
		FS: fs, Dir: "/data/t-0", TopicID: wire.TopicID{1}, Kept: k.kept, Keeper: k,
		Schedule: func(*Log) {}, Now: func() time.Time { return time.UnixMilli(1_000_000) },
	}
}

// testFS returns a file system in memory with the durable directory /data.
func testFS(t testing.TB) *vfs.Mem {
	t.Helper()
	m := vfs.NewMem()
	if err := m.Mkdir("/data"); err != nil {
		t.Fatal(err)
	}
	if err := m.SyncDir("/"); err != nil {
		t.Fatal(err)
	}
	return m
}

// mustAppend appends one batch as leader, with leader epoch 1.
func mustAppend(t testing.TB, l *Log, b testBatch) Appended {
	t.Helper()
	r, code, err := l.AppendAsLeader(Append{Batches: b.encode(), LeaderEpoch: 1, Origin: originOf(b)})
	if code != 0 || err != nil {
		t.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
	}
	return r
}

// originOf returns FromCoordinator for a marker, and FromClient for other batches.
func originOf(b testBatch) Origin {
	if b.marker != "" {
		return FromCoordinator
	}
	return FromClient
}

// firstDifference returns the index of the first byte in which a and b differ, for the message of a
// failed test.
func firstDifference(a, b []byte) int {
	i := 0
	for i < min(len(a), len(b)) && a[i] == b[i] {
		i++
	}
	return i
}

// readAll returns the batches in [from, upTo), and verifies their checksums. Each read is limited
// to maxBytes.
func readAll(t testing.TB, l *Log, from, upTo wire.Offset, maxBytes int) []byte {
	t.Helper()
	var all []byte
	for from < upTo {
		s, code, err := l.Read(from, maxBytes, upTo, true)
		if code != 0 || err != nil {
			t.Fatalf("read from %d: %v, %v; want no error", from, code, err)
		}
		if s.Len() == 0 {
			break
		}
		b := make([]byte, s.Len())
		if _, err := s.ReadInto(b); err != nil {
			t.Fatalf("read from %d: %v", from, err)
		}
		s.Release()
		for rest := b; len(rest) > 0; {
			h, r, err := batch.Next(rest)
			if err != nil {
				t.Fatalf("read from %d: %v", from, err)
			}
			if err := h.CheckCRC(); err != nil {
				t.Fatalf("read from %d: %v", from, err)
			}
			from, rest = h.NextOffset(), r
		}
		all = append(all, b...)
	}
	return all
}
