package tidy

import (
	"regexp"
	"strings"
	"testing"
)

// unbudgeted matches the calls that decompress records outside of the memory budget of wire/batch.
var unbudgeted = regexp.MustCompile(`\.Plain\(|compress\.(Decompress|NewReader)`)

// A few kilobytes of a batch may expand to gigabytes. Only the commands that run without a node may
// decompress by themselves.
func TestNodesDecompressWithinTheBudget(t *testing.T) {
	for _, f := range tree(t) {
		if f.isTest || strings.HasPrefix(f.folder, "wire/") || strings.HasPrefix(f.folder, "cmd/") || f.folder == "storage/inspect" {
			continue
		}
		if call := unbudgeted.FindString(f.text); call != "" {
			t.Errorf("%s calls %s, want Expand or EachRecord of wire/batch", f.name, call)
		}
	}
}
