package tidy

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// unbudgeted matches the calls that decompress records outside of the memory budget of wire/batch.
var unbudgeted = regexp.MustCompile(`\.Plain\(|compress\.(Decompress|NewReader)`)

// A few kilobytes of a batch may expand to gigabytes. Only the commands that run without a node may
// decompress by themselves.
func TestNodesDecompressWithinTheBudget(t *testing.T) {
	for folder := range allowedImports {
		if strings.HasPrefix(folder, "wire/") || strings.HasPrefix(folder, "cmd/") || folder == "storage/inspect" {
			continue
		}
		files, _ := filepath.Glob(filepath.Join(root, folder, "*.go")) // the pattern is valid
		for _, name := range files {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			if call := unbudgeted.Find(text); call != nil && !strings.HasSuffix(name, "_test.go") {
				t.Errorf("%s calls %s, want Expand or EachRecord of wire/batch", name, call)
			}
		}
	}
}
