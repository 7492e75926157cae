package storage

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// rewriteSegments replaces `count` segments of the log, beginning with number `first`, by one
// segment that has every third of their batches, and the last batch. It returns the bytes of these
// batches, and an error if the replacement failed.
func rewriteSegments(l *Log, first, count int) ([]byte, error) {
	old := l.currentSegments()[first : first+count]
	l.mu.Lock()
	cuts := l.mu.truncations
	l.mu.Unlock()
	w, err := l.newReplacement(old[0].Base)
	if err != nil {
		return nil, err
	}
	var kept, last []byte
	n := 0
	for _, s := range old {
		f, err := s.OpenLog()
		if err != nil {
			return nil, err
		}
		b := make([]byte, s.Size())
		_, err = f.ReadAt(b, 0)
		f.Release()
		if err != nil {
			return nil, err
		}
		for ; len(b) > 0; b = b[batch.Header(b).Size():] {
			last = b[:batch.Header(b).Size()]
			if n++; n%3 == 1 {
				kept = append(kept, last...)
			}
		}
	}
	if !bytes.HasSuffix(kept, last) {
		kept = append(kept, last...)
	}
	if err = w.Add(kept); err == nil {
		if err = w.Finish(old[count-1].End(), nil); err == nil {
			err = l.replaceSegments(old, w, cuts)
		}
	}
	if err != nil {
		w.Discard()
	}
	return kept, err
}

// fillSegments appends records until the log has the given number of segments.
func fillSegments(t testing.TB, l *Log, segments int) {
	t.Helper()
	for i := 0; len(l.currentSegments()) < segments; i++ {
		mustAppend(t, l, testBatch{valueBytes: 100 + i%7, timestamp: wire.Timestamp(1000 + i), idPlusOne: wire.ProducerID(1 + i%2), sequence: wire.Sequence(i / 2)})
	}
}

// After a rewrite, readers find the new segment, also after the log was opened again. A reader that
// found the old segments before the rewrite can still read them.
func TestASegmentReplacesOthers(t *testing.T) {
	fs, k := testFS(t), &testCheckpointStore{}
	l, _ := testLog(t, fs, k, Options{SegmentBytes: 1024})
	fillSegments(t, l, 6)
	if _, err := l.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	segments := l.currentSegments()
	before := readAll(t, l, 0, l.End(), 1<<20)
	slice, _, err := l.Read(0, 1<<20, l.End(), true)
	if err != nil {
		t.Fatal(err)
	}
	kept, err := rewriteSegments(l, 0, 3)
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, slice.Len())
	if _, err := slice.ReadInto(b); err != nil || !bytes.Equal(b, before[:len(b)]) {
		t.Errorf("ReadInto of a Slice that Read returned before the rewrite: got error %v, or wrong bytes; want the bytes from before the rewrite", err)
	}
	slice.Release()
	want := append(kept, before[len(before)-len(bytesOf(t, l, segments[3:])):]...)
	check := func(when string) {
		t.Helper()
		if got := readAll(t, l, 0, l.End(), 1<<20); !bytes.Equal(got, want) {
			t.Errorf("%s: got %d bytes, with the first difference at byte %d; want %d bytes", when, len(got), firstDifference(got, want), len(want))
		}
		if got := l.Size(); got != int64(len(want)) {
			t.Errorf("%s: the size is %d, want %d", when, got, len(want))
		}
		for o := wire.Offset(0); o < l.End(); o++ { // also offsets whose batch is gone
			s, code, err := l.Read(o, 1, l.End(), true)
			if code != 0 || err != nil || s.Len() == 0 {
				t.Fatalf("%s: Read from offset %d returned %d bytes, %v, %v; want a batch", when, o, s.Len(), code, err)
			}
			s.Release()
		}
		found, err := l.BatchAtTimestamp(1001, 0)
		if err != nil || found.Len() == 0 {
			t.Errorf("%s: BatchAtTimestamp returned %d bytes, %v; want a batch", when, found.Len(), err)
		}
		found.Release()
	}
	check("after the rewrite")
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	k.kept.Clean, k.kept.RecoveryPoint = true, l.End()
	l, _ = testLog(t, fs, k, Options{SegmentBytes: 1024})
	check("after a restart")
}

