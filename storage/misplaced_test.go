package storage

import (
	"errors"
	"testing"

	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// No checksum covers the base offset and the leader epoch of a batch. After a bit of them has
// flipped, neither a cleaning nor a copy may leave out the batch, or pass it on.
func TestAMisplacedBatchIsCorruption(t *testing.T) {
	const offsetBits, epochAt = 64, 12 * 8
	for nth := range 7 { // the first batch of a segment, one with an index entry, the last one, and others
		for n := range offsetBits + 32 {
			fs := testFS(t)
			c := newCompactedLog(t, fs, 1)
			for len(c.log.currentSegments()) < 3 {
				c.append()
			}
			c.checkpoint()
			s := c.log.currentSegments()[1]
			b, position := readAll(t, c.log, s.Base, s.End(), 1<<20), 0
			for i := 0; (i < nth || nth == 6) && position+batch.Header(b[position:]).Size() < len(b); i++ {
				position += batch.Header(b[position:]).Size()
			}
			bit := n
			if n >= offsetBits {
				bit += epochAt - offsetBits
			}
			flipBit(t, fs, s.LogName, position*8+bit)
			if err := copyAll(c.log, 1+n%3*300); !errors.Is(err, ErrCorrupt) {
				t.Errorf("bit %d of batch %d: a copy of the log ended with %v, want ErrCorrupt", bit, nth, err)
			}
			if _, err := c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(4096, clean.Seed{})}); !errors.Is(err, ErrCorrupt) {
				t.Errorf("bit %d of batch %d: Clean returned %v, want ErrCorrupt", bit, nth, err)
			}
		}
	}
}

// copyAll reads and checks a log as a copy does, maxBytes at a time.
func copyAll(l *Log, maxBytes int) error {
	var d logcopy.Description
	for at := l.Start(); at < l.End(); {
		slice, _, err := Source{l}.Read(at, maxBytes, l.End(), true, &d)
		if err != nil || slice.Len() == 0 {
			return err
		}
		b := make([]byte, slice.Len())
		_, err = slice.ReadInto(b)
		slice.Release()
		if err := errors.Join(err, CheckCopied(b, at, &d)); err != nil {
			return err
		}
		if batch.Header(b).BaseOffset() < at {
			return ErrCorrupt // logcopy.Decide refuses it
		}
		for ; len(b) > 0; b = b[batch.Header(b).Size():] {
			at = batch.Header(b).NextOffset()
		}
	}
	return nil
}

// A base offset that is too high makes a batch claim the offsets of later ones. A reader of these that got it instead
// would skip their records.
func TestAReadGetsNoEarlierBatchWithTooHighAnOffset(t *testing.T) {
	const batches, lowestByte = 48, 7
	fs, options := testFS(t), compactedOptions
	options.SegmentBytes, options.IndexInterval = 1<<20, 400
	l, _ := testLog(t, fs, &testCheckpointStore{}, options)
	var sound []batch.Header
	for i := range 8 * batches { // the places of the last ones are in memory
		h := batch.Header(readAll(t, l, mustAppend(t, l, testBatch{valueBytes: i}).First, l.End(), 1<<20))
		sound = append(sound, h)
	}
	name, position := l.currentSegments()[0].LogName, 0
	for damaged := range wire.Offset(batches) {
		for bit := range 4 {
			flipBit(t, fs, name, (position+lowestByte)*8+bit)
			for from := damaged + 1; from <= damaged+1<<bit; from++ {
				before, _, _ := l.Read(0, position+1, l.End(), false) // it leaves a cursor at the damaged batch
				before.Release()
				slice, _, err := l.Read(from, 1<<20, l.End(), true)
				head := make(batch.Header, batch.HeaderSize)
				if _, _ = slice.ReadInto(head); !errors.Is(err, ErrCorrupt) && head.CRC() != sound[from].CRC() {
					t.Fatalf("bit %d of the offset %d is flipped: a read from %d gets another batch (%v), want the right one or ErrCorrupt", bit, damaged, from, err)
				}
				slice.Release()
			}
			flipBit(t, fs, name, (position+lowestByte)*8+bit)
		}
		position += len(sound[damaged])
	}
}
