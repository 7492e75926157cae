package kv

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/wire"
)

// storeWithTable returns a file system with a store whose data is in a table of Pebble, and the
// name of the table's file.
func storeWithTable(t *testing.T) (fs *vfs.MemFS, table string) {
	t.Helper()
	fs = vfs.NewMem()
	s, err := OpenFS("offsets", fs)
	if err != nil {
		t.Fatal(err)
	}
	b := s.Partition(ConsumerOffsets, 3).NewBatch()
	for key := range byte(100) {
		b.Set([]byte{key}, make([]byte, 100))
	}
	if err := b.Commit(Applied{Next: 1}); err != nil {
		t.Fatal(err)
	}
	if err := dbOf(s).Flush(); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	names, err := fs.List("offsets")
	for _, name := range names {
		if strings.HasSuffix(name, ".sst") {
			table = "offsets/" + name
		}
	}
	if table == "" {
		t.Fatalf("store has the files %v (%v), want a table", names, err)
	}
	return fs, table
}

// checkStartsEmpty opens the store twice. The first time, the store must be empty. The second time,
// it must have what was committed the first time.
func checkStartsEmpty(t *testing.T, fs vfs.FS) {
	t.Helper()
	for next := range wire.Offset(2) {
		s, err := OpenFS("offsets", fs)
		if err != nil {
			t.Fatal(err)
		}
		if a, err := s.Partition(ConsumerOffsets, 3).Applied(); err != nil || a.Next != next {
			t.Fatalf("Applied returned %+v, %v; want the offset %d, since the store was re-created", a, err, next)
		}
		if err := s.Partition(ConsumerOffsets, 3).NewBatch().Commit(Applied{Next: next + 1}); err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A damaged store is deleted and re-created at the next start, because the logs have all of its
// data. Otherwise it would end the broker again after each start.
func TestADamagedStoreIsRecreated(t *testing.T) {
	fs, table := storeWithTable(t)
	f, err := fs.OpenReadWrite(table, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, 100); err != nil && err != io.EOF {
		t.Fatal(err)
	}
	b[0] ^= 1
	if _, err := f.WriteAt(b, 100); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	var fault error
	s, err := openStore(forOffsets, "offsets", fs, nil, func(err error) { fault = err })
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Partition(ConsumerOffsets, 3).Scan(nil, func(_, _ []byte) error { return nil }); err == nil || !errors.Is(fault, ErrDamaged) {
		t.Errorf("Scan of a corrupt store returned %v, and onFault got %v; want an error from Scan, and %q for onFault", err, fault, ErrDamaged)
	}
	nextStart := vfs.NewMem() // as the next process finds it
	for _, name := range []string{"offsets", "offsets" + damagedSuffix} {
		if ok, err := vfs.Clone(fs, nextStart, name, name); !ok || err != nil {
			t.Fatal(name, ok, err)
		}
	}
	checkStartsEmpty(t, nextStart)
}

// Pebble takes a damaged record of its manifest for the end. The store must not go on without that table,
// but with the later changes in Pebble's log.
func TestAStoreWithADamagedManifestIsRecreated(t *testing.T) {
	fs := vfs.NewMem()
	s, err := OpenFS("offsets", fs)
	if err != nil {
		t.Fatal(err)
	}
	for next := range wire.Offset(2) {
		b := s.Partition(ConsumerOffsets, 3).NewBatch()
		b.Set([]byte{byte(next)}, []byte("value"))
		if err := b.Commit(Applied{Next: next + 1}); err != nil {
			t.Fatal(err)
		}
		if next == 0 {
			if err := dbOf(s).Flush(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	store, err := pebble.Peek("offsets", fs)
	if err != nil {
		t.Fatal(err)
	}
	f, err := fs.OpenReadWrite(store.ManifestFilename, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{b[len(b)-1] ^ 1}, int64(len(b)-1)); err != nil || f.Close() != nil {
		t.Fatal(err)
	}
	checkStartsEmpty(t, fs)
}

// A store that lacks one of its files is re-created too.
func TestAStoreThatLacksAFileIsRecreated(t *testing.T) {
	fs, table := storeWithTable(t)
	if err := fs.Remove(table); err != nil {
		t.Fatal(err)
	}
	checkStartsEmpty(t, fs)
}
