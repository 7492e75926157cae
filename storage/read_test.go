package storage

import (
	"bytes"
	"errors"
	iofs "io/fs"
	"testing"

	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// readHookFS is a file system that calls the function afterRead after each read of a file.
type readHookFS struct {
	vfs.FS
	afterRead func()
}

type readHookFile struct {
	vfs.File
	fs *readHookFS
}

func (a *readHookFS) Create(name string) (vfs.File, error) {
	f, err := a.FS.Create(name)
	return &readHookFile{f, a}, err
}

func (a *readHookFS) Open(name string) (vfs.File, error) {
	f, err := a.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return &readHookFile{f, a}, nil
}

func (f *readHookFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	f.fs.afterRead()
	return n, err
}

// While a reader searches for the end of its range, the log is cut, and other batches are appended.
// The position that the reader finds must not be stored as the segment's cursor, which tells the
// next read where to continue. Otherwise that read would begin within a batch.
func TestALateReaderLeavesNoCursor(t *testing.T) {
	fs := &readHookFS{testFS(t), func() {}}
	l, _ := testLog(t, fs, &testCheckpointStore{}, Options{IndexInterval: 1 << 20})
	var all []byte
	add := func(n, size int) {
		t.Helper()
		for range n {
			b := testBatch{valueBytes: size}.encode()
			if _, code, err := l.AppendAsLeader(Append{Batches: b, LeaderEpoch: 1}); code != 0 || err != nil {
				t.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
			}
			all = append(all, b...)
		}
	}
	add(10, 40)
	size := len(all) / 10
	fs.afterRead = func() {
		fs.afterRead = func() {}
		if end, err := l.Truncate(2); end != 2 || err != nil {
			t.Fatalf("Truncate returned %v, %v; want 2", end, err)
		}
		all = all[:2*size]
		// The segment remembers the positions of its last batches. So many batches are added here
		// that it does not remember the position of offset 5. The next read begins at offset 5, and
		// would then use a stored cursor.
		add(segment.RecentBatches+10, 50)
	}
	s, code, err := l.Read(0, 5*size, l.End(), true)
	if code != 0 || err != nil || s.Len() != 5*size {
		t.Fatalf("Read returned %d bytes, %v, %v; want %d bytes", s.Len(), code, err, 5*size)
	}
	s.Release()
	next := wire.Offset(5)
	want := all[2*size+3*(size+10):] // from offset 2 on, the batches are 10 bytes larger
	if got := readAll(t, l, next, l.End(), 1<<20); !bytes.Equal(got, want) {
		t.Fatalf("read %d bytes from offset %d on, want %d; the first difference is at byte %d", len(got), next, len(want), firstDifference(got, want))
	}
}

// Left returns exactly how many bytes of the same segment a read left out, and whether later
// segments have more.
func TestLeft(t *testing.T) {
	l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{SegmentBytes: 2000})
	size := int64(len(testBatch{valueBytes: 40}.encode()))
	perSegment := 2000 / size
	for range 2 * perSegment {
		mustAppend(t, l, testBatch{valueBytes: 40})
	}
	for _, test := range []struct {
		from, upTo, max int64 // arguments of Read; max is the number of batches that fit
		size, left      int64 // results, in batches
		later           bool  // later segments have more
	}{
		{0, 2 * perSegment, 3, 3, perSegment - 3, true},
		{0, 2 * perSegment, perSegment, perSegment, 0, true},
		{0, perSegment, 3, 3, perSegment - 3, false},
		{0, 4, 3, 3, 1, false},
		{perSegment, 2 * perSegment, 100, perSegment, 0, false},
		{1, 5, 0, 0, 4, false}, // no batch fits
	} {
		maxBytes := int(test.max*size + 1) // room for max batches, and one byte more
		s, code, err := l.Read(wire.Offset(test.from), maxBytes, wire.Offset(test.upTo), false)
		if code != wire.ErrNone || err != nil {
			t.Fatalf("Read returned %v, %v; want no error", code, err)
		}
		if left, later := s.Left(); int64(s.Len()) != test.size*size || left != test.left*size || later != test.later {
			t.Errorf("want %+v; got %d bytes, %d bytes left, and later %t, with batches of %d bytes", test, s.Len(), left, later, size)
		}
		s.Release()
	}
}

// When a replica is moved away, its directory is renamed. A consumer that reads at that moment
// must not get OFFSET_OUT_OF_RANGE: it would start again at another offset.
func TestAReadOfAReplicaThatIsMovedAway(t *testing.T) {
	fs := testFS(t)
	l, _ := testLog(t, fs, &testCheckpointStore{}, Options{})
	mustAppend(t, l, testBatch{valueBytes: 10})
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	l.Abandon()
	for range 2 { // before the directory is renamed, and after that
		if _, code, err := l.Read(0, 1000, 1, true); !errors.Is(err, ErrClosed) || code != wire.ErrNone {
			t.Errorf("Read returned %v, %v; want ErrClosed and no code", code, err)
		}
		if err := fs.Rename("/data/t-0", "/data/t-0.deleted"); err != nil && !errors.Is(err, iofs.ErrNotExist) {
			t.Fatal(err)
		}
	}
}

// The end of a slice is the offset past its last batch, however the slice was limited.
func TestEndOfASlice(t *testing.T) {
	l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{SegmentBytes: 2000})
	for range 20 { // of three records each, in several segments
		mustAppend(t, l, testBatch{records: 3, valueBytes: 50})
	}
	for _, maxBytes := range []int{1, 500, 1 << 20} {
		for _, upTo := range []wire.Offset{6, 12, l.End()} {
			for from := wire.Offset(0); from < upTo; {
				s, code, err := l.Read(from, maxBytes, upTo, true)
				if code != 0 || err != nil || s.Len() == 0 {
					t.Fatalf("Read(%d, %d, %d) returned %d bytes, %v, %v; want some", from, maxBytes, upTo, s.Len(), code, err)
				}
				b := make([]byte, s.Len())
				if _, err := s.ReadInto(b); err != nil {
					t.Fatal(err)
				}
				end := from
				for len(b) > 0 {
					var h batch.Header
					if h, b, err = batch.Next(b); err != nil {
						t.Fatal(err)
					}
					end = h.NextOffset()
				}
				if s.End() != end {
					t.Errorf("a slice from offset %d with %d bytes ends at %d, want %d", from, maxBytes, s.End(), end)
				}
				s.Release()
				from = end
			}
		}
	}
}
