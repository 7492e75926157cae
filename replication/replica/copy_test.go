package replica

import (
	"bytes"
	"testing"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// A replica returns whole, undamaged batches of the requested range. It refuses to return records
// above the high watermark, since other replicas possibly do not have them.
func TestOnlySoundRecordsBelowTheHighWatermarkAreCopied(t *testing.T) {
	files, d := newDisk(t)
	r := disk.Replica{TopicID: wire.UUID{1}, Topic: "t"}
	if err := d.Add(r); err != nil {
		t.Fatal(err)
	}
	log := d.Log(r.Key())
	var all []byte
	for i := range wire.Offset(10) {
		if i == 5 {
			continue // compaction has removed it from the leader's log
		}
		b := oneRecord(t, i, 1)
		if _, code, err := log.AppendAsFollower(bytes.Clone(b)); err != nil || code != 0 {
			t.Fatal(code, err)
		}
		all = append(all, b...)
	}
	size := len(all) / 9
	if _, err := log.SetLogStart(1); err != nil {
		t.Fatal(err)
	}
	// The high watermark is 8, although the log ends at 10.
	p := NewPartition(wire.TopicPartition{Topic: "t"}, r.Key(), NewSingleBrokerEnv(1), log, Settings{}, 8)
	for _, c := range []struct {
		from, upTo, next wire.Offset
		want             []byte
	}{
		{1, 4, 4, all[size : 4*size]},
		{3, 5, 5, all[3*size : 5*size]},
		{3, 6, 6, all[3*size : 5*size]}, // the range ends with a gap
		{5, 6, 6, nil},
		{4, 8, 8, all[4*size : 7*size]},
	} {
		got, err := p.CopyRecords(storage.Wanted{From: c.from, UpTo: c.upTo})
		if err != nil || got.Next != c.next || !bytes.Equal(got.Batches, c.want) {
			t.Errorf("offsets %d to %d: got %d bytes up to offset %d, %v; want %d bytes up to %d", c.from, c.upTo, len(got.Batches), got.Next, err, len(c.want), c.next)
		}
	}
	for name, q := range map[string]storage.Wanted{
		"below the start":                              {From: 0, UpTo: 4},
		"above the high watermark":                     {From: 4, UpTo: 9},
		"an empty range":                               {From: 4, UpTo: 4},
		"compacted less far than the request requires": {From: 1, UpTo: 4, CleanedTo: 1},
	} {
		if got, err := p.CopyRecords(q); err == nil {
			t.Errorf("%s: got %d bytes, want an error", name, len(got.Batches))
		}
	}
	f, err := files.Open(storage.SegmentFile("/d/t-0", 0))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{0xff}, int64(2*size+batch.HeaderSize)); err != nil {
		t.Fatal(err)
	}
	if _, err := p.CopyRecords(storage.Wanted{From: 1, UpTo: 4}); !storage.IsDamage(err) {
		t.Errorf("corrupt records: got %v, want an error that says so", err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}
