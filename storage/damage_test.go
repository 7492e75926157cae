package storage

import (
	"bytes"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

const logFile = "/data/t-0/00000000000000000000.log"

// logWithBatches returns a file system with a log of n synced batches of one record, its keeper,
// and the bytes of the batches. The process has ended without a clean stop. The last checkpoint was
// made after checkpointAfter batches; 0: there was none.
func logWithBatches(t *testing.T, n, checkpointAfter int) (*vfs.Mem, *testCheckpointStore, []byte) {
	t.Helper()
	fs, k := testFS(t), &testCheckpointStore{}
	l, _ := testLog(t, fs, k, Options{IndexInterval: 1})
	var all []byte
	for i := range n {
		b := testBatch{valueBytes: 40, timestamp: wire.Timestamp(i + 1)}.encode()
		if _, code, err := l.AppendAsLeader(Append{Batches: b, LeaderEpoch: 2}); code != 0 || err != nil {
			t.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
		}
		all = append(all, b...)
		if i+1 == checkpointAfter {
			p, err := l.Checkpoint()
			if err != nil {
				t.Fatal(err)
			}
			k.kept.RecoveryPoint = p
		}
	}
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	l.Abandon()
	return fs, k, all
}

// overwrite writes bytes at the position `at` of a file.
func overwrite(t *testing.T, fs vfs.FS, name string, at int64, b ...byte) {
	t.Helper()
	f, err := fs.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(b, at); err != nil {
		t.Fatal(err)
	}
}

func resize(t *testing.T, fs vfs.FS, name string, size int64) {
	t.Helper()
	f, err := fs.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Truncate(size); err != nil {
		t.Fatal(err)
	}
}

func TestTornTailIsCutAndDamageIsSuspect(t *testing.T) {
	const n = 10
	size := int64(len(testBatch{valueBytes: 40}.encode()))
	for name, c := range map[string]struct {
		checkpointAfter int
		notedEnd        wire.Offset // the durable offset in the keeper
		damage          func(fs vfs.FS)
		wantEnd         wire.Offset
		wantSuspect     string
	}{
		"no corruption": {0, n, func(vfs.FS) {}, n, ""},
		"the beginning of another batch": {0, n, func(fs vfs.FS) {
			overwrite(t, fs, logFile, n*size, testBatch{valueBytes: 40}.encode()[:50]...)
		}, n, ""},
		"zeros at the end":                     {0, n, func(fs vfs.FS) { resize(t, fs, logFile, (n+3)*size) }, n, ""},
		"the last batch torn, not noted":       {0, n - 1, func(fs vfs.FS) { resize(t, fs, logFile, n*size-1) }, n - 1, ""},
		"the last batch torn, though noted":    {0, n, func(fs vfs.FS) { resize(t, fs, logFile, n*size-1) }, n - 1, "durable up to 10"},
		"the last batch missing, though noted": {0, n, func(fs vfs.FS) { resize(t, fs, logFile, (n-1)*size) }, n - 1, "durable up to 10"},
		"a corrupt batch before valid ones":    {0, 3, func(fs vfs.FS) { overwrite(t, fs, logFile, 5*size+70, 0xee) }, 5, "follows corruption at 5"},
		"records missing below the recovery point": {8, n, func(fs vfs.FS) {
			resize(t, fs, logFile, 7*size)
		}, 8, "before the recovery point 8"},
	} {
		t.Run(name, func(t *testing.T) {
			fs, k, all := logWithBatches(t, n, c.checkpointAfter)
			k.kept.Noted = c.notedEnd
			c.damage(fs)
			for range 2 { // the second recovery must have the same result
				l, r := testLog(t, fs, k, Options{IndexInterval: 1})
				if l.End() != c.wantEnd || !strings.Contains(r.Suspect, c.wantSuspect) || (c.wantSuspect == "") != (r.Suspect == "") {
					t.Fatalf("recovered up to %d, suspect: %q; want up to %d, suspect: %q", l.End(), r.Suspect, c.wantEnd, c.wantSuspect)
				}
				// In the last case the log ends at 8, but the records from offset 7 on are missing.
				if readable := min(c.wantEnd, 7); !bytes.Equal(readAll(t, l, 0, readable, 1<<20), all[:int64(readable)*size]) {
					t.Fatalf("the records below offset %d differ from those that were appended", readable)
				}
				l.Abandon()
			}
		})
	}
}

func TestADamagedLogRefusesAppendsUntilItIsEmptied(t *testing.T) {
	fs, k, _ := logWithBatches(t, 10, 8)
	resize(t, fs, logFile, 300) // two of the ten batches, and a part of the third
	l, r := testLog(t, fs, k, Options{})
	if r.Suspect == "" {
		t.Fatal("log is not suspect; want it suspect, since records below the recovery point are missing")
	}
	if _, _, err := l.AppendAsLeader(Append{Batches: testBatch{}.encode(), LeaderEpoch: 9}); !errors.Is(err, ErrDamaged) {
		t.Fatalf("append to a corrupt log: %v, want ErrDamaged", err)
	}
	if err := l.ClearSuspect(); !errors.Is(err, ErrDamaged) {
		t.Fatalf("ClearSuspect of a corrupt log: %v, want ErrDamaged", err)
	}
	if err := l.TruncateFullyAndStartAt(0); err != nil {
		t.Fatal(err)
	}
	if l.Suspect() == "" {
		t.Fatal("emptied log is not suspect any more; want it suspect until ClearSuspect")
	}
	mustAppend(t, l, testBatch{})
	if err := errors.Join(l.Sync(), l.ClearSuspect()); err != nil {
		t.Fatal(err)
	}
	l.Abandon()
	if l, r = testLog(t, fs, k, Options{}); r.Suspect != "" || l.End() != 1 {
		t.Fatalf("opened again with %+v, end %d; want not suspect, and end 1", r, l.End())
	}
}

// If a suspect replica must become leader, Accept truncates its log at the damage. The log then
// takes appends again, and the replica is no longer suspect.
func TestAcceptedDamageIsCutAndForgotten(t *testing.T) {
	size := int64(len(testBatch{valueBytes: 40}.encode()))
	for name, c := range map[string]struct {
		checkpointAfter int
		damage          func(fs vfs.FS)
		wantEnd         wire.Offset
	}{
		"below the recovery point":                 {8, func(fs vfs.FS) { resize(t, fs, logFile, 3*size) }, 3},
		"below the recovery point, within a batch": {8, func(fs vfs.FS) { resize(t, fs, logFile, 3*size+20) }, 3},
		"durable records missing":                  {0, func(fs vfs.FS) { resize(t, fs, logFile, 9*size) }, 9},
	} {
		fs, k, all := logWithBatches(t, 10, c.checkpointAfter)
		k.kept.Noted = 10
		c.damage(fs)
		l, r := testLog(t, fs, k, Options{})
		if r.Suspect == "" || l.Intact() != c.wantEnd {
			t.Fatalf("%s: log is intact to %d, and opened with %+v; want it suspect, and intact to %d", name, l.Intact(), r, c.wantEnd)
		}
		if err := l.Accept(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if l.End() != c.wantEnd || l.Intact() != c.wantEnd || l.Suspect() != "" {
			t.Fatalf("%s: accepted log has the end %d, is intact to %d, and suspect %q; want the end %d, all of it intact, and not suspect", name, l.End(), l.Intact(), l.Suspect(), c.wantEnd)
		}
		if _, code, err := l.AppendAsLeader(Append{Batches: testBatch{}.encode(), LeaderEpoch: 3}); code != 0 || err != nil {
			t.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
		}
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		l.Abandon()
		l, r = testLog(t, fs, k, Options{})
		if r.Suspect != "" || l.End() != c.wantEnd+1 || !bytes.Equal(readAll(t, l, 0, c.wantEnd, 1<<20), all[:int64(c.wantEnd)*size]) {
			t.Fatalf("%s: opened again with %+v, the log has the end %d; want not suspect, the end %d, and the accepted records as they were", name, r, l.End(), c.wantEnd+1)
		}
	}
}

// The log still knows the offset of the damage after any restart, clean or not, although it does
// not read the records below the recovery point again. Once the damage is cut off, the log takes
// appends, and has no damage after a further restart. The replica stays suspect, unless Accept has
// cut off the damage.
func TestTheOffsetOfDamageIsKept(t *testing.T) {
	for name, removeDamage := range map[string]func(*Log) error{
		"accepted": (*Log).Accept,
		"cut":      func(l *Log) error { _, err := l.Truncate(2); return err },
		"emptied":  func(l *Log) error { return l.TruncateFullyAndStartAt(0) },
	} {
		for _, clean := range []bool{true, false} {
			fs, k, all := logWithBatches(t, 10, 8)
			// The magic byte of the batch at offset 3 is damaged. Without an index, recovery begins
			// with the first batch.
			overwrite(t, fs, logFile, 3*int64(len(all)/10)+16, 0xff)
			if err := fs.Remove("/data/t-0/00000000000000000000" + segment.IndexSuffix); err != nil {
				t.Fatal(err)
			}
			l, r := testLog(t, fs, k, Options{})
			restart := func() {
				t.Helper()
				var err error
				if clean {
					err = l.Close()
				} else {
					_, err = l.Checkpoint()
					l.Abandon()
				}
				if err != nil {
					t.Fatal(err)
				}
				k.kept.Clean, k.kept.RecoveryPoint = clean, l.End()
				l, r = testLog(t, fs, k, Options{})
			}
			for range 3 {
				if r.Suspect == "" || strings.Contains(r.Suspect, "damaged from offset") || l.Intact() != 3 || l.End() != 10 {
					t.Fatalf("%s, clean %v: opened with %+v, intact to %d of %d; want suspect, and intact to 3 of 10", name, clean, r, l.Intact(), l.End())
				}
				restart()
			}
			if err := removeDamage(l); err != nil {
				t.Fatal(err)
			}
			for range 5 {
				if _, code, err := l.AppendAsLeader(Append{Batches: testBatch{}.encode(), LeaderEpoch: 3}); code != 0 || err != nil {
					t.Fatalf("%s: AppendAsLeader returned %v, %v; want no error", name, code, err)
				}
			}
			end := l.End()
			restart()
			if l.End() != end || l.Intact() != end || (r.Suspect == "") != (name == "accepted") {
				t.Fatalf("%s, clean %v: opened after the cut with %+v, intact to %d of %d; want all intact, and suspect unless accepted", name, clean, r, l.Intact(), l.End())
			}
		}
	}
}

// TestNoFlippedBitGoesUnseen flips every bit of a batch, one at a time, with and without other
// batches after that batch. The log must be intact only up to the damaged batch, and the replica
// must be suspect.
//
// Kafka's checksum does not cover the base offset and the leader epoch. Recovery finds wrong
// values there by the order of the batches, and by the offset that was noted as durable. There are
// exceptions:
//
//   - If the epoch falls from one batch to the next, either of the two batches may have the wrong
//     epoch. Then the log may be intact only up to the first of the two.
//   - If the flipped bit raises the epoch of the last batch, recovery cannot notice that. The
//     records themselves are right in that case.
//   - If the batch is below the recovery point, only the bits of its base offset are flipped,
//     because recovery does not verify checksums there.
func TestNoFlippedBitGoesUnseen(t *testing.T) {
	for _, c := range []struct{ batches, damaged, checkpointAfter int }{{3, 1, 0}, {3, 2, 0}, {2, 1, 0}, {4, 1, 3}} {
		fs, k, all := logWithBatches(t, c.batches, c.checkpointAfter)
		k.kept.Noted = wire.Offset(c.batches)
		size := len(all) / c.batches
		for bit := range size * 8 {
			inBatch, at := bit/8, c.damaged*size+bit/8
			isEpoch := inBatch >= 12 && inBatch < 16
			// Two kinds of bits are not flipped: bits that would raise the epoch of the last batch,
			// and bits after the base offset of a batch below the recovery point. The comment above
			// this test says why.
			if isEpoch && c.damaged == c.batches-1 && all[at]>>(bit%8)&1 == 0 || inBatch >= 8 && c.damaged < c.checkpointAfter {
				continue
			}
			overwrite(t, fs, logFile, int64(at), all[at]^1<<(bit%8))
			if err := removeIfExists(fs, "/data/t-0/00000000000000000000"+segment.IndexSuffix); err != nil {
				t.Fatal(err)
			}
			kept := *k
			l, r := testLog(t, fs, &kept, Options{})
			intact := int(l.Intact())
			if r.Suspect == "" || intact > c.damaged || intact < c.damaged && !isEpoch || l.End() < wire.Offset(c.checkpointAfter) {
				t.Fatalf("%+v: bit %d of byte %d: log has the end %d, is intact to %d, and opened with %+v; want suspect, and intact to the corrupt batch", c, bit%8, inBatch, l.End(), intact, r)
			}
			// Damage below the recovery point is not cut off. A read of the records before such
			// damage also reads the damaged header, to find out where these records end. So the
			// records are compared only if the damage was cut off.
			if c.damaged >= c.checkpointAfter {
				if got := readAll(t, l, 0, l.Intact(), 1<<20); !bytes.Equal(got, all[:intact*size]) {
					t.Fatalf("%+v: bit %d: the records below the corruption differ from those that were appended", c, bit)
				}
			}
			l.Abandon()
			if err := fs.Remove("/data/t-0/" + format.SuspectFile); err != nil {
				t.Fatal(err)
			}
			resize(t, fs, logFile, 0)
			overwrite(t, fs, logFile, 0, all...)
		}
	}
}

// The second batch of a log begins in the last bytes of a sector. If the write of that sector was
// lost, these bytes are zero, and the batch has a wrong offset. Such a batch is a torn tail, and
// does not make the replica suspect.
//
// In other cases the second batch begins 40 bytes earlier, and a third batch follows the second
// one. The first bytes of the second batch are zero again. But now a valid batch follows the
// damage, so the replica is suspect.
func TestABatchWithoutItsFirstBytesIsATornTail(t *testing.T) {
	const start = 1<<56 + 1<<24 + 7                           // its bytes 0, 4 and 7 are not zero
	for _, bytesInFirstSector := range []int{1, 2, 6, 8, 9} { // bytes of the second batch in the first sector
		for _, bytesEarlier := range []int{0, 40} { // by how many bytes the second batch begins earlier
			fs, k := testFS(t), &testCheckpointStore{}
			l, _ := testLog(t, fs, k, Options{})
			if err := l.TruncateFullyAndStartAt(start); err != nil {
				t.Fatal(err)
			}
			firstBytes := 512 - bytesInFirstSector - bytesEarlier
			overhead := len(testBatch{valueBytes: 400}.encode()) - 400
			mustAppend(t, l, testBatch{valueBytes: firstBytes - overhead})
			at := l.Size()
			if at != int64(firstBytes) {
				t.Fatalf("first batch has %d bytes, want %d, so that the next one begins near the end of the sector", at, firstBytes)
			}
			if err := l.Sync(); err != nil {
				t.Fatal(err)
			}
			kept := k.kept
			for range 2 {
				mustAppend(t, l, testBatch{valueBytes: 10})
			}
			if err := l.Sync(); err != nil {
				t.Fatal(err)
			}
			l.Abandon()
			name := SegmentFile("/data/t-0", start)
			if bytesEarlier == 0 { // the third batch was never written either
				resize(t, fs, name, at+int64(len(testBatch{valueBytes: 10}.encode())))
			}
			overwrite(t, fs, name, at, make([]byte, min(bytesInFirstSector, 8))...)
			k.kept = kept
			l, r := testLog(t, fs, k, Options{})
			if l.End() != start+1 || (r.Suspect != "") != (bytesEarlier > 0) {
				t.Errorf("%d bytes before the end of the sector, shifted by %d: %d records were recovered, with %+v; want 1, and suspect only if shifted", bytesInFirstSector, bytesEarlier, l.End()-start, r)
			}
			l.Abandon()
		}
	}
}

// A follower's log has a gap before its second batch, because compaction has removed records on the
// leader. The third batch begins in the last bytes of a sector that was never written, so the third
// batch seems to have a lower offset than the second one. Recovery must not conclude that the
// offset of the second batch is too high.
func TestABatchWithoutItsFirstBytesAfterAGap(t *testing.T) {
	fs, k := testFS(t), &testCheckpointStore{}
	l, _ := testLog(t, fs, k, Options{})
	// Seven bytes of the third batch are in the sector that was never written. They are the first
	// seven of the eight bytes of the batch's offset, 301 (0x012d). Only 0x2d remains, so the
	// offset seems to be 45.
	const lostBytes = 7
	offsets := []wire.Offset{0, 300, 301}
	overhead := len(testBatch{valueBytes: 200}.encode()) - 200
	valueBytes := []int{200, sectorBytes - lostBytes - 200 - 2*overhead, 200}
	for i, o := range offsets {
		b := batch.Header(testBatch{valueBytes: valueBytes[i]}.encode())
		b.SetBaseOffset(o)
		if _, code, err := l.AppendAsFollower(b); code != 0 || err != nil {
			t.Fatal(code, err)
		}
		if i == 1 {
			if err := l.Sync(); err != nil {
				t.Fatal(err)
			}
			if l.Size() != sectorBytes-lostBytes {
				t.Fatalf("the third batch begins at %d, want %d", l.Size(), sectorBytes-lostBytes)
			}
		}
	}
	l.Abandon()
	overwrite(t, fs, SegmentFile("/data/t-0", 0), sectorBytes-lostBytes, make([]byte, lostBytes)...)
	l, r := testLog(t, fs, k, Options{})
	defer l.Abandon()
	if l.End() != 301 || r.Suspect != "" {
		t.Errorf("the log ends at %d, with %+v; want 301, and no suspicion", l.End(), r)
	}
}

func TestBadIndexesAreRebuilt(t *testing.T) {
	// The entries of the two indexes have 8 and 12 bytes.
	for _, harm := range []func(fs vfs.FS, name string){
		func(fs vfs.FS, name string) { resize(t, fs, name, 0) },
		func(fs vfs.FS, name string) { resize(t, fs, name, 13) },   // a part of an entry
		func(fs vfs.FS, name string) { resize(t, fs, name, 4800) }, // the last entries are zeros
		func(fs vfs.FS, name string) {
			if err := fs.Remove(name); err != nil {
				t.Fatal(err)
			}
		},
	} {
		for _, suffix := range []string{segment.IndexSuffix, segment.TimeIndexSuffix} {
			fs, k := testFS(t), &testCheckpointStore{}
			l, _ := testLog(t, fs, k, Options{IndexInterval: 100, SegmentBytes: 2048})
			var all []byte
			for i := range 60 {
				b := testBatch{valueBytes: 40, timestamp: wire.Timestamp(i + 1)}.encode()
				if _, code, err := l.AppendAsLeader(Append{Batches: b}); code != 0 || err != nil {
					t.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
				}
				all = append(all, b...)
			}
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			harm(fs, "/data/t-0/00000000000000000000"+suffix)
			k.kept.Clean, k.kept.RecoveryPoint = true, l.End()
			l, _ = testLog(t, fs, k, Options{IndexInterval: 100, SegmentBytes: 2048})
			if got := readAll(t, l, 0, l.End(), 150); !bytes.Equal(got, all) {
				t.Fatalf("%s: the %d bytes that were read differ from the %d bytes that were appended, from byte %d on; want no difference", suffix, len(got), len(all), firstDifference(got, all))
			}
			s, err := l.BatchAtTimestamp(7, 0)
			if err != nil || s.Len() == 0 {
				t.Fatalf("BatchAtTimestamp returned %d bytes, %v; want a batch", s.Len(), err)
			}
			s.Release()
		}
	}
}

// After a crash, a lost index file of the segment with the recovery point is rebuilt whole. It also
// gets entries for the records below the recovery point, which recovery does not verify.
func TestALostIndexIsRebuiltWholeAfterACrash(t *testing.T) {
	const path = "/data/t-0/00000000000000000000"
	// recoverWithout removes index files, recovers the log, and returns its two index files.
	recoverWithout := func(lost ...string) (files [2][]byte) {
		fs, k, _ := logWithBatches(t, 60, 40)
		for _, suffix := range lost {
			if err := fs.Remove(path + suffix); err != nil {
				t.Fatal(err)
			}
		}
		l, r := testLog(t, fs, k, Options{IndexInterval: 1})
		if r.Suspect != "" || l.End() != 60 {
			t.Fatalf("without %v the log ends at %d (suspect: %q), want 60, and not suspect", lost, l.End(), r.Suspect)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		for i, suffix := range []string{segment.IndexSuffix, segment.TimeIndexSuffix} {
			var err error
			if files[i], err = vfs.ReadFile(fs, path+suffix, 1<<20); err != nil {
				t.Fatal(err)
			}
		}
		return files
	}
	want := recoverWithout()
	for _, lost := range [][]string{{segment.IndexSuffix}, {segment.TimeIndexSuffix}, {segment.IndexSuffix, segment.TimeIndexSuffix}} {
		got := recoverWithout(lost...)
		for i, suffix := range []string{segment.IndexSuffix, segment.TimeIndexSuffix} {
			if !bytes.Equal(got[i], want[i]) {
				t.Errorf("without %v, the new %s file has %d bytes, and with all files it has %d; the two contents differ from byte %d on, want no difference", lost, suffix, len(got[i]), len(want[i]), firstDifference(got[i], want[i]))
			}
		}
	}
}

func TestAnAppendToAFullDiskChangesNothing(t *testing.T) {
	var writeErr error
	mem := testFS(t)
	fs := vfs.Inject(mem, func(op vfs.Op, name string) error {
		if op == vfs.OpWrite && strings.HasSuffix(name, segment.LogSuffix) {
			return writeErr
		}
		return nil
	})
	l, _ := testLog(t, fs, &testCheckpointStore{}, Options{})
	mustAppend(t, l, seqBatch(1, 0, 0, 1))
	writeErr = &vfs.Torn{Bytes: 30, Err: syscall.ENOSPC}
	if _, _, err := l.AppendAsLeader(Append{Batches: seqBatch(1, 0, 1, 1).encode(), LeaderEpoch: 1}); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("append to a full disk returned %v, want ENOSPC", err)
	}
	if l.End() != 1 || l.Err() != nil {
		t.Fatalf("after a failed append the log ends at %d (%v); want 1, and the log open", l.End(), l.Err())
	}
	writeErr = nil
	// The retried batch is neither a duplicate nor out of order, and gets the offset that the
	// first attempt did not use.
	if r := mustAppend(t, l, seqBatch(1, 0, 1, 1)); r.First != 1 || r.Duplicate {
		t.Fatalf("retried append returned %+v, want offset 1, and no duplicate", r)
	}
	info, err := mem.Stat(logFile)
	if err != nil || info.Size != l.Size() {
		t.Fatalf("file has %d bytes, and the log %d (%v); want the same", info.Size, l.Size(), err)
	}
}

// If the disk has no room for the directory of a new log, or for the file of a new segment, the
// append fails, and the log stays open. It works again when there is room.
func TestAFullDiskWhenASegmentIsCreated(t *testing.T) {
	for _, test := range []struct {
		name string
		op   vfs.Op
		roll bool // the log has a segment without room for the large batch
	}{{"directory", vfs.OpMkdir, false}, {"first segment", vfs.OpCreate, false}, {"next segment", vfs.OpCreate, true}} {
		t.Run(test.name, func(t *testing.T) {
			full := false
			fs := vfs.Inject(testFS(t), func(op vfs.Op, _ string) error {
				if full && op == test.op {
					return syscall.ENOSPC
				}
				return nil
			})
			k := &testCheckpointStore{}
			l, _ := testLog(t, fs, k, Options{SegmentBytes: 1024})
			var want []byte
			add := func(b testBatch) {
				t.Helper()
				first := l.End()
				if r := mustAppend(t, l, b); r.First != first || r.Duplicate {
					t.Fatalf("append returned %+v, want offset %d, and no duplicate", r, first)
				}
				want = append(want, readAll(t, l, first, l.End(), 1<<20)...)
			}
			if test.roll {
				add(testBatch{valueBytes: 700})
				if err := l.Sync(); err != nil {
					t.Fatal(err)
				}
			}
			large := seqBatch(1, 0, 0, 1)
			large.valueBytes = 700
			full = true
			for range 2 {
				end := l.End()
				_, _, err := l.AppendAsLeader(Append{Batches: large.encode(), LeaderEpoch: 1})
				if !IsFull(err) || errors.Is(err, ErrClosed) || l.Err() != nil || l.End() != end {
					t.Fatalf("append to a full disk returned %v, and the log ends at %d (%v); want ENOSPC, the end %d, and the log open", err, l.End(), l.Err(), end)
				}
			}
			if test.roll {
				add(testBatch{valueBytes: 10}) // this batch still fits into the first segment
			}
			if err := l.Sync(); err != nil {
				t.Fatalf("sync on a full disk returned %v, want no error: it has no file to create", err)
			}
			full = false
			add(large)
			if err := l.Sync(); err != nil {
				t.Fatal(err)
			}
			l.Abandon()
			l, r := testLog(t, fs, k, Options{})
			if got := readAll(t, l, 0, l.End(), 1<<20); r.Suspect != "" || !bytes.Equal(got, want) {
				t.Fatalf("after a restart the log has %d bytes (suspect: %q), and %d bytes were appended; they differ from byte %d on; want no difference, and a log that is not suspect", len(got), r.Suspect, len(want), firstDifference(got, want))
			}
		})
	}
}

func TestAFailedSyncClosesTheLogForGood(t *testing.T) {
	var broken error
	var reportCount int
	fs := vfs.Inject(testFS(t), func(op vfs.Op, _ string) error {
		if op == vfs.OpSync {
			return broken
		}
		return nil
	})
	c := testConfig(fs, &testCheckpointStore{})
	c.OnFault = func(error) { reportCount++ }
	l, _, err := Open(c, Options{})
	if err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, testBatch{})
	broken = syscall.EIO
	if err := l.Sync(); !errors.Is(err, ErrClosed) || !errors.Is(err, syscall.EIO) {
		t.Fatalf("failed sync returned %v, want ErrClosed and EIO", err)
	}
	broken = nil // a second fdatasync would succeed, though the kernel has dropped the pages
	if err := l.Sync(); !errors.Is(err, ErrClosed) {
		t.Fatalf("sync after a failed one returned %v, want ErrClosed", err)
	}
	if _, _, err := l.AppendAsLeader(Append{Batches: testBatch{}.encode()}); !errors.Is(err, ErrClosed) {
		t.Fatalf("append after a failed sync returned %v, want ErrClosed", err)
	}
	if l.Durable() != 0 || reportCount != 1 {
		t.Fatalf("durable up to %d, and %d faults reported; want 0 and 1", l.Durable(), reportCount)
	}
}

func TestFollowerKeepsOffsetsAndEpochs(t *testing.T) {
	l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{SegmentBytes: 1024})
	var all []byte
	next := wire.Offset(0)
	for i := range 30 {
		b := batch.Header(testBatch{records: 2, valueBytes: 50}.encode())
		b.SetBaseOffset(next)
		b.SetLeaderEpoch(wire.LeaderEpoch(i / 10))
		if next = b.NextOffset(); i == 20 {
			next += 5 // as if compaction had removed records
		}
		all = append(all, b...)
	}
	if r, code, err := l.AppendAsFollower(all); code != 0 || err != nil || r.First != 0 || r.Last != 64 || r.Bytes != len(all) {
		t.Fatalf("append returned %+v, %v, %v; want offsets 0 to 64", r, code, err)
	}
	if len(l.currentSegments()) < 3 {
		t.Errorf("log has %d segments, want at least 3", len(l.currentSegments()))
	}
	if got := readAll(t, l, 0, l.End(), 400); !bytes.Equal(got, all) {
		t.Fatalf("the %d bytes that were read differ from the %d bytes that were appended, from byte %d on; want no difference", len(got), len(all), firstDifference(got, all))
	}
	if e, o := l.EpochEndOffset(1); e != 1 || o != 40 {
		t.Errorf("EpochEndOffset(1) = %d, %d; want 1, 40", e, o)
	}
	if _, code, _ := l.AppendAsFollower(all[:100]); code != wire.ErrCorruptMessage {
		t.Errorf("append of a part of a batch returned %v, want CORRUPT_MESSAGE", code)
	}
	if _, code, _ := l.AppendAsFollower(all[:batch.Header(all).Size()]); code != wire.ErrOffsetOutOfRange {
		t.Errorf("append of a batch below the end returned %v, want OFFSET_OUT_OF_RANGE", code)
	}
	if end, err := l.Truncate(40); err != nil || end != 40 || l.LatestEpoch() != 1 {
		t.Fatalf("truncated log has the end %d and the latest epoch %d (%v); want 40 and 1", end, l.LatestEpoch(), err)
	}
}

