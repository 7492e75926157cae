package servecmd

import (
	"slices"
	"testing"
)

// withMonitorSetting adds monitorSetting to the other settings in GODEBUG. It keeps a schedtrace
// setting that the user has made, and changes nothing when it is called again.
func TestWithMonitorSetting(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		before, after []string
		changed       bool
	}{
		{[]string{"A=1"}, []string{"A=1", "GODEBUG=schedtrace=2147483647"}, true},
		{[]string{"GODEBUG=", "A=1"}, []string{"GODEBUG=schedtrace=2147483647", "A=1"}, true},
		{[]string{"GODEBUG=gctrace=1"}, []string{"GODEBUG=gctrace=1,schedtrace=2147483647"}, true},
		{[]string{"GODEBUG=gctrace=1,"}, []string{"GODEBUG=gctrace=1,schedtrace=2147483647"}, true},
		{[]string{"GODEBUG=schedtrace=0"}, []string{"GODEBUG=schedtrace=0"}, false},
	} {
		before := slices.Clone(c.before)
		after, changed := withMonitorSetting(c.before)
		if !slices.Equal(after, c.after) || changed != c.changed || !slices.Equal(before, c.before) {
			t.Errorf("%q becomes %q, changed %v; want %q, %v", before, after, changed, c.after, c.changed)
		}
		if second, changedAgain := withMonitorSetting(after); changedAgain || !slices.Equal(second, after) {
			t.Errorf("%q becomes %q when it is changed again, want it to stay", after, second)
		}
	}
}
