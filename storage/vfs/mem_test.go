package vfs

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
)

// After a crash, a directory does not have the files of an earlier directory of the same name that
// was removed or renamed.
func TestCrashDoesNotRestoreFilesOfAnEarlierDirectory(t *testing.T) {
	for _, how := range []string{"rename", "remove"} {
		m := NewMem()
		write := func(dir, name string) {
			t.Helper()
			if err := errors.Join(m.Mkdir(dir), WriteFile(m, dir+"/"+name, []byte(name)), m.SyncDir("/")); err != nil {
				t.Fatal(err)
			}
		}
		write("/a", "old")
		if _, err := m.Create("/a/unsynced"); err != nil {
			t.Fatal(err)
		}
		var err error
		if how == "rename" {
			err = m.Rename("/a", "/b")
		} else {
			err = m.RemoveAll("/a")
		}
		if err := errors.Join(err, m.SyncDir("/")); err != nil {
			t.Fatal(err)
		}
		write("/a", "new")
		after := m.Crash(rand.New(rand.NewPCG(1, 1)))
		if names, err := after.List("/a"); err != nil || !slices.Equal(names, []string{"new"}) {
			t.Errorf("%s: after a crash the new directory /a has %v (%v), want only the file that was written to it", how, names, err)
		}
		if how == "rename" {
			if names, err := after.List("/b"); err != nil || !slices.Contains(names, "old") {
				t.Errorf("%s: after a crash the renamed directory has %v (%v), want its old file", how, names, err)
			}
		}
	}
}

// When a log directory is opened after a disk fault, DropCache is called for its files, so that
// reads return what the disk really has. That works through every file system that wraps another
// one.
func TestTheCacheIsDroppedThroughAllWrappers(t *testing.T) {
	for name, wrap := range map[string]func(FS) FS{
		"Watched":        func(fsys FS) FS { return Watch(fsys) },
		"Inject":         func(fsys FS) FS { return Inject(fsys, func(Op, string) error { return nil }) },
		"DeferredSyncFS": func(fsys FS) FS { return &DeferredSyncFS{FS: fsys} },
	} {
		m := NewMem()
		f, err := wrap(m).Create("/a")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt([]byte("x"), 0); err != nil {
			t.Fatal(err)
		}
		m.LoseWrites()
		DropCache(f)
		b := []byte{1}
		if _, err := f.ReadAt(b, 0); err != nil || b[0] != 0 {
			t.Errorf("%s: read %q (%v) after a lost write, want the zero that is on disk", name, b, err)
		}
	}
}

// A writer appends to two files in turn, and always to the first file first. In no copy is the
// second file ahead of the first, or more than one byte behind it. Nothing is synced.
func TestCopyShowsOneMoment(t *testing.T) {
	m := NewMem()
	var files [2]File
	for i, name := range []string{"/first", "/second"} {
		f, err := m.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		files[i] = f
	}
	const steps = 20_000
	go func() {
		for step := range int64(steps) {
			for _, f := range files {
				_, _ = f.WriteAt([]byte{1}, step) // a write into memory does not fail
			}
		}
	}()
	for second := int64(0); second < steps; {
		copied := m.Copy()
		a, errA := copied.Stat("/first")
		b, errB := copied.Stat("/second")
		if errA != nil || errB != nil || a.Size != b.Size && a.Size != b.Size+1 {
			t.Fatalf("the copy has files of %d and %d bytes (%v, %v), want the first as long as the second or one byte longer", a.Size, b.Size, errA, errB)
		}
		second = b.Size
	}
}

// A directory is made, removed and made again, and only then its parent is synced. The removal must
// not take the synced files of the second directory with it.
func TestCrashKeepsFilesOfADirectoryThatWasMadeAgain(t *testing.T) {
	m := NewMem()
	if err := errors.Join(m.Mkdir("/a"), m.Remove("/a"), m.Mkdir("/a"), WriteFile(m, "/a/file", []byte("x")), m.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	if names, err := m.Crash(rand.New(rand.NewPCG(1, 1))).List("/a"); err != nil || !slices.Equal(names, []string{"file"}) {
		t.Errorf("after a crash the directory has %v (%v), want its file", names, err)
	}
}
