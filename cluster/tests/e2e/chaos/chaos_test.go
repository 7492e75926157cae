package chaos

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestRoundsLastForTheDurationAndWhileTheyAreNeeded(t *testing.T) {
	for name, p := range map[string]Plan{
		"duration": {Duration: 4 * time.Second},
		"need":     {NeedsRound: func(round int) bool { return round < 2 }},
	} {
		synctest.Test(t, func(t *testing.T) {
			got, begin := "", time.Now()
			note := func(what string, n int) { got += fmt.Sprintf("%s%d@%s ", what, n, time.Since(begin)) }
			p.Faults = Faults{"kill": func(node int) func() {
				note("kill", node)
				return func() { note("undo", node) }
			}}
			p.Schedule = func(round int) []Step { return []Step{{"kill", round, time.Second}, {"kill", 2, 2 * time.Second}} }
			p.AfterRound = func(round int) { note("after", round) }
			const want = "kill0@0s kill2@1s undo0@3s undo2@3s after0@3s kill1@3s kill2@4s undo1@6s undo2@6s after1@6s "
			if counts := Run(t, p); got != want || counts["kill"] != 4 {
				t.Errorf("%s: got %q and %v, want %q and 4 kills", name, got, counts, want)
			}
		})
	}
}

func TestTheSeedIsFixedUnlessItIsGiven(t *testing.T) {
	for text, want := range map[string]uint64{"": 1, "42": 42} {
		t.Setenv("CHAOS_SEED", text)
		if got := Seed(t); got != want {
			t.Errorf("CHAOS_SEED=%s gives seed %d, want %d", text, got, want)
		}
	}
}
