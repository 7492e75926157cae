package storage

import (
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// logOfManyFiles returns a log with one record in each segment.
func logOfManyFiles(t *testing.T, segments, capacity int) *Log {
	c := testConfig(testFS(t), &testCheckpointStore{})
	c.Files = segment.NewFileCache(c.FS, capacity)
	l, _, err := Open(c, Options{SegmentBytes: 1024})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Abandon)
	for range segments {
		if _, code, err := l.AppendAsLeader(Append{Batches: testBatch{valueBytes: 600, timestamp: 1}.encode()}); code != 0 || err != nil {
			t.Fatal(code, err)
		}
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

func TestOneFetchDoesNotHoldAllFiles(t *testing.T) {
	const segments = 150
	l := logOfManyFiles(t, segments, 8)
	var held []*Slice
	hold := func(from wire.Offset, minOneBatch bool) bool {
		s, code, err := l.Read(from, 1<<20, segments, minOneBatch)
		if code != 0 || err != nil {
			t.Fatal(code, err)
		}
		held = append(held, &s)
		return s.Len() > 0
	}
	for from := range wire.Offset(segments) {
		hold(from, false)
	}
	if n := l.config.Files.Len(); n > 100 {
		t.Errorf("%d files are open, want at most 100", n)
	}
	if !hold(segments-2, true) {
		t.Error("the first read of another fetch is empty, want a batch")
	}
	for _, s := range held {
		s.Release()
	}
	if !hold(segments-3, false) {
		t.Error("a read is empty after the files were released, want a batch")
	}
}

func TestIdleFilesAreClosedWhenDescriptorsRunOut(t *testing.T) {
	files := logOfManyFiles(t, 20, 100).config.Files
	files.CloseIdleOnShortage()
	before := files.Len()
	results := []error{syscall.EMFILE, nil}
	err := vfs.AwaitDescriptor(func() (err error) {
		err, results = results[0], results[1:]
		return err
	})
	if err != nil || files.Len() >= before {
		t.Errorf("got %v, and %d open files; want fewer than %d", err, files.Len(), before)
	}
}

func TestACleaningJoinsOnlySegmentsWhoseFilesFit(t *testing.T) {
	c := newCompactedLog(t, testFS(t), 1)
	c.log.config.Files = segment.NewFileCache(c.log.config.FS, 8)
	most := c.log.config.Files.MaxHeldSegments()
	for len(c.log.currentSegments()) < most+5 {
		c.append()
	}
	c.checkpoint()
	next := c.log.currentSegments()[most].Base
	options := c.log.Options()
	options.SegmentBytes = 1 << 30
	if err := c.log.SetOptions(options); err != nil {
		t.Fatal(err)
	}
	if _, err := c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(1<<20, clean.Seed{})}); err != nil {
		t.Fatal(err)
	}
	if got := c.log.currentSegments()[1].Base; got != next {
		t.Errorf("the second segment begins at %d, want %d", got, next)
	}
}
