package disk

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/vfs"
)

// noNewFiles is a disk that has no room for another file while isFull is set.
type noNewFiles struct {
	vfs.FS
	isFull atomic.Bool
}

func (f *noNewFiles) Create(name string) (vfs.File, error) {
	if f.isFull.Load() {
		return nil, syscall.ENOSPC
	}
	return f.FS.Create(name)
}

func TestOnlyAnOperatorRemovesWhatIsSetAside(t *testing.T) {
	fs := &noNewFiles{FS: newFS(t)}
	o := options(fs)
	d, _ := mustOpen(t, o)
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	size := appendTo(t, d, firstReplica, 2).Size()
	fs.isFull.Store(true)
	if err := d.SetAside(firstReplica.Key()); err != nil {
		t.Errorf("got %v on a full disk, want the replica set aside", err)
	}
	fs.isFull.Store(false)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	o.Now = func() time.Time { return time.Now().AddDate(10, 0, 0) }
	d, _ = mustOpen(t, o)
	defer d.Close()
	d.Relieve()
	d.RunMaintenance()
	d.removeDeletedNow()
	if count, bytes := d.Aside(); count != 1 || bytes < size {
		t.Errorf("%d directories with %d bytes are set aside, want one with at least %d", count, bytes, size)
	}
	names, _ := fs.List("/d")
	for _, name := range names {
		if strings.HasSuffix(name, asideSuffix) {
			_ = fs.RemoveAll("/d/" + name) // checked below
		}
	}
	if count, _ := d.Aside(); count != 0 {
		t.Errorf("%d directories are reported after their removal, want none", count)
	}
}
