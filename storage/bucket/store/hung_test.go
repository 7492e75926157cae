//go:build linux || darwin

package store

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// To open a named pipe hangs, as a call of a network file system does whose server is away.
func TestACallThatHangsEndsWithItsContext(t *testing.T) {
	dir := t.TempDir()
	pipe := filepath.Join(dir, "object")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := Directory(dir).Get(ctx, "object", 1, nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got the error %v, want that of the context", err)
	}
	if f, err := os.OpenFile(pipe, os.O_RDWR, 0); err == nil { // lets the call end
		_ = f.Close()
	}
}
