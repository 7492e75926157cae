package inspect

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/storage/base/platform"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// copyTestdata copies a directory of testdata into a temporary directory.
func copyTestdata(t *testing.T, from string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "logs")
	if err := os.CopyFS(dir, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// While a node runs, its files are not read. While they are read, no node can start.
func TestLocksOfNodes(t *testing.T) {
	if !platform.IsLinux {
		t.Skip("needs Linux, for F_OFD_SETLK")
	}
	dir := copyTestdata(t, kafkaClean)
	// Kafka locks its file with F_SETLK, and Open does the same. Two such locks do not conflict if
	// one process has both, as in this test. So the test takes the lock of the broker with
	// F_OFD_SETLK. That lock conflicts with the lock of Open, even within a process.
	kafka := func(f *os.File) error {
		return unix.FcntlFlock(f.Fd(), setOFDLock, &unix.Flock_t{Type: unix.F_WRLCK})
	}
	kraftgo := func(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) }
	for name, lock := range map[string]func(*os.File) error{kafkaLock: kafka, kraftgoLock: kraftgo} {
		f, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if err := lock(f); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{dir, dir + "/mixed-0", dir + "/mixed-0/00000000000000000000.log"} {
			if _, err := Open(path); !errors.Is(err, ErrInUse) {
				t.Errorf("%s is locked, and Open of %s returned %v; want ErrInUse", name, path, err)
			}
		}
		f.Close()
		s, err := Open(dir)
		if err != nil {
			t.Fatalf("%s is not locked, and Open returned %v; want no error", name, err)
		}
		if f, err = os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0); err != nil {
			t.Fatal(err)
		}
		if err := lock(f); err == nil {
			t.Errorf("a node could lock %s while the directory was open, want an error", name)
		}
		s.Close()
		if err := lock(f); err != nil {
			t.Errorf("after Close, a node cannot lock %s: %v", name, err)
		}
		f.Close()
	}
}

// Open explains why a path leads to no log.
func TestPathsWithoutALog(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"empty", "photos", "node"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"photos/cat.jpg", "node/" + nodeFileName} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for path, want := range map[string]string{
		"nothing":        "there is no ",
		"empty":          "is empty; want the data directory",
		"photos":         "has no logs; want the data directory",
		"photos/cat.jpg": "is no file of a log; want",
		"node":           "has no log directory",
	} {
		if _, err := Open(filepath.Join(dir, path)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Open of %s returned %v, want an error with %q", path, err, want)
		}
	}
}

// Open finds the log directory around a path, and Check covers what the path names.
func TestPathsWithinALogDirectory(t *testing.T) {
	dir := copyTestdata(t, kafkaClean)
	for path, partitions := range map[string]int{"": 4, "mixed-0": 1} {
		s, err := Open(filepath.Join(dir, path))
		if err != nil {
			t.Fatal(err)
		}
		r, err := s.Check(CheckOptions{Found: func(f Finding) { t.Errorf("found %+v, want nothing", f) }})
		if s.Close(); err != nil || r.Partitions != partitions || r.Directory != dir {
			t.Errorf("Check of %q returned %+v, %v; want %d partitions of %s", path, r, err, partitions, dir)
		}
	}
	s, err := Open(dir + "/mixed-0/" + format.EpochsFile)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := s.Check(CheckOptions{}); err == nil || !strings.Contains(err.Error(), "give its directory") {
		t.Errorf("Check of a file returned %v, want an error that asks for the directory", err)
	}
}

// osFS, the file system that Open uses, refuses every change.
func TestFilesAreOpenedForReadingOnly(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(name, []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := osFS.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte("x"), 0); err == nil {
		t.Error("a write succeeded, want an error")
	}
	if err := vfs.WriteFile(osFS, name, nil); !errors.Is(err, errReadOnly) {
		t.Errorf("WriteFile returned %v, want errReadOnly", err)
	}
	if err := unix.Mkfifo(name+".pipe", 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := osFS.Open(name + ".pipe"); err == nil || !strings.Contains(err.Error(), "not a regular file") {
		t.Errorf("Open of a named pipe returned %v, want an error that says what it is", err)
	}
}

// setOFDLock is Linux's F_OFD_SETLK, which package unix lacks on macOS.
const setOFDLock = 0x25
