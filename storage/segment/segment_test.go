package segment

import (
	"bytes"
	"errors"
	"io/fs"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

const (
	testBase     = wire.Offset(1000)
	testInterval = 200 // bytes between two index entries
)

// fataler is a *testing.T or a *rapid.T.
type fataler interface{ Fatal(...any) }

// testDir returns a directory for segments. A rebuild of their aborted transactions finds none.
func testDir(t fataler, fsys vfs.FS) *Dir {
	if err := fsys.Mkdir("/log"); err != nil {
		t.Fatal(err)
	}
	return &Dir{Path: "/log", FS: fsys, Files: NewFileCache(fsys, 0), FindAborted: func(*Segment) ([]format.AbortedEntry, error) { return nil, nil }}
}

// newBatch returns a batch with some records. The timestamp -1 means that the records have no
// timestamp.
func newBatch(t fataler, base wire.Offset, records, valueBytes int, timestamp wire.Timestamp) batch.Header {
	var b batch.Builder
	b.Reset(batch.Template{})
	for range records {
		if err := b.Append(timestamp, nil, bytes.Repeat([]byte{byte(base)}, valueBytes), nil); err != nil {
			t.Fatal(err)
		}
	}
	h, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	h.SetBaseOffset(base)
	return h
}

// create returns a new segment with its writer.
func create(t fataler, dir *Dir) (*Segment, Writer) {
	s := New(dir, testBase)
	w, err := s.Create()
	if err != nil {
		t.Fatal(err)
	}
	return s, w
}

// reopen returns the segment as the next start of a process finds it. The index files are trusted
// below the offset `trusted`.
func reopen(t fataler, dir *Dir, trusted wire.Offset, isSealed bool) *Segment {
	s := New(dir, testBase)
	info, err := dir.FS.Stat(s.LogName)
	if err != nil {
		t.Fatal(err)
	}
	s.SetSize(info.Size)
	w, err := s.OpenRecovery(trusted)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	position, end := int64(0), s.Base
	if trusted > s.Base {
		if position, end, err = w.AdoptBelow(trusted, testInterval); err != nil {
			t.Fatal(err)
		}
	}
	for r := NewScanner(&w, info.Size); position < info.Size; {
		h, err := r.BatchAt(position)
		if err != nil {
			t.Fatal(err)
		}
		w.Adopt(h, position, testInterval)
		position, end = position+int64(len(h)), h.NextOffset()
	}
	w.EndRecovery(isSealed)
	s.SetEnd(end)
	return s
}

// comparedSegment has a segment, and the same batches in a list. Its methods change both in the
// same way, and Check compares them.
type comparedSegment struct {
	dir     *Dir
	segment *Segment
	writer  Writer
	batches []batch.Header
	flushed wire.Offset // up to here, the index files fit the batches
}

func (m *comparedSegment) end() wire.Offset {
	if n := len(m.batches); n > 0 {
		return m.batches[n-1].NextOffset()
	}
	return testBase
}

func (m *comparedSegment) Append(t *rapid.T) {
	if !m.writer.IsOpen() {
		if err := m.segment.PrepareAppend(); err != nil {
			t.Fatal(err)
		}
		w, err := m.segment.OpenWriter()
		if err != nil {
			t.Fatal(err)
		}
		m.writer = w
	}
	var all []byte
	for range rapid.IntRange(1, 4).Draw(t, "batches") {
		h := newBatch(t, m.end()+wire.Offset(rapid.IntRange(0, 2).Draw(t, "gap")), rapid.IntRange(1, 3).Draw(t, "records"),
			rapid.IntRange(0, 150).Draw(t, "bytes"), wire.Timestamp(rapid.IntRange(-1, 1000).Draw(t, "timestamp")))
		m.batches, all = append(m.batches, h), append(all, h...)
	}
	if err := m.writer.Append(all, testInterval); err != nil {
		t.Fatal(err)
	}
	m.writer.Publish()
}

func (m *comparedSegment) Cut(t *rapid.T) {
	to := testBase + wire.Offset(rapid.IntRange(0, int(m.end()-testBase)).Draw(t, "to"))
	f, err := m.segment.OpenLog()
	if err != nil {
		t.Fatal(err)
	}
	defer f.Release()
	at, err := m.segment.Seek(f, to, m.segment.Size())
	if err != nil {
		t.Fatal(err)
	}
	m.writer.Close()
	if err := m.segment.Cut(at); err != nil {
		t.Fatal(err)
	}
	m.batches = slices.DeleteFunc(m.batches, func(h batch.Header) bool { return h.LastOffset() >= to })
	m.segment.SetEnd(m.end()) // Seek returns the next batch, and there may be a gap before it
	m.flushed = min(m.flushed, m.end())
}

func (m *comparedSegment) Flush(t *rapid.T) {
	if err := m.segment.FlushIndexes(false); err != nil {
		t.Fatal(err)
	}
	m.flushed = m.end()
}

func (m *comparedSegment) Reopen(t *rapid.T) {
	m.writer.Close()
	m.segment.RetireFiles()
	m.segment = reopen(t, m.dir, testBase+wire.Offset(rapid.IntRange(0, int(m.flushed-testBase)).Draw(t, "trusted")), false)
}

// Check compares what the segment returns with the list.
func (m *comparedSegment) Check(t *rapid.T) {
	if m.segment.End() != m.end() {
		t.Fatalf("the segment ends at %d, want %d", m.segment.End(), m.end())
	}
	from := testBase + wire.Offset(rapid.IntRange(0, int(m.end()-testBase)).Draw(t, "from"))
	upTo := from + wire.Offset(rapid.IntRange(0, 20).Draw(t, "upTo"))
	maxBytes, minOne := rapid.IntRange(0, 800).Draw(t, "maxBytes"), rapid.Bool().Draw(t, "minOne")
	got, err := m.segment.Read(from, maxBytes, upTo, minOne)
	m.compare(t, "Read", got, err, m.read(from, maxBytes, upTo, minOne))

	atLeast := wire.Timestamp(rapid.IntRange(0, 1000).Draw(t, "time"))
	var want []byte
	newest, newestAt := wire.NoTimestamp, testBase
	for _, h := range m.batches {
		if want == nil && h.LastOffset() >= from && h.MaxTimestamp() >= atLeast {
			want = h
		}
		if h.MaxTimestamp() > newest {
			newest, newestAt = h.MaxTimestamp(), h.LastOffset()
		}
	}
	got, err = m.segment.BatchAtTimestamp(atLeast, from)
	m.compare(t, "BatchAtTimestamp", got, err, want)
	if gotNewest, gotAt, err := m.segment.NewestTimestamp(); err != nil || gotNewest != newest || newest >= 0 && gotAt != newestAt {
		t.Fatalf("NewestTimestamp returned %d at %d (%v), want %d at %d", gotNewest, gotAt, err, newest, newestAt)
	}
}

// read is the simple form of Segment.Read.
func (m *comparedSegment) read(from wire.Offset, maxBytes int, upTo wire.Offset, minOne bool) (all []byte) {
	for _, h := range m.batches {
		if h.LastOffset() < from {
			continue
		}
		if h.LastOffset() >= upTo || len(all)+len(h) > maxBytes && !(minOne && len(all) == 0) {
			break
		}
		all = append(all, h...)
	}
	return all
}

// compare compares the batches in a range with those that the method should have returned.
func (m *comparedSegment) compare(t *rapid.T, method string, r Range, err error, want []byte) {
	if err != nil {
		t.Fatalf("%s: %v", method, err)
	}
	got := make([]byte, r.Size)
	if r.Size > 0 {
		if _, err := r.File.ReadAt(got, r.Position); err != nil {
			t.Fatal(err)
		}
		r.File.Release()
	}
	if !bytes.Equal(got, want) {
		t.Fatalf("%s returned %d bytes, want the %d bytes of the right batches", method, len(got), len(want))
	}
}

// A segment returns what was written to it, by offset and by time, also after cuts and restarts.
func TestASegmentReturnsWhatWasWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &comparedSegment{dir: testDir(t, vfs.NewMem()), flushed: testBase}
		m.segment, m.writer = create(t, m.dir)
		t.Repeat(map[string]func(*rapid.T){"append": m.Append, "cut": m.Cut, "flush": m.Flush, "reopen": m.Reopen, "": m.Check})
	})
}

