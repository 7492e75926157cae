package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
)

// These are the commits of released versions. A cluster is upgraded from the last one node by node, and migrated from
// the others.
const (
	releaseOfLevel2 = "8dde799b"
	releaseOfLevel4 = "7bf3ce27"
	releaseOfLevel6 = "b26fbecf"
	lastRelease     = "39f53315"
)

// releasedBinary returns the path of a released kraftgo command. The first call on a machine
// builds it from the Git history of this checkout.
func releasedBinary(t *testing.T, releasedCommit string) string {
	t.Helper()
	if err := exec.Command("git", "cat-file", "-e", releasedCommit+"^{commit}").Run(); err != nil {
		if os.Getenv("CI") == "true" {
			t.Fatalf("this checkout has no commit %s (%v); CI needs the whole history: 'git fetch --unshallow'", releasedCommit, err)
		}
		t.Skipf("SKIPPED: no cluster of mixed versions is tested, since this checkout has no commit %s", releasedCommit)
	}
	program := filepath.Join(clientsHome(t), "released", "kraftgo-"+releasedCommit)
	if err := makeOnce(program, func(built string) error { return buildRelease(releasedCommit, built) }); err != nil {
		t.Fatal(err)
	}
	return program
}

// buildRelease unpacks a commit anew, but always at the same path, since Go's build cache goes by that path.
func buildRelease(commit, program string) error {
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	source := filepath.Join(cache, "kraftgo-sources", commit)
	lock, err := lockBeside(source)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := errors.Join(os.RemoveAll(source), os.Mkdir(source, 0o755)); err != nil {
		return err
	}
	defer os.RemoveAll(source)
	archive := filepath.Join(source, "source.tar")
	for _, words := range [][]string{
		{"git", "-C", "../../..", "archive", "-o", archive, commit},
		{"tar", "-xf", archive, "-C", source},
		{"go", "-C", source, "build", "-buildvcs=false", "-o", program, "./cmd/kraftgo"},
	} {
		if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", strings.Join(words, " "), err, out)
		}
	}
	return nil
}

// lockBeside waits for the lock of a path, which holds until the returned file is closed.
func lockBeside(name string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return nil, err
	}
	lock, err := os.Create(name + ".lock")
	if err != nil {
		return nil, err
	}
	for err = syscall.EINTR; errors.Is(err, syscall.EINTR); {
		err = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX)
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// makeOnce creates a file unless it exists. write gets a temporary name, so that an interrupted call
// leaves no incomplete file. Calls for the same file wait for each other, also in other processes.
func makeOnce(name string, write func(temporary string) error) error {
	lock, err := lockBeside(name)
	if err != nil {
		return err
	}
	defer lock.Close()
	if _, err := os.Stat(name); err == nil {
		return nil
	}
	// The compiler of a test that was killed may still be writing, so no name is used twice.
	dir, err := os.MkdirTemp(filepath.Dir(name), "building-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	temporary := filepath.Join(dir, filepath.Base(name))
	if err := write(temporary); err != nil {
		return err
	}
	return os.Rename(temporary, name)
}

func TestParallelTestsBuildAReleaseOnce(t *testing.T) {
	name := filepath.Join(t.TempDir(), "released", "program")
	failure := errors.New("interrupted")
	if err := makeOnce(name, func(temporary string) error {
		return errors.Join(os.WriteFile(temporary, []byte("half"), 0o600), failure)
	}); !errors.Is(err, failure) {
		t.Fatalf("a failed build returns %v, want its error", err)
	}
	var builds atomic.Int32
	var started, running sync.WaitGroup
	started.Add(8)
	for range 8 {
		running.Go(func() {
			started.Done()
			err := makeOnce(name, func(temporary string) error {
				started.Wait()
				builds.Add(1)
				return os.WriteFile(temporary, []byte("whole"), 0o600)
			})
			if b, _ := os.ReadFile(name); err != nil || string(b) != "whole" {
				t.Errorf("the program is %q (%v), want the whole one", b, err)
			}
		})
	}
	if running.Wait(); builds.Load() != 1 {
		t.Errorf("%d builds, want 1", builds.Load())
	}
}
