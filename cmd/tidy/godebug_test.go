package tidy

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// 'go install MODULE@VERSION' ignores the godebug lines of go.mod, which the tests of all packages get.
func TestTheMainPackageHasEachGodebugSetting(t *testing.T) {
	module, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile("../kraftgo/main.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(`(?m)^godebug (.*)$`).FindAllSubmatch(module, -1) {
		if directive := "//go:debug " + string(match[1]) + "\n"; !strings.Contains(string(program), directive) {
			t.Errorf("cmd/kraftgo/main.go lacks the line %q; want each godebug line of go.mod there", directive)
		}
	}
}