// damagedLog returns the file system, the keeper and the end offset of a log of 40 batches in
// several segments. The log was closed cleanly. Then the header of the batch at offset 5, in the
// first segment, was damaged. The first function that reads this header finds the damage.
func damagedLog(t *testing.T, o Options) (fs *vfs.Mem, k *testCheckpointStore, end wire.Offset) {
	t.Helper()
	fs, k = testFS(t), &testCheckpointStore{}
	l, _ := testLog(t, fs, k, o)
	for i := range 40 {
		b := seqBatch(1, 0, wire.Sequence(i), 1)
		b.valueBytes = 40
		mustAppend(t, l, b)
	}
	size, end := l.Size()/40, l.End()
	if len(l.currentSegments()) < 3 || l.currentSegments()[1].Base < 10 {
		t.Fatalf("log has %d segments, the second from %d on; want at least 3, the second from 10 on or later", len(l.currentSegments()), l.currentSegments()[1].Base)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	k.kept.Clean, k.kept.RecoveryPoint = true, end
	overwrite(t, fs, logFile, 5*size+16, 0xff) // the batch's magic byte
	return fs, k, end
}

// The records before the damage can be read, even if the index is lost and can be rebuilt only up
// to the damage. So can those behind it, or a follower that has the damaged ones could not catch up.
func TestRecordsAroundDamageAreRead(t *testing.T) {
	o := Options{SegmentBytes: 2000, IndexInterval: 1}
	fs, k, _ := damagedLog(t, o)
	if err := fs.Remove("/data/t-0/00000000000000000000" + segment.IndexSuffix); err != nil {
		t.Fatal(err)
	}
	l, _ := testLog(t, fs, k, o)
	size := int(l.Size() / 40)
	// A read up to offset 5 would need the damaged header, to find the end of its range.
	if n := len(readAll(t, l, 0, 4, 1)); n != 4*size {
		t.Errorf("read %d bytes before the corruption, want 4 batches of %d bytes", n, size)
	}
	if _, _, err := l.Read(5, 1000, l.End(), true); !errors.Is(err, ErrCorrupt) {
		t.Errorf("read the corrupt batch: %v, want ErrCorrupt", err)
	}
	if b := readAll(t, l, 6, l.End(), 1); len(b) != 34*size || batch.Header(b).BaseOffset() != 6 {
		t.Errorf("read %d bytes behind the corruption, want 34 batches of %d bytes from offset 6 on", len(b), size)
	}
}

// If retention cannot read how old a segment is, it uses the file's modification time. An error
// would take the log directory offline, and do so again after each start.
func TestRetentionOfADamagedSegment(t *testing.T) {
	for name, harm := range map[string]func(fs vfs.FS){
		"with its index": func(vfs.FS) {},
		"no index":       func(fs vfs.FS) { _ = fs.Remove("/data/t-0/00000000000000000000" + segment.IndexSuffix) },
	} {
		// With this interval the offset index is empty, so retention must read the damaged header.
		o := Options{SegmentBytes: 2000, IndexInterval: 1 << 20, RetentionAge: time.Hour}
		fs, k, end := damagedLog(t, o)
		harm(fs)
		// The file was just written, but the timestamps of its records are from 1970.
		now, reported := time.Now(), 0
		c := testConfig(fs, k)
		c.Now, c.OnDamage = func() time.Time { return now }, func(error) { reported++ }
		l, _, err := Open(c, o)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if n, err := l.Retain(end); n != 0 || err != nil || reported != 1 {
				t.Fatalf("%s: %d segments were deleted (%v), and %d damages reported; want 0, and 1 report", name, n, err, reported)
			}
		}
		now = now.Add(2 * time.Hour)
		if n, err := l.Retain(end); n == 0 || err != nil {
			t.Fatalf("%s: %d segments were deleted (%v), want some", name, n, err)
		}
		if r := mustAppend(t, l, seqBatch(1, 0, 40, 1)); r.First != end {
			t.Fatalf("%s: append returned %+v, want the offset after the last record", name, r)
		}
	}
}

