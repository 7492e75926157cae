package node

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/kraftgo/kraftgo/wire"
)

// A stale copy names the index 75. The real cluster is at 40, and goes on while its metadata is slow to arrive.
func TestANewNodeWaitsForTheLowestIndexOfAController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := []wire.Index{75, 40, 50}
		var awaited []wire.Index
		ask := func(context.Context) (wire.Index, error) { return answers[len(awaited)], nil }
		err := catchUp(t.Context(), ask, func(ctx context.Context, index wire.Index) error {
			if awaited = append(awaited, index); len(awaited) < len(answers) {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		if want := []wire.Index{75, 40, 40}; err != nil || !slices.Equal(awaited, want) {
			t.Errorf("has waited for %v with the error %v, want %v and none", awaited, err, want)
		}
	})
}
