package streams

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestHoldingsAreSortedByTaskAndRole(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		list := make(holdings, random.IntN(40))
		for i := range list {
			list[i] = holding{task: task(random.IntN(20)), role: role(random.IntN(3)), epoch: int32(i)}
		}
		want := slices.Clone(list)
		slices.SortStableFunc(want, func(a, b holding) int { return cmp.Or(cmp.Compare(a.task, b.task), cmp.Compare(a.role, b.role)) })
		if list.sort(); !slices.Equal(list, want) {
			t.Fatalf("got %v, want %v", list, want)
		}
	}
}
