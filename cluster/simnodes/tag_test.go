//go:build !synctests

package simnodes

import (
	"os/exec"
	"strings"
	"testing"
)

// This test replaces the real TestSimulatedClusters in a build without the tag synctests. It runs
// the real test in another process, which is built with the tag. The real test needs the tag, since
// only with this tag franz-go uses mutexes that do not stop the fake clock while a goroutine waits
// for one.
func TestSimulatedClusters(t *testing.T) {
	if testing.Short() {
		t.Skip("the test compiles the package a second time")
	}
	args := []string{"test", "-tags", "synctests", "-run", "TestSimulatedClusters$", "-v", "-count", "1", "-timeout", "5m"}
	if raceDetector {
		args = append(args, "-race")
	}
	out, err := exec.CommandContext(t.Context(), "go", append(args, ".")...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if n := strings.Count(string(out), "    --- PASS"); n < 4 {
		t.Fatalf("%d seeds passed, want at least 4\n%s", n, out)
	}
}
