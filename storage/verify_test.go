package storage

import (
	"bytes"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// fillTransactions appends transactions until the log has the given number of segments. The
// transactions are of two producers, and overlap. Some of the transactions are aborted.
func fillTransactions(t testing.TB, l *Log, segments int) {
	t.Helper()
	for i := 0; len(l.currentSegments()) < segments; i++ {
		epoch, now := wire.ProducerEpoch(i), wire.Timestamp(1000+i*10-i%3*15)
		data := func(id wire.ProducerID, sequence wire.Sequence) {
			mustAppend(t, l, testBatch{valueBytes: 20 + i%5, timestamp: now, idPlusOne: id, epoch: epoch, sequence: sequence, transactional: true})
		}
		end := func(id wire.ProducerID, marker string) {
			mustAppend(t, l, testBatch{marker: marker, timestamp: now, idPlusOne: id, epoch: epoch})
		}
		data(1, 0)
		data(2, 0)
		end(1, []string{"abort", "commit"}[i%2])
		data(2, 1)
		end(2, "abort")
	}
}

// verifyAll verifies all segments. It returns the damage that it found, and how many segments had
// wrong index files.
func verifyAll(t testing.TB, l *Log) (damages []Damage, reindexed int) {
	t.Helper()
	for at := wire.Offset(0); ; {
		v, more, err := l.VerifySegment(at, nil)
		if err != nil {
			t.Fatal(err)
		}
		if !more {
			return damages, reindexed
		}
		if v.End <= at {
			t.Fatalf("VerifySegment(%d) returned a segment that ends at %d", at, v.End)
		}
		if v.Damage != nil {
			damages = append(damages, *v.Damage)
		}
		if v.Reindexed {
			reindexed++
		}
		at = v.End
	}
}

// flipBit changes one bit of a file.
func flipBit(t testing.TB, fs vfs.FS, name string, bit int) {
	t.Helper()
	f, err := fs.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var b [1]byte
	if _, err := f.ReadAt(b[:], int64(bit/8)); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 1 << (bit % 8)
	if _, err := f.WriteAt(b[:], int64(bit/8)); err != nil {
		t.Fatal(err)
	}
}

// Every single flipped bit in a .log file is found, also in the fields that the checksum does not
// cover, and in the active segment. The range that is returned contains the damaged batch.
func TestEveryFlippedBitOfALogIsFound(t *testing.T) {
	fs, k := testFS(t), &testCheckpointStore{}
	l, _ := testLog(t, fs, k, Options{SegmentBytes: 1024, IndexInterval: 100})
	fillTransactions(t, l, 3)
	mustAppend(t, l, testBatch{valueBytes: 50, timestamp: 5000})
	mustAppend(t, l, testBatch{valueBytes: 50, timestamp: 5001})
	if _, err := l.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	if damages, reindexed := verifyAll(t, l); len(damages) > 0 || reindexed > 0 {
		t.Fatalf("a sound log: found corruption %v, and %d wrong indexes; want none", damages, reindexed)
	}
	for _, s := range l.currentSegments() {
		bases := map[int64]wire.Offset{} // of the batches, by position
		f, err := fs.Open(s.LogName)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Walk(f, 0, s.Size(), func(h batch.Header, p int64) bool { bases[p] = h.BaseOffset(); return true }); err != nil {
			t.Fatal(err)
		}
		base := s.Base
		for bit := range int(s.Size()) * 8 {
			if o, ok := bases[int64(bit/8)]; ok {
				base = o
			}
			flipBit(t, fs, s.LogName, bit)
			v, _, err := l.VerifySegment(s.Base, nil)
			if err != nil || v.Damage == nil || v.Damage.From > base || v.Damage.To <= base {
				t.Fatalf("%s: bit %d of byte %d flipped: VerifySegment found %+v, %v; want a range with offset %d", s.LogName, bit%8, bit/8, v.Damage, err, base)
			}
			flipBit(t, fs, s.LogName, bit)
		}
	}
	if damages, _ := verifyAll(t, l); len(damages) > 0 {
		t.Errorf("all bits are as before: found corruption %v, want none", damages)
	}
}

// Every single flipped bit in an index file is found, and the file is written again as it was.
func TestEveryFlippedBitOfAnIndexIsRepaired(t *testing.T) {
	fs, k := testFS(t), &testCheckpointStore{}
	options := Options{SegmentBytes: 1024, IndexInterval: 100}
	l, _ := testLog(t, fs, k, options)
	fillTransactions(t, l, 3)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	k.kept.Clean, k.kept.RecoveryPoint = true, l.End()
	s := l.currentSegments()[1]
	for _, suffix := range []string{segment.IndexSuffix, segment.TimeIndexSuffix, segment.TxnIndexSuffix} {
		want, err := vfs.ReadFile(fs, s.Path+suffix, 1<<20)
		if err != nil || len(want) == 0 {
			t.Fatalf("%s: %d bytes, %v; want some", suffix, len(want), err)
		}
		for bit := range len(want) * 8 {
			flipBit(t, fs, s.Path+suffix, bit)
			l, _ := testLog(t, fs, k, options)
			for o := s.Base; suffix == segment.IndexSuffix && o < s.End(); o++ {
				slice, code, err := l.Read(o, 1, l.End(), true)
				if err != nil && IsDamage(err) {
					continue
				}
				var b [batch.HeaderSize]byte
				if _, readErr := slice.ReadInto(b[:]); err != nil || code != 0 || readErr != nil || batch.Header(b[:]).BaseOffset() != o {
					t.Fatalf("bit %d of byte %d of %s flipped: a read from offset %d returned the batch at %d, %v, %v; want the right batch, or corruption", bit%8, bit/8, suffix, o, batch.Header(b[:]).BaseOffset(), code, err)
				}
				slice.Release()
			}
			// One of the reads may have found that the index is wrong, and rebuilt it in memory.
			// VerifySegment would then not check the file. So the log is opened again.
			l.Abandon()
			l, _ = testLog(t, fs, k, options)
			v, _, err := l.VerifySegment(s.Base, nil)
			if err != nil || v.Damage != nil || !v.Reindexed {
				t.Fatalf("bit %d of byte %d of %s flipped: VerifySegment returned %+v, %v; want Reindexed", bit%8, bit/8, suffix, v, err)
			}
			if got, err := vfs.ReadFile(fs, s.Path+suffix, 1<<20); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("bit %d of byte %d of %s flipped: the file is %x afterwards, %v; want %x", bit%8, bit/8, suffix, got, err, want)
			}
			if v, _, err := l.VerifySegment(s.Base, nil); err != nil || v.Reindexed {
				t.Fatalf("the second check of %s: %+v, %v; want that the file is right", suffix, v, err)
			}
			readAll(t, l, 0, l.End(), 100)
			l.Abandon()
		}
	}
}

