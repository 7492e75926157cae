//go:build linux || darwin

package servecmd

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// If a data directory belongs to another user than root, chownRootFiles makes this user and its
// group the owners of the files that root has created there.
func TestFilesOfRootGetTheOwnerOfTheDirectory(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const user, group = 12345, 12346
	dir := t.TempDir()
	made := filepath.Join(dir, "logs", "new")
	if err := os.MkdirAll(made, 0o700); err != nil {
		t.Fatal(err)
	}
	owner := func(name string) [2]uint32 {
		t.Helper()
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		s := info.Sys().(*syscall.Stat_t)
		return [2]uint32{s.Uid, s.Gid}
	}
	if err := chownRootFiles(dir); err != nil || owner(made) != [2]uint32{0, 0} {
		t.Errorf("in a directory of root, the owner is %v (%v), want root", owner(made), err)
	}
	if err := os.Chown(dir, user, group); err != nil {
		t.Fatal(err)
	}
	if err := chownRootFiles(dir); err != nil || owner(made) != [2]uint32{user, group} {
		t.Errorf("in a directory of another user, the owner is %v (%v), want that user", owner(made), err)
	}
	if err := chownRootFiles(filepath.Join(dir, "missing")); err != nil {
		t.Errorf("without a directory: %v, want no error", err)
	}
}
