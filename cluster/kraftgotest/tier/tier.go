// Package tier keeps tests out of a plain 'go test ./...', which must be quick and need only Go.
// The manual's page on testing describes the tiers.
package tier

import (
	"flag"
	"os"
	"testing"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// variable turns the second tier on, with any value.
const variable = "KRAFTGO_ALL_TESTS"

// Second marks a test that needs more than Go, starts the built program, or is slow. It runs in CI,
// and whenever -run selects it.
func Second(t testing.TB) {
	t.Helper()
	if os.Getenv(variable) == "" && !isSelected() {
		t.Skip("a test of the second tier: select it with -run, or set " + variable + "=1")
	}
}

func isSelected() bool {
	return flag.Lookup("test.run").Value.String() != "" || flag.Lookup("test.bench").Value.String() != ""
}

// NeedsLinux skips a test on other systems, and with the build tag "portable". what is the feature
// of Linux that the test uses.
func NeedsLinux(t testing.TB, what string) {
	t.Helper()
	if !platform.IsLinux {
		t.Skip("needs Linux, for " + what)
	}
}