// A truncation reads the batches since the last snapshot, and may be the first to find damage. The
// replica then becomes suspect, and the log notes the offset of the damage. An error would close
// the log, and take the log directory offline.
func TestTruncationThatMeetsDamage(t *testing.T) {
	for name, c := range map[string]struct {
		snapshot wire.Offset // offset of the only producer snapshot
		to       wire.Offset
	}{
		"cut in the corrupt segment":     {0, 8},
		"cut in a later segment":         {0, 18}, // where the second segment begins
		"snapshot at the corruption":     {5, 8},
		"snapshot before the corruption": {4, 8},
	} {
		o := Options{SegmentBytes: 2000, IndexInterval: 1}
		fs, k, _ := damagedLog(t, o)
		l, r := testLog(t, fs, k, o)
		if r.Suspect != "" {
			t.Fatalf("opened with %+v; want not suspect, because Open does not read the corrupt batch", r)
		}
		offsets, err := l.snapshots.offsets(nil)
		for _, o := range offsets {
			err = errors.Join(err, fs.Remove(l.snapshots.path(o)))
		}
		if err := errors.Join(err, l.snapshots.write(snapshot{c.snapshot, new(producerTable).encodeSnapshot()})); err != nil {
			t.Fatal(err)
		}
		if end, err := l.Truncate(c.to); end != c.to || err != nil {
			t.Fatalf("%s: Truncate returned %d, %v; want %d", name, end, err, c.to)
		}
		for range 2 {
			if l.Suspect() == "" || l.Intact() != 5 || l.End() != c.to || l.Err() != nil {
				t.Fatalf("%s: truncated log is suspect %q, and intact to %d of %d (%v); want suspect, intact to 5, and open", name, l.Suspect(), l.Intact(), l.End(), l.Err())
			}
			if _, _, err := l.AppendAsLeader(Append{Batches: seqBatch(1, 0, 8, 1).encode(), LeaderEpoch: 1}); !errors.Is(err, ErrDamaged) {
				t.Fatalf("%s: append to the corrupt log returned %v, want ErrDamaged", name, err)
			}
			l.Abandon()
			k.kept.Clean = false
			l, _ = testLog(t, fs, k, o)
		}
		if err := l.Accept(); err != nil || l.End() != 5 || l.Suspect() != "" {
			t.Fatalf("%s: accepted log has the end %d, and is suspect %q (%v); want 5, and not suspect", name, l.End(), l.Suspect(), err)
		}
		if r := mustAppend(t, l, seqBatch(1, 0, 5, 1)); r.First != 5 {
			t.Fatalf("%s: append returned %+v, want offset 5", name, r)
		}
	}
}

