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

func TestTroubleshootingHasEachKindOfProblem(t *testing.T) {
	t.Parallel()
	kinds := matchesInFiles(t, "cluster/operate/*.go", regexp.MustCompile(`ProblemKind += "(.+?)"`))
	if len(kinds) < 50 {
		t.Fatalf("found %d kinds of problems, want at least 50; if there are more, the test does not recognise them", len(kinds))
	}
	section, err := manualSectionText("troubleshooting", "problems-and-alerts")
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range kinds {
		if !strings.Contains(section, "`"+kind+"`") {
			t.Errorf("the page troubleshooting has no row for the problem %s", kind)
		}
	}
}

func TestEachAlertLinksToASectionThatNamesIt(t *testing.T) {
	t.Parallel()
	rules := strings.Split(commandtest.NewShell(t).Must(t, "", "metrics", "alerts"), "- alert: ")[1:]
	if want := len(dashboards.Alerts()); len(rules) != want {
		t.Fatalf("found %d rules, want %d", len(rules), want)
	}
	link := regexp.MustCompile(`kraftgo manual troubleshooting#([a-z-]+)`)
	for _, rule := range rules {
		name, _, _ := strings.Cut(rule, "\n")
		m := link.FindStringSubmatch(rule)
		if m == nil {
			t.Errorf("%s does not link to the page troubleshooting", name)
			continue
		}
		section, err := manualSectionText("troubleshooting", m[1])
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(section, "`"+name+"`") {
			t.Errorf("troubleshooting#%s has no row for the alert %s", m[1], name)
		}
	}
}
