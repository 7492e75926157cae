package kv

import (
	"sync"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	files "github.com/kraftgo/kraftgo/storage/vfs"
)

// scarceFS has no descriptor for the first attempt to create or open each file.
type scarceFS struct {
	vfs.FS
	created, opened sync.Map
}

func (fs *scarceFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if _, wasTried := fs.created.Swap(name, nil); !wasTried {
		return nil, syscall.EMFILE
	}
	return fs.FS.Create(name, c)
}

func (fs *scarceFS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	if _, wasTried := fs.opened.Swap(name, nil); !wasTried {
		return nil, syscall.EMFILE
	}
	return fs.FS.Open(name, options...)
}

func TestTooManyOpenFilesAreNoFault(t *testing.T) {
	defer files.OnDescriptorShortage(func() {})()
	s, err := OpenFS("offsets", &scarceFS{FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	commit(t, s, 0, 20)
	if err := dbOf(s).Flush(); err != nil {
		t.Fatal(err)
	}
	if v, err := s.Partition(ConsumerOffsets, 3).Get([]byte{12}); err != nil || string(v) != "12" {
		t.Errorf("got %q, %v; want 12", v, err)
	}
}
