package room

import (
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/storage/vfs"
)

func TestZeroFreeInodesCountOnceCreatingAFileFails(t *testing.T) {
	var failure error
	g := NewGuard(t.TempDir(), MaxReserve, func(string) (Space, error) { return Space{gib, gib, 1000, 0}, nil })
	g.UseFS(vfs.Inject(vfs.OS, func(vfs.Op, string) error { return failure }))
	g.PrepareStart()
	failure = syscall.ENOSPC
	g.MakeRoom(failure)
	if !g.IsExhausted() || !g.Status().LacksFiles {
		t.Errorf("got %+v, want a disk without inodes", g.Status())
	}
}
