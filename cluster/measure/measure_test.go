package measure

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// Disk measures a directory, and leaves no file in it. It also removes the file of an earlier
// process that was killed while it measured.
func TestDiskLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, tempFileName), []byte("left by another process"), 0o600); err != nil {
		t.Fatal(err)
	}
	d := Disk(t.Context(), dir)
	if d.Error != "" || d.Syncs == 0 || d.SlowSyncMicros < d.MedianSyncMicros || d.BytesPerSecond <= 0 || d.FreeBytes <= 0 || d.TotalBytes < d.FreeBytes {
		t.Errorf("got %+v, want measurements", d)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Errorf("the directory has %v (%v), want nothing", entries, err)
	}
}

func TestDiskReportsWhatIsWrong(t *testing.T) {
	if d := Disk(t.Context(), filepath.Join(t.TempDir(), "missing")); !strings.Contains(d.Error, "no such file or directory") {
		t.Errorf("got the error %q for a directory that does not exist", d.Error)
	}
}

func TestRemoveLeftover(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, tempFileName)
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second time there is nothing to remove
		if err := RemoveLeftover(dir); err != nil {
			t.Error(err)
		}
	}
	if _, err := os.Stat(name); !os.IsNotExist(err) {
		t.Errorf("the file is still there (%v)", err)
	}
}

func TestReadProcess(t *testing.T) {
	h := ReadProcess()
	if h.OpenFiles < 3 || h.MaxOpenFiles < h.OpenFiles || platform.IsLinux && h.MaxMemoryBytes < 1<<20 {
		t.Errorf("got %+v, want the limits of this process", h)
	}
	if got := readSwap([]byte("VmRSS:\t  100 kB\nVmSwap:\t   12 kB\nThreads:\t3\n")); got != 12<<10 {
		t.Errorf("got %d bytes of swap, want 12 KiB", got)
	}
}