// If the file with the leader epochs is lost, the epochs are rebuilt from all batch headers. If
// that finds damage below the recovery point, the replica becomes suspect.
func TestRebuildingLostEpochsFindsDamage(t *testing.T) {
	for _, clean := range []bool{true, false} {
		o := Options{SegmentBytes: 2000}
		fs, k, end := damagedLog(t, o)
		if err := fs.Remove("/data/t-0/" + format.EpochsFile); err != nil {
			t.Fatal(err)
		}
		k.kept.Clean = clean
		l, r := testLog(t, fs, k, o)
		if r.Suspect == "" || l.Intact() != 5 || l.End() != end {
			t.Fatalf("clean %v: opened with %+v, intact to %d of %d; want suspect, and intact to 5", clean, r, l.Intact(), l.End())
		}
	}
}

// A disk can complete the later writes of a sync, and lose an earlier one.
func TestAHoleInTheUnsyncedTailIsNoDamage(t *testing.T) {
	const block = 4096
	size := int64(len(testBatch{valueBytes: 40}.encode()))
	for name, c := range map[string]struct {
		from, to  int64
		noted     wire.Offset
		isSuspect bool
	}{
		"a block":               {block, 2 * block, 5, false},
		"the rest of a block":   {5 * size, block, 5, false},
		"a block that is noted": {block, 2 * block, 60, true},
		"a sector":              {block, block + sectorBytes, 5, true},
	} {
		fs, k, _ := logWithBatches(t, 100, 0)
		k.kept.Noted = c.noted
		overwrite(t, fs, logFile, c.from, make([]byte, c.to-c.from)...)
		l, r := testLog(t, fs, k, Options{})
		if want := wire.Offset(c.from / size); l.End() != want || r.Suspect != "" != c.isSuspect {
			t.Errorf("%s: the log ends at %d, suspect: %q; want %d, and %t", name, l.End(), r.Suspect, want, c.isSuspect)
		}
	}
}
