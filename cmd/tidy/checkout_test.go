package tidy

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// With the default of Git for Windows, scripts keep their LF, and test data keeps all its bytes.
func TestACheckoutOnWindowsChangesNoFile(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("skipped: git is not installed")
	}
	dir := t.TempDir()
	files := map[string]string{".gitattributes": read(t, ".gitattributes"), "entrypoint": "#!/bin/bash\n", "a/testdata/crlf": "a\r\n", "testdata/b/lf": "a\n"}
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, words := range [][]string{{"init"}, {"add", "."}, {"checkout-index", "--all", "--prefix=out/"}} {
		git := exec.Command("git", append([]string{"-C", dir, "-c", "core.autocrlf=true"}, words...)...)
		git.Env = []string{"HOME=" + dir} // in a hook, the variables of Git would name the developer's repository
		if out, err := git.CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v\n%s", words[0], err, out)
		}
	}
	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join(dir, "out", name)); string(got) != want {
			t.Errorf("%s is checked out as %q (error %v), want %q", name, got, err, want)
		}
	}
}
