package inspect

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal/waltest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// These are the segments of the log that uniformLog returns.
const (
	segment0 = "/d/orders-0/00000000000000000000.log"
	segment1 = "/d/orders-0/00000000000000000011.log"
)

// uniformLog returns the files of a node, and the size of a batch in its log. All batches have the
// same size, since each has one record. No batch has a producer. The first segment has 11 batches.
// If clean is false, the node was killed.
func uniformLog(t testing.TB, batches int, clean bool) (fsys *vfs.Mem, size int64) {
	t.Helper()
	n := newNode(t, storage.Options{SegmentBytes: 1024, IndexInterval: 300})
	if !clean {
		n.waitForWAL(t)
	}
	for i := range batches {
		n.now.Add(100) // so that the node notes on the disk that the batch before is durable
		n.append(t, batch.Template{}, 1, storage.FromClient)
		if i == 0 {
			size = n.log.Size()
		}
		n.waitDurable(t, orders)
	}
	if !clean {
		return n.kill(t, nil), size
	}
	n.stop(t)
	return n.fs, size
}

func overwrite(t testing.TB, fsys vfs.FS, name string, at int64, b ...byte) {
	t.Helper()
	f, err := fsys.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(b, at); err != nil {
		t.Fatal(err)
	}
}

func resize(t testing.TB, fsys vfs.FS, name string, size int64) {
	t.Helper()
	f, err := fsys.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Truncate(size); err != nil {
		t.Fatal(err)
	}
}

func remove(t testing.TB, fsys vfs.FS, name string) {
	t.Helper()
	if err := fsys.RemoveAll(name); err != nil {
		t.Fatal(err)
	}
}

// describe returns the findings as the test below lists them.
func describe(list []Finding) string {
	var out strings.Builder
	for _, f := range list {
		fmt.Fprintf(&out, "%s %s", f.Kind, strings.TrimPrefix(f.File, "/d/"))
		if f.To > 0 {
			fmt.Fprintf(&out, " bytes %d-%d", f.From, f.To)
		}
		if f.Lost() > 0 {
			fmt.Fprintf(&out, " lost %d-%d", f.First, f.End)
		}
		out.WriteString("\n")
	}
	return out.String()
}