// A file that is lost, cut or unreadable is damage too, and what is sound can still be read.
func TestLostAndUnreadableSegmentsAreDamage(t *testing.T) {
	unreadable := "" // a file whose reads fail
	for name, damage := range map[string]func(mem *vfs.Mem, file string) error{
		"lost": func(mem *vfs.Mem, file string) error { return mem.Remove(file) },
		"cut": func(mem *vfs.Mem, file string) error {
			f, err := mem.Open(file)
			if err != nil {
				return err
			}
			return f.Truncate(500)
		},
		"unreadable": func(_ *vfs.Mem, file string) error {
			unreadable = file
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			mem := testFS(t)
			unreadable = ""
			l, _ := testLog(t, vfs.Inject(mem, func(op vfs.Op, name string) error {
				if op == vfs.OpRead && name == unreadable {
					return syscall.EIO
				}
				return nil
			}), &testCheckpointStore{}, Options{SegmentBytes: 1024})
			fillSegments(t, l, 4)
			if _, err := l.Checkpoint(); err != nil {
				t.Fatal(err)
			}
			other, _, _ := followerOf(t, l, Options{SegmentBytes: 1024})
			s := l.currentSegments()[1]
			if err := damage(mem, s.LogName); err != nil {
				t.Fatal(err)
			}
			damages, _ := verifyAll(t, l)
			if len(damages) != 1 || damages[0].From < s.Base || damages[0].To != s.End() {
				t.Errorf("found %+v, want corruption up to offset %d", damages, s.End())
			}
			readAll(t, l, s.End(), l.End(), 1<<20)
			if replaced, err := l.Repair(s.Base, Repair{Limit: l.End(), Copy: copyFuncFor(t, other)}); !replaced || err != nil {
				t.Fatalf("Repair returned %v, %v; want true", replaced, err)
			}
			unreadable = ""
			if got, want := readAll(t, l, 0, l.End(), 1<<20), readAll(t, other, 0, l.End(), 1<<20); !bytes.Equal(got, want) {
				t.Errorf("after the repair, the records differ at byte %d", firstDifference(got, want))
			}
		})
	}
}

// Compaction leaves gaps, and removes transactions. That is no damage.
func TestACompactedLogIsSound(t *testing.T) {
	for seed := range uint64(20) {
		c := newCompactedLog(t, testFS(t), seed)
		for range 60 {
			c.append()
			if c.random.IntN(10) == 0 {
				c.checkpoint()
				if err := c.clean(); err != nil {
					t.Fatal(err)
				}
			}
			if damages, reindexed := verifyAll(t, c.log); len(damages) > 0 || reindexed > 0 {
				t.Fatalf("seed %d: found corruption %v, and %d wrong indexes; want none", seed, damages, reindexed)
			}
		}
	}
}

// If the index of aborted transactions is missing, the check of a segment writes it again, also in
// a compacted log. Without it, consumers would get the records of these transactions.
func TestAMissingIndexOfAbortedTransactionsIsWritten(t *testing.T) {
	fs, k := testFS(t), &testCheckpointStore{}
	o := Options{SegmentBytes: 1024, Compaction: &Compaction{}}
	l, _ := testLog(t, fs, k, o)
	for i := range wire.Sequence(24) {
		mustAppend(t, l, txnBatch(1, 0, i))
		mustAppend(t, l, txnMarker(1, 0, "abort", 0))
	}
	want, err := l.AbortedTransactions(0, l.End())
	if err != nil || len(want) != 24 {
		t.Fatalf("%d aborted transactions (%v), want 24", len(want), err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	k.kept.RecoveryPoint, k.kept.Clean = l.End(), true
	names, err := fs.List("/data/t-0")
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range names {
		if strings.HasSuffix(n, segment.TxnIndexSuffix) {
			if err := fs.Remove("/data/t-0/" + n); err != nil {
				t.Fatal(err)
			}
		}
	}
	l, _ = testLog(t, fs, k, o)
	for at, more := wire.Offset(0), true; more; {
		var v Verified
		if v, more, err = l.VerifySegment(at, func(int) error { return nil }); err != nil {
			t.Fatal(err)
		}
		at = v.End
	}
	if got, err := l.AbortedTransactions(0, l.End()); err != nil || !slices.Equal(got, want) {
		t.Errorf("got aborted transactions %v (%v), want %v", got, err, want)
	}
}
