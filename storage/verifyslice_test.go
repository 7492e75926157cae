package storage

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// serve returns what a consumer gets that reads from an offset up to the end or to the first error.
func serve(t *testing.T, l *Log, from wire.Offset, maxBytes int) (served []byte, _ error) {
	t.Helper()
	for from < l.End() {
		slice, _, err := l.Read(from, maxBytes, l.End(), true)
		if err == nil {
			err = slice.Verify()
		}
		if err != nil || slice.Len() == 0 {
			return served, err
		}
		b := make([]byte, slice.Len())
		if _, err := slice.ReadInto(b); err != nil {
			t.Fatal(err)
		}
		slice.Release()
		served = append(served, b...)
		for ; len(b) > 0; b = b[batch.Header(b).Size():] {
			from = batch.Header(b).NextOffset()
		}
	}
	return served, nil
}

// Whichever bit flips, and wherever a consumer begins, it gets a prefix of the right bytes. If that is
// not all, it gets an error, and the scrubber agrees, so a repair follows.
func TestNoFlippedBitIsServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := testFS(t)
		l, _ := testLog(t, fs, &testCheckpointStore{}, Options{SegmentBytes: 1024, IndexInterval: 300})
		defer l.Abandon()
		// With 128 bytes, a flipped bit of the length leads to the header of a later batch.
		content := testBatch{records: 3, valueBytes: 15}.encode()
		content = append(content, 0)
		content[11]++
		batch.Header(content).SetCRC()
		for i := range 20 {
			batch.Header(content).SetBaseOffset(l.End())
			batch.Header(content).SetLeaderEpoch(wire.LeaderEpoch(i / 3))
			if _, code, err := l.AppendAsFollower(bytes.Clone(content)); code != 0 || err != nil || len(content) != 128 {
				t.Fatalf("append of %d bytes: %v, %v", len(content), code, err)
			}
		}
		if _, err := l.Checkpoint(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		want, s := readAll(t, l, 0, l.End(), 1<<20), l.currentSegments()[1]
		for bit := range int(s.Size()) * 8 {
			if bit/8%128 > batch.HeaderSize && bit%64 > 0 {
				continue // the checksum treats all bits of the records alike
			}
			own := s.Base + wire.Offset(bit/8/128*3)
			before, _, _ := l.Read(own-1, 1, l.End(), true) // the next read continues here, without a search
			before.Release()
			flipBit(t, fs, s.LogName, bit)
			for _, from := range []wire.Offset{own, 0, own - 1, own + 2, own + 3} {
				got, err := serve(t, l, from, []int{1, 300, 1 << 20}[(bit+int(from))%3])
				rest := want[from/3*128:]
				if !bytes.HasPrefix(rest, got) || len(got) < len(rest) && !IsDamage(err) {
					t.Fatalf("bit %d of byte %d: a read from %d got %d of %d bytes, which differ at %d, and the error %v", bit%8, bit/8, from, len(got), len(rest), firstDifference(got, rest), err)
				}
			}
			if v, _, _ := l.VerifySegment(s.Base, nil); v.Damage == nil {
				t.Fatalf("bit %d of byte %d: the scrubber finds no corruption", bit%8, bit/8)
			}
			flipBit(t, fs, s.LogName, bit)
		}
	})
}

func TestTheBatchesBeforeAndBehindACorruptOneAreServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := testFS(t)
		l, _ := testLog(t, fs, &testCheckpointStore{}, Options{})
		defer l.Abandon()
		for range 3 {
			mustAppend(t, l, testBatch{valueBytes: 600 << 10}) // larger than the buffer
		}
		time.Sleep(2 * time.Second)
		size := int(l.Size()) / 3
		flipBit(t, fs, SegmentFile(l.Dir(), 0), (2*size-10)*8)
		if got, err := serve(t, l, 0, 8<<20); len(got) != size || !IsDamage(err) {
			t.Errorf("a read from the start got %d bytes and %v, want %d and corruption", len(got), err, size)
		}
		if got, err := serve(t, l, 2, 8<<20); len(got) != size || err != nil {
			t.Errorf("a read behind the corruption got %d bytes and %v, want %d", len(got), err, size)
		}
	})
}

func TestTheGapsOfACompactedLogPassVerification(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCompactedLog(t, testFS(t), 1)
		for len(c.log.currentSegments()) < 6 {
			c.append()
		}
		c.checkpoint()
		before := c.log.Size()
		if _, err := c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(4096, clean.Seed{})}); err != nil || c.log.Size() >= before {
			t.Fatalf("Clean returned %v, and left %d of %d bytes; want some records removed", err, c.log.Size(), before)
		}
		time.Sleep(2 * time.Second)
		for from := range c.log.End() {
			if got, err := serve(t, c.log, from, 1+int(from)%3*300); err != nil || !bytes.Equal(got, readAll(t, c.log, from, c.log.End(), 1<<20)) {
				t.Fatalf("a read from %d got %d bytes and %v, want all", from, len(got), err)
			}
		}
	})
}

func TestFreshBatchesAreNotReadForVerification(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reads := 0
		l, _ := testLog(t, vfs.Inject(testFS(t), func(op vfs.Op, name string) error {
			if op == vfs.OpRead && strings.HasSuffix(name, ".log") {
				reads++
			}
			return nil
		}), &testCheckpointStore{}, Options{})
		defer l.Abandon()
		isRead := func(from wire.Offset) bool {
			slice, _, _ := l.Read(from, 1<<20, l.End(), true)
			defer slice.Release()
			reads = 0
			if err := slice.Verify(); err != nil || slice.Len() == 0 {
				t.Fatalf("Verify left %d bytes, and returned %v", slice.Len(), err)
			}
			return reads > 0
		}
		for range 10 {
			mustAppend(t, l, testBatch{})
			time.Sleep(500 * time.Millisecond)
			if isRead(l.End() - 1) {
				t.Fatal("a batch of half a second ago was read")
			}
		}
		if !isRead(l.End() - 4) {
			t.Error("a batch of two seconds ago was not read")
		}
	})
}
