package health

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/measure"
)

func TestOnlyALastingBlockOfALogIsAProblem(t *testing.T) {
	for status, want := range map[measure.LogOutput][2]int{
		{Dropped: 7}:                                    {0, 0},
		{Node: measure.LogFlow{DelayMs: 4999}}:          {0, 0},
		{Node: measure.LogFlow{DelayMs: 5000}}:          {1, 0},
		{Audit: measure.LogFlow{DelayMs: 5000}}:         {1, 0},
		{Node: measure.LogFlow{Failure: "broken pipe"}}: {0, 1},
	} {
		var h Health
		h.assessLogOutput(1, status)
		if got := [2]int{len(h.Problems), len(h.Notes)}; got != want {
			t.Errorf("%+v: got %v problems and notes, want %v", status, got, want)
		}
	}
}
