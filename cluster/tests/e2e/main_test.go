package e2e

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
)

// TestMain runs the tests, and then removes the kraftgo command that they have built. If a test has
// started this process as a copier (see copierVariable), TestMain calls runCopier instead, which
// copies records until it fails.
func TestMain(m *testing.M) {
	if id := os.Getenv(copierVariable); id != "" {
		fmt.Fprintln(os.Stderr, "the copier has failed:", runCopier(id, os.Args[1:]))
		os.Exit(1)
	}
	// Most of the time a test waits for its nodes. The flag -parallel overrides this.
	if err := flag.Set("test.parallel", strconv.Itoa(runtime.GOMAXPROCS(0)+1)); err != nil {
		panic(err)
	}
	code := m.Run()
	if dir := filepath.Dir(build.binary); strings.HasPrefix(filepath.Base(dir), "kraftgo-e2e-") && os.Getenv("E2E_BINARY") == "" {
		_ = os.RemoveAll(dir) // the system cleans up its temporary directory anyway
	}
	os.Exit(code)
}
