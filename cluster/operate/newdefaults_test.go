package operate

import "testing"

func TestOnlyAFinalizeThatPassesLevel3NeedsAComparison(t *testing.T) {
	for levels, want := range map[[2]int16]bool{{1, 2}: false, {1, 3}: true, {2, 3}: true, {2, 4}: true, {3, 3}: false, {3, 4}: false} {
		if got := (FinalizeResult{Was: levels[0], Level: levels[1]}).NeedsComparison(); got != want {
			t.Errorf("levels %v: got %t, want %t", levels, got, want)
		}
	}
}
