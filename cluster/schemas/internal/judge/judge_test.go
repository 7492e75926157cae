package judge

import (
	"context"
	"errors"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

func TestAVerdictDoesNotOutliveItsAssumption(t *testing.T) {
	var v Verdicts[string]
	var outer, inner func() bool
	inner = func() bool { return v.Decide("inner", outer) }
	outer = func() bool {
		return v.Decide("outer", func() bool {
			if !inner() {
				t.Error("the inner claim fails while the outer one is assumed; want it to hold")
			}
			return false
		})
	}
	if outer() || inner() {
		t.Error("a claim holds; want both to fail")
	}
}

func TestALongPathLosesItsMiddle(t *testing.T) {
	place, fault := Root("$"), Faultf("bad")
	for i := range 26 {
		place = place.Field(string(rune('a' + i)))
		fault.InField(string(rune('z' - i)))
	}
	const want = "$.a.b.c.d.e.f.g.h.i(...).q.r.s.t.u.v.w.x.y.z"
	if got := fault.In("$").Error(); place.String() != want || got != want+": bad" {
		t.Errorf("got %s and %s; want %s in both", place, got, want)
	}
}

func TestABudgetEnds(t *testing.T) {
	b := NewBudget(t.Context(), "counting", 100, 1)
	if !b.Spend(100) || b.Spend(1) || b.Spend(0) || !errors.Is(b.Err(), schema.ErrTooLarge) {
		t.Errorf("got %v; want 100 steps, and then ErrTooLarge", b.Err())
	}
	b = NewBudget(t.Context(), "counting", 100, 1)
	if !b.Enter(1) || b.Enter(1) || !errors.Is(b.Err(), schema.ErrTooLarge) {
		t.Errorf("got %v; want one level, and then ErrTooLarge", b.Err())
	}
	ctx, cancel := context.WithCancel(t.Context())
	b = NewBudget(ctx, "counting", 1e9, 1)
	b.Spend(1)
	if cancel(); b.Spend(stepsPerPoll+1) || !errors.Is(b.Err(), context.Canceled) {
		t.Errorf("got %v; want the error of the context", b.Err())
	}
}