// bytesOf returns the content of the segments' .log files.
func bytesOf(t testing.TB, l *Log, segments []*logSegment) (all []byte) {
	t.Helper()
	for _, s := range segments {
		b, err := vfs.ReadFile(l.config.FS, s.LogName, 1<<30)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	return all
}

// A rewrite changes nothing if the log was cut, or a segment was deleted, while the new segment was
// written.
func TestARewriteOfChangedSegmentsIsDropped(t *testing.T) {
	for name, change := range map[string]func(*Log) error{
		"cut": func(l *Log) error {
			_, err := l.Truncate(l.currentSegments()[3].Base + 1)
			return err
		},
		"deleted": func(l *Log) error {
			_, err := l.SetLogStart(l.currentSegments()[1].Base)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{SegmentBytes: 1024})
			fillSegments(t, l, 6)
			if _, err := l.Checkpoint(); err != nil {
				t.Fatal(err)
			}
			old := l.currentSegments()[:2]
			w, err := l.newReplacement(old[0].Base)
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(w.Add(bytesOf(t, l, old[:1])), w.Finish(old[1].End(), nil), change(l)); err != nil {
				t.Fatal(err)
			}
			before := readAll(t, l, l.Start(), l.End(), 1<<20)
			if err := l.replaceSegments(old, w, 0); !errors.Is(err, errSegmentsChanged) {
				t.Errorf("replaceSegments returned %v, want errSegmentsChanged", err)
			}
			w.Discard()
			if got := readAll(t, l, l.Start(), l.End(), 1<<20); !bytes.Equal(got, before) {
				t.Error("the records have changed, want them as before")
			}
		})
	}
}

// After a power cut at any operation of a rewrite, and one or two starts, the log has all records
// of the old segments, or all of the new one.
func TestPowerCutsDuringARewrite(t *testing.T) {
	points := 0
	for seed := range uint64(6) {
		for at := 0; ; at++ {
			random := rand.New(rand.NewPCG(seed, uint64(at)))
			mem, k := testFS(t), &testCheckpointStore{}
			operations, isCounting := 0, false
			crash := errors.New("power cut")
			fs := vfs.Inject(mem, func(vfs.Op, string) error {
				if isCounting {
					if operations++; operations > at {
						return crash
					}
				}
				return nil
			})
			l, _ := testLog(t, fs, k, Options{SegmentBytes: 1024})
			fillSegments(t, l, 6)
			point, err := l.Checkpoint()
			if err != nil {
				t.Fatal(err)
			}
			k.kept.RecoveryPoint = point
			old := readAll(t, l, 0, l.End(), 1<<20)
			first, count := int(seed%2), 1+int(seed%3)
			replaced := bytesOf(t, l, l.currentSegments()[first:first+count])
			isCounting = true
			kept, err := rewriteSegments(l, first, count)
			isCounting = false
			if err == nil && operations <= at {
				break // the rewrite has no further operation
			}
			changed := bytes.Replace(old, replaced, kept, 1)
			for start := range 2 {
				mem = mem.Crash(random)
				l, report := testLog(t, mem, k, Options{SegmentBytes: 1024})
				if got := readAll(t, l, 0, l.End(), 1<<20); !bytes.Equal(got, old) && (len(kept) == 0 || !bytes.Equal(got, changed)) {
					t.Fatalf("seed %d, power cut at operation %d, start %d: got %d bytes; want the %d old ones or the %d new ones", seed, at, start, len(got), len(old), len(changed))
				}
				if report.Suspect != "" || l.End() != point {
					t.Fatalf("seed %d, power cut at operation %d, start %d: the log ends at offset %d, and the reason why it is suspect is %q; want it to end at offset %d, and not to be suspect", seed, at, start, l.End(), report.Suspect, point)
				}
				names, err := mem.List("/data/t-0")
				if err != nil || slices.ContainsFunc(names, func(n string) bool {
					return bytes.Contains([]byte(n), []byte("swap")) || bytes.Contains([]byte(n), []byte("cleaned"))
				}) {
					t.Fatalf("seed %d, power cut at operation %d, start %d: the directory has %v, %v; want no temporary files", seed, at, start, names, err)
				}
			}
			points++
		}
	}
	if points < 100 {
		t.Errorf("%d crash points, want 100 or more", points)
	}

}
