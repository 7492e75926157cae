package root

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/admin/dashboards"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// matchesInFiles returns the first group of each match in the files that fit a pattern. The pattern
// begins at the top of the tree.
func matchesInFiles(t *testing.T, pattern string, expression *regexp.Regexp) (out []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("../../../..", pattern))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range expression.FindAllStringSubmatch(string(text), -1) {
			out = append(out, m[1])
		}
	}
	return out
}

func TestEachAlertLinksToASectionThatNamesIt(t *testing.T) {
	t.Parallel()
	rules := commandtest.NewShell(t).Must(t, "", "metrics", "alerts")
	const anchor = "problems-and-alerts"
	if got, want := strings.Count(rules, "'kraftgo manual troubleshooting#"+anchor+"'"), len(dashboards.Alerts()); got != want {
		t.Errorf("%d rules link to troubleshooting#%s, want %d", got, anchor, want)
	}
	section, err := manualSectionText("troubleshooting", anchor)
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range dashboards.Alerts() {
		if !strings.Contains(section, "`"+a.Name+"`") {
			t.Errorf("troubleshooting#%s has no row for the alert %s", anchor, a.Name)
		}
	}
}