// For each kind of damage, the check names the file, the bytes, and the offsets that are lost.
func TestFindingsNameBytesAndOffsets(t *testing.T) {
	_, size := uniformLog(t, 1, true)
	log0, log1 := strings.TrimPrefix(segment0, "/d/"), strings.TrimPrefix(segment1, "/d/")
	for _, c := range []struct {
		name   string
		killed bool
		damage func(t *testing.T, fsys *vfs.Mem)
		want   string
	}{
		{"a byte of a record", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment0, 3*size+80, 0xee) },
			fmt.Sprintf("damaged-batch %s bytes %d-%d lost 3-4\n", log0, 3*size, 4*size)},
		{"zeros over the ends of two batches", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment0, 4*size-10, make([]byte, 100)...) },
			fmt.Sprintf("damaged-batch %s bytes %d-%d lost 3-5\n", log0, 3*size, 5*size)},
		{"a lower offset", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment0, 4*size+7, 1) },
			fmt.Sprintf("damaged-batch %s bytes %d-%d lost 4-5\n", log0, 4*size, 5*size)},
		{"a higher offset", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment0, 4*size+7, 200) },
			fmt.Sprintf("damaged-batch %s bytes %d-%d lost 4-5\n", log0, 4*size, 5*size)},
		{"a higher offset at the end of a segment", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment0, 10*size+7, 200) },
			fmt.Sprintf("damaged-batch %s bytes %d-%d lost 10-11\n", log0, 10*size, 11*size)},
		{"a higher offset at the end of the log", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment1, 3*size+7, 200) },
			fmt.Sprintf("damaged-batch %s bytes %d-%d lost 14-15\n", log1, 3*size, 4*size)},
		{"another leader epoch", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment0, 4*size+15, 7) },
			fmt.Sprintf("wrong-epoch %s bytes %d-%d\n", log0, 4*size, 5*size)},
		{"a segment that was cut", false, func(t *testing.T, m *vfs.Mem) { resize(t, m, segment0, 7*size-1) },
			fmt.Sprintf("damaged-batch %s bytes %d-%d lost 6-11\ndamaged-index orders-0/00000000000000000000.index bytes 8-16\n", log0, 6*size, 7*size-1)},
		{"a segment that is gone", false, func(t *testing.T, m *vfs.Mem) { remove(t, m, segment1) },
			fmt.Sprintf("missing-records %s lost 11-15\n", log0)},
		{"the first segment is gone", false, func(t *testing.T, m *vfs.Mem) { remove(t, m, segment0) },
			fmt.Sprintf("missing-records %s lost 0-11\n", log1)},
		{"all segments are gone", false, func(t *testing.T, m *vfs.Mem) { remove(t, m, segment0); remove(t, m, segment1) },
			"missing-records orders-0 lost 0-15\n"},
		{"the directory is gone", false, func(t *testing.T, m *vfs.Mem) { remove(t, m, "/d/orders-0") },
			"missing-records orders-0 lost 0-15\n"},
		{"a torn last batch", true, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment1, 4*size, make([]byte, 50)...) },
			fmt.Sprintf("unfinished-tail %s bytes %d-%d\n", log1, 4*size, 4*size+50)},
		{"a torn last batch that was durable", true, func(t *testing.T, m *vfs.Mem) { resize(t, m, segment1, 4*size-1); removeWAL(t, m) },
			fmt.Sprintf("damaged-batch %s bytes %d-%d lost 14-15\n", log1, 3*size, 4*size-1)},
		{"another partition's files", false, func(t *testing.T, m *vfs.Mem) {
			if err := vfs.WriteFile(m, "/d/orders-0/"+format.OwnerFile, fmt.Appendf(nil, "version: 0\ntopic_id: %s\npartition: 0\n", wire.TopicID{9})); err != nil {
				t.Fatal(err)
			}
		}, "wrong-owner orders-0/partition.metadata\n"},
		{"a directory that is not in the manifest", false, func(t *testing.T, m *vfs.Mem) {
			if err := m.Mkdir("/d/bills-0"); err != nil {
				t.Fatal(err)
			}
		}, "not-used bills-0\n"},
		{"an interrupted compaction", false, func(t *testing.T, m *vfs.Mem) {
			if err := m.Rename(segment0, segment0+".swap"); err != nil {
				t.Fatal(err)
			}
		}, "unfinished-compaction " + log0 + ".swap\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			fsys, _ := uniformLog(t, 15, !c.killed)
			c.damage(t, fsys)
			found, _ := checkPath(t, fsys, "/d")
			if got := describe(found); got != c.want {
				t.Errorf("found\n%swant\n%s%+v", got, c.want, found)
			}
		})
	}
}

// Records that only the write-ahead log has are not lost: the next start writes them into the
// segment.
func TestRecordsInTheWriteAheadLogAreNotLost(t *testing.T) {
	for end := time.Now().Add(30 * time.Second); ; {
		fsys, size := uniformLog(t, 15, false)
		resize(t, fsys, segment1, size+5)
		d, err := openDirectory(fsys, "/d")
		if err != nil {
			t.Fatal(err)
		}
		// A record is not in the write-ahead log if its segment was synced first.
		if d.wal == nil || d.wal.missing[orders.Key()] < 3*size-5 {
			if time.Now().After(end) {
				t.Fatal("after 30 s no write-ahead log had the last three records, want one that has them")
			}
			continue
		}
		if !waltest.HasCompressedGroup(fsys, "/d") {
			t.Error("the write-ahead log has no compressed group, want the records in such groups")
		}
		found, r := checkPath(t, fsys, "/d")
		if len(found) > 0 || r.Lost != 0 {
			t.Errorf("found %+v; want nothing", found)
		}
		if got, want := outline(t, fsys, segment1, DumpOptions{}), "11 12w 13w 14w"; got != want {
			t.Errorf("Dump shows %s; want %s, with the last three from the write-ahead log", got, want)
		}
		removeWAL(t, fsys)
		found, _ = checkPath(t, fsys, "/d")
		want := fmt.Sprintf("damaged-batch orders-0/00000000000000000011.log bytes %d-%d lost 12-15\n", size, size+5)
		if got := describe(found); got != want {
			t.Errorf("without the write-ahead log, found\n%swant\n%s", got, want)
		}
		return
	}
}

