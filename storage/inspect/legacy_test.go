package inspect

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

const oldFile = "/d/t-0/00000000000000000000.log"

// message returns a message of format 0 or 1.
func message(magic byte, codec compress.Codec, offset, timestamp int64, key, value []byte) []byte {
	be := binary.BigEndian
	b := be.AppendUint64(nil, uint64(offset))
	b = append(b, make([]byte, 8)...) // length and checksum
	b = append(b, magic, byte(codec))
	if magic == 1 {
		b = be.AppendUint64(b, uint64(timestamp))
	}
	for _, field := range [][]byte{key, value} {
		if field == nil {
			b = be.AppendUint32(b, 1<<32-1)
			continue
		}
		b = append(be.AppendUint32(b, uint32(len(field))), field...)
	}
	be.PutUint32(b[8:], uint32(len(b)-batch.Overhead))
	be.PutUint32(b[messageCRCAt:], crc32.ChecksumIEEE(b[magicAt:]))
	return b
}

// compressed returns a compressed message with the given ones in it.
func compressed(t *testing.T, magic byte, codec compress.Codec, offset, timestamp int64, inner ...[]byte) []byte {
	t.Helper()
	b, err := compress.Compress(nil, []byte(strings.Join(toStrings(inner), "")), codec, compress.DefaultLevel)
	if err != nil {
		t.Fatal(err)
	}
	return message(magic, codec, offset, timestamp, nil, b)
}

func toStrings(list [][]byte) []string {
	out := make([]string, len(list))
	for i, b := range list {
		out[i] = string(b)
	}
	return out
}

// oldSegment returns a segment with messages of format 0, and then of format 1.
func oldSegment(t *testing.T) []byte {
	t.Helper()
	return []byte(strings.Join(toStrings([][]byte{
		message(0, compress.None, 0, 0, []byte("k"), []byte("plain")),
		compressed(t, 0, compress.Gzip, 2, 0, message(0, compress.None, 1, 0, nil, []byte("one")), message(0, compress.None, 2, 0, nil, []byte("two"))),
		message(1, compress.None, 3, 1500, nil, nil),
		compressed(t, 1, compress.Snappy, 6, 1700, message(1, compress.None, 0, 1600, []byte("a"), []byte("four")), message(1, compress.None, 2, 1700, []byte("c"), []byte("six"))),
	}), ""))
}

// Dump shows messages of the old formats, and what is in compressed ones. The offsets and times are
// those that Kafka's DumpLogSegments prints for this segment.
func TestOldFormatsAreShown(t *testing.T) {
	fsys := vfs.NewMem()
	if err := errors.Join(fsys.Mkdir("/d"), fsys.Mkdir("/d/t-0"), vfs.WriteFile(fsys, oldFile, oldSegment(t))); err != nil {
		t.Fatal(err)
	}
	want := `0 at 0, format 0, none, time -1, true
	0, time -1: "k"="plain"
2 at 32, format 0, gzip, time -1, true
	1, time -1: ""="one"
	2, time -1: ""="two"
3 at 141, format 1, none, time 1500, true
	3, time 1500: ""=""
6 at 175, format 1, snappy, time 1700, true
	4, time 1600: "a"="four"
	6, time 1700: "c"="six"
`
	var got strings.Builder
	s, err := openPlace(fsys, place{partitionPath: "/d/t-0"})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Dump(DumpOptions{Records: true}, func(item Item) error {
		switch i := item.(type) {
		case *Batch:
			fmt.Fprintf(&got, "%d at %d, format %d, %s, time %d, %t\n", i.LastOffset, i.Position, i.Magic, i.Codec, i.MaxTimestamp, i.Valid)
		case *Record:
			fmt.Fprintf(&got, "\t%d, time %d: %q=%q\n", i.Offset, i.Timestamp, i.Key, i.Value)
		case *Invalid:
			fmt.Fprintf(&got, "%+v\n", i)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if got.String() != want {
		t.Errorf("got\n%s\nwant\n%s", got.String(), want)
	}
}

// Kafka can still read old formats. So they are no damage, unless a checksum is wrong.
func TestOldFormatsAreNoDamage(t *testing.T) {
	fsys := vfs.NewMem()
	if err := errors.Join(fsys.Mkdir("/d"), fsys.Mkdir("/d/t-0"), vfs.WriteFile(fsys, oldFile, oldSegment(t))); err != nil {
		t.Fatal(err)
	}
	found, r := checkPath(t, fsys, "/d/t-0")
	if len(found) != 1 || found[0].Kind != OldFormat || r.Batches != 4 {
		t.Errorf("found %+v in %d batches; want the old format in 4", found, r.Batches)
	}
	overwrite(t, fsys, oldFile, 130, 'x')
	found, _ = checkPath(t, fsys, "/d/t-0")
	if got, want := describe(found), "old-format t-0/00000000000000000000.log bytes 0-32\ndamaged-batch t-0/00000000000000000000.log bytes 32-141 lost 1-3\n"; got != want {
		t.Errorf("after a change of the second message, found\n%swant\n%s", got, want)
	}
}

// A repair can also write indexes for messages of an old format. Here, a message and the offset
// index are damaged, and the new indexes fit the messages that are left.
func TestRepairOfOldFormats(t *testing.T) {
	fsys := loadDirectory(t, kafkaClean)
	var segment []byte
	for i := range int64(600) {
		segment = append(segment, message(1, compress.None, i, 1500+i, []byte("key"), []byte("value"))...)
	}
	if err := errors.Join(fsys.Mkdir("/d/t-0"), vfs.WriteFile(fsys, "/d/t-0/partition.metadata", []byte("version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ")),
		vfs.WriteFile(fsys, oldFile, segment), vfs.WriteFile(fsys, strings.TrimSuffix(oldFile, ".log")+".index", []byte("12345678"))); err != nil {
		t.Fatal(err)
	}
	overwrite(t, fsys, oldFile, int64(len(segment)/2+25), 'x', 'x', 'x')
	plans := repairAll(t, fsys, false)
	if len(plans) != 1 {
		t.Fatalf("got %d plans, want one", len(plans))
	}
	if p := plans[0]; len(p.Lost) != 1 || p.Lost[0] != (LostRange{300, 301, 1799, 1801}) || p.Cut.Records != 299 {
		t.Fatalf("the plan has the refusal %q, the lost ranges %+v and the cut %+v; want only offset 300 in the lost ranges, and 299 valid records that the cut would lose", p.Refusal, p.Lost, p.Cut)
	}
	mustBeRepairedForKafka(t, fsys)
}

// If a compressed message follows the damage, only the records in that message show at which offset
// the lost records end.
func TestRepairBeforeACompressedMessage(t *testing.T) {
	fsys := loadDirectory(t, kafkaClean)
	if err := errors.Join(fsys.Mkdir("/d/t-0"), vfs.WriteFile(fsys, "/d/t-0/partition.metadata", []byte("version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ")), vfs.WriteFile(fsys, oldFile, oldSegment(t))); err != nil {
		t.Fatal(err)
	}
	overwrite(t, fsys, oldFile, 145, 'x') // the message with offset 3, before the compressed one with 4 to 6
	plans := repairAll(t, fsys, false)
	if len(plans) != 1 || len(plans[0].Lost) != 1 || plans[0].Lost[0].From != 3 || plans[0].Lost[0].To != 4 {
		t.Errorf("the plans are %+v; want one in which offset 3 is lost", plans)
	}
	mustBeRepairedForKafka(t, fsys)
}
