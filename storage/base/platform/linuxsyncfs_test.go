//go:build linux && !portable

package platform

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestSyncFSIsUsedOnlyOnKnownFileSystems(t *testing.T) {
	const zfsMagic = 0x2fc12fc1
	for magic, want := range map[uint32]bool{
		unix.EXT4_SUPER_MAGIC: true, unix.XFS_SUPER_MAGIC: true, unix.FUSE_SUPER_MAGIC: false, unix.NFS_SUPER_MAGIC: false,
		unix.OVERLAYFS_SUPER_MAGIC: false, unix.V9FS_MAGIC: false, zfsMagic: false,
	} {
		if got := implementsSyncFS(magic); got != want {
			t.Errorf("syncfs is trusted on the file system %#x: %t, want %t", magic, got, want)
		}
	}
	if HasSyncFS("/proc/sys/fs") {
		t.Error("syncfs is trusted on procfs, which is not in the list")
	}
}

func TestSyncFSIsNotUsedIfAPartitionIsOnAnotherFileSystem(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(dir+"/orders-0", 0o700); err != nil {
		t.Fatal(err)
	}
	if !isOnOneFileSystem(dir) {
		t.Fatal("a plain directory counts as spread over file systems")
	}
	if err := os.Symlink("/proc", dir+"/orders-1"); err != nil {
		t.Fatal(err)
	}
	if HasSyncFS(dir) {
		t.Error("syncfs is trusted, though it does not reach a linked partition")
	}
}
