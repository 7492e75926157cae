package root

import (
	"regexp"
	"slices"
	"testing"
)

func TestGuaranteesNameTestsThatExist(t *testing.T) {
	t.Parallel()
	declaration := regexp.MustCompile(`\nfunc (Test\w+)\(`)
	existing := matchesInFiles(t, "cluster/tests/*/*_test.go", declaration)
	named := regexp.MustCompile(`Test[A-Z]\w+`).FindAllString(manualPage("guarantees"), -1)
	if len(named) < 10 {
		t.Fatalf("found %d names of tests in the page guarantees, want at least 10", len(named))
	}
	for _, name := range named {
		if !slices.Contains(existing, name) {
			t.Errorf("the page guarantees names %s, and there is no such test of whole nodes", name)
		}
	}
}