// threeGroups returns the files of a killed node, the name of a file of its write-ahead log that
// has at least three groups, and the bytes of the second group.
func threeGroups(t *testing.T) (fsys *vfs.Mem, name string, second byteRange) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); {
		fsys, _ := uniformLog(t, 15, false)
		name := "/d/" + format.WALPrefix + "1"
		b, err := vfs.ReadFile(fsys, name, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		var starts []int64
		for at := 0; at < len(b); at += format.WALBlockSize {
			if _, _, _, ok := format.ParseWALHeader(b[at:]); ok {
				starts = append(starts, int64(at))
			}
		}
		if len(starts) >= 3 {
			return fsys, name, byteRange{starts[1], starts[2]}
		}
	}
	t.Fatal("after 30 s no write-ahead log had three groups, want one")
	return nil, "", byteRange{}
}

// If a part of the write-ahead log is damaged, the next start does not read what follows it. An
// incomplete last group is no damage.
func TestDamageInTheWriteAheadLog(t *testing.T) {
	fsys, name, second := threeGroups(t)
	overwrite(t, fsys, name, second.from+format.WALHeaderSize, 0xee)
	found, _ := checkPath(t, fsys, "/d")
	if got, want := describe(found), fmt.Sprintf("damaged-directory kraftgo.wal.1 bytes %d-%d\n", second.from, second.to); got != want {
		t.Errorf("with a corrupt group, found\n%swant\n%s", got, want)
	}
	b, err := vfs.ReadFile(fsys, name, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	overwrite(t, fsys, name, second.to, make([]byte, int64(len(b))-second.to)...)
	if found, _ := checkPath(t, fsys, "/d"); len(found) > 0 {
		t.Errorf("with a torn last group, found %+v; want nothing", found)
	}
}

// Before the node was killed, a batch of its log ended at the durable offset: its last record has
// the offset before that. If this batch is missing, that is damage, unless the durable offset is at
// the recovery point or below. Compaction may have removed the batch then.
func TestGapsAroundTheDurableOffset(t *testing.T) {
	for _, c := range []struct {
		point, durable wire.Offset
		next, base     wire.Offset // the log has no batch with the offsets in [next, base)
		want           bool
	}{
		{0, 10, 8, 12, true},
		{0, 10, 8, 10, true},
		{0, 10, 10, 12, false}, // a batch ends at 10
		{0, 10, 12, 14, false},
		{10, 10, 8, 12, false},
		{9, 10, 8, 12, true},
	} {
		l := recordedLog{replica: orders.Key(), hasPoint: true, point: c.point, durable: c.durable}
		if got := l.lacksLastDurableBatch(c.next, c.base); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func removeWAL(t testing.TB, fsys vfs.FS) {
	t.Helper()
	names, err := fsys.List("/d")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasPrefix(name, format.WALPrefix) {
			remove(t, fsys, "/d/"+name)
		}
	}
}

// badDisk is a file system on which some bytes of one file cannot be read.
type badDisk struct {
	vfs.FS
	name     string
	from, to int64
}

type badFile struct {
	vfs.File
	*badDisk
}

func (d *badDisk) Open(name string) (vfs.File, error) {
	f, err := d.FS.Open(name)
	if err == nil && name == d.name {
		f = badFile{f, d}
	}
	return f, err
}

func (f badFile) ReadAt(b []byte, at int64) (int, error) {
	if at < f.to && f.from < at+int64(len(b)) {
		n, _ := f.File.ReadAt(b[:max(0, f.from-at)], at)
		return n, &fs.PathError{Op: "read", Path: f.name, Err: syscall.EIO}
	}
	return f.File.ReadAt(b, at)
}

// If the disk cannot return some bytes, only the batches with these bytes are lost. The rest of the
// file is checked.
func TestBadSectorsAreSkipped(t *testing.T) {
	n := newNode(t, storage.Options{})
	for range 400 {
		n.append(t, batch.Template{}, 1, storage.FromClient)
	}
	n.stop(t)
	size := n.log.Size() / 400
	fsys := &badDisk{n.fs, segment0, 2 * blockBytes, 3 * blockBytes}
	found, r := checkPath(t, fsys, "/d")
	first, end := fsys.from/size, fsys.to/size+1
	want := fmt.Sprintf("damaged-batch orders-0/00000000000000000000.log bytes %d-%d lost %d-%d\n", first*size, end*size, first, end)
	if got := describe(found); got != want || !strings.Contains(found[0].Detail, "input/output error") || r.Batches != 400-(end-first) {
		t.Errorf("found\n%s(%+v)\nand %d valid batches; want\n%s, with the system's error", got, found, r.Batches, want)
	}
}

// A file that cannot be opened is reported, and costs no records. The other files are checked.
func TestFilesThatCannotBeOpened(t *testing.T) {
	damaged, size := uniformLog(t, 15, true)
	overwrite(t, damaged, segment1, size+80, 0xee)
	for file, want := range map[string]string{
		segment0:                                 "unreadable orders-0/00000000000000000000.log\n",
		segment1:                                 "unreadable orders-0/00000000000000000011.log\n",
		"/d/orders-0/00000000000000000000.index": "unreadable orders-0/00000000000000000000.index\n",
		"/d/orders-0/" + format.EpochsFile:       "unreadable orders-0/leader-epoch-checkpoint\n",
		"/d/" + format.SlotsFile:                 "unreadable kraftgo.offsets\n",
	} {
		fsys := vfs.Inject(damaged, func(op vfs.Op, name string) error {
			if op == vfs.OpOpen && name == file {
				return syscall.EACCES
			}
			return nil
		})
		if file != segment1 {
			want += fmt.Sprintf("damaged-batch orders-0/00000000000000000011.log bytes %d-%d lost 12-13\n", size, 2*size)
		}
		found, _ := checkPath(t, fsys, "/d")
		if got := describe(found); got != want || !strings.Contains(found[0].Detail, "permission denied") {
			t.Errorf("%s cannot be opened: found\n%s(%+v)\nwant\n%s", file, got, found, want)
		}
	}
}

// Without a log directory around it, a partition's last snapshot shows how long its log was.
func TestAPartitionAlone(t *testing.T) {
	fsys := loadDirectory(t, kafkaClean+"/mixed-0")
	const last = "/d/00000000000000000024.log"
	if found, _ := checkPath(t, fsys, "/d"); len(found) > 0 {
		t.Fatalf("found %+v, want nothing", found)
	}
	resize(t, fsys, last, 2754-10)
	found, _ := checkPath(t, fsys, "/d")
	if got, want := describe(found), "damaged-batch 00000000000000000024.log bytes 2663-2744 lost 57-58\n"; got != want {
		t.Errorf("found\n%swant\n%s", got, want)
	}
	// Partitions that were copied into an empty directory can be checked too. The check finds the
	// damaged index, and nothing else.
	copied := loadDirectory(t, kafkaClean)
	for _, name := range []string{format.RecoveryPointFile, format.LogStartFile, watermarkName, cleanerName, kafkaMetaName, format.KafkaCleanFile} {
		remove(t, copied, "/d/"+name)
	}
	overwrite(t, copied, "/d/mixed-0/00000000000000000024.timeindex", 3, 1)
	found, _ = checkPath(t, copied, "/d")
	if got, want := describe(found), "damaged-index mixed-0/00000000000000000024.timeindex bytes 0-12\n"; got != want {
		t.Errorf("in copied partitions, found\n%swant\n%s", got, want)
	}
}

// A check of the files of a killed node finds damage if and only if the next start finds the log
// suspect.
func TestCheckAgreesWithTheStartAfterAKill(t *testing.T) {
	random := rand.New(rand.NewPCG(4, 2))
	suspects := 0
	for range 100 {
		fsys, size := uniformLog(t, 18, false)
		name := []string{segment0, segment1}[random.IntN(2)]
		switch at := random.Int64N(6 * size); random.IntN(3) {
		case 0:
			overwrite(t, fsys, name, at, byte(random.Uint32()))
		case 1:
			overwrite(t, fsys, name, at, make([]byte, 1+random.IntN(300))...)
		case 2:
			resize(t, fsys, name, at)
		}
		if random.IntN(2) == 0 {
			removeWAL(t, fsys) // it would repair the damage
		}
		found, _ := checkPath(t, fsys, "/d")
		n := &node{fs: fsys}
		n.now.Store(5000)
		r := n.start(t).Replicas[orders.Key()]
		n.stop(t)
		if r.Suspect != "" {
			suspects++
		}
		if damage := damageIn(found); (len(damage) > 0) != (r.Suspect != "") {
			t.Fatalf("the check found %+v, and the next start found the log suspect for the reason %q; want both or neither", damage, r.Suspect)
		}
	}
	if suspects < 10 {
		t.Errorf("%d of 100 logs were suspect, want at least 10", suspects)
	}
}

// Kafka writes some index entries that differ from those of kraftgo, and are right too.
func TestKafkasOwnEntriesAreAccepted(t *testing.T) {
	n := newNode(t, storage.Options{IndexInterval: 1})
	n.produce(t, 1, 2, compress.None) // offsets 0 and 1
	n.endTransaction(t, 1, false)
	n.append(t, batch.Template{}, 3, storage.FromClient)
	n.produce(t, 2, 1, compress.None) // offset 6
	n.endTransaction(t, 2, true)
	n.stop(t)
	const (
		offsets = "/d/orders-0/00000000000000000000.index"
		aborted = "/d/orders-0/00000000000000000000.txnindex"
	)
	for _, c := range []struct {
		file     string
		at       int64 // position of the byte that is changed
		to       byte
		isDamage bool
	}{
		// A follower that fetches an abort marker together with a later transaction writes the
		// first offset of that transaction as the last stable offset.
		{aborted, format.AbortedEntrySize - 1, 6, false},
		{aborted, format.AbortedEntrySize - 1, 5, true},
		{aborted, format.AbortedEntrySize - 1, 1, true},
		// Before 4.0, Kafka wrote one entry for an append of several batches, with the last offset
		// of the last batch, and the position of the first batch. Here the first entry is for the
		// marker at offset 2, and the next batch has the offsets 3 to 5. An entry with offset 5 is
		// right, as if both had been appended together. No batch ends at offset 4.
		{offsets, 3, 5, false},
		{offsets, 3, 4, true},
	} {
		fsys := n.fs.Copy()
		if c.file == offsets {
			resize(t, fsys, offsets, format.OffsetEntrySize)
		}
		if found, _ := checkPath(t, fsys, "/d"); len(found) > 0 {
			t.Fatalf("found %+v before the change, want nothing", found)
		}
		overwrite(t, fsys, c.file, c.at, c.to)
		if found, _ := checkPath(t, fsys, "/d"); (len(found) > 0) != c.isDamage {
			t.Errorf("byte %d of %s is %d: found %+v; want corruption: %t", c.at, c.file, c.to, found, c.isDamage)
		}
	}
}

// What a power cut leaves past the durable end is no damage, unless a start would be suspicious of it.
func TestTornTailsAreNoDamage(t *testing.T) {
	const later = "/d/orders-0/00000000000000000090.log"
	for name, c := range map[string]struct {
		file     string
		batchAt  int64 // -1: none
		isDamage bool
	}{
		"a batch behind a hole":       {segment1, 8192, false},
		"a batch behind a few zeros":  {segment1, 1000, true},
		"an empty segment past a gap": {later, -1, false},
		"a filled segment past a gap": {later, 0, true},
	} {
		fsys, size := uniformLog(t, 15, false)
		b, err := readWhole(fsys, segment1)
		if err == nil && c.file == later {
			err = vfs.WriteFile(fsys, later, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		batch.Header(b).SetBaseOffset(90)
		if c.batchAt >= 0 {
			overwrite(t, fsys, c.file, c.batchAt, b[:size]...)
		}
		if found, _ := checkPath(t, fsys, "/d"); len(found) != 1 || found[0].Kind.IsDamage() != c.isDamage {
			t.Errorf("%s: found %+v, want one finding, which is corruption: %t", name, found, c.isDamage)
		}
	}
}
