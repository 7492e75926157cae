package tidy

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// Another module gets neither our internal packages nor the replace and exclude lines of go.mod.
func TestAnOutsideModuleUsesKraftgotest(t *testing.T) {
	tier.Second(t)
	dir := t.TempDir()
	source, pathErr := filepath.Abs(root)
	sums, readErr := os.ReadFile(filepath.Join(root, "go.sum")) // so that no checksum database is needed
	if err := errors.Join(pathErr, readErr, os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o600), os.CopyFS(dir, os.DirFS("testdata/outside"))); err != nil {
		t.Fatal(err)
	}
	run := func(args ...string) string {
		cmd := exec.Command("go", args...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
		return string(out)
	}
	name := strings.TrimSuffix(module, "/")
	run("mod", "init", "example.com/outside")
	run("mod", "edit", "-require", name+"@v0.0.0", "-replace", name+"="+source)
	if out := run("test", "-mod=mod", "-v", "-timeout=2m"); !strings.Contains(out, "--- PASS: TestRoundTrip") {
		t.Errorf("got %s\nwant TestRoundTrip to pass", out)
	}
}