// The index files have the same content, whether the batches were appended, recovered, or written
// to a replacement. A check finds them right, and repairs wrong ones to that content.
func TestIndexFilesDoNotDependOnTheWayOfWriting(t *testing.T) {
	var batches []batch.Header
	for i, next := 0, testBase; i < 200; i++ {
		h := newBatch(t, next, 1+i%3, i%90, wire.Timestamp(5000+i*10-i%7*25))
		batches, next = append(batches, h), h.NextOffset()
	}
	files := func(dir *Dir, suffix string) (all [2][]byte) {
		for i, name := range []string{IndexSuffix, TimeIndexSuffix} {
			b, err := vfs.ReadFile(dir.FS, Path(dir.Path, testBase)+name+suffix, 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			all[i] = b
		}
		return all
	}
	dir := testDir(t, vfs.NewMem())
	s, w := create(t, dir)
	for _, h := range batches {
		if err := w.Append(h, testInterval); err != nil {
			t.Fatal(err)
		}
	}
	w.Publish()
	w.Close()
	s.CompleteIndex()
	if err := s.FlushIndexes(true); err != nil {
		t.Fatal(err)
	}
	want := files(dir, "")
	if len(want[0]) < 20*format.OffsetEntrySize || len(want[1]) < 20*format.TimeEntrySize {
		t.Fatalf("the index files have %d and %d bytes, want at least 20 entries in each", len(want[0]), len(want[1]))
	}

	r, err := dir.NewReplacement(testBase, testInterval)
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range batches {
		if err := r.Add(h); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Finish(s.End(), nil); err != nil {
		t.Fatal(err)
	}
	if got := files(dir, CleanedSuffix); !reflect.DeepEqual(got, want) {
		t.Error("the index files of a replacement differ from those of a segment with appends")
	}

	for _, lost := range [][]string{nil, {IndexSuffix}, {TimeIndexSuffix}, {IndexSuffix, TimeIndexSuffix}} {
		s.RetireFiles()
		for _, suffix := range lost {
			if err := dir.FS.Remove(s.Path + suffix); err != nil {
				t.Fatal(err)
			}
		}
		s = reopen(t, dir, testBase+50, true)
		if err := s.FlushIndexes(true); err != nil {
			t.Fatal(err)
		}
		if got := files(dir, ""); !reflect.DeepEqual(got, want) {
			t.Errorf("without the files %q: the index files after a recovery differ from those of a segment with appends", lost)
		}
	}

	for _, damaged := range []bool{false, true} {
		if damaged {
			b := bytes.Clone(want[0])
			b[5*format.OffsetEntrySize+7] ^= 1
			if err := vfs.WriteFile(dir.FS, s.Path+IndexSuffix, b); err != nil {
				t.Fatal(err)
			}
		}
		x, err := s.CheckIndexes(testInterval)
		if err != nil {
			t.Fatal(err)
		}
		position := int64(0)
		for _, h := range batches {
			x.Visit(h, position)
			position += int64(len(h))
		}
		if isRight := x.Finish(); isRight == damaged {
			t.Fatalf("corrupt: %v; the check returned %v, want %v", damaged, isRight, !damaged)
		}
		if damaged {
			if err := x.Repair(); err != nil {
				t.Fatal(err)
			}
			if got := files(dir, ""); !reflect.DeepEqual(got, want) {
				t.Error("the repaired index files differ from those of a segment with appends")
			}
		}
	}
}

// No reader sees a part of an append that failed, and the next append takes its place.
func TestAFailedAppendLeavesNothing(t *testing.T) {
	full := errors.New("disk full")
	fail := false
	dir := testDir(t, vfs.Inject(vfs.NewMem(), func(op vfs.Op, _ string) error {
		if op == vfs.OpWrite && fail {
			return &vfs.Torn{Bytes: 30, Err: full}
		}
		return nil
	}))
	s, w := create(t, dir)
	first := newBatch(t, testBase, 1, 50, 1)
	if err := w.Append(first, testInterval); err != nil {
		t.Fatal(err)
	}
	w.Publish()
	second := newBatch(t, testBase+1, 1, 500, 2)
	fail = true
	if err := w.Append(second, testInterval); !errors.Is(err, full) {
		t.Fatalf("Append returned %v, want the error of the disk", err)
	}
	fail = false
	if err := w.Undo(); err != nil {
		t.Fatal(err)
	}
	w.Publish()
	b, err := vfs.ReadFile(dir.FS, s.LogName, 1<<20)
	if err != nil || !bytes.Equal(b, first) || s.Size() != int64(len(first)) || s.End() != testBase+1 {
		t.Fatalf("after Undo, the file has %d bytes (error %v), the size of the segment is %d, and its end offset is %d; want %d bytes in both, and the end offset %d", len(b), err, s.Size(), s.End(), len(first), testBase+1)
	}
	if err := w.Append(second, testInterval); err != nil {
		t.Fatal(err)
	}
	w.Publish()
	if next, err := s.ReadEnd(); err != nil || next != testBase+2 {
		t.Errorf("the batches end at %d (%v), want %d", next, err, testBase+2)
	}
}

// A damaged index entry makes a read fail with an error for which IsDamage returns true, so that
// the index is repaired.
func TestADamagedIndexEntryIsDamage(t *testing.T) {
	dir := testDir(t, vfs.NewMem())
	s, w := create(t, dir)
	for i := range wire.Offset(100) {
		if err := w.Append(newBatch(t, testBase+i, 1, 50, 1), testInterval); err != nil {
			t.Fatal(err)
		}
	}
	w.Publish()
	w.Close()
	s.CompleteIndex()
	if err := s.FlushIndexes(true); err != nil {
		t.Fatal(err)
	}
	for _, flip := range []struct {
		at  int // the byte of the entry
		bit byte
	}{{7, 0x01}, {4, 0x80}} { // the position is then within a batch, or negative
		b, err := vfs.ReadFile(dir.FS, s.Path+IndexSuffix, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		// The damaged entry must not be the last one. The last entry is checked before the file is
		// used, so no read would meet the damage.
		const entry = 5
		b[entry*format.OffsetEntrySize+flip.at] ^= flip.bit
		if err := vfs.WriteFile(dir.FS, s.Path+IndexSuffix, b); err != nil {
			t.Fatal(err)
		}
		s.RetireFiles()
		s = New(dir, testBase)
		info, err := dir.FS.Stat(s.LogName)
		if err != nil {
			t.Fatal(err)
		}
		s.SetSize(info.Size)
		s.SetEnd(testBase + 100)
		damages := 0
		for o := s.End() - 1; o >= testBase; o-- { // backwards, since a read that follows another needs no index
			r, err := s.Read(o, 1, s.End(), true)
			if err == nil {
				r.File.Release()
				continue
			}
			if !IsDamage(err) {
				t.Fatalf("a read from offset %d returned %v, want the error of a corrupt file", o, err)
			}
			damages++
		}
		if damages == 0 {
			t.Errorf("all reads succeeded with bit %#x of byte %d flipped in an index entry, want some to find the corruption", flip.bit, flip.at)
		}
	}
}

// If the disk has no room for a new index file, the next check finds the wrong file again.
func TestAFailedIndexRepairIsTriedAgain(t *testing.T) {
	full := errors.New("disk full")
	failing := ""
	dir := testDir(t, vfs.Inject(vfs.NewMem(), func(op vfs.Op, name string) error {
		if op == vfs.OpCreate && failing != "" && strings.Contains(name, failing) {
			return full
		}
		return nil
	}))
	s, w := create(t, dir)
	for i := range wire.Offset(20) {
		if err := w.Append(newBatch(t, testBase+i, 1, 50, wire.Timestamp(i)), testInterval); err != nil {
			t.Fatal(err)
		}
	}
	w.Publish()
	w.Close()
	s.CompleteIndex()
	if err := s.FlushIndexes(true); err != nil {
		t.Fatal(err)
	}
	// repair checks the indexes, and repairs them if they are wrong.
	repair := func() (isRight bool, err error) {
		f, err := s.OpenLog()
		if err != nil {
			t.Fatal(err)
		}
		defer f.Release()
		x, err := s.CheckIndexes(testInterval)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Walk(f, 0, s.Size(), func(h batch.Header, position int64) bool { x.Visit(h, position); return true }); err != nil {
			t.Fatal(err)
		}
		if x.Finish() {
			return true, nil
		}
		return false, x.Repair()
	}
	for suffix, at := range map[string]int{IndexSuffix: 2*format.OffsetEntrySize + 3, TimeIndexSuffix: 2*format.TimeEntrySize + 7} {
		b, err := vfs.ReadFile(dir.FS, s.Path+suffix, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		b[at]++ // the last byte of an offset or of a timestamp
		if err := vfs.WriteFile(dir.FS, s.Path+suffix, b); err != nil {
			t.Fatal(err)
		}
		failing = suffix
		for range 2 {
			if isRight, err := repair(); isRight || !errors.Is(err, full) {
				t.Fatalf("without room for the %s file, the check found it right: %t, and the repair returned %v; want false, and the error of the disk", suffix, isRight, err)
			}
		}
		failing = ""
		if isRight, err := repair(); isRight || err != nil {
			t.Fatalf("with room for the %s file, the check found it right: %t, and the repair returned %v; want false and no error", suffix, isRight, err)
		}
		size := s.Size()
		s.RetireFiles()
		s = New(dir, testBase)
		s.SetSize(size)
		s.SetEnd(testBase + 20)
		if isRight, err := repair(); !isRight {
			t.Fatalf("after the repair of the %s file, the check found it wrong (%v)", suffix, err)
		}
	}
}

// A deleted .log file is passed to CloseRemoved when it is removed, or when its last reader
// releases it, whichever is later. That reader still gets its content.
func TestDeletedLogFilesArePassedToCloseRemoved(t *testing.T) {
	for _, hasReader := range []bool{false, true} {
		dir := &Dir{Path: t.TempDir(), FS: vfs.OS, Files: NewFileCache(vfs.OS, 0)}
		var closed int
		dir.Files.CloseRemoved = func(vfs.File) { closed++ }
		s := New(dir, testBase)
		w, err := s.Create()
		if err != nil {
			t.Fatal(err)
		}
		// The writer also keeps the .log file open, so it stands for a reader here.
		if !hasReader {
			w.Close()
		}
		s.RetireFiles()
		// RetireFiles may have called CloseRemoved already. That call does not count, because the
		// file was not removed from the disk yet.
		closed = 0
		if err := vfs.OS.Rename(s.LogName, s.LogName+".deleted"); err != nil {
			t.Fatal(err)
		}
		if err := s.RemoveRetired(s.LogName + ".deleted"); err != nil {
			t.Fatal(err)
		}
		if _, err := vfs.OS.Stat(s.LogName + ".deleted"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("after RemoveRetired, Stat returned %v; want ErrNotExist", err)
		}
		if hasReader {
			if closed > 0 {
				t.Error("CloseRemoved was called while the file had a reader")
			}
			w.Close()
		}
		if closed != 1 {
			t.Errorf("with a reader: %v; CloseRemoved was called %d times, want once", hasReader, closed)
		}
	}
}
